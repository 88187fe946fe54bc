package replace

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	ctrlevent "sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/predicate"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/plan"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/view"
	"github.com/castellan-storage/castellan/internal/controller/osd/scan"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/reports"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

// This file is the part of Policy that requests the replacement of a dead OSD whose disk has been swapped, or else
// tells the user the command.
//
// The swap is known only from a node's report, which is untrusted. A report therefore counts only for the OSDs that are
// pinned to that node and are dead, and only while nothing contradicts it. The request carries no consent, and is
// withdrawn if the OSD may work again.

// Swap is what the OSD's node reports about the slot of the OSD's disk.
type Swap struct {
	// Runs is true if the OSD is up or has a ready pod.
	Runs bool
	// Found is the disk that Node has found in the slot since the OSD's last boot, or nil.
	Found *wire.Swapped
	// Node is the node that the OSD is pinned to, or "" if that is not known.
	Node string
	// Wipe is set if the disk of Found could be used after a wipe.
	Wipe *wire.Wipe
	// Matched is the disk that the node has matched for a replacement in progress, or "".
	Matched string
	// SpecAdvice says which fields of the spec still name the old disk, or is "".
	SpecAdvice string
}

// isDevicePath reports whether a path may go from a report into an annotation, and into a command for the user to copy.
func isDevicePath(path string) bool { return strings.HasPrefix(path, "/dev/") && advice.Valid(path) }

// toSwappingClusters maps an object to the clusters of its namespace that have spec.storage.replaceSwappedDisks.
func toSwappingClusters(ctx context.Context, cache client.Reader, obj client.Object) []kit.Key {
	swapping := func(cl *cephv1.CephCluster) bool { return cl.Spec.Storage.ReplaceSwappedDisks }
	return kube.KeysWhere(ctx, cache, &cephv1.CephClusterList{}, obj.GetNamespace(), swapping)
}

// readinessChanged filters the updates of Deployments for those in which a pod has become ready or unready.
func readinessChanged() predicate.Predicate {
	return kube.Updated(func(before, after *appsv1.Deployment) bool {
		return before.Status.ReadyReplicas != after.Status.ReadyReplicas
	})
}

// swappedChanged filters the events of reports for those that concern the search for new disks.
func swappedChanged() predicate.Predicate {
	swaps := func(obj client.Object) string {
		if cm, ok := obj.(*corev1.ConfigMap); ok {
			return cm.Data[reports.SwapsKey]
		}
		return ""
	}
	filter := predicate.NewPredicateFuncs(func(obj client.Object) bool { return swaps(obj) != "" })
	filter.UpdateFunc = func(e ctrlevent.UpdateEvent) bool { return swaps(e.ObjectOld) != swaps(e.ObjectNew) }
	return filter
}

// concernsSwaps reports whether deployment may need a change although no node reports a swapped disk.
func concernsSwaps(cl *cephv1.CephCluster, deployment *appsv1.Deployment) bool {
	replacing := cl.Spec.Storage.ReplaceSwappedDisks && spec.Replacing(deployment.Annotations)
	return replacing || spec.Replace.Automatic(deployment) || deployment.Annotations[names.SwappedDiskAnnotation] != ""
}

// anySwapReported reports whether any node has found another disk in the slot of an OSD.
func (c *Policy) anySwapReported(ctx context.Context, namespace string) (bool, error) {
	all, err := reports.StatusMaps(ctx, c.Cache, namespace)
	for _, cm := range all {
		if found, _ := reports.Swaps(cm); len(found.Swapped) > 0 { // An unreadable report is ignored here; see observe.findNewDisk.
			return true, nil
		}
	}
	return false, err
}

// readSwap reads what the OSD's own node reports about its slot.
func readSwap(cl *cephv1.CephCluster, snapshot *view.View, osd PolicyOSD) Swap {
	swap := osd.Swap
	if swap.Runs || !osd.Intact {
		return swap
	}

	workload := snapshot.OSDs[osd.ID].Workload
	swap.Node = nodeOfHost(snapshot, workload.Host)
	report := snapshot.Reports[spec.StatusMap(swap.Node)]
	if report == nil || workload.OnPVC {
		return swap
	}

	outcome, _ := reports.Swaps(report)
	if matched := outcome.Matches[osd.ID].Device; isDevicePath(matched) {
		swap.Matched = matched
	}

	// The finding is outdated if it is about an earlier OSD with this id, or if the OSD has booted since, and so has its disk back.
	found, reported := outcome.Swapped[osd.ID]
	stillValid := found.UUID == osd.UUID && (found.UpFrom == 0 || found.UpFrom == osd.UpFrom)
	if !reported || !stillValid {
		return swap
	}
	if !isDevicePath(found.Device) {
		found.Device = ""
	}
	swap.Found = &found
	swap.Wipe = outcome.Wipes[osd.ID]

	old := &workload.Record.Data
	if found.Metadata {
		old = workload.Record.MetadataPart()
	}
	if old != nil {
		swap.SpecAdvice = snapshot.SpecAdvice(cl, workload.Host, *old, found.Device)
	}
	return swap
}

// doubtSwaps sets Swap.Found.Doubt of each OSD whose disk may have been pulled by mistake. A swap that is in doubt starts no
// replacement by itself.
func doubtSwaps(osds []PolicyOSD, snapshot *view.View) {
	awaitingDisk := slices.DeleteFunc(slices.Clone(osds), func(o PolicyOSD) bool { return !o.awaitsDisk() })
	for _, osd := range osds {
		found := osd.Swap.Found
		if found == nil || found.Doubt != "" {
			continue
		}

		// intended is the index of another OSD whose disk the user may have meant to pull. The usual mistakes are the wrong slot of
		// the right machine, and the right slot of the wrong machine.
		own := snapshot.OSDs[osd.ID].Workload
		intended := slices.IndexFunc(awaitingDisk, func(other PolicyOSD) bool {
			workload := snapshot.OSDs[other.ID].Workload
			sameSlot := own.Record.Data.ByPath != "" && workload.Record.Data.ByPath == own.Record.Data.ByPath
			return workload.Host == own.Host || (sameSlot && other.Liveness == plan.Dead)
		})

		switch {
		case osd.Liveness == plan.MayWork:
			found.Doubt = "the OSD is not known to be dead, because " + osd.Why.Message
		case intended >= 0:
			id := awaitingDisk[intended].ID
			found.Doubt = fmt.Sprintf("osd.%d on %s is down or is to be replaced, and has no new disk; if you have pulled the wrong disk, put it back",
				id, snapshot.OSDs[id].Workload.Host)
		}
	}
}

// awaitsDisk reports whether an OSD is down or is to be replaced, and no other disk has been inserted for it.
func (o PolicyOSD) awaitsDisk() bool {
	annotations := o.Deployment.Annotations
	due := !o.Swap.Runs || slices.Contains(spec.Requests(annotations), spec.Replace)

	saved, accepted := plan.ReadableState(o.Deployment, o.ID)
	claimed := accepted && saved.Attempt != nil
	inserted := o.Swap.Found != nil || o.Swap.Matched != "" || claimed || annotations[names.ReplacedAnnotation] != ""
	return due && !inserted
}

// nodeOfHost returns the name of the node with a hostname label. It returns "" unless exactly one node has that label, because a
// node can set the label itself, and so pose as another.
func nodeOfHost(snapshot *view.View, host string) string {
	var found []string
	for name, node := range snapshot.Nodes {
		if host != "" && node.Labels[corev1.LabelHostname] == host {
			found = append(found, name)
		}
	}
	if len(found) != 1 {
		return ""
	}
	return found[0]
}

// swapRecord returns the value of names.SwappedDiskAnnotation for a new disk.
func (o PolicyOSD) swapRecord(device string) string { return o.UUID + " " + device }

// startsReplacement reports whether the operator is to request the OSD's replacement now, because its disk was swapped.
func (o PolicyOSD) startsReplacement(cl *cephv1.CephCluster) bool {
	return o.swapIsRequest(cl) && o.Liveness == plan.Dead
}

// swapIsRequest reports whether the swap of the OSD's disk starts a replacement, once the OSD counts as dead.
func (o PolicyOSD) swapIsRequest(cl *cephv1.CephCluster) bool {
	found := o.Swap.Found
	if !cl.Spec.Storage.ReplaceSwappedDisks || found == nil {
		return false
	}

	certain := found.Device != "" && found.Doubt == ""

	// If this disk is recorded already although there is no request, the user has cancelled its replacement.
	cancelled := o.Deployment.Annotations[names.SwappedDiskAnnotation] == o.swapRecord(found.Device)
	return certain && !cancelled && o.availableToPolicy() && o.NodeReadySince != nil
}

// nextSwapChange returns the next change that follows from spec.storage.replaceSwappedDisks, or nil.
func (o PolicyOSD) nextSwapChange(cl *cephv1.CephCluster) kit.Action {
	deployment := o.Deployment
	annotations := deployment.Annotations

	// automaticRequest is the name of the annotation with which the operator has requested the replacement, or "". That request
	// is withdrawn if it is unneeded, unless it is too late to cancel.
	automaticRequest := spec.SwapRequest(annotations)
	causeGone := !cl.Spec.Storage.ReplaceSwappedDisks || o.Swap.Runs
	contradicted := o.Liveness == plan.MayWork
	wanted := !causeGone && !contradicted

	// The new disk is recorded even if the user has made the request. Otherwise, after a cancellation, the operator would take the
	// same swap for a new one, and request the replacement again.
	newDisk := o.Swap.Matched
	if o.Swap.Found != nil {
		newDisk = o.Swap.Found.Device
	}
	unrecorded := newDisk != "" && annotations[names.SwappedDiskAnnotation] != o.swapRecord(newDisk)

	// As in nextChange, a withdrawal comes before any request.
	switch {
	case o.skippedByUser():
		return nil
	case automaticRequest != "" && o.requestLapses(wanted):
		return Patch(deployment, o.ID, "withdrawing its replacement", func(deployment *appsv1.Deployment) {
			delete(deployment.Annotations, automaticRequest)
			delete(deployment.Annotations, names.SwappedDiskAnnotation)
		})
	case automaticRequest == "" && causeGone && annotations[names.SwappedDiskAnnotation] != "":
		return o.annotate("forgetting its swapped disk", names.SwappedDiskAnnotation, nil)
	case o.startsReplacement(cl):
		return Patch(deployment, o.ID, "requesting its replacement, because its disk was swapped", o.requestReplacement)
	case !causeGone && unrecorded && slices.Contains(spec.Requests(annotations), spec.Replace):
		return o.annotate("recording its new disk", names.SwappedDiskAnnotation, new(o.swapRecord(newDisk)))
	}
	return nil
}

// requestReplacement writes the automatic request to deployment, and records the new disk that it was made for.
func (o PolicyOSD) requestReplacement(deployment *appsv1.Deployment) {
	found := o.Swap.Found

	// This annotation can only be left over from an earlier request. It must not permit the use of the disk that it names.
	delete(deployment.Annotations, names.ReplaceWithAnnotation)

	annotation := names.ReplaceAnnotation
	if found.Metadata {
		annotation = names.ReplaceMetadataDeviceAnnotation
	}
	metav1.SetMetaDataAnnotation(&deployment.ObjectMeta, annotation, spec.AutoReplace)
	deployment.Annotations[names.SwappedDiskAnnotation] = o.swapRecord(found.Device)
}

// swappedCondition gives the command for each swapped disk whose replacement does not start by itself.
func swappedCondition(cl *cephv1.CephCluster, observed PolicyState) kit.Condition {
	// The OSDs of one disk are requested together.
	type disk struct{ node, device, doubt string }
	onDisk := map[disk][]PolicyOSD{}
	for _, osd := range observed.OSDs {
		if found := osd.Swap.Found; found != nil && !view.Involved(osd.Deployment) && !osd.startsReplacement(cl) {
			key := disk{osd.Swap.Node, found.Device, found.Doubt}
			onDisk[key] = append(onDisk[key], osd)
		}
	}

	var problems []cephv1.Problem
	for _, osds := range slices.SortedFunc(maps.Values(onDisk), func(a, b []PolicyOSD) int { return a[0].ID - b[0].ID }) {
		problems = append(problems, describeSwap(cl, osds))
	}
	return kit.Reporting(names.ConditionDiskSwapped, problems...)
}

// maxDoubt limits the text of a node in the condition, in bytes.
const maxDoubt = 600

// describeSwap describes the swap of the disk that some OSDs were on, with the remedy.
func describeSwap(cl *cephv1.CephCluster, osds []PolicyOSD) cephv1.Problem {
	swap := osds[0].Swap
	var ids []int
	for _, osd := range osds {
		ids = append(ids, osd.ID)
	}

	part := "disk"
	if swap.Found.Metadata {
		part = "metadata device"
	}
	state := cmp.Or(plan.Truncate(swap.Found.Doubt, maxDoubt), "the blank disk "+swap.Found.Device+" is in its slot")
	text := fmt.Sprintf("the %s of osd.%s on node %s is gone, and %s", part, advice.List(ids, ", osd."), swap.Node, state)
	if swap.SpecAdvice != "" {
		text += "; " + swap.SpecAdvice
	}

	problem := cephv1.Problem{Reason: "AwaitingRequest", Subject: ceph.OSDName(ids[0]), Message: text}

	// The OSD does not count as dead yet. That happens if the serial number belongs to the slot, as the new disk then has the same
	// one, and the scan cannot show that the old disk has left.
	if osds[0].swapIsRequest(cl) && osds[0].Liveness == plan.Undecided {
		problem.Severity = cephv1.Waiting
		problem.Message += "; " + osds[0].Why.Message + ", and the replacement then starts by itself"
		return problem
	}

	problem.Remedy = swapRemedy(cl, swap, ids)
	return problem
}

// swapRemedy returns the next step for a swapped disk of the OSDs with these IDs.
func swapRemedy(cl *cephv1.CephCluster, swap Swap, ids []int) advice.Remedy {
	found := swap.Found
	if swap.Wipe != nil {
		return swap.Wipe.Advice(swap.Node, "use another one")
	}

	arguments := advice.List(ids, " ")
	if found.Metadata {
		arguments = advice.Format("%d --metadata", ids[0])
	}
	if found.NeedsName && found.Device != "" {
		arguments += advice.Format(" --with %s", found.Device)
	}

	remedy := advice.Do("request the replacement")
	if found.Doubt != "" {
		remedy = advice.Do("if the replacement is intended, request it")
	}
	remedy = remedy.Plugin(cl.Namespace, "osd replace %s", arguments)

	if found.Elsewhere {
		return remedy.Then("to add the disk as another OSD instead, remove the old one").
			Plugin(cl.Namespace, "osd remove %s", advice.List(ids, " ")).And(scan.Rescan(cl))
	}
	return remedy
}
