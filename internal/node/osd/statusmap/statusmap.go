// Package statusmap stores a node's provisioning report, and its journal of unfinished OSDs, in
// the ConfigMap rook-ceph-osd-<node>-status.
//
// Its only API request is a server-side apply of a ConfigMap. It uses client-go's REST client: the
// typed one would grow castellan-node, which is also every daemon's exec probe, from 12 to 28 MB.
// The discovery daemon uses the same Client.
package statusmap

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/rest"

	"github.com/castellan-storage/castellan/internal/node/osd/provision"
	"github.com/castellan-storage/castellan/internal/node/wire"
)

// FieldManager owns the report's fields.
const FieldManager = "castellan-node"

// Client stores reports.
type Client struct{ api rest.Interface }

// InCluster returns a client that uses the pod's ServiceAccount.
func InCluster() (*Client, error) {
	cfg, err := rest.InClusterConfig()
	if err != nil {
		return nil, fmt.Errorf("loading the pod's API credentials: %w", err)
	}
	return New(*cfg)
}

// New returns a client for the API server in cfg. Requests time out after 30 seconds.
func New(cfg rest.Config) (*Client, error) {
	core := schema.GroupVersion{Version: "v1"}
	scheme := runtime.NewScheme()
	metav1.AddToGroupVersion(scheme, core) // to decode errors

	cfg.APIPath = "/api"
	cfg.GroupVersion = &core
	cfg.Timeout = 30 * time.Second
	cfg.QPS = -1 // turns off client-side rate limiting
	cfg.NegotiatedSerializer = serializer.NewCodecFactory(scheme).WithoutConversion()

	api, err := rest.RESTClientFor(&cfg)
	if err != nil {
		return nil, fmt.Errorf("creating an API client: %w", err)
	}
	return &Client{api}, nil
}

// Target names the ConfigMap to write.
type Target struct {
	Namespace, Name, Node string
	// Labels are added to the standard provisioning status labels.
	Labels map[string]string
}

// Map returns the ConfigMap for a report. data.status has the shape that users of Rook know;
// data.devices is the full device report, data.osds the records that replacement needs.
func Map(target Target, report provision.Report) map[string]any {
	data := map[string]any{
		"status":   wire.Encode(rookStatus(target, report)),
		"devices":  indented(report.Devices),
		"osds":     indented(report.OSDs),
		"problems": indented(report.Problems),
	}
	if report.Swaps != nil {
		data["swaps"] = indented(report.Swaps)
	}

	return labeledMap(target, data)
}

// labeledMap returns the status ConfigMap with its labels and the given data.
func labeledMap(target Target, data map[string]any) map[string]any {
	// An unstructured object can hold only the types of decoded JSON, so this is no map[string]string.
	labels := map[string]any{"app": "rook-ceph-osd", "status": "provisioning", "node": target.Node}
	for key, value := range target.Labels {
		labels[key] = value
	}

	return map[string]any{
		"apiVersion": "v1", "kind": "ConfigMap",
		"metadata": map[string]any{"name": target.Name, "namespace": target.Namespace, "labels": labels},
		"data":     data,
	}
}

// indented encodes a part of a report as JSON that a person can read.
func indented(value any) string {
	encoded, _ := json.MarshalIndent(value, "", " ") // plain data always encodes
	return string(encoded)
}

// rookOSD is an OSD as data.status lists it.
type rookOSD struct {
	ID           int    `json:"id"`
	Cluster      string `json:"cluster"`
	UUID         string `json:"uuid"`
	DeviceClass  string `json:"device-class"`
	BlockPath    string `json:"lv-path"`
	MetadataPath string `json:"metadata-path"`
	WALPath      string `json:"wal-path"`
	Mode         string `json:"lv-mode"`
	Store        string `json:"store"`
	Encrypted    bool   `json:"encrypted"`
	NodeName     string `json:"nodeName"`
}

// rookStatus returns the value of data.status.
func rookStatus(target Target, report provision.Report) any {
	osds := make([]rookOSD, 0, len(report.OSDs))
	for _, osd := range report.OSDs {
		entry := rookOSD{
			ID: osd.ID, Cluster: "ceph", UUID: osd.UUID, DeviceClass: osd.DeviceClass, BlockPath: osd.Data.Path,
			Mode: osd.Mode, Store: "bluestore", Encrypted: osd.Encrypted, NodeName: target.Node,
		}
		if osd.DB != nil {
			entry.MetadataPath = osd.DB.Path
		}
		if osd.WAL != nil {
			entry.WALPath = osd.WAL.Path
		}
		osds = append(osds, entry)
	}

	return map[string]any{"status": report.State, "osds": osds, "message": report.Message, "pvc-backed-osd": false}
}

// Store applies the ConfigMap for the report.
func (c *Client) Store(ctx context.Context, t Target, r provision.Report) error {
	_, err := c.Apply(ctx, t.Namespace, t.Name, FieldManager, Map(t, r))
	return err
}

// Apply applies a ConfigMap as manager and returns the result as JSON. object must have the same
// namespace and name.
func (c *Client) Apply(ctx context.Context, namespace, name, manager string, object map[string]any) ([]byte, error) {
	body := []byte(wire.Encode(object))

	result := c.api.Patch(types.ApplyPatchType).Namespace(namespace).Resource("configmaps").Name(name).
		Param("fieldManager", manager).Param("force", "true").Body(body).Do(ctx)
	if err := result.Error(); err != nil {
		return nil, fmt.Errorf("applying ConfigMap %s: %w", name, err)
	}
	return result.Raw()
}
