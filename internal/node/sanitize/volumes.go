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
func (h Host) cleanVolumes(ctx context.Context, req task.Request, m method) []task.Item {
	var items []task.Item
	for _, v := range h.Volumes {
		items = append(items, h.cleanVolume(ctx, req, v, m))
	}
	return items
}

// cleanVolume wipes one block volume if its BlueStore label or LUKS header matches the request.
func (h Host) cleanVolume(ctx context.Context, req task.Request, v pvc.Volume, m method) task.Item {
	result := func(outcome task.Outcome, message string) task.Item {
		return task.Item{What: "PVC " + v.PVC, Outcome: outcome, Message: message}
	}
	l, _, err := v.Read()
	if err != nil {
		return result(task.Failed, err.Error())
	}
	if l == nil {
		outcome, err := h.wipeEncryptedVolume(ctx, req, v.LUKS(), m)
		if err != nil {
			return result(task.Failed, err.Error())
		}
		if outcome == task.Absent {
			return result(task.Absent, "it has no BlueStore label or LUKS header")
		}
		return result(outcome, "")
	}
	if !slices.ContainsFunc(req.OSDs, func(o task.OSD) bool { return o.UUID == l.UUID }) {
		return result(task.Failed, "it holds another OSD, "+l.UUID) // success would delete the PVC
	}
	return h.overwritePart(ctx, req, part{Found: device.Found{OSD: device.OSD{ID: l.ID, UUID: l.UUID, Role: v.Role}, Path: v.Path}}, m)
}

// wipeEncryptedVolume wipes a volume whose LUKS header names the cluster. That needs no key.
func (h Host) wipeEncryptedVolume(ctx context.Context, req task.Request, v crypt.Volume, m method) (task.Outcome, error) {
	luks := crypt.Host{Root: h.Dev + "/", Run: h.Run}
	header, err := luks.Header(v.Path)
	if header == nil {
		return task.Absent, err
	}
	if header.FSID != req.FSID {
		return task.Failed, errors.New("its LUKS header does not name this cluster")
	}
	if err := luks.Lock(ctx, v.Mapping()); err != nil {
		return task.Failed, err
	}
	d, err := openExclusive(h.Dev + v.Path)
	if err != nil {
		return task.Failed, err
	}
	return task.Cleaned, errors.Join(d.wipe(ctx, "", m), d.f.Close())
}
