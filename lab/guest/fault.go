package guest

import (
	"context"
	"fmt"
	"slices"
	"strings"
)

// Fault is how a disk misbehaves.
type Fault string

// The faults of a disk.
const (
	// Healthy ends a fault. Stalled requests complete.
	Healthy Fault = "heal"
	// Failing answers every request with an I/O error (dm-flakey).
	Failing Fault = "fail"
	// Stalled holds every request for an hour (dm-delay).
	Stalled Fault = "stall"
)

// faultTargets are the device-mapper targets of the faults, given a device and an offset.
var faultTargets = map[Fault]string{Healthy: "linear %s %s", Failing: "flakey %s %s 0 3600", Stalled: "delay %s %s 3600000"}

// SetFault makes the active logical volumes on a disk fail, stall or work again, until they are
// deactivated. The disk is given by serial number or kernel name. Direct access to it, as by a raw OSD or
// to LVM's metadata, is not affected.
func (g *Guest) SetFault(ctx context.Context, what string, f Fault) error {
	rec, err := load(g.dir)
	if err != nil {
		return err
	}
	i, err := rec.find(what)
	if err != nil {
		return err
	}
	number, err := g.Output(ctx, "cat", "/sys/block/"+g.disk(rec.Disks[i]).Name+"/dev")
	if err != nil {
		return err
	}
	current, err := g.Output(ctx, "dmsetup", "table")
	if err != nil {
		return err
	}
	tables := withFault(current, strings.TrimSpace(number), f)
	if len(tables) == 0 {
		return fmt.Errorf("the disk %s has no active logical volume", what)
	}
	for name, table := range tables {
		if _, err := g.Output(ctx, "dmsetup", "reload", name, "--table", table); err != nil {
			return err
		}
		// udev probes the volume, and stalls with it.
		if _, err := g.Output(ctx, "dmsetup", "resume", "--noudevsync", "--nolockfs", name); err != nil {
			return err
		}
	}
	return nil
}

// withFault takes the output of `dmsetup table` and returns new tables for the volumes that have a
// segment on the device major:minor.
func withFault(current, device string, f Fault) map[string]string {
	all, changed := map[string]string{}, map[string]string{}
	for line := range strings.Lines(current) {
		name, segment, _ := strings.Cut(line, ": ")
		w := strings.Fields(segment) // start, length, target, device, offset
		onDisk := len(w) >= 5 && w[3] == device && slices.Contains([]string{"linear", "flakey", "delay"}, w[2])
		if onDisk {
			segment = fmt.Sprintf("%s %s "+faultTargets[f]+"\n", w[0], w[1], w[3], w[4])
		}
		all[name] += segment
		if onDisk || changed[name] != "" {
			changed[name] = all[name]
		}
	}
	return changed
}
