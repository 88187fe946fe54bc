package plan

import (
	"fmt"
	"strings"

	"github.com/castellan-storage/castellan/internal/osd/spec"
)

// Remedies builds the advice for OSDs that cannot be drained. The refusals of package check and the waits of this package
// give the same advice.
type Remedies struct {
	ID int
	// Set is the OSD's set, or nil.
	Set *Set
	// SameDisk is true if the OSD is to be rebuilt on its own disk.
	SameDisk bool
	// KeyInDoubt means that an OSD on the device might not open its volumes again after a stop.
	KeyInDoubt bool
}

func (s State) remedies() Remedies {
	return Remedies{ID: s.ID, Set: s.Saved.Set, SameDisk: s.SameDisk, KeyInDoubt: s.KeyInDoubt}
}

// OneCopyFewer says how to give the consent to stop a working OSD. While an encryption key is in doubt, the disruption budget
// refuses that stop, so the advice is to restore the key instead.
func (r Remedies) OneCopyFewer() string {
	if r.KeyInDoubt {
		return "restore its encryption key as status.components.encryption says; without the key, it must run until another OSD has its data"
	}
	return "confirm running with one copy fewer until the new disk is filled; that consent expires after spec.disruptionManagement.osdMaintenanceTimeout, " +
		"so give it while all PGs are clean: " + r.confirm("--one-copy-fewer", spec.OneCopyFewer)
}

// DataAtRisk says what to do about PGs that need the OSD. running is whether any OSD on the device runs.
func (r Remedies) DataAtRisk(running bool) string {
	const startOthers = "start any other OSD that is down"

	// Accepting a loss never stops a working OSD, so that remedy is offered only for a device that is down.
	if running {
		return startOthers + ", wait for any recovery, and run ceph pg repair for any inconsistent PG; " +
			"if that does not help, give those pools more copies than their min_size"
	}
	if r.SameDisk {
		return fmt.Sprintf("%s; if a PG is inconsistent, this disk may have the only good copy, so keep it and swap in another: "+
			"run kubectl castellan osd replace %d", startOthers, r.ID)
	}
	return "put the old disk back if it still works, " + startOthers + ", or lower the min_size of those pools to the copies that are left; " +
		"if the disk is lost for good, accept losing that data: " + r.confirm("--accept-loss", spec.AcceptLoss)
}

// confirm returns the command that gives a consent, and the annotation that does the same.
func (r Remedies) confirm(flag string, consent spec.Consent) string {
	arguments := fmt.Sprint(r.ID)
	annotation := OnDisk.Annotation() + "=" + consent.Added(spec.Confirmation(r.ID))

	// All OSDs on a device need the same consent, so the command has to cover the whole set.
	switch {
	case r.Set == nil:
		return fmt.Sprintf("run kubectl castellan osd replace %s %s, or set %s", arguments, flag, annotation)
	case r.Set.Kind == OnMetadata:
		arguments += " --metadata"
		annotation = OnMetadata.Annotation() + "=" + consent.Added(spec.MetadataConfirmation(r.ID))
	default:
		arguments = strings.Trim(fmt.Sprint(r.Set.IDs()), "[]") // such as "4 5"
	}

	return fmt.Sprintf("run kubectl castellan osd replace %s %s, or annotate each OSD on the device like this one: %s", arguments, flag, annotation)
}
