package view

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/ceph"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/cluster/downtime"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/plan"
	"github.com/castellan-storage/castellan/internal/daemons/rollout"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/kube/diagnose"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/osdkey"
	"github.com/castellan-storage/castellan/internal/osd/reports"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

// This file holds the one definition of a dead OSD. Every step that gives up an OSD's data without the user's consent
// uses it: a replacement in place, the request that follows from a swap, and an automatic removal.
//
// An OSD is dead if it does not run, no other node reports its disk, and one of these holds:
//
//   - Its disk has left its node.
//   - Its pod has been failing for DeadAfter on a node that is in service, and nothing but the disk explains that.
//   - The plugin has seen it down when the user requested its replacement, and has not run since.

// DeadAfter is how long an OSD whose disk is still there must fail before it counts as dead. A long log replay takes minutes.
const DeadAfter = 5 * time.Minute

// Failure is what is known about why an OSD does not run.
type Failure struct {
	Liveness plan.Liveness
	// Why explains any Liveness but plan.Dead.
	Why cephv1.Problem
	// Excuse is a cause other than its disk for which the OSD may be down, such as a missing key or the flag noup, or nil. It
	// can be set with any Liveness, for example while it has not lasted long, or although the disk has left the node.
	Excuse *cephv1.Problem
	// NodeReadySince is when the OSD's node became ready. It is nil if the node is missing, not ready, cordoned or in maintenance.
	NodeReadySince *time.Time
	// Since is when the OSD began to fail. It is nil unless the length of that failure shows that the OSD is dead.
	Since *time.Time
}

// Failure judges whether OSD id, which must have a Deployment, is dead. node is the node in the OSD's disk record. disk is the
// OSD's data or metadata part, whichever may have left that node. An error means that a read has failed.
func (v *View) Failure(ctx context.Context, cl *cephv1.CephCluster, id int, node string, disk wire.Part) (Failure, error) {
	deployment := v.Deployments[id]
	runs := v.AnyRuns([]int{id})
	var pods []corev1.Pod
	if !runs {
		pods = slices.DeleteFunc(v.PodsOf(id), func(p corev1.Pod) bool { return p.Labels["app"] != spec.App })
	}

	// A portable OSD has no node of its own. It is on the node where its pod has got its volumes, if there is one.
	hasNode := spec.HostOf(deployment) != ""
	for i := range pods {
		if spec.HostOf(deployment) == "" && diagnose.Started(&pods[i]) {
			node = pods[i].Spec.NodeName
			hasNode = true
		}
	}

	failure := Failure{NodeReadySince: v.nodeReadySince(cl, node)}
	if runs {
		return failure.withLiveness(plan.MayWork, "it runs"), nil
	}

	// A disk that was moved, or that a loose cable has hidden for a while, is not dead, whatever this node says.
	if other := v.otherNodeOf(id, node); other != "" {
		failure.Excuse = &cephv1.Problem{Message: "node " + other + " reports its disk", Remedy: advice.Do("if the disk is not there, rescan that node")}
		return failure.excused(), nil
	}

	if v.givenUpByUser(id) {
		return failure.withLiveness(plan.Dead, ""), nil
	}

	if ptr.Deref(deployment.Spec.Replicas, 1) == 0 {
		return v.failureOfStopped(failure, id, DiskGone(v.Reports[spec.StatusMap(node)], disk)), nil
	}

	var err error
	failure.Excuse, err = v.excuse(ctx, id, pods)
	if err != nil {
		return Failure{}, err
	}

	// A user who accepts the loss of the OSD's data has declared it dead, whatever else may keep it down.
	excused := failure.Excuse != nil && v.Consent([]int{id}) != spec.AcceptLoss
	nodeAway := hasNode && failure.NodeReadySince == nil
	since := FailingSince(deployment, pods, failure.NodeReadySince)
	osd, _ := v.OSDMap.Find(id)
	if outSince, recorded := failure.OutSince(deployment, osd.UpFrom); recorded && outSince.Before(since) {
		since = outSince // an automatic removal has watched it fail, perhaps in earlier pods
	}
	failedRecently := v.Now.Sub(since) < DeadAfter

	// The order matters. A disk that has left its node proves that the OSD is dead, even if the node is away or there is an
	// excuse. And every pod has an excuse while it starts, so an excuse leads to MayWork only after DeadAfter.
	switch {
	case !nodeAway && !failedRecently && !excused:
		failure.Since = &since
		return failure.withLiveness(plan.Dead, ""), nil
	case DiskGone(v.Reports[spec.StatusMap(node)], disk):
		return failure.withLiveness(plan.Dead, ""), nil
	case nodeAway:
		return failure.withLiveness(plan.NodeAway, "node "+node+" is not ready, is cordoned or is in maintenance"), nil
	case failedRecently && excused:
		// No time is promised, because waiting does not make an OSD with an excuse count as dead.
		return failure.withLiveness(plan.Undecided, failure.Excuse.Message), nil
	case failedRecently:
		return failure.withLiveness(plan.Undecided, "it counts as dead if its pod is still failing at "+since.Add(DeadAfter).UTC().Format("15:04:05")+" UTC"), nil
	}
	return failure.excused(), nil
}

// givenUpByUser reports whether the user has requested the replacement of OSD id while it was down, and it has not run since.
// Such a request takes no copy away, so it does not matter why the OSD is down.
func (v *View) givenUpByUser(id int) bool {
	deployment := v.Deployments[id]
	byUser := slices.Contains(spec.Requests(deployment.Annotations), spec.Replace) && !spec.Replace.Automatic(deployment)

	// Data that has no other copy is never given up in a hurry.
	if !byUser || spec.ConsentOf(deployment.Annotations, id) == spec.AcceptLoss {
		return false
	}

	osd, _ := v.OSDMap.Find(id)
	return deployment.Annotations[names.ReplaceSeenDownAnnotation] == spec.SeenDown(id, osd.UpFrom)
}

// OutSince returns since when an OSD has been down and out on a ready node: the later of the time in
// names.OSDOutSinceAnnotation and NodeReadySince. It returns false if the annotation is missing or invalid,
// or if the OSD has booted since it was written. upFrom is the OSD map epoch of its last boot.
func (f Failure) OutSince(deployment *appsv1.Deployment, upFrom int) (time.Time, bool) {
	at, epoch, _ := strings.Cut(deployment.Annotations[names.OSDOutSinceAnnotation], " ")
	since, err := time.Parse(time.RFC3339, at)
	if f.NodeReadySince != nil && f.NodeReadySince.After(since) {
		since = *f.NodeReadySince
	}
	return since, err == nil && epoch == strconv.Itoa(upFrom)
}

func (f Failure) withLiveness(liveness plan.Liveness, why string) Failure {
	f.Liveness = liveness
	f.Why = cephv1.Problem{Message: why}
	return f
}

// excused returns the failure of an OSD that may work, because of its Excuse.
func (f Failure) excused() Failure {
	f.Liveness = plan.MayWork
	f.Why = *f.Excuse
	return f
}

// failureOfStopped completes the failure of an OSD that is scaled to 0. Without a pod, nothing tries its disk.
func (v *View) failureOfStopped(failure Failure, id int, diskGone bool) Failure {
	saved, accepted := plan.ReadableState(v.Deployments[id], id)
	stoppedHere := accepted && saved.Before.Replicas > 0

	// The replacement has removed the pod that showed the failure, so the verdict that it saved before the stop still holds.
	switch {
	case stoppedHere && saved.Dead != nil:
		failure.Since = saved.Dead
		return failure.withLiveness(plan.Dead, "")
	case diskGone:
		return failure.withLiveness(plan.Dead, "")
	case stoppedHere:
		return failure.withLiveness(plan.Undecided, "it was stopped, and its disk may work")
	}

	failure = failure.withLiveness(plan.MayWork, "its Deployment is scaled to 0, so nothing tries its disk")
	failure.Why.Remedy = advice.Do("start it to find out").Kubectl(v.Namespace, "scale deployment %s --replicas=1", spec.Name(id))
	return failure
}

// FailingSince returns since when an OSD has been trying to run on its node. A new pod and a reboot each give the OSD
// its time to start again.
func FailingSince(deployment *appsv1.Deployment, pods []corev1.Pod, nodeReadySince *time.Time) time.Time {
	times := []time.Time{ptr.Deref(nodeReadySince, time.Time{}), deployment.CreationTimestamp.Time}
	for _, pod := range pods {
		times = append(times, pod.CreationTimestamp.Time)
		for _, condition := range pod.Status.Conditions {
			if condition.Type == corev1.PodReady {
				times = append(times, condition.LastTransitionTime.Time)
			}
		}
	}

	// Between two pods, the Deployment shows when the OSD was last available.
	for _, condition := range deployment.Status.Conditions {
		if condition.Type == appsv1.DeploymentAvailable {
			times = append(times, condition.LastTransitionTime.Time)
		}
	}
	return slices.MaxFunc(times, time.Time.Compare)
}

// DiskGone reports whether the last device scan of a node lacks a disk. It is false for a disk without a serial number, which
// cannot be recognized. report is the node's report, or nil.
func DiskGone(report *corev1.ConfigMap, disk wire.Part) bool {
	if report == nil || disk.Serial == "" {
		return false
	}

	// The list is also empty during a scan, and after one that has failed. A scan that has looked for new disks is complete.
	devices, err := reports.Devices(report)
	complete := err == nil && (len(devices) > 0 || report.Data[reports.SwapsKey] != "")
	return complete && !slices.ContainsFunc(devices, func(d wire.Device) bool { return d.Serial == disk.Serial })
}

// otherNodeOf returns an existing node other than this one that reports the disk of OSD id, or "".
func (v *View) otherNodeOf(id int, node string) string {
	osd := v.OSDs[id]
	for _, record := range osd.Disks {
		if record.UUID == osd.Ceph.UUID && !record.OnPVC() && record.Node != node && v.Nodes[record.Node] != nil {
			return record.Node
		}
	}
	return ""
}

// nodeReadySince returns when a node became ready, or nil if it may be unable to run its OSDs.
func (v *View) nodeReadySince(cl *cephv1.CephCluster, name string) *time.Time {
	node := v.Nodes[name]
	inMaintenance := slices.Contains(downtime.Nodes(cl), name)
	if node == nil || node.Spec.Unschedulable || inMaintenance {
		return nil
	}
	if v.OSDMap.StretchMode.Degraded != 0 {
		return nil // the nodes of a zone that is cut off from the other may look ready
	}

	status, since := kube.NodeReadiness(node)
	if status != corev1.ConditionTrue {
		return nil
	}
	return &since
}

// excuse returns a cause other than its disk that may keep an OSD down, or nil. The cause can lie in the spec, in Kubernetes, in a
// missing encryption key or in the flag noup. pods are the OSD's pods.
func (v *View) excuse(ctx context.Context, id int, pods []corev1.Pod) (*cephv1.Problem, error) {
	// The keys and the flags are read once per View.
	var err error
	if v.keptDown == nil {
		v.unlockable, err = osdkey.Available(AllowCache(ctx), v.cache, v.Namespace)
		if err != nil {
			return nil, err
		}
		v.keptDown, err = v.readKeptDown(ctx)
		if err != nil {
			return nil, err
		}
	}

	deployment := v.Deployments[id]
	pvc := osdkey.Needed(deployment.Labels)
	switch {
	case pvc != "" && !v.unlockable.Has(pvc):
		return &cephv1.Problem{Message: osdkey.Unavailable}, nil
	case v.keptDown[id] != nil:
		return v.keptDown[id], nil
	}

	excuse := cmp.Or(diagnose.Deployment(deployment, nil), excuseOfPods(deployment, pods))
	switch {
	case excuse != nil:
		return excuse, nil
	case rollout.Stopped(deployment):
		return &cephv1.Problem{Message: "an update that is not complete has restarted it"}, nil
	case rollout.Repaired(deployment):
		// Whatever made the OSD fail at first may have ended, and the template would hide that.
		return &cephv1.Problem{
			Message: "an update has given it a pod template with which no OSD has worked yet", Remedy: advice.Do("revert that edit"),
		}, nil
	}
	return nil, nil
}

// excuseOfPods returns why the OSD's pods prove nothing about its disk. It returns nil only if a pod has started and failed, for
// no reason that lies in its spec.
func excuseOfPods(deployment *appsv1.Deployment, pods []corev1.Pod) *cephv1.Problem {
	excuse := &cephv1.Problem{Message: "its pod has not started, so nothing has tried its disk"}
	for i := range pods {
		if diagnose.Misconfigured(&pods[i]) {
			return diagnose.Pod(&pods[i])
		}
		if diagnose.Started(&pods[i]) {
			excuse = nil
		}
	}

	if rollout.AwaitsStartupProbe(deployment, pods) {
		return &cephv1.Problem{Message: "it is still starting"}
	}
	return excuse
}

// readKeptDown returns the result of KeptDown.
func (v *View) readKeptDown(ctx context.Context) (map[int]*cephv1.Problem, error) {
	// The tree is large, and only the flag of a bucket or class needs it.
	groupFlags := slices.AppendSeq(slices.Collect(maps.Values(v.OSDMap.CrushNodeFlags)), maps.Values(v.OSDMap.DeviceClassFlags))
	if !slices.ContainsFunc(groupFlags, hasNoUp) {
		return KeptDown(v.Namespace, v.OSDMap, cephosd.Tree{}), nil
	}

	tree, err := cephosd.New(v.Cluster.Ceph).Tree(ctx)
	if err != nil {
		return nil, fmt.Errorf("reading the OSD tree: %w", err)
	}
	return KeptDown(v.Namespace, v.OSDMap, tree), nil
}

func hasNoUp(flags []string) bool { return slices.Contains(flags, "noup") }

// KeptDown returns a problem for each OSD that is down and cannot boot, because the flag noup is set on the cluster, or on the
// OSD, its device class or a CRUSH bucket above it.
func KeptDown(namespace string, osdMap cephosd.Map, tree cephosd.Tree) map[int]*cephv1.Problem {
	locations := sync.OnceValue(tree.Locations)
	keptDown := map[int]*cephv1.Problem{}
	for _, osd := range osdMap.OSDs {
		if osd.Up {
			continue
		}

		node, _ := tree.OSD(osd.ID)
		groups := map[string][]string{ceph.OSDName(osd.ID): osd.State, node.DeviceClass: osdMap.DeviceClassFlags[node.DeviceClass]}
		for _, bucket := range locations()[osd.ID] {
			groups[bucket] = osdMap.CrushNodeFlags[bucket]
		}

		var remedy advice.Remedy
		if hasNoUp(osdMap.FlagsSet) {
			remedy = advice.Do("unset the flag").Plugin(namespace, "ceph osd unset noup")
		}
		for _, group := range slices.Sorted(maps.Keys(groups)) {
			if hasNoUp(groups[group]) {
				remedy = remedy.Then("unset the flag of %s", group).Plugin(namespace, "ceph osd unset-group noup %s", group)
			}
		}
		if len(remedy) > 0 {
			keptDown[osd.ID] = &cephv1.Problem{Message: "Ceph's flag noup keeps it down", Remedy: remedy}
		}
	}
	return keptDown
}
