// Package shield hides other clusters' LVs from ceph-volume while it creates OSDs. On failure
// ceph-volume destroys every LV on the node tagged with the new OSD's id, and ids are not unique
// across clusters.
//
// ceph-volume runs only after LVM confirms that the LVs are hidden. The package also keeps it from formatting NVMe drives.
package shield

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"

	"github.com/castellan-storage/castellan/internal/node/disk/inspect"
	"github.com/castellan-storage/castellan/internal/node/disk/volume"
	"github.com/castellan-storage/castellan/internal/node/run"
)

// Shield runs ceph-volume for one cluster.
type Shield struct {
	FSID string
	// Runner returns a runner with extra environment variables.
	Runner func(env ...string) run.Runner
	// Conf returns the text of an lvm.conf that also rejects the devices whose paths match the given patterns.
	Conf func(reject ...string) string
}

// Run runs ceph-volume with other clusters' LVs hidden. It fails if one of the target devices
// holds such an LV.
func (s Shield) Run(ctx context.Context, devices []string, args ...string) error {
	unfiltered := s.Runner()
	lvs, err := inspect.ListLVs(ctx, unfiltered)
	if err != nil {
		return fmt.Errorf("looking for volumes of other clusters: %w", err)
	}

	foreignLVs := s.foreignLVs(lvs)
	if len(foreignLVs) == 0 {
		_, err := unfiltered.Run(ctx, "ceph-volume", args...)
		return err
	}

	// LVM can hide only whole devices. That is impossible for a device that the command itself needs, either directly or
	// below an LV among its arguments.
	needed := slices.Clone(devices)
	for _, lv := range lvs {
		if slices.Contains(args, lv.Full()) {
			needed = append(needed, lv.Devices...)
		}
	}

	var reject []string
	for _, lv := range foreignLVs {
		for _, disk := range lv.Devices {
			if slices.Contains(needed, disk) {
				return fmt.Errorf("%s holds %s, a volume of osd.%d of another cluster (%s), which ceph-volume would destroy if it got the same id and failed: "+
					"use another device, or remove that volume if it is no longer needed",
					disk, lv.Full(), lv.OSD(), lv.Cluster())
			}
			reject = append(reject, "^"+specialCharacters.ReplaceAllString(disk, ".")+"$")
		}
	}
	slices.Sort(reject)

	// The filter goes into a temporary lvm.conf, so that it applies to this one command.
	dir, err := os.MkdirTemp("", "lvm")
	if err != nil {
		return fmt.Errorf("hiding the volumes of other clusters: %w", err)
	}
	defer func() { _ = os.RemoveAll(dir) }()
	if err := os.WriteFile(filepath.Join(dir, "lvm.conf"), []byte(s.Conf(slices.Compact(reject)...)), 0o600); err != nil {
		return fmt.Errorf("hiding the volumes of other clusters: %w", err)
	}

	// A pattern can miss a device, so LVM itself is asked whether the LVs are hidden.
	filtered := s.Runner("LVM_SYSTEM_DIR=" + dir)
	lvs, err = inspect.ListLVs(ctx, filtered)
	if err != nil {
		return fmt.Errorf("looking for volumes of other clusters: %w", err)
	}
	foreignLVs = s.foreignLVs(lvs)
	if len(foreignLVs) > 0 {
		return fmt.Errorf("%s is a volume of osd.%d of another cluster (%s) and cannot be hidden from ceph-volume, "+
			"which would destroy it if it got the same id and failed: pull its disk temporarily, or remove the volume if it is no longer needed",
			foreignLVs[0].Full(), foreignLVs[0].OSD(), foreignLVs[0].Cluster())
	}

	_, err = filtered.Run(ctx, "ceph-volume", args...)
	return err
}

// specialCharacters matches the characters that mean something in LVM's patterns or configuration. Run replaces each with
// ".", which matches any character, instead of escaping it.
var specialCharacters = regexp.MustCompile(`[^A-Za-z0-9/_-]`)

// foreignLVs returns the volumes of other clusters' OSDs.
func (s Shield) foreignLVs(lvs []volume.LV) []volume.LV {
	var foreign []volume.LV
	for _, lv := range lvs {
		if lv.OSD() >= 0 && lv.OfOtherCluster(s.FSID) {
			foreign = append(foreign, lv)
		}
	}
	return foreign
}
