package discover

import (
	"context"

	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/osd/statusmap"
)

// App is the value of the label "app" on the daemon's pods and on the ConfigMaps that it writes.
const App = "rook-discover"

// NodeLabel on a ConfigMap holds the name of its node. It is omitted if the name is too long for a label.
const NodeLabel = "rook.io/node"

// maxLabel is the length that Kubernetes allows for a label's value.
const maxLabel = 63

// MapName returns the name of a node's ConfigMap.
func MapName(node string) string { return "local-device-" + node }

// Map returns the ConfigMap for a device list. The operator's cache selects on the "owned" label.
func Map(namespace, node string, devices []byte) map[string]any {
	labels := map[string]any{"app": App, names.OwnedLabel: "true"}
	if len(node) <= maxLabel {
		labels[NodeLabel] = node
	}
	return map[string]any{
		"apiVersion": "v1", "kind": "ConfigMap",
		"metadata": map[string]any{"name": MapName(node), "namespace": namespace, "labels": labels},
		"data":     map[string]any{"devices": string(devices)},
	}
}

// Storer writes one ConfigMap by server-side apply.
type Storer struct {
	Client          *statusmap.Client
	Namespace, Node string
}

// Store applies the node's ConfigMap.
func (s Storer) Store(ctx context.Context, devices []byte) error {
	_, err := s.Client.Apply(ctx, s.Namespace, MapName(s.Node), statusmap.FieldManager, Map(s.Namespace, s.Node, devices))
	return err
}
