package observe

import (
	"slices"

	"github.com/castellan-storage/castellan/internal/controller/osd/replace/check"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/plan"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/view"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/reports"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

// readSet observes the OSD's siblings.
func (s *facts) readSet(v *view.View) {
	saved := s.Saved
	if saved.Set == nil {
		if s.Operation == spec.Replace && !s.SameDisk {
			s.NonMembers = saved.Record.Data.Beside // only a request for the same disk is accepted with any
		}
		return
	}

	s.NonMembers = check.NonMembers(*saved, osdsOnNode(v, saved.Node))
	for _, m := range saved.Set.Members {
		if m.ID == s.ID {
			continue
		}
		s.Siblings = append(s.Siblings, v.Sibling(m, saved))
	}

	if a := saved.Attempt; a != nil && saved.Set.Kind == plan.OnMetadata {
		s.NewDeviceInUse = slices.ContainsFunc(v.OSDs.DisksOn(saved.Node), func(r reports.Record) bool {
			return inOSDMap(v, r) && hasMetadataOnAttemptDisk(r.OSD, *a)
		})
	}
}

// inOSDMap reports whether Ceph still has the OSD of r.
func inOSDMap(v *view.View, r reports.Record) bool {
	_, ok := view.Intact(v.OSDMap, r.ID, r.UUID)
	return ok
}

// hasMetadataOnAttemptDisk reports whether an OSD has its database or WAL on the attempt's disk.
func hasMetadataOnAttemptDisk(r wire.OSD, a plan.Attempt) bool {
	return slices.ContainsFunc([]*wire.Part{r.DB, r.WAL}, func(p *wire.Part) bool {
		switch {
		case p == nil:
			return false
		case a.Serial != "" && p.Serial != "":
			return a.Serial == p.Serial
		}
		byKernelName := p.Disk != "" && a.Device == "/dev/"+p.Disk
		named := a.Device == p.ByID || a.Device == p.ByPath || byKernelName
		return a.Device != "" && named
	})
}
