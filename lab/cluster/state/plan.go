package state

import (
	"slices"
	"strings"

	"github.com/castellan-storage/castellan/lab/disk"
)

// DownPlan lists the resources to release when a lab is removed.
type DownPlan struct {
	Kill    []Process // the supervisor first: the kernel ends all below it
	Detach  []int     // loop devices
	Unmount []string  // newest first
}

// Machine is the observed state of the host.
type Machine struct {
	Self      int // the caller's pid, which is never killed
	Boot      string
	Processes []Process
	Loops     []disk.Attached
	Mounts    []string
}

// PlanDown selects the resources of the lab in dir. If the record was unreadable (no ID or PID),
// it still selects those under dir.
func PlanDown(l Lab, dir string, m Machine) DownPlan {
	var plan DownPlan
	under := func(path string) bool { return strings.HasPrefix(path, dir+"/") }
	for _, p := range m.Processes {
		marked := l.ID != "" && p.Lab == l.ID
		if !marked || p.Pid == m.Self || p.State == "Z" {
			continue
		}
		if p.Pid == l.Pid && p.Start == l.Start && l.Boot == m.Boot {
			plan.Kill = slices.Insert(plan.Kill, 0, p)
		} else {
			plan.Kill = append(plan.Kill, p)
		}
	}
	// Detach stacked loop devices before the disks beneath them.
	mine := map[int]bool{}
	for _, a := range m.Loops {
		if under(a.Backing) {
			mine[a.Number] = true
			plan.Detach = append(plan.Detach, a.Number)
		}
	}
	for _, a := range m.Loops {
		if mine[a.Over] && !mine[a.Number] {
			plan.Detach = slices.Insert(plan.Detach, 0, a.Number)
		}
	}
	for _, mount := range m.Mounts {
		if under(mount) {
			plan.Unmount = append(plan.Unmount, mount)
		}
	}
	slices.Reverse(plan.Unmount)
	return plan
}
