package store

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/intstr"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/auth"
	"github.com/castellan-storage/castellan/internal/cluster/cephx"
	"github.com/castellan-storage/castellan/internal/cluster/options"
	"github.com/castellan-storage/castellan/internal/controller/object/store/spec"
	"github.com/castellan-storage/castellan/internal/daemons/rollout"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/kube/diagnose"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/objectstore"
	"github.com/castellan-storage/castellan/internal/validate/unhandled"
)

func (c *controller) observeKey(ctx context.Context, s *state, cluster access.Cluster) (err error) {
	s.keys, err = c.reader.DaemonKeys(ctx, cluster.Object, cluster.Recent())
	entities := s.keys.Entities
	name := spec.User(s.Store).Entity
	if i := slices.IndexFunc(entities, func(e auth.Entity) bool { return e.Name == name }); i >= 0 {
		s.entities = entities[i : i+1]
		s.Key = entities[i].Key
	}
	return err
}

func (s state) planKey() (p kit.Plan) {
	_, p.Do = cephx.Plan(s.Cluster, s.entities, []cephx.User{spec.User(s.Store)})
	if !s.Key.IsZero() {
		p.Apply = append(p.Apply, s.Keyring())
	}
	return p
}

// hasFormerPods reports whether the pod template or a serving pod is still that of a former operator.
func (s state) hasFormerPods() bool {
	if s.deployment != nil && s.deployment.Spec.Template.Annotations[names.ConfigVersionAnnotation] == "" {
		return true
	}
	return slices.ContainsFunc(s.pods, func(p corev1.Pod) bool {
		serving := p.Status.Phase == corev1.PodRunning && p.DeletionTimestamp == nil
		return serving && p.Annotations[names.ConfigVersionAnnotation] == ""
	})
}

func (s state) compareOptions() options.Change {
	want := s.Config.Options
	if password := s.Config.Files[spec.KeystonePasswordFile]; password != nil && s.hasFormerPods() {
		// Rook's pods read the password from the config database. As a recorded option, it is removed once they are replaced.
		want = maps.Clone(want)
		want[spec.Option(s.Store, "rgw_keystone_admin_password")] = options.Value{Text: ceph.NewSecret(string(password)), FromSecret: true}
	}
	return options.Compare(want, s.pools.Config, s.record.Options)
}

// planOptions saves r and applies the options.
func (s state) planOptions(r applied) (p kit.Plan) {
	change := s.compareOptions()
	r.Options = change.Record
	p.Events = change.Events
	p.Do = append(p.Do, s.save(r))
	if len(change.Set)+len(change.Remove) > 0 {
		p.Do = append(p.Do, options.Apply{Set: change.Set, Remove: change.Remove})
	}
	r.Options = change.After
	if change.After != nil {
		p.Do = append(p.Do, s.save(r))
	}
	return p
}

// startupOptions returns all options except those of rgwConfig that Ceph applies at run time.
func (s state) startupOptions() map[string]string {
	out := map[string]string{}
	for _, have := range s.pools.Config {
		want, ok := s.Config.Options[options.Option{Who: have.Who(), Name: have.Name}]
		if ok && (!have.Runtime || !strings.HasPrefix(want.From, spec.UserOptionField)) {
			out[have.Name] = want.Text.Reveal()
		}
	}
	return out
}

func (c *controller) observeRollout(ctx context.Context, s *state, cluster access.Cluster) error {
	change := s.compareOptions()
	optionsPending := len(change.Set)+len(change.Remove) > 0
	if !s.canServe() || s.Key.IsZero() || optionsPending {
		return nil
	}
	var mimeTypes corev1.ConfigMap
	if _, err := kube.Get(ctx, c.reader.Live, s.key(spec.MIMETypesName(s.Store)), &mimeTypes); err != nil {
		return err
	}
	desired := s.Deployment(s.startupOptions(), mimeTypes.Data[spec.MIMETypesKey], s.pods)
	if s.hasFormerPods() && *desired.Spec.Replicas == 0 {
		desired.Spec.Replicas = new(int32(1)) // what 0 means to Rook
	}
	if s.stepDown != nil {
		desired.Spec.Replicas = new(int32(0))
	}
	name := "rgw." + s.Store.Name
	observed, err := rollout.Observe(ctx, rollout.Group{
		Type: names.RGW, Cluster: cluster.Object, NodeImage: s.Cluster.NodeImage, Cache: c.reader.Cache, Live: c.reader.Live, Ceph: cluster.Ceph,
		Daemons: []rollout.Daemon{{Name: name, Live: s.deployment, Desired: desired}},
		// The Deployment's own strategy keeps gateways in service, so it can always take a new template.
		Up: func(context.Context) (map[string]bool, error) { return map[string]bool{name: true}, nil },
	})
	s.rollout = &observed
	return err
}

// observeGateways probes the store as other controllers will reach it.
func (c *controller) observeGateways(ctx context.Context, s *state) {
	connection := s.connection
	switch {
	case len(s.Config.Problems) > 0:
		return
	case s.Store.Spec.IsExternal():
		connection = s.Config.Connection
	case s.deployment == nil || s.deployment.Status.ReadyReplicas == 0 || connection.URL == "":
		s.probeWait = &kit.Wait{Reason: ReasonNoGateway, Message: "no gateway has answered yet", For: time.Second}
		return
	}
	err := c.ping(ctx, s.Store, connection)
	if err != nil && s.bypassesService() {
		connection.URL = s.serviceEndpoint().URL()
		if c.ping(ctx, s.Store, connection) == nil {
			s.connection = connection
			err = nil
		}
	}
	if w, ok := errors.AsType[*kit.WaitError](err); ok {
		s.probeWait = &w.Wait
		s.probeWait.For = 2 * time.Second
	} else if err != nil {
		s.probeWait = &kit.Wait{Reason: ReasonGatewayError, Message: err.Error(), Blocked: true, For: poll / 2}
	}
	s.keysRejected = errors.Is(err, objectstore.ErrKeysRejected)
}

func (c *controller) ping(ctx context.Context, store *cephv1.CephObjectStore, connection objectstore.Connection) error {
	opened, err := c.stores.Connect(store, connection)
	if err != nil {
		return err
	}
	return opened.Ping(ctx)
}

// serviceEndpoint returns the address of the store's Service, which must exist.
func (s state) serviceEndpoint() objectstore.Endpoint {
	endpoint := objectstore.Direct(s.Store)
	if ip := s.service.Spec.ClusterIP; net.ParseIP(ip) != nil {
		endpoint.Host = ip // whatever rgw_dns_name is, RGW never takes an address for a bucket
	}
	return endpoint
}

// bypassesService reports whether the operator reaches local gateways at the advertised address, and not at
// serviceEndpoint. Rook uses the advertised address, and network policies or a service mesh may admit nothing else.
// So an adopted store keeps that address until the address changes, or fails while the Service answers.
//
// No store moves from the Service to the advertised address: in a restored copy of a cluster, that address may lead to the original.
func (s state) bypassesService() bool {
	if s.Store.Spec.IsExternal() || s.service == nil {
		return false
	}
	advertised := objectstore.Advertised(s.Store)
	if advertised == s.serviceEndpoint() {
		return false
	}
	if s.connection.URL == "" {
		return s.hasFormerPods()
	}
	return s.connection.URL == advertised.URL()
}

func (s state) planGateways(cluster access.Cluster) (p kit.Plan) {
	if s.rollout == nil {
		return p
	}
	step := s.rollout.Plan()
	files := s.Files()
	if len(files.Data) > 0 {
		p.Apply = append(p.Apply, files)
	}
	settled := step.Wait == nil && len(step.Apply) == 0 && s.deployment != nil && !kube.Skipped(s.deployment)
	trust := s.Config.Connection.Trust
	for i := range s.secrets {
		if old := &s.secrets[i]; strings.HasPrefix(old.Name, spec.FilesPrefix(s.Store)) && old.Name != files.Name {
			// Until the rollout ends, some gateways present an earlier certificate.
			trust += spec.Certificates(old.Data[spec.CertificateFile])
			if settled {
				p.Delete = append(p.Delete, old)
			}
		}
	}
	service := s.planService(settled)
	p.Apply = slices.Concat(p.Apply, s.connectionSecret(trust, service, settled), []kit.Object{service}, step.Apply)
	if cluster.Object.Spec.DisruptionManagement.ManagePodBudgets && s.Store.Spec.Gateway.EffectiveInstances() > 1 {
		p.Apply = append(p.Apply, s.Budget())
	} else if s.ownsBudget() {
		p.Delete = append(p.Delete, s.budget)
	}
	p.Await(cmp.Or(s.stepDown, step.Wait, s.unavailable(), s.adminWait, s.probeWait))
	return p
}

// planService returns a Service that reaches both old and new pods until the rollout has settled.
func (s state) planService(settled bool) *corev1.Service {
	service := s.Service()
	ports := service.Spec.Ports
	for i := range ports {
		if !s.hasFormerPods() { // Rook's pods do not name their ports
			ports[i].TargetPort = intstr.FromString(ports[i].Name)
		}
	}
	if settled || s.service == nil {
		return service
	}
	for _, old := range s.service.Spec.Ports {
		i := slices.IndexFunc(ports, func(p corev1.ServicePort) bool { return p.Name == old.Name || p.Port == old.Port })
		if i >= 0 && s.hasFormerPods() {
			ports[i].TargetPort = old.TargetPort
		} else if i < 0 && (old.Name == "http" || old.Name == "https") {
			ports = append(ports, old)
		}
	}
	service.Spec.Ports = ports
	return service
}

// ownsBudget is false for a PodDisruptionBudget that the user created.
func (s state) ownsBudget() bool { return s.budget != nil && len(s.budget.OwnerReferences) > 0 }

// connectionSecret returns the Secret with the connection, once its address and keys are known.
func (s state) connectionSecret(trust string, service *corev1.Service, settled bool) []kit.Object {
	c := s.connection
	if u := s.users[objectstore.AdminUser]; u != nil && len(u.Keys) > 0 {
		c.AccessKey = u.Keys[0].Access
		c.SecretKey = u.Keys[0].Secret
	}
	if c.AccessKey.IsZero() || s.service == nil {
		return nil
	}
	endpoint := s.serviceEndpoint()
	for _, port := range service.Spec.Ports {
		if !settled && strings.HasPrefix(c.URL, port.Name+"://") { // old pods may lack the other protocol
			endpoint.Port = port.Port
			endpoint.TLS = port.Name == "https"
		}
	}
	if s.bypassesService() {
		endpoint = objectstore.Advertised(s.Store)
	}
	c.URL = endpoint.URL()
	c.Trust = trust
	c.InsecureSkipVerify = s.Config.Connection.InsecureSkipVerify
	return []kit.Object{s.Secret(objectstore.SecretName(s.Store.Name), c.Data())}
}

// unavailable returns a wait while no gateway pod is ready.
func (s state) unavailable() *kit.Wait {
	if s.deployment == nil || s.deployment.Status.ReadyReplicas > 0 {
		return nil
	}
	cause := diagnose.Deployment(s.deployment, s.pods)
	return &kit.Wait{Reason: ReasonNoGateway, Message: cmp.Or(cause, "no pod of Deployment "+s.deployment.Name+" is ready"), Blocked: cause != ""}
}

func (s state) status() *cephv1.CephObjectStore {
	store := s.Store.DeepCopy()
	store.Status = cmp.Or(store.Status, &cephv1.ObjectStoreStatus{})
	status := store.Status
	g := &store.Spec.Gateway
	var hosts []string
	for _, e := range g.ExternalRgwEndpoints {
		hosts = append(hosts, e.Host())
	}
	if s.deployment != nil {
		hosts = []string{store.ServiceDomainName()}
		status.Replicas = s.deployment.Status.Replicas
		status.Selector = labels.Set(spec.Selector(store)).String()
	}
	status.Cephx.Daemon = s.keys.Status(status.Cephx.Daemon, s.Cluster.CephVersion, spec.User(store).Entity)
	if len(hosts) == 0 || len(s.Config.Problems) > 0 {
		return store
	}
	urls := func(port int32, secure bool) (list []string) {
		for _, host := range hosts {
			if port != 0 {
				list = append(list, objectstore.Endpoint{Host: host, Port: port, TLS: secure}.URL())
			}
		}
		return list
	}
	status.Endpoints = cephv1.ObjectEndpoints{Insecure: urls(g.EffectivePort(), false), Secure: urls(g.SecurePort, true)}
	status.Info = map[string]string{"endpoint": objectstore.Advertised(store).URL()}
	if g.Port != 0 && g.SecurePort != 0 && objectstore.Advertised(store) == objectstore.Direct(store) {
		status.Info = map[string]string{"endpoint": status.Endpoints.Insecure[0], "secureEndpoint": status.Endpoints.Secure[0]}
	}
	return store
}

// advisories returns the conditions that are present only while they apply.
func (s state) advisories() []kit.Condition {
	var ignored, degraded []string
	if s.Store.Spec.Gateway.ReadAffinity != nil && !spec.ReadAffinityWorks(s.Version()) {
		ignored = append(ignored, "spec.gateway.readAffinity needs Ceph 20.2.1 or later")
	}
	if security := s.Store.Spec.Security; security != nil && len(security.CipherSuites) > 0 && !spec.CipherSuitesWork(s.Version()) {
		ignored = append(ignored, "spec.security.cipherSuites has no effect before Ceph 19.2.5 or 20.2.3")
	}
	for _, field := range unhandled.OfChild(s.Store) {
		ignored = append(ignored, field.String())
	}
	d := s.deployment
	want := s.Store.Spec.Gateway.EffectiveInstances()
	if d != nil && d.Status.ReadyReplicas > 0 && d.Status.ReadyReplicas < want {
		degraded = []string{fmt.Sprintf("%d of %d gateways are ready", d.Status.ReadyReplicas, want)}
		if cause := diagnose.Deployment(d, s.pods); cause != "" {
			degraded = append(degraded, cause)
		}
	}
	return []kit.Condition{advisory(names.ConditionSettingsIgnored, ReasonUnsupported, ignored), advisory(names.ConditionDegraded, ReasonNoGateway, degraded)}
}

// advisory returns a condition that is absent without messages.
func advisory(kind, reason string, messages []string) kit.Condition {
	if len(messages) == 0 {
		return kit.Condition{Type: kind}
	}
	return kit.Condition{Type: kind, Status: metav1.ConditionTrue, Reason: reason, Message: strings.Join(messages, "; ")}
}
