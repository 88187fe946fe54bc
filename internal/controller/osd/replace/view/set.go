package view

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/castellan-storage/castellan/internal/controller/osd/replace/plan"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/reports"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

// DeadAfter is how long an OSD whose disk is still there must be down on a ready node before it counts as dead.
// A long log replay takes minutes.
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
	out.InPlace = saved.InPlace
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

// AnyRuns reports whether one of the OSDs is up or has a ready pod.
func (v *View) AnyRuns(ids []int) bool {
	return slices.ContainsFunc(ids, func(id int) bool {
		o, _ := v.OSDMap.Find(id)
		d := v.Deployments[id]
		podReady := d != nil && d.Status.ReadyReplicas > 0
		return bool(o.Up) || podReady
	})
}

// Consent returns the consent that the requests for all the OSDs have in common.
func (v *View) Consent(ids []int) spec.Consent {
	common := spec.NoConsent
	for i, id := range ids {
		d := v.Deployments[id]
		if d == nil {
			return spec.NoConsent
		}
		consent := spec.ConsentOf(d.Annotations, id)
		if i > 0 && consent != common {
			return spec.NoConsent
		}
		common = consent
	}
	return common
}
