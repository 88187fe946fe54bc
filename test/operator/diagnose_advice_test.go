package operator_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/reports"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/plugin/why"
)

// askAfter sets the plugin's clock to some time after Ceph's.
func (w *world) askAfter(elapsed time.Duration) {
	now := w.ceph.Now().Add(elapsed)
	w.plugin.Now = func() time.Time { return now }
}

// setHistory sets when a daemon's container started, and how the previous container of the pod ended. before is nil if the pod has
// had no other. It returns the daemon's node.
func (w *world) setHistory(kind, id string, started time.Time, before *corev1.ContainerStateTerminated) string {
	var pods corev1.PodList
	w.must(w.client.List(w.Context(), &pods, client.MatchingLabels{"app": "rook-ceph-" + kind, "ceph_daemon_id": id}))
	pod := &pods.Items[0]
	pod.Status.ContainerStatuses = []corev1.ContainerStatus{{Name: pod.Spec.Containers[0].Name, Ready: true}}
	container := &pod.Status.ContainerStatuses[0]
	container.State = corev1.ContainerState{Running: &corev1.ContainerStateRunning{StartedAt: metav1.NewTime(started)}}
	container.LastTerminationState.Terminated = before
	w.must(w.client.Status().Update(w.Context(), pod))
	return pod.Spec.NodeName
}

// osd.1 has run for an hour when Ceph marks it down, and it comes straight back.
func TestFlappingOSDIsAProblemWhileItIsUp(t *testing.T) {
	w := newWorld(t)
	node := w.setHistory("osd", "1", w.ceph.Now().Add(-time.Hour), nil)
	w.must(osd.Down(1).Do(t.Context(), w.ceph))
	markedDown := w.ceph.Now()
	w.ceph.Tick(20)

	// askAt sets the plugin's clock to some time after osd.1 was marked down.
	askAt := func(elapsed time.Duration) { w.askAfter(markedDown.Add(elapsed).Sub(w.ceph.Now())) }

	askAt(20 * time.Second)
	flapping := "problem|osd.1 on node " + node + ": is flapping* => check the network of node " + node + ": TCP ports 6800 to 7568*"
	for _, subject := range []string{"osd.1", "node/" + node, "pool/vms", "cluster"} {
		w.why(subject, flapping)
	}

	w.why("osd.0", "ok")
	w.statusMatches("1 problem.\n\nCause: osd.1 on node " + node + ": is flapping")

	t.Log("an OSD that has stopped itself after several flaps is still flapping")
	w.setHistory("osd", "1", markedDown.Add(5*time.Second), &corev1.ContainerStateTerminated{FinishedAt: metav1.NewTime(markedDown)})
	w.why("osd.1", flapping)

	t.Log("a new pod is not to blame for the outage of the previous one")
	w.setHistory("osd", "1", markedDown.Add(5*time.Second), nil)
	w.why("osd.1", "ok")

	t.Log("a flap becomes a warning, and is then forgotten")
	w.setHistory("osd", "1", markedDown.Add(-time.Hour), nil)
	askAt(10 * time.Minute)
	w.why("cluster", "warning|osd.1 on node "+node+": was marked down 10m ago*")
	w.why("pool/vms", "ok")
	askAt(2 * time.Hour)
	w.why("cluster", "ok")
}

func TestRecentRestartIsAWarning(t *testing.T) {
	w := newWorld(t)
	ended := w.ceph.Now()
	node := w.setHistory("mgr", "a", ended, &corev1.ContainerStateTerminated{ExitCode: 137, Reason: "OOMKilled", FinishedAt: metav1.NewTime(ended)})

	w.askAfter(5 * time.Minute)
	for _, subject := range []string{"mgr.a", "cluster"} {
		w.why(subject, "warning|mgr.a on node "+node+": runs again, but 5m ago it ran out of memory* => if it happens again, raise the memory in spec.resources.mgr")
	}

	w.askAfter(2 * time.Hour)
	w.why("cluster", "ok")
}

func TestRecentSlowRequestsAreAWarning(t *testing.T) {
	w := newWorld(t)
	w.ceph.SetHealth("SLOW_OPS", "HEALTH_WARN", "3 slow ops, oldest one blocked for 40 sec, osd.1 has slow ops")
	w.ceph.ClearHealth("SLOW_OPS")

	w.askAfter(20 * time.Minute)
	for _, subject := range []string{"osd.1", "pool/vms", "cluster"} {
		w.why(subject, "warning|SLOW_OPS: none now, but 20m ago: 3 slow ops*[osd.1 on node n*] => if it happens again, check the disks*")
	}

	w.why("osd.0", "ok")
	w.statusMatches("1 warning.\n\nCause: SLOW_OPS: none now")

	w.askAfter(2 * time.Hour)
	w.why("cluster", "ok")
}

func TestPastSlowRequestsDoNotHideAShortage(t *testing.T) {
	w := newWorld(t)
	w.ceph.SetHealth("SLOW_OPS", "HEALTH_WARN", "3 slow ops, oldest one blocked for 40 sec, osd.1 has slow ops")
	w.ceph.ClearHealth("SLOW_OPS")
	w.must(ceph.Discard(w.ceph.Mon(t.Context(), ceph.Cmd("osd pool set", "pool", "vms", "var", "size", "val", "4"))))
	w.ceph.Tick(20)

	w.why("pool/vms", "warning|pool vms: cannot become clean: * => add another host*")
}

func TestPoolWithoutEnoughHostsNamesTheEdit(t *testing.T) {
	w := newWorld(t)
	w.must(ceph.Discard(w.ceph.Mon(t.Context(), ceph.Cmd("osd pool set", "pool", "vms", "var", "size", "val", "4"))))
	w.ceph.Tick(20)

	for _, subject := range []string{"pool/vms", "cluster"} {
		w.why(subject, "warning|pool vms: cannot become clean: it needs 4 failure domains of type host, and 3 have OSDs => "+
			"add another host*replicated.size to 3 in the spec of CephBlockPool vms")
	}

	t.Log("an unrelated warning does not hide it")
	w.ceph.SetHealth("POOL_NEARFULL", "HEALTH_WARN", "1 pool(s) nearfull", "pool 'vms' is nearfull")
	w.why("pool/vms", "warning|pool vms: cannot become clean*|POOL_NEARFULL: *")
}

// osd.1 is down and out, and the other OSD of its host has taken over its data.
func TestRecoveredPoolReportsNoDegradedPGs(t *testing.T) {
	w := newWorld(t)
	w.ceph.StopOSD(1)
	w.must(ceph.Discard(w.ceph.Mon(t.Context(), ceph.Cmd("osd out", "ids", []string{"1"}))))
	w.ceph.Tick(100)

	w.contains(w.answerAbout("pool/vms"), "its PGs are clean, but not all of its OSDs are up")
}

// The pool needs four copies to serve I/O, and there are three hosts.
func TestPoolWithoutEnoughHostsSaysThatIOBlocks(t *testing.T) {
	w := newWorld(t)
	for _, setting := range []string{"size", "min_size"} {
		w.must(ceph.Discard(w.ceph.Mon(t.Context(), ceph.Cmd("osd pool set", "pool", "vms", "var", setting, "val", "4"))))
	}
	w.ceph.Tick(20)

	w.why("pool/vms", "problem|pool vms: cannot become clean: it needs 4 failure domains*PGs serve no I/O* => add another host*")
}

// Node n2 reports three unused disks. Only the one with old data is worth a warning, which concerns the cluster only once Ceph lacks
// OSDs.
func TestUsedDiskIsNamedWhenOSDsAreLacking(t *testing.T) {
	w := newWorld(t)
	all, err := reports.StatusMaps(t.Context(), w.client, ns)
	w.must(err)
	for _, report := range all {
		if reports.Node(report) == "n2" {
			used := `{"path":"/dev/sde","wipe":{"byID":"/dev/disk/by-id/e"},"serial":"E","reason":"` + string(wire.HasData) + `","message":"it holds a ext4 signature"}`
			system := `{"path":"/dev/sda","reason":"` + string(wire.Mounted) + `"}`
			parentOfOSD := `{"path":"/dev/sdf","reason":"` + string(wire.HasHolders) + `"}`
			report.Data["devices"] = strings.Replace(report.Data["devices"], "[", "["+used+","+system+","+parentOfOSD+",", 1)
			w.must(w.client.Update(t.Context(), report))
		}
	}

	const named = "warning|disk /dev/sde of node n2, serial E: is not used: it holds a ext4 signature => " +
		"to keep the disk's data*only if nothing on it is needed*on node n2: wipefs --all /dev/disk/by-id/e;*castellan.ceph.io/rescan=*"

	w.why("cluster", "ok")
	w.why("node/n1", "ok")
	w.why("node/n2", named)

	w.ceph.SetHealth("TOO_FEW_OSDS", "HEALTH_WARN", "OSD count 6 < osd_pool_default_size 7")
	w.why("cluster", named)
}

func TestClusterIsNotOKWhileOneOfItsResourcesFails(t *testing.T) {
	w := newWorld(t)
	w.create(`{apiVersion: ceph.rook.io/v1, kind: CephBlockPool, metadata: {name: fast, namespace: rook-ceph}, spec: {replicated: {size: 3}, deviceClass: tape}}`)
	w.settle()
	w.why("cluster", "warning|CephBlockPool rook-ceph/fast: *tape*")
}

// Two health checks have the same remedy, which why must print only once.
func TestCausesShareTheirRemedy(t *testing.T) {
	w := newWorld(t)
	w.ceph.SetHealth("OSD_NEARFULL", "HEALTH_WARN", "1 nearfull osd(s)", "osd.1 is near full")
	w.ceph.SetHealth("PG_RECOVERY_FULL", "HEALTH_WARN", "Full OSDs blocking recovery: 1 pg recovery_toofull")
	answer, err := why.Ask(t.Context(), w.plugin, plugin.Target{Namespace: ns}, "cluster")
	w.must(err)

	var text strings.Builder
	w.must(answer.Render(&text))
	if strings.Count(text.String(), "Cause: ") != 2 || strings.Count(text.String(), "/docs/guides/reclaim-space.md") != 1 {
		t.Errorf("want two causes and one link to the guide:\n%s", &text)
	}
	w.statusMatches(`OSD_NEARFULL: .*osd.1 on node n`)
}

func TestDownOSDDoesNotHideUnfoundObjects(t *testing.T) {
	w := newWorld(t)
	w.sim.Break("osd.1", true)
	w.react()
	w.ceph.SetHealth("OBJECT_UNFOUND", "HEALTH_WARN", "1/9 objects unfound")
	w.why("cluster", "problem|OBJECT_UNFOUND: * => *wipe no disk*")
}

// A RADOS namespace blocks the deletion of its pool. The advice must offer to undo the deletion before it says how to finish it.
func TestBlockedDeletionFirstOffersTheWayBack(t *testing.T) {
	w := newWorld(t)
	w.create(`{apiVersion: ceph.rook.io/v1, kind: CephBlockPoolRadosNamespace, metadata: {name: team, namespace: rook-ceph}, spec: {blockPoolName: vms}}`)
	w.settle()

	w.must(w.client.Delete(t.Context(), w.parse(`{apiVersion: ceph.rook.io/v1, kind: CephBlockPool, metadata: {name: vms, namespace: rook-ceph}}`)[0]))
	w.why("cephblockpool/vms", "problem|CephBlockPool rook-ceph/vms: is being deleted* => if the deletion was a mistake*")

	w.must(w.client.Delete(t.Context(), w.cluster()))
	w.settle()

	const undo = " => if the deletion was a mistake, undo it: kubectl castellan -n rook-ceph restore-deleted"
	w.why("cephblockpool/vms", "problem|CephBlockPool rook-ceph/vms: *deletion waits for*"+undo+"; otherwise *delete them")
	w.statusMatches("restore-deleted otherwise delete them")
}

// The spec has placement.osds, a typo for placement.osd.
func TestSpecWithoutEffectIsNotOK(t *testing.T) {
	w := newWorld(t)
	w.must(w.client.Patch(t.Context(), w.cluster(), client.RawPatch(types.MergePatchType, []byte(`{"spec":{"placement":{"osds":{}}}}`))))
	w.settle()
	w.why("cluster", "warning|CephCluster rook-ceph/rook-ceph: NoEffect: *osds* => correct or remove the field")
}

func TestMgrThatCephDoesNotKnowIsNotOK(t *testing.T) {
	w := newWorld(t)
	w.why("mgr.a", "ok")
	w.ceph.StopMgr("a")
	w.ceph.Tick(60)
	w.why("mgr.a", "problem|mgr.a on node *: runs, but is neither active nor a standby => *")
}

// The system disk of every simulated node has idle partitions, and the pod does not see which are mounted.
func TestAllDevicesOfAHealthyNodeGiveNoWarning(t *testing.T) {
	w := newWorld(t)
	cl := w.cluster()
	cl.Spec.Storage.DeviceFilter = ""
	cl.Spec.Storage.UseAllDevices = new(true)
	w.must(w.client.Update(t.Context(), cl))
	w.settle()
	w.why("node/n1", "ok")

	t.Log("a disk with idle partitions is named, but not its partitions")
	used := w.sim.AddDisk("n1", "sde")
	part := w.sim.AddDisk("n1", "sde1")
	used.PartTable = "gpt"
	used.Children = []string{part.Name}
	part.Type = device.Partition
	part.FSType = "ntfs"
	w.rescan()
	w.why("node/n1", "warning|disk /dev/sde of node n1* => to keep the disk's data*on node n1: wipefs --all "+used.Links[0]+";*")
}

func TestSpareDiskIsNamedWhereItIsTheCure(t *testing.T) {
	w := newWorld(t)
	w.ceph.SetHealth("OSD_NEARFULL", "HEALTH_WARN", "1 nearfull osd(s)", "osd.1 is near full")
	w.why("cluster", "warning|OSD_NEARFULL* => *add a disk*")

	spare := w.sim.Disks("n1")[2] // sdd
	w.statusMatches("\nTip: +these disks look blank.*" + spare.Links[0] + " on node n1")
}

func TestNewDiskIsNamedForItsDeadOSD(t *testing.T) {
	w := newWorld(t)
	id := w.sim.Pull("n1", "sdb").OSD.ID
	disk := w.sim.AddDisk("n1", "sdf")
	w.rescan()
	w.why(fmt.Sprint("osd.", id), fmt.Sprintf("problem|CephCluster *: AwaitingRequest: *%s* => *osd replace %d --with %s;*", disk.Serial, id, disk.Links[0]))
}

// rescan asks the operator to scan the nodes' disks again, and lets it finish.
func (w *world) rescan() {
	cl := w.cluster()
	metav1.SetMetaDataAnnotation(&cl.ObjectMeta, names.RescanAnnotation, cl.ResourceVersion)
	w.must(w.client.Update(w.Context(), cl))
	w.settle()
}
