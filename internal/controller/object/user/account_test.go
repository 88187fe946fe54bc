package user

import (
	"context"
	"net/http"
	"strings"
	"testing"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/access/child"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/conn"
	"github.com/castellan-storage/castellan/internal/ceph/tool"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/objectstore"
	"github.com/castellan-storage/castellan/internal/testing/childtest"
	"github.com/castellan-storage/castellan/internal/testing/objectstoretest"
	"github.com/castellan-storage/castellan/internal/testing/rgwtest"
)

const (
	teamID  = "RGW00000000000000042"
	getTeam = "GET /admin/account?id=" + teamID
)

var rootSecret = newSecret(ns, "rook-ceph-object-root-user-team")

func newAccount(name, id string) *cephv1.CephObjectStoreAccount {
	return &cephv1.CephObjectStoreAccount{Namespace: ns, Name: name, Spec: cephv1.ObjectStoreAccountSpec{Store: store.Name, AccountID: id}}
}

// withAccounts is the fixture of tests that need a gateway with accounts.
func withAccounts(t testing.TB) *objectstoretest.Fixture {
	f := fixture(t)
	if f.Reef {
		t.Skip("Ceph 18 has no accounts")
	}
	return f
}

// Ceph 18 has neither accounts nor the capability "accounts". Both are reported as needing a newer Ceph, and can be deleted
// again.
func TestWhatCeph18Lacks(t *testing.T) {
	account := newAccount("team", "")
	user := newUser(ns, "ann", "")
	refused := childtest.Together(patch(user, `spec: {capabilities: {accounts: read}}`), childtest.ReconcileFor(3))
	refused.ReadOnly = true // it is retried
	fixture(t).OnReef(t).Play(t,
		create(account),
		expect(account, "Ready", kit.ReasonCephTooOld, "needs Ceph 19"),
		remove(account),
		gone(account),
		create(user),
		ready(user),
		refused,
		expect(user, "Ready", kit.ReasonCephTooOld, "spec.capabilities", "19.2.3"),
		remove(user),
		gone(user),
	)
}

func TestAccountLifecycle(t *testing.T) {
	account := newAccount("team", "")
	user := newUser(ns, "ann", "accountRef: {name: team}, displayName: Ann B")
	old := newSecret(ns, "old")
	objectstoretest.Lifecycle(t, withAccounts,
		// A user waits for its account, and needs a display name without spaces to join it.
		create(user),
		expect(user, "Ready", ReasonNoAccount, "does not exist"),
		create(account),
		ready(account),
		expect(user, "Ready", kit.ReasonInvalidSpec, "spec.displayName"),
		patch(user, `spec: {displayName: Ann}`),
		ready(user),
		call(asAdmin, getAnn, `"account_id":"RGW`),
		callAs(rootSecret, "PUT /shared"),

		// The account is renamed, and its root user is removed and created again.
		patch(account, `spec: {name: Team A, rootUser: {displayName: boss+1}}`),
		ready(account),
		call(asAdmin, "GET /admin/account?name=Team%20A"),
		objectstoretest.Copy(rootSecret, old),
		patch(account, `spec: {rootUser: {skipCreate: true}}`),
		gone(rootSecret),
		callAs(old, "GET /", "InvalidAccessKeyId"),
		patch(account, `spec: {rootUser: null}`),

		// A quota that is removed from the spec returns to its default.
		patch(account, `spec: {quotas: {maxBuckets: 2}}`),
		ready(account),
		call(asAdmin, "GET /admin/account?name=Team%20A", `"max_buckets":2`),
		patch(account, `spec: {quotas: null}`),
		ready(account),
		call(asAdmin, "GET /admin/account?name=Team%20A", `"max_buckets":1000`),

		// The deletion waits for the account's users, its buckets and the gateway.
		remove(account),
		expect(account, blocked, kit.ReasonHasDependents, "CephObjectStoreUser"),
		remove(user),
		gone(user),
		expect(account, blocked, kit.ReasonHasDependents, "shared"),
		callAs(rootSecret, "PUT /shared/file data"),
		objectstoretest.Reachable(false),
		call(asAdmin, "DELETE /admin/bucket?bucket=shared&purge-objects=true"),
		expect(account, blocked, objectstore.ReasonUnreachable),
		objectstoretest.Reachable(true),
		gone(account),
		call(asAdmin, "GET /admin/account?name=Team%20A", "NoSuchKey"),
	)
}

// An account that was made by hand is neither adopted nor deleted by an object with its ID or its name, even by force.
func TestForeignAccount(t *testing.T) {
	sameID := newAccount("other", teamID)
	sameName := newAccount("team", "")
	sameID.Annotations = map[string]string{names.ForceDeletionAnnotation: "true"}
	withAccounts(t).Play(t,
		call(asAdmin, "POST /admin/account?name=team&id="+teamID),
		create(sameID),
		expect(sameID, "Ready", child.ReasonConflict, "spec.accountID"),
		remove(sameID),
		gone(sameID),
		create(sameName),
		expect(sameName, "Ready", child.ReasonConflict, "spec.name"),
		remove(sameName),
		gone(sameName),
		objectstoretest.Untouched(),
		call(asAdmin, getTeam),
	)
}

// An account from Rook keeps its root user's key, and a limit that was set by hand.
func TestAdoptAccount(t *testing.T) {
	f := withAccounts(t)
	account := newAccount("team", "")
	f.Play(t, call(asAdmin, "POST /admin/account?name=team&max-buckets=7&id="+teamID))
	account.Status = &cephv1.ObjectStoreAccountStatus{Phase: "Ready", AccountID: teamID}
	root := string(f.Restore(t, account))
	if _, err := f.Call(t.Context(), "", "PUT /admin/user?display-name=root-team&account-root=true&access-key=ROOK&secret-key=s&account-id="+teamID+"&uid="+root); err != nil {
		t.Fatal(err)
	}
	f.Play(t,
		objectstoretest.Reachable(true),
		ready(account),
		shows(rootSecret, "AccessKey:ROOK"),
		objectstoretest.Untouched(),
	)
}

// adminTool is a Ceph whose radosgw-admin records its arguments, and acts on the fake gateway's account teamID.
type adminTool struct {
	rgwtest.Cluster
	gateway *rgwtest.Gateway
	args    []string
}

func (p *adminTool) Run(_ context.Context, c tool.Call) (tool.Output, error) {
	p.args = append(p.args, c.Args...)
	if c.Args[0] == "quota" {
		p.gateway.Accounts[teamID].Quota = rgwtest.AccountQuota(c.Args)
	} else {
		delete(p.gateway.Accounts, teamID)
	}
	return tool.Output{}, nil
}

// withAdminTool runs the account controller with an adminTool.
func withAdminTool(t *testing.T) (*objectstoretest.Fixture, *adminTool) {
	p := &adminTool{}
	f := objectstoretest.New(t, func(r access.Reader, stores *objectstore.Opener) kit.Definition {
		r.Dial = func(string, conn.Config) ceph.Commander { return p }
		return DefineAccounts(r, stores)
	})
	p.Cluster.Cluster = f.Ceph
	p.gateway = f.Gateway
	if f.Gateway == nil {
		t.Skip("needs the fake gateway; TestObjectTenants in lab/e2e covers the real one")
	}
	return f, p
}

func TestAccountQuotas(t *testing.T) {
	account := newAccount("team", teamID)
	f, admin := withAdminTool(t)
	f.Play(t,
		create(account),
		patch(account, `spec: {quotas: {maxSize: 10G}}`),
		ready(account),
		call(asAdmin, getTeam, `"enabled":true`, `"max_size":10000000000,`),

		// RGW rounds the size up to whole KiB. Without maxSize, the size is set to rgw.NoSizeLimit.
		patch(account, `spec: {quotas: {maxSize: 1, maxObjects: 5}}`),
		ready(account),
		call(asAdmin, getTeam, `"max_size":1024,`, `"max_objects":5`),
		patch(account, `spec: {quotas: {maxSize: null}}`),
		ready(account),
		call(asAdmin, getTeam, `"enabled":true`, `"max_size":4611686018427387904,`),

		// Invalid values are refused.
		patch(account, `spec: {quotas: {maxSize: 100m}}`),
		expect(account, "Ready", kit.ReasonInvalidSpec, "spec.quotas.maxSize"),
		patch(account, `spec: {quotas: {maxSize: null, maxBuckets: -1}}`),
		expect(account, "Ready", kit.ReasonInvalidSpec, "spec.quotas.maxBuckets"),

		// Removed quotas are reset once. After that, a limit that is set by hand stays.
		patch(account, `spec: {quotas: null}`),
		ready(account),
		call(asAdmin, getTeam, `"enabled":false`),
		call(asAdmin, "PUT /admin/account?max-buckets=7&id="+teamID),
		patch(account, `spec: {name: other}`),
		ready(account),
		call(asAdmin, getTeam, `"max_buckets":7`),

		// In an external store, only the number of buckets can be limited.
		patch(store, `spec: {gateway: {port: 81, externalRgwEndpoints: [{ip: 127.0.0.1}]}}`),
		patch(account, `spec: {quotas: {maxBuckets: 3, maxSize: 1Gi}}`),
		expect(account, "Ready", kit.ReasonInvalidSpec, "external store"),
		call(asAdmin, getTeam, `"max_buckets":3`),
		patch(account, `spec: {quotas: {maxSize: null}}`),
		ready(account),
	)
	if got := strings.Count(strings.Join(admin.args, " "), "--quota-scope=account --account-id="+teamID); got != 4 {
		t.Errorf("set the account's quota %d times, want 4; ran radosgw-admin %v", got, admin.args)
	}
}

func TestForcedAccountDeletion(t *testing.T) {
	account := newAccount("team", teamID)
	f, admin := withAdminTool(t)
	f.Play(t,
		create(account),
		callAs(rootSecret, "PUT /shared"),
		remove(account),
		expect(account, blocked, kit.ReasonHasDependents, names.ForceDeletionAnnotation),
		patch(account, `metadata: {annotations: {`+names.ForceDeletionAnnotation+`: "true", castellan.ceph.io/keep: "true"}}`),
		expect(account, blocked, kit.ReasonUnknownKey, "castellan.ceph.io/keep"),
		patch(account, `metadata: {annotations: {castellan.ceph.io/keep: null}}`),
		gone(account),
	)

	const want = "account rm --account-id=" + teamID + " --purge-data --rgw-realm=my-store --rgw-zonegroup=my-store --rgw-zone=my-store"
	if got := strings.Join(admin.args, " "); got != want {
		t.Errorf("ran radosgw-admin %q, want %q", got, want)
	}
}

// Ceph 19 denies the admin user access to accounts. The status names the workaround.
func TestAccountOnCeph19(t *testing.T) {
	f := fixture(t)
	account := newAccount("team", "")
	if f.Gateway == nil {
		t.Skip("needs the fake gateway")
	}
	f.Gateway.Extensions = append(f.Gateway.Extensions, func(r rgwtest.Request) *rgwtest.Response {
		if r.Method == http.MethodGet && r.Query.Has("id") {
			return rgwtest.Fail(http.StatusForbidden, "AccessDenied", "")
		}
		return nil
	})
	f.Play(t, create(account), expect(account, "Ready", reasonAccountsDenied, "--system"))
}
