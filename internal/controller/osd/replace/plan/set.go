package plan

import (
	"fmt"
	"slices"
	"strings"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

// SetKind is the kind of device that the OSDs of a Set share.
type SetKind string

// The kinds of set.
const (
	// OnDisk OSDs share a data disk.
	OnDisk SetKind = "disk"
	// OnMetadata OSDs share a metadata device and keep their data disks.
	OnMetadata SetKind = "metadata"
)

// Set is a group of OSDs that are replaced together. Each needs its own request and saves an
// identical copy.
type Set struct {
	Kind SetKind `json:"kind"`
	// Members are sorted by id and have their old uuids.
	Members []Member `json:"members"`
}

// Member is one OSD of a set.
type Member struct {
	ID   int    `json:"id"`
	UUID string `json:"uuid"`
}

// Has reports whether an OSD is in the set.
func (s *Set) Has(id int, uuid string) bool { return slices.Contains(s.Members, Member{id, uuid}) }

// Same reports whether both sets are non-nil and equal.
func (s *Set) Same(other *Set) bool {
	return s != nil && other != nil && s.Kind == other.Kind && slices.Equal(s.Members, other.Members)
}

// Requested reports whether the annotations of OSD id request the replacement of this kind of device.
func (k SetKind) Requested(annotations map[string]string, id int) bool {
	if k == OnDisk {
		return spec.DiskRequested(annotations, id)
	}
	return spec.MetadataRequested(annotations, id)
}

// Annotation returns the annotation that requests the replacement of this kind of device.
func (k SetKind) Annotation() string {
	if k == OnDisk {
		return names.ReplaceAnnotation
	}
	return names.ReplaceMetadataDeviceAnnotation
}

// IDs returns the members' ids.
func (s *Set) IDs() []int {
	ids := make([]int, len(s.Members))
	for i, m := range s.Members {
		ids[i] = m.ID
	}
	return ids
}

// IDsOr returns the members' ids, or only id if s is nil, as it is for an OSD that is replaced alone.
func (s *Set) IDsOr(id int) []int {
	if s == nil {
		return []int{id}
	}
	return s.IDs()
}

// Sibling is the observed state of another OSD in the set.
type Sibling struct {
	Member
	// Joined is true if the sibling's saved state names this set.
	Joined bool
	// NotJoinedReason explains to the user why Joined is false. It may be "".
	NotJoinedReason string
	// Requested is true if the sibling's request annotation is valid.
	Requested bool
	// OldOSDGone is true if the OSD with Member.UUID has been destroyed or purged.
	OldOSDGone bool
	// In comes from the OSD map. Running is true if the OSD is up or its pod is ready.
	In, Running bool
	// Stopped is true if it is scaled to 0 and has no pods.
	Stopped bool
	// Safe is the answer of safe-to-destroy for the sibling, when all remaining OSDs of the set are checked together.
	Safe Answer
	// InPlace and Attempt are copied from the sibling's saved state.
	InPlace bool
	Attempt *Attempt
	// MayStartAttempt is true if it has an attempt that has not failed, and no prepare Job yet.
	MayStartAttempt bool
	// Prepared is true if a new OSD with its id was found on a disk.
	Prepared bool
}

func (sibling Sibling) String() string { return fmt.Sprintf("osd.%d", sibling.ID) }

// runs reports whether the sibling's old OSD is running.
func (sibling Sibling) runs() bool { return !sibling.OldOSDGone && sibling.Running }

// draining reports whether the sibling is still in, or not safe to destroy yet.
func (sibling Sibling) draining() bool {
	if sibling.OldOSDGone {
		return false
	}
	return sibling.In || sibling.Safe != Safe
}

// set returns the OSD's set, or nil if it is replaced alone or its request is not accepted yet.
func (s State) set() *Set {
	if s.Saved == nil {
		return nil
	}
	return s.Saved.Set
}

// setKind returns the kind of the OSD's set, or "" if it is replaced alone.
func (s State) setKind() SetKind {
	if s.set() == nil {
		return ""
	}
	return s.Saved.Set.Kind
}

// sharedDevice names the kind of device that the set shares.
func (s State) sharedDevice() string {
	if s.setKind() == OnMetadata {
		return "the metadata device"
	}
	return "the disk"
}

// siblingNames returns the comma-separated names of the siblings that match, or "".
func (s State) siblingNames(matches func(Sibling) bool) string {
	var names []string
	for _, sibling := range s.Siblings {
		if matches(sibling) {
			names = append(names, sibling.String())
		}
	}
	return strings.Join(names, ", ")
}

// awaitMembers waits until every OSD on the device has an accepted request, so that none is changed before all are confirmed.
// It returns false once that is so.
func (s State) awaitMembers(phase cephv1.OSDReplacementPhase) (Action, bool) {
	// The request was accepted as a rebuild on the same disk, and the user has turned it into a swap. Nobody has confirmed the
	// loss of whatever else is on that disk.
	if len(s.NonMembers) > 0 && s.setKind() == "" {
		return s.block(phase, "SharedDeviceChanged", "the disk cannot be pulled, because it holds "+strings.Join(s.NonMembers, ", ")+" too",
			advice.Do("go on with the rebuild on the same disk").Plugin(s.Namespace, "osd replace %d --same-disk", s.ID).
				Otherwise(s.cancelOrAbandon()).Then("then replace all OSDs on the disk")), true
	}

	// Nobody has confirmed the loss of an OSD that came to the device later, and it would be pulled with the others.
	if len(s.NonMembers) > 0 {
		return s.block(phase, "SharedDeviceChanged", fmt.Sprintf("%s of the set holds %s too, which was not there when the replacement was accepted",
			s.sharedDevice(), strings.Join(s.NonMembers, ", ")),
			advice.Do("cancel the replacement and request it again if no OSD is destroyed yet; otherwise move that OSD away first")), true
	}

	for _, sibling := range s.Siblings {
		accepted := sibling.Joined && sibling.Requested
		if sibling.OldOSDGone || accepted {
			continue
		}

		switch {
		case sibling.Joined:
			// The sibling had joined, and its request has been withdrawn since.
			return s.wait(phase, "SiblingsNotAccepted", fmt.Sprintf("%s on %s is returning to service", sibling, s.sharedDevice())), true
		case sibling.NotJoinedReason == "":
			return s.wait(phase, "SiblingsNotAccepted", fmt.Sprintf("%s on %s has not been accepted yet", sibling, s.sharedDevice())), true
		default:
			return s.block(phase, "SiblingsNotAccepted", fmt.Sprintf("%s on %s cannot join the replacement: %s", sibling, s.sharedDevice(), sibling.NotJoinedReason),
				advice.Do("the OSDs on it are replaced together: correct that; or cancel the others, and abandon any that is destroyed")).poll(PollCeph), true
		}
	}

	return Action{}, false
}

// Remaining returns the sorted ids of this OSD and its siblings that are not destroyed.
func (s State) Remaining() []int {
	ids := []int{s.ID}
	for _, sibling := range s.Siblings {
		if !sibling.OldOSDGone {
			ids = append(ids, sibling.ID)
		}
	}
	slices.Sort(ids)
	return ids
}

// allDrained reports whether all remaining OSDs of the set are out and jointly safe to destroy.
func (s State) allDrained() bool {
	return s.Safety == Safe && !slices.ContainsFunc(s.Siblings, Sibling.draining)
}

// awaitSetDestroyed waits until every OSD on the device is destroyed.
func (s State) awaitSetDestroyed(phase cephv1.OSDReplacementPhase) (Action, bool) {
	if a, ok := s.awaitMembers(phase); ok {
		return a, true
	}

	left := s.siblingNames(func(sibling Sibling) bool { return !sibling.OldOSDGone })
	if left == "" {
		return Action{}, false
	}
	return s.wait(phase, "SiblingsNotDestroyed", fmt.Sprintf("%s must not be pulled yet: %s on it has to be destroyed first", s.sharedDevice(), left)), true
}

// awaitSiblingsStopped waits until no remaining sibling is scaled up or has a pod.
func (s State) awaitSiblingsStopped(phase cephv1.OSDReplacementPhase) (Action, bool) {
	left := s.siblingNames(func(sibling Sibling) bool { return !sibling.OldOSDGone && !sibling.Stopped })
	if left == "" {
		return Action{}, false
	}
	return s.wait(phase, "SiblingsNotStopped", fmt.Sprintf("all OSDs on %s are destroyed together: %s has to be stopped first", s.sharedDevice(), left)), true
}
