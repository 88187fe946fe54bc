package user

import (
	"context"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"net/http"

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
	return &cephv1.CephObjectStoreAccount{ObjectMeta: metav1.ObjectMeta{Namespace: ns, Name: name}, Spec: cephv1.ObjectStoreAccountSpec{Store: store.Name, AccountID: id}}
}

// withAccounts is the fixture of tests that need a gateway with accounts.
func withAccounts(t testing.TB) *objectstoretest.Fixture {
	f := fixture(t)
	if f.Reef {
		t.Skip("Ceph 18 has no accounts")
	}
	return f
}

func TestWhatCeph18Lacks(t *testing.T) {
	a, u := newAccount("team", ""), newUser(ns, "ann", "")
	refused := childtest.Together(patch(u, `spec: {capabilities: {accounts: read}}`), childtest.ReconcileFor(3))
	refused.ReadOnly = true // it is retried
	fixture(t).OnReef(t).Play(t, create(a), expect(a, "Ready", kit.ReasonCephTooOld, "needs Ceph 19"), remove(a), gone(a),
		create(u), ready(u), refused, expect(u, "Ready", kit.ReasonCephTooOld, "spec.capabilities", "19.2.3"), remove(u), gone(u))
}

func TestAccountLifecycle(t *testing.T) {
	a, u, old := newAccount("team", ""), newUser(ns, "ann", "accountRef: {name: team}, displayName: Ann B"), newSecret(ns, "old")
	objectstoretest.Lifecycle(t, withAccounts,
		create(u), expect(u, "Ready", ReasonNoAccount, "does not exist"),
		create(a), ready(a), expect(u, "Ready", kit.ReasonInvalidSpec, "spec.displayName"),
		patch(u, `spec: {displayName: Ann}`), ready(u), call("", getAnn, `"account_id":"RGW`), callAs(rootSecret, "PUT /shared"),
		patch(a, `spec: {name: Team A, rootUser: {displayName: boss+1}}`), ready(a), call("", "GET /admin/account?name=Team%20A"),
		objectstoretest.Copy(rootSecret, old), patch(a, `spec: {rootUser: {skipCreate: true}}`), gone(rootSecret), callAs(old, "GET /", "InvalidAccessKeyId"),
		patch(a, `spec: {rootUser: null}`),
		patch(a, `spec: {quotas: {maxBuckets: 2}}`), ready(a), call("", "GET /admin/account?name=Team%20A", `"max_buckets":2`),
		patch(a, `spec: {quotas: null}`), ready(a), call("", "GET /admin/account?name=Team%20A", `"max_buckets":1000`),

		remove(a), expect(a, blocked, kit.ReasonHasDependents, "CephObjectStoreUser"),
		remove(u), gone(u), expect(a, blocked, kit.ReasonHasDependents, "shared"), callAs(rootSecret, "PUT /shared/file data"),
		objectstoretest.Reachable(false), call("", "DELETE /admin/bucket?bucket=shared&purge-objects=true"), expect(a, blocked, objectstore.ReasonUnreachable),
		objectstoretest.Reachable(true), gone(a), call("", "GET /admin/account?name=Team%20A", "NoSuchKey"),
	)
}

func TestForeignAccount(t *testing.T) {
	sameID, sameName := newAccount("other", teamID), newAccount("team", "")
	sameID.Annotations = map[string]string{names.ForceDeletionAnnotation: "true"}
	withAccounts(t).Play(t, call("", "POST /admin/account?name=team&id="+teamID),
		create(sameID), expect(sameID, "Ready", child.ReasonConflict, "spec.accountID"), remove(sameID), gone(sameID),
		create(sameName), expect(sameName, "Ready", child.ReasonConflict, "spec.name"), remove(sameName), gone(sameName),
		objectstoretest.Untouched(), call("", getTeam),
	)
}

func TestAdoptAccount(t *testing.T) {
	f, a := withAccounts(t), newAccount("team", "")
	f.Play(t, call("", "POST /admin/account?name=team&max-buckets=7&id="+teamID))
	a.Status = &cephv1.ObjectStoreAccountStatus{Phase: "Ready", AccountID: teamID}
	root := string(f.Restore(t, a))
	if _, err := f.Call(t.Context(), "", "PUT /admin/user?display-name=root-team&account-root=true&access-key=ROOK&secret-key=s&account-id="+teamID+"&uid="+root); err != nil {
		t.Fatal(err)
	}
	f.Play(t, objectstoretest.Reachable(true), ready(a), shows(rootSecret, "AccessKey:ROOK"), objectstoretest.Untouched())
}

// adminTool is a Ceph whose radosgw-admin records its arguments, and acts on the fake gateway's account teamID.
type adminTool struct {
	rgwtest.Cluster
	gateway *rgwtest.Gateway
	args    []string
}

func (p *adminTool) Run(_ context.Context, c tool.Call) (tool.Output, error) {
	if p.args = append(p.args, c.Args...); c.Args[0] == "quota" {
		p.gateway.Accounts[teamID].Quota = rgwtest.AccountQuota(c.Args)
	} else {
		delete(p.gateway.Accounts, teamID)
	}
	return tool.Output{}, nil
}

func withAdminTool(t *testing.T) (*objectstoretest.Fixture, *adminTool) {
	p := &adminTool{}
	f := objectstoretest.New(t, func(r access.Reader, stores *objectstore.Opener) kit.Definition {
		r.Dial = func(string, conn.Config) ceph.Commander { return p }
		return DefineAccounts(r, stores)
	})
	if p.Cluster.Cluster, p.gateway = f.Ceph, f.Gateway; f.Gateway == nil {
		t.Skip("needs the fake gateway; TestObjectTenants in lab/e2e covers the real one")
	}
	return f, p
}

func TestAccountQuotas(t *testing.T) {
	a := newAccount("team", teamID)
	f, p := withAdminTool(t)
	f.Play(t, create(a), patch(a, `spec: {quotas: {maxSize: 10G}}`), ready(a), call("", getTeam, `"enabled":true`, `"max_size":10000000000,`),
		patch(a, `spec: {quotas: {maxSize: 1, maxObjects: 5}}`), ready(a), call("", getTeam, `"max_size":1024,`, `"max_objects":5`),
		patch(a, `spec: {quotas: {maxSize: null}}`), ready(a), call("", getTeam, `"enabled":true`, `"max_size":4611686018427387904,`),
		patch(a, `spec: {quotas: {maxSize: 100m}}`), expect(a, "Ready", kit.ReasonInvalidSpec, "spec.quotas.maxSize"),
		patch(a, `spec: {quotas: {maxSize: null, maxBuckets: -1}}`), expect(a, "Ready", kit.ReasonInvalidSpec, "spec.quotas.maxBuckets"),
		patch(a, `spec: {quotas: null}`), ready(a), call("", getTeam, `"enabled":false`),
		call("", "PUT /admin/account?max-buckets=7&id="+teamID), patch(a, `spec: {name: other}`), ready(a), call("", getTeam, `"max_buckets":7`),
		patch(store, `spec: {gateway: {port: 81, externalRgwEndpoints: [{ip: 127.0.0.1}]}}`),
		patch(a, `spec: {quotas: {maxBuckets: 3, maxSize: 1Gi}}`), expect(a, "Ready", kit.ReasonInvalidSpec, "external store"), call("", getTeam, `"max_buckets":3`),
		patch(a, `spec: {quotas: {maxSize: null}}`), ready(a))
	if got := strings.Count(strings.Join(p.args, " "), "--quota-scope=account --account-id="+teamID); got != 4 {
		t.Errorf("ran radosgw-admin %v", p.args)
	}
}

func TestForcedAccountDeletion(t *testing.T) {
	a := newAccount("team", teamID)
	f, p := withAdminTool(t)
	f.Play(t, create(a), callAs(rootSecret, "PUT /shared"), remove(a), expect(a, blocked, kit.ReasonHasDependents, names.ForceDeletionAnnotation),
		patch(a, `metadata: {annotations: {`+names.ForceDeletionAnnotation+`: "true"}}`), gone(a))
	if got := strings.Join(p.args, " "); got != "account rm --account-id="+teamID+" --purge-data --rgw-realm=my-store --rgw-zonegroup=my-store --rgw-zone=my-store" {
		t.Errorf("ran radosgw-admin %s", got)
	}
}

func TestAccountOnCeph19(t *testing.T) {
	f, a := fixture(t), newAccount("team", "")
	if f.Gateway == nil {
		t.Skip("needs the fake gateway")
	}
	f.Gateway.Extensions = append(f.Gateway.Extensions, func(r rgwtest.Request) *rgwtest.Response {
		if r.Method == http.MethodGet && r.Query.Has("id") {
			return rgwtest.Fail(http.StatusForbidden, "AccessDenied", "")
		}
		return nil
	})
	f.Play(t, create(a), expect(a, "Ready", reasonAccountsDenied, "--system"))
}
