package operator_test

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	clocktesting "k8s.io/utils/clock/testing"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/ceph/status"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/plugin"
	osdcmd "github.com/castellan-storage/castellan/internal/plugin/osd"
	"github.com/castellan-storage/castellan/internal/plugin/why"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
	"github.com/castellan-storage/castellan/test/lib/plugintest"
	"github.com/castellan-storage/castellan/test/lib/sim"
)

// diskOf returns the node and the disk of an OSD.
func (w *world) diskOf(id int) (string, *sim.Disk) {
	m, err := osd.New(w.ceph).Dump(w.Context())
	w.must(err)
	entry, _ := m.Find(id)
	return w.sim.DiskOfOSD(entry.UUID)
}

// addSMARTSample gives Ceph the output of smartctl for the disk of an OSD.
func (w *world) addSMARTSample(id int, smartctl string) {
	_, disk := w.diskOf(id)
	w.ceph.ScrapeDevice("SIM_"+disk.Serial, w.run.Start, smartctl)
}

// startSMARTPeriod advances the operator's clock to the time at which all disks' samples are next due.
func (w *world) startSMARTPeriod() {
	const period = 6 * time.Hour
	w.run.Start = w.run.Start.Truncate(period).Add(period)
}

// pollDisks runs only the controller disk-health, once a minute, and returns how often it has read SMART samples.
func (w *world) pollDisks(minutes int) (smartReads int) {
	w.Helper()
	env := w.run.Env
	env.Hook = nil // that of the last settle
	for range minutes {
		w.run.Start = w.run.Start.Add(time.Minute)
		env.Clock = clocktesting.NewFakePassiveClock(w.run.Start)
		w.ceph.Reset()
		for _, driver := range w.run.Drivers {
			if r := driver(env); r.Name == "disk-health" {
				_, err := r.Reconcile.Reconcile(w.Context(), reconcile.Request{Namespace: ns, Name: "rook-ceph"})
				w.must(err)
			}
		}

		reads := 0
		for _, c := range w.ceph.Commands() {
			if c.Prefix == "device get-health-metrics" {
				reads++
			}
		}
		if changes := w.ceph.Counters().Mutations; reads > 1 || changes > 0 {
			w.Errorf("a reconcile read the samples of %d disks and made %d changes in Ceph, want at most one disk and no change", reads, changes)
		}
		smartReads += reads
	}
	return smartReads
}

// expectOSDList checks the output of "osd ls -o wide" against a regular expression.
func (w *world) expectOSDList(want string) {
	w.Helper()
	list, err := osdcmd.List(w.Context(), w.plugin, plugintest.ClusterIn(w.T, w.plugin, ns))
	w.must(err)
	var text strings.Builder
	format := plugin.Format("wide")
	w.must(format.Print(&text, list))
	if !regexp.MustCompile(want).MatchString(text.String()) {
		w.Errorf("want %q in:\n%s", want, &text)
	}
}

// The disk of osd.0 passes SMART, that of osd.1 fails, and smartctl cannot read that of osd.2. The others have no sample.
func TestDiskThatFailsSMARTIsNamed(t *testing.T) {
	w := newWorld(t)
	w.addSMARTSample(0, cephtest.SMARTPassed)
	w.addSMARTSample(1, cephtest.SMARTFailed)
	w.addSMARTSample(2, cephtest.SMARTError)
	w.startSMARTPeriod()

	setHealthChecks := func(details map[string]cephv1.CephHealthMessage) {
		w.editStatus(func(s *cephv1.ClusterStatus) { s.CephStatus.Details = details })
	}

	setHealthChecks(map[string]cephv1.CephHealthMessage{"PG_AVAILABILITY": {}})
	if reads := w.pollDisks(1); reads != 0 {
		t.Errorf("%d reads of samples while PGs are inactive, want none", reads)
	}
	setHealthChecks(nil)
	if reads := w.pollDisks(10); reads != 6 {
		t.Errorf("%d reads of samples, want one for each of the 6 disks", reads)
	}

	node, disk := w.diskOf(1)
	problem := fmt.Sprintf("SMART failed; node %s, serial %s, slot %s", node, disk.Serial, disk.Slot)
	w.expectOSDList(`\n0 .* SMART passed, 3% worn\n1 .* FAILING: SMART failed\n2 .* no SMART data\n3 .* no SMART data\n(?s:.*)\nFailing disk of osd.1: ` + problem + `\n$`)
	for _, subject := range []string{"cluster", "osd.1", "node/" + node} {
		w.why(subject, "warning|disk of osd.1: "+problem+" => replace it: kubectl castellan -n rook-ceph osd replace 1")
	}

	w.statusMatches("1 warning.\n\nCause: disk of osd.1")
	answer, err := why.Ask(t.Context(), w.plugin, plugin.Target{Namespace: ns}, "osd.2")
	if err != nil || answer.Chain.Message != "up; no SMART data" {
		t.Errorf("why osd.2 = %+v, %v, want it to say that there is no SMART data", answer.Chain, err)
	}

	// Neither a restart of the operator nor a failed read changes the report.
	revision := w.store.Revision()
	w.run.Env.Memos = &kit.Memos{}
	w.pollDisks(7)
	for _, prefix := range []string{"device ls", "crash ls-new"} {
		w.ceph.Inject(cephtest.Fault{Prefix: prefix, Times: 1, Errno: syscall.EIO})
		w.pollDisks(2)
	}

	if writes := w.store.Revision() - revision; writes > 0 {
		t.Errorf("%d writes after a restart and failed reads, want none", writes)
	}
}

// osd.1 and osd.2 crash on I/O errors, and osd.0 for another reason. A disk counts as failing until its crashes are archived or it
// is replaced.
func TestDiskWithIOErrorsIsNamedUntilItIsReplaced(t *testing.T) {
	w := newWorld(t)
	node, disk := w.diskOf(1)
	crashed := w.ceph.Now()
	w.must(cephtest.PostCrash(t.Context(), w.ceph, "osd.0", w.ceph.Now()))
	w.must(cephtest.PostIOError(t.Context(), w.ceph, "osd.1", "block", w.ceph.Now()))
	w.must(cephtest.PostIOError(t.Context(), w.ceph, "osd.2", "block", w.ceph.Now()))
	w.pollDisks(1)
	w.expectOSDList(`\n0 .* no SMART data\n1 .* FAILING: 1 crash from an I/O error\n2 .* FAILING`)

	w.must(status.New(w.ceph).ArchiveCrashes(t.Context(), "osd.2"))
	w.pollDisks(1)
	w.expectOSDList(`\n2 .* no SMART data\n`)

	w.sim.Break("osd.1", true)
	w.react()
	problem := fmt.Sprintf("1 crash from an I/O error; node %s, serial %s, slot %s", node, disk.Serial, disk.Slot)
	w.why("osd.1", "problem|*|disk of osd.1: "+problem+" => check the node's kernel log;*osd replace 1")

	annotate := func(name, value string) {
		var d appsv1.Deployment
		w.must(w.client.Get(t.Context(), client.ObjectKey{Namespace: ns, Name: "rook-ceph-osd-1"}, &d))
		metav1.SetMetaDataAnnotation(&d.ObjectMeta, name, value)
		w.must(w.client.Update(t.Context(), &d))
		w.settle()
	}

	// The replacement destroys osd.1, and its crash is no longer new.
	annotate(names.ReplaceAnnotation, "yes-really-replace-osd-1")
	w.pollDisks(1)
	w.expectOSDList(`\n1 .* destroyed +no SMART data\n(?s:.*)osd.1 \(ReadyForSwap\)`)
	crashes, err := status.New(w.ceph).NewCrashes(t.Context())
	if err != nil || len(crashes) != 1 || crashes[0].Daemon != "osd.0" {
		t.Errorf("new crashes = %+v, %v, want only that of osd.0, because osd.1 is destroyed", crashes, err)
	}

	// The user swaps the disk.
	w.sim.Break("osd.1", false)
	w.sim.Pull(node, disk.Name)
	annotate(names.ReplaceWithAnnotation, w.sim.AddDisk(node, disk.Name).Path)
	if left := w.cluster().Status.CephStorage.Replacements; len(left) > 0 {
		t.Fatalf("replacements = %+v, want that of osd.1 to have ended", left)
	}

	// A crash of the old disk is posted late.
	w.must(cephtest.PostIOError(t.Context(), w.ceph, "osd.1", "block", crashed))
	w.pollDisks(1)
	w.expectOSDList(`\n1 .* up, in +no SMART data\n`)
}

func TestDiskHealthSendsNoCommandPerOSD(t *testing.T) {
	w := newWorld(t)
	for id := range 6 {
		w.must(cephtest.PostIOError(t.Context(), w.ceph, fmt.Sprint("osd.", id), "block", w.ceph.Now()))
	}

	w.startSMARTPeriod()
	w.pollDisks(7)

	for _, c := range w.ceph.Commands() {
		if !slices.Contains([]string{"device ls", "crash ls-new", "osd dump", "osd stat"}, c.Prefix) {
			t.Errorf("a steady-state reconcile sent %s, want only commands about the whole cluster", c.Command)
		}
	}
}

// Four hung commands would block all others to the mgr, and with them replacements.
func TestSMARTReadsStopWhenOneHangs(t *testing.T) {
	w := newWorld(t)
	w.startSMARTPeriod()
	w.ceph.Inject(cephtest.Fault{Prefix: "device get-health-metrics", Times: 1, ReplyLost: true})
	if reads := w.pollDisks(10); reads != 1 {
		t.Errorf("%d reads of samples, want none after the first has got no answer", reads)
	}

	w.startSMARTPeriod()
	if reads := w.pollDisks(10); reads != 6 {
		t.Errorf("%d reads of samples in the next period, want one for each of the 6 disks", reads)
	}
}

// Both OSDs of n3 are purged by hand, and their disks stay in the node. The pool then lacks a host, and those disks are the cure.
func TestDiskOfAPurgedOSDIsNamedBeforeNewHardware(t *testing.T) {
	w := newWorld(t)
	node, disk := w.diskOf(5)
	for _, id := range []int{4, 5} {
		w.must(w.client.Delete(t.Context(), &appsv1.Deployment{Namespace: ns, Name: fmt.Sprint("rook-ceph-osd-", id)}))
		w.ceph.StopOSD(id)
		w.react()
		w.must(osd.PurgeUnchecked(id).Do(t.Context(), w.ceph))
	}
	w.settle()

	for _, subject := range []string{"cluster", "node/" + node} {
		answer := w.answerAbout(subject)
		w.contains(answer, "osd.5 no longer exists in Ceph")
		if n := strings.Count(answer, "wipefs --all "+disk.Links[0]); n != 1 {
			t.Errorf("why %s says %d times to wipe the disk, want once:\n%s", subject, n, answer)
		}
		if strings.Contains(answer, "add another host") {
			t.Errorf("why %s asks for new hardware:\n%s", subject, answer)
		}
	}

	t.Log("the summary of that report is not about the node's other disks")
	w.report(cephv1.Problem{Type: names.ConditionDegraded, Reason: "OSDPurged", Severity: cephv1.Blocked, Message: "see condition OSDsUp"})
	other, _ := w.diskOf(0)
	if answer := w.answerAbout("node/" + other); strings.Contains(answer, "see condition") {
		t.Errorf("a sound disk is blamed:\n%s", answer)
	}

	t.Log("the disk is also named before the operator has reported it")
	w.editStatus(func(s *cephv1.ClusterStatus) {
		s.Problems = slices.DeleteFunc(s.Problems, func(p cephv1.Problem) bool { return p.Reason == "OSDPurged" })
	})
	w.contains(w.answerAbout("cluster"), "it still holds osd.5, which was purged", "wipefs --all "+disk.Links[0])
}

// The kubelet cannot map the volume of osd.2. Another node would not help, as it might for an application.
func TestOSDWithoutItsVolumeIsToBeReplaced(t *testing.T) {
	w := newWorld(t)
	w.sim.Break("osd.2", true)
	w.react()

	var pods corev1.PodList
	w.must(w.client.List(t.Context(), &pods, client.MatchingLabels{names.OSDIDLabel: "2"}))
	pod := &pods.Items[0]
	pod.Labels[names.PVCLabel] = "set-data-0"
	w.must(w.client.Update(t.Context(), pod))
	pod.Status = corev1.PodStatus{Phase: corev1.PodPending}
	w.must(w.client.Status().Update(t.Context(), pod))
	w.must(w.client.Create(t.Context(), &corev1.Event{
		Namespace: ns, Name: "e", InvolvedObject: corev1.ObjectReference{UID: pod.UID},
		Type: corev1.EventTypeWarning, Reason: "FailedMapVolume", Message: "MapVolume.MapBlockVolume failed: the device does not exist",
	}))

	down := cephv1.Problem{Type: names.ConditionOSDsUp, Reason: "OSDDown", Severity: cephv1.Waiting, Subject: "osd.2", Message: "osd.2 went down"}
	w.report(down)
	w.why("osd.2", "problem|osd.2 on node *the device does not exist => ")

	t.Log("only the operator decides that the volume may be gone")
	down.Severity = cephv1.Blocked
	down.Remedy = advice.Do("if the volume is gone for good, give the OSD a new one").Plugin(ns, "osd replace 2")
	w.report(down)
	w.why("osd.2", "problem|osd.2 on node *the device does not exist => if the volume is gone for good, *kubectl castellan -n rook-ceph osd replace 2")
}
