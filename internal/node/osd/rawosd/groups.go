package rawosd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/disk/inspect"
	"github.com/castellan-storage/castellan/internal/node/disk/volume"
)

// WithGroupCleanup calls cephVolume, which creates volume groups on blank devices. If that fails, the groups that
// hold no OSD are removed, so that the next scan finds the devices blank again. After a crash, Recover does so.
func (m *Maker) WithGroupCleanup(ctx context.Context, blank []device.Device, cephVolume func() error) error {
	var attempts []Attempt
	for _, d := range blank {
		uuid, err := newUUID(m.Random)
		if err != nil {
			return err
		}
		attempts = append(attempts, Attempt{UUID: uuid, Path: d.Path, ByID: d.ByID(), Size: d.Size, LVM: true})
	}

	// The journal is written first, so that Recover finds the devices after a crash at any later point.
	if err := m.updateJournal(ctx, func(list []Attempt) []Attempt { return append(list, attempts...) }); err != nil {
		return err
	}

	failure := cephVolume()
	errs := []error{failure}
	for i, attempt := range attempts {
		if failure == nil {
			errs = append(errs, m.removeFromJournal(ctx, attempt))
		} else {
			errs = append(errs, m.undoGroup(ctx, attempt, blank[i]))
		}
	}
	return errors.Join(errs...)
}

// undoGroup removes the volume group that a failed attempt has left on d, unless it may hold data, and then forgets the attempt.
func (m *Maker) undoGroup(ctx context.Context, attempt Attempt, d device.Device) error {
	if err := m.removeUnusedGroup(ctx, d); err != nil {
		return fmt.Errorf("removing the unfinished volume group on %s: %w", d.Path, err)
	}
	return m.removeFromJournal(ctx, attempt)
}

// removeUnusedGroup removes ceph-volume's group on dev, unless it may hold data. ceph-volume tags a volume with its
// OSD before it writes to it, and its own rollback finds only volumes with that tag.
func (m *Maker) removeUnusedGroup(ctx context.Context, dev device.Device) error {
	group, volumes, err := m.groupOn(ctx, dev)
	if err != nil {
		return err
	}
	if group == "" {
		return nil
	}

	const prefix = "osd-block-" // followed by the OSD's uuid
	mayHoldData := func(lv volume.LV) bool { return lv.OSDUUID() != "" || !strings.HasPrefix(lv.Name, prefix) }
	if slices.ContainsFunc(volumes, mayHoldData) {
		return nil
	}

	for _, lv := range volumes {
		// The id is purged first. Ceph refuses that for an OSD that has ever run, which protects an LV that has lost its tags.
		if err := m.unregister(ctx, Attempt{UUID: strings.TrimPrefix(lv.Name, prefix)}); err != nil {
			return err
		}
		if _, err := m.Run.Run(ctx, "lvremove", "--yes", lv.Full()); err != nil {
			return err
		}
	}

	// Without --force, neither command removes what is still in use.
	if _, err := m.Run.Run(ctx, "vgremove", group); err != nil {
		return err
	}
	_, err = m.Run.Run(ctx, "pvremove", dev.Path)
	return err
}

// groupOn returns the name and volumes of ceph-volume's group that is on dev alone, or "".
func (m *Maker) groupOn(ctx context.Context, dev device.Device) (string, []volume.LV, error) {
	groups, err := inspect.ListVGs(ctx, m.Run)
	if err != nil {
		return "", nil, err
	}

	i := slices.IndexFunc(groups, func(g volume.VG) bool {
		return strings.HasPrefix(g.Name, "ceph-") && g.IsOnlyOn(dev)
	})
	if i < 0 {
		return "", nil, nil
	}

	volumes, err := inspect.ListLVs(ctx, m.Run)
	if err != nil {
		return "", nil, err
	}
	return groups[i].Name, slices.DeleteFunc(volumes, func(l volume.LV) bool { return l.VG != groups[i].Name }), nil
}
