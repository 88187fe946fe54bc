package statusmap

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/castellan-storage/castellan/internal/node/wire"
)

// Each key that a replacement writes has its own field manager. This preserves the prepare Job's
// report, and keeps a failed replacement from removing an earlier OSD list.
const (
	osdsManager    = FieldManager + "-osds"
	replaceManager = FieldManager + "-replace"
)

// StoreReplaced stores a replacement's result. OSDs are written first, so a reader that sees Done
// finds them. The per-OSD key precedes the per-node key, which the next replacement overwrites.
func (c *Client) StoreReplaced(ctx context.Context, t Target, r wire.Replaced, osds []wire.OSD) error {
	if r.Result == wire.Done {
		if err := c.key(ctx, t, "osds", osds, osdsManager); err != nil {
			return err
		}
	}
	b, err := json.Marshal(compact(r))
	if err != nil {
		return fmt.Errorf("encoding the report of osd.%d: %w", r.OSD, err)
	}
	key := wire.ReplacedKeyOf(r.OSD)
	if _, err := c.apply(ctx, t, FieldManager+"-"+key, map[string]any{key: string(b)}); err != nil {
		return err
	}
	return c.key(ctx, t, wire.ReplacedKey, r, replaceManager)
}

// compact trims a result for the per-OSD key. A ConfigMap holds 1 MiB and a node may have a
// hundred OSDs, so a success keeps only its outcome.
func compact(r wire.Replaced) wire.Replaced {
	r.Seconds = nil
	if r.Result == wire.Done {
		r.Siblings = nil
		r.Warnings = nil
	}
	return r
}

// key applies one key of the ConfigMap.
func (c *Client) key(ctx context.Context, t Target, key string, value any, manager string) error {
	b, err := json.MarshalIndent(value, "", " ")
	if err != nil {
		return fmt.Errorf("encoding the report's %s: %w", key, err)
	}
	labels := map[string]any{"app": "rook-ceph-osd", "status": "provisioning", "node": t.Node}
	for k, v := range t.Labels {
		labels[k] = v
	}
	_, err = c.Apply(ctx, t.Namespace, t.Name, manager, map[string]any{
		"apiVersion": "v1", "kind": "ConfigMap",
		"metadata": map[string]any{"name": t.Name, "namespace": t.Namespace, "labels": labels},
		"data":     map[string]any{key: string(b)},
	})
	return err
}
