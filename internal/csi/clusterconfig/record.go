package clusterconfig

import (
	"cmp"
	"encoding/json"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
)

// Record is one client profile as the drivers read it. Field order is the order
// of the keys in the file.
type Record struct {
	ClusterID    string       `json:"clusterID"`
	Monitors     []string     `json:"monitors"`
	CephFS       CephFS       `json:"cephFS"`
	RBD          RBD          `json:"rbd"`
	NFS          NFS          `json:"nfs"`
	NVMeoF       NVMeoF       `json:"nvmeof"`
	ReadAffinity ReadAffinity `json:"readAffinity"`
	// ReplicationDestination is absent where volumes are not replicated.
	ReplicationDestination *ReplicationDestination `json:"replicationDestination,omitempty"`
}

// CephFS is the CephFS part of a Record.
type CephFS struct {
	SubvolumeGroup             string    `json:"subvolumeGroup,omitempty"`
	KernelMountOptions         string    `json:"kernelMountOptions"`
	FuseMountOptions           string    `json:"fuseMountOptions"`
	RadosNamespace             string    `json:"radosNamespace,omitempty"`
	ControllerPublishSecretRef SecretRef `json:"controllerPublishSecretRef"`
}

// RBD is the RBD part of a Record. The number of rbd-mirror daemons is written
// under two names: drivers read mirrorDaemonCount, while ceph-csi-operator writes
// mirrorCount, and tools that compare with it expect that one.
type RBD struct {
	RadosNamespace             string    `json:"radosNamespace,omitempty"`
	MirrorCount                int       `json:"mirrorCount,omitempty"`
	MirrorDaemonCount          int       `json:"mirrorDaemonCount,omitempty"`
	ControllerPublishSecretRef SecretRef `json:"controllerPublishSecretRef"`
	NodePublishSecretRef       SecretRef `json:"nodePublishSecretRef"`
}

// NFS is the NFS part of a Record; there is nothing in it.
type NFS struct{}

// NVMeoF is the NVMe-oF part of a Record.
type NVMeoF struct {
	RadosNamespace             string    `json:"radosNamespace,omitempty"`
	ControllerPublishSecretRef SecretRef `json:"controllerPublishSecretRef"`
}

// ReadAffinity specifies by which node labels the nearest replica is found.
type ReadAffinity struct {
	Enabled             bool     `json:"enabled,omitempty"`
	CrushLocationLabels []string `json:"crushLocationLabels,omitempty"`
}

// SecretRef names a Secret.
type SecretRef struct {
	Name      string `json:"name,omitempty"`
	Namespace string `json:"namespace,omitempty"`
}

// ReplicationDestination specifies where the volumes of a profile are replicated to.
type ReplicationDestination struct {
	RemoteClusterID string          `json:"remoteClusterID"`
	RBD             *RBDDestination `json:"rbd,omitempty"`
}

// Pools returns the remote pool of each mapped pool, by the local name.
func (d ReplicationDestination) Pools() map[string]RemotePool {
	return ptr.Deref(d.RBD, RBDDestination{}).RemotePoolMapping
}

// RBDDestination holds the remote pool of each local pool, by the local name.
type RBDDestination struct {
	RemotePoolMapping map[string]RemotePool `json:"remotePoolMapping,omitempty"`
}

// RemotePool is a pool of the destination cluster.
type RemotePool struct {
	// PoolID is a decimal number; a string since that is what the drivers parse.
	PoolID string `json:"poolID"`
}

// Build creates the record of a profile. replication is the one that is in effect for the profile,
// or nil.
func Build(profile *csiv1.ClientProfile, connection *csiv1.CephConnection, replication *csiv1.ClientProfileReplication) Record {
	record := Record{ClusterID: profile.Name, Monitors: append([]string{}, connection.Spec.Monitors...)} // never null

	if fs := profile.Spec.CephFs; fs != nil {
		record.CephFS = CephFS{
			SubvolumeGroup:             fs.SubVolumeGroup,
			KernelMountOptions:         cmp.Or(MountOptions(fs.KernelMountOptions), MountOptions(connection.Spec.KernelMountOptions)),
			FuseMountOptions:           cmp.Or(MountOptions(fs.FuseMountOptions), MountOptions(connection.Spec.FuseMountOptions)),
			RadosNamespace:             ptr.Deref(fs.RadosNamespace, ""),
			ControllerPublishSecretRef: controllerSecret(fs.CephCsiSecrets),
		}
	}
	if rbd := profile.Spec.Rbd; rbd != nil {
		record.RBD = RBD{
			RadosNamespace:             ptr.Deref(rbd.RadosNamespace, ""),
			MirrorCount:                connection.Spec.RbdMirrorDaemonCount,
			MirrorDaemonCount:          connection.Spec.RbdMirrorDaemonCount,
			ControllerPublishSecretRef: controllerSecret(rbd.CephCsiSecrets),
			NodePublishSecretRef:       secretRef(ptr.Deref(rbd.CephCsiSecrets, csiv1.CephCsiSecretsSpec{}).NodePublishSecret),
		}
	}
	if nvmeof := profile.Spec.Nvmeof; nvmeof != nil {
		record.NVMeoF = NVMeoF{
			RadosNamespace:             ptr.Deref(nvmeof.RadosNamespace, ""),
			ControllerPublishSecretRef: controllerSecret(nvmeof.CephCsiSecrets),
		}
	}

	if affinity := connection.Spec.ReadAffinity; affinity != nil {
		record.ReadAffinity = ReadAffinity{Enabled: true, CrushLocationLabels: slices.Clone(affinity.CrushLocationLabels)}
	}
	if replication != nil {
		record.ReplicationDestination = BuildDestination(replication)
	}
	return record
}

// BuildDestination creates the destination part of a record.
func BuildDestination(replication *csiv1.ClientProfileReplication) *ReplicationDestination {
	destination := &ReplicationDestination{RemoteClusterID: replication.Spec.RemoteClientProfile}
	if rbd := replication.Spec.RBD; rbd != nil && len(rbd.PoolMapping) > 0 {
		destination.RBD = &RBDDestination{RemotePoolMapping: make(map[string]RemotePool, len(rbd.PoolMapping))}
		for _, p := range rbd.PoolMapping {
			destination.RBD.RemotePoolMapping[p.Name] = RemotePool{PoolID: p.RemoteID}
		}
	}
	return destination
}

// MountOptions joins options for mount(8): sorted by name, "name=value", and just
// the name where the value is empty.
func MountOptions(options map[string]string) string {
	list := make([]string, 0, len(options))
	for name, value := range options {
		if value != "" {
			name += "=" + value
		}
		list = append(list, name)
	}
	slices.Sort(list)
	return strings.Join(list, ",")
}

func controllerSecret(s *csiv1.CephCsiSecretsSpec) SecretRef {
	return secretRef(ptr.Deref(s, csiv1.CephCsiSecretsSpec{}).ControllerPublishSecret)
}

func secretRef(s corev1.SecretReference) SecretRef {
	return SecretRef{Name: s.Name, Namespace: s.Namespace}
}

// encode writes a record as stored in the file.
func (r Record) encode() json.RawMessage {
	raw, _ := json.Marshal(r) // plain values always encode
	return raw
}
