package child_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"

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

// define defines the controller users. A CephNFS of the same name stands in for a dependent that blocks the deletion.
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

// app is the object under test. Its Ceph user is client.app.
var app = &cephv1.CephClient{Namespace: childtest.Namespace, Name: "app"}

func inCeph(change func(*cephtest.Cluster)) kittest.Act {
	return kittest.Act{Name: "change Ceph", Do: func(_ context.Context, w *kittest.World) error {
		change(childtest.Of(w).Ceph)
		return nil
	}}
}

func userExists(want bool) kittest.Act {
	return kittest.Act{Name: "check the user", ReadOnly: true, Do: func(_ context.Context, w *kittest.World) error {
		if got := childtest.Of(w).Ceph.Key("client.app") != ""; got != want {
			return fmt.Errorf("client.app exists: %t, want %t", got, want)
		}
		return nil
	}}
}

// An object gets its user. Its deletion then waits for a dependent and for a health check, and at last removes the user.
func TestLifecycle(t *testing.T) {
	dependent := &cephv1.CephNFS{ObjectMeta: app.ObjectMeta}
	kittest.Run(t, kittest.Scenario{
		World: func(t testing.TB) *kittest.World { return childtest.New(t, define).World },
		Acts: []kittest.Act{
			childtest.Create(app),
			childtest.Expect(app, "Ready", kit.ReasonSucceeded),
			userExists(true),
			childtest.Verify(app, func(c *cephv1.CephClient) error {
				if c.Status.Phase != "Ready" || c.Status.ObservedGeneration != c.Generation || !slices.Contains(c.Finalizers, "cephclient.ceph.rook.io") {
					return fmt.Errorf("status %+v, finalizers %v; want Ready for this generation, and the kind's finalizer", c.Status, c.Finalizers)
				}
				return nil
			}),

			// While a dependent blocks the deletion, Plan still runs, and recreates a user that was removed by hand.
			childtest.Create(dependent),
			childtest.Delete(app),
			childtest.Expect(app, "DeletionIsBlocked", kit.ReasonHasDependents, "CephNFS rook-ceph/app"),
			inCeph(func(c *cephtest.Cluster) {
				c.SetHealth("MON_DISK_CRIT", "HEALTH_ERR", "mon a is out of space")
				c.SetHealth("MDS_ALL_DOWN", "HEALTH_ERR", "unrelated")
				if err := auth.Remove("client.app").Do(t.Context(), c); err != nil {
					t.Error(err)
				}
			}),
			userExists(true),

			// The teardown then waits only for the health code that it names, and not for MDS_ALL_DOWN.
			childtest.Delete(dependent),
			childtest.Expect(app, "DeletionIsBlocked", access.ReasonUnhealthy, "MON_DISK_CRIT"),
			inCeph(func(c *cephtest.Cluster) { c.ClearHealth("MON_DISK_CRIT") }),
			childtest.Gone(app),
			userExists(false),
		},
	})
}

// The state of the cluster decides whether a deleted object goes away, and whether its Ceph user is removed with it.
func TestDeletionFollowsTheCluster(t *testing.T) {
	cl := childtest.Cluster()
	addFinalizer := childtest.Edit(cl, func(cl *cephv1.CephCluster) { cl.Finalizers = []string{"test/hold"} })
	confirmDestruction := childtest.Edit(cl, func(cl *cephv1.CephCluster) {
		cl.Spec.CleanupPolicy.Confirmation = cephv1.DeleteDataDirOnHostsConfirmation
	})
	startTeardown := childtest.Edit(cl, func(cl *cephv1.CephCluster) {
		cl.Annotations = map[string]string{names.TeardownAnnotation: string(cl.UID)}
	})
	identitySecret := childtest.Bootstrapped(t, childtest.Namespace)[0]
	loseProbeReplies := inCeph(func(c *cephtest.Cluster) { c.Inject(cephtest.Fault{Prefix: "fsid", ReplyLost: true}) })

	for name, c := range map[string]struct {
		// acts bring the cluster into the state. reason is then that of the object's Ready condition.
		acts   []kittest.Act
		reason string
		// After the deletion of the object, released says whether it is gone, and userKept whether Ceph still has its user.
		released, userKept bool
	}{
		"absent": {
			acts:     []kittest.Act{childtest.Delete(cl)},
			reason:   access.ReasonNoCluster,
			released: true,
			userKept: true,
		},
		"being deleted": {
			acts:     []kittest.Act{addFinalizer, childtest.Delete(cl)},
			reason:   kit.ReasonSucceeded,
			released: true,
			userKept: false,
		},
		"being torn down": {
			acts:     []kittest.Act{addFinalizer, childtest.Delete(cl), startTeardown},
			reason:   access.ReasonDeleting,
			released: true,
			userKept: false,
		},
		"only confirmed": {
			acts:     []kittest.Act{confirmDestruction},
			reason:   access.ReasonDeleting,
			released: true,
			userKept: false,
		},
		"being destroyed": {
			acts:     []kittest.Act{addFinalizer, confirmDestruction, childtest.Delete(cl)},
			reason:   access.ReasonDeleting,
			released: true,
			userKept: true,
		},
		"identity lost": {
			acts:     []kittest.Act{childtest.Delete(identitySecret)},
			reason:   "NotBootstrapped",
			released: false,
			userKept: true,
		},
		"unreachable": {
			acts:     []kittest.Act{loseProbeReplies},
			reason:   child.ReasonUnreachable,
			released: false,
			userKept: true,
		},
	} {
		t.Run(name, func(t *testing.T) {
			end := childtest.Expect(app, "DeletionIsBlocked", c.reason)
			if c.released {
				end = childtest.Gone(app)
			}

			acts := []kittest.Act{childtest.Create(app)}
			acts = append(acts, c.acts...)
			acts = append(acts, childtest.Expect(app, "Ready", c.reason), childtest.Delete(app), end, userExists(c.userKept))
			childtest.New(t, define).Play(t, acts...)
		})
	}
}

// Reconciling 50 objects that need no change takes two commands to Ceph in all, and no read from the API server.
func TestSteadyStateReadsAreConstant(t *testing.T) {
	fixture := childtest.New(t, define)
	fixture.Play(t, kittest.Act{Do: func(ctx context.Context, _ *kittest.World) (err error) {
		for i := range 50 {
			c := app.DeepCopy()
			c.Name += fmt.Sprint(i)
			err = errors.Join(err, fixture.Client.Create(ctx, c))
		}
		return err
	}})

	// From here on, commands are counted and every live read fails.
	fixture.Ceph.Reset()
	fixture.World.Digest = nil // the digest would send commands of its own
	fixture.World.Env.Live = fixture.Store.Failing(func(verb, kind string, _ kit.Key) error { return fmt.Errorf("live %s of %s", verb, kind) })
	fixture.Play(t) // one round of a new process
	if sent := fixture.Ceph.Commands(); len(sent) != 2 {
		t.Errorf("want one probe and one read for 50 objects, got %v", sent)
	}

	clusterWatch := define(fixture.Reader()).Options.Watches[0]
	if keys := clusterWatch.Map(t.Context(), fixture.Client, childtest.Cluster()); len(keys) != 50 {
		t.Errorf("a change of the cluster enqueues %d objects, want all 50", len(keys))
	}
}

// untouchable is a controller that fails the test if Observe, Plan or Teardown is called.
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

// An object with a dangerous name is reported as invalid and can be deleted, all without a call of its controller.
// A forced deletion of the subvolume group ".." would otherwise delete whatever Ceph takes that name for.
func TestRefusedNameNeverReachesTheController(t *testing.T) {
	type group = cephv1.CephFilesystemSubVolumeGroup
	fixture := childtest.New(t, func(r access.Reader) kit.Definition {
		return child.Define(r, untouchable[*group]{t: t, new: func() *group { return &group{} }}, kit.Options{})
	})
	for _, name := range []string{"..", "a/b", "a@b", "--force", "a\nb"} {
		refused := &group{ObjectMeta: app.ObjectMeta}
		refused.Spec.FilesystemName = "fs"
		refused.Spec.Name = name
		fixture.Play(t,
			childtest.Create(refused),
			childtest.Expect(refused, "Ready", kit.ReasonInvalidSpec, "spec.name"),
			childtest.Delete(refused),
			childtest.Gone(refused),
		)
	}
}
