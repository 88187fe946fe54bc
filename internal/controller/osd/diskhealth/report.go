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
	for i, s := range slices.Backward(samples) {
		switch {
		case s.Passed == nil:
			continue
		case !*s.Passed:
			return failed
		case i == len(samples)-1 && now.Sub(s.Time) <= maxPassAge:
			return passed
		}
		return noVerdict
	}
	return noVerdict
}

// report returns status.diskHealth. A disk whose samples were not read keeps its verdict in previous.
func report(observed Observed, previous cephv1.DiskHealth) cephv1.DiskHealth {
	failedBefore := map[string]bool{}
	for _, d := range previous.Failing {
		failedBefore[d.DeviceID] = d.SMARTFailed
	}
	deviceCount := map[int]int{}
	for _, d := range observed.Devices {
		for _, id := range d.OSDs() {
			deviceCount[id]++
		}
	}

	var health cephv1.DiskHealth
	failing := failingDisks{}
	for _, d := range observed.Devices {
		v, read := observed.Verdicts[d.ID]
		noNews := !read || v == unreadable || v == unanswered
		smartFailed := v == failed || (noNews && failedBefore[d.ID])
		wear, hasWear := d.WearPercent()

		for _, id := range d.OSDs() {
			record := observed.OSDs[id].CurrentDisk()
			part, metadata := partOn(d, record, deviceCount[id])
			if smartFailed || wear >= cephv1.WornOutPercent {
				entry := failing.add(id, record, identify(d, part), metadata)
				entry.DeviceID = d.ID
				entry.SMARTFailed = smartFailed
				entry.WearPercent = wear
			}

			// A metadata device that passes says nothing about the data disk.
			if part == nil || metadata {
				continue
			}
			_, passedBefore := slices.BinarySearch(previous.SMARTPassed, id)
			if v == passed || (!read && passedBefore) {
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

// partOn returns the part of an OSD that is on a disk, or nil if that is not certain. The OSD has deviceCount disks in Ceph.
func partOn(d osd.Device, r reports.Record, deviceCount int) (_ *wire.Part, metadata bool) {
	for i, part := range []*wire.Part{&r.Data, r.DB, r.WAL} {
		if part != nil && (hasSerial(d, *part) || inSlot(d, *part)) {
			return part, i > 0
		}
	}
	if deviceCount == 1 && r.DB == nil && r.WAL == nil {
		return &r.Data, false
	}
	return nil, false
}

func hasSerial(d osd.Device, p wire.Part) bool {
	return p.Serial != "" && strings.HasSuffix("_"+d.ID, "_"+strings.ReplaceAll(p.Serial, " ", "_"))
}

func inSlot(d osd.Device, p wire.Part) bool {
	for _, at := range d.Location {
		if at.Path != "" && at.Path == wholeDisk(p.ByPath) {
			return true
		}
	}
	return false
}

var partitionSuffix = regexp.MustCompile(`-part\d+$`)

// wholeDisk returns the link in /dev/disk to the disk that a partition is on.
func wholeDisk(link string) string { return partitionSuffix.ReplaceAllString(link, "") }

// partAt returns the part of an OSD behind one of its files, or nil if that is not certain. file is "" if it is unknown.
func partAt(file string, r reports.Record) (_ *wire.Part, metadata bool) {
	switch path.Base(file) {
	case "block.db":
		return r.DB, true
	case "block.wal":
		return r.WAL, true
	}
	if file == "" && (r.DB != nil || r.WAL != nil) {
		return nil, false
	}
	return &r.Data, false
}

// describe returns the disk below a part, which may be nil.
func describe(p *wire.Part) cephv1.OSDDisk {
	if p == nil {
		return cephv1.OSDDisk{}
	}
	return cephv1.OSDDisk{
		Serial: p.Serial, Model: p.Model,
		Path: cmp.Or(wholeDisk(p.ByPath), wholeDisk(p.ByID), p.Path),
		Slot: cmp.Or(device.Place(p.Enclosure, p.Bay), p.Slot),
	}
}

// identify describes the disk that Ceph has a verdict on. If the node knows another serial number or none, Ceph's ID
// takes its place, so that the verdict never names another disk.
func identify(d osd.Device, p *wire.Part) cephv1.OSDDisk {
	disk := describe(p)
	if p == nil || !hasSerial(d, *p) {
		disk.Serial = d.ID
	}
	return disk
}

// failingDisks has one entry for each disk, however many OSDs and signs it has.
type failingDisks map[diskKey]*cephv1.FailingDisk

type diskKey struct{ node, disk string }

// add returns the entry of a disk, with the OSD in it.
func (all failingDisks) add(id int, r reports.Record, disk cephv1.OSDDisk, metadata bool) *cephv1.FailingDisk {
	node := r.Node
	if r.OnPVC() {
		node = r.Host // a portable OSD has none
	}
	key := diskKey{node, cmp.Or(disk.Path, disk.Serial, strconv.Itoa(id))}
	if r.OnPVC() {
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
