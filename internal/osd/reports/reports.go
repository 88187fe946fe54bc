// Package reports parses the nodes' disk reports from status ConfigMaps and OSD Deployment
// annotations. Choosing between records is left to internal/controller/osd/plan and
// internal/controller/osd/replace/plan.
//
// A report is untrusted, and only its name says which node wrote it: the admission policy
// castellan-node-reports ties that to the node in the writer's token.
package reports

import (
	"context"
	"encoding/json"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"strings"

	"github.com/google/uuid"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/validation"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

// StatusMaps returns the nodes' status ConfigMaps by name.
func StatusMaps(ctx context.Context, reader client.Reader, namespace string) (map[string]*corev1.ConfigMap, error) {
	reportLabels := client.MatchingLabels{"app": "rook-ceph-osd", "status": "provisioning"}
	list, err := kube.List(ctx, reader, &corev1.ConfigMapList{}, client.InNamespace(namespace), reportLabels)
	if err != nil {
		return nil, fmt.Errorf("listing the nodes' reports: %w", err)
	}

	byName := map[string]*corev1.ConfigMap{}
	for i := range list.Items {
		if cm := &list.Items[i]; Node(cm) != "" {
			byName[cm.Name] = cm
		}
	}
	return byName, nil
}

// Node returns the name of the node that wrote a status ConfigMap, or "" if cm is none.
func Node(cm *corev1.ConfigMap) string {
	node := strings.TrimSuffix(strings.TrimPrefix(cm.Name, spec.App+"-"), "-status")
	if spec.StatusMap(node) != cm.Name {
		return ""
	}
	return node
}

// WrittenByNode reports whether a node may write the ConfigMap of this name. Its labels and data then prove nothing.
func WrittenByNode(name string) bool {
	isStatusMap := strings.HasPrefix(name, spec.App+"-") && strings.HasSuffix(name, "-status")
	return isStatusMap || strings.HasPrefix(name, "local-device-")
}

const (
	// maxEntries limits a list. A ConfigMap has no room for more real devices, but 1 MiB of "{}," would
	// decode to over 100 MiB.
	maxEntries = 4096
	// maxOSDBytes limits an OSD's record, which is copied to annotations.
	maxOSDBytes = 16 << 10
)

// decodeList decodes the JSON array in a key of cm, entry by entry. A missing key is an empty list.
func decodeList[T any](cm *corev1.ConfigMap, key string, decode func([]byte) (T, error)) ([]T, error) {
	text := cm.Data[key]
	if text == "" || text == "null" {
		return nil, nil
	}

	decoder := jsontext.NewDecoder(strings.NewReader(text), json.DefaultOptionsV1())
	if first, err := decoder.ReadToken(); err != nil || first.Kind() != jsontext.KindBeginArray {
		return nil, errors.New("not a list")
	}

	var all []T
	for decoder.PeekKind() != jsontext.KindEndArray {
		if len(all) == maxEntries {
			return nil, fmt.Errorf("more than %d entries", maxEntries)
		}
		raw, err := decoder.ReadValue() // fails at the end of a truncated list
		if err != nil {
			return nil, err
		}
		entry, err := decode(raw)
		if err != nil {
			return nil, err
		}
		all = append(all, entry)
	}
	return all, nil
}

// OSD decodes an OSD that a node has reported. It drops any PVCs that the report names. Only the operator may record those,
// because they decide which volumes and which key a pod on that node gets.
func OSD(text []byte) (osd wire.OSD, err error) {
	if len(text) > maxOSDBytes {
		return osd, fmt.Errorf("an entry is longer than %d bytes", maxOSDBytes)
	}

	err = json.Unmarshal(text, &osd)
	osd.Volumes = nil
	if len(validation.IsValidLabelValue(osd.DeviceClass)) > 0 {
		osd.DeviceClass = "" // the API server would refuse the Deployment
	}
	return osd, err
}

// Record is an OSD that a node has found on its disks.
type Record struct {
	wire.OSD
	// Node is the name of the node, and Host is its kubernetes.io/hostname label. If only one of them is known, it stands in
	// for the other. See OnHost for a portable OSD.
	Node, Host string
	// NodeGone is true if the Node no longer exists.
	NodeGone bool
	// Unscanned is true if the record comes from Rook's Deployment, and so names no disk.
	Unscanned bool
}

// OnPVC reports whether the OSD is on PVCs rather than on the disks of a host.
func (r Record) OnPVC() bool { return r.Volumes != nil }

// OnHost returns the record of an OSD whose node is known only by its hostname label. A portable OSD
// has none, and its PVC stands in for the node, as it does in CRUSH.
func OnHost(osd wire.OSD, host string) Record {
	if osd.Volumes != nil && osd.Volumes.Portable {
		return Record{OSD: osd, Node: osd.Volumes.Data}
	}
	return Record{OSD: osd, Node: host, Host: host}
}

// OSDsKey is the key of a status ConfigMap that lists the node's OSDs.
const OSDsKey = "osds"

// Records returns the OSDs in a node's status ConfigMap. There are none while its first scan runs.
func Records(cm *corev1.ConfigMap) ([]Record, error) {
	node := Node(cm)
	records, err := decodeList(cm, OSDsKey, func(text []byte) (Record, error) {
		osd, err := OSD(text)
		return Record{OSD: osd, Node: node, Host: node}, err
	})
	if err != nil {
		return nil, fmt.Errorf("ConfigMap %s: its list of OSDs cannot be read: %w", cm.Name, err)
	}
	return records, nil
}

// OnDeployment returns the record on an OSD's Deployment, or false if it is missing or unreadable.
// The node name is unknown, so Node is set to the hostname label.
func OnDeployment(deployment *appsv1.Deployment) (Record, bool) {
	var osd wire.OSD
	err := json.Unmarshal([]byte(deployment.Annotations[names.OSDRecordAnnotation]), &osd)
	if err != nil || osd.UUID == "" {
		return Record{}, false
	}
	return OnHost(osd, spec.HostOf(deployment)), true
}

// SwapsKey is the key of a status ConfigMap that has the result of the search for new disks.
const SwapsKey = "swaps"

// Swaps returns the node's scan result for pending replacements. A missing entry yields an empty
// outcome; a malformed one is an error.
func Swaps(cm *corev1.ConfigMap) (wire.Outcome, error) {
	var outcome wire.Outcome
	value := cm.Data[SwapsKey]
	if value == "" {
		return outcome, nil
	}
	if err := json.Unmarshal([]byte(value), &outcome); err != nil {
		return wire.Outcome{}, fmt.Errorf("ConfigMap %s: its swaps cannot be read: %w", cm.Name, err)
	}
	return outcome, nil
}

// Devices returns the entries of a node's device report.
func Devices(cm *corev1.ConfigMap) ([]wire.Device, error) {
	devices, err := decodeList(cm, "devices", func(text []byte) (d wire.Device, err error) {
		err = json.Unmarshal(text, &d)
		return d, err
	})
	if err != nil {
		return nil, fmt.Errorf("ConfigMap %s: its devices cannot be read: %w", cm.Name, err)
	}
	return devices, nil
}

// Replaced returns the node's latest replacement result for osd, or nil if that is missing or malformed. cm may be nil.
func Replaced(cm *corev1.ConfigMap, osd int) *wire.Replaced {
	var result wire.Replaced
	if cm == nil || json.Unmarshal([]byte(cm.Data[wire.ReplacedKeyOf(osd)]), &result) != nil {
		return nil
	}
	return &result
}

// StatusMapOf builds a node's status ConfigMap for OSDs that a restore has found there. It lacks the label with the hash of
// a request, so the operator still scans the node.
func StatusMapOf(namespace, node string, osds []wire.OSD) *corev1.ConfigMap {
	list, _ := json.Marshal(osds) // plain values
	return &corev1.ConfigMap{
		Namespace: namespace, Name: spec.StatusMap(node),
		Labels: map[string]string{"app": spec.App, "status": "provisioning", names.OwnedLabel: "true"},
		Data:   map[string]string{"status": `{"status":"completed"}`, "problems": "[]", OSDsKey: string(list)},
	}
}

// KeepOtherCluster returns advice on how to keep the data of another cluster, whose fsid a node has reported. Put it before any
// advice that leads to the wipe of that cluster's disks.
func KeepOtherCluster(cl *cephv1.CephCluster, fsid string) advice.Remedy {
	// A restore gives up the present cluster, so the command is offered only while that is empty. The fsid comes from an untrusted
	// node, so it is put into a command only if it is a UUID.
	hasOSDs := cl.Status.OSD != nil && cl.Status.OSD.Total > 0
	if hasOSDs || uuid.Validate(fsid) != nil {
		return advice.Do("to keep the other cluster's data, leave its disks out of spec.storage, and restore it elsewhere").
			Guide("operations/restore-without-backup.md")
	}
	return advice.Do("get the other cluster and its volumes back from its disks and any mon stores in %s", cl.Spec.DataDirHostPath).
		Plugin(cl.Namespace, "restore --fsid %s", fsid)
}
