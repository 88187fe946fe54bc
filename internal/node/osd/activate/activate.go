// Package activate prepares an OSD's directory for ceph-osd. It finds the OSD's disk, whatever its
// current name, and populates the directory from the BlueStore label.
//
// A disk is used only if its cluster fsid, OSD id and OSD uuid all match.
package activate

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/disk/crypt"
	"github.com/castellan-storage/castellan/internal/node/disk/inspect"
	"github.com/castellan-storage/castellan/internal/node/disk/label"
	"github.com/castellan-storage/castellan/internal/node/wire"
)

// Request names the OSD.
type Request struct {
	ID   int
	UUID string
	FSID string
	// Mode is "raw" or "lvm".
	Mode string
	// Dir is the OSD's directory, /var/lib/ceph/osd/ceph-<id>.
	Dir string
	// UID and GID identify the image's ceph user, who must own the OSD's files and devices.
	UID, GID int
	// Keys holds rotated keys by entity. They take precedence over those on the disk.
	Keys map[string]string
	// luksKey is the dm-crypt key. Only WithKey sets it. If it is empty, the key is fetched from the mons.
	luksKey string
}

// Node scans the disks, opens a device for reading, and lists the open dm-crypt mappings.
type Node interface {
	Scan(ctx context.Context) (inspect.Result, error)
	Device(path string) (Device, error)
	Mappings
}

// Device is an open disk, volume or mapping.
type Device interface {
	io.ReaderAt
	io.Seeker
	io.Closer
}

// Mappings lists the open dm-crypt mappings of volumes.
type Mappings interface {
	// Open returns the mappings that are open on lvs. It opens nothing.
	Open(lvs []wire.LV) ([]crypt.Mapping, error)
}

// Host is the real Node.
type Host struct {
	inspect.Node
	crypt.Host
}

// Device opens a device for reading.
func (Host) Device(path string) (Device, error) {
	return os.Open(path) //nolint:gosec // a scanned device or its mapping
}

// Runner runs programs. Feed supplies stdin, which is how keys are passed.
type Runner interface {
	Run(ctx context.Context, name string, args ...string) ([]byte, error)
	Feed(ctx context.Context, in []byte, name string, args ...string) ([]byte, error)
}

// Run activates the OSD.
func Run(ctx context.Context, node Node, runner Runner, req Request) error {
	if req.UUID == "" || req.FSID == "" || req.ID < 0 {
		return fmt.Errorf("activating osd.%d: id, uuid and fsid must all be known", req.ID)
	}
	if err := os.MkdirAll(req.Dir, 0o750); err != nil {
		return fmt.Errorf("activating osd.%d: %w", req.ID, err)
	}

	observed, err := node.Scan(ctx)
	if err != nil {
		return fmt.Errorf("activating osd.%d: %w", req.ID, err)
	}
	data, err := Find(observed, req)
	if err != nil {
		return fmt.Errorf("activating osd.%d: %w", req.ID, err)
	}

	if req.Mode == "lvm" {
		err = activateLVM(ctx, node, runner, req, observed, data)
	} else {
		err = activateRaw(ctx, node, runner, req, data)
	}
	if err != nil {
		return fmt.Errorf("activating osd.%d: %w", req.ID, err)
	}

	return chownToCeph(req)
}

// Find returns the OSD's data device from a scan. It skips other OSDs with the same id (a replaced
// disk that is still attached, or another cluster's) and lists them in the error if nothing
// matches.
func Find(observed inspect.Result, req Request) (device.Found, error) {
	var others []string
	var own []device.Found
	for _, found := range observed.Found {
		if found.Role != device.RoleBlock || found.Mode != req.Mode {
			continue
		}
		if found.UUID == req.UUID && found.FSID == req.FSID && found.ID == req.ID {
			own = append(own, found)
		} else if found.ID == req.ID || found.UUID == req.UUID {
			others = append(others, fmt.Sprintf("%s holds osd.%d, uuid %s, cluster %s", found.Path, found.ID, found.UUID, found.FSID))
		}
	}

	// A snapshot or copy of a raw OSD has the same label, so the original cannot be told from it.
	if len(own) > 1 && req.Mode == "raw" {
		return device.Found{}, fmt.Errorf("both %s and %s carry uuid %s: deactivate the one that is a snapshot or copy",
			own[0].Path, own[1].Path, req.UUID)
	}
	if len(own) > 0 {
		return own[0], nil
	}

	// The OSD may be on a disk that could not be read, so the error names those disks too.
	for name, err := range observed.Unreadable {
		others = append(others, fmt.Sprintf("%s could not be read: %v", name, err))
	}
	msg := fmt.Sprintf("no disk of this node carries uuid %s of cluster %s", req.UUID, req.FSID)
	if len(others) > 0 {
		msg += "; " + strings.Join(others, "; ")
	}
	return device.Found{}, errors.New(msg)
}

// activateRaw populates the directory from the label. It needs no mon, Python or Ceph tool, so it works
// while the mons are down.
func activateRaw(ctx context.Context, node Node, runner Runner, req Request, data device.Found) error {
	if err := populateDir(node, req, map[device.Role]string{device.RoleBlock: data.Path}); err != nil {
		return err
	}

	if label.Outgrown(data.LabelSize, data.DeviceSize) {
		expandStore(ctx, runner, req)
	}
	return nil
}

// relink points link at target, replacing an older link and nothing else.
func relink(target, link string) error {
	if old, err := os.Readlink(link); err == nil && old == target {
		return nil
	}
	if info, err := os.Lstat(link); err == nil && info.Mode()&os.ModeSymlink == 0 {
		return fmt.Errorf("%s is not a link; it is left alone", link)
	}

	// The rename replaces the old link atomically.
	tmp := link + ".new"
	_ = os.Remove(tmp)
	if err := os.Symlink(target, tmp); err != nil {
		return fmt.Errorf("linking the block device: %w", err)
	}
	if err := os.Rename(tmp, link); err != nil {
		return fmt.Errorf("linking the block device: %w", err)
	}
	return nil
}

// chownToCeph makes the ceph user own the directory and the devices it links to.
func chownToCeph(req Request) error {
	// The directory goes first. An emptyDir in memory is sticky, and there fs.protected_symlinks keeps even
	// root from following a link that belongs to neither itself nor the directory's owner.
	entries, err := os.ReadDir(req.Dir)
	err = errors.Join(err, os.Chown(req.Dir, req.UID, req.GID))
	if err != nil {
		return fmt.Errorf("osd.%d: changing the directory's owner to ceph: %w", req.ID, err)
	}

	var paths []string
	for _, entry := range entries {
		path := filepath.Join(req.Dir, entry.Name())
		if entry.Type()&os.ModeSymlink == 0 {
			paths = append(paths, path)
			continue
		}
		if err := os.Lchown(path, req.UID, req.GID); err != nil {
			return fmt.Errorf("osd.%d: changing the owner of %s to ceph: %w", req.ID, path, err)
		}

		// Only a block device is followed: a link to anything else was not made here.
		var target unix.Stat_t
		if unix.Stat(path, &target) == nil && target.Mode&unix.S_IFMT == unix.S_IFBLK {
			paths = append(paths, path)
			// The host's udev may later replace a node in /dev/mapper with a link to this one.
			var dm unix.Stat_t
			node := fmt.Sprintf("/dev/dm-%d", unix.Minor(target.Rdev))
			if unix.Stat(node, &dm) == nil && dm.Rdev == target.Rdev {
				paths = append(paths, node)
			}
		}
	}

	for _, path := range paths {
		if err := os.Chown(path, req.UID, req.GID); err != nil {
			return fmt.Errorf("osd.%d: changing the owner of %s to ceph: %w", req.ID, path, err)
		}
	}
	return nil
}
