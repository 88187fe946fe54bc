package claim

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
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

type cost struct {
	Reconciles, LiveReads, Writes, Listed int
	Gateway                               string
}

// costOf reconciles obj until its next reconcile is a poll.
func costOf(t *testing.T, f *objectstoretest.Fixture, define objectstoretest.Define, obj kit.Object) (c cost) {
	r, env := f.Reader(), f.World.Env
	cache, live := &counting{Reader: r.Cache}, &counting{Reader: r.Live}
	r.Cache, r.Live, env.Live, f.Requests = cache, live, live, nil
	reconciler := define(r, &objectstore.Opener{Cache: cache, Live: live, Transport: f}).Reconciler(env)
	f.Store.ResetWrites()
	for result := (reconcile.Result{}); result.RequeueAfter != resync; c.Reconciles++ {
		var err error
		if result, err = reconciler.Reconcile(t.Context(), reconcile.Request{NamespacedName: client.ObjectKeyFromObject(obj)}); err != nil || c.Reconciles > 9 {
			t.Fatal(result, err)
		}
	}
	return cost{c.Reconciles, live.gets, len(f.Store.Writes()), cache.listed + live.listed, strings.Join(f.Requests, ", ")}
}

// The baselines of make bench-tenants and of the lab send the same gateway requests, except the last two of a claim.
func TestCostOfATenant(t *testing.T) {
	f, store := fixture(t), objectstoretest.Store()
	if f.Gateway == nil {
		t.Skip("the counts do not depend on the gateway")
	}
	f.Play(t, childtest.Edit(store, func(s *cephv1.CephObjectStore) { s.Spec.AllowUsersInNamespaces = []string{"team"} }))
	newUser := func(namespace, name string) kit.Object {
		u := &cephv1.CephObjectStoreUser{ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: name}}
		u.Spec.Store, u.Spec.ClusterNamespace = store.Name, store.Namespace
		return u
	}
	claims := func(r access.Reader, stores *objectstore.Opener) kit.Definition { return Define(r, stores, nil) }
	ann, bob, obc := newUser("team", "ann"), newUser("team", "bob"), newClaim("app", "delete", "photos")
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
	check("a new user", costOf(t, f, objectuser.Define, ann), cost{2, 2, 3, 6, getUser + ", PUT /admin/user, " + getUser})
	check("the poll of a user", costOf(t, f, objectuser.Define, ann), cost{1, 1, 0, 2, getUser})
	check("a new claim", costOf(t, f, claims, obc), cost{3, 10, 6, 6, getBoth + ", PUT /admin/user, " + getUser + ", PUT /photos, " + getBoth + ", " + getBoth})
	check("the poll of a claim", costOf(t, f, claims, obc), cost{1, 2, 0, 1, getBoth})

	costOf(t, f, objectuser.Define, bob)
	f.Gateway.Users["bob"].Email = ""
	check("the poll of a user from Rook", costOf(t, f, objectuser.Define, bob), cost{1, 1, 0, 3, getUser})
}
