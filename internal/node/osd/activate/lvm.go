package activate

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/castellan-storage/castellan/internal/node/cephconf"
	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/disk/inspect"
	"github.com/castellan-storage/castellan/internal/node/disk/label"
	"github.com/castellan-storage/castellan/internal/node/disk/volume"
	"github.com/castellan-storage/castellan/internal/node/wire"
)

// linkNames returns the symlink name for each role in an OSD's directory.
func linkNames() map[device.Role]string {
	return map[device.Role]string{device.RoleBlock: "block", device.RoleDB: "block.db", device.RoleWAL: "block.wal"}
}

// piece is one part of an OSD on LVM: a volume, or a partition for a database.
type piece struct {
	role device.Role
	path string
	// lv is the volume. For a partition, only its UUID is set, to the PARTUUID. The piece's dm-crypt mapping is
	// named after that UUID.
	lv wire.LV
	// rotational is true if the underlying disk is an HDD.
	rotational bool
}

// activateLVM populates the directory of an LVM OSD. It runs the same programs as `ceph-volume lvm
// activate`, without Python. It mounts no tmpfs for encrypted OSDs, because the mount would vanish
// with this container.
func activateLVM(ctx context.Context, node Node, runner Runner, req Request, observed inspect.Result, data device.Found) error {
	tags, lockbox, err := readTags(ctx, runner, data)
	if err != nil {
		return err
	}
	pieces, err := findPieces(ctx, runner, req, observed, tags)
	if err != nil {
		return err
	}
	if err := activateLVs(ctx, runner, pieces); err != nil {
		return err
	}

	// A rotated lockbox key takes precedence, and is saved in the tags.
	if key := req.Keys[cephconf.Lockbox(req.UUID)]; key != "" && key != lockbox {
		// The OSD can start without the tag, for example in a VG that is read-only because it has
		// lost a disk. LVM logs why, and the next start tries again.
		_, _ = runner.Feed(ctx, volume.LockboxScript(data.VG+"/"+data.LV, lockbox, key), "lvm", "/proc/self/fd/0")
		lockbox = key
	}

	if tags["ceph.with_tpm"] == "1" {
		// Only ceph-volume can fetch the key from the TPM.
		_, err := runner.Run(ctx, "ceph-volume", "lvm", "activate", "--no-systemd", "--no-tmpfs", "--bluestore", strconv.Itoa(req.ID), req.UUID)
		return errors.Join(err, req.writeKey())
	}

	paths := map[device.Role]string{}
	for _, p := range pieces {
		paths[p.role] = p.path
	}
	if data.Encrypted {
		paths, err = openMappings(ctx, node, runner, req, pieces, lockbox)
		if err != nil {
			return err
		}
	}
	if err := refreshIfUnreadable(ctx, node, runner, pieces, paths); err != nil {
		return err
	}

	// All links are removed first, because an earlier start may have linked a DB or WAL that the OSD no longer has.
	for _, name := range linkNames() {
		if err := removeLink(filepath.Join(req.Dir, name)); err != nil {
			return err
		}
	}
	if err := populateDir(node, req, paths); err != nil {
		return err
	}

	if req.luksKey != "" {
		return nil // WithKey is used while the mons are repaired, and that repair must not resize an OSD
	}
	_, interrupted := tags[growingTag]
	g := grower{node: node, runner: runner, req: req, data: data, lockbox: lockbox, interrupted: interrupted}
	return g.grow(ctx, observed.Devices, pieces, paths)
}

// readTags returns the data volume's tags and, separately, the lockbox key, which must not be
// logged.
func readTags(ctx context.Context, runner Runner, data device.Found) (tags map[string]string, lockbox string, err error) {
	out, err := runner.Run(ctx, "lvs", "--noheadings", "--options", "lv_tags", data.VG+"/"+data.LV)
	if err != nil {
		return nil, "", fmt.Errorf("reading the tags of %s/%s: %w", data.VG, data.LV, err)
	}
	tags, lockbox = volume.ParseTags(string(out))
	return tags, lockbox, nil
}

// findPieces locates every device listed in the data volume's tags, so that an OSD never starts without
// its DB.
func findPieces(ctx context.Context, runner Runner, req Request, observed inspect.Result, tags map[string]string) ([]piece, error) {
	var pieces []piece
	for _, role := range []device.Role{device.RoleBlock, device.RoleDB, device.RoleWAL} {
		uuid := tags["ceph."+string(role)+"_uuid"]
		i := slices.IndexFunc(observed.Found, func(found device.Found) bool {
			return found.Mode == "lvm" && found.Role == role && found.UUID == req.UUID && found.FSID == req.FSID && found.ID == req.ID
		})

		switch {
		case i >= 0:
			found := observed.Found[i]
			part := piece{role: role, path: found.Path, lv: wire.LV{VG: found.VG, Name: found.LV, UUID: found.LVUUID, Size: found.LVSize}}
			for _, below := range found.Devices {
				if disk := device.Find(observed.Devices, below); disk >= 0 {
					part.rotational = part.rotational || observed.Devices[disk].Rotational
				}
			}
			pieces = append(pieces, part)
		case uuid != "" && role != device.RoleBlock:
			// The tags name a DB or WAL for which no LV was found, so it is looked for among the partitions.
			part, err := findPartition(ctx, runner, role, uuid, observed.Devices)
			if err != nil {
				return nil, err
			}
			pieces = append(pieces, part)
		}
	}
	return pieces, nil
}

// findPartition finds a DB or WAL partition by its udev link. Without a link it falls back to blkid,
// which is given the partitions because it would otherwise read every device.
func findPartition(ctx context.Context, runner Runner, role device.Role, uuid string, devices []device.Device) (piece, error) {
	if i := device.FindPartition(devices, uuid); i >= 0 {
		return piece{role: role, path: devices[i].Path, lv: wire.LV{UUID: uuid}}, nil
	}

	var partitions []string
	for _, dev := range devices {
		if dev.Type == device.Partition && dev.HasNode && !dev.Network && !device.NeverOpen(dev.Name) {
			partitions = append(partitions, dev.Path)
		}
	}

	var out []byte
	var err error
	if len(partitions) > 0 {
		out, err = runner.Run(ctx, "blkid", append([]string{"-t", "PARTUUID=" + uuid, "-o", "device"}, partitions...)...)
	}
	found := strings.Fields(string(out))
	if err != nil || len(found) != 1 {
		return piece{}, errors.Join(fmt.Errorf("the %s of the OSD, a volume or partition with the uuid %s, is not on this node", role, uuid), err)
	}
	return piece{role: role, path: found[0], lv: wire.LV{UUID: uuid}}, nil
}

// activateLVs activates the OSD's LVs, which may be inactive after a reboot. Other LVs in the VG
// are skipped, so that a broken one cannot keep this OSD down.
func activateLVs(ctx context.Context, runner Runner, pieces []piece) error {
	if _, err := runner.Run(ctx, "lvchange", append([]string{"--activate", "y"}, lvNames(pieces)...)...); err != nil {
		return fmt.Errorf("activating the volumes: %w", err)
	}
	return nil
}

// lvNames returns vg/lv for each piece that is an LV.
func lvNames(pieces []piece) []string {
	var out []string
	for _, p := range pieces {
		if p.lv.Name != "" {
			out = append(out, p.lv.VG+"/"+p.lv.Name)
		}
	}
	return out
}

// refreshIfUnreadable reloads the LV mappings if a part is unreadable. A disk that was briefly detached, or
// whose controller was reset, returns as a new device while active LVs still map to the old one.
func refreshIfUnreadable(ctx context.Context, node Node, runner Runner, pieces []piece, paths map[device.Role]string) error {
	var broken error
	for _, p := range pieces {
		broken = errors.Join(broken, checkReadable(node, paths[p.role]))
	}
	if broken == nil {
		return nil
	}

	if _, err := runner.Run(ctx, "lvchange", append([]string{"--refresh"}, lvNames(pieces)...)...); err != nil {
		return fmt.Errorf("refreshing the LV mappings: %w", errors.Join(broken, err))
	}
	return restoreLinks(ctx, node, runner, pieces)
}

// restoreLinks waits up to 30 seconds for udev.
const (
	udevInterval = 250 * time.Millisecond
	udevAttempts = 120
)

// restoreLinks recreates the links of refreshed volumes. LVM in a pod turns off udev's rules for a volume,
// so the host's udev then deletes the links that it has made, /dev/VG/LV among them.
func restoreLinks(ctx context.Context, node Node, runner Runner, pieces []piece) error {
	linkedByUdev := func(d device.Device) bool {
		return slices.ContainsFunc(pieces, func(p piece) bool { return p.lv.Name != "" && slices.Contains(d.Links, p.path) })
	}

	// The links are recreated only after udev has deleted them. The wait is limited, because a udev that does not run
	// deletes nothing.
	for range udevAttempts {
		observed, err := node.Scan(ctx)
		if err != nil {
			return err
		}
		if !slices.ContainsFunc(observed.Devices, linkedByUdev) {
			break
		}

		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(udevInterval):
		}
	}

	if _, err := runner.Run(ctx, "vgmknodes", lvNames(pieces)...); err != nil {
		return fmt.Errorf("recreating the links of the volumes: %w", err)
	}
	return nil
}

// checkReadable checks that the first block of a device can be read.
func checkReadable(node Node, path string) error {
	dev, err := node.Device(path)
	if err != nil {
		return err
	}
	defer func() { _ = dev.Close() }()
	if _, err := dev.ReadAt(make([]byte, label.Size), 0); err != nil && !errors.Is(err, io.EOF) {
		return fmt.Errorf("reading %s: %w", path, err)
	}
	return nil
}

// populateDir populates the directory from the data device's label and creates the device symlinks. The
// label decides ownership, because LV tags can be wrong.
func populateDir(node Node, req Request, paths map[device.Role]string) error {
	dev, err := node.Device(paths[device.RoleBlock])
	if err != nil {
		return fmt.Errorf("opening the OSD's device: %w", err)
	}
	defer func() { _ = dev.Close() }()

	if err := label.WriteDir(dev, req.Dir, req.checkOwner); err != nil {
		return fmt.Errorf("%s: %w", paths[device.RoleBlock], err)
	}
	for role, path := range paths {
		if err := relink(path, filepath.Join(req.Dir, linkNames()[role])); err != nil {
			return err
		}
	}

	return req.writeKey()
}

// writeKey replaces the key from the label with the rotated one, if there is one.
func (req Request) writeKey() error {
	if key := req.Keys["osd."+strconv.Itoa(req.ID)]; key != "" {
		return label.WriteKeyring(req.Dir, req.ID, key)
	}
	return nil
}

// checkOwner checks that a label belongs to the requested OSD.
func (req Request) checkOwner(l label.Label) error {
	if l.ID != req.ID || l.UUID != req.UUID || l.FSID != req.FSID {
		return fmt.Errorf("the label belongs to another OSD: osd.%d, uuid %s, cluster %s", l.ID, l.UUID, l.FSID)
	}
	return nil
}

// removeLink removes a link, and nothing else.
func removeLink(path string) error {
	info, err := os.Lstat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("clearing the OSD's directory: %w", err)
	}

	if info.Mode()&os.ModeSymlink == 0 {
		return fmt.Errorf("clearing the OSD's directory: %s is not a link; it is left alone", path)
	}
	if err := os.Remove(path); err != nil {
		return fmt.Errorf("clearing the OSD's directory: %w", err)
	}
	return nil
}
