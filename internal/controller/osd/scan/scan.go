// Package scan decides which nodes need a prepare Job, which scans their devices and creates OSDs.
// It is the pure planner of the provisioning controller.
//
// The operator gives each Job a request, and the Job writes a report that carries the request's hash. A node is scanned
// whenever its report does not have the hash of the current request. "Node" means a Node's name, and "host" its
// kubernetes.io/hostname label. A slot is the ID of an OSD that waits for a replacement disk.
package scan

import (
	"cmp"
	"maps"
	"slices"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/ceph/auth"
	"github.com/castellan-storage/castellan/internal/cluster/cephx"
	"github.com/castellan-storage/castellan/internal/kit"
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

	// HasBootstrapKey is true if the Secret exists with which prepare Jobs register OSDs. If it is false, Users holds the
	// bootstrap user, provided that Ceph has it.
	HasBootstrapKey bool
	Users           []auth.Entity
	// Unreachable is why a query to Ceph has failed, or "".
	Unreachable string

	// Resolved holds the nodes that spec.storage selects, and the problems of the spec.
	Resolved selection.Result
	// Sets is the input for OSDs on PVCs.
	Sets deviceset.Observed
	// Jobs, their Pods and Reports are keyed by node name.
	Jobs    map[string]*batchv1.Job
	Pods    map[string][]corev1.Pod
	Reports map[string]Report
	// Volumes holds the PersistentVolumes on the nodes that Due returns, by node. A scan must not take their devices.
	Volumes map[string][]wire.PersistentVolume
	// Leftovers are the reports and Jobs of removed nodes.
	Leftovers []kit.Object
	// WipeableFSIDs lists the fsids of other clusters whose disks are to be wiped, from a live read.
	WipeableFSIDs []string
	// WipeProblem is why that read has failed, or nil.
	WipeProblem *cephv1.Problem
	// DeviceHashes maps each node to a hash of the discovery daemon's latest device list.
	DeviceHashes map[string]string
	// Restarts holds the creation time of the operator's pod for each node that it is to scan (see Restarts).
	Restarts map[string]int64

	// Slots lists the OSDs that wait for a replacement disk, by node.
	Slots map[string][]wire.Pending
	// Triggers holds the replacement events that cause a rescan, by node.
	Triggers map[string]Triggers
	// Preparing is the set of hosts that are preparing a replacement disk.
	Preparing map[string]bool
	// Occupants lists the OSDs that wait for no disk, by node. It covers only the nodes that Starting returns.
	Occupants map[string][]wire.Occupant
	// Unscanned explains, by node name, why the spec leaves out a node on which a replacement waits for a disk.
	Unscanned map[string]string
	// DiskWriters names the Job or pod that is using a host's disks.
	DiskWriters map[string]string
	// OSDHosts is the set of hosts with OSD Deployments.
	OSDHosts map[string]bool
	// UnknownSlots has a message for each host with an OSD that has lost its disk in a replacement, but is missing from Slots.
	// Such a host is not scanned.
	UnknownSlots map[string]string
	// Unlabelled is the set of hosts with an OSD Deployment whose names.FailureDomainLabel is not the host. A label selector
	// would miss that Deployment.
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

	// Plan each node, and sort its problem into a group. While a disk is being replaced, the node's problems count as part
	// of the replacement, and not as a provisioning failure.
	results := outcome{}
	for _, node := range observed.Resolved.Nodes {
		state, problem := planNode(cl, observed, node, &plan)
		problem.Subject = "node/" + node.Name
		replacing := osdsBeingReplaced(observed, node)
		switch {
		case state == nodeDone:
			continue
		case state == nodeBusy && replacing != "":
			plan.Next = cmp.Or(plan.Next, 30*time.Second)
			continue // the replacement's condition reports the blocker
		case replacing != "":
			state = nodeReplacing
			problem.Message = "while scanning for the new disk of " + replacing + ": " + problem.Message
		case state == nodeUnavailable:
			problem.Message = "device scan postponed until the node accepts pods: " + problem.Message
		}
		results.add(state, problem)
	}

	for _, name := range slices.Sorted(maps.Keys(observed.Unscanned)) {
		osds := osdsBeingReplaced(observed, selection.Node{Name: name})
		results.add(nodeBroken, cephv1.Problem{
			Subject: "node/" + name, Message: "it is not scanned for the new disk of " + osds + " as long as " + observed.Unscanned[name],
		})
	}
	for _, problem := range observed.Resolved.Problems {
		results.add(nodeBroken, cephv1.Problem{
			Message: problem.String(), Remedy: advice.Do("correct this field of the CephCluster, or the node that it selects"),
		})
	}
	if observed.WipeProblem != nil {
		results.add(nodeBroken, *observed.WipeProblem)
	}

	// Add the OSDs on PVCs. Their actions are independent of those of the nodes.
	sets := deviceset.Plan(cl, observed.Sets)
	if len(plan.Do) > 0 && len(sets.Do) > 0 {
		plan.Do = []kit.Action{kit.Each(append(plan.Do, sets.Do...))}
		sets.Do = nil // they are in kit.Each now, so a node that has to wait delays no PVC
	}
	plan = kit.Join(plan, sets.Plan)

	results.add(nodeBusy, sets.Busy...)
	results.add(nodeBroken, sets.Broken...)
	results.add(nodeMissingDevices, sets.Pending...)
	summarize(observed, results, &plan)
	return plan
}
