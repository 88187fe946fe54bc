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
func (c *Client) StoreReplaced(ctx context.Context, target Target, result wire.Replaced, osds []wire.OSD) error {
	if result.Result == wire.Done {
		if err := c.applyKey(ctx, target, "osds", osds, osdsManager); err != nil {
			return err
		}
	}

	encoded, err := json.Marshal(compact(result))
	if err != nil {
		return fmt.Errorf("encoding the report of osd.%d: %w", result.OSD, err)
	}
	key := wire.ReplacedKeyOf(result.OSD)
	if _, err := c.apply(ctx, target, FieldManager+"-"+key, map[string]any{key: string(encoded)}); err != nil {
		return err
	}

	return c.applyKey(ctx, target, wire.ReplacedKey, result, replaceManager)
}

// compact trims a result for the per-OSD key. A ConfigMap holds 1 MiB and a node may have a
// hundred OSDs, so a success keeps only its outcome.
func compact(result wire.Replaced) wire.Replaced {
	result.Seconds = nil
	if result.Result == wire.Done {
		result.Siblings = nil
		result.Warnings = nil
	}
	return result
}

// applyKey applies one key of the ConfigMap.
func (c *Client) applyKey(ctx context.Context, target Target, key string, value any, manager string) error {
	encoded, err := json.MarshalIndent(value, "", " ")
	if err != nil {
		return fmt.Errorf("encoding the report's %s: %w", key, err)
	}

	labels := map[string]any{"app": "rook-ceph-osd", "status": "provisioning", "node": target.Node}
	for k, v := range target.Labels {
		labels[k] = v
	}

	_, err = c.Apply(ctx, target.Namespace, target.Name, manager, map[string]any{
		"apiVersion": "v1", "kind": "ConfigMap",
		"metadata": map[string]any{"name": target.Name, "namespace": target.Namespace, "labels": labels},
		"data":     map[string]any{key: string(encoded)},
	})
	return err
}
