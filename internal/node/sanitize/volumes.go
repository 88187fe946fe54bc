package sanitize

import (
	"context"
	"slices"

	"github.com/castellan-storage/castellan/internal/node/device"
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
			item.Outcome, item.Message = task.Absent, "it has no BlueStore label"
		case !slices.ContainsFunc(req.OSDs, func(o task.OSD) bool { return o.UUID == l.UUID }):
			item.Message = "it holds another OSD, " + l.UUID // success would delete the PVC
		default:
			item = h.overwrite(ctx, req, part{Found: device.Found{OSD: device.OSD{ID: l.ID, UUID: l.UUID, Role: v.Role}, Path: v.Path}}, m)
		}
		items = append(items, item)
	}
	return items
}
