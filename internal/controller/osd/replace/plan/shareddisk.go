package plan

import (
	"fmt"
	"slices"

	"github.com/castellan-storage/castellan/internal/node/wire"
)

// This file coordinates the OSDs of a set while they are prepared, one after the other, on the new device that they share.

// withAssignedDisk returns the state with the last attempt's disk as its Match, if a sibling may already be on that disk. The
// node matches only blank disks, so it no longer reports that one.
func (s State) withAssignedDisk() State {
	attempt := s.Saved.Attempt
	if attempt == nil || s.Match != nil || s.setKind() == "" {
		return s
	}

	siblingPrepared := slices.ContainsFunc(s.Siblings, func(sibling Sibling) bool { return sibling.Prepared })
	if s.setKind() == OnMetadata || siblingPrepared {
		s.Match = &wire.Match{OSD: s.ID, Device: attempt.Device, Serial: attempt.Serial, Size: attempt.Size, Proof: "the last attempt used it"}
		s.DiskQuestion = ""
	}
	return s
}

// siblingToAwait returns why this OSD must wait for a sibling before it is prepared, or "". OSDs are
// prepared in id order. A new metadata device must be assigned to all of them before the first is
// prepared, because the node stops matching the device once it is in use.
func (s State) siblingToAwait() string {
	attempt := s.Saved.Attempt
	for _, sibling := range s.Siblings {
		awaitsPreparation := sibling.Joined && sibling.OldOSDGone && !sibling.Prepared
		if !awaitsPreparation {
			continue
		}

		// Each OSD saves its own attempt. They have to agree on the disk and its division before any of them writes to it.
		lacksDiskShare := s.setKind() == OnDisk && !attempt.sameLayout(sibling.Attempt)
		lacksMetadataDevice := s.setKind() == OnMetadata && !s.NewDeviceInUse && !attempt.sameDisk(sibling.Attempt)
		goesFirst := sibling.ID < s.ID && sibling.MayStartAttempt && attempt.sameLayout(sibling.Attempt)

		switch {
		case lacksDiskShare:
			return fmt.Sprintf("%s has not been assigned its share of %s yet", sibling, attempt.Device)
		case lacksMetadataDevice:
			return fmt.Sprintf("%s has not been assigned %s yet", sibling, attemptedDisk(attempt))
		case goesFirst:
			return fmt.Sprintf("%s comes first", sibling)
		}
	}
	return ""
}

// sameDisk reports whether two attempts use the same disk.
func (a *Attempt) sameDisk(other *Attempt) bool {
	return a != nil && other != nil && a.Device == other.Device && a.Serial == other.Serial
}

// sameLayout reports whether two attempts use the same disk and divide it the same way.
func (a *Attempt) sameLayout(other *Attempt) bool {
	return a.sameDisk(other) && slices.Equal(a.Set, other.Set)
}

// Shares returns the sorted old uuids of the OSDs that share the new disk, or nil if it is not
// shared.
func (s State) Shares() []string {
	if s.setKind() != OnDisk {
		return nil
	}

	// A sibling that has been abandoned is no longer joined, and gets no share.
	uuids := []string{s.Saved.UUID}
	for _, sibling := range s.Siblings {
		if sibling.Joined {
			uuids = append(uuids, sibling.UUID)
		}
	}
	if len(uuids) == 1 {
		return nil
	}

	slices.Sort(uuids)
	return uuids
}

// unpreparedSiblings names the siblings that share the new disk and are not on it yet. It is empty for a metadata
// device, where an OSD that cannot be rebuilt must not delay the others.
func (s State) unpreparedSiblings() string {
	if s.setKind() != OnDisk {
		return ""
	}
	return s.siblingNames(func(sibling Sibling) bool { return sibling.Joined && !sibling.Prepared })
}
