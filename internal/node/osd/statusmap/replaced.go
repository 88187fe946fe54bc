package statusmap

import (
	"context"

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

	key := wire.ReplacedKeyOf(result.OSD)
	if _, err := c.apply(ctx, target, FieldManager+"-"+key, map[string]any{key: wire.Encode(compact(result))}); err != nil {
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
	_, err := c.Apply(ctx, target.Namespace, target.Name, manager, labeledMap(target, map[string]any{key: indented(value)}))
	return err
}
