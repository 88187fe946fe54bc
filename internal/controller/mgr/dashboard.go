package mgr

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base32"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"sync"

	"golang.org/x/crypto/bcrypt"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/config"
	cephmgr "github.com/castellan-storage/castellan/internal/ceph/mgr"
	"github.com/castellan-storage/castellan/internal/cluster/cephx"
	"github.com/castellan-storage/castellan/internal/cluster/options"
	"github.com/castellan-storage/castellan/internal/controller/mgr/spec"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/usertext"
)

// PasswordSecret holds the dashboard admin password.
const PasswordSecret = "rook-ceph-dashboard-password"

// dashboardUser is the dashboard account that PasswordSecret belongs to.
const dashboardUser = "admin"

// dashboard is the name of the mgr module.
const dashboard = "dashboard"

// Dashboard options derived from the spec.
const (
	optSSL       = "mgr/dashboard/ssl"
	optPort      = "mgr/dashboard/server_port"
	optSSLPort   = "mgr/dashboard/ssl_server_port"
	optPrefix    = "mgr/dashboard/url_prefix"
	optAPIHost   = "mgr/dashboard/PROMETHEUS_API_HOST"
	optAPIVerify = "mgr/dashboard/PROMETHEUS_API_SSL_VERIFY"
	// optCertificate points to a user-provided certificate file in the mgr image.
	optCertificate = "mgr/dashboard/crt_file"
)

// readAtStart reports whether a change of option needs a restart of the dashboard, which reads the option only when it starts.
// Of the two port options, only the one in use counts.
func readAtStart(stored []config.Option, option string) bool {
	port := optPort
	if options.Equal(effectiveValue(stored, optSSL), "true") {
		port = optSSLPort
	}
	return slices.Contains([]string{optSSL, port, optPrefix}, option)
}

// Dashboard is the observed state of the dashboard.
type Dashboard struct {
	// KeepsHTTP means that spec.dashboard.ssl is omitted, and that the dashboard already serves plain HTTP.
	KeepsHTTP bool
	// User reports whether the admin user exists; PasswordMatches, whether its password matches the
	// Secret.
	User, PasswordMatches bool
	// Certificate reports whether a certificate exists. It is checked only with SSL enabled.
	Certificate bool
	// Password is read from the Secret. SecretEmpty means that the Secret exists but has no password.
	Password    ceph.Secret
	SecretEmpty bool
	// NewPassword is used if there is no Secret yet.
	NewPassword ceph.Secret
}

// keepsHTTP reports whether a dashboard without spec.dashboard.ssl already serves plain HTTP. Such a dashboard does not get TLS,
// because the new port would break its Ingress and restart the mgrs. stored is Ceph's configuration database.
func (c *Controller) keepsHTTP(ctx context.Context, cl *cephv1.CephCluster, stored []config.Option) (bool, error) {
	if !cl.Spec.Dashboard.Enabled || cl.Spec.Dashboard.SSL != nil {
		return false, nil
	}
	if options.Equal(effectiveValue(stored, optSSL), "false") {
		return true, nil
	}

	// The Service still tells after the mons were rebuilt without their configuration database.
	var service corev1.Service
	_, err := kube.Get(ctx, kube.CacheFirst(c.Cache, c.Live), kit.Key{Namespace: cl.Namespace, Name: spec.App + "-dashboard"}, &service)
	return slices.ContainsFunc(service.Spec.Ports, func(port corev1.ServicePort) bool { return port.Name == spec.HTTPPortName }), err
}

// withKeptProtocol returns cl, or a copy with spec.dashboard.ssl set to false if the dashboard keeps plain HTTP.
func (d Dashboard) withKeptProtocol(cl *cephv1.CephCluster) *cephv1.CephCluster {
	if !d.KeepsHTTP {
		return cl
	}
	kept := cl.DeepCopy()
	kept.Spec.Dashboard.SSL = new(false)
	return kept
}

// AdminUser creates the dashboard admin user or sets its password from the Secret.
type AdminUser struct{ Exists bool }

// String implements kit.Action.
func (a AdminUser) String() string {
	if a.Exists {
		return "setting the dashboard password from Secret " + PasswordSecret
	}
	return "creating dashboard user " + dashboardUser
}

// dashboardSettings returns the options derived from the spec. All are unset if the dashboard is
// disabled.
func dashboardSettings(cl *cephv1.CephCluster, stored []config.Option) []Setting {
	settings := cl.Spec.Dashboard
	port := strconv.Itoa(spec.ListenPort(settings))
	sslPort := ""
	if settings.UsesTLS() {
		sslPort = port
	}

	// As with Rook, server_port has the port even while TLS makes the dashboard ignore it.
	opts := []Setting{{optSSL, strconv.FormatBool(settings.UsesTLS())}, {optPort, port}, {optSSLPort, sslPort}, {optPrefix, settings.URLPrefix}}

	// optAPIVerify is set together with the spec's endpoint, and removed when that endpoint leaves the spec. Otherwise it is
	// left alone, because it may belong to an endpoint that the user has set in spec.cephConfig.
	if settings.PrometheusEndpoint != "" {
		opts = append(opts, Setting{optAPIVerify, strconv.FormatBool(settings.PrometheusEndpointSSLVerify)})
	} else if mgrValue(stored, optAPIHost) != "" && !setByUser(&cl.Spec, optAPIHost) {
		opts = append(opts, Setting{Name: optAPIVerify})
	}
	opts = append(opts, Setting{optAPIHost, settings.PrometheusEndpoint})

	if !settings.Enabled {
		for i := range opts {
			opts[i].Value = ""
		}
	}
	return opts
}

// planDashboard sets up the dashboard's certificate and admin user. It returns the problems that
// the user must fix.
func planDashboard(cl *cephv1.CephCluster, observed Observed, plan *kit.Plan) (problems []cephv1.Problem) {
	if !cl.Spec.Dashboard.Enabled {
		return nil
	}

	state := observed.Dashboard
	switch {
	case state.SecretEmpty:
		problems = append(problems, moduleProblem("Secret "+PasswordSecret+" has no password",
			"put one into its key password, or delete the Secret to generate a new one"))
	case state.Password.IsZero():
		plan.Create = append(plan.Create, cephx.Opaque(observed.Cluster, PasswordSecret, map[string][]byte{"password": []byte(state.NewPassword.Reveal())}))
	}

	if state.KeepsHTTP && cl.Spec.Dashboard.SSLCertificateRef != "" {
		problems = append(problems, moduleProblem("spec.dashboard.sslCertificateRef has no effect, because the dashboard already serves HTTP",
			"set spec.dashboard.ssl to true"))
	}

	// The remaining commands need the module to run in an active mgr.
	if !observed.Modules.On(dashboard) || !observed.Stat.Available {
		return problems
	}
	// A self-signed certificate also serves until a Secret that the spec names is usable.
	if cl.Spec.Dashboard.UsesTLS() && !state.Certificate && !observed.Supplied.usable() {
		plan.Do = append(plan.Do, cephmgr.CreateDashboardCertificate())
	}
	if !state.Password.IsZero() && !state.PasswordMatches {
		plan.Do = append(plan.Do, AdminUser{Exists: state.User})
	}
	return problems
}

// observeDashboard reads the dashboard's user and certificate. Only the active mgr knows the user,
// so the check is deferred while it restarts.
func (c *Controller) observeDashboard(ctx context.Context, cl *cephv1.CephCluster, mgrClient cephmgr.Client, observed *Observed) error {
	if !cl.Spec.Dashboard.Enabled || !observed.Stat.Available || !observed.Modules.On(dashboard) {
		return nil
	}

	state := &observed.Dashboard
	user, err := mgrClient.DashboardUser(ctx, dashboardUser)
	switch {
	case err == nil && user.Name != "":
		state.User = true
		state.PasswordMatches = c.passwords.matches(cl.Namespace, user.Hash, state.Password)
	case ceph.IgnoreNotFound(err) != nil:
		state.PasswordMatches = true // unknown, so change nothing
	}

	if !cl.Spec.Dashboard.UsesTLS() {
		return nil
	}
	state.Certificate = mgrValue(observed.Config, optCertificate) != ""
	if !state.Certificate {
		var err error
		if state.Certificate, err = mgrClient.HasDashboardCertificate(ctx); err != nil {
			return fmt.Errorf("querying the dashboard's certificate: %w", err)
		}
	}
	return nil
}

// readOrGeneratePassword reads the Secret, or generates a password if it does not exist.
func (c *Controller) readOrGeneratePassword(ctx context.Context, cl *cephv1.CephCluster, observed *Observed) error {
	if !cl.Spec.Dashboard.Enabled {
		return nil
	}

	state := &observed.Dashboard
	var found bool
	var err error
	if state.Password, found, err = readPassword(ctx, kube.CacheFirst(c.Cache, c.Live), cl.Namespace); err != nil {
		return err
	}
	if found {
		state.SecretEmpty = state.Password.IsZero()
		return nil
	}

	// The password is 24 random characters. Its suffix adds a symbol, an uppercase letter and a digit.
	entropy := make([]byte, 15)
	if _, err := io.ReadFull(cmp.Or(c.Random, rand.Reader), entropy); err != nil {
		return fmt.Errorf("generating the dashboard password: %w", err)
	}
	state.NewPassword = ceph.NewSecret(strings.ToLower(base32.StdEncoding.EncodeToString(entropy)) + "-A1")
	return nil
}

// readPassword returns the Secret's password with trailing newlines removed, as Ceph does.
func readPassword(ctx context.Context, from client.Reader, namespace string) (password ceph.Secret, found bool, err error) {
	var secret corev1.Secret
	found, err = kube.Get(ctx, from, types.NamespacedName{Namespace: namespace, Name: PasswordSecret}, &secret)
	if err != nil {
		return ceph.Secret{}, false, fmt.Errorf("reading the dashboard's password: %w", err)
	}

	text := strings.TrimRight(string(usertext.Decode(secret.Data["password"])), "\r\n")
	if strings.TrimSpace(text) != "" {
		password = ceph.NewSecret(text)
	}
	return password, found, nil
}

// setPassword carries out AdminUser.
func (c *Controller) setPassword(ctx context.Context, namespace string, commander ceph.Commander, action AdminUser) error {
	password, _, err := readPassword(ctx, c.Live, namespace)
	if err != nil {
		return err
	}
	if password.IsZero() {
		return errors.New("the dashboard password is empty")
	}

	if !action.Exists {
		return cephmgr.CreateDashboardUser(dashboardUser, "administrator", password).Do(ctx, commander)
	}
	return cephmgr.SetDashboardPassword(dashboardUser, password).Do(ctx, commander)
}

// passwords caches the last bcrypt comparison per namespace, because each takes about 250 ms.
type passwords struct {
	mu    sync.Mutex
	known map[string]comparison
}

// comparison is a cached result. inputHash identifies the bcrypt hash and the password that were compared.
type comparison struct {
	inputHash [sha256.Size]byte
	same      bool
}

// matches reports whether the bcrypt hash matches password. An empty password, or an empty or unrecognized hash, counts as
// a match, so that the operator changes nothing.
func (p *passwords) matches(namespace string, hash, password ceph.Secret) bool {
	if hash.IsZero() || password.IsZero() {
		return true
	}

	inputHash := sha256.Sum256([]byte(hash.Reveal() + "\x00" + password.Reveal()))
	p.mu.Lock()
	defer p.mu.Unlock()
	if result, ok := p.known[namespace]; ok && result.inputHash == inputHash {
		return result.same
	}

	err := bcrypt.CompareHashAndPassword([]byte(hash.Reveal()), []byte(password.Reveal()))
	if p.known == nil {
		p.known = map[string]comparison{}
	}
	result := comparison{inputHash: inputHash, same: !errors.Is(err, bcrypt.ErrMismatchedHashAndPassword)}
	p.known[namespace] = result
	return result.same
}
