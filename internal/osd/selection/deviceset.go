package selection

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/utils/ptr"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/validate/storageconfig"
)

// DeviceSet is a valid storageClassDeviceSet.
type DeviceSet struct {
	*cephv1.StorageClassDeviceSet
	// Config holds the CRUSH settings from the annotations of the data template, and the encryption.
	Config wire.Config
	// Field is the set's path in the CephCluster, for messages.
	Field string
	// Templates holds the volumeClaimTemplates by role. The data template, device.RoleBlock, is always there.
	Templates map[device.Role]*cephv1.VolumeClaimTemplate
}

// PVCSuffixLength is the length of the random end of a PVC's name, as with generateName.
const PVCSuffixLength = 5

// ResolveDeviceSet returns the named set. The error names the field that is invalid.
func ResolveDeviceSet(cluster *cephv1.ClusterSpec, name string) (DeviceSet, error) {
	i := slices.IndexFunc(cluster.Storage.StorageClassDeviceSets, func(other cephv1.StorageClassDeviceSet) bool { return other.Name == name })
	set := DeviceSet{
		StorageClassDeviceSet: spec.SetOf(cluster, name),
		Field:                 fmt.Sprintf("spec.storage.storageClassDeviceSets[%d]", i),
		Templates:             map[device.Role]*cephv1.VolumeClaimTemplate{},
	}

	// SetOf returns nil both for a missing name and for an ambiguous one, so the missing name is tested first.
	switch {
	case i < 0:
		return DeviceSet{}, fmt.Errorf("spec.storage.storageClassDeviceSets has no set %q", name)
	case set.StorageClassDeviceSet == nil:
		return DeviceSet{}, fmt.Errorf("%s.name: several sets are named %q; give each its own name", set.Field, name)
	case len(validation.IsDNS1123Subdomain(name)) > 0:
		return DeviceSet{}, fmt.Errorf("%s.name: %q cannot be part of a PVC's name; use lower-case letters, digits, '-' and '.'", set.Field, name)
	}

	// These two settings are outside the set, but decide where its OSDs go.
	if problem := arbiterProblem(cluster); problem != nil {
		return DeviceSet{}, fmt.Errorf("%s: %s", problem.Field, problem.Message)
	}
	root := map[string]string{storageconfig.CrushRoot: cluster.Storage.Config[storageconfig.CrushRoot]}
	if _, problems := overlay(wire.Config{}, root, storageField); len(problems) > 0 {
		return DeviceSet{}, errors.New(problems[0].String())
	}

	for j := range set.VolumeClaimTemplates {
		if err := set.addTemplate(&set.VolumeClaimTemplates[j], fmt.Sprintf("%s.volumeClaimTemplates[%d]", set.Field, j)); err != nil {
			return DeviceSet{}, err
		}
	}
	if set.Templates[device.RoleBlock] == nil {
		return DeviceSet{}, fmt.Errorf("%s.volumeClaimTemplates: a template named data is required", set.Field)
	}
	return set, nil
}

// addTemplate validates a template and stores it under its role. A set's only template is its data template, whatever
// its name.
func (s *DeviceSet) addTemplate(template *cephv1.VolumeClaimTemplate, field string) error {
	role := map[string]device.Role{"": device.RoleBlock, "data": device.RoleBlock, "metadata": device.RoleDB, "wal": device.RoleWAL}[template.Name]
	if len(s.VolumeClaimTemplates) == 1 {
		role = device.RoleBlock
	}
	if role == "" || s.Templates[role] != nil {
		return fmt.Errorf("%s.metadata.name: %q is unknown or repeated; use each of data, metadata and wal at most once", field, template.Name)
	}
	s.Templates[role] = template

	// The name of a PVC must still fit into a label when the set has grown to an index of four digits.
	excess := len(s.PVCID(role, 9999)) + PVCSuffixLength - names.MaxLabel
	switch {
	case excess > 0:
		return fmt.Errorf("%s.name: %q is too long, because the names of its PVCs become labels; use at most %d characters",
			s.Field, s.Name, len(s.Name)-excess)
	case ptr.Deref(template.Spec.VolumeMode, "") != corev1.PersistentVolumeBlock:
		return fmt.Errorf("%s.spec.volumeMode: an OSD needs a raw block volume; set it to Block", field)
	case template.Spec.Resources.Requests.Storage().Sign() <= 0:
		return fmt.Errorf("%s.spec.resources.requests.storage: a size is required", field)
	case len(template.Spec.AccessModes) == 0, s.Portable && slices.Contains(template.Spec.AccessModes, corev1.ReadWriteMany):
		return fmt.Errorf("%s.spec.accessModes: use ReadWriteOnce, so that an OSD cannot run on two nodes", field)
	case role != device.RoleBlock:
		return nil
	}

	// Only the data template gets here. Its annotations are validated like the keys of spec.storage.config that mean the
	// same.
	for _, key := range []struct{ annotation, config string }{
		{"crushDeviceClass", storageconfig.DeviceClass},
		{"crushInitialWeight", storageconfig.InitialWeight},
		{"crushPrimaryAffinity", storageconfig.PrimaryAffinity},
	} {
		if value := template.Annotations[key.annotation]; value != "" {
			var problems []Problem
			s.Config, problems = overlay(s.Config, map[string]string{key.config: value}, "")
			if len(problems) > 0 {
				return fmt.Errorf("%s.metadata.annotations[%s]: %s", field, key.annotation, problems[0].Message)
			}
		}
	}

	s.Config.Encrypted = s.Encrypted
	return nil
}

// PVCID returns the value of names.DeviceSetPVCIDLabel, such as "set1-data-0". The name of the PVC begins with it.
func (s DeviceSet) PVCID(role device.Role, index int) string {
	return strings.NewReplacer(".", "-", " ", "-").Replace(fmt.Sprintf("%s-%s-%d", s.Name, cmp.Or(s.Templates[role].Name, "data"), index))
}

// HostsOf returns the kubernetes.io/hostname labels of the nodes that may prepare a set's OSDs.
func (r *Resolver) HostsOf(set DeviceSet) []string {
	placement := spec.Placement(r.cluster, ptr.Deref(set.PreparePlacement, set.Placement))
	var hosts []string
	for i := range r.nodes {
		if Unschedulable(&r.nodes[i], placement) == "" {
			hosts = append(hosts, r.nodes[i].Labels[corev1.LabelHostname])
		}
	}
	return hosts
}
