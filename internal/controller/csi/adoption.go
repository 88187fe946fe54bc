package csi

import (
	"strings"
	"time"

	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/cluster/former"
	"github.com/castellan-storage/castellan/internal/csi/layout"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
)

// ReasonSettingsKept is the reason of the event that lists what a Driver has taken from its pods.
const ReasonSettingsKept = "SettingsKept"

// planAdoption edits the Driver so that its spec describes the running pods of ceph-csi-operator, which may differ from
// it. The plan has no actions if the spec needs no edit. Carry it out before applying the workloads: once those are
// adopted, their pods are no longer compared with the spec.
func (s driverState) planAdoption(driver *csiv1.Driver) kit.Plan {
	running := former.Running{Driver: driver, Defaults: s.defaults, Images: layout.Overlay(s.imageSets...), Controller: s.deployment, Node: s.daemonSet}
	kept := running.Keep()
	if len(kept.Edits) == 0 {
		return kit.Plan{}
	}

	plan := kit.Plan{Wait: &kit.Wait{Reason: ReasonTakingOver, Message: "adopting the pods of ceph-csi-operator", For: time.Second}}
	if kept.ImageSet != nil {
		plan.Do = append(plan.Do, kit.Apply{Object: kept.ImageSet})
	}
	plan.Do = append(plan.Do, kit.Patch{What: "keeping the settings of the pods of " + kit.Name(driver), From: driver, To: kept.Driver})
	plan.Events = []kit.Event{{Reason: ReasonSettingsKept, Message: "the spec now says what the running pods do: " + strings.Join(kept.Edits, "; ")}}
	return plan
}

// imageSetWarnings warns if the Driver uses an image set that the operator created at the migration. That set pins the
// old versions, so the user would get no driver updates without knowing it.
func imageSetWarnings(d *csiv1.Driver) []string {
	if !former.IsKeptImageSet(imageSetName(&d.Spec)) {
		return nil
	}
	return []string{"ConfigMap " + d.Spec.ImageSet.Name + " holds the images at their versions from before the migration: to get updates, " +
		"change spec.imageSet (" + names.DocsURL + "reference/migration.md#images)"}
}
