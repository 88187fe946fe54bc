package view

import (
	"fmt"
	"slices"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	osdplan "github.com/castellan-storage/castellan/internal/controller/osd/plan"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/jobs"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/plan"
	"github.com/castellan-storage/castellan/internal/controller/osd/spec"
	"github.com/castellan-storage/castellan/internal/kube"
)

// DeadAfter is how long all OSDs of a metadata device must be down, while scaled up on a ready
// node, before the device counts as dead. A node reboot or a long log replay takes minutes.
const DeadAfter = 5 * time.Minute

// Sibling returns the state of member m of mine's set. For an OnMetadata set, requested is whether
// the leader's request is valid.
func (v *View) Sibling(m plan.Member, mine *plan.SavedState, requested bool) plan.Sibling {
	out := plan.Sibling{Member: m}
	o, recreated := Recreated(v.OSDMap, m.ID, m.UUID)
	_, held := Intact(v.OSDMap, m.ID, m.UUID)
	out.Gone = v.Unreachable == "" && !held
	out.In, out.Running = bool(o.In), bool(o.Up)
	d := v.Deployments[m.ID]
	if d == nil {
		out.Why, out.Stopped = "it has no Deployment", !v.hasPods(m.ID)
		out.Prepared = recreated
		return out
	}
	out.Running = out.Running || d.Status.ReadyReplicas > 0
	out.Stopped = d.Spec.Replicas != nil && *d.Spec.Replicas == 0 && !v.hasPods(m.ID) && !bool(o.Up)
	saved, err := plan.ParseSavedState(d.Annotations[spec.StateAnnotation], m.ID)
	out.Claimed = err == nil && saved != nil && saved.UUID == m.UUID && mine.Set.Same(saved.Set)
	out.Requested = requested
	if mine.Set.Kind == plan.OnDisk {
		out.Requested = d.Annotations[spec.ReplaceAnnotation] == spec.Confirmation(m.ID)
	}
	found := recreated && slices.ContainsFunc(v.Records, func(r osdplan.Record) bool { return r.ID == m.ID && r.UUID == o.UUID })
	job := v.Jobs[spec.MakeName(m.ID)]
	if !out.Claimed {
		out.Prepared = out.Gone && recreated
		out.Lost = out.Gone && !recreated && (err != nil || saved == nil)
		out.Why = v.JoinBlocker(m, d, mine, saved, err)
		return out
	}
	out.Dead, out.Attempt, out.Prepared = saved.Dead != nil, saved.Attempt, found
	if job != nil {
		_, _, ended := kube.JobEnd(job)
		out.Preparing = !ended || job.DeletionTimestamp != nil
	}
	out.Preparing = out.Preparing || jobs.Lingers(v.Pods, spec.MakeApp, m.UUID)
	out.Free = job == nil && !out.Preparing && saved.Attempt != nil && saved.Attempt.Failed == ""
	return out
}

func (v *View) hasPods(id int) bool {
	return slices.ContainsFunc(v.Pods, func(p corev1.Pod) bool { return p.Labels[spec.IDLabel] == fmt.Sprint(id) })
}

// JoinBlocker returns why an OSD cannot be added to a set, or "".
func (v *View) JoinBlocker(m plan.Member, d *appsv1.Deployment, mine, saved *plan.SavedState, err error) string {
	requested := d.Annotations[spec.ReplaceAnnotation] == spec.Confirmation(m.ID)
	switch {
	case err != nil:
		return err.Error()
	case saved != nil && saved.Set != nil && mine.Set.Kind == saved.Set.Kind:
		return "it is being replaced as part of a different set"
	case saved != nil:
		return "it is being replaced on its own"
	case spec.Replacing(d.Annotations):
		return "it has replacement annotations but no saved state"
	case kube.Skipped(d):
		return "the label " + kube.SkipLabel + " is set on its Deployment"
	case mine.Set.Kind == plan.OnDisk && !requested:
		return "the annotation " + spec.ReplaceAnnotation + " of its Deployment is missing or invalid"
	case mine.Set.Kind == plan.OnDisk && d.Annotations[spec.RefusedAnnotation] != "":
		return d.Annotations[spec.RefusedAnnotation]
	}
	return ""
}

// Dead reports whether no OSD of a set is running although their node is ready. That justifies
// stopping them; destroying them also requires the node to confirm that the device is lost.
func (v *View) Dead(set *plan.Set, node string) bool {
	n := v.Nodes[node]
	if n == nil || !kube.NodeReady(n) {
		return false
	}
	for _, m := range set.Members {
		o, exists := v.OSDMap.Find(m.ID)
		d := v.Deployments[m.ID]
		if exists && bool(o.Up) || d != nil && d.Status.ReadyReplicas > 0 {
			return false
		}
	}
	return true
}

// MetadataRequested reports whether d has a valid request to replace its metadata device. d may be
// nil.
func MetadataRequested(d *appsv1.Deployment, id int) bool {
	if d == nil {
		return false
	}
	v := d.Annotations[spec.MetadataAnnotation]
	return v == spec.MetadataConfirmation(id) || v == spec.LossConfirmation(id)
}

// LossAccepted reports whether d's metadata device request accepts data loss. d may be nil.
func LossAccepted(d *appsv1.Deployment, id int) bool {
	return d != nil && d.Annotations[spec.MetadataAnnotation] == spec.LossConfirmation(id)
}
