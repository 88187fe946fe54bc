package plan

import (
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

var bringNodeBack = advice.Do("bring the node back")

// Remedies builds the remedies that the refusals of package check and the waits of this package share.
type Remedies struct {
	Namespace string
	ID        int
	Operation spec.Operation
	// Set is the OSD's set, or nil.
	Set *Set
	// SameDisk is true if the OSD is to be rebuilt on its own disk.
	SameDisk bool
	// KeyInDoubt means that an OSD on the device might not open its volumes again after a stop.
	KeyInDoubt bool
}

func (s State) remedies() Remedies {
	return Remedies{Namespace: s.Namespace, ID: s.ID, Operation: s.Operation, Set: s.set(), SameDisk: s.SameDisk, KeyInDoubt: s.KeyInDoubt}
}

// Cancel says how to cancel the operation. If the operator has made the request because of the spec, the user must change
// the spec, or the request would be made again.
func (r Remedies) Cancel() advice.Remedy {
	switch r.Operation {
	case spec.Migrate:
		return advice.Do("unset spec.storage.migration.confirmation").
			Then("cancel the migration").Kubectl(r.Namespace, "annotate deployment %s %s-", spec.Name(r.ID), names.MigrateAnnotation)
	case spec.Remove:
		return advice.Do("cancel the removal, after reverting its cause in the spec if the operator has requested it").
			Plugin(r.Namespace, "osd remove cancel %d", r.ID)
	}
	return advice.Do("cancel the replacement").Plugin(r.Namespace, "osd replace cancel %d", r.ID)
}

// OneCopyFewer says how to give the consent to stop a working OSD. While an encryption key is in doubt, the disruption budget
// refuses that stop, so the advice is to restore the key instead.
func (r Remedies) OneCopyFewer() advice.Remedy {
	if r.KeyInDoubt {
		return advice.Do("restore its encryption key; without the key, it must run until another OSD has its data").Guide("guides/osd-encryption.md")
	}
	return advice.Do("confirm running with one copy fewer until the new disk is filled; "+
		"that consent expires after spec.disruptionManagement.osdMaintenanceTimeout, so give it while all PGs are clean").
		Plugin(r.Namespace, "%s --one-copy-fewer", r.request())
}

// GiveUp is OneCopyFewer for an OSD that is down. Its copies are missing already, so the PGs cannot be clean.
func (r Remedies) GiveUp() advice.Remedy {
	return advice.Do("give up its disk, whose copies are missing already").Plugin(r.Namespace, "%s --one-copy-fewer", r.request())
}

// DataAtRisk says what to do about PGs that need the OSD. running is whether any OSD on the device runs.
func (r Remedies) DataAtRisk(running bool) advice.Remedy {
	startOthers := advice.Do("start any other OSD that is down")

	// Accepting a loss never stops a working OSD, so that remedy is offered only for a device that is down.
	if running {
		return startOthers.Then("let any recovery finish, and repair any inconsistent PG").
			Then("if that does not help, give those pools more copies than their min_size")
	}
	if r.SameDisk {
		return startOthers.Then("if a PG is inconsistent, this disk may have the only good copy, so keep it and swap in another").
			Plugin(r.Namespace, "osd replace %d", r.ID)
	}
	return advice.Do("put the old disk back if it still works, start any other OSD that is down, "+
		"or lower the min_size of those pools to the copies that are left").
		Then("if the disk is lost for good, accept losing that data").Plugin(r.Namespace, "%s --accept-loss", r.request())
}

// RequestAll says how to request the replacement of all OSDs on the device.
func (r Remedies) RequestAll() advice.Remedy {
	return advice.Do("request the replacement of all OSDs on it, which are then replaced together").Plugin(r.Namespace, r.request())
}

// request returns the plugin's arguments that request the replacement. All OSDs on a device need the same consent, so they
// cover the whole set.
func (r Remedies) request() advice.Text {
	switch {
	case r.Set == nil:
		return advice.Format("osd replace %d", r.ID)
	case r.Set.Kind == OnMetadata:
		return advice.Format("osd replace %d --metadata", r.ID)
	}
	return "osd replace " + advice.List(r.Set.IDs(), " ")
}

// abandon returns the step that gives up a destroyed OSD.
func (s State) abandon(when advice.Text) advice.Remedy {
	return advice.Do(when).Plugin(s.Namespace, "osd replace abandon %d", s.ID)
}

// awaitOrAbandonNode returns the remedy for a destroyed OSD whose node is away.
func (s State) awaitOrAbandonNode() advice.Remedy {
	return bringNodeBack.And(s.abandon("if it is permanently gone, abandon the replacement"))
}

// destroyByHand returns the step that destroys whichever OSD has the id now.
func (s State) destroyByHand(when advice.Text) advice.Remedy {
	return advice.Do(when).Plugin(s.Namespace, "ceph osd destroy %d --force", s.ID)
}

// repeatJob returns the step that deletes a failed Job, so that it runs again.
func (s State) repeatJob(name string) advice.Remedy {
	return advice.Do("correct the cause, and then try again").Kubectl(s.Namespace, "delete job %s", name)
}

// checkEmptyOSD returns the remedy for an OSD without data that Ceph refuses to destroy or purge.
func (s State) checkEmptyOSD() advice.Remedy {
	return advice.Do("check that osd.%d is down and out, and that Ceph objects only that it has not reported stats", s.ID).
		Plugin(s.Namespace, "ceph osd safe-to-destroy %d", s.ID)
}
