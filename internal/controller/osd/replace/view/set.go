package view

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/plan"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/reports"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

// DeadAfter is how long all OSDs of a metadata device must be down, while scaled up on a ready
// node, before the device counts as dead. A node reboot or a long log replay takes minutes.
const DeadAfter = 5 * time.Minute

// Sibling returns the state of member m of the set in mine, which is the saved state of the calling OSD.
func (v *View) Sibling(m plan.Member, mine *plan.SavedState) plan.Sibling {
	out := plan.Sibling{Member: m}
	o, recreated := Recreated(v.OSDMap, m.ID, m.UUID)
	_, intact := Intact(v.OSDMap, m.ID, m.UUID)
	out.OldOSDGone = v.Unreachable == "" && !intact
	out.In = bool(o.In)
	out.Running = bool(o.Up)
	d := v.Deployments[m.ID]
	if d == nil {
		out.NotJoinedReason = "it has no Deployment"
		out.Stopped = !v.hasPods(m.ID)
		out.Prepared = recreated
		return out
	}
	out.Running = out.Running || d.Status.ReadyReplicas > 0
	out.Stopped = d.Spec.Replicas != nil && *d.Spec.Replicas == 0 && !v.hasPods(m.ID) && !bool(o.Up)
	saved, err := plan.ParseSavedState(d.Annotations[names.ReplacementStateAnnotation], m.ID)
	out.Joined = err == nil && saved != nil && saved.UUID == m.UUID && mine.Set.Same(saved.Set)
	out.Requested = mine.Set.Kind.Requested(d.Annotations, m.ID)
	found := recreated && slices.ContainsFunc(v.OSDs[m.ID].Disks, func(r reports.Record) bool { return r.UUID == o.UUID })
	if !out.Joined {
		out.Prepared = out.OldOSDGone && recreated
		out.NotJoinedReason = d.Annotations[names.ReplaceRefusedAnnotation]
		if !out.Requested {
			out.NotJoinedReason = "the annotation " + mine.Set.Kind.Annotation() + " of its Deployment is missing or invalid"
		}
		out.NotJoinedReason = cmp.Or(JoinBlocker(d, saved, err), out.NotJoinedReason)
		return out
	}
	out.FailureRecorded = saved.Dead != nil
	out.Attempt = saved.Attempt
	out.Prepared = found
	out.MayStartAttempt = v.Jobs[spec.MakeName(m.ID)] == nil && saved.Attempt != nil && saved.Attempt.Failed == ""
	return out
}

func (v *View) hasPods(id int) bool {
	return slices.ContainsFunc(v.Pods, func(p corev1.Pod) bool { return p.Labels[names.OSDIDLabel] == fmt.Sprint(id) })
}

// JoinBlocker returns what other than its request keeps an OSD from joining a set, or "". saved and err
// are the result of parsing its saved state.
func JoinBlocker(d *appsv1.Deployment, saved *plan.SavedState, err error) string {
	switch {
	case err != nil:
		return err.Error()
	case saved != nil && saved.Set != nil:
		return "it is being replaced as part of a different set"
	case saved != nil:
		return "it is being replaced on its own"
	case spec.Replacing(d.Annotations):
		return "it has replacement annotations but no saved state"
	case kube.Skipped(d):
		return "the label " + names.DoNotReconcileLabel + " is set on its Deployment"
	}
	return ""
}

// DeviceDead reports whether no OSD of a set is running although their node is ready. That justifies
// stopping them; destroying them also requires the node to confirm that the device is lost.
func (v *View) DeviceDead(set *plan.Set, node string) bool {
	n := v.Nodes[node]
	if n == nil || !kube.NodeReady(n) {
		return false
	}
	for _, m := range set.Members {
		o, _ := v.OSDMap.Find(m.ID)
		d := v.Deployments[m.ID]
		podReady := d != nil && d.Status.ReadyReplicas > 0
		if bool(o.Up) || podReady {
			return false
		}
	}
	return true
}

// LossAccepted reports whether the set is on a metadata device, and the Deployment of every member that
// is intact in the OSD map m confirms that data may be lost. It is false if no member is intact.
func LossAccepted(set *plan.Set, deployments map[int]*appsv1.Deployment, m cephosd.Map) bool {
	accepted := false
	for _, member := range set.Members {
		if _, intact := Intact(m, member.ID, member.UUID); !intact {
			continue
		}
		d := deployments[member.ID]
		accepted = d != nil && d.Annotations[names.ReplaceMetadataDeviceAnnotation] == spec.LossConfirmation(member.ID)
		if !accepted {
			return false
		}
	}
	return accepted && set.Kind == plan.OnMetadata
}
