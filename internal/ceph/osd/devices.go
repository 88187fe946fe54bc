package osd

import (
	"context"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/castellan-storage/castellan/internal/ceph"
)

// Device is a disk in the output of `device ls`. Ceph lists only disks that have a model or serial number.
type Device struct {
	// ID is usually MODEL_SERIAL, with underscores for spaces.
	ID       string `json:"devid"`
	Location []struct {
		// Path is a link in /dev/disk/by-path, or "".
		Path string `json:"path"`
	} `json:"location"`
	// Daemons are the OSDs and mons that used the disk at their last boot, such as "osd.3".
	Daemons []string `json:"daemons"`
	// Wear is 1.0 at the end of the rated life. It is nil unless the disk is a SATA or NVMe SSD that Ceph has scraped.
	Wear *float64 `json:"wear_level"`
}

// OSDs returns the sorted IDs of the OSDs that use the disk.
func (d Device) OSDs() []int {
	var ids []int
	for _, daemon := range d.Daemons {
		if id, ok := IDOf(daemon); ok {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
}

// WearPercent returns the used share of the rated life, which can exceed 100, and whether it is known.
func (d Device) WearPercent() (int, bool) {
	if d.Wear == nil {
		return 0, false
	}
	return int(math.Round(*d.Wear * 100)), true // Ceph stores 0.03 as 0.029999999
}

// IDOf returns the ID in a name such as "osd.3", and false for any other daemon.
func IDOf(daemon string) (int, bool) {
	number, isOSD := strings.CutPrefix(daemon, "osd.")
	id, err := strconv.Atoi(number)
	return id, isOSD && err == nil
}

// Devices reads the disks of all daemons from the mgr's memory.
func (c Client) Devices(ctx context.Context) ([]Device, error) {
	return ceph.MgrJSON[[]Device](ctx, c.c, ceph.Query("device ls"))
}

// SMARTSample is the result of one run of smartctl.
type SMARTSample struct {
	Time time.Time
	// Passed is the disk's own verdict. It is nil if smartctl has failed, or if the disk has no SMART or has it turned off.
	Passed *bool
}

// smartSampleLayout is the format of a sample's time, which is in UTC (TIME_FORMAT in the mgr module devicehealth).
const smartSampleLayout = "20060102-150405"

// SMARTSamples reads the samples that the mgr has stored for a disk, oldest first. It does not touch the disk, but it
// is expensive: Ceph cannot send only the newest of its 180 daily samples, and reads them from the pool .mgr.
// ENOENT: Ceph does not know the disk. EAGAIN: that pool does not exist yet.
func (c Client) SMARTSamples(ctx context.Context, deviceID string) ([]SMARTSample, error) {
	type smartctl struct {
		Status struct {
			Passed *bool `json:"passed"`
		} `json:"smart_status"`
		// Support is missing before smartctl 7.3.
		Support struct {
			Enabled *bool `json:"enabled"`
		} `json:"smart_support"`
	}
	byTime, err := ceph.MgrJSON[map[string]smartctl](ctx, c.c, ceph.Query("device get-health-metrics", "devid", deviceID))
	if err != nil {
		return nil, err
	}

	var samples []SMARTSample
	for _, key := range slices.Sorted(maps.Keys(byTime)) {
		at, _ := time.Parse(smartSampleLayout, key) // a sample without a time counts as old
		passed := byTime[key].Status.Passed

		// smartctl lets a SCSI disk pass even if the disk is set never to report a failure.
		enabled := byTime[key].Support.Enabled
		turnedOff := enabled != nil && !*enabled
		if turnedOff && passed != nil && *passed {
			passed = nil
		}
		samples = append(samples, SMARTSample{Time: at, Passed: passed})
	}
	return samples, nil
}
