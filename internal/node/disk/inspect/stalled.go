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

// AvoidStalled returns a copy of n whose Stalled field lists the devices that hang now. Those devices are hidden from LVM
// (see Hidden). The copy's scans report them as unreadable even after they recover, because LVM still does not see their
// volumes. A command that must see every volume, such as the cleanup of a host, must not use it.
func (n Node) AvoidStalled(ctx context.Context) (Node, error) {
	devices, err := n.listDevices(ctx)
	n.Stalled = n.findStalled(ctx, devices)
	return n, err
}

// findStalled returns the kernel names of the devices that have requests pending and complete none within readTimeout, and
// of the devices that are stacked on them. It reads only the kernel's counters, because a process that reads such a device
// cannot even be killed. A hung device that nobody has tried to use is therefore not recognized.
func (n Node) findStalled(ctx context.Context, devices []device.Device) []string {
	// Every device with a request in flight is a suspect. suspects maps its kernel name to its counts of completed requests.
	suspects := map[string]string{}
	for _, dev := range devices {
		completed, pending := n.requestCounters(dev.Name)
		if !pending || !dev.HasNode || !n.isInScope(dev) || slices.Contains(n.Stalled, dev.Name) {
			continue
		}
		if network, err := n.onNetwork(ctx, dev.Name); network || err != nil {
			continue // A scan does not read such a device anyway.
		}
		suspects[dev.Name] = completed
	}

	// A device that is merely busy soon completes a request and drops out, so the full timeout passes only if a device
	// hangs.
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	for len(suspects) > 0 && ctx.Err() == nil {
		select {
		case <-ctx.Done():
		case <-time.After(stallPoll):
		}
		maps.DeleteFunc(suspects, func(name, before string) bool {
			completed, pending := n.requestCounters(name)
			return !pending || completed != before
		})
	}

	// A read of a partition or LV hangs with its disk. The list grows during the loop, so that every layer is reached.
	names := slices.AppendSeq(slices.Clone(n.Stalled), maps.Keys(suspects))
	for i := 0; i < len(names); i++ {
		for _, dev := range devices {
			if slices.Contains(dev.Parents, names[i]) && !slices.Contains(names, dev.Name) {
				names = append(names, dev.Name)
			}
		}
	}
	return names
}

// requestCounters returns a device's counts of completed reads and writes, and whether any request is in flight.
// The format is in the kernel's Documentation/block/stat.rst.
func (n Node) requestCounters(name string) (completed string, pending bool) {
	const reads, writes, inFlight = 0, 4, 8
	stat, _ := os.ReadFile(filepath.Join(n.Root, "sys/class/block", name, "stat")) //nolint:gosec // a fixed file of a device that the kernel lists
	fields := strings.Fields(string(stat))

	// A device without counters is not treated as stalled. Reads of it still have their own timeout.
	if len(fields) <= inFlight {
		return "", false
	}
	return fields[reads] + " " + fields[writes], fields[inFlight] != "0"
}
