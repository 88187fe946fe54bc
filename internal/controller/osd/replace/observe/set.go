package observe

import (
	"fmt"
	"maps"
	"slices"

	osdplan "github.com/castellan-storage/castellan/internal/controller/osd/plan"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/check"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/plan"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/view"
	"github.com/castellan-storage/castellan/internal/controller/osd/spec"
	"github.com/castellan-storage/castellan/internal/node/wire"
)

// set observes the OSD's siblings.
func (s *facts) set(v *view.View) {
	saved := s.Saved
	if saved.Dead != nil {
		s.DeadDue = saved.Dead.Add(view.DeadAfter)
		s.LongDead = !v.Now.Before(s.DeadDue)
	}
	s.MinSize = minSize(*saved, v)
	if saved.Set == nil {
		return
	}
	s.NonMembers = check.NonMembers(*saved, othersOn(v, saved.Node))
	for _, m := range saved.Set.Members {
		if m.ID == s.ID {
			continue
		}
		s.Siblings = append(s.Siblings, v.Sibling(m, saved, s.Requested))
	}
	for _, n := range joinedTo(v, *saved) {
		s.Joined = append(s.Joined, v.Sibling(plan.Member{ID: n.Record.ID, UUID: n.UUID}, &n, true))
		s.MinSize += metadataSize(n.Record)
	}
	if a := saved.Attempt; a != nil && saved.Set.Kind == plan.OnMetadata {
		s.Begun = slices.ContainsFunc(v.Records, func(r osdplan.Record) bool { return r.Node == saved.Node && inOSDMap(v, r) && on(r.OSD, *a) })
	}
}

// joinedTo returns the saved states of ready-for-swap OSDs in other sets that wait for the same
// metadata device.
func joinedTo(v *view.View, mine plan.SavedState) []plan.SavedState {
	var out []plan.SavedState
	for _, n := range readyStates(v) {
		if mine.Joins(n) {
			out = append(out, n)
		}
	}
	return out
}

// readyStates returns the saved states of all ready-for-swap OSDs, sorted by id.
func readyStates(v *view.View) []plan.SavedState {
	var out []plan.SavedState
	for _, id := range slices.Sorted(maps.Keys(v.Deployments)) {
		d := v.Deployments[id]
		n, err := plan.ParseSavedState(d.Annotations[spec.StateAnnotation], id)
		if _, ready := d.Annotations[spec.ReadyAnnotation]; err == nil && n != nil && ready {
			out = append(out, *n)
		}
	}
	return out
}

// inOSDMap reports whether Ceph still has the OSD of r.
func inOSDMap(v *view.View, r osdplan.Record) bool {
	_, ok := view.Intact(v.OSDMap, r.ID, r.UUID)
	return ok
}

// on reports whether an OSD has its database or WAL on the attempt's disk.
func on(r wire.OSD, a plan.Attempt) bool {
	return slices.ContainsFunc([]*wire.Part{r.DB, r.WAL}, func(p *wire.Part) bool {
		switch {
		case p == nil:
			return false
		case a.Serial != "" && p.Serial != "":
			return a.Serial == p.Serial
		}
		return a.Device != "" && (a.Device == p.ByID || a.Device == p.ByPath || p.Disk != "" && a.Device == "/dev/"+p.Disk)
	})
}

// behind finds siblings that were rebuilt on a new metadata device which then failed. They would
// have no device if the next one were filled without them, and each needs its own confirmation
// before it is destroyed again.
func (s *facts) behind(v *view.View, named bool) {
	saved, a := s.Saved, s.Saved.Attempt
	if saved.Set == nil || saved.Set.Kind != plan.OnMetadata || a == nil || a.Failed == "" {
		return
	}
	for _, m := range saved.Set.Members {
		o, recreated := view.Recreated(v.OSDMap, m.ID, m.UUID)
		d := v.Deployments[m.ID]
		if m.ID == s.ID || d == nil || !recreated {
			continue // not rebuilt, or destroyed once more
		}
		again, err := plan.ParseSavedState(d.Annotations[spec.StateAnnotation], m.ID)
		rec, known := v.Record(m.ID, d, o.UUID, false)
		if again != nil {
			rec.OSD, known = again.Record, true
		}
		if !known || !on(rec.OSD, *a) {
			continue
		}
		name := fmt.Sprintf("osd.%d", m.ID)
		request := fmt.Sprintf("kubectl annotate deployment %s %s=%s", spec.Name(m.ID), spec.MetadataAnnotation, spec.MetadataConfirmation(m.ID))
		refused := d.Annotations[spec.RefusedAnnotation]
		switch {
		case err != nil || again != nil:
			s.Behind = fmt.Sprintf("%s, which was rebuilt on %s too, is being replaced again and is not destroyed yet", name, a.Device)
			s.BehindHint = fmt.Sprintf("status.storage.replacements shows what it is waiting for; cancel it (annotation %s of %s) to continue without it", spec.MetadataAnnotation, name)
		case bool(o.Up) || d.Status.ReadyReplicas > 0 || named:
			continue // it works where it is, or the user has decided
		case view.MetadataRequested(d, m.ID) && refused == "":
			s.Behind, s.BehindHint = fmt.Sprintf("the replacement of %s, which was rebuilt on %s too, is being checked", name, a.Device), ""
		default:
			s.Behind = fmt.Sprintf("%s was rebuilt on %s before that failed, and is down", name, a.Device)
			if refused != "" && view.MetadataRequested(d, m.ID) {
				s.Behind += "; its replacement is refused: " + refused
			}
			s.BehindHint = fmt.Sprintf("request its replacement too, to include it: %s; or name the disk, to continue without it: %s=/dev/disk/by-id/... on the Deployment of osd.%d", request, spec.WithAnnotation, s.ID)
		}
		return
	}
}

// minSize returns the minimum size in bytes of a set's new disk: the space its OSDs used on the
// old one.
func minSize(n plan.SavedState, v *view.View) uint64 {
	if n.Set == nil {
		return 0
	}
	var total uint64
	for _, m := range n.Set.Members {
		rec := n.Record
		if m.ID != n.Record.ID {
			d := v.Deployments[m.ID]
			if d == nil {
				continue
			}
			other, err := plan.ParseSavedState(d.Annotations[spec.StateAnnotation], m.ID)
			if err != nil || other == nil || !n.Set.Same(other.Set) {
				continue // abandoned or already replaced
			}
			rec = other.Record
		}
		if n.Set.Kind == plan.OnDisk {
			total += rec.Data.Size
			continue
		}
		total += metadataSize(rec)
	}
	if n.Set.Kind == plan.OnDisk {
		total -= total / 100 // allow 1% for vendor differences
	}
	return total
}

// metadataSize returns the bytes that an OSD needs on a metadata device.
func metadataSize(rec wire.OSD) (total uint64) {
	for _, p := range []*wire.Part{rec.DB, rec.WAL} {
		if p != nil {
			total += p.Size
		}
	}
	return total
}
