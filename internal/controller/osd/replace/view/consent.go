package view

import (
	"maps"
	"slices"

	"k8s.io/utils/ptr"

	"github.com/castellan-storage/castellan/internal/controller/osd/replace/plan"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

// Consent returns the consent that the requests for all the OSDs have in common. OneCopyFewer and AcceptLoss do not imply each
// other, so the result is NoConsent if any two OSDs differ.
func (v *View) Consent(ids []int) spec.Consent {
	common := spec.NoConsent
	for i, id := range ids {
		deployment := v.Deployments[id]
		if deployment == nil {
			return spec.NoConsent
		}
		consent := spec.ConsentOf(deployment.Annotations, id)
		if i > 0 && consent != common {
			return spec.NoConsent
		}
		common = consent
	}
	return common
}

// ConsentHolder returns an OSD on another device that goes before the OSDs with these sorted ids, because only one device at a
// time may use the consent to one copy fewer. A device that has been stopped goes first. If there is none, the device with the
// lowest OSD id does.
func (v *View) ConsentHolder(ids []int) (int, bool) {
	// Once one OSD of this device has stopped, the others follow. The device would otherwise stay half stopped.
	begun := slices.ContainsFunc(ids, func(id int) bool {
		_, stopped := v.usesConsent(id)
		return stopped
	})
	if begun {
		return 0, false
	}

	for _, other := range slices.Sorted(maps.Keys(v.Deployments)) {
		uses, stopped := v.usesConsent(other)
		comesFirst := stopped || other < ids[0]
		if uses && comesFirst && !slices.Contains(ids, other) {
			return other, true
		}
	}
	return 0, false
}

// usesConsent reports whether OSD id needs its consent to one copy fewer, now or once its request is accepted. stopped is true
// if the replacement has already stopped the OSD with that consent.
func (v *View) usesConsent(id int) (uses, stopped bool) {
	deployment := v.Deployments[id]
	if deployment == nil || spec.ConsentOf(deployment.Annotations, id) != spec.OneCopyFewer {
		return false, false
	}

	// A request counts before it is accepted, or two requests made together would each find the consent free.
	saved, accepted := plan.ReadableState(deployment, id)
	if !accepted {
		awaitsAcceptance := deployment.Annotations[names.ReplaceRefusedAnnotation] == "" && !kube.Skipped(deployment)
		return awaitsAcceptance, false
	}

	// The consent has no effect on an OSD that is drained, or destroyed already.
	_, intact := Intact(v.OSDMap, id, saved.UUID)
	drained := saved.Drain != nil && !saved.InPlace
	uses = intact && !drained
	return uses, uses && saved.InPlace && ptr.Deref(deployment.Spec.Replicas, 1) == 0
}
