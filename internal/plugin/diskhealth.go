package plugin

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
)

// DiskSigns says why a disk counts as failing.
func DiskSigns(d cephv1.FailingDisk) string {
	var signs []string
	if d.SMARTFailed {
		signs = append(signs, "SMART failed")
	}
	if d.WearPercent >= cephv1.WornOutPercent {
		signs = append(signs, fmt.Sprintf("%d%% worn", d.WearPercent))
	}
	switch {
	case d.IOErrorCrashes == 1:
		signs = append(signs, "1 crash from an I/O error")
	case d.IOErrorCrashes > 1:
		signs = append(signs, fmt.Sprintf("%d crashes from I/O errors", d.IOErrorCrashes))
	}
	return strings.Join(signs, ", ")
}

// DiskName names a failing disk by its role and OSDs, as in "disk of osd.3".
func DiskName(d cephv1.FailingDisk) string {
	var osds []string
	for _, id := range d.OSDs {
		osds = append(osds, "osd."+strconv.Itoa(id))
	}
	if d.MetadataDevice {
		return "metadata device of " + strings.Join(osds, ", ")
	}
	return "disk of " + strings.Join(osds, ", ")
}

// DescribeFailingDisk says what is wrong with a disk and where to find it, as in "SMART failed; node a, serial S1".
// It omits the parts of the location that are unknown.
func DescribeFailingDisk(d cephv1.FailingDisk) string {
	var where []string
	if d.Node != "" {
		where = append(where, "node "+d.Node)
	}
	if d.Serial != "" {
		where = append(where, "serial "+d.Serial)
	}
	switch {
	case d.Slot != "":
		where = append(where, "slot "+d.Slot)
	case d.Path != "":
		where = append(where, d.Path)
	}

	if len(where) == 0 {
		return DiskSigns(d)
	}
	return DiskSigns(d) + "; " + strings.Join(where, ", ")
}

// FailingDisksOf returns the failing disks that an OSD uses.
func FailingDisksOf(h cephv1.DiskHealth, id int) []cephv1.FailingDisk {
	return slices.DeleteFunc(slices.Clone(h.Failing), func(d cephv1.FailingDisk) bool { return !slices.Contains(d.OSDs, id) })
}

// DiskHealthOf sums up what is known about the disks of an OSD. It never calls a disk healthy: many that pass SMART fail.
func DiskHealthOf(h cephv1.DiskHealth, id int) string {
	var failing []string
	for _, d := range FailingDisksOf(h, id) {
		if d.MetadataDevice {
			failing = append(failing, "metadata device: "+DiskSigns(d))
		} else {
			failing = append(failing, DiskSigns(d))
		}
	}
	if len(failing) > 0 {
		return "FAILING: " + strings.Join(failing, "; ")
	}

	text := "no SMART data"
	if _, passed := slices.BinarySearch(h.SMARTPassed, id); passed {
		text = "SMART passed"
	}
	if wear, known := h.WearPercent[strconv.Itoa(id)]; known {
		text += fmt.Sprintf(", %d%% worn", wear)
	}
	return text
}
