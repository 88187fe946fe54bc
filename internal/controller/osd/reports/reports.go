// Package reports parses the nodes' disk reports from status ConfigMaps and OSD Deployment
// annotations. Choosing between records is left to internal/controller/osd/plan and
// internal/controller/osd/replace/plan.
package reports

import (
	"context"
	"encoding/json"
	"fmt"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/controller/osd/plan"
	"github.com/castellan-storage/castellan/internal/controller/osd/spec"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/node/wire"
)

// StatusMaps returns the nodes' status ConfigMaps by name.
func StatusMaps(ctx context.Context, r client.Reader, ns string) (map[string]*corev1.ConfigMap, error) {
	list, err := kube.List(ctx, r, &corev1.ConfigMapList{}, client.InNamespace(ns), client.MatchingLabels{"app": "rook-ceph-osd", "status": "provisioning"})
	if err != nil {
		return nil, fmt.Errorf("listing the nodes' reports: %w", err)
	}
	byName := map[string]*corev1.ConfigMap{}
	for i := range list.Items {
		byName[list.Items[i].Name] = &list.Items[i]
	}
	return byName, nil
}

// Records returns the OSDs in a node's status ConfigMap.
func Records(cm *corev1.ConfigMap) ([]plan.Record, error) {
	var osds []wire.OSD
	if err := json.Unmarshal([]byte(cm.Data["osds"]), &osds); err != nil {
		if cm.Data["osds"] == "" {
			return nil, nil // the scan has just started
		}
		return nil, fmt.Errorf("ConfigMap %s: its list of OSDs cannot be read: %w", cm.Name, err)
	}
	var status struct {
		OSDs []struct {
			Node string `json:"nodeName"`
		} `json:"osds"`
	}
	node := cm.Labels["node"]
	if json.Unmarshal([]byte(cm.Data["status"]), &status) == nil && len(status.OSDs) > 0 {
		node = status.OSDs[0].Node // a label may be too short for a node's name
	}
	records := make([]plan.Record, 0, len(osds))
	for _, o := range osds {
		records = append(records, plan.Record{OSD: o, Node: node, Host: node})
	}
	return records, nil
}

// SharedRecords is Records through kit.Memo. The result must not be modified.
func SharedRecords(ctx context.Context, cm *corev1.ConfigMap) ([]plan.Record, error) {
	return kit.Memo(ctx, cm.Name, []any{cm.Labels, cm.Data}, func() ([]plan.Record, error) { return Records(cm) })
}

// OnDeployment returns the record on an OSD's Deployment, or false if it is missing or unreadable.
// The node name is unknown, so Node is set to the hostname label.
func OnDeployment(d *appsv1.Deployment) (plan.Record, bool) {
	var r wire.OSD
	if json.Unmarshal([]byte(d.Annotations[spec.RecordAnnotation]), &r) != nil || r.UUID == "" {
		return plan.Record{}, false
	}
	return plan.OnHost(r, spec.HostOf(d)), true
}

// Swaps returns the node's scan result for pending replacements. A missing entry yields an empty
// outcome; a malformed one is an error.
func Swaps(cm *corev1.ConfigMap) (wire.Outcome, error) {
	var o wire.Outcome
	value := cm.Data["swaps"]
	if value == "" {
		return o, nil
	}
	if err := json.Unmarshal([]byte(value), &o); err != nil {
		return wire.Outcome{}, fmt.Errorf("ConfigMap %s: its swaps cannot be read: %w", cm.Name, err)
	}
	return o, nil
}

// Devices returns the entries of a node's device report.
func Devices(cm *corev1.ConfigMap) ([]wire.Device, error) {
	var d []wire.Device
	if err := json.Unmarshal([]byte(cm.Data["devices"]), &d); err != nil && cm.Data["devices"] != "" {
		return nil, fmt.Errorf("ConfigMap %s: its devices cannot be read: %w", cm.Name, err)
	}
	return d, nil
}

// Replaced returns the node's latest replacement result for osd, followed by its latest result for
// any OSD, skipping missing or malformed entries. Older castellan-node versions write only the
// latter.
func Replaced(cm *corev1.ConfigMap, osd int) []*wire.Replaced {
	if cm == nil {
		return nil
	}
	var all []*wire.Replaced
	for _, key := range []string{wire.ReplacedKeyOf(osd), wire.ReplacedKey} {
		var r wire.Replaced
		if cm.Data[key] != "" && json.Unmarshal([]byte(cm.Data[key]), &r) == nil {
			all = append(all, &r)
		}
	}
	return all
}
