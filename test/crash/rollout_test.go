package crash

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/view"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
	"github.com/castellan-storage/castellan/internal/testing/testlevel"
)

// daemonsWith checks which Deployments have a matching pod template. want lists them in order, as in "mon-a osd-0", and "" means none.
func daemonsWith(want string, match func(corev1.PodSpec) bool) func(context.Context, *fixture) error {
	return func(ctx context.Context, f *fixture) error {
		var list appsv1.DeploymentList
		if err := f.client.List(ctx, &list, client.InNamespace(f.ns)); err != nil {
			return err
		}
		var got []string
		for _, d := range list.Items {
			if match(d.Spec.Template.Spec) {
				got = append(got, strings.TrimPrefix(d.Name, "rook-ceph-"))
			}
		}
		slices.Sort(got)
		if strings.Join(got, " ") != want {
			return fmt.Errorf("matching daemons: %v, want %q", got, want)
		}
		return nil
	}
}

func setImage(image string) kittest.Act {
	return act("use "+image, func(ctx context.Context, f *fixture) error {
		return f.editCluster(ctx, func(cl *cephv1.CephCluster) { cl.Spec.CephVersion.Image = image })
	})
}

// A broken image reaches one mon, even if a second one goes down, and is reverted without quorum.
func TestBrokenImageRebootAndRevert(t *testing.T) {
	testlevel.Slow(t)
	broken := func(p corev1.PodSpec) bool { return p.Containers[0].Image == newImage }
	run(t, options{nodes: 3, disks: 1},
		setup(threeNodeCluster()),
		setup(act("break the image", func(_ context.Context, f *fixture) error { f.sim.Break(newImage, true); return nil })),
		setImage(newImage),
		act("power off", func(_ context.Context, f *fixture) error {
			f.inv.quorumMayBeLost = true
			f.sim.Kill(f.node(3))
			return nil
		}),
		asCheck(act("only the canary has it", daemonsWith("mon-a", broken))),
		setImage(oldImage),
		asCheck(act("the quorum is back", monsAre("a,b"))),
		act("power on", func(_ context.Context, f *fixture) error {
			f.inv.quorumMayBeLost = false
			f.sim.Revive(f.node(3))
			return nil
		}),
		expectReady(counts{osds: 3, mons: 3}, daemonsWith("", broken)),
	)
}

// While a mon has the old release, new and replaced OSDs are created with it.
func TestOSDsAreCreatedWithTheReleaseOfTheMons(t *testing.T) {
	testlevel.Slow(t)
	f := playOnce(t, options{nodes: 3, disks: 1},
		threeNodeCluster(),
		act("a release that fails", func(ctx context.Context, f *fixture) error {
			f.sim.Versions[newImage] = "21.2.0"
			f.sim.Break(newImage, true)
			return f.editCluster(ctx, func(cl *cephv1.CephCluster) {
				cl.Spec.CephVersion.Image, cl.Spec.CephVersion.AllowUnsupported = newImage, true
			})
		}),
		act("only the canary has it", daemonsWith("mon-a", func(p corev1.PodSpec) bool { return p.Containers[0].Image == newImage })),
		act("a new node", func(ctx context.Context, f *fixture) error {
			f.addNode(4, options{disks: 1})
			return f.editCluster(ctx, func(cl *cephv1.CephCluster) { cl.Spec.Storage.Nodes = f.cluster(4).Spec.Storage.Nodes })
		}),
	)
	var job batchv1.Job
	cl, err := f.getCluster(t.Context())
	if err := errors.Join(err, f.client.Get(t.Context(), client.ObjectKey{Namespace: f.ns, Name: spec.JobName(f.node(4))}, &job)); err != nil {
		t.Fatal(err)
	}

	replacements, err := view.Read(kit.WithRequest(t.Context(), kit.Request{}), f.parts().Deps(kit.Env{Client: f.client}).Access, cl)
	if err != nil {
		t.Fatal(err)
	}
	if created, replaced := job.Spec.Template.Spec.Containers[0].Image, replacements.PodInputs.CephImage; created != oldImage || replaced != oldImage {
		t.Errorf("OSDs are created with %s and replaced with %s, want %s for both", created, replaced, oldImage)
	}
}

// A switch to the host network replaces all mons, and leaves no daemon on the pod network.
func TestSwitchToTheHostNetwork(t *testing.T) {
	testlevel.Slow(t)
	run(t, options{nodes: 3, disks: 1, setupKey: "three nodes, a pool"},
		setup(threeNodeCluster()),
		createPool(),
		act("host network", func(ctx context.Context, f *fixture) error {
			return f.editCluster(ctx, func(cl *cephv1.CephCluster) { cl.Spec.Network.Provider = cephv1.NetworkProviderHost })
		}),
		expectReady(counts{osds: 3, mons: 3}, monsAre("d,e,f"), daemonsWith("", func(p corev1.PodSpec) bool { return !p.HostNetwork })),
	)
}

// A new operator restarts no daemon.
func TestOperatorUpgrade(t *testing.T) {
	upgrade := act("new operator", func(_ context.Context, f *fixture) error {
		f.operatorPod.Image, f.operatorPod.Version = "castellan:two", "two"
		return nil
	})
	upgrade.Restart = true
	run(t, options{nodes: 3, disks: 1, setupKey: "three nodes, a pool"},
		setup(threeNodeCluster()),
		createPool(),
		asCheck(act("note", func(ctx context.Context, f *fixture) (err error) { f.savedPods, err = f.daemonPods(ctx); return err })),
		upgrade,
		expectReady(counts{osds: 3, mons: 3}, func(ctx context.Context, f *fixture) error {
			now, err := f.daemonPods(ctx)
			if err != nil || !maps.Equal(now, f.savedPods) {
				return fmt.Errorf("pods were restarted: %v, then %v: %w", f.savedPods, now, err)
			}
			return nil
		}),
	)
}

// Ceph is upgraded in the order mons, mgrs, OSDs, and data stays available.
func TestCephUpgrade(t *testing.T) {
	run(t, options{nodes: 3, disks: 1, setupKey: "three nodes, a pool"},
		setup(threeNodeCluster()),
		createPool(),
		act("new Ceph", func(ctx context.Context, f *fixture) error {
			return f.editCluster(ctx, func(cl *cephv1.CephCluster) { cl.Spec.CephVersion.Image = newImage })
		}),
		expectReady(counts{osds: 3, mons: 3}, func(ctx context.Context, f *fixture) error {
			r, err := f.ceph.Mon(ctx, ceph.Cmd("versions"))
			if err != nil || strings.Contains(string(r.Out), "20.2.4") {
				return fmt.Errorf("the versions are %s, want no daemon on 20.2.4: %w", r.Out, err)
			}
			return nil
		}),
	)
}

// The mons commit maps faster while OSDs restart, and no longer once the rollout is done.
func TestFastPeeringEndsWithTheRollout(t *testing.T) {
	restored := func(ctx context.Context, f *fixture) error {
		if state, err := f.cephDigest(ctx); err != nil || strings.Contains(state, proposeInterval) {
			return fmt.Errorf("%s is still set: %w", proposeInterval, err)
		}
		return nil
	}

	run(t, options{nodes: 3, disks: 1, setupKey: "three nodes, a pool"},
		setup(threeNodeCluster()),
		createPool(),
		act("annotate the OSDs", func(ctx context.Context, f *fixture) error {
			return f.editCluster(ctx, func(cl *cephv1.CephCluster) {
				cl.Spec.Annotations = cephv1.AnnotationsSpec{"osd": {"example.com/x": "1"}}
			})
		}),
		expectReady(counts{osds: 3, mons: 3}, restored, func(_ context.Context, f *fixture) error {
			if !f.inv.peeredFast {
				return fmt.Errorf("%s was never set", proposeInterval)
			}
			return nil
		}),
	)
}

// User changes to objects survive scaling mgrs from 2 to 1 and a pod template change.
func TestSpecEdit(t *testing.T) {
	run(t, options{nodes: 3, disks: 1},
		setup(threeNodeCluster()),
		createPool(),
		setup(act("mark", func(ctx context.Context, f *fixture) error {
			return f.eachCustomizable(ctx, func(o client.Object) error {
				o.SetLabels(with(o.GetLabels(), "users.example.com/label", "kept"))
				o.SetAnnotations(with(o.GetAnnotations(), "users.example.com/note", "kept"))
				return f.client.Update(ctx, o)
			})
		})),
		act("one mgr", func(ctx context.Context, f *fixture) error {
			return f.editCluster(ctx, func(cl *cephv1.CephCluster) { cl.Spec.Mgr.Count = 1 })
		}),
		act("annotate all pods", func(ctx context.Context, f *fixture) error {
			return f.editCluster(ctx, func(cl *cephv1.CephCluster) {
				cl.Spec.Annotations = cephv1.AnnotationsSpec{"all": {"example.com/x": "1"}}
			})
		}),
		expectReady(counts{osds: 3, mons: 3}, func(ctx context.Context, f *fixture) error {
			return f.eachCustomizable(ctx, func(o client.Object) error {
				if o.GetLabels()["users.example.com/label"] != "kept" || o.GetAnnotations()["users.example.com/note"] != "kept" {
					return fmt.Errorf("rule user-edits-stay: %T %s has lost what the user put on it", o, o.GetName())
				}
				return nil
			})
		}, func(ctx context.Context, f *fixture) error {
			pods, err := f.daemonPods(ctx)
			if len(pods) != 7 {
				return fmt.Errorf("the daemons are %v, want 3 mons, 1 mgr and 3 OSDs: %w", pods, err)
			}
			return nil
		}),
	)
}

// eachCustomizable calls visit with one object of each kind that users may customize.
func (f *fixture) eachCustomizable(ctx context.Context, visit func(client.Object) error) error {
	for name, o := range map[string]client.Object{
		"rook-ceph-mon-a": &appsv1.Deployment{}, "rook-ceph-osd-0": &appsv1.Deployment{}, "rook-ceph-mon-b": &corev1.Service{},
		"rook-ceph-mon": &corev1.Secret{}, "rook-ceph-mon-endpoints": &corev1.ConfigMap{},
	} {
		if err := f.client.Get(ctx, client.ObjectKey{Namespace: f.ns, Name: name}, o); err != nil {
			return err
		}
		if err := visit(o); err != nil {
			return err
		}
	}
	return nil
}

// The order of an upgrade also applies to a mgr added during a Ceph upgrade.
func TestMoreMgrsDuringAnUpgrade(t *testing.T) {
	testlevel.Slow(t)
	run(t, options{nodes: 3, disks: 1},
		setup(threeNodeCluster(func(cl *cephv1.CephCluster) { cl.Spec.Mgr.Count = 1 })),
		act("new Ceph, two mgrs", func(ctx context.Context, f *fixture) error {
			return f.editCluster(ctx, func(cl *cephv1.CephCluster) { cl.Spec.CephVersion.Image, cl.Spec.Mgr.Count = newImage, 2 })
		}),
		expectReady(counts{osds: 3, mons: 3}, func(ctx context.Context, f *fixture) error {
			pods, err := f.daemonPods(ctx)
			if len(pods) != 8 {
				return fmt.Errorf("the daemons are %v, want 3 mons, 2 mgrs and 3 OSDs: %w", pods, err)
			}
			return nil
		}),
	)
}
