package deviceset

import (
	"cmp"
	"crypto/sha256"
	"encoding/base32"
	"fmt"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/utils/ptr"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/controller/osd/selection"
	"github.com/castellan-storage/castellan/internal/controller/osd/spec"
	"github.com/castellan-storage/castellan/internal/kit/naming"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/podspec"
	"github.com/castellan-storage/castellan/internal/validate/storageconfig"
)

// Set is a valid storageClassDeviceSet.
type Set struct {
	*cephv1.StorageClassDeviceSet
	// Config holds the CRUSH settings from the annotations of the data template.
	Config wire.Config

	field     string
	templates map[device.Role]*cephv1.VolumeClaimTemplate
}

// suffixLength is that of the random end of a PVC's name, as with generateName.
const suffixLength = 5

func templateName(role device.Role) string {
	return map[device.Role]string{device.RoleBlock: "data", device.RoleDB: "metadata", device.RoleWAL: "wal"}[role]
}

// Resolve returns the named set. The error names the field that is invalid.
func Resolve(cluster *cephv1.ClusterSpec, name string) (Set, error) {
	i := slices.IndexFunc(cluster.Storage.StorageClassDeviceSets, func(s cephv1.StorageClassDeviceSet) bool { return s.Name == name })
	s := Set{StorageClassDeviceSet: spec.SetOf(cluster, name), field: fmt.Sprintf("spec.storage.storageClassDeviceSets[%d]", i), templates: map[device.Role]*cephv1.VolumeClaimTemplate{}}
	switch {
	case i < 0:
		return Set{}, fmt.Errorf("spec.storage.storageClassDeviceSets has no set %q", name)
	case s.StorageClassDeviceSet == nil:
		return Set{}, fmt.Errorf("%s.name: several sets are named %q; give each its own name", s.field, name)
	case len(validation.IsDNS1123Subdomain(name)) > 0:
		return Set{}, fmt.Errorf("%s.name: %q cannot be part of a PVC's name; use lower-case letters, digits, '-' and '.'", s.field, name)
	}
	for j := range s.VolumeClaimTemplates {
		if err := s.addTemplate(&s.VolumeClaimTemplates[j], fmt.Sprintf("%s.volumeClaimTemplates[%d]", s.field, j)); err != nil {
			return Set{}, err
		}
	}
	if s.templates[device.RoleBlock] == nil {
		return Set{}, fmt.Errorf("%s.volumeClaimTemplates: a template named data is required", s.field)
	}
	return s, nil
}

func (s *Set) addTemplate(t *cephv1.VolumeClaimTemplate, field string) error {
	role := map[string]device.Role{"": device.RoleBlock, "data": device.RoleBlock, "metadata": device.RoleDB, "wal": device.RoleWAL}[t.Name]
	if len(s.VolumeClaimTemplates) == 1 {
		role = device.RoleBlock
	}
	if role == "" || s.templates[role] != nil {
		return fmt.Errorf("%s.metadata.name: %q is unknown or repeated; use each of data, metadata and wal at most once", field, t.Name)
	}
	s.templates[role] = t
	switch excess := len(s.id(role, 9999)) + suffixLength - naming.MaxLabel; {
	case excess > 0:
		return fmt.Errorf("%s.name: %q is too long, because the names of its PVCs become labels; use at most %d characters", s.field, s.Name, len(s.Name)-excess)
	case ptr.Deref(t.Spec.VolumeMode, "") != corev1.PersistentVolumeBlock:
		return fmt.Errorf("%s.spec.volumeMode: an OSD needs a raw block volume; set it to Block", field)
	case t.Spec.Resources.Requests.Storage().Sign() <= 0:
		return fmt.Errorf("%s.spec.resources.requests.storage: a size is required", field)
	case len(t.Spec.AccessModes) == 0, s.Portable && slices.Contains(t.Spec.AccessModes, corev1.ReadWriteMany):
		return fmt.Errorf("%s.spec.accessModes: use ReadWriteOnce, so that an OSD cannot run on two nodes", field)
	case role != device.RoleBlock:
		return nil
	}
	var settings selection.Settings
	for _, key := range [][2]string{{"crushDeviceClass", storageconfig.DeviceClass}, {"crushInitialWeight", storageconfig.InitialWeight}, {"crushPrimaryAffinity", storageconfig.PrimaryAffinity}} {
		if value := t.Annotations[key[0]]; value != "" {
			var problems []selection.Problem
			if settings, problems = selection.Config(map[string]string{key[1]: value}, "", settings); len(problems) > 0 {
				return fmt.Errorf("%s.metadata.annotations[%s]: %s", field, key[0], problems[0].Message)
			}
		}
	}
	s.Config = settings.Device
	return nil
}

// id returns the value of names.DeviceSetPVCIDLabel.
func (s Set) id(role device.Role, index int) string {
	return strings.NewReplacer(".", "-", " ", "-").Replace(fmt.Sprintf("%s-%s-%d", s.Name, cmp.Or(s.templates[role].Name, "data"), index))
}

// hash is the value of Record.Template.
func (s Set) hash() string {
	value, err := wire.Encode([]any{s.templates, s.Portable, s.Encrypted})
	if err != nil {
		panic(err) // it was decoded from JSON
	}
	return naming.Hash(value)[:16]
}

// newRecord returns the record of a new member. Its PVC names end with a hash of seed, so that no
// later member gets the name, CRUSH bucket or encryption key of an earlier one.
func (s Set) newRecord(index int, seed string) Record {
	sum := sha256.Sum256(fmt.Appendln(nil, seed, s.Name, index))
	name := func(role device.Role) string {
		if s.templates[role] == nil {
			return ""
		}
		return s.id(role, index) + strings.ToLower(base32.StdEncoding.EncodeToString(sum[:])[:suffixLength])
	}
	return Record{Template: s.hash(), OSD: wire.OSD{ID: -1, Encrypted: s.Encrypted, Volumes: &wire.Volumes{
		PVCs: wire.PVCs{Data: name(device.RoleBlock), DB: name(device.RoleDB), WAL: name(device.RoleWAL)}, Set: s.Name, Index: index, Portable: s.Portable,
	}}}
}

// pvc builds one PVC of a member. The operator's labels and annotations override the template's.
func (s Set) pvc(c podspec.Cluster, r Record, role device.Role, name string) *corev1.PersistentVolumeClaim {
	image := func(name string) string {
		return naming.LabelValue(strings.NewReplacer("/", "_", ":", "_").Replace(name))
	}
	pvc := s.templates[role].ToPVC()
	pvc.ObjectMeta = metav1.ObjectMeta{Namespace: c.Namespace, Name: name, Annotations: pvc.Annotations, Labels: labels.Merge(pvc.Labels, labels.Set{
		names.DeviceSetLabel: s.Name, names.DeviceSetIndexLabel: strconv.Itoa(r.Volumes.Index), names.DeviceSetPVCIDLabel: s.id(role, r.Volumes.Index),
		"ceph.rook.io/cephImageAtCreation": image(c.CephImage), "ceph.rook.io/rookImageAtCreation": image(c.NodeImage),
	})}
	describe(pvc, r)
	return pvc
}

// describe annotates one of r's PVCs.
func describe(pvc *corev1.PersistentVolumeClaim, r Record) {
	if pvc.Name != r.Volumes.Data {
		metav1.SetMetaDataAnnotation(&pvc.ObjectMeta, names.DataPVCAnnotation, r.Volumes.Data)
		return
	}
	metav1.SetMetaDataAnnotation(&pvc.ObjectMeta, names.PVCRecordAnnotation, r.encode())
	pvc.Labels["encrypted"] = strconv.FormatBool(r.Encrypted)
}

// Successor builds the data PVC that replaces that of old, from the set's current templates. The new
// OSD keeps the id, class and failure domain, and is encrypted if old or the set is.
func (s Set) Successor(c podspec.Cluster, in Inventory, old wire.OSD) *corev1.PersistentVolumeClaim {
	r := s.newRecord(old.Volumes.Index, old.UUID)
	r.ID, r.Replaces, r.DeviceClass, r.Encrypted = old.ID, old.Volumes.Data, old.DeviceClass, r.Encrypted || old.Encrypted
	if r.Volumes.Topology = old.Volumes.Topology; s.Portable == old.Volumes.Portable {
		r.Volumes.Host, r.Volumes.Location = old.Volumes.Host, old.Volumes.Location
	}
	before, _ := RecordOf(in.PVCs[old.Volumes.Data])
	r.CountedBy = before.CountedBy
	return s.pvc(c, r, device.RoleBlock, r.Volumes.Data)
}
