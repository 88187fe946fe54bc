package statusmap

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/castellan-storage/castellan/internal/node/osd/rawosd"
	"github.com/castellan-storage/castellan/internal/node/wire"
)

// journalKey is the data key for unfinished OSD attempts. It has its own field manager, so storing
// a report does not change it.
const (
	journalKey     = "begun"
	journalManager = FieldManager + "-begun"
	// readManager owns no fields. Its empty apply reads the ConfigMap without needing the get
	// verb.
	readManager = FieldManager + "-read"
)

// Journal stores rawosd's journal in a node's status ConfigMap.
type Journal struct {
	Client *Client
	Target Target
}

// Get implements rawosd.Journal.
func (j Journal) Get(ctx context.Context) ([]rawosd.Attempt, error) {
	out, err := j.Client.apply(ctx, j.Target, readManager, nil)
	if err != nil {
		return nil, err
	}

	var configMap struct {
		Data map[string]string `json:"data"`
	}
	if err := json.Unmarshal(out, &configMap); err != nil {
		return nil, fmt.Errorf("reading ConfigMap %s: %w", j.Target.Name, err)
	}
	if configMap.Data[journalKey] == "" {
		return nil, nil
	}

	var list []rawosd.Attempt
	if err := json.Unmarshal([]byte(configMap.Data[journalKey]), &list); err != nil {
		return nil, fmt.Errorf("reading %q of ConfigMap %s: %w", journalKey, j.Target.Name, err)
	}
	return list, nil
}

// Set implements rawosd.Journal.
func (j Journal) Set(ctx context.Context, list []rawosd.Attempt) error {
	// For an empty list, the manager applies no data, which removes its key.
	var data map[string]any
	if len(list) > 0 {
		data = map[string]any{journalKey: wire.Encode(list)}
	}

	_, err := j.Client.apply(ctx, j.Target, journalManager, data)
	return err
}

// apply applies data as manager and returns the resulting ConfigMap.
func (c *Client) apply(ctx context.Context, target Target, manager string, data map[string]any) ([]byte, error) {
	configMap := map[string]any{"apiVersion": "v1", "kind": "ConfigMap", "metadata": map[string]any{"name": target.Name, "namespace": target.Namespace}}
	if data != nil {
		configMap["data"] = data
	}
	return c.Apply(ctx, target.Namespace, target.Name, manager, configMap)
}
