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

// readSet sets Siblings, NonMembers and NewDeviceInUse.
func (s *facts) readSet(snapshot *view.View) {
	saved := s.Saved
	if saved.Set == nil {
		if s.Operation == spec.Replace && !s.SameDisk {
			// Beside is empty unless the request was accepted as a rebuild on the same disk, and has become a swap since.
			s.NonMembers = saved.Record.Data.Beside
		}
		return
	}

	s.NonMembers = check.NonMembers(*saved, osdsOnNode(snapshot, saved.Node))
	for _, member := range saved.Set.Members {
		if member.ID == s.ID {
			continue
		}
		s.Siblings = append(s.Siblings, snapshot.Sibling(member, saved))
	}

	if attempt := saved.Attempt; attempt != nil && saved.Set.Kind == plan.OnMetadata {
		s.NewDeviceInUse = slices.ContainsFunc(snapshot.OSDs.DisksOn(saved.Node), func(r reports.Record) bool {
			return inOSDMap(snapshot, r) && hasMetadataOnAttemptDisk(r.OSD, *attempt)
		})
	}
}

// inOSDMap reports whether Ceph still has the OSD of record.
func inOSDMap(snapshot *view.View, record reports.Record) bool {
	_, ok := view.Intact(snapshot.OSDMap, record.ID, record.UUID)
	return ok
}

// hasMetadataOnAttemptDisk reports whether an OSD has its database or WAL on the attempt's disk.
func hasMetadataOnAttemptDisk(osd wire.OSD, attempt plan.Attempt) bool {
	return slices.ContainsFunc(osd.MetadataParts(), func(part *wire.Part) bool {
		if attempt.Serial != "" && part.Serial != "" {
			return attempt.Serial == part.Serial
		}
		byKernelName := part.Disk != "" && attempt.Device == "/dev/"+part.Disk
		named := attempt.Device == part.ByID || attempt.Device == part.ByPath || byKernelName
		return attempt.Device != "" && named
	})
}
