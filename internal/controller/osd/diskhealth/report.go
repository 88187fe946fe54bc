package diskhealth

import (
	"cmp"
	"maps"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/reports"
)

const (
	// maxPassAge is how long a passed sample counts. It allows for two missed scrapes.
	maxPassAge = 3 * 24 * time.Hour
	// maxFailing limits the size of the status.
	maxFailing = 200
)

// verdict is what a disk's SMART samples say.
type verdict int

const (
	noVerdict verdict = iota
	passed
	failed
	// unreadable means that Ceph has returned an error instead of the samples, and unanswered that it has returned nothing.
	unreadable
	unanswered
)

// verdictOf judges samples, which are sorted oldest first. A dying disk often stops answering smartctl, so a
// failure counts until the disk passes again, and a pass counts only while it is the newest sample.
func verdictOf(samples []osd.SMARTSample, now time.Time) verdict {
	for i, sample := range slices.Backward(samples) {
		switch {
		case sample.Passed == nil:
			continue
		case !*sample.Passed:
			return failed
		case i == len(samples)-1 && now.Sub(sample.Time) <= maxPassAge:
			return passed
		}
		return noVerdict
	}
	return noVerdict
}

// report returns the new status.diskHealth. previous is the current status: a disk whose samples have not been read yet,
// such as after a restart of the operator, keeps the verdict that it has there.
func report(observed Observed, previous cephv1.DiskHealth) cephv1.DiskHealth {
	failedBefore := map[string]bool{}
	for _, disk := range previous.Failing {
		failedBefore[disk.DeviceID] = disk.SMARTFailed
	}
	deviceCount := map[int]int{}
	for _, disk := range observed.Devices {
		for _, id := range disk.OSDs() {
			deviceCount[id]++
		}
	}

	var health cephv1.DiskHealth
	failing := failingDisks{}
	for _, disk := range observed.Devices {
		result, read := observed.Verdicts[disk.ID]
		noNews := !read || result == unreadable || result == unanswered
		smartFailed := result == failed || (noNews && failedBefore[disk.ID])
		wear, hasWear := disk.WearPercent()

		for _, id := range disk.OSDs() {
			record := observed.OSDs[id].CurrentDisk()
			part, metadata := partOn(disk, record, deviceCount[id])
			if smartFailed || wear >= cephv1.WornOutPercent {
				entry := failing.add(id, record, identify(disk, part), metadata)
				entry.DeviceID = disk.ID
				entry.SMARTFailed = smartFailed
				entry.WearPercent = wear
			}

			// A metadata device that passes says nothing about the data disk.
			if part == nil || metadata {
				continue
			}
			_, passedBefore := slices.BinarySearch(previous.SMARTPassed, id)
			if result == passed || (!read && passedBefore) {
				health.SMARTPassed = append(health.SMARTPassed, id)
			}
			if hasWear {
				if health.WearPercent == nil {
					health.WearPercent = map[string]int{}
				}
				health.WearPercent[strconv.Itoa(id)] = wear
			}
		}
	}
	slices.Sort(health.SMARTPassed)

	// A crash from an I/O error marks a disk as failing, whatever SMART says.
	for _, id := range slices.Sorted(maps.Keys(observed.IOErrors)) {
		record := observed.OSDs[id].CurrentDisk()
		for _, crash := range observed.IOErrors[id] {
			part, metadata := partAt(crash.IOErrorPath, record)
			failing.add(id, record, describe(part), metadata).IOErrorCrashes++
		}
	}
	health.Failing = failing.list()
	return health
}

// partOn returns the part of an OSD (its data, DB or WAL) that is on a disk, or nil if that is not certain. metadata is true
// for a DB or WAL. deviceCount is the number of disks that Ceph lists for the OSD.
func partOn(disk osd.Device, record reports.Record, deviceCount int) (_ *wire.Part, metadata bool) {
	for i, part := range []*wire.Part{&record.Data, record.DB, record.WAL} {
		if part != nil && (hasSerial(disk, *part) || inSlot(disk, *part)) {
			return part, i > 0
		}
	}
	if deviceCount == 1 && record.DB == nil && record.WAL == nil {
		return &record.Data, false
	}
	return nil, false
}

// hasSerial reports whether Ceph's device ID, which has the form VENDOR_MODEL_SERIAL, ends in the part's serial number.
func hasSerial(disk osd.Device, part wire.Part) bool {
	return part.Serial != "" && strings.HasSuffix("_"+disk.ID, "_"+strings.ReplaceAll(part.Serial, " ", "_"))
}

// inSlot reports whether Ceph has seen the disk under the by-path link of the part's disk.
func inSlot(disk osd.Device, part wire.Part) bool {
	for _, at := range disk.Location {
		if at.Path != "" && at.Path == wholeDisk(part.ByPath) {
			return true
		}
	}
	return false
}

var partitionSuffix = regexp.MustCompile(`-part\d+$`)

// wholeDisk returns the link in /dev/disk to the disk that a partition is on.
func wholeDisk(link string) string { return partitionSuffix.ReplaceAllString(link, "") }

// partAt returns the part of an OSD behind one of its files, or nil if that is not certain. file is "" if it is unknown.
func partAt(file string, record reports.Record) (_ *wire.Part, metadata bool) {
	switch path.Base(file) {
	case "block.db":
		return record.DB, true
	case "block.wal":
		return record.WAL, true
	}
	if file == "" && (record.DB != nil || record.WAL != nil) {
		return nil, false
	}
	return &record.Data, false
}

// describe returns the disk below a part, which may be nil.
func describe(part *wire.Part) cephv1.OSDDisk {
	if part == nil {
		return cephv1.OSDDisk{}
	}
	return cephv1.OSDDisk{
		Serial: part.Serial, Model: part.Model,
		Path: cmp.Or(wholeDisk(part.ByPath), wholeDisk(part.ByID), part.Path),
		Slot: cmp.Or(device.Place(part.Enclosure, part.Bay), part.Slot),
	}
}

// identify describes the disk that Ceph has a verdict on. If the node has reported another serial number or none, Ceph's device ID
// is shown as the serial number, so that the user is never sent to pull a different disk.
func identify(cephDevice osd.Device, part *wire.Part) cephv1.OSDDisk {
	disk := describe(part)
	if part == nil || !hasSerial(cephDevice, *part) {
		disk.Serial = cephDevice.ID
	}
	return disk
}

// failingDisks has one entry for each disk, even if several OSDs use it or it shows several signs of failure.
type failingDisks map[diskKey]*cephv1.FailingDisk

type diskKey struct{ node, disk string }

// add adds an OSD to the entry of a disk, which it creates if necessary, and returns the entry.
func (all failingDisks) add(id int, record reports.Record, disk cephv1.OSDDisk, metadata bool) *cephv1.FailingDisk {
	node := record.Node
	if record.OnPVC() {
		node = record.Host // a portable OSD has none
	}
	key := diskKey{node, cmp.Or(disk.Path, disk.Serial, strconv.Itoa(id))}
	if record.OnPVC() {
		key.disk = cmp.Or(disk.Serial, strconv.Itoa(id)) // the volumes of different OSDs can have the same path
	}

	entry := all[key]
	if entry == nil {
		entry = &cephv1.FailingDisk{Node: node, OSDDisk: disk, MetadataDevice: metadata}
		all[key] = entry
	}
	if i, listed := slices.BinarySearch(entry.OSDs, id); !listed {
		entry.OSDs = slices.Insert(entry.OSDs, i, id)
	}
	return entry
}

// list returns the entries by their first OSD. Disks that are only worn come last, and so are the first to be left out.
func (all failingDisks) list() []cephv1.FailingDisk {
	var list []cephv1.FailingDisk
	for _, entry := range all {
		list = append(list, *entry)
	}

	rank := func(d cephv1.FailingDisk) int {
		if d.SMARTFailed || d.IOErrorCrashes > 0 {
			return 0
		}
		return 1
	}

	slices.SortFunc(list, func(a, b cephv1.FailingDisk) int {
		return cmp.Or(cmp.Compare(rank(a), rank(b)), slices.Compare(a.OSDs, b.OSDs), cmp.Compare(a.Path, b.Path), cmp.Compare(a.Serial, b.Serial))
	})
	return list[:min(len(list), maxFailing)]
}
