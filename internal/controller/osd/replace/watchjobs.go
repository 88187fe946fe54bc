package replace

import (
	"maps"
	"slices"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/utils/ptr"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/view"
	"github.com/castellan-storage/castellan/internal/controller/osd/scan"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kit/jobs"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/reports"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

// This file runs the watch Jobs. A watch Job sleeps on a node until the node's disks differ from its last report, and then ends.
// That triggers a device scan, which finds the new disk.

// rescanRefusedAfter is how often a node is scanned while a disk that may be the new one cannot be written.
const rescanRefusedAfter = 10 * time.Minute

// hostsAwaitingSwap returns the hostname labels of the nodes on which a swap would start a replacement. No pod watches
// a node while all its OSDs run.
func hostsAwaitingSwap(cl *cephv1.CephCluster, deployments []appsv1.Deployment) sets.Set[string] {
	hosts := sets.New[string]()
	if !cl.Spec.Storage.ReplaceSwappedDisks {
		return hosts
	}
	for i := range deployments {
		deployment := &deployments[i]
		failed := ptr.Deref(deployment.Spec.Replicas, 1) > 0 && deployment.Status.ReadyReplicas == 0
		if failed && deployment.Labels[names.PVCLabel] == "" && !view.Involved(deployment) && !kube.Skipped(deployment) {
			hosts.Insert(spec.HostOf(deployment))
		}
	}
	return hosts
}

// canWatch reports whether a node could be scanned after a change, and has reported disks to compare with. report may be nil.
func canWatch(node *corev1.Node, report *corev1.ConfigMap) bool {
	return kube.NodeReady(node) && !node.Spec.Unschedulable && report != nil && scan.ReadReport(report).HasDevices
}

// planWatchJobs keeps one watch Job on each node that waits for a disk or a swap, and has been scanned for its
// pending replacements. A finished watch triggers a device scan, after which it is deleted and a
// new one starts.
func planWatchJobs(cl *cephv1.CephCluster, observed OverviewState) kit.Plan {
	var result kit.Plan
	desired := map[string]bool{}

	for _, node := range sets.List(sets.KeySet(observed.Pending).Insert(observed.SwapNodes...)) {
		name := spec.WatchName(node)
		hash := reports.PendingHash(observed.Pending[node])
		job := observed.Watches[name]
		report := observed.Reports[spec.StatusMap(node)]

		// A watch compares the disks with the node's report, so the node must have been scanned for these replacements first.
		if report == nil || report.Labels[names.PendingReplacementsLabel] != hash || observed.Hosts[node] == "" {
			continue
		}

		// A watch that has ended is kept until the scan that it triggers has reported, so that the change is not missed.
		if job != nil {
			_, _, ended := kube.JobEnd(job)
			current := job.Labels[names.PendingReplacementsLabel] == hash
			rescanned := ended && report.Labels[names.AfterWatchLabel] == string(job.UID)
			desired[name] = current && !rescanned
			continue
		}

		// Another Job is about to report a newer list of devices.
		if observed.BusyHosts[observed.Hosts[node]] {
			continue
		}
		job, err := buildWatchJob(cl, observed, node, report)
		if err != nil {
			result.Err = err
			return result
		}
		desired[name] = true
		result.Create = append(result.Create, job)
	}

	for _, name := range slices.Sorted(maps.Keys(observed.Watches)) {
		if job := observed.Watches[name]; !desired[name] && job.DeletionTimestamp == nil {
			result.Delete = append(result.Delete, jobs.Ref(job))
		}
	}
	return result
}

// buildWatchJob builds the Job that waits until the disks of a node differ from those in its report.
func buildWatchJob(cl *cephv1.CephCluster, observed OverviewState, node string, report *corev1.ConfigMap) (*batchv1.Job, error) {
	devices, err := reports.Devices(report)
	if err != nil {
		return nil, err
	}

	req := wire.Watch{Namespace: cl.Namespace, Node: node, ConfigMap: report.Name, FSID: observed.Cluster.FSID, Pending: observed.Pending[node]}
	req.Known = wire.Known(devices)

	// The node has refused a disk that it cannot write to. The watch would not notice that disk being unlocked or unmounted, or its
	// PersistentVolume being deleted, so it gets a timeout.
	if found, _ := reports.Swaps(report); found.Refused { // An unreadable report is ignored here; see observe.findNewDisk.
		req.TimeoutSeconds = int(rescanRefusedAfter.Seconds())
	}

	user := spec.PrepareUser(&cl.Spec)
	// The pod can sleep for days, so it reserves little. It keeps the user's limits, which a quota may require.
	user.Resources.Requests = corev1.ResourceList{corev1.ResourceCPU: resource.MustParse("1m"), corev1.ResourceMemory: resource.MustParse("16Mi")}

	job := spec.NodeJobOf(observed.Cluster, spec.NodeJob{
		Name: spec.WatchName(node), App: spec.WatchApp, Host: observed.Hosts[node], Command: "watch", Request: req, User: user, Retries: 6,
	})

	// The Job has no deadline, and with the restart policy Never, a reboot could leave its pod pending for good. See
	// diagnose.LostSandbox.
	job.Spec.Template.Spec.RestartPolicy = corev1.RestartPolicyOnFailure
	job.Labels[names.PendingReplacementsLabel] = reports.PendingHash(req.Pending)
	return job, nil
}
