package view

import (
	"cmp"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/utils/ptr"

	"github.com/castellan-storage/castellan/internal/controller/osd/replace/plan"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/reports"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

// Sibling observes another OSD of a set. mine is the saved state of the OSD that is being reconciled, and names that set.
func (v *View) Sibling(member plan.Member, mine *plan.SavedState) plan.Sibling {
	sibling := plan.Sibling{Member: member}

	// Without an OSD map, every OSD would seem to be gone, so OldOSDGone requires that Ceph has answered.
	osd, recreated := Recreated(v.OSDMap, member.ID, member.UUID)
	_, intact := Intact(v.OSDMap, member.ID, member.UUID)
	sibling.OldOSDGone = v.Unreachable == "" && !intact
	sibling.In = bool(osd.In)
	sibling.Running = bool(osd.Up)

	deployment := v.Deployments[member.ID]
	if deployment == nil {
		sibling.NotJoinedReason = "it has no Deployment"
		sibling.Stopped = len(v.PodsOf(member.ID)) == 0
		sibling.Prepared = recreated
		return sibling
	}

	// Ceph and Kubernetes each lag behind the other at times. The sibling runs if either says so, and is stopped only if
	// both do.
	sibling.Running = sibling.Running || deployment.Status.ReadyReplicas > 0
	scaledDown := ptr.Deref(deployment.Spec.Replicas, 1) == 0
	sibling.Stopped = scaledDown && len(v.PodsOf(member.ID)) == 0 && !bool(osd.Up)

	saved, accepted := plan.ReadableState(deployment, member.ID)
	sibling.Joined = accepted && saved.UUID == member.UUID && mine.Set.Same(saved.Set)
	sibling.Requested = mine.Set.Kind.Requested(deployment.Annotations, member.ID)
	foundOnDisk := recreated && slices.ContainsFunc(v.OSDs[member.ID].Disks, func(r reports.Record) bool { return r.UUID == osd.UUID })

	// A sibling is not joined before its acceptance, and again after its handover. In the latter case, it counts as prepared.
	// NotJoinedReason is the JoinBlocker if there is one, else the missing request, else the stored refusal.
	if !sibling.Joined {
		sibling.Prepared = sibling.OldOSDGone && recreated
		sibling.NotJoinedReason = deployment.Annotations[names.ReplaceRefusedAnnotation]
		if !sibling.Requested {
			sibling.NotJoinedReason = "the annotation " + mine.Set.Kind.Annotation() + " of its Deployment is missing or invalid"
		}
		sibling.NotJoinedReason = cmp.Or(JoinBlocker(deployment, member.ID), sibling.NotJoinedReason)
		return sibling
	}

	sibling.InPlace = saved.InPlace
	sibling.Attempt = saved.Attempt
	sibling.Prepared = foundOnDisk
	sibling.MayStartAttempt = v.Jobs[spec.MakeName(member.ID)] == nil && saved.Attempt != nil && saved.Attempt.Failed == ""
	return sibling
}

// JoinBlocker returns what keeps OSD id from joining a set, apart from a missing request, or "".
func JoinBlocker(deployment *appsv1.Deployment, id int) string {
	saved, err := plan.ParseSavedState(deployment.Annotations[names.ReplacementStateAnnotation], id)
	switch {
	case err != nil:
		return err.Error()
	case saved != nil && saved.Set != nil:
		return "it is being replaced as part of a different set"
	case saved != nil:
		return "it is being replaced on its own"
	case spec.Replacing(deployment.Annotations):
		return "it has replacement annotations but no saved state"
	case kube.Skipped(deployment):
		return "the label " + names.DoNotReconcileLabel + " is set on its Deployment"
	}
	return ""
}

// AnyDeployment reports whether one of the OSDs has a Deployment that matches.
func (v *View) AnyDeployment(ids []int, matches func(*appsv1.Deployment) bool) bool {
	return slices.ContainsFunc(ids, func(id int) bool { return v.Deployments[id] != nil && matches(v.Deployments[id]) })
}

// AnyRuns reports whether one of the OSDs is up or has a ready pod.
func (v *View) AnyRuns(ids []int) bool {
	anyUp := slices.ContainsFunc(ids, func(id int) bool {
		osd, _ := v.OSDMap.Find(id)
		return bool(osd.Up)
	})
	return anyUp || v.AnyDeployment(ids, func(d *appsv1.Deployment) bool { return d.Status.ReadyReplicas > 0 })
}
