package fencing

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/testing/apptest"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

// In these tests someone else releases a node's volumes. The cluster has no timeout, and the operator may not patch Nodes.

func withDefaults(w *world) {
	onlyDB(w)
	w.mayTaint = false
	w.apps.Machine("a").ClientIPs = []string{"10.2.0.1"}
}

// detachByForce does what Kubernetes does six minutes after a pod was deleted by force from a node that is not Ready.
var detachByForce = step("detach by force", func(ctx context.Context, w *world) error {
	return w.Client.Delete(ctx, &storagev1.VolumeAttachment{Name: "db-a"})
})

// holdMounts keeps attached volumes from being mounted, as ceph-csi does while an image still has a watcher.
func holdMounts(hold bool) kittest.Act {
	return change("hold the mounts", func(w *world) { w.apps.Staging = hold })
}

// The model fails if the volume has two writers at any time.
func TestReleasedVolumeIsFencedByDefault(t *testing.T) {
	for name, acts := range map[string][]kittest.Act{
		"tainted":                            {cutOff("a"), taintByHand("a")},
		"tainted while it still looks Ready": {together(cutOff("a"), taintByHand("a"))},
		"detached by force":                  {cutOff("a"), detachByForce},
		"detached while its kubelet answers": {fault(apptest.NotReady, "a"), expectNoFence("a"), detachByForce},
		"tainted while its kubelet answers":  {fault(apptest.NotReady, "a"), taintByHand("a")},
		"tainted while only its mounts are cut off": {
			fault(apptest.StorageCutOff, "a"), holdMounts(true), taintByHand("a"), letPass(3 * time.Minute), holdMounts(false)},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			play(t, withDefaults, append(acts, expect(fenced, addressesOfDB, "b"))...)
		})
	}
}

// The old mount still exists. The mons have dropped its session by the time of the fence, so only its client is blocklisted.
func TestDeletedNodeIsCutOffByDefault(t *testing.T) {
	play(t, withDefaults, together(cutOff("a"), deleteNode("a")), expectNoFence("b"))
}

// The detach takes a while, and the fence must not wait for its end.
func TestDetachInProgressIsFenced(t *testing.T) {
	slow := step("add the attacher's finalizer", func(ctx context.Context, w *world) error {
		attachment := &storagev1.VolumeAttachment{}
		if err := w.Client.Get(ctx, client.ObjectKey{Name: "db-a"}, attachment); err != nil {
			return err
		}
		attachment.Finalizers = []string{"external-attacher/rbd"}
		return w.Client.Update(ctx, attachment)
	})
	play(t, withDefaults, fault(apptest.NotReady, "a"), slow, detachByForce, expect("a Fenced TaintMissing", addressesOfDB, ""))
}

func TestReadyNodeThatIsUnmountingIsNeverFenced(t *testing.T) {
	unmount := together(scrap("a"), holdMounts(false))
	play(t, withDefaults, enableTimeout(), holdMounts(true), taintByHand("a"), letPass(10*time.Minute),
		expect("a Lost Unmounting", "", "a", "volume db"), unmount, letPass(2*time.Minute), expectNoFence("b"))
}

// A pod on node b waits for the volume that node a has, so b's kubelet lists that volume as in use.
func TestNodeThatOnlyWaitsForAVolumeIsNotFenced(t *testing.T) {
	prepare := func(w *world) { w.mayTaint = false }
	wait := editNodeStatus("b", func(status *corev1.NodeStatus) {
		status.VolumesInUse = append(status.VolumesInUse, "kubernetes.io/csi/rook-ceph.rbd.csi.ceph.com^db")
	})
	play(t, prepare, together(cutOff("b"), wait), expect("b Lost Unreachable", "", "a"))
}

// The volume has left another node, and Kubernetes is about to attach it to node a.
func TestNodeThatBlipsWhileAVolumeArrivesIsNotFenced(t *testing.T) {
	arrive := step("let a volume arrive", func(ctx context.Context, w *world) error {
		pv := &corev1.PersistentVolume{}
		if err := w.Client.Get(ctx, client.ObjectKey{Name: "db"}, pv); err != nil {
			return err
		}
		pv.Spec.CSI.VolumeHandle = "arriving"
		return w.Client.Create(ctx, &corev1.PersistentVolume{Name: "arriving", Spec: pv.Spec})
	})
	wait := editNodeStatus("a", func(status *corev1.NodeStatus) {
		status.VolumesInUse = append(status.VolumesInUse, "kubernetes.io/csi/rook-ceph.rbd.csi.ceph.com^arriving")
	})
	play(t, withDefaults, arrive, together(cutOff("a"), wait), expect("a Lost Unreachable", "", "a"))
}

func TestDetachFromAReadyNodeIsNotForced(t *testing.T) {
	lostAt := metav1.NewTime(kittest.Epoch())
	node := &corev1.Node{Status: corev1.NodeStatus{Conditions: []corev1.NodeCondition{
		{Type: corev1.NodeReady, Status: corev1.ConditionUnknown, LastTransitionTime: lostAt},
	}}}
	for after, want := range map[time.Duration]bool{-time.Second: false, time.Second: true} {
		attachment := &storagev1.VolumeAttachment{DeletionTimestamp: new(metav1.NewTime(lostAt.Add(after)))}
		if got := isTakenFrom(node, attachment); got != want {
			t.Errorf("a detach that began %s after the loss: forced = %t, want %t", after, got, want)
		}
	}
}

func TestSharedAddressOfAReleasedNodeIsReported(t *testing.T) {
	behindNAT := func(w *world) {
		w.mayTaint = false
		w.apps.Volumes = []apptest.Volume{{Name: "db", Pool: "rbd", First: "a"}, {Name: "other", Pool: "rbd", First: "b"}}
		w.apps.Machine("a").ClientIPs = []string{"10.1.0.2"}
		w.apps.Machine("b").ClientIPs = []string{"10.1.0.2"}
	}
	play(t, behindNAT, cutOff("a"), together(scrap("a"), taintByHand("a")), expect("a Lost AddressShared", "10.1.0.1", "b", "node b", "machine is off"))
}

func TestFencedNodeThatReturnsCollectsNoPodsThatCannotMount(t *testing.T) {
	t.Run("by default, it can mount once it has unmounted", func(t *testing.T) {
		added := change("add a volume", func(w *world) {
			w.apps.Volumes = append(w.apps.Volumes, apptest.Volume{Name: "new", Pool: "rbd", First: "a"})
		})
		mounted := verify("it mounts", func(_ context.Context, w *world) error {
			if writers := w.apps.Writers("new"); len(writers) != 1 {
				return fmt.Errorf("writers = %v, want node a", writers)
			}
			return nil
		})
		plugin := &corev1.Pod{Namespace: "rook-ceph", Name: "plugin", Labels: map[string]string{"app": "rbd.csi.ceph.com-nodeplugin"}}
		plugin.Spec.NodeName = "a"
		runPlugin := step("run the node plugin", func(ctx context.Context, w *world) error { return w.Client.Create(ctx, plugin.DeepCopy()) })
		restarted := verify("its node plugin has restarted", func(ctx context.Context, w *world) error {
			if err := w.Client.Get(ctx, client.ObjectKeyFromObject(plugin), &corev1.Pod{}); !apierrors.IsNotFound(err) {
				return errors.Join(errors.New("the pod with the blocklisted connection is still there"), err)
			}
			return nil
		})
		play(t, withDefaults, runPlugin, cutOff("a"), detachByForce, fault(apptest.None, "a"), added, expect(fenced, addressesOfDB, "b", "kubectl cordon a"),
			scrap("a"), expectNoFence("b"), restarted, mounted)
	})
	t.Run("with the permission, it is tainted", func(t *testing.T) {
		play(t, onlyDB, cutOff("a"), detachByForce, fault(apptest.None, "a"), expectTainted("a"), reboot("a"), expectNoFence("b"), expectUntainted("a"))
	})
}
