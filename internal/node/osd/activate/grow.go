package activate

import (
	"context"
	"fmt"
	"io"
	"os"
	"path"
	"strings"

	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/disk/inspect"
	"github.com/castellan-storage/castellan/internal/node/disk/label"
	"github.com/castellan-storage/castellan/internal/node/disk/volume"
)

const (
	// lvmSlack is an upper bound, in bytes, of what LVM's metadata and rounding take from a disk.
	lvmSlack = 64 << 20
	// luksHeader is cryptsetup's default size of a LUKS2 header. That of LUKS1 is smaller.
	luksHeader = 16 << 20
	// growingTag is on a data volume from before pvresize until after lvextend. If the OSD's start is interrupted in between,
	// the tag tells the next start that the VG's free space is meant for this volume, and not for another OSD.
	growingTag = "castellan.growing"
)

// logNotGrown logs an error, if there is one. The OSD starts at its old size, and the next start tries again.
func logNotGrown(req Request, err error) {
	if err != nil {
		fmt.Fprintf(os.Stderr, "osd.%d cannot grow: %v\n", req.ID, err)
	}
}

// expandStore makes BlueStore use all of its devices. It costs seconds, so it is not for every start.
func expandStore(ctx context.Context, runner Runner, req Request) {
	_, err := runner.Run(ctx, "ceph-bluestore-tool", "bluefs-bdev-expand", "--path", req.Dir)
	logNotGrown(req, err)
}

// grower enlarges an activated OSD on LVM.
type grower struct {
	node   Node
	runner Runner
	req    Request
	data   device.Found
	// lockbox is the cephx key with which the dm-crypt key is fetched.
	lockbox string
	// interrupted is true if the data volume has growingTag, which means that an earlier start did not finish extending it.
	interrupted bool
}

// grow enlarges each layer (LV, dm-crypt mapping, BlueStore) that is smaller than the one below it. Failures
// are only logged. It returns an error only if the data device is unreadable afterwards, as when udev has
// deleted the LV's link. The next activation recreates that link.
func (g grower) grow(ctx context.Context, devices []device.Device, pieces []piece, paths map[device.Role]string) error {
	extended, err := g.extendVolume(ctx, devices)
	logNotGrown(g.req, err)

	storeIsShort := false
	for _, part := range pieces {
		justExtended := extended && part.role == device.RoleBlock
		if justExtended {
			logNotGrown(g.req, restoreLinks(ctx, g.node, g.runner, []piece{part}))
		}

		// A dm-crypt mapping should be as large as its LV, less the LUKS header.
		size, _ := g.sizes(paths[part.role])
		mappingIsShort := justExtended || part.lv.Size > size+luksHeader
		if g.data.Encrypted && mappingIsShort {
			logNotGrown(g.req, g.resizeMapping(ctx, path.Base(paths[part.role])))
		}

		size, labelSize := g.sizes(paths[part.role])
		if label.Outgrown(labelSize, size) {
			storeIsShort = true
		}
	}

	if storeIsShort {
		expandStore(ctx, g.runner, g.req)
	}
	return checkReadable(g.node, paths[device.RoleBlock])
}

// extendVolume extends the data volume if its disk has grown, and reports whether it has done so.
func (g grower) extendVolume(ctx context.Context, devices []device.Device) (bool, error) {
	disk, err := g.grownDisk(ctx, devices)
	if err != nil {
		return false, err
	}

	lv := g.data.VG + "/" + g.data.LV
	if disk != "" {
		for _, command := range [][]string{{"lvchange", "--addtag", growingTag, lv}, {"pvresize", disk}, {"lvextend", "--extents", "+100%FREE", lv}} {
			if _, err := g.runner.Run(ctx, command[0], command[1:]...); err != nil {
				return false, err
			}
		}
	}

	// A tag that an interrupted attempt has left is removed even if there is nothing more to extend.
	if disk != "" || g.interrupted {
		_, err = g.runner.Run(ctx, "lvchange", "--deltag", growingTag, lv)
	}
	return disk != "", err
}

// grownDisk returns the disk of the data LV if the LV once filled it and the disk has grown since, and
// otherwise "". An LV that a user has created is never extended.
func (g grower) grownDisk(ctx context.Context, devices []device.Device) (string, error) {
	madeForOSD := strings.HasPrefix(g.data.VG, "ceph-") && strings.HasPrefix(g.data.LV, "osd-block")
	if !madeForOSD || len(g.data.Devices) != 1 {
		return "", nil
	}

	disk := g.data.Devices[0]
	if i := device.Find(devices, disk); i < 0 || devices[i].Size < g.data.LVSize+lvmSlack {
		return "", nil
	}

	groups, err := inspect.ListVGs(ctx, g.runner, g.data.VG)
	if err != nil {
		return "", err
	}
	vg := volume.FindVG(groups, g.data.VG)
	if vg == nil {
		return "", nil
	}

	// Free space may be meant for something else if the group has another disk or LV, or was not full before.
	alone := len(vg.PVs) == 1 && vg.Size-vg.Free == g.data.LVSize
	wasFull := vg.Free < lvmSlack || g.interrupted
	if !alone || !wasFull {
		return "", nil
	}
	return disk, nil
}

// resizeMapping needs the key, because LUKS2 keeps the volume key in the kernel's keyring.
func (g grower) resizeMapping(ctx context.Context, name string) error {
	key, err := fetchKey(ctx, g.runner, g.req.Dir, g.req.UUID, g.lockbox)
	if err != nil {
		return err
	}
	_, err = g.runner.Feed(ctx, []byte(key), "cryptsetup", "--key-file", "-", "resize", name)
	return err
}

// sizes returns the size of a device and the size in its BlueStore label, in bytes. What cannot be read is 0.
func (g grower) sizes(devicePath string) (size, labelSize uint64) {
	dev, err := g.node.Device(devicePath)
	if err != nil {
		return 0, 0
	}
	defer func() { _ = dev.Close() }()

	end, _ := dev.Seek(0, io.SeekEnd)
	osdLabel, _ := label.Read(dev)
	return uint64(end), osdLabel.Size
}
