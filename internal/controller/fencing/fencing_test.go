package fencing

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"

	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/testing/apptest"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
	"github.com/castellan-storage/castellan/internal/testing/childtest"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

// fenced is status.lostNodes after a complete fence of node a.
const fenced = "a Fenced AwaitingReboot"

func cutOff(nodes ...string) kittest.Act { return fault(apptest.CutOff, nodes...) }

func fenceRequest(nodes string) kittest.Act { return annotate(names.FenceNodesAnnotation, nodes) }

func unfenceRequest(nodes string) kittest.Act { return annotate(names.UnfenceNodesAnnotation, nodes) }

// expectAnswered verifies that no request is left in the annotations, and that an event contains refusal.
func expectAnswered(refusal string) kittest.Act {
	return verify("requests are answered", func(ctx context.Context, w *world) error {
		annotations := w.cluster(ctx).Annotations
		if pending := annotations[names.FenceNodesAnnotation] + annotations[names.UnfenceNodesAnnotation]; pending != "" {
			return fmt.Errorf("the request for %s is pending, want it removed", pending)
		}
		if events := fmt.Sprint(w.Events.Take()); !strings.Contains(events, refusal) {
			return fmt.Errorf("events = %s, want one with %q", events, refusal)
		}
		return nil
	})
}

func expectUntainted(name string) kittest.Act {
	return verify("no taint", func(ctx context.Context, w *world) error {
		var node corev1.Node
		if err := w.Client.Get(ctx, kit.Key{Name: name}, &node); err != nil || len(node.Spec.Taints) > 0 {
			return errors.Join(err, fmt.Errorf("taints = %v, want none", node.Spec.Taints))
		}
		return nil
	})
}

func expectTainted(name string) kittest.Act {
	return verify("the operator's taint", func(ctx context.Context, w *world) error {
		var node corev1.Node
		if err := w.Client.Get(ctx, kit.Key{Name: name}, &node); err != nil || !hasTaint(&node, isOurs) {
			return errors.Join(err, fmt.Errorf("taints = %v, want the operator's", node.Spec.Taints))
		}
		return nil
	})
}

func register(name string) kittest.Act {
	return change("register "+name, func(w *world) { w.apps.Register(name) })
}

func create(objects ...kit.Object) kittest.Act {
	return step("create", func(ctx context.Context, w *world) (err error) {
		for _, obj := range objects {
			err = errors.Join(err, w.Client.Create(ctx, obj.DeepCopyObject().(kit.Object)))
		}
		return err
	})
}

// attachOther attaches a volume named "disk" of the given driver to node a.
func attachOther(driver, clusterID string, mode corev1.PersistentVolumeAccessMode) kittest.Act {
	source := &corev1.CSIPersistentVolumeSource{Driver: driver, VolumeHandle: "disk", VolumeAttributes: map[string]string{"clusterID": clusterID}}
	return create(
		&corev1.PersistentVolume{Name: "disk", Spec: corev1.PersistentVolumeSpec{
			AccessModes: []corev1.PersistentVolumeAccessMode{mode}, PersistentVolumeSource: corev1.PersistentVolumeSource{CSI: source},
		}},
		&storagev1.VolumeAttachment{Name: "disk", Spec: storagev1.VolumeAttachmentSpec{
			Attacher: driver, NodeName: "a", Source: storagev1.VolumeAttachmentSource{PersistentVolumeName: new("disk")},
		}},
	)
}

// runPod adds a running pod of the Ceph cluster to a node.
func runPod(node, podIP string, labels map[string]string) kittest.Act {
	return step("run a pod", func(ctx context.Context, w *world) error {
		pod := &corev1.Pod{
			Name: "daemon", Namespace: childtest.Namespace, Labels: map[string]string{names.ClusterLabel: childtest.Namespace},
			Spec: corev1.PodSpec{NodeName: node},
		}
		maps.Copy(pod.Labels, labels)
		if err := w.Client.Create(ctx, pod); err != nil {
			return err
		}
		pod.Status = corev1.PodStatus{Phase: corev1.PodRunning, PodIPs: []corev1.PodIP{{IP: podIP}}}
		return w.Client.Status().Update(ctx, pod)
	})
}

var osd0 = map[string]string{"app": names.OSD.App(), names.OSDIDLabel: "0"}

func blocklistByHand(ip string) kittest.Act {
	return step("blocklist "+ip, func(ctx context.Context, w *world) error {
		return cephosd.Blocklist(netip.MustParseAddr(ip), 3*year).Do(ctx, w.Ceph)
	})
}

// connectStranger adds a kernel client outside Kubernetes, or of another Kubernetes cluster.
var connectStranger = change("connect a stranger", func(w *world) {
	w.apps.Bystanders = append(w.apps.Bystanders, cephtest.Mount{Client: 99, User: "csi-rbd-node", IP: "10.9.0.1", Kernel: true})
})

// Without a fence, the model must report two writers. Otherwise the other tests could not fail.
func TestTaintWithoutFenceGivesTwoWriters(t *testing.T) {
	refuseEntries := change("refuse entries", func(w *world) { w.Ceph.Inject(cephtest.Fault{Prefix: "osd blocklist", Errno: syscall.EIO}) })
	_, err := kittest.Play(t, scenario(nil, cutOff("a"), together(refuseEntries, taintByHand("a"))), 0, kittest.Before)
	if err == nil || !strings.Contains(err.Error(), "unfenced writers [a b]") {
		t.Errorf("error = %v, want two writers", err)
	}
}

// Each scenario takes a fence from its beginning to its end, and is repeated with a crash of the operator at every effect.
func TestLifecycles(t *testing.T) {
	withDriverFence := func(w *world) { w.apps.Machine("a").DriverIP = "10.4.0.1" }
	for name, s := range map[string]kittest.Scenario{
		"automatic": scenario(nil, enableTimeout(),
			cutOff("a"), expectMoved(),
			fault(apptest.None, "a"), expectMoved("it has returned", "reboot it"),
			reboot("a"), expectNoFence("b"), expectUntainted("a")),
		"on request": scenario(nil,
			cutOff("a"), expect("a Lost Unreachable", "", "a", "db, files, log", "node fence a"),
			fenceRequest("a"), expectMoved(),
			change("scrap", func(w *world) { w.apps.Scrap("a") }),
			unfenceRequest("a"), expectNoFence("b"), expectUntainted("a")),
		"tainted by someone else": scenario(withDriverFence, enableTimeout(),
			together(cutOff("a"), taintByHand("a")), expect(fenced, addressesOfA+" 10.4.0.1", "b"),
			reboot("a"), expect("a Fenced TaintRemains", addressesOfA+" 10.4.0.1", "b"),
			editNode("a", func(node *corev1.Node) { node.Spec.Taints = nil }), expectNoFence("b")),
		"deleted": scenario(nil, enableTimeout(),
			together(cutOff("a"), deleteNode("a")), expectMoved("node remove a"),
			reboot("a"), expectNoFence("b")),
		// The old machine's mounts still exist, so the model would count them as writers without their own entries.
		"deleted and inherited": scenario(nil, enableTimeout(),
			together(cutOff("a"), deleteNode("a")), expectMoved(),
			change("a new machine", func(w *world) { w.apps.Inherit("a", "f") }), expectNoFence("b")),
		"deleted and registered again": scenario(nil, enableTimeout(),
			together(cutOff("a"), deleteNode("a")), expectMoved(),
			together(fault(apptest.None, "a"), register("a")), expectMoved("reboot it"), expectTainted("a"),
			reboot("a"), expectNoFence("b"), expectUntainted("a")),
		"deleted while it runs": scenario(nil, enableTimeout(),
			deleteNode("a"), expectNoFence("b"), register("a"), expectNoFence("b"), expectUntainted("a")),
		"deleted with a dead kubelet": scenario(nil, enableTimeout(),
			together(fault(apptest.KubeletDead, "a"), deleteNode("a")), expectMoved()),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if name == "tainted by someone else" {
				// Kubernetes does not wait for an operator that is down.
				s.Modes = []kittest.Mode{kittest.After}
			}
			kittest.Run(t, s)
		})
	}
}

func TestSteadyState(t *testing.T) {
	play(t, nil, slices.Concat([]kittest.Act{enableTimeout()}, expectSteady(), []kittest.Act{cutOff("a"), expectMoved()}, expectSteady())...)
}

// Automatic fencing is on, and node a is lost. In most cases exactly one check refuses the fence. The others show a similar
// situation that must not prevent it.
func TestRefusals(t *testing.T) {
	const rwo = corev1.ReadWriteOnce
	lost := func(reason string, words ...string) kittest.Act { return expect("a Lost "+reason, "", "a", words...) }
	moves := expectMoved()
	failRBD := change("fail rbd", func(w *world) { w.Ceph.Inject(cephtest.Fault{Prefix: "rbd status", Errno: syscall.EIO}) })
	unattached := &storagev1.CSIDriver{Name: "x.cephfs.csi.ceph.com", Spec: storagev1.CSIDriverSpec{AttachRequired: new(false)}}
	for name, c := range map[string]struct {
		prepare func(*world)
		acts    []kittest.Act
	}{
		"only the kubelet has died": {acts: []kittest.Act{
			fault(apptest.KubeletDead, "a"), lost("StillConnected", "still uses volume db"), fenceRequest("a"), moves, expectAnswered("")}},
		"only its CephFS client is alive": {
			prepare: func(w *world) { w.apps.Volumes = []apptest.Volume{{Name: "db", Filesystem: "myfs", First: "a"}} },
			acts:    []kittest.Act{fault(apptest.KubeletDead, "a"), lost("StillConnected", "still uses volume db")}},
		"none of its clients can be checked":             {prepare: onlyDB, acts: []kittest.Act{failRBD, cutOff("a"), lost("StillConnected", "cannot tell")}},
		"a volume that cannot be checked is no obstacle": {acts: []kittest.Act{failRBD, cutOff("a"), moves}},
		"a volume that cannot be checked is an obstacle if a client without a node may write to it": {acts: []kittest.Act{
			failRBD, connectStranger, cutOff("a"), letPass(2 * sessionTimeout), lost("AddressUnknown", "db, log")}},
		"a client without a node delays the fence until it proves to be alive": {acts: []kittest.Act{
			together(cutOff("a"), change("stop recording", func(w *world) { w.recorderOff = true }), connectStranger),
			lost("AddressUnknown", "db, log", "10.9.0.1"), letPass(sessionTimeout), moves}},
		"a client without a node is no obstacle if it was there when the volumes were looked up": {acts: []kittest.Act{connectStranger, cutOff("a"), moves}},
		"a read-only image at an unknown address of another node is no obstacle": {
			prepare: func(w *world) {
				w.apps.Volumes = append(w.apps.Volumes,
					apptest.Volume{Name: "golden", Pool: "rbd", First: "c", ReadOnly: true}, apptest.Volume{Name: "broken", Pool: "rbd", First: "a", Unmountable: true})
			},
			acts: []kittest.Act{cutOff("a"), moves}},
		"a read-only volume is no obstacle": {
			prepare: func(w *world) {
				w.apps.Volumes = append(w.apps.Volumes, apptest.Volume{Name: "golden", Pool: "rbd", First: "a", ReadOnly: true})
			},
			acts: []kittest.Act{cutOff("a"), moves}},
		"its clients were cut off together with their mon": {
			prepare: func(w *world) { w.apps.Machine("a").HasMon = true },
			acts:    []kittest.Act{cutOff("a"), moves}},
		"its OSD is up": {acts: []kittest.Act{
			runPod("a", "10.244.1.7", osd0), cutOff("a"), lost("StillConnected", "osd.0"),
			change("stop the OSD", func(w *world) { w.Ceph.StopOSD(0) }), moves}},
		"its mon is in quorum": {acts: []kittest.Act{
			runPod("a", "10.244.1.7", map[string]string{"mon": "a"}), cutOff("a"), lost("StillConnected", "mon.a")}},
		"maintenance": {acts: []kittest.Act{annotate(names.NodeMaintenanceAnnotation, "a"), cutOff("a"), lost("InMaintenance")}},
		"three failure domains are lost": {
			prepare: func(w *world) {
				w.apps.Machines = append(w.apps.Machines, apptest.Machine{Name: "f", NodeIP: "10.1.0.6"}, apptest.Machine{Name: "g", NodeIP: "10.1.0.7"})
			},
			acts: []kittest.Act{cutOff("a", "c", "d"), lost("ManyNodesLost", "a, c, d")}},
		"most nodes are lost, all in one zone": {
			prepare: func(w *world) {
				for _, name := range []string{"a", "c", "d"} {
					w.apps.Machine(name).Zone = "one"
				}
			},
			acts: []kittest.Act{cutOff("a", "c", "d"), lost("ManyNodesLost")}},
		"nodes that have been off for long do not count": {acts: []kittest.Act{cutOff("c", "d"), letPass(11 * time.Minute), cutOff("a"), moves}},
		"an address of another node's client": {
			prepare: func(w *world) { w.apps.Machine("b").ClientIPs = []string{"10.2.0.1"} },
			acts:    []kittest.Act{cutOff("a"), lost("AddressShared", "10.2.0.1 is also that of node b", "kubectl taint"), fenceRequest("a"), lost("AddressShared")}},
		"it claims another node's address": {
			prepare: func(w *world) { w.apps.Machine("a").NodeIP = "10.1.0.5" },
			acts:    []kittest.Act{cutOff("a"), lost("AddressShared", "node e")}},
		"it claims a pod's address": {acts: []kittest.Act{runPod("c", "10.3.0.1", nil), cutOff("a"), lost("AddressShared", "node c")}},
		"it claims an OSD's address": {
			prepare: func(w *world) { w.apps.Machine("a").NodeIP = "10.0.1.1" },
			acts:    []kittest.Act{runPod("c", "10.1.0.3", osd0), cutOff("a"), lost("AddressShared", "node c")}},
		"its clients were never seen": {
			prepare: func(w *world) { w.recorderOff = true },
			acts: []kittest.Act{cutOff("a"), change("start recording", func(w *world) { w.recorderOff = false }),
				lost("AddressUnknown", "volume db", "kubectl taint"), fenceRequest("a"), lost("AddressUnknown")}},
		"its clients were never seen, but their locks remain": {
			prepare: func(w *world) {
				w.recorderOff = true
				w.apps.Volumes[0].ExclusiveLock = true
				w.apps.Volumes[1].ExclusiveLock = true
			},
			acts: []kittest.Act{cutOff("a"), change("start recording", func(w *world) { w.recorderOff = false }), moves}},
		"a driver does not attach": {acts: []kittest.Act{create(unattached), cutOff("a"), lost("AddressUnknown", "attachRequired")}},
		"another driver's volume": {acts: []kittest.Act{
			attachOther("ebs.csi.aws.com", "", rwo), cutOff("a"), lost("OtherVolumesAttached", "disk (ebs.csi.aws.com)")}},
		"another cluster's volume": {acts: []kittest.Act{attachOther("x.rbd.csi.ceph.com", "elsewhere", rwo), cutOff("a"), lost("OtherVolumesAttached")}},
		"a volume behind a gateway": {acts: []kittest.Act{
			attachOther("x.nvmeof.csi.ceph.com", childtest.Namespace, rwo), cutOff("a"), lost("OtherVolumesAttached")}},
		"a shared filesystem is no obstacle": {acts: []kittest.Act{
			attachOther("nfs.csi.k8s.io", "", corev1.ReadWriteMany), cutOff("a"), letPass(detachTime), expect("a Fenced DetachStuck", addressesOfA, "b", "disk")}},
		"a volume that was attached after the loss is no obstacle": {acts: []kittest.Act{
			together(cutOff("a"), attachOther("x.rbd.csi.ceph.com", childtest.Namespace, rwo)), expect("a Fenced Detaching", addressesOfA, "b")}},
		"no permission": {
			prepare: func(w *world) { w.mayTaint = false },
			acts: []kittest.Act{cutOff("a"), lost("PermissionMissing", "enableNodeFencing"),
				fenceRequest("a"), expect("a Fenced TaintMissing", addressesOfA, "", "kubectl taint node a"), taintByHand("a"), moves}},
		"no quorum": {acts: []kittest.Act{
			change("stop the mons", func(w *world) {
				w.Ceph.StopMon("a")
				w.Ceph.StopMon("b")
			}),
			cutOff("a"), lost("CephUnreachable"), expectUntainted("a")}},
		"a request for a Ready node": {acts: []kittest.Act{fenceRequest("a,nobody"), expectNoFence("a"), expectAnswered("it is Ready")}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			play(t, c.prepare, append([]kittest.Act{enableTimeout()}, c.acts...)...)
		})
	}
}

func TestOneDomainAtATime(t *testing.T) {
	// A volume that does not detach delays the next node, but not for good.
	play(t, nil, enableTimeout(), attachOther("nfs.csi.k8s.io", "", corev1.ReadWriteMany), cutOff("a", "b"),
		expect("a Fenced Detaching, b Lost WaitingForOtherNode", addressesOfA, "c"),
		letPass(detachTime), verify("b is fenced", func(_ context.Context, w *world) error {
			if got := fmt.Sprint(w.apps.Writers("other")); got != "[c]" {
				return fmt.Errorf("writers = %s, want [c]", got)
			}
			return nil
		}))
}

// The operator has saved a fence but not completed it, and node a is healthy again.
func TestNodeReturnsHalfway(t *testing.T) {
	var restore func()
	failing := func(prefix string) kittest.Act {
		return step("fail "+prefix, func(ctx context.Context, w *world) error {
			restore = w.Ceph.Inject(cephtest.Fault{Prefix: prefix, Errno: syscall.EIO})
			return nil
		})
	}
	repaired := change("repair Ceph", func(*world) { restore() })
	saved := step("save a fence", func(ctx context.Context, w *world) error {
		f := fence{Node: "a", Boot: boot{BootID: "boot-0", SystemUUID: "a"}, Cause: causeTimeout, Since: w.apps.Now(), Addresses: []netip.Addr{netip.MustParseAddr("10.1.0.1")}}
		w.apps.SetFault("a", apptest.KubeletDead)
		w.apps.SetFault("a", apptest.None)
		return w.Client.Create(ctx, f.configMap(w.cluster(ctx), nil))
	})
	t.Run("before the first entry, it is left alone", func(t *testing.T) {
		play(t, nil, enableTimeout(), saved, expectNoFence("a"), expectUntainted("a"))
	})
	t.Run("after the first entry, its mounts are broken and must move", func(t *testing.T) {
		play(t, nil, enableTimeout(), together(saved, blocklistByHand("10.1.0.1")), expectMoved())
	})
	t.Run("a fence that cannot be confirmed releases nothing", func(t *testing.T) {
		play(t, nil, enableTimeout(), together(saved, blocklistByHand("10.1.0.1"), failing("osd blocklist ls")), expectUntainted("a"),
			repaired, expectMoved())
	})
}

// The fence outlasts a shorter entry for one of its addresses, a request to unfence the running machine, and another
// machine that takes the node's name.
func TestFenceIsKept(t *testing.T) {
	lastsTenYears := verify("entries outlast the driver's", func(ctx context.Context, w *world) error {
		ranges, err := cephosd.New(w.Ceph).BlockedRanges(ctx)
		if until, _ := entryOf(ranges, netip.MustParseAddr("10.2.0.1")); until.Sub(w.Ceph.Now()) < 9*year {
			return fmt.Errorf("the entry ends at %v (%w), want ten years", until, err)
		}
		return nil
	})
	replaced := step("another machine takes the name", func(ctx context.Context, w *world) error {
		var node corev1.Node
		if err := w.Client.Get(ctx, kit.Key{Name: "a"}, &node); err != nil {
			return err
		}
		node.Status.NodeInfo = corev1.NodeSystemInfo{SystemUUID: "new", BootID: "new"}
		node.Status.Addresses[0].Address = "10.1.0.9"
		return w.Client.Status().Update(ctx, &node)
	})
	play(t, nil, enableTimeout(), cutOff("a"), blocklistByHand("10.2.0.1"), lastsTenYears,
		fault(apptest.None, "a"), unfenceRequest("a"), expectAnswered("has not rebooted"), expectMoved(),
		cutOff("a"), replaced, expectMoved("another machine"))
}

func TestBlocklistedNodeIsNamed(t *testing.T) {
	t.Run("an address that it shares with a fenced Node", func(t *testing.T) {
		heir := change("a new node", func(w *world) {
			w.apps.Machines = append(w.apps.Machines, apptest.Machine{Name: "f", NodeIP: "10.1.0.1"})
			w.apps.SetFault("f", apptest.KubeletDead) // only so that the model plays on
			w.apps.SetFault("f", apptest.None)
		})
		play(t, nil, enableTimeout(), cutOff("a"), heir,
			expect(fenced+", f Blocklisted Blocklisted", addressesOfA, "b", "10.1.0.1", "node unfence a"),
			unfenceRequest("f"), expectAnswered("blocklisted for node a"),
			deleteNode("a"), expectNoFence("b"))
	})
	t.Run("an entry from before the operator", func(t *testing.T) {
		play(t, nil, together(cutOff("c"), fault(apptest.None, "c"), blocklistByHand("10.1.0.3")), expect("c Blocklisted Blocklisted", "10.1.0.3", "a", "node unfence c"),
			unfenceRequest("c"), expectNoFence("a"), expectAnswered(""))
	})
	t.Run("the driver's fence is completed and lifted", func(t *testing.T) {
		play(t, func(w *world) { w.apps.Machine("a").DriverIP = "10.2.0.1" },
			cutOff("a"), taintByHand("a"), expectMoved(),
			reboot("a"), editNode("a", func(node *corev1.Node) { node.Spec.Taints = nil }), expectNoFence("b"))
	})
}

func TestSharedAddressIsLeftOutOfAForcedFence(t *testing.T) {
	play(t, func(w *world) { w.apps.Machine("a").NodeIP = "10.1.0.5" }, enableTimeout(), together(cutOff("a"), taintByHand("a")),
		expect("a Lost AddressShared", "10.2.0.1 10.244.1.1 10.3.0.1", "b", "make sure that the machine is off"))
}

func TestDaemonsAtFencedAddressesFailOver(t *testing.T) {
	// These are the addresses of the fake's active mgr and MDSs, as on the host network.
	prepare := func(w *world) {
		w.apps.Machine("a").NodeIP = "10.0.0.9"
		w.Ceph.BootMgr("standby")
	}
	play(t, prepare, enableTimeout(), cutOff("a"), verify("mgr fail", func(_ context.Context, w *world) error {
		sent := slices.DeleteFunc(w.Ceph.Commands(), func(s cephtest.Sent) bool { return s.Prefix != "mgr fail" })
		if len(sent) != 1 {
			return fmt.Errorf("sent %v, want one mgr fail", sent)
		}
		return nil
	}))
}

// The taint is allowed only if there are addresses, and each of them has an entry that lasts.
func TestGuardOfTheTaint(t *testing.T) {
	cluster := cephtest.Healthy(t, 3, 1)
	lasting, expiring := netip.MustParseAddr("10.1.0.1"), netip.MustParseAddr("10.1.0.2")
	if err := errors.Join(cephosd.Blocklist(lasting, entryLifetime).Do(t.Context(), cluster), cephosd.Blocklist(expiring, time.Hour).Do(t.Context(), cluster)); err != nil {
		t.Fatal(err)
	}
	for name, test := range map[string]struct {
		addresses   []netip.Addr
		wantAllowed bool
	}{
		"confirmed": {addresses: []netip.Addr{lasting}, wantAllowed: true},
		"too short": {addresses: []netip.Addr{lasting, expiring}, wantAllowed: false},
		"missing":   {addresses: []netip.Addr{lasting, expiring.Next()}, wantAllowed: false},
		"none":      {wantAllowed: false},
	} {
		if wait, err := (blocklisted{test.addresses, cluster.Now()}).Confirm(t.Context(), cluster); err != nil || (wait == nil) != test.wantAllowed {
			t.Errorf("%s: Confirm = %v, %v; want allowed = %t", name, wait, err, test.wantAllowed)
		}
	}
}

// TestHistories plays random faults, fence requests and reboots that overlap. No request is based on a false claim, such as
// unfencing a machine that still runs. After a final reboot of all nodes, each volume must have one writer and no fence may be left.
func TestHistories(t *testing.T) {
	for _, seed := range kittest.Seeds(t, 10) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			random := rand.New(rand.NewPCG(uint64(seed), 0))
			nodes := []string{"a", "b", "c", "d", "e"}
			acts := []kittest.Act{enableTimeout()}
			var events []kittest.Act
			for range 20 {
				node := nodes[random.IntN(3)]
				choices := []kittest.Act{
					cutOff(node), cutOff(node), fault(apptest.KubeletDead, node), fault(apptest.None, node), reboot(node), fenceRequest(node),
				}
				events = append(events, choices[random.IntN(len(choices))])
			}
			// The events come every few rounds, whether or not the world has settled.
			acts = append(acts, change("play", func(w *world) {
				next, advance := 0, w.World.Step
				w.World.Step = func(ctx context.Context) (bool, error) {
					due := next < len(events) && random.IntN(6) == 0
					if due {
						if err := events[next].Do(ctx, w.World); err != nil {
							return false, err
						}
						next++
					}
					busy, err := advance(ctx)
					if next < len(events) {
						w.busyUntil = w.apps.Now().Add(2 * time.Minute)
					}
					return busy || due, err
				}
			}))
			for _, node := range nodes {
				acts = append(acts, reboot(node))
			}
			acts = append(acts, letPass(detachTime), verify("all is well", func(ctx context.Context, w *world) error {
				for _, v := range w.apps.Volumes {
					if writers := w.apps.Writers(v.Name); len(writers) != 1 {
						return fmt.Errorf("writers of %s = %v, want one", v.Name, writers)
					}
				}
				if left := w.lostNodes(ctx) + w.blocklist(ctx); left != "" {
					return fmt.Errorf("%s is left, want nothing", left)
				}
				return nil
			}))
			play(t, nil, acts...)
		})
	}
}
