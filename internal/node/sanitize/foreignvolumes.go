package sanitize

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/disk/crypt"
	"github.com/castellan-storage/castellan/internal/node/disk/inspect"
	"github.com/castellan-storage/castellan/internal/node/osd/pvc"
	"github.com/castellan-storage/castellan/internal/node/sanitize/task"
)

// ForeignVolume is a block volume of the pod that holds a part of another cluster's OSD.
type ForeignVolume struct {
	// Volume.Role is the role that the volume had in the other cluster. For an encrypted volume, Volume.PVC is the
	// name that its PVC had there.
	pvc.Volume
	// FSID identifies the other cluster, and UUID its OSD. UUID is "" if the volume is encrypted.
	FSID, UUID string
}

// FindForeignVolumes returns the volumes with OSDs of clusters that are not in keep, in the order in which to wipe
// them. It returns none unless all other volumes are blank.
func (h Host) FindForeignVolumes(keep []string, isBlank func(pvc.Volume) bool) ([]ForeignVolume, error) {
	var all []ForeignVolume
	clusterOf := map[string]string{} // the label of a database has only the OSD's uuid
	for _, v := range h.Volumes {
		owned, err := h.ownerOf(v)
		if err != nil {
			return nil, err
		}
		if owned.UUID != "" && owned.FSID != "" {
			clusterOf[owned.UUID] = owned.FSID
		}
		all = append(all, owned)
	}
	var metadata, data []ForeignVolume
	for _, v := range all {
		if v.UUID != "" {
			v.FSID = clusterOf[v.UUID]
		}
		switch {
		case v.FSID == "" && v.UUID == "" && isBlank(v.Volume):
			continue // nothing to wipe
		case v.FSID == "", slices.Contains(keep, v.FSID):
			return nil, nil // its content is unknown, or to be kept
		case v.Role == device.RoleBlock:
			data = append(data, v)
		default:
			metadata = append(metadata, v)
		}
	}
	return append(metadata, data...), nil
}

// ownerOf reads a volume's BlueStore label, or the LUKS header of an OSD's PVC.
func (h Host) ownerOf(v pvc.Volume) (ForeignVolume, error) {
	l, _, err := v.Read()
	if err != nil {
		return ForeignVolume{}, err
	}
	if l != nil {
		v.Role = device.RoleDB
		if l.Data() {
			v.Role = device.RoleBlock
		}
		return ForeignVolume{Volume: v, FSID: l.FSID, UUID: l.UUID}, nil
	}
	header, err := crypt.Host{Root: h.Dev + "/"}.Header(v.Path)
	if header == nil {
		return ForeignVolume{Volume: v}, err
	}
	pvcName, ofOSD := strings.CutPrefix(header.Label, "pvc_name=")
	if !ofOSD {
		return ForeignVolume{Volume: v}, nil
	}
	v.PVC = pvcName // a mapping that is still open is named after the former PVC
	return ForeignVolume{Volume: v, FSID: header.FSID}, nil
}

// WipeForeignVolumes wipes the result of FindForeignVolumes. Like Foreign, it wipes nothing if an OSD of their
// clusters is in use on the host.
func (h Host) WipeForeignVolumes(ctx context.Context, observed inspect.Result, volumes []ForeignVolume) error {
	for _, v := range volumes {
		if err := h.checkNotRunning(observed, v.FSID); err != nil {
			return fmt.Errorf("cluster %s may still run: %w", v.FSID, err)
		}
	}
	for _, v := range volumes {
		h.Volumes = []pvc.Volume{v.Volume}
		req := task.Request{FSID: v.FSID, OSDs: []task.OSD{{UUID: v.UUID}}}
		if item := h.cleanVolumes(ctx, req, zeroOnce)[0]; item.Outcome == task.Failed {
			return fmt.Errorf("wiping %s: %s", v.Path, item.Message)
		}
	}
	return nil
}
