package prepare

import (
	"slices"

	"github.com/castellan-storage/castellan/internal/node/device"
)

// colocated returns the partitions and active LVs that share a disk with d and hold no OSD of this
// cluster.
func colocated(d device.Device, devices []device.Device, ours func(device.OSD) bool) []string {
	t := tree{devices: devices, ours: ours, visited: map[string]bool{}}
	for _, disk := range t.below(d) {
		for _, child := range t.named(disk.Children) {
			t.visit(child, disk)
		}
	}
	slices.Sort(t.others)
	return t.others
}

type tree struct {
	devices []device.Device
	ours    func(device.OSD) bool
	visited map[string]bool
	others  []string
}

func (t *tree) named(names []string) []device.Device {
	var out []device.Device
	for _, d := range t.devices {
		if slices.Contains(names, d.Name) {
			out = append(out, d)
		}
	}
	return out
}

// below returns the disks underlying d, or d itself if it has no parents.
func (t *tree) below(d device.Device) []device.Device {
	parents := t.named(d.Parents)
	if len(parents) == 0 {
		return []device.Device{d}
	}
	var disks []device.Device
	for _, p := range parents {
		disks = append(disks, t.below(p)...)
	}
	return disks
}

// visit walks the descendants of a device. Only leaves count, and a mapping has the same owner as
// its parent.
func (t *tree) visit(d, on device.Device) {
	if t.visited[d.Name] {
		return
	}
	t.visited[d.Name] = true
	mine := slices.ContainsFunc(d.OSDs, t.ours)
	children := t.named(d.Children)
	if mine && d.Type == device.LVM {
		return // whatever is on our LV is ours too
	}
	for _, c := range children {
		t.visit(c, d)
	}
	decryptsOurs := d.Type == device.Crypt && slices.ContainsFunc(on.OSDs, t.ours)
	if len(children) == 0 && !mine && !decryptsOurs {
		t.others = append(t.others, d.Path)
	}
}
