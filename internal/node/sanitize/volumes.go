package sanitize

import (
	"context"
	"errors"
	"slices"

	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/disk/crypt"
	"github.com/castellan-storage/castellan/internal/node/osd/pvc"
	"github.com/castellan-storage/castellan/internal/node/sanitize/task"
)

// cleanVolumes wipes each of the pod's block volumes that holds one of the request's OSDs.
func (h Host) cleanVolumes(ctx context.Context, req task.Request, how method) []task.Item {
	var items []task.Item
	for _, v := range h.Volumes {
		items = append(items, h.cleanVolume(ctx, req, v, how))
	}
	return items
}

// cleanVolume wipes one block volume if its BlueStore label or LUKS header matches the request.
func (h Host) cleanVolume(ctx context.Context, req task.Request, vol pvc.Volume, how method) task.Item {
	result := func(outcome task.Outcome, message string) task.Item {
		return task.Item{What: "PVC " + vol.PVC, Outcome: outcome, Message: message}
	}

	osdLabel, _, err := vol.Read()
	if err != nil {
		return result(task.Failed, err.Error())
	}

	// A volume without a label may hold an encrypted OSD. If it has no LUKS header either, it is left as it is.
	if osdLabel == nil {
		outcome, err := h.wipeEncryptedVolume(ctx, req, vol.LUKS(), how)
		if err != nil {
			return result(task.Failed, err.Error())
		}
		if outcome == task.Absent {
			return result(task.Absent, "it has no BlueStore label or LUKS header")
		}
		return result(outcome, "")
	}

	// Another OSD's volume is reported as Failed rather than Left. Left counts as a success, after which the PVC would be
	// deleted with that OSD's data.
	if !slices.ContainsFunc(req.OSDs, func(o task.OSD) bool { return o.UUID == osdLabel.UUID }) {
		return result(task.Failed, "it holds another OSD, "+osdLabel.UUID)
	}

	osd := device.OSD{ID: osdLabel.ID, UUID: osdLabel.UUID, Role: vol.Role}
	return h.overwritePart(ctx, req, part{OSD: osd, Path: vol.Path}, how)
}

// wipeEncryptedVolume wipes a volume whose LUKS header names the cluster. The header is not encrypted, so no key is needed.
// The outcome is Absent if the volume has no LUKS header. It is valid only if the error is nil.
func (h Host) wipeEncryptedVolume(ctx context.Context, req task.Request, vol crypt.Volume, how method) (task.Outcome, error) {
	luks := crypt.Host{Root: h.Dev + "/", Run: h.Run}
	header, err := luks.Header(vol.Path)
	if header == nil {
		return task.Absent, err
	}
	if header.FSID != req.FSID {
		return task.Failed, errors.New("its LUKS header does not name this cluster")
	}

	// A dm-crypt mapping that was left open would make the exclusive open fail, so Lock closes it. The kernel refuses that
	// while an OSD uses the mapping.
	if err := luks.Lock(ctx, vol.Mapping()); err != nil {
		return task.Failed, err
	}

	opened, err := openExclusive(h.Dev + vol.Path)
	if err != nil {
		return task.Failed, err
	}
	return task.Cleaned, errors.Join(opened.wipe(ctx, "", how), opened.file.Close())
}
