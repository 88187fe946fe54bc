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
	// Inventory is inspect.Node.Inventory, and Make is rawosd.Maker.MakeStore, except in tests.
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
	dataLabel, _, err := data.Read()
	if err != nil {
		return wire.OSD{}, err
	}

	// An OSD whose label can be read without a key is unencrypted. If such an OSD is adopted, it stays unencrypted whatever
	// the request says.
	finished := dataLabel != nil && dataLabel.Ready
	adopted := finished && req.Adopt
	if req.Encrypted && !adopted {
		return p.prepareEncrypted(ctx, req)
	}

	// The Job may run again after it has finished mkfs, and must then report its OSD instead of creating another. In every
	// other case, create refuses the volumes unless they are safe to write.
	exists := finished && dataLabel.FSID == req.FSID && (dataLabel.UUID == req.UUID || req.Adopt)
	if !exists {
		if err := p.create(ctx, req); err != nil {
			return wire.OSD{}, err
		}
	}

	// The result is taken from the label, because an adopted OSD has its own uuid and Ceph may have chosen the id.
	dataLabel, size, err := data.Read()
	if err != nil {
		return wire.OSD{}, err
	}
	if dataLabel == nil {
		return wire.OSD{}, label.ErrNone
	}

	osd := wire.OSD{ID: dataLabel.ID, UUID: dataLabel.UUID, FSID: dataLabel.FSID, Mode: "raw", Data: wire.Part{Size: size, Rotational: isRotational(data.Path)}}
	// The requested class was applied only to an OSD that this request created, not to an adopted OSD.
	if dataLabel.UUID == req.UUID {
		osd.DeviceClass = req.DeviceClass
	}

	// So far only the data volume has identified the OSD. A DB or WAL volume that is not a part of it, such as one that was
	// added to the spec later, is an error.
	_, err = Verify(p.Volumes, dataLabel.UUID)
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

// checkedStore returns the store to create, or an error that says why a volume must not be written.
func (p Preparer) checkedStore(ctx context.Context, req wire.PreparePVC) (rawosd.Store, error) {
	store := rawosd.Store{ID: req.ID, UUID: req.UUID, Key: p.Key, Class: req.DeviceClass, Devices: map[device.Role]device.Device{}}
	for _, vol := range p.Volumes {
		existing, size, err := vol.Read()
		if err != nil {
			return rawosd.Store{}, err
		}
		dev := device.Device{Name: vol.PVC, Path: vol.Path, Size: size}
		store.Devices[vol.Role] = dev

		// A volume may be written only if it is blank, or has this request's uuid in a label that mkfs has not finished. The
		// last case refuses every other label. The two cases before it only give better advice where the label names a
		// cluster.
		switch {
		case existing == nil:
			err = p.CheckBlank(ctx, dev)
		case existing.UUID != req.UUID && existing.FSID == req.FSID:
			// A scan of the node's devices may have taken the volume for an OSD of its own.
			err = fmt.Errorf("PVC %s is not used: it holds osd.%d of this cluster; do not wipe or delete it while `ceph osd dump` lists %s",
				vol.PVC, existing.ID, existing.UUID)
		case existing.FSID != "" && existing.FSID != req.FSID && existing.UUID != req.UUID:
			err = fmt.Errorf("PVC %s is not used: it holds OSD %s of cluster %s; %s", vol.PVC, existing.UUID, existing.FSID, wipeRule)
		case existing.UUID != req.UUID || existing.Ready:
			err = fmt.Errorf("PVC %s is not used: it holds a part of OSD %s; do not wipe it while `ceph osd dump` of any cluster lists that", vol.PVC, existing.UUID)
		}
		if err != nil {
			return rawosd.Store{}, err
		}
	}

	return store, nil
}

// CheckBlank returns an error unless a volume is blank. It is also the check that rawosd.Maker runs just before mkfs.
func (p Preparer) CheckBlank(ctx context.Context, dev device.Device) error {
	// The plaintext of an encrypted volume is not inspected. Only this OSD's key opens it, and its random bytes can look
	// like a partition table. rawosd.Maker is given the Preparer from before the volumes were unlocked, which recognizes the
	// plaintext only by its different path.
	isPlaintext := slices.ContainsFunc(p.Volumes, func(v Volume) bool { return v.PVC == dev.Name && (v.Unlocked || v.Path != dev.Path) })
	if isPlaintext {
		return nil
	}

	inventory, err := p.Inventory(ctx, dev.Path)
	if err != nil {
		return err
	}

	// Some reasons that reject a host's disk are normal for a PVC. It is this pod's own volume, its driver may provide any
	// type of device, and a new volume that the provider encrypts reads as random data. udev may also mark any new SAN volume
	// for multipath. A volume that multipath really uses has holders, and a volume that is in use through another path is
	// rejected for that reason.
	inventory = inventory.Without(device.PodVolume, device.WrongType, device.HasUnknownData, device.MultipathPath)
	if dev.Name != p.dataVolume().PVC {
		inventory = inventory.Without(device.InsufficientSpace) // only the data volume has a minimum size
	}
	if len(inventory.Rejected) > 0 {
		return fmt.Errorf("PVC %s is not used: %s", dev.Name, strings.Join(inventory.Rejected, "; "))
	}
	return nil
}

// isRotational reports whether a device is an HDD, by BlueStore's rules: a partition is like its disk, and an
// unknown device is not rotational.
func isRotational(path string) bool {
	for _, file := range []string{"/queue/rotational", "/../queue/rotational"} {
		if b, err := os.ReadFile("/sys/class/block/" + filepath.Base(path) + file); err == nil { //nolint:gosec // a device that the kernel lists
			return strings.TrimSpace(string(b)) == "1"
		}
	}
	return false
}
