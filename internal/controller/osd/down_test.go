package osd

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/controller/osd/plan"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/view"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/inventory"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

// Each case changes a cluster in which osd.1 is down, although its pod has run on the ready node n1 for an hour.
func TestCausesOfADownOSD(t *testing.T) {
	now := time.Date(2026, 11, 30, 12, 0, 0, 0, time.UTC)
	type change func(*DaemonObserved, *inventory.Workload, *corev1.Pod)
	isNew := func(_ *DaemonObserved, _ *inventory.Workload, pod *corev1.Pod) {
		pod.CreationTimestamp = metav1.NewTime(now)
	}
	crashes := func(_ *DaemonObserved, _ *inventory.Workload, pod *corev1.Pod) {
		ended := corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{ExitCode: 1, Message: "unable to open OSD superblock"}}
		backsOff := corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: "CrashLoopBackOff"}}
		pod.Status.ContainerStatuses = []corev1.ContainerStatus{{Name: "osd", State: backsOff, LastTerminationState: ended}}
	}
	volumeFails := func(event string) change {
		return func(s *DaemonObserved, workload *inventory.Workload, _ *corev1.Pod) {
			workload.Record.Volumes = &wire.Volumes{Data: "data-0"}
			s.VolumeFailures = map[int]string{1: event}
		}
	}
	lacksVolume := volumeFails("lstat /dev/disk/by-id/x: no such file or directory")
	const showsEvents = "(remedy: read the pod's events: kubectl -n ns describe pod p)"
	lacksDisk := func(s *DaemonObserved, workload *inventory.Workload, _ *corev1.Pod) {
		workload.Record.Data.Serial = "OWN"
		s.Reports = map[string]*corev1.ConfigMap{spec.StatusMap("n1"): {Data: map[string]string{"devices": `[{"path":"/dev/sda"}]`}}}
	}
	nodeIsDown := func(s *DaemonObserved, _ *inventory.Workload, _ *corev1.Pod) { s.Nodes["n1"].Status.Conditions = nil }
	noUp := func(s *DaemonObserved, _ *inventory.Workload, _ *corev1.Pod) {
		s.KeptDown = view.KeptDown("ns", cephosd.Map{FlagsSet: []string{"noup"}, OSDs: []cephosd.OSD{{ID: 1}}}, cephosd.Tree{})
	}
	inMaintenance := func(s *DaemonObserved, workload *inventory.Workload, _ *corev1.Pod) {
		workload.Stopped = true
		s.InMaintenance = sets.New(1)
	}

	for name, c := range map[string]struct {
		changes      []change
		wantSeverity cephv1.Severity
		want         string
	}{
		"it is unreachable":     {wantSeverity: cephv1.Blocked, want: "check the network of node n1"},
		"it restarts":           {[]change{isNew}, cephv1.Waiting, "it is starting"},
		"it has failed once":    {[]change{isNew, crashes}, cephv1.Waiting, "superblock"},
		"it keeps failing":      {[]change{crashes}, cephv1.Blocked, "(remedy: read its log: kubectl -n ns logs deployment/rook-ceph-osd-1"},
		"its volume moves":      {[]change{isNew, lacksVolume}, cephv1.Waiting, "data-0 is missing on node n1"},
		"its volume stays away": {[]change{lacksVolume}, cephv1.Blocked, "give the OSD a new one: kubectl castellan -n ns osd replace 1"},
		"its volume is deleted": {[]change{volumeFails("InvalidVolume.NotFound")}, cephv1.Blocked, "osd replace 1"},
		"its volume is in use":  {[]change{volumeFails("Multi-Attach error")}, cephv1.Blocked, "Multi-Attach error " + showsEvents},
		"its driver is down":    {[]change{volumeFails("dial unix /csi/csi.sock: connect: no such file or directory")}, cephv1.Blocked, showsEvents},
		"its driver is missing": {[]change{volumeFails(`volume "pv" : driver name ebs not found`)}, cephv1.Blocked, showsEvents},
		"its disk is gone":      {[]change{crashes, lacksDisk}, cephv1.Blocked, "no longer has its disk (serial OWN)"},
		"its node is down":      {[]change{crashes, nodeIsDown}, cephv1.Blocked, "bring node n1 back"},
		"the flag noup is set":  {[]change{noUp}, cephv1.Blocked, "kubectl castellan -n ns ceph osd unset noup"},
		"it is being worked on": {[]change{inMaintenance}, cephv1.Blocked, "kubectl castellan -n ns maintenance stop rook-ceph-osd-1"},
	} {
		workload := inventory.Workload{Deployment: deployment(1, "i")}
		workload.Deployment.Spec.Selector = &metav1.LabelSelector{}
		pod := corev1.Pod{Name: "p", CreationTimestamp: metav1.NewTime(now.Add(-time.Hour)), Spec: corev1.PodSpec{NodeName: "n1"}}
		pod.Status.Phase = corev1.PodRunning
		ready := corev1.NodeStatus{Conditions: []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionTrue}}}

		observed := DaemonObserved{Now: now, Decisions: []plan.Decision{{ID: 1, Action: plan.Keep}}, Nodes: map[string]*corev1.Node{"n1": {Status: ready}}}
		for _, change := range c.changes {
			change(&observed, &workload, &pod)
		}
		observed.DownPods = map[int][]corev1.Pod{1: {pod}}
		observed.OSDs = inventory.Rows{1: {Ceph: inventory.State{Exists: true, Booted: true, UUID: "u1"}, Workload: workload}}

		got := upCondition(&cephv1.CephCluster{Namespace: "ns"}, observed).Problems
		if len(got) != 1 || got[0].Subject != "osd.1" || got[0].Severity != c.wantSeverity || !strings.Contains(got[0].String(), c.want) {
			t.Errorf("%s: the problems are %#v, want one of osd.1 that is %s and says %q", name, got, c.wantSeverity, c.want)
		}
	}
}

// eventLister counts the lists of events, and answers each with err.
type eventLister struct {
	client.Reader
	lists int
	err   error
}

func (l *eventLister) List(context.Context, client.ObjectList, ...client.ListOption) error {
	l.lists++
	return l.err
}

func TestReadsOfEventsAreLimited(t *testing.T) {
	observed := DaemonObserved{OSDs: inventory.Rows{}, DownPods: map[int][]corev1.Pod{}}
	for id := range 100 {
		observed.OSDs[id] = inventory.OSD{Workload: inventory.Workload{OnPVC: true}}
		observed.DownPods[id] = []corev1.Pod{{Spec: corev1.PodSpec{NodeName: "n1"}, Status: corev1.PodStatus{Phase: corev1.PodPending}}}
	}

	for wantLists, err := range map[int]error{maxEventReads: nil, 1: errors.New("forbidden")} {
		lister := &eventLister{err: err}
		(&Daemons{Live: lister}).readVolumeFailures(t.Context(), &observed)
		if lister.lists != wantLists {
			t.Errorf("with the error %v, the events were listed %d times, want %d", err, lister.lists, wantLists)
		}
	}
}
