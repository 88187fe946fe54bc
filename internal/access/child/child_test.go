package child_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/access/child"
	"github.com/castellan-storage/castellan/internal/ceph/auth"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
	"github.com/castellan-storage/castellan/internal/testing/childtest"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

// users is a minimal child controller: one Ceph user per CephClient.
type users struct{}

func define(r access.Reader) kit.Definition {
	return child.Define(r, users{}, kit.Options{
		Dependents: []kit.Dependent{{Object: &cephv1.CephNFS{}, Parents: kube.ToSelf()}}, PlanWhileBlocked: true,
	})
}

func (users) New() *cephv1.CephClient { return &cephv1.CephClient{} }

func (users) Observe(ctx context.Context, c *cephv1.CephClient, cluster access.Cluster) (exists bool, err error) {
	all, err := auth.Recent(ctx, cluster.Recent())
	return slices.ContainsFunc(all, func(e auth.Entity) bool { return e.Name == "client."+c.Name }), err
}

func (users) Plan(c *cephv1.CephClient, _ access.Cluster, exists bool) kit.Plan {
	if exists {
		return kit.Plan{}
	}
	return kit.Plan{Do: []kit.Action{auth.Create("client."+c.Name, auth.Caps{"mon": "allow r"}, "")}}
}

func (users) Teardown(c *cephv1.CephClient, _ access.Cluster, exists bool) kit.Plan {
	if !exists {
		return kit.Plan{}
	}
	return kit.Plan{Do: []kit.Action{kit.Confirmed{Check: access.NoHealthCodes{"MON_DISK_CRIT"}, Then: auth.Remove("client." + c.Name)}}}
}

var app = &cephv1.CephClient{ObjectMeta: metav1.ObjectMeta{Namespace: childtest.Namespace, Name: "app"}}

func inCeph(change func(*cephtest.Cluster)) kittest.Act {
	return kittest.Act{Name: "change Ceph", Do: func(_ context.Context, w *kittest.World) error {
		change(childtest.Of(w).Ceph)
		return nil
	}}
}

func userExists(want bool) kittest.Act {
	return kittest.Act{Name: "check the user", ReadOnly: true, Do: func(_ context.Context, w *kittest.World) error {
		if got := childtest.Of(w).Ceph.Key("client.app") != ""; got != want {
			return fmt.Errorf("exists: %v", got)
		}
		return nil
	}}
}

func TestLifecycle(t *testing.T) {
	dependent := &cephv1.CephNFS{ObjectMeta: app.ObjectMeta}
	kittest.Run(t, kittest.Scenario{
		World: func(t testing.TB) *kittest.World { return childtest.New(t, define).World },
		Acts: []kittest.Act{
			childtest.Create(app), childtest.Expect(app, "Ready", kit.ReasonSucceeded), userExists(true),
			childtest.Verify(app, func(c *cephv1.CephClient) error {
				if c.Status.Phase != "Ready" || c.Status.ObservedGeneration != c.Generation || !slices.Contains(c.Finalizers, "cephclient.ceph.rook.io") {
					return fmt.Errorf("status %+v, finalizers %v", c.Status, c.Finalizers)
				}
				return nil
			}),
			childtest.Create(dependent), childtest.Delete(app),
			childtest.Expect(app, "DeletionIsBlocked", kit.ReasonHasDependents, "CephNFS rook-ceph/app"),
			inCeph(func(c *cephtest.Cluster) {
				c.SetHealth("MON_DISK_CRIT", "HEALTH_ERR", "mon a is out of space")
				c.SetHealth("MDS_ALL_DOWN", "HEALTH_ERR", "unrelated")
				if err := auth.Remove("client.app").Do(t.Context(), c); err != nil {
					t.Error(err)
				}
			}),
			userExists(true), childtest.Delete(dependent),
			childtest.Expect(app, "DeletionIsBlocked", access.ReasonUnhealthy, "MON_DISK_CRIT"),
			inCeph(func(c *cephtest.Cluster) { c.ClearHealth("MON_DISK_CRIT") }),
			childtest.Gone(app), userExists(false),
		},
	})
}

func TestDeletionFollowsTheCluster(t *testing.T) {
	cl := childtest.Cluster()
	hold := childtest.Edit(cl, func(cl *cephv1.CephCluster) { cl.Finalizers = []string{"test/hold"} })
	destroy := childtest.Edit(cl, func(cl *cephv1.CephCluster) {
		cl.Spec.CleanupPolicy.Confirmation = cephv1.DeleteDataDirOnHostsConfirmation
	})
	teardown := childtest.Edit(cl, func(cl *cephv1.CephCluster) {
		cl.Annotations = map[string]string{names.TeardownAnnotation: string(cl.UID)}
	})
	for name, c := range map[string]struct {
		acts               []kittest.Act
		reason             string
		released, userKept bool
	}{
		"absent":          {[]kittest.Act{childtest.Delete(cl)}, access.ReasonNoCluster, true, true},
		"being deleted":   {[]kittest.Act{hold, childtest.Delete(cl)}, kit.ReasonSucceeded, true, false},
		"being torn down": {[]kittest.Act{hold, childtest.Delete(cl), teardown}, access.ReasonDeleting, true, false},
		"only confirmed":  {[]kittest.Act{destroy}, access.ReasonDeleting, true, false},
		"being destroyed": {[]kittest.Act{hold, destroy, childtest.Delete(cl)}, access.ReasonDeleting, true, true},
		"identity lost":   {[]kittest.Act{childtest.Delete(childtest.Bootstrapped(t, childtest.Namespace)[0])}, "NotBootstrapped", false, true},
		"unreachable":     {[]kittest.Act{inCeph(func(c *cephtest.Cluster) { c.Inject(cephtest.Fault{Prefix: "fsid", ReplyLost: true}) })}, child.ReasonUnreachable, false, true},
	} {
		t.Run(name, func(t *testing.T) {
			end := childtest.Expect(app, "DeletionIsBlocked", c.reason)
			if c.released {
				end = childtest.Gone(app)
			}
			childtest.New(t, define).Play(t, slices.Concat([]kittest.Act{childtest.Create(app)}, c.acts,
				[]kittest.Act{childtest.Expect(app, "Ready", c.reason), childtest.Delete(app), end, userExists(c.userKept)})...)
		})
	}
}

func TestSteadyStateReadsAreConstant(t *testing.T) {
	f := childtest.New(t, define)
	f.Play(t, kittest.Act{Do: func(ctx context.Context, _ *kittest.World) (err error) {
		for i := range 50 {
			c := app.DeepCopy()
			c.Name += fmt.Sprint(i)
			err = errors.Join(err, f.Client.Create(ctx, c))
		}
		return err
	}})
	f.Ceph.Reset()
	f.World.Digest = nil // it reads Ceph
	f.World.Env.Live = f.Store.Failing(func(verb, kind string, _ kit.Key) error { return fmt.Errorf("live %s of %s", verb, kind) })
	f.Play(t) // one round of a new process
	if sent := f.Ceph.Commands(); len(sent) != 2 {
		t.Errorf("want one probe and one read for 50 objects, got %v", sent)
	}
	d := define(f.Reader())
	if keys := d.Options.Watches[0].Map(t.Context(), f.Client, childtest.Cluster()); len(keys) != 50 {
		t.Errorf("a change of the cluster enqueues %d objects", len(keys))
	}
}

// untouchable fails if it is asked about an object.
type untouchable[T kit.Object] struct {
	t   *testing.T
	new func() T
}

func (u untouchable[T]) New() T { return u.new() }

func (u untouchable[T]) Observe(context.Context, T, access.Cluster) (bool, error) {
	u.t.Error("Observe was called")
	return false, nil
}

func (u untouchable[T]) Plan(T, access.Cluster, bool) kit.Plan {
	u.t.Error("Plan was called")
	return kit.Plan{}
}

func (u untouchable[T]) Teardown(T, access.Cluster, bool) kit.Plan {
	u.t.Error("Teardown was called")
	return kit.Plan{}
}

// A forced deletion of the group ".." would otherwise reach whatever Ceph takes that for.
func TestRefusedNameNeverReachesTheController(t *testing.T) {
	type group = cephv1.CephFilesystemSubVolumeGroup
	f := childtest.New(t, func(r access.Reader) kit.Definition {
		return child.Define(r, untouchable[*group]{t, func() *group { return &group{} }}, kit.Options{})
	})
	for _, name := range []string{"..", "a/b", "a@b", "--force", "a\nb"} {
		g := &group{ObjectMeta: app.ObjectMeta}
		g.Spec.FilesystemName, g.Spec.Name = "fs", name
		f.Play(t, childtest.Create(g), childtest.Expect(g, "Ready", kit.ReasonInvalidSpec, "spec.name"), childtest.Delete(g), childtest.Gone(g))
	}
}
