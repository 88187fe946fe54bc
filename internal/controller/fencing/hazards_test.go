package fencing

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"syscall"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/testing/apptest"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
	"github.com/castellan-storage/castellan/internal/testing/childtest"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

// addressesOfDB is the blocklist of a fence of node a if it has only volume db.
const addressesOfDB = "10.1.0.1 10.2.0.1"

func onlyDB(w *world) { w.apps.Volumes = w.apps.Volumes[:1] }

// scrap ends a machine's mounts, as if it were switched off for good.
func scrap(node string) kittest.Act {
	return change("scrap "+node, func(w *world) { w.apps.Scrap(node) })
}

func editNodeStatus(name string, edit func(*corev1.NodeStatus)) kittest.Act {
	return step("edit the status of node "+name, func(ctx context.Context, w *world) error {
		var node corev1.Node
		if err := w.Client.Get(ctx, kit.Key{Name: name}, &node); err != nil {
			return err
		}
		edit(&node.Status)
		return w.Client.Status().Update(ctx, &node)
	})
}

// restoreFence creates the complete fence of a machine that is gone, as the restore of a backup does.
func restoreFence(node string, addresses ...string) kittest.Act {
	return step("restore a fence", func(ctx context.Context, w *world) error {
		f := fence{Node: node, Boot: boot{BootID: "old", SystemUUID: "old"}, Cause: causeRequest, Since: w.apps.Now(), Complete: true}
		for _, ip := range addresses {
			f.Addresses = append(f.Addresses, netip.MustParseAddr(ip))
		}
		return w.Client.Create(ctx, f.configMap(w.cluster(ctx), nil))
	})
}

// An address of node a has an entry before the fence begins. Ceph cannot extend an entry, so the operator must either keep it or
// replace it, which lets its clients write for a moment.
func TestExistingEntries(t *testing.T) {
	ip := netip.MustParseAddr("10.2.0.1")
	lasts := func(want time.Duration) kittest.Act {
		return verify("lifetime", func(ctx context.Context, w *world) error {
			ranges, err := cephosd.New(w.Ceph).BlockedRanges(ctx)
			if until, _ := entryOf(ranges, ip); until.Sub(w.Ceph.Now()).Round(year) != want {
				return fmt.Errorf("the entry ends at %v (%w), want in %v", until, err, want)
			}
			return nil
		})
	}
	t.Run("the driver's is never removed, since the volume has moved", func(t *testing.T) {
		prepare := func(w *world) { w.apps.Machine("a").DriverIP = ip.String() }
		acts := []kittest.Act{cutOff("a"), taintByHand("a"), expectMoved(), lasts(3 * year)}
		play(t, prepare, append(acts, expectSteady()...)...)
	})
	t.Run("a short one is replaced", func(t *testing.T) {
		short := step("blocklist for a month", func(ctx context.Context, w *world) error { return cephosd.Blocklist(ip, year/12).Do(ctx, w.Ceph) })
		play(t, nil, cutOff("a"), short, fenceRequest("a"), expectMoved(), lasts(entryLifetime))
	})
}

// Between the attachment and the mount, Ceph may show another client, at another address.
func TestBystanderIsNotTakenForTheMount(t *testing.T) {
	image := cephtest.Image{Pool: "rbd", Name: "db"}
	for name, c := range map[string]struct {
		bystander cephtest.Mount
		settle    time.Duration
		blocklist string
	}{
		"the driver opens the image to stage it": {bystander: cephtest.Mount{}, blocklist: addressesOfDB},
		"the watch of the last boot remains":     {bystander: cephtest.Mount{Kernel: true}, settle: 2 * time.Minute, blocklist: addressesOfDB + " 10.244.1.1"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			bystander := c.bystander
			bystander.Client = 77
			bystander.User = "csi-rbd-node"
			bystander.IP = "10.244.1.1"
			bystander.Image = image
			// Its session with the mons outlasts its watch.
			mount := change("mount", func(w *world) {
				w.apps.Staging = false
				w.apps.Bystanders[0].Image = cephtest.Image{}
			})

			// stage lets the bystander appear. The real mount follows in round 4 of the model. Unless the case waits for the world to
			// settle first, the node is cut off in round 6.
			var rounds int
			stage := change("stage", func(w *world) {
				w.apps.Staging = true
				w.apps.Bystanders = []cephtest.Mount{bystander}
				advance := w.World.Step
				w.World.Step = func(ctx context.Context) (bool, error) {
					switch rounds++; {
					case rounds == 4:
						_ = mount.Do(ctx, w.World) // a change cannot fail
					case rounds == 6 && c.settle == 0:
						w.apps.SetFault("a", apptest.CutOff)
					}
					busy, err := advance(ctx)
					return busy || rounds < 6, err
				}
			})
			acts := []kittest.Act{enableTimeout(), together(fault(apptest.KubeletDead, "a"), reboot("a"), stage)}
			if c.settle > 0 {
				acts = append(acts, letPass(c.settle), cutOff("a"))
			}
			// The model fails if the volume moves while its mount can write.
			play(t, onlyDB, append(acts, verify("only the kernel's addresses are fenced", func(ctx context.Context, w *world) error {
				if got := w.blocklist(ctx); got != "" && got != c.blocklist {
					return fmt.Errorf("blocklist = %q, want none or %q", got, c.blocklist)
				}
				return nil
			}))...)
		})
	}
}

// A request waits because an address is shared. The node then reboots, and must not be fenced for that old request.
func TestRequestDoesNotOutliveAReboot(t *testing.T) {
	shared := func(w *world) { w.apps.Machine("b").ClientIPs = []string{"10.2.0.1"} }
	play(t, shared, cutOff("a"), fenceRequest("a"), expect("a Lost AddressShared", "", "a"),
		together(reboot("a"), fault(apptest.NotReady, "a")), expectAnswered("its kubelet answers"), expectNoFence(""), expectUntainted("a"))
}

func TestUnfenceIsRefusedWhileTheKubeletAnswers(t *testing.T) {
	play(t, nil, enableTimeout(), cutOff("a"), fault(apptest.NotReady, "a"), unfenceRequest("a"), expectAnswered("has not rebooted"), expectMoved())
}

// A fence from a backup has addresses that other machines use by now. None of those may be blocklisted.
func TestRestoredFenceSparesItsHeirs(t *testing.T) {
	t.Run("another node", func(t *testing.T) {
		play(t, nil, restoreFence("gone", "10.1.0.3", "10.1.0.9"), expectNoFence("a"))
	})
	t.Run("another machine with its name", func(t *testing.T) {
		play(t, nil, restoreFence("a", "10.1.0.1"), expectNoFence("a"))
	})
	t.Run("another machine with its name that mounts from one of its addresses", func(t *testing.T) {
		play(t, nil, restoreFence("b", "10.2.0.2", "10.1.0.9"), expect("b Lost AddressShared", "10.1.0.9", "a", "node unfence b"))
	})
	t.Run("a node that mounts from one of its addresses", func(t *testing.T) {
		play(t, nil, restoreFence("gone", "10.2.0.2", "10.1.0.9"), expect("gone Lost AddressShared", "10.1.0.9", "a", "node b", "node unfence gone"),
			unfenceRequest("gone"), expectNoFence("a"))
	})
}

// On a flat network, as in a cloud, the address of a deleted machine is soon given to a pod.
func TestDaemonThatInheritsAnAddressIsNotCutOff(t *testing.T) {
	runPod := func(node string, phase corev1.PodPhase) kittest.Act {
		return step("run a mgr", func(ctx context.Context, w *world) error {
			pod := &corev1.Pod{Namespace: "rook-ceph", Name: "mgr", Labels: map[string]string{names.ClusterLabel: "rook-ceph"}}
			pod.Spec.NodeName = node
			if err := w.Client.Create(ctx, pod); err != nil {
				return err
			}
			pod.Status = corev1.PodStatus{Phase: phase, PodIPs: []corev1.PodIP{{IP: "10.1.0.9"}}}
			return w.Client.Status().Update(ctx, pod)
		})
	}
	staysFenced := expect("gone Fenced AwaitingReboot", "10.1.0.9", "a")

	for name, acts := range map[string][]kittest.Act{
		"it runs":                 {runPod("b", corev1.PodRunning), expectNoFence("a")},
		"it waits for Ceph":       {runPod("b", corev1.PodPending), expectNoFence("a")},
		"it has ended":            {runPod("b", corev1.PodFailed), staysFenced},
		"it is the fenced node's": {runPod("gone", corev1.PodRunning), staysFenced},
	} {
		t.Run(name, func(t *testing.T) {
			play(t, nil, append([]kittest.Act{restoreFence("gone", "10.1.0.9"), staysFenced}, acts...)...)
		})
	}
}

func TestFenceOfAnEarlierMachineDoesNotCoverItsSuccessor(t *testing.T) {
	play(t, nil, restoreFence("a", "10.1.0.9"), expect(fenced, "10.1.0.9", "a", "another machine"),
		cutOff("a"), fenceRequest("a"), expect("a Lost NameReused", "10.1.0.9", "a", "node unfence a"),
		unfenceRequest("a"), expectMoved())
}

// Someone else taints a node that has mounted from an unrecorded address. The known addresses are blocklisted, but the node
// is reported as Lost and not as Fenced.
func TestUnknownClientIsNeverReportedAsFenced(t *testing.T) {
	blind := change("stop recording", func(w *world) { w.recorderOff = true })
	added := change("mount another volume from another address", func(w *world) {
		w.apps.Machine("a").ClientIPs = []string{"10.5.0.1"}
		w.apps.Volumes = append(w.apps.Volumes, apptest.Volume{Name: "new", Pool: "rbd", First: "a"})
	})
	// The machine is off, or the model would fail. The operator cannot know that.
	released := together(scrap("a"), taintByHand("a"), change("delay the detach", func(w *world) { w.apps.SlowDetach = true }))
	detached := change("detach", func(w *world) { w.apps.SlowDetach = false })
	t.Run("one volume", func(t *testing.T) {
		taint := together(taintByHand("a"), change("delay the detach", func(w *world) { w.apps.SlowDetach = true }))
		play(t, nil, enableTimeout(), blind, added, cutOff("a"), expect("a Lost AddressUnknown", "", "a", "10.5.0.1"),
			taint, together(scrap("a"), detached), expect("a Lost AddressUnknown", addressesOfA, "b", "new"))
	})
	t.Run("all volumes", func(t *testing.T) {
		play(t, func(w *world) { w.recorderOff = true }, enableTimeout(), cutOff("a"), released, detached, expect("a Lost AddressUnknown", "10.1.0.1", "b", "volume db"),
			reboot("a"), editNode("a", func(node *corev1.Node) { node.Spec.Taints = nil }), expectNoFence("b"))
	})
}

// An entry of a complete fence is removed, and Ceph refuses to add it again.
func TestFenceWithoutItsEntriesIsNotReportedAsFenced(t *testing.T) {
	removed := step("remove an entry for good", func(ctx context.Context, w *world) error {
		err := cephosd.Unblocklist(netip.MustParseAddr("10.1.0.1")).Do(ctx, w.Ceph)
		w.Ceph.Inject(cephtest.Fault{Prefix: "osd blocklist", Errno: syscall.EIO})
		return err
	})
	var states []string
	watch := change("watch the status", func(w *world) {
		advance := w.World.Step
		w.World.Step = func(ctx context.Context) (bool, error) {
			states = append(states, w.lostNodes(ctx))
			if len(states) > 20 {
				return false, errors.New("seen enough")
			}
			return advance(ctx)
		}
	})
	_, _ = kittest.Play(t, scenario(nil, enableTimeout(), cutOff("a"), together(removed, watch)), 0, kittest.Before) // it never settles
	if !slices.Contains(states, "a Lost Blocklisting") {
		t.Errorf("lost nodes = %q, want a Lost Blocklisting", slices.Compact(states))
	}
}

// In-tree plugins have no VolumeAttachments.
func TestInTreeVolumeIsForeign(t *testing.T) {
	inUse := editNodeStatus("a", func(status *corev1.NodeStatus) {
		status.VolumesInUse = append(status.VolumesInUse, "kubernetes.io/iscsi/10.9.0.1:iqn.2001-04.com.example:0")
	})
	play(t, nil, enableTimeout(), together(cutOff("a"), inUse), expect("a Lost OtherVolumesAttached", "", "a", "iscsi"))
}

// The mons drop a client whose network has failed for five minutes, although its kubelet is Ready.
func TestDroppedClientIsBlocklistedWhenItsNodeIsDeleted(t *testing.T) {
	play(t, onlyDB, enableTimeout(), fault(apptest.StorageCutOff, "a"), letPass(2*sessionTimeout), deleteNode("a"), expectNoFence("b"))
}

// A client takes the address of the pod bridge towards a mon on its own node, and its session is lost with that mon.
func TestUnseenClientOfTheLocalMonIsFenced(t *testing.T) {
	mount := change("mount while the operator does not look", func(w *world) {
		w.recorderOff = true
		w.apps.Machine("a").HasMon = true
		w.apps.Machine("a").ClientIPs = []string{"10.244.1.1"}
		w.apps.Volumes = append(w.apps.Volumes, apptest.Volume{Name: "new", Pool: "rbd", First: "a"})
	})
	mon := runPod("a", "10.244.1.7", map[string]string{"app": names.Mon.App()})
	play(t, onlyDB, enableTimeout(), mon, mount, cutOff("a"), expect(fenced, addressesOfDB+" 10.244.1.1", "b"))
}

// The lookup itself starts the timeout of a dead client's watch, if the image's PG has peered.
func TestWatchesAfterPeeringDoNotDelayTheFence(t *testing.T) {
	prepare := func(w *world) {
		w.apps.Machine("a").HasOSD = true
		for i := range 20 {
			w.apps.Volumes = append(w.apps.Volumes, apptest.Volume{Name: fmt.Sprint("v", i), Pool: "rbd", First: "a"})
		}
	}
	prompt := verify("the fence began with the timeout", func(ctx context.Context, w *world) error {
		var node corev1.Node
		fences, err := readRecords[fence](ctx, w.Client, childtest.Namespace, labelFence)
		if err := errors.Join(err, w.Client.Get(ctx, kit.Key{Name: "a"}, &node)); err != nil {
			return err
		}
		_, lostAt := kube.NodeReadiness(&node)
		if after := fences["a"].Value.Since.Sub(lostAt); after > 45*time.Second {
			return fmt.Errorf("the fence began %v after the loss, want the timeout of 30s", after)
		}
		return nil
	})
	play(t, prepare, enableTimeout(), cutOff("a"), letPass(5*time.Minute), expectMoved(), prompt)
}
