package deviceset

import (
	"crypto/sha256"
	"encoding/base32"
	"fmt"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/selection"
	"github.com/castellan-storage/castellan/internal/podspec"
)

// Set is a valid storageClassDeviceSet, whose members it builds.
type Set struct{ selection.DeviceSet }

// templateName returns the name of the volumeClaimTemplate for a role.
func templateName(role device.Role) string {
	return map[device.Role]string{device.RoleBlock: "data", device.RoleDB: "metadata", device.RoleWAL: "wal"}[role]
}

// Resolve returns the named set. The error names the field that is invalid.
func Resolve(cluster *cephv1.ClusterSpec, name string) (Set, error) {
	set, err := selection.ResolveDeviceSet(cluster, name)
	return Set{set}, err
}

// Refusal returns why the set must get no new OSD, or "". It names the field. refuse returns the reason for one PVC.
func (s Set) Refusal(refuse func(*corev1.PersistentVolumeClaim) string) string {
	for _, role := range []device.Role{device.RoleBlock, device.RoleDB, device.RoleWAL} {
		if why := refuse(s.Templates[role].ToPVC()); why != "" {
			return fmt.Sprintf("%s.volumeClaimTemplates (%s): %s", s.Field, templateName(role), why)
		}
	}
	return ""
}

// hash identifies the settings with which new members are created. It is the value of Record.Template.
func (s Set) hash() string {
	return names.Hash(wire.Encode([]any{s.Templates, s.Portable, s.Encrypted}))[:16]
}

// newRecord returns the record of a new member. Its PVC names end with a hash of seed, so that no
// later member gets the name, CRUSH bucket or encryption key of an earlier one.
func (s Set) newRecord(index int, seed string) Record {
	sum := sha256.Sum256(fmt.Appendln(nil, seed, s.Name, index))
	name := func(role device.Role) string {
		if s.Templates[role] == nil {
			return ""
		}
		return s.PVCID(role, index) + strings.ToLower(base32.StdEncoding.EncodeToString(sum[:])[:selection.PVCSuffixLength])
	}
	return Record{Template: s.hash(), ID: -1, Encrypted: s.Encrypted, Volumes: &wire.Volumes{
		Data: name(device.RoleBlock), DB: name(device.RoleDB), WAL: name(device.RoleWAL), Set: s.Name, Index: index, Portable: s.Portable,
	}}
}

// pvc builds one PVC of a member. The operator's labels and annotations override the template's.
func (s Set) pvc(cluster podspec.Cluster, record Record, role device.Role, name string) *corev1.PersistentVolumeClaim {
	imageAsLabel := func(name string) string {
		return names.LabelValue(strings.NewReplacer("/", "_", ":", "_").Replace(name))
	}

	pvc := s.Templates[role].ToPVC()
	pvc.ObjectMeta = metav1.ObjectMeta{Namespace: cluster.Namespace, Name: name, Annotations: pvc.Annotations, Labels: labels.Merge(pvc.Labels, labels.Set{
		names.DeviceSetLabel:               s.Name,
		names.DeviceSetIndexLabel:          strconv.Itoa(record.Volumes.Index),
		names.DeviceSetPVCIDLabel:          s.PVCID(role, record.Volumes.Index),
		"ceph.rook.io/cephImageAtCreation": imageAsLabel(cluster.CephImage),
		"ceph.rook.io/rookImageAtCreation": imageAsLabel(cluster.NodeImage),
	})}

	describe(pvc, record)
	return pvc
}

// describe annotates one of the PVCs of a record. The data PVC gets the record, and the others get the data PVC's name.
func describe(pvc *corev1.PersistentVolumeClaim, record Record) {
	if pvc.Name != record.Volumes.Data {
		metav1.SetMetaDataAnnotation(&pvc.ObjectMeta, names.DataPVCAnnotation, record.Volumes.Data)
		return
	}
	metav1.SetMetaDataAnnotation(&pvc.ObjectMeta, names.PVCRecordAnnotation, wire.Encode(record))
	pvc.Labels["encrypted"] = strconv.FormatBool(record.Encrypted)
}

// Successor builds the data PVC that replaces the data PVC of old, from the set's current templates. The new OSD keeps the
// id, class and failure domain, and is encrypted if old or the set is.
func (s Set) Successor(cluster podspec.Cluster, inventory Inventory, old wire.OSD) *corev1.PersistentVolumeClaim {
	record := s.newRecord(old.Volumes.Index, old.UUID)
	record.ID = old.ID
	record.Replaces = old.Volumes.Data
	record.DeviceClass = old.DeviceClass
	record.Encrypted = record.Encrypted || old.Encrypted
	record.Volumes.Topology = old.Volumes.Topology
	if s.Portable == old.Volumes.Portable {
		record.Volumes.Host = old.Volumes.Host
		record.Volumes.Location = old.Volumes.Location
	}

	before, _ := RecordOf(inventory.PVCs[old.Volumes.Data])
	record.CountedBy = before.CountedBy
	return s.pvc(cluster, record, device.RoleBlock, record.Volumes.Data)
}
