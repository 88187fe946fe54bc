// Package mgr provides the commands for mgrs, mgr modules and dashboard users. Passwords must be
// sent only in a command's input buffer.
package mgr

import (
	"context"
	"slices"

	"github.com/castellan-storage/castellan/internal/ceph"
)

// Client sends mgr commands through a Commander.
type Client struct{ c ceph.Commander }

// New returns a stateless Client.
func New(c ceph.Commander) Client { return Client{c} }

// Stat is the short state of the mgrs.
type Stat struct {
	Epoch int `json:"epoch"`
	// Available: there is an active mgr and it has loaded its modules.
	Available  bool   `json:"available"`
	Active     string `json:"active_name"`
	NumStandby int    `json:"num_standby"`
}

// Stat reads the mgr summary from the mons, so it works without an active mgr.
func (c Client) Stat(ctx context.Context) (Stat, error) {
	return ceph.MonJSON[Stat](ctx, c.c, ceph.Query("mgr stat"))
}

// Standby is a standby mgr.
type Standby struct {
	GID  ceph.GID `json:"gid"`
	Name string   `json:"name"`
}

// Map is the part of the mgrmap that is used. It is 75 KB on the wire, most of
// it descriptions of modules: read Stat where that is enough.
type Map struct {
	Epoch       int        `json:"epoch"`
	ActiveGID   ceph.GID   `json:"active_gid"`
	Active      string     `json:"active_name"`
	ActiveAddrs ceph.Addrs `json:"active_addrs"`
	Available   bool       `json:"available"`
	Standbys    []Standby  `json:"standbys"`
	// Modules are the enabled ones that are not always on.
	Modules []string `json:"modules"`
	// Services maps dashboard and prometheus to the URL of the active mgr's.
	Services map[string]string `json:"services"`
}

// Runs reports whether a mgr is active and available, or stands by.
func (m Map) Runs(id string) bool {
	return (m.Active == id && m.Available) || slices.ContainsFunc(m.Standbys, func(s Standby) bool { return s.Name == id })
}

// Dump reads the mgrmap.
func (c Client) Dump(ctx context.Context) (Map, error) {
	return ceph.MonJSON[Map](ctx, c.c, ceph.Query("mgr dump"))
}

// Fail drops a mgr from the mgrmap. If it is the active one, it is blocklisted and a standby takes over. A mgr
// that still runs restarts itself. An unknown name is no error.
func Fail(id string) ceph.Change {
	return ceph.Change{What: "failing over from mgr." + id, Command: ceph.Cmd("mgr fail", "who", id)}
}

// Modules lists which modules are on.
type Modules struct {
	AlwaysOn []string       `json:"always_on_modules"`
	Enabled  []string       `json:"enabled_modules"`
	Disabled []ModuleStatus `json:"disabled_modules"`
}

// ModuleStatus is a module that is off.
type ModuleStatus struct {
	Name string `json:"name"`
	// CanRun is false if a dependency is missing; Error has the details.
	CanRun bool   `json:"can_run"`
	Error  string `json:"error_string"`
}

// On reports whether a module is enabled or always on.
func (m Modules) On(name string) bool {
	return slices.Contains(m.AlwaysOn, name) || slices.Contains(m.Enabled, name)
}

// Modules reads which modules are on.
func (c Client) Modules(ctx context.Context) (Modules, error) {
	return ceph.MonJSON[Modules](ctx, c.c, ceph.Query("mgr module ls"))
}

// RecentModules is like Client.Modules, but the result may be up to ceph.RecentAge old.
func RecentModules(ctx context.Context, r ceph.Recent) (Modules, error) {
	return r.MonJSON[Modules](ctx, ceph.Query("mgr module ls"))
}

// EnableModule enables a module; the active mgr restarts itself for it. It is idempotent. ENOENT:
// no mgr knows it; EINVAL or ENOENT: it cannot run.
func EnableModule(name string) ceph.Change {
	return ceph.Change{What: "enabling mgr module " + name, Command: ceph.Cmd("mgr module enable", "module", name)}
}

// DisableModule disables a module. It is idempotent. EPERM: the module is always on.
func DisableModule(name string) ceph.Change {
	return ceph.Change{What: "disabling mgr module " + name, Command: ceph.Cmd("mgr module disable", "module", name)}
}

// DashboardUser is a user of the dashboard.
type DashboardUser struct {
	Name    string   `json:"username"`
	Roles   []string `json:"roles"`
	Enabled bool     `json:"enabled"`
	// Hash is the bcrypt hash of the password.
	Hash ceph.Secret `json:"password"`
}

// DashboardUser reads one user. ENOENT: no such user; EOPNOTSUPP: the dashboard
// module does not run (yet).
func (c Client) DashboardUser(ctx context.Context, name string) (DashboardUser, error) {
	return ceph.MgrJSON[DashboardUser](ctx, c.c, ceph.Query("dashboard ac-user-show", "username", name))
}

// CreateDashboardUser creates a user with one role, e.g. administrator. It succeeds without
// changing an existing user. EINVAL: the password is empty.
func CreateDashboardUser(name, role string, password ceph.Secret) ceph.Change {
	cmd := ceph.Cmd("dashboard ac-user-create", "username", name, "rolename", role, "force_password", true)
	return ceph.Change{What: "creating dashboard user " + name, To: ceph.ToMgr, Command: cmd.WithIn([]byte(password.Reveal()))}
}

// SetDashboardPassword changes a user's password. ENOENT: no such user.
func SetDashboardPassword(name string, password ceph.Secret) ceph.Change {
	cmd := ceph.Cmd("dashboard ac-user-set-password", "username", name, "force_password", true)
	return ceph.Change{What: "setting the password of dashboard user " + name, To: ceph.ToMgr, Command: cmd.WithIn([]byte(password.Reveal()))}
}

// The config keys of the dashboard's certificate chain and private key, in PEM. The dashboard reads them when it starts.
const (
	DashboardCertificateKey = "mgr/dashboard/crt"
	DashboardPrivateKeyKey  = "mgr/dashboard/key"
)

// HasDashboardCertificate asks the mons whether the dashboard has a cluster-wide certificate,
// self-signed or user-provided.
func (c Client) HasDashboardCertificate(ctx context.Context) (bool, error) {
	err := ceph.Discard(c.c.Mon(ctx, ceph.Query("config-key exists", "key", DashboardCertificateKey)))
	return err == nil, ceph.IgnoreNotFound(err)
}

// CreateDashboardCertificate creates a self-signed dashboard certificate.
func CreateDashboardCertificate() ceph.Change {
	return ceph.Change{What: "creating a dashboard certificate", To: ceph.ToMgr, Command: ceph.Cmd("dashboard create-self-signed-cert")}
}
