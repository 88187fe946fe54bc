// Package scan decides which nodes need a prepare Job, which scans their devices and creates OSDs.
// It is the pure planner of the provisioning controller.
package scan

import (
	"cmp"
	"maps"
	"slices"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph/auth"
	"github.com/castellan-storage/castellan/internal/cluster/cephx"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/deviceset"
	"github.com/castellan-storage/castellan/internal/osd/selection"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/podspec"
)

const (
	// retryAfter is the delay before a failed prepare Job is retried with the same request.
	retryAfter = 10 * time.Minute
	// reportDelay is how long the report of a successful Job may take to reach the cache.
	reportDelay = 5 * time.Second
	// slowScanThreshold is how long a device scan runs before the condition shows its start time.
	slowScanThreshold = 5 * time.Minute
)

// Observed is the input to the provisioning plan.
type Observed struct {
	Now       time.Time
	Cluster   podspec.Cluster
	MonHost   string
	AllowLoop bool
	// HasBootstrapKey is true if the bootstrap key's Secret exists. Otherwise Users holds its Ceph user, or
	// Unreachable why that could not be read.
	HasBootstrapKey bool
	Users           []auth.Entity
	Unreachable     string
	Resolved        selection.Result
	// Sets is the input for OSDs on PVCs.
	Sets deviceset.Observed
	// Jobs, their Pods and Reports are keyed by node name.
	Jobs    map[string]*batchv1.Job
	Pods    map[string][]corev1.Pod
	Reports map[string]Report
	// Volumes holds the result of VolumesOn for the nodes that Due returns.
	Volumes map[string][]wire.PersistentVolume
	// Leftovers are the reports and Jobs of removed nodes.
	Leftovers []kit.Object
	// WipeableFSIDs lists the fsids of other clusters whose disks are to be wiped, from a live read.
	WipeableFSIDs []string
	// DeviceHashes maps each node to a hash of the discovery daemon's latest device list.
	DeviceHashes map[string]string
	// Restarts holds the creation time of the operator's pod for each node that it is to scan (see Restarts).
	Restarts map[string]int64
	// Slots lists the OSDs waiting for a replacement disk, by node. Triggers holds the replacement
	// events that cause a rescan. Preparing is the set of hosts that are preparing a replacement
	// disk.
	Slots     map[string][]wire.Pending
	Triggers  map[string]Triggers
	Preparing map[string]bool
	// Occupants lists the other OSDs of the nodes that Starting returns, by node.
	Occupants map[string][]wire.Occupant
	// Unscanned explains, by node name, why the spec leaves out a node on which a replacement waits for a disk.
	Unscanned map[string]string
	// DiskWriters names the Job or pod that is using a host's disks.
	DiskWriters map[string]string
	// OSDHosts is the set of hosts with OSD Deployments. UnknownSlots maps each host with a vacated
	// but unrecorded slot to a message naming the OSD.
	OSDHosts     map[string]bool
	UnknownSlots map[string]string
	// Unlabelled is the set of hosts with an OSD Deployment that names.FailureDomainLabel does not select.
	Unlabelled map[string]bool
	// Adoption is the zero value unless the cluster was adopted.
	Adoption Adoption
}

// Plan returns the Jobs to create and delete, and a wait that summarizes the unfinished nodes.
func Plan(cl *cephv1.CephCluster, observed Observed) kit.Plan {
	if observed.Unreachable != "" {
		return kit.Plan{Wait: &kit.Wait{Reason: "MonsNotReady", Message: "OSDs wait for the mons: " + observed.Unreachable, For: time.Second}}
	}

	plan := kit.Plan{Delete: slices.Clone(observed.Leftovers)}
	if !observed.HasBootstrapKey {
		plan.Apply, plan.Do = cephx.Plan(observed.Cluster, observed.Users, []cephx.User{spec.Bootstrap()})
		return plan
	}

	results := outcome{nodeOf: map[string]string{}}
	for _, node := range observed.Resolved.Nodes {
		state, why, err := planNode(cl, observed, node, &plan)
		if err != nil {
			plan.Err = err
			return plan
		}

		results.remedy = cmp.Or(results.remedy, cephv1.HintOf(why))
		replacing := osdsBeingReplaced(observed, node)
		hasProblem := state == nodeBroken || state == nodeMissingDevices || state == nodeUnavailable
		switch {
		case state == nodeBusy && replacing != "":
			plan.Next = cmp.Or(plan.Next, 30*time.Second) // the replacement's condition reports the blocker
		case state == nodeBusy:
			results.add(&results.busy, node.Name, why)
		case hasProblem && replacing != "":
			results.add(&results.swaps, node.Name, "while scanning for the new disk of "+replacing+": "+why)
		case state == nodeBroken:
			results.add(&results.broken, node.Name, why)
			if _, succeeded, ended := kube.JobEnd(observed.Jobs[node.Name]); ended && !succeeded {
				results.scanFailed = true
			}
		case state == nodeMissingDevices:
			results.add(&results.missingDevices, node.Name, why)
			results.lacksDevice = true
			results.successors = append(results.successors, observed.Reports[node.Name].UnnamedOSDs...)
		case state == nodeUnavailable:
			results.add(&results.unavailable, node.Name, "device scan postponed until the node accepts pods: "+why)
		}
	}

	for _, name := range slices.Sorted(maps.Keys(observed.Unscanned)) {
		osds := osdsBeingReplaced(observed, selection.Node{Name: name})
		results.add(&results.broken, name, "it is not scanned for the new disk of "+osds+" as long as "+observed.Unscanned[name])
	}
	for _, problem := range observed.Resolved.Problems {
		results.broken = append(results.broken, problem.Field+": "+problem.Message)
		results.remedy = cmp.Or(cephv1.HintOf(problem.Message), results.remedy)
	}

	sets := deviceset.Plan(cl, observed.Sets)
	if len(plan.Do) > 0 && len(sets.Do) > 0 {
		plan.Do = []kit.Action{kit.Each(append(plan.Do, sets.Do...))}
		sets.Do = nil // a node that has to wait delays no PVC
	}
	plan = kit.Join(plan, sets.Plan)

	results.remedy = cmp.Or(results.remedy, sets.Remedy)
	results.busy = append(results.busy, sets.Busy...)
	results.broken = append(results.broken, sets.Broken...)
	results.missingDevices = append(results.missingDevices, sets.Pending...)
	summarize(cl, observed, results, &plan)
	return plan
}
