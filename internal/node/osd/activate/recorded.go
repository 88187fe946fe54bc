package activate

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/disk/inspect"
)

// disksFile in an OSD's directory lists the disks of its last start, by their stable names.
const disksFile = "castellan-disks"

// Recorded is a Node that looks at other disks only if the OSD is not on its recorded ones. A timeout
// would not be enough: a process that has read a stalled disk cannot exit until the disk answers.
type Recorded struct {
	Node
	Runner  Runner
	Request Request
	// Path is the device that a raw OSD was created on, or "". Kernel names change, so it is tried only after disksFile.
	Path string
	// ScanOnly scans the named devices, or all if there are none, and keeps LVM from opening others
	// until it is called again.
	ScanOnly func(ctx context.Context, only []string) (inspect.Result, error)
}

// Scan implements Node. The recorded disks are only a hint: labels and tags decide.
func (r Recorded) Scan(ctx context.Context) (inspect.Result, error) {
	file := filepath.Join(r.Request.Dir, disksFile)
	// Each attempt is a list of devices to scan. The first that shows all disks of the OSD wins.
	var attempts [][]string
	if last, err := os.ReadFile(file); err == nil && len(last) > 0 { //nolint:gosec // in the OSD's own directory
		attempts = append(attempts, strings.Split(string(last), "\n"))
	}
	if r.Path != "" && r.Request.Mode == "raw" {
		attempts = append(attempts, []string{r.Path})
	}
	attempts = append(attempts, nil) // the last resort is a scan of all devices

	var observed inspect.Result
	var err error
	for _, only := range attempts {
		observed, err = r.ScanOnly(ctx, only)
		if err != nil {
			continue
		}
		if disks, err := r.neededDisks(ctx, observed); err == nil {
			_ = os.WriteFile(file, []byte(strings.Join(disks, "\n")), 0o600) // without it, the next start searches
			break
		}
	}
	return observed, err
}

// neededDisks returns the stable names of all disks that the OSD needs, or an error if the scan lacks one.
func (r Recorded) neededDisks(ctx context.Context, observed inspect.Result) ([]string, error) {
	data, err := Find(observed, r.Request)
	if err != nil {
		return nil, err
	}

	paths := []string{data.Path}
	if r.Request.Mode == "lvm" {
		paths, err = r.physicalVolumes(ctx, observed, data)
		if err != nil {
			return nil, err
		}
	}

	for i, path := range paths {
		j := device.Find(observed.Devices, path)
		if j < 0 {
			return nil, fmt.Errorf("%s is not a device of this node", path)
		}
		paths[i] = cmp.Or(observed.Devices[j].ByID(), observed.Devices[j].Path)
	}
	return paths, nil
}

// physicalVolumes returns the OSD's partitions and all disks of its volume groups. LVM cannot change a
// tag unless it sees the whole group.
func (r Recorded) physicalVolumes(ctx context.Context, observed inspect.Result, data device.Found) ([]string, error) {
	tags, _, err := readTags(ctx, r.Runner, data)
	if err != nil {
		return nil, err
	}
	pieces, err := findPieces(ctx, r.Runner, r.Request, observed, tags)
	if err != nil {
		return nil, err
	}

	groups, err := inspect.ListVGs(ctx, r.Runner)
	if err != nil {
		return nil, err
	}

	var paths []string
	for _, p := range pieces {
		if p.lv.VG == "" {
			paths = append(paths, p.path)
		}
	}
	for _, group := range groups {
		if slices.ContainsFunc(pieces, func(p piece) bool { return p.lv.VG == group.Name }) {
			paths = append(paths, group.PVs...)
		}
	}
	return paths, nil
}
