package scan

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

// outcome groups the messages of unfinished nodes by state.
type outcome struct {
	// These four groups correspond to the values of nodeState.
	busy, broken, missingDevices, unavailable []string
	// replacing has the problems of nodes on which a disk is being replaced.
	replacing []string
	// nodeOf has the node that each message is about. The messages of PVCs have none.
	nodeOf map[string]string
	// lacksDevice means that a node lacks a device that the spec names, and scanFailed that a node's prepare Job has failed.
	lacksDevice, scanFailed bool
	// successors has the by-id links of disks that may have replaced a missing device: they are on the same node and hold an OSD,
	// but the spec does not name them.
	successors []string
	// remedy is the remedy of one of the messages, such as for a Job that does not run, or "".
	remedy string
}

// hint returns one remedy for all nodes, or "". The messages of other problems come with their own.
func (o outcome) hint(cl *cephv1.CephCluster) string {
	switch {
	case o.scanFailed:
		return "run kubectl castellan -n " + cl.Namespace + " status --devices to see why each device was used or skipped"
	case len(o.successors) > 0:
		const examples = 8
		return string(advice.Format("if the disk was replaced, put the new one into the entry, which is %s; otherwise correct or remove the entry",
			advice.List(o.successors[:min(len(o.successors), examples)], " or ")))
	case o.lacksDevice:
		return fmt.Sprintf("correct or remove the entry, or attach the device and run: kubectl -n %s annotate --overwrite cephcluster %s %s=$(date +%%s)",
			cl.Namespace, cl.Name, names.RescanAnnotation)
	case len(o.unavailable) > 0:
		return "uncordon or repair node " + o.nodeOf[o.unavailable[0]] + ", or deselect it in spec.storage"
	}
	return ""
}

// add adds a node's message to one of the groups.
func (o outcome) add(group *[]string, node, why string) {
	message := node + ": " + why
	*group = append(*group, message)
	o.nodeOf[message] = node
}

// complete returns wait with the first few messages, the node of the first as its object, and o.remedy if it has no hint.
func (o outcome) complete(wait kit.Wait, messages []string) *kit.Wait {
	wait.Message = o.join(messages)
	wait.Object = o.nodeOf[messages[0]]
	wait.Hint = cmp.Or(wait.Hint, o.remedy)
	return &wait
}

// join lists the first few distinct messages, each with the nodes that it is about.
func (o outcome) join(messages []string) string {
	var texts []string
	nodes := map[string][]string{}
	for _, message := range messages {
		node := o.nodeOf[message]
		text := strings.TrimPrefix(message, node+": ")
		if _, seen := nodes[text]; !seen {
			texts = append(texts, text)
			nodes[text] = nil
		}
		if node != "" {
			nodes[text] = append(nodes[text], node)
		}
	}

	for i, text := range texts {
		texts[i] = strings.TrimPrefix(kit.Few(nodes[text])+": "+text, ": ")
	}
	return kit.FewOf(texts, "; ")
}

// summarize sets the plan's wait from the state of all nodes. If only named devices or nodes are
// missing, it uses spec.ReasonDeviceMissing or spec.ReasonNodeUnavailable, which signal that everything
// else has been provisioned.
func summarize(cl *cephv1.CephCluster, observed Observed, results outcome, plan *kit.Plan) {
	hint := results.hint(cl)
	nothingRuns := len(results.busy) == 0
	missing := slices.Sorted(slices.Values(slices.Concat(results.missingDevices, results.unavailable)))
	inProgress := len(results.busy) > 0 || len(results.replacing) > 0

	// The order of the cases matters: the two reasons for missing devices and nodes apply only if nothing is broken or in progress.
	switch {
	case len(results.broken) > 0, len(missing) > 0 && inProgress:
		all := slices.Sorted(slices.Values(slices.Concat(results.broken, missing, results.replacing)))
		if len(results.busy) > 0 {
			all = append(all, "in progress: "+results.join(results.busy))
		}
		plan.Await(results.complete(kit.Wait{Reason: "StorageProblem", Blocked: nothingRuns, For: time.Minute, Hint: hint}, all))
	case len(results.missingDevices) > 0:
		plan.Await(results.complete(kit.Wait{Reason: spec.ReasonDeviceMissing, Blocked: true, For: time.Minute, Hint: hint}, missing))
	case len(results.unavailable) > 0:
		plan.Await(results.complete(kit.Wait{Reason: spec.ReasonNodeUnavailable, Blocked: true, For: time.Minute, Hint: hint}, missing))
	case len(results.replacing) > 0:
		slices.Sort(results.replacing)
		showStatus := "run kubectl castellan -n " + cl.Namespace + " osd replace status"
		plan.Wait = results.complete(kit.Wait{Reason: "ReplacingDisks", Blocked: nothingRuns, For: time.Minute, Hint: showStatus}, results.replacing)
	case len(results.busy) > 0:
		plan.Await(results.complete(kit.Wait{Reason: spec.ReasonPreparing, For: 30 * time.Second}, results.busy))
	case len(observed.Resolved.Nodes)+len(observed.Sets.PVCs) == 0:
		plan.Await(&kit.Wait{Reason: "NoStorageNodes", Message: "spec.storage selects no node", Blocked: true, For: 10 * time.Minute,
			Hint: "set spec.storage.useAllNodes, or list nodes by their kubernetes.io/hostname label"})
	}
}
