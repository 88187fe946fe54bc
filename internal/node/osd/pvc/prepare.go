package pvc

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/disk/crypt"
	"github.com/castellan-storage/castellan/internal/node/disk/label"
	"github.com/castellan-storage/castellan/internal/node/osd/rawosd"
	"github.com/castellan-storage/castellan/internal/node/wire"
)

// wipeRule ends the refusal of a volume that belongs to another cluster.
const wipeRule = "spec.cleanupPolicy.wipeDevicesFromOtherClusters erases it only if that cluster and its Secret rook-ceph-mon are gone, " +
	"Rook did not create the PVC, and the OSD's other volumes are blank or erased too"

// Preparer creates an OSD on a pod's volumes.
type Preparer struct {
	// Inventory is that of inspect.Node, and Make is rawosd.Maker.MakeStore.
	Inventory func(ctx context.Context, path string) (device.Inventory, error)
	Make      func(ctx context.Context, s rawosd.Store) error
	// Volumes is the result of Find. Key is the cephx key of the new OSD.
	Volumes []Volume
	Key     string
	Crypt   crypt.Host
}

// dataVolume returns the OSD's data volume, which Find lists last.
func (p Preparer) dataVolume() Volume { return p.Volumes[len(p.Volumes)-1] }

// Prepare returns the OSD on the volumes, and creates it if there is none. Nothing is written unless
// every volume is blank or holds an unfinished attempt of the same request.
func (p Preparer) Prepare(ctx context.Context, req wire.PreparePVC) (wire.OSD, error) {
	data := p.dataVolume()
	l, _, err := data.Read()
	if err != nil {
		return wire.OSD{}, err
	}
	finished := l != nil && l.Ready
	adopted := finished && req.Adopt
	if req.Encrypted && !adopted { // an adopted OSD stays unencrypted
		return p.prepareEncrypted(ctx, req)
	}
	exists := finished && l.FSID == req.FSID && (l.UUID == req.UUID || req.Adopt)
	if !exists {
		if err := p.create(ctx, req); err != nil {
			return wire.OSD{}, err
		}
	}
	l, size, err := data.Read()
	if err != nil {
		return wire.OSD{}, err
	}
	if l == nil {
		return wire.OSD{}, label.ErrNone
	}
	osd := wire.OSD{ID: l.ID, UUID: l.UUID, FSID: l.FSID, Mode: "raw", Data: wire.Part{Size: size, Rotational: rotational(data.Path)}}
	if l.UUID == req.UUID {
		osd.DeviceClass = req.DeviceClass
	}
	_, err = Verify(p.Volumes, l.UUID)
	return osd, err
}

// Check returns nil if the volumes could take a new OSD. It writes nothing.
func (p Preparer) Check(ctx context.Context, req wire.PreparePVC) error {
	_, err := p.checkedStore(ctx, req)
	return err
}

func (p Preparer) create(ctx context.Context, req wire.PreparePVC) error {
	store, err := p.checkedStore(ctx, req)
	if err != nil {
		return err
	}
	return p.Make(ctx, store)
}

// checkedStore returns the store to make, or why a volume must not be written.
func (p Preparer) checkedStore(ctx context.Context, req wire.PreparePVC) (rawosd.Store, error) {
	store := rawosd.Store{ID: req.ID, UUID: req.UUID, Key: p.Key, Class: req.DeviceClass, Devices: map[device.Role]device.Device{}}
	for _, v := range p.Volumes {
		l, size, err := v.Read()
		if err != nil {
			return rawosd.Store{}, err
		}
		d := device.Device{Name: v.PVC, Path: v.Path, Size: size}
		store.Devices[v.Role] = d
		switch {
		case l == nil:
			err = p.CheckBlank(ctx, d)
		case l.UUID != req.UUID && l.FSID == req.FSID: // a device scan may have taken the volume
			err = fmt.Errorf("PVC %s is not used: it holds osd.%d of this cluster; do not wipe or delete it while `ceph osd dump` lists %s", v.PVC, l.ID, l.UUID)
		case l.FSID != "" && l.FSID != req.FSID && l.UUID != req.UUID:
			err = fmt.Errorf("PVC %s is not used: it holds OSD %s of cluster %s; %s", v.PVC, l.UUID, l.FSID, wipeRule)
		case l.UUID != req.UUID || l.Ready:
			err = fmt.Errorf("PVC %s is not used: it holds a part of OSD %s; do not wipe it while `ceph osd dump` of any cluster lists that", v.PVC, l.UUID)
		}
		if err != nil {
			return rawosd.Store{}, err
		}
	}
	return store, nil
}

// CheckBlank is the check for rawosd.Maker. A volume may be any type of device, and only the data
// volume has a minimum size.
func (p Preparer) CheckBlank(ctx context.Context, d device.Device) error {
	if slices.ContainsFunc(p.Volumes, func(v Volume) bool { return v.PVC == d.Name && (v.Unlocked || v.Path != d.Path) }) {
		// This is plaintext. Only this OSD's key opens it, and its random bytes can look like a partition table.
		return nil
	}
	inventory, err := p.Inventory(ctx, d.Path)
	if err != nil {
		return err
	}
	why := slices.DeleteFunc(inventory.Rejected, func(reason string) bool {
		smallMetadataVolume := reason == device.InsufficientSpace && d.Name != p.dataVolume().PVC
		// udev may mark any new SAN volume for multipath. One that multipath really uses has holders, and
		// one that is in use through another path has a reason of its own.
		expectedOfPVC := reason == device.PodVolume || reason == device.WrongType || reason == device.MultipathPath
		return expectedOfPVC || smallMetadataVolume
	})
	if len(why) > 0 {
		return fmt.Errorf("PVC %s is not used: %s", d.Name, strings.Join(why, "; "))
	}
	return nil
}

// rotational reports whether a device is an HDD, by BlueStore's rules: a partition is like its disk, and an
// unknown device is not rotational.
func rotational(path string) bool {
	for _, file := range []string{"/queue/rotational", "/../queue/rotational"} {
		if b, err := os.ReadFile("/sys/class/block/" + filepath.Base(path) + file); err == nil { //nolint:gosec // a device that the kernel lists
			return strings.TrimSpace(string(b)) == "1"
		}
	}
	return false
}
