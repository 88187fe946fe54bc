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
	// For a volume with a BlueStore label, Volume.Role is taken from the label: it is RoleBlock for data, and RoleDB
	// otherwise. For an encrypted volume, Volume.PVC is the name that its PVC had in the other cluster.
	pvc.Volume
	// FSID identifies the other cluster, and UUID its OSD. UUID is "" if the volume is encrypted.
	FSID, UUID string
}

// FindForeignVolumes returns the pod's volumes that hold OSDs of former clusters, in the order in which to wipe them. keep
// lists the fsids of the clusters that still exist.
//
// It returns no volumes unless all remaining volumes are blank. The new OSD needs every volume, so a partial wipe would
// destroy data and gain nothing.
func (h Host) FindForeignVolumes(keep []string, isBlank func(pvc.Volume) bool) ([]ForeignVolume, error) {
	// The label of a DB or WAL has only its OSD's uuid. Its cluster is learned from the OSD's data volume, so all volumes
	// are read before any is judged.
	var all []ForeignVolume
	fsidByOSDUUID := map[string]string{}
	for _, vol := range h.Volumes {
		identified, err := h.ownerOf(vol)
		if err != nil {
			return nil, err
		}
		if identified.UUID != "" && identified.FSID != "" {
			fsidByOSDUUID[identified.UUID] = identified.FSID
		}
		all = append(all, identified)
	}

	var metadata, data []ForeignVolume
	for _, vol := range all {
		if vol.UUID != "" {
			vol.FSID = fsidByOSDUUID[vol.UUID]
		}

		// The order matters. A blank volume has no fsid, just like a volume with unknown content, so it is recognized first. The
		// last two cases sort the volumes that may be wiped.
		switch {
		case vol.FSID == "" && vol.UUID == "" && isBlank(vol.Volume):
			continue
		case vol.FSID == "", slices.Contains(keep, vol.FSID):
			return nil, nil // The content is unknown, or belongs to a cluster that still exists.
		case vol.Role == device.RoleBlock:
			data = append(data, vol)
		default:
			metadata = append(metadata, vol)
		}
	}

	// The data volume is wiped last. Only its label names the cluster, so an interrupted wipe can be resumed only while that
	// label exists.
	return append(metadata, data...), nil
}

// ownerOf identifies the owner of a volume by its BlueStore label, or else by the LUKS header of an OSD's PVC. FSID and UUID
// are both empty if the volume has neither.
func (h Host) ownerOf(vol pvc.Volume) (ForeignVolume, error) {
	osdLabel, _, err := vol.Read()
	if err != nil {
		return ForeignVolume{}, err
	}

	if osdLabel != nil {
		// The role is taken from the label, because the volume may have had another role in the other cluster. verifyLabel would
		// refuse the wipe if the role and the label disagreed.
		vol.Role = device.RoleDB
		if osdLabel.Data() {
			vol.Role = device.RoleBlock
		}
		return ForeignVolume{Volume: vol, FSID: osdLabel.FSID, UUID: osdLabel.UUID}, nil
	}

	header, err := crypt.Host{Root: h.Dev + "/"}.Header(vol.Path)
	if header == nil {
		return ForeignVolume{Volume: vol}, err
	}

	// The header of an OSD's PVC has this label. Any other header was written by someone else, and names no owner.
	pvcName, writtenForOSD := strings.CutPrefix(header.Label, "pvc_name=")
	if !writtenForOSD {
		return ForeignVolume{Volume: vol}, nil
	}

	// A mapping that is still open is named after the former PVC, and must be closed before the wipe.
	vol.PVC = pvcName
	return ForeignVolume{Volume: vol, FSID: header.FSID}, nil
}

// WipeForeignVolumes wipes the result of FindForeignVolumes. Like Foreign, it wipes nothing if an OSD of their
// clusters is in use on the host.
func (h Host) WipeForeignVolumes(ctx context.Context, observed inspect.Result, volumes []ForeignVolume) error {
	for _, vol := range volumes {
		if err := h.checkNotRunning(observed, vol.FSID); err != nil {
			return fmt.Errorf("cluster %s may still run: %w", vol.FSID, err)
		}
	}

	// Each volume gets a request of its own, because the volumes may come from different clusters. h is a copy, so the
	// caller's Volumes do not change.
	for _, vol := range volumes {
		h.Volumes = []pvc.Volume{vol.Volume}
		req := task.Request{FSID: vol.FSID, OSDs: []task.OSD{{UUID: vol.UUID}}}
		if item := h.cleanVolumes(ctx, req, zeroOnce)[0]; item.Outcome == task.Failed {
			return fmt.Errorf("wiping %s: %s", vol.Path, item.Message)
		}
	}
	return nil
}
