package scan

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	"k8s.io/utils/ptr"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kit/jobs"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/reports"
	"github.com/castellan-storage/castellan/internal/osd/selection"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

// nodeState is how far the provisioning of a node has come.
type nodeState int

const (
	nodeDone nodeState = iota
	nodeBusy
	nodeBroken
	// nodeMissingDevices means that the node is provisioned, except for devices in the spec that do not exist.
	nodeMissingDevices
	// nodeUnavailable means that the node needs a device scan but cannot accept pods.
	nodeUnavailable
	// nodeReplacing takes the place of nodeBroken, nodeMissingDevices and nodeUnavailable while a disk of the node is being replaced.
	nodeReplacing
)

// planNode adds to plan the creation or deletion of a node's prepare Job, if one is due. It returns the node's state and, unless
// it is done, what it waits for.
func planNode(cl *cephv1.CephCluster, observed Observed, node selection.Node, plan *kit.Plan) (nodeState, cephv1.Problem) {
	request, hash := requestFor(cl, observed, node)
	report := observed.Reports[node.Name]
	job := observed.Jobs[node.Name]
	completed := report.completes(hash)
	failed := report.Request == hash && report.State == "failed"
	_, succeeded, _ := kube.JobEnd(job)
	running := kube.JobUnfinished(job)

	// The order of the cases matters: after this switch, the node has a Job.
	switch {
	case completed && !running:
		return evaluateCompletedScan(cl, observed, node, request)
	case !running && observed.Preparing[node.Host]:
		return busy("a new disk of an OSD is being prepared")
	case job == nil:
		return startPrepareJob(cl, observed, node, request, plan)
	case running && report.Request != job.Labels[names.RequestLabel] && wipeWithdrawn(job, request):
		// The Job has not reported yet, so deleting it interrupts no OSD creation: a Job wipes before its
		// first report, and creates OSDs only after it.
		plan.Delete = append(plan.Delete, jobs.Ref(job))
		return busy("its prepare Job is being deleted because the disks to wipe have changed")
	}

	// A Job that has succeeded without a report is repeated as soon as a stale cache is ruled out: someone has deleted the report.
	retry := retryAfter
	if succeeded && report.State == "" {
		retry = reportDelay
		plan.Next = reportDelay
	}

	run := jobs.Evaluate(job.Name, job, observed.Pods[node.Name], observed.Now, jobs.Policy{
		Retry: retry, NoResult: true, OtherRequest: job.Labels[names.RequestLabel] != hash,
		OtherSettings: spec.PrepareUser(&cl.Spec).ChangedSince(observed.Cluster, job),
	})

	switch {
	case run.Delete != nil:
		plan.Delete = append(plan.Delete, run.Delete)
		return busy("its earlier prepare Job is being deleted")
	case run.Sidecar != "" && completed:
		plan.Delete = append(plan.Delete, jobs.Ref(job))
		return busy("its prepare Job is done, and is being deleted to stop container " + run.Sidecar)
	case run.State == jobs.Failed:
		showDevices := advice.Do("see why each device was used or skipped").Plugin(cl.Namespace, "status --devices")
		return nodeBroken, cephv1.Problem{Message: describeFailedJob(report, job, completed || failed), Remedy: showDevices}
	case observed.Resolved.Waiting[node.Name] != "":
		return nodeUnavailable, unavailableNode(observed, node)
	case run.Stuck:
		return nodeBroken, *run.Problem
	case report.Lingering(job) != "":
		return nodeBusy, cephv1.Problem{Message: report.Lingering(job), Remedy: spec.StalledRemedy}
	}
	return busy(describeRunningJob(job, hash, observed.Now))
}

// evaluateCompletedScan evaluates the report of a scan that has answered the current request.
func evaluateCompletedScan(cl *cephv1.CephCluster, observed Observed, node selection.Node, request wire.Provision) (nodeState, cephv1.Problem) {
	report := observed.Reports[node.Name]
	if node.Refused != "" && report.Unselected {
		return nodeBroken, cephv1.Problem{Message: "no OSD is created: " + node.Refused}
	}

	if slices.ContainsFunc(report.Unused, func(d wire.Device) bool { return d.Reason == wire.SpecInDoubt }) {
		return nodeBroken, cephv1.Problem{Message: "no further OSD is created: " + node.Selection.Doubt}
	}

	if devices := withoutPulledDisks(report.Missing, observed.Slots[node.Name]); len(devices) > 0 {
		field := "spec.storage.devices"
		if node.Index >= 0 && len(cl.Spec.Storage.Nodes[node.Index].Devices) > 0 {
			field = fmt.Sprintf("spec.storage.nodes[%d].devices", node.Index)
		}
		return nodeMissingDevices, cephv1.Problem{
			Message: field + ": the node has no device " + strings.Join(devices, ", "), Remedy: missingDeviceRemedy(cl, report),
		}
	}

	// The scan is complete and its report still lists the other cluster's disks, so the wipe has not happened.
	if len(request.Wipe) > 0 {
		// The wipe is not retried, because a retry could catch the OSDs of a running cluster while they restart.
		return nodeBroken, cephv1.Problem{
			Message: "spec.cleanupPolicy.wipeDevicesFromOtherClusters: " + strings.Join(report.Problems, "; "),
			Remedy:  advice.Do("deselect the disks").Otherwise(Rescan(cl)),
		}
	}
	return nodeDone, cephv1.Problem{}
}

// missingDeviceRemedy returns the remedy for a device that the spec names and the node lacks. A disk that holds an OSD, and that the
// spec does not name, may have replaced that device.
func missingDeviceRemedy(cl *cephv1.CephCluster, report Report) advice.Remedy {
	const examples = 8
	if successors := report.UnnamedOSDs; len(successors) > 0 {
		return advice.Do("if the disk was replaced, put the new one into the entry, which is %s; otherwise correct or remove the entry",
			advice.List(successors[:min(len(successors), examples)], " or "))
	}
	return advice.Do("correct or remove the entry, or attach the device").And(Rescan(cl))
}

// busy returns the result of planNode for a node whose provisioning is in progress.
func busy(message string) (nodeState, cephv1.Problem) {
	return nodeBusy, cephv1.Problem{Message: message}
}

// unavailableNode returns the problem of a node that accepts no pods.
func unavailableNode(observed Observed, node selection.Node) cephv1.Problem {
	return cephv1.Problem{
		Message: observed.Resolved.Waiting[node.Name],
		Remedy:  advice.Do("uncordon or repair node %s, or deselect it in spec.storage", node.Name),
	}
}

// startPrepareJob creates a node's Job unless something prevents it.
func startPrepareJob(
	cl *cephv1.CephCluster, observed Observed, node selection.Node, request wire.Provision, plan *kit.Plan,
) (nodeState, cephv1.Problem) {
	if observed.Resolved.Waiting[node.Name] != "" {
		return nodeUnavailable, unavailableNode(observed, node)
	}
	if why := observed.UnknownSlots[node.Host]; why != "" {
		plan.Next = 2 * time.Second // poll: destroying an OSD triggers no watch event
		return busy(why)
	}
	if other := observed.DiskWriters[node.Host]; other != "" {
		plan.Next = 2 * time.Second // poll: not all pods that write to disks are watched
		return busy(other + " is using its disks")
	}

	user := spec.PrepareUser(&cl.Spec)
	job := spec.Job(observed.Cluster, spec.Prepare{Node: node.Name, Host: node.Host, Request: request, User: user})

	// On a host with OSDs, a slot may have become free since the cache was read. The scan could then turn the replacement
	// disk into a new OSD, so the slots are checked live first.
	if !observed.OSDHosts[node.Host] {
		plan.Create = append(plan.Create, job)
		return busy("its prepare Job is starting")
	}
	check := AllSlotsKnown{Host: node.Host, Known: IDs(request.Pending), Unlabelled: observed.Unlabelled[node.Host]}
	plan.Do = append(plan.Do, kit.Confirmed{Check: check, Then: kit.Create{Object: job}})
	return busy("its prepare Job is starting")
}

// requestFor returns the request of a node's Job, and the hash whose change causes a new scan.
func requestFor(cl *cephv1.CephCluster, observed Observed, node selection.Node) (wire.Provision, string) {
	request := wire.Provision{
		Namespace: cl.Namespace, Node: node.Name, ConfigMap: spec.StatusMap(node.Name), FSID: observed.Cluster.FSID, MonHost: observed.MonHost,
		Selection: node.Selection, AllowLoop: observed.AllowLoop, Pending: observed.Slots[node.Name], Volumes: observed.Volumes[node.Name],
		Occupants: observed.Occupants[node.Name],
	}
	for _, fsid := range observed.WipeableFSIDs {
		if slices.Contains(observed.Reports[node.Name].Foreign, fsid) {
			request.Wipe = append(request.Wipe, fsid)
		}
	}

	// Everything in rescanKey causes a new scan when it changes, although the request is the same. The disks may have changed if the
	// machine was reinstalled or replaced under the same node name, or if the CephCluster was recreated.
	rescanKey := cl.Annotations[names.RescanAnnotation] + "/" + observed.DeviceHashes[node.Name] + node.Machine + "/" + string(cl.UID)
	var triggers Triggers
	if len(request.Pending) > 0 {
		triggers = observed.Triggers[node.Name]
		rescanKey += triggers.String()
	} else if cl.Spec.Storage.ReplaceSwappedDisks {
		triggers.After = observed.Triggers[node.Name].After
		rescanKey += triggers.After
	}

	restart := max(observed.Restarts[node.Name], lastRestart(observed, node))
	if restart > 0 {
		rescanKey += "/" + strconv.FormatInt(restart, 10)
	}
	if consents := observed.Adoption.Record.Nodes[node.Name].Consents; consents > 0 {
		rescanKey += "/consent " + strconv.Itoa(consents)
	}

	// Of the slots, only the fields that affect the scan are hashed.
	hashed := request
	hashed.Pending = reports.ScanInput(request.Pending)
	hash := spec.RequestHash(hashed, rescanKey)

	// The following fields are not hashed. Adopted changes when the result of a scan is recorded, which must not cause another scan.
	// The Job copies Labels to its report.
	request.Adopted = observed.Adoption.adoptedFor(node)
	request.Labels = map[string]string{
		names.RequestLabel: hash, names.OwnedLabel: "true", names.ClusterLabel: cl.Namespace, "node": names.LabelValue(node.Name),
	}
	if restart > 0 {
		request.Labels[names.AfterRestartLabel] = strconv.FormatInt(restart, 10)
	}
	triggers.label(request)
	return request, hash
}

// describeRunningJob describes a running Job. hash is that of the current request.
func describeRunningJob(job *batchv1.Job, hash string, now time.Time) string {
	begun := job.CreationTimestamp.Time
	switch {
	case job.Labels[names.RequestLabel] != hash:
		return "finishing an earlier request"
	case now.Sub(begun) > slowScanThreshold:
		deadline := time.Duration(ptr.Deref(job.Spec.ActiveDeadlineSeconds, 0)) * time.Second
		return fmt.Sprintf("scanning devices since %s; Job %s times out after %v", begun.UTC().Format(time.RFC3339), job.Name, deadline)
	}
	return "scanning devices"
}

// describeFailedJob describes a failed Job. answered is true if report comes from that Job.
func describeFailedJob(report Report, job *batchv1.Job, answered bool) string {
	why := report.Message
	if !answered || why == "" {
		why = "its prepare Job has failed without a report (Job " + job.Name + ")"
	}
	if len(report.Problems) > 0 {
		why += ": " + strings.Join(report.Problems, "; ")
	}
	return why
}
