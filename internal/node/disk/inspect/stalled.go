package inspect

import (
	"context"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/castellan-storage/castellan/internal/node/device"
)

// stallPoll is how often the counters of a busy device are compared.
const stallPoll = 20 * time.Millisecond

// ErrStalled is in Result.Unreadable for a device that the scan has not opened.
var ErrStalled = errors.New("it does not answer: requests are pending, and none completes")

// AvoidStalled returns a Node that hides the devices which are stalled now from LVM. Its scans report them as
// unreadable even after they recover, because LVM still does not see their volumes. A command that must see
// every volume, such as a wipe, does not use it.
func (n Node) AvoidStalled(ctx context.Context) (Node, error) {
	devices, err := n.listDevices(ctx)
	n.Stalled = n.findStalled(ctx, devices)
	return n, err
}

// findStalled returns the kernel names of the devices that have requests pending and complete none within
// readTimeout, and of those stacked on them. It reads only the kernel's counters: a process that reads such
// a device cannot even be killed. A device that nobody has tried to use is not recognized.
func (n Node) findStalled(ctx context.Context, devices []device.Device) []string {
	waiting := map[string]string{} // the completion counters, by kernel name
	for _, d := range devices {
		completed, pending := n.requestCounters(d.Name)
		if !pending || !d.HasNode || !n.admits(d) || slices.Contains(n.Stalled, d.Name) {
			continue
		}
		if network, err := n.onNetwork(ctx, d.Name); network || err != nil {
			continue // a scan does not read such a device anyway
		}
		waiting[d.Name] = completed
	}
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	for len(waiting) > 0 && ctx.Err() == nil {
		select {
		case <-ctx.Done():
		case <-time.After(stallPoll):
		}
		maps.DeleteFunc(waiting, func(name, before string) bool {
			completed, pending := n.requestCounters(name)
			return !pending || completed != before
		})
	}
	names := slices.AppendSeq(slices.Clone(n.Stalled), maps.Keys(waiting))
	for i := 0; i < len(names); i++ {
		for _, d := range devices {
			if slices.Contains(d.Parents, names[i]) && !slices.Contains(names, d.Name) {
				names = append(names, d.Name)
			}
		}
	}
	return names
}

// requestCounters returns a device's counts of completed reads and writes, and whether any request is in flight.
// The format is in the kernel's Documentation/block/stat.rst.
func (n Node) requestCounters(name string) (completed string, pending bool) {
	const reads, writes, inFlight = 0, 4, 8
	stat, err := os.ReadFile(filepath.Join(n.Root, "sys/class/block", name, "stat")) //nolint:gosec // a fixed file of a device that the kernel lists
	fields := strings.Fields(string(stat))
	if err != nil || len(fields) <= inFlight {
		return "", false // its reads have their own timeout
	}
	return fields[reads] + " " + fields[writes], fields[inFlight] != "0"
}
