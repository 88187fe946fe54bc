package scan

import (
	"slices"
	"strings"
	"testing"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/selection"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/podspec"
)

// A blocked prepare Job reports its pod's reason. A slow one reports its start time and deadline.
func TestStuckPrepareJob(t *testing.T) {
	now := time.Unix(1790000000, 0)
	cl := &cephv1.CephCluster{Namespace: "ns", Name: "c"}
	node := selection.Node{Name: "n1", Host: "n1"}
	observed := Observed{
		Now: now, Cluster: podspec.Cluster{Namespace: "ns", FSID: "f", CephImage: "i"},
		Jobs: map[string]*batchv1.Job{}, Reports: map[string]Report{}, DeviceHashes: map[string]string{},
	}
	var plan kit.Plan
	planNode(cl, observed, node, &plan)
	if len(plan.Create) != 1 {
		t.Fatalf("plan = %s; want one new Job", plan)
	}
	job, ok := plan.Create[0].(*batchv1.Job)
	if !ok || job.Spec.ActiveDeadlineSeconds == nil || *job.Spec.ActiveDeadlineSeconds != int64(spec.PrepareDeadline.Seconds()) {
		t.Fatalf("no deadline: %+v", plan.Create[0])
	}
	job.CreationTimestamp = metav1.NewTime(now.Add(-time.Minute))
	observed.Jobs["n1"] = job
	expectState := func(want nodeState, message ...string) {
		t.Helper()
		var plan kit.Plan
		state, why := planNode(cl, observed, node, &plan)
		if state != want || len(plan.Delete)+len(plan.Create) != 0 {
			t.Errorf("state = %v (%q), plan = %s; want state %v and no change", state, why, plan, want)
		}
		for _, s := range message {
			if !strings.Contains(why.String(), s) {
				t.Errorf("%q does not contain %q", why, s)
			}
		}
	}
	expectState(nodeBusy, "scanning devices")
	observed.Now = now.Add(10 * time.Minute)
	expectState(nodeBusy, "since "+job.CreationTimestamp.UTC().Format(time.RFC3339), job.Name, "1h0m0s")
	// New pod settings recreate a Job whose pod was denied, but never one that runs.
	cl.Spec.Annotations, job.Status.Active = cephv1.AnnotationsSpec{"all": {"owner": "me"}}, 1
	expectState(nodeBusy, "scanning devices")
	job.Status.Active = 0
	planNode(cl, observed, node, &plan)
	if len(plan.Delete) != 1 {
		t.Errorf("plan = %s; want the Job without a pod to be deleted", plan)
	}
	cl.Spec.Annotations = nil
	observed.Pods = map[string][]corev1.Pod{"n1": {{
		Name: "x", OwnerReferences: []metav1.OwnerReference{{UID: job.UID}},
		Status: corev1.PodStatus{Conditions: []corev1.PodCondition{
			{Type: corev1.PodScheduled, Status: corev1.ConditionFalse, Reason: corev1.PodReasonUnschedulable, Message: "none"},
		}},
	}}}
	expectState(nodeBroken, "pod x is unschedulable: none")
	// When the request changes, a Job that never started is deleted immediately.
	job.Labels[names.RequestLabel] = "old"
	plan = kit.Plan{}
	if state, _ := planNode(cl, observed, node, &plan); state != nodeBusy || len(plan.Delete) != 1 {
		t.Errorf("state = %v, plan = %s; want a busy node whose Job is deleted", state, plan)
	}
}

// A device in the spec that does not exist is reported with its field path.
func TestMissingDevice(t *testing.T) {
	cl := &cephv1.CephCluster{Namespace: "ns", Name: "c"}
	cl.Spec.Storage.Nodes = []cephv1.Node{{Name: "n1", Devices: []cephv1.Device{{Name: "/dev/nowhere"}}}}
	node := selection.Node{Name: "n1", Host: "n1"}
	observed := Observed{Cluster: podspec.Cluster{Namespace: "ns", FSID: "f", CephImage: "i"}, Jobs: map[string]*batchv1.Job{}, Reports: map[string]Report{}}
	var plan kit.Plan
	planNode(cl, observed, node, &plan)
	if len(plan.Create) != 1 {
		t.Fatalf("plan = %s; want one new Job", plan)
	}
	observed.Reports["n1"] = ReadReport(&corev1.ConfigMap{
		Labels: map[string]string{names.RequestLabel: plan.Create[0].GetLabels()[names.RequestLabel]},
		Data:   map[string]string{"status": `{"status":"completed"}`, "problems": "[]", "devices": `[{"path":"/dev/sdb","reason":"NotSelected"},{"path":"/dev/nowhere","reason":"NoSuchDevice"}]`},
	})
	plan = kit.Plan{}
	state, why := planNode(cl, observed, node, &plan)
	if state != nodeMissingDevices || !strings.Contains(why.String(), "spec.storage.nodes[0].devices: the node has no device /dev/nowhere") {
		t.Errorf("state = %v (%q), want nodeMissingDevices with the field and the device", state, why)
	}
}

// A machine reinstalled under the same name is rescanned. No Job is created while a node cannot
// accept pods.
func TestReinstalledNodeIsRescanned(t *testing.T) {
	cl := &cephv1.CephCluster{Namespace: "ns", Name: "c"}
	cl.Spec.Storage.UseAllNodes = true
	observed := Observed{Cluster: podspec.Cluster{Namespace: "ns", FSID: "f", CephImage: "i"}, Jobs: map[string]*batchv1.Job{}, Reports: map[string]Report{}}
	reconcile := func(machine string, cordoned bool) (nodeState, []kit.Object) {
		t.Helper()
		n := corev1.Node{Name: "n1", Labels: map[string]string{corev1.LabelHostname: "n1"}, Spec: corev1.NodeSpec{Unschedulable: cordoned}}
		n.Status.NodeInfo.MachineID = machine
		observed.Resolved = selection.Resolve(&cl.Spec, []corev1.Node{n}, corev1.LabelHostname)
		var p kit.Plan
		state, _ := planNode(cl, observed, observed.Resolved.Nodes[0], &p)
		return state, p.Create
	}
	_, jobs := reconcile("a", false)
	if len(jobs) != 1 {
		t.Fatalf("created %v, want one Job", jobs)
	}

	// Machine a has been scanned. Machine b is the same node after a reinstallation.
	observed.Reports["n1"] = Report{Request: jobs[0].GetLabels()[names.RequestLabel], State: "completed"}
	for _, c := range []struct {
		machine  string
		cordoned bool
		want     nodeState
		wantJobs int
	}{
		{machine: "a", want: nodeDone, wantJobs: 0},
		{machine: "a", cordoned: true, want: nodeDone, wantJobs: 0},
		{machine: "b", cordoned: true, want: nodeUnavailable, wantJobs: 0},
		{machine: "b", want: nodeBusy, wantJobs: 1},
	} {
		if state, jobs := reconcile(c.machine, c.cordoned); state != c.want || len(jobs) != c.wantJobs {
			t.Errorf("machine %s, cordoned %t: state %v and %d Jobs, want %v and %d", c.machine, c.cordoned, state, len(jobs), c.want, c.wantJobs)
		}
	}
	job, ok := jobs[0].(*batchv1.Job)
	if !ok {
		t.Fatal("no Job")
	}
	observed.Reports, observed.Jobs["n1"] = map[string]Report{}, job
	if state, _ := reconcile("a", true); state != nodeUnavailable {
		t.Errorf("its Job has not ended, and the node is cordoned: %v", state)
	}
}

// DeviceMissing is used only when no other work remains: a node that is still scanning or has
// failed may yet get an OSD.
func TestDeviceMissingReason(t *testing.T) {
	for _, c := range []struct {
		name       string
		results    outcome
		wantReason string
		wantParts  []string
	}{
		{
			name:       "missing alone",
			results:    outcome{nodeMissingDevices: onNode("n1", "no /dev/x")},
			wantReason: spec.ReasonDeviceMissing,
			wantParts:  []string{"n1: no /dev/x"},
		},
		{
			name:       "another node is busy",
			results:    outcome{nodeMissingDevices: onNode("n1", "no /dev/x"), nodeBusy: onNode("n2", "looking")},
			wantReason: "StorageProblem",
			wantParts:  []string{"n1: no /dev/x", "n2: looking"},
		},
		{
			name:       "another node has failed",
			results:    outcome{nodeMissingDevices: onNode("n1", "no /dev/x"), nodeBroken: onNode("n2", "mkfs")},
			wantReason: "StorageProblem",
			wantParts:  []string{"n1: no /dev/x", "n2: mkfs"},
		},
		{
			name:       "another node's disk is replaced",
			results:    outcome{nodeMissingDevices: onNode("n1", "no /dev/x"), nodeReplacing: onNode("n2", "osd.3")},
			wantReason: "StorageProblem",
			wantParts:  []string{"n1: no /dev/x", "n2: osd.3"},
		},
		{
			name:       "a node is away",
			results:    outcome{nodeUnavailable: onNode("n3", "cordoned")},
			wantReason: spec.ReasonNodeUnavailable,
			wantParts:  []string{"n3: cordoned"},
		},
		{
			name:       "a node is away, and a device missing",
			results:    outcome{nodeUnavailable: onNode("n3", "cordoned"), nodeMissingDevices: onNode("n1", "no /dev/x")},
			wantReason: spec.ReasonDeviceMissing,
			wantParts:  []string{"n1: no /dev/x", "n3: cordoned"},
		},
		{
			name:       "a node is away, and another busy",
			results:    outcome{nodeUnavailable: onNode("n3", "cordoned"), nodeBusy: onNode("n2", "looking")},
			wantReason: "StorageProblem",
			wantParts:  []string{"n3: cordoned", "n2: looking"},
		},
		{name: "busy alone", results: outcome{nodeBusy: onNode("n2", "looking")}, wantReason: "PreparingDisks", wantParts: []string{"n2"}},
	} {
		var p kit.Plan
		summarize(Observed{}, c.results, &p)
		if p.Wait == nil || p.Wait.Reason != c.wantReason {
			t.Errorf("%s: wait = %+v, want the reason %s", c.name, p.Wait, c.wantReason)
			continue
		}
		for _, s := range c.wantParts {
			if !strings.Contains(p.Wait.String(), s) {
				t.Errorf("%s: %q does not contain %q", c.name, p.Wait.String(), s)
			}
		}
	}
}

// A Job that waits for its node must not wipe disks after the user has changed their mind.
func TestWithdrawnWipe(t *testing.T) {
	for change, wantDeleted := range map[string]int{"none": 0, "hotplug": 0, "turned off": 1, "deselected": 1, "already wiped": 0} {
		cl, node, plan := &cephv1.CephCluster{}, selection.Node{Name: "n1", Host: "n1"}, kit.Plan{}
		node.Selection.UseAll = true
		observed := Observed{WipeableFSIDs: []string{"old"}, Reports: map[string]Report{"n1": {Foreign: []string{"old"}}}}
		planNode(cl, observed, node, &plan)
		job := plan.Create[0].(*batchv1.Job)
		job.Status.Active = 1
		observed.Jobs, observed.Resolved.Waiting = map[string]*batchv1.Job{"n1": job}, map[string]string{"n1": "it is cordoned"}
		switch change {
		case "hotplug":
			observed.DeviceHashes = map[string]string{"n1": "changed"}
		case "turned off":
			observed.WipeableFSIDs = nil
		case "deselected":
			node.Selection.UseAll = false
		case "already wiped":
			observed.Reports["n1"] = Report{Request: job.Labels[names.RequestLabel]}
		}
		planNode(cl, observed, node, &plan)
		if len(plan.Delete) != wantDeleted {
			t.Errorf("change %q: plan = %s; want %d deletions", change, plan, wantDeleted)
		}
	}
}

// A pod that has read a stalled disk reports it and then cannot end.
func TestJobThatLingersNamesTheDisk(t *testing.T) {
	cl, observed := &cephv1.CephCluster{}, Observed{HasBootstrapKey: true}
	observed.Resolved.Nodes = []selection.Node{{Name: "n1", Host: "n1", Index: -1}}
	job := Plan(cl, observed).Create[0].(*batchv1.Job)
	job.Status.Active, observed.Jobs = 1, map[string]*batchv1.Job{"n1": job}
	const stalled = "sdc (serial S3): reading /dev/sdc: no answer within 10s"
	hash := job.Labels[names.RequestLabel]
	for _, c := range []struct {
		report    Report
		wantNamed bool
	}{
		{report: Report{State: "completed", Request: hash, Problems: []string{stalled}}, wantNamed: true},
		{report: Report{State: "failed", Request: hash, Message: stalled}, wantNamed: true},
		{report: Report{State: "failed", Request: "earlier", Message: stalled}, wantNamed: false},
		{report: Report{State: "completed", Request: hash}, wantNamed: false},
	} {
		observed.Reports = map[string]Report{"n1": c.report}
		message := Plan(cl, observed).Wait.String()
		if strings.Contains(message, stalled) != c.wantNamed || strings.Contains(message, spec.StalledRemedy.String()) != c.wantNamed {
			t.Errorf("report %+v: message = %q, want it to name the disk and the remedy: %t", c.report, message, c.wantNamed)
		}
	}
}

// A scan that uses only named devices need not know the PersistentVolumes, unless it also looks for a replacement disk.
func TestVolumesAreReadForAReplacement(t *testing.T) {
	var observed Observed
	observed.Resolved.Nodes = []selection.Node{{Name: "n1", Selection: wire.Selection{Named: []wire.Named{{Ref: "sdb"}}}}}
	if due := Due(&cephv1.CephCluster{}, observed); len(due) > 0 {
		t.Errorf("only named devices are used, but volumes are read for %v", due)
	}
	observed.Slots = map[string][]wire.Pending{"n1": {{OSD: 1}}}
	if len(Due(&cephv1.CephCluster{}, observed)) != 1 {
		t.Error("the search for a replacement does not learn of the volumes")
	}
}

func TestSameMessageIsListedOnce(t *testing.T) {
	invalid := cephv1.Problem{Message: "spec.storage: invalid"}
	problems := slices.Concat([]cephv1.Problem{invalid, invalid}, onNode("n1", "no /dev/x"), onNode("n2", "mkfs"), onNode("n3", "no /dev/x"))
	want := "spec.storage: invalid; also: node/n1, node/n3: no /dev/x; also: node/n2: mkfs"
	if got := kit.Describe(merged(problems)...); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

// A failed Job is deleted before its retry is due only if its settings have changed. A Job that has done its work is deleted
// if a sidecar keeps its pod running.
func TestJobThatHasReportedIsReplaced(t *testing.T) {
	for change, want := range map[string]int{"nothing": 0, "resources": 1, "image": 1, "a sidecar": 1} {
		cl := &cephv1.CephCluster{}
		node := selection.Node{Name: "n1", Host: "n1"}
		observed := Observed{Now: time.Unix(1790000000, 0), Cluster: podspec.Cluster{CephImage: "i"}}
		var plan kit.Plan
		planNode(cl, observed, node, &plan)
		job := plan.Create[0].(*batchv1.Job)
		now := metav1.NewTime(observed.Now)
		job.Status.Conditions = []batchv1.JobCondition{{Type: batchv1.JobFailed, Status: corev1.ConditionTrue, LastTransitionTime: now}}
		report := Report{Request: job.Labels[names.RequestLabel], State: "failed"}
		switch change {
		case "resources":
			cl.Spec.Resources = cephv1.ResourceSpec{"prepareosd": {Limits: corev1.ResourceList{corev1.ResourceMemory: {}}}}
		case "image":
			observed.Cluster.CephImage = "other"
		case "a sidecar":
			job.Status.Conditions = nil
			report.State = "completed"
			done := corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{FinishedAt: now}}
			observed.Pods = map[string][]corev1.Pod{"n1": {{
				OwnerReferences: []metav1.OwnerReference{{UID: job.UID}},
				Status:          corev1.PodStatus{ContainerStatuses: []corev1.ContainerStatus{{Name: "proxy"}, {Name: "provision", State: done}}},
			}}}
		}
		observed.Jobs = map[string]*batchv1.Job{"n1": job}
		observed.Reports = map[string]Report{"n1": report}
		if _, why := planNode(cl, observed, node, &plan); len(plan.Delete) != want {
			t.Errorf("%s: %d Jobs are deleted (%s), want %d", change, len(plan.Delete), why, want)
		}
	}
}

func onNode(node, message string) []cephv1.Problem {
	return []cephv1.Problem{{Subject: "node/" + node, Message: message}}
}
