package claim

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"k8s.io/apimachinery/pkg/api/meta"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	objectuser "github.com/castellan-storage/castellan/internal/controller/object/user"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/objectstore"
	"github.com/castellan-storage/castellan/internal/testing/childtest"
	"github.com/castellan-storage/castellan/internal/testing/objectstoretest"
)

// counting counts the objects that are read.
type counting struct {
	client.Reader
	gets, listed int
}

func (c *counting) Get(ctx context.Context, key client.ObjectKey, obj client.Object, opts ...client.GetOption) error {
	c.gets++
	return c.Reader.Get(ctx, key, obj, opts...)
}

func (c *counting) List(ctx context.Context, list client.ObjectList, opts ...client.ListOption) error {
	err := c.Reader.List(ctx, list, opts...)
	c.listed += meta.LenList(list)
	return err
}

// cost is the work that it takes to reconcile one object.
type cost struct {
	// LiveReads and Writes are requests to the API server. Listed counts the objects in all lists, cached or not.
	Reconciles, LiveReads, Writes, Listed int
	// Gateway lists the requests to the gateway, in order.
	Gateway string
}

// costOf reconciles obj until its next reconcile is a poll.
func costOf(t *testing.T, f *objectstoretest.Fixture, define objectstoretest.Define, obj kit.Object) (c cost) {
	reader := f.Reader()
	env := f.World.Env
	cache := &counting{Reader: reader.Cache}
	live := &counting{Reader: reader.Live}
	reader.Cache = cache
	reader.Live = live
	env.Live = live
	f.Requests = nil
	reconciler := define(reader, &objectstore.Opener{Cache: cache, Live: live, Transport: f}).Reconciler(env)
	f.Store.ResetWrites()
	for result := (reconcile.Result{}); result.RequeueAfter != resync; c.Reconciles++ {
		var err error
		if result, err = reconciler.Reconcile(t.Context(), reconcile.Request{NamespacedName: client.ObjectKeyFromObject(obj)}); err != nil || c.Reconciles > 9 {
			t.Fatalf("reconcile %d returned %+v, %v, want no error, and a poll within 10 reconciles", c.Reconciles+1, result, err)
		}
	}
	return cost{
		Reconciles: c.Reconciles,
		LiveReads:  live.gets,
		Writes:     len(f.Store.Writes()),
		Listed:     cache.listed + live.listed,
		Gateway:    strings.Join(f.Requests, ", "),
	}
}

// The test pins the requests that one user and one claim cost, with 40 other objects present. The baselines of make
// bench-tenants and of the lab send the same gateway requests, except the last two of a claim.
func TestCostOfATenant(t *testing.T) {
	f := fixture(t)
	store := objectstoretest.Store()
	if f.Gateway == nil {
		t.Skip("the counts do not depend on the gateway")
	}
	f.Play(t, childtest.Edit(store, func(s *cephv1.CephObjectStore) { s.Spec.AllowUsersInNamespaces = []string{"team"} }))
	newUser := func(namespace, name string) kit.Object {
		u := &cephv1.CephObjectStoreUser{Namespace: namespace, Name: name}
		u.Spec.Store = store.Name
		u.Spec.ClusterNamespace = store.Namespace
		return u
	}
	claims := func(r access.Reader, stores *objectstore.Opener) kit.Definition { return Define(r, stores, nil) }
	ann := newUser("team", "ann")
	bob := newUser("team", "bob")
	obc := newClaim("app", "delete", "photos")
	objs := []kit.Object{ann, bob, obc}
	for i := range 20 {
		objs = append(objs, newUser("team", fmt.Sprint("other-", i)), newClaim(fmt.Sprint("other-", i), "delete", ""))
	}
	for _, obj := range objs {
		if err := f.Client.Create(t.Context(), obj); err != nil {
			t.Fatal(err)
		}
	}
	check := func(name string, got, want cost) {
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
	const getUser, getBoth = "GET /admin/user", "GET /admin/user, GET /admin/bucket"
	// A user's reconciles and actions each list the namespace's one CephCluster.
	check("a new user", costOf(t, f, objectuser.Define, ann), cost{Reconciles: 2, LiveReads: 2, Writes: 3, Listed: 6, Gateway: getUser + ", PUT /admin/user, " + getUser})
	check("the poll of a user", costOf(t, f, objectuser.Define, ann), cost{Reconciles: 1, LiveReads: 1, Listed: 2, Gateway: getUser})
	check("a new claim", costOf(t, f, claims, obc), cost{Reconciles: 3, LiveReads: 10, Writes: 6, Listed: 6,
		Gateway: getBoth + ", PUT /admin/user, " + getUser + ", PUT /photos, " + getBoth + ", " + getBoth})
	check("the poll of a claim", costOf(t, f, claims, obc), cost{Reconciles: 1, LiveReads: 2, Listed: 1, Gateway: getBoth})

	// A user from Rook has no email address that marks it as the object's.
	costOf(t, f, objectuser.Define, bob)
	f.Gateway.Users["bob"].Email = ""
	check("the poll of a user from Rook", costOf(t, f, objectuser.Define, bob), cost{Reconciles: 1, LiveReads: 1, Listed: 3, Gateway: getUser})
}
