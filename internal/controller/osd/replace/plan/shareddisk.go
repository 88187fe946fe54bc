package plan

import (
	"fmt"
	"slices"

	"github.com/castellan-storage/castellan/internal/node/wire"
)

// withAssignedDisk uses the last attempt's disk as the match if a sibling may already be on it, because the
// node then no longer reports it as blank.
func (s State) withAssignedDisk() State {
	a := s.Saved.Attempt
	if a == nil || s.Match != nil || s.setKind() == "" {
		return s
	}
	siblingPrepared := slices.ContainsFunc(s.Siblings, func(m Sibling) bool { return m.Prepared })
	if s.setKind() == OnMetadata || siblingPrepared {
		s.Match = &wire.Match{OSD: s.ID, Device: a.Device, Serial: a.Serial, Proof: a.Proof}
		s.DiskQuestion = ""
	}
	return s
}

// siblingToAwait returns why this OSD must wait for a sibling before it is prepared, or "". OSDs are
// prepared in id order. A new metadata device must be assigned to all of them before the first is
// prepared, because the node stops matching the device once it is in use.
func (s State) siblingToAwait() string {
	mine := s.Saved.Attempt
	for _, m := range s.Siblings {
		awaitsPreparation := m.Joined && m.OldOSDGone && !m.Prepared
		if !awaitsPreparation {
			continue
		}
		lacksDiskShare := s.setKind() == OnDisk && !mine.sameLayout(m.Attempt)
		lacksMetadataDevice := s.setKind() == OnMetadata && !s.NewDeviceInUse && !mine.sameDisk(m.Attempt)
		goesFirst := m.ID < s.ID && m.MayStartAttempt && mine.sameLayout(m.Attempt)
		switch {
		case lacksDiskShare:
			return fmt.Sprintf("%s has not been assigned its share of %s yet", m, mine.Device)
		case lacksMetadataDevice:
			return fmt.Sprintf("%s has not been assigned %s yet", m, attemptedDisk(mine))
		case goesFirst:
			return fmt.Sprintf("%s comes first", m)
		}
	}
	return ""
}

// sameDisk reports whether two attempts use the same disk.
func (a *Attempt) sameDisk(o *Attempt) bool {
	return a != nil && o != nil && a.Device == o.Device && a.Serial == o.Serial
}

// sameLayout reports whether two attempts use the same disk and divide it the same way.
func (a *Attempt) sameLayout(o *Attempt) bool {
	return a.sameDisk(o) && slices.Equal(a.Set, o.Set)
}

// Shares returns the sorted old uuids of the OSDs that share the new disk, or nil if it is not
// shared.
func (s State) Shares() []string {
	if s.setKind() != OnDisk {
		return nil
	}
	uuids := []string{s.Saved.UUID}
	for _, m := range s.Siblings {
		if m.Joined {
			uuids = append(uuids, m.UUID)
		}
	}
	if len(uuids) == 1 {
		return nil
	}
	slices.Sort(uuids)
	return uuids
}

// unpreparedSiblings names the siblings that share the new disk and are not on it yet.
func (s State) unpreparedSiblings() string {
	if s.setKind() != OnDisk {
		return ""
	}
	return s.siblingNames(func(m Sibling) bool { return m.Joined && !m.Prepared })
}
