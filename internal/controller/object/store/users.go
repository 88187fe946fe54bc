package store

import (
	"context"
	"encoding/json"
	"slices"
	"strings"
	"syscall"

	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/config"
	"github.com/castellan-storage/castellan/internal/ceph/rgw"
	"github.com/castellan-storage/castellan/internal/cluster/options"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/objectstore"
)

// This file manages two internal RGW users of a store: the operator's own, and that of the Ceph dashboard.

// adminCaps are the capabilities of objectstore.AdminUser, as in Rook.
const adminCaps = "accounts=*;buckets=*;users=*;usage=read;metadata=read;zone=read"

const adminName = "RGW Admin Ops User"

// The dashboard's settings. Each is a dictionary by realm.
const (
	dashboardAccess = "mgr/dashboard/RGW_API_ACCESS_KEY"
	dashboardSecret = "mgr/dashboard/RGW_API_SECRET_KEY"
)

// observeUsers reads the operator's and the dashboard's RGW users. Each read takes a subprocess, so a user is read only
// if its keys are missing or may have changed.
func observeUsers(ctx context.Context, observed *state, cluster access.Cluster) (err error) {
	// With the gateways stopped for deletion, a user command would refill the namespaces being purged.
	stoppedForDeletion := observed.deleting() && observed.deployment == nil
	if !observed.realmReady() || stoppedForDeletion {
		return nil
	}

	observed.users = map[string]*rgw.User{}
	changed := observed.record.Realm != observed.realmVersion()
	keysMissing := observed.connection.AccessKey.IsZero() || observed.connection.SecretKey.IsZero()
	if changed || observed.keysRejected || keysMissing {
		if observed.users[objectstore.AdminUser], err = observed.readUser(ctx, cluster.Ceph, objectstore.AdminUser); err != nil {
			return err
		}
	}

	registered := observed.dashboardKeys(dashboardAccess)[observed.site.Realm] != "" && observed.dashboardKeys(dashboardSecret)[observed.site.Realm] != ""
	if observed.wantsDashboard(cluster) && (changed || !registered) {
		observed.users[objectstore.DashboardUser], err = observed.readUser(ctx, cluster.Ceph, objectstore.DashboardUser)
	}
	return err
}

// readUser reads an RGW user, or returns nil. A secondary zone may wait long for a user to be synced, so it first checks in
// RADOS, which takes no subprocess.
func (s state) readUser(ctx context.Context, commander ceph.Commander, id string) (*rgw.User, error) {
	if s.secondary() {
		if exists, err := rgw.Location(s.realm.Zone.Text("user_uid_pool")).Has(ctx, commander, id); !exists {
			return nil, err
		}
	}
	return s.site.User(ctx, rgw.Tool(commander), id)
}

func (s state) wantsDashboard(cluster access.Cluster) bool {
	return cluster.Object.Spec.Dashboard.Enabled && s.Store.Spec.Gateway.IsDashboardEnabled()
}

func (s state) planUsers(cluster access.Cluster) (plan kit.Plan) {
	plan.Do = slices.Concat(
		s.ensureUser(objectstore.AdminUser, "--display-name="+adminName, "--caps="+adminCaps),
		s.ensureUser(objectstore.DashboardUser, "--display-name="+objectstore.DashboardUser, "--system"))

	// In an external cluster, the realm and its users may be the provider's. A user that is created here has all its caps already.
	mayChangeUsers := !cluster.External()
	admin := s.users[objectstore.AdminUser]
	if admin != nil && !hasAdminCaps(admin) && mayChangeUsers {
		// The flag lets a secondary zone change its own copy.
		plan.Do = append(plan.Do, s.site.Command("caps add", "--uid="+objectstore.AdminUser, "--caps="+adminCaps, "--yes-i-really-mean-it"))
	}

	// The dashboard's user is removed only from the store's own realm, where no other store can need it.
	dropsDashboard := !s.wantsDashboard(cluster) && s.realmReady() && !s.isZoneMember() && mayChangeUsers
	dashboard := s.users[objectstore.DashboardUser]
	if dashboard != nil && len(dashboard.Keys) > 0 {
		plan.Do = append(plan.Do, s.setDashboardKey(dashboard.Keys[0])...)
	} else if unset := s.setDashboardKey(rgw.Key{}); len(unset) > 0 && dropsDashboard {
		remove := s.site.Command("user rm", "--uid="+objectstore.DashboardUser)
		remove.Ignore = []syscall.Errno{syscall.ENOENT, syscall.EEXIST} // EEXIST: it owns buckets
		plan.Do = append(plan.Do, remove)
		plan.Do = append(plan.Do, unset...)
	}
	return plan
}

// ensureUser returns the command that creates a user, or a key for it, if observeUsers has found that it is missing. RGW
// generates the keys, which keeps them off the command line.
func (s state) ensureUser(id string, flags ...string) []kit.Action {
	if s.secondary() {
		return nil // users come from the master zone
	}

	user, read := s.users[id]
	switch {
	case read && user == nil:
		return []kit.Action{s.site.Command("user create", append(flags, "--uid="+id)...)}
	case read && len(user.Keys) == 0:
		return []kit.Action{s.site.Command("key create", "--uid="+id, "--key-type=s3", "--gen-access-key", "--gen-secret")}
	}
	return nil
}

func hasAdminCaps(user *rgw.User) bool {
	for want := range strings.SplitSeq(adminCaps, ";") {
		kind, perm, _ := strings.Cut(want, "=")
		if !slices.ContainsFunc(user.Caps, func(c rgw.Cap) bool { return c.Type == kind && (c.Perm == perm || c.Perm == "*") }) {
			return false
		}
	}
	return true
}

// dashboardKeys returns the keys in one of the dashboard's settings, by realm. The value is JSON or a Python dictionary. A
// single key for all realms, as Rook sets it, counts as none.
func (s storage) dashboardKeys(name string) map[string]string {
	keys := map[string]string{}
	if value, _ := config.Find(s.pools.Config, "mgr", name); strings.HasPrefix(value, "{") {
		_ = json.Unmarshal([]byte(strings.ReplaceAll(value, "'", `"`)), &keys)
	}
	return keys
}

// setDashboardKey sets the realm's entries in the dashboard's settings, or removes them for a zero key. If two stores write at
// once, the one that lost its entry restores it at its next poll.
func (s storage) setDashboardKey(key rgw.Key) (do []kit.Action) {
	set := func(name, value string) {
		keys := s.dashboardKeys(name)
		if keys[s.site.Realm] == value {
			return
		}

		keys[s.site.Realm] = value
		if value == "" {
			delete(keys, s.site.Realm)
		}
		if len(keys) == 0 {
			do = append(do, config.Remove("mgr", name))
			return
		}

		text, _ := json.Marshal(keys) // strings always encode
		do = append(do, options.Apply{Set: []options.Set{{
			Option: options.Option{Who: "mgr", Name: name},
			Value:  options.Value{Text: ceph.NewSecret(string(text)), FromSecret: true, From: "spec.gateway.dashboardEnabled"},
		}}})
	}

	set(dashboardAccess, key.Access.Reveal())
	set(dashboardSecret, key.Secret.Reveal())
	return do
}
