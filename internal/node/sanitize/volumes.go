package sanitize

import (
	"context"
	"errors"
	"slices"

	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/disk/crypt"
	"github.com/castellan-storage/castellan/internal/node/sanitize/task"
)

// volumes wipes the pod's block volumes, as far as they hold one of the request's OSDs.
func (h Host) volumes(ctx context.Context, req task.Request, m method) []task.Item {
	var items []task.Item
	for _, v := range h.Volumes {
		item := task.Item{What: "PVC " + v.PVC, Outcome: task.Failed}
		switch l, _, err := v.Read(); {
		case err != nil:
			item.Message = err.Error()
		case l == nil:
			if item.Outcome, err = h.encryptedVolume(ctx, req, v.LUKS(), m); err != nil {
				item.Outcome = task.Failed
				item.Message = err.Error()
			} else if item.Outcome == task.Absent {
				item.Message = "it has no BlueStore label or LUKS header"
			}
		case !slices.ContainsFunc(req.OSDs, func(o task.OSD) bool { return o.UUID == l.UUID }):
			item.Message = "it holds another OSD, " + l.UUID // success would delete the PVC
		default:
			item = h.overwrite(ctx, req, part{Found: device.Found{OSD: device.OSD{ID: l.ID, UUID: l.UUID, Role: v.Role}, Path: v.Path}}, m)
		}
		items = append(items, item)
	}
	return items
}

// encryptedVolume wipes a volume whose LUKS header names the cluster. That needs no key.
func (h Host) encryptedVolume(ctx context.Context, req task.Request, v crypt.Volume, m method) (task.Outcome, error) {
	luks := crypt.Host{Root: h.Dev + "/", Run: h.Run}
	header, err := luks.Header(v.Path)
	if header == nil {
		return task.Absent, err
	} else if header.FSID != req.FSID {
		return task.Failed, errors.New("its LUKS header does not name this cluster")
	}
	if err := luks.Lock(ctx, v.Mapping()); err != nil {
		return task.Failed, err
	}
	d, err := open(h.Dev + v.Path)
	if err != nil {
		return task.Failed, err
	}
	return task.Cleaned, errors.Join(d.wipe(ctx, "", m), d.f.Close())
}
