// Package clientprofile builds the resources that connect CSI drivers to a CephCluster: its
// CephConnection, its default ClientProfile, and profiles for RADOS namespaces and subvolume
// groups.
//
// It is pure. All profiles are built here so that CephCluster settings apply to each. Callers
// decide which profiles exist and publish them.
package clientprofile

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/endpoints"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/release"
)

// Secrets with the drivers' users, in the namespace of the CephCluster. The names are
// part of what StorageClasses refer to.
const (
	SecretRBDProvisioner    = "rook-csi-rbd-provisioner"
	SecretRBDNode           = "rook-csi-rbd-node"
	SecretCephFSProvisioner = "rook-csi-cephfs-provisioner"
	SecretCephFSNode        = "rook-csi-cephfs-node"
)

// Cluster holds the CephCluster settings that profiles need.
type Cluster struct {
	// Namespace and Name identify the CephCluster. The namespace is also the name of its connection and of its
	// default profile, and so the clusterID of its volumes.
	Namespace, Name string
	// Drivers is the namespace of the operator, where drivers and profiles are.
	Drivers string
	// Kernel and Fuse are mount options for CephFS, by name.
	Kernel, Fuse map[string]string
	// Owner refers to the CephCluster, for garbage collection. It is nil if the connection and
	// profile are in another namespace.
	Owner *metav1.OwnerReference

	// imported are the Secrets of an external cluster: see Imported.
	imported Secrets
}

// Of returns the settings of a CephCluster with these mons. drivers is the operator's namespace.
func Of(cl *cephv1.CephCluster, mons endpoints.List, drivers string) Cluster {
	return Cluster{
		Namespace: cl.Namespace,
		Name:      cl.Name,
		Drivers:   drivers,
		Owner:     Owner(cl, drivers),
		Kernel:    Kernel(&cl.Spec, mons),
		Fuse:      Options(cl.Spec.CSI.CephFS.FuseMountOptions),
	}
}

// WithDefaults returns a shallow copy of cl that has the operator's kernel mount options, unless it has its own.
func WithDefaults(cl *cephv1.CephCluster, kernelMountOptions string) *cephv1.CephCluster {
	completed := *cl
	completed.Spec.CSI.CephFS.KernelMountOptions = cmp.Or(cl.Spec.CSI.CephFS.KernelMountOptions, kernelMountOptions)
	return &completed
}

// Owner returns the reference to cl for objects in the namespace drivers, or nil if cl is in another one.
func Owner(cl *cephv1.CephCluster, drivers string) *metav1.OwnerReference {
	if cl.Namespace != drivers {
		return nil
	}
	// Neither controller nor blockOwnerDeletion is set.
	return &metav1.OwnerReference{APIVersion: cephv1.SchemeGroupVersion.String(), Kind: "CephCluster", Name: cl.Name, UID: cl.UID}
}

// Options reads mount options as mount(8) takes them: name=value and bare names, joined
// by commas.
func Options(text string) map[string]string {
	options := map[string]string{}
	for item := range strings.SplitSeq(text, ",") {
		name, value, _ := strings.Cut(strings.TrimSpace(item), "=")
		name = strings.TrimSpace(name)
		if name != "" {
			options[name] = value
		}
	}
	if len(options) == 0 {
		return nil
	}
	return options
}

// RequiresMsgr2 reports whether clients of a managed cluster must use msgr2: the spec requires it, or one of
// its own mons speaks nothing else. A mon stays that way when the spec no longer requires it.
func RequiresMsgr2(spec *cephv1.ClusterSpec, mons endpoints.List) bool {
	onlyV2 := func(id string) bool {
		return mons.Mons[id].Addr.Port() == endpoints.PortV2 && !slices.Contains(mons.External, id)
	}
	return !spec.IsExternal() && (spec.Network.RequiresMsgr2() || slices.ContainsFunc(mons.IDs(), onlyV2))
}

// Kernel returns the CephCluster's kernel mount options plus the messenger mode needed to reach
// its mons. The kernel defaults to messenger v1.
func Kernel(spec *cephv1.ClusterSpec, mons endpoints.List) map[string]string {
	const mode = "ms_mode"
	options := Options(spec.CSI.CephFS.KernelMountOptions)

	connections := spec.Network.Connections
	encrypted := connections != nil && connections.Encryption != nil && connections.Encryption.Enabled
	_, userChoseMode := options[mode]
	switch {
	case encrypted:
		return labels.Merge(options, labels.Set{mode: "secure"}) // the daemons refuse any other mode, even one that the user chose
	case !userChoseMode && RequiresMsgr2(spec, mons):
		return labels.Merge(options, labels.Set{mode: "prefer-crc"})
	}
	return options
}

// Monitors returns the mon endpoints in creation order, so that the list is stable. It uses the v2
// port if msgr2 is required.
func Monitors(list endpoints.List, msgr2 bool) []string {
	monitors := make([]string, 0, len(list.Mons))
	for _, id := range list.IDs() {
		addr := list.Mons[id].Addr
		if msgr2 {
			addr = netip.AddrPortFrom(addr.Addr(), endpoints.PortV2)
		}
		monitors = append(monitors, addr.String())
	}
	return monitors
}

// defaultLabels are the node labels by which OSDs are placed in the CRUSH map.
func defaultLabels() []string {
	return []string{
		"kubernetes.io/hostname", "topology.kubernetes.io/region", "topology.kubernetes.io/zone",
		"topology.rook.io/chassis", "topology.rook.io/rack", "topology.rook.io/row", "topology.rook.io/pdu",
		"topology.rook.io/pod", "topology.rook.io/room", "topology.rook.io/datacenter",
	}
}

// ReadAffinity returns the labels that drivers use to find the nearest replica, or nil. Localized
// reads are broken in Ceph 20.2.0, so there it returns nil and sets withheld.
func ReadAffinity(spec cephv1.ReadAffinitySpec, version release.Version) (affinity *csiv1.ReadAffinitySpec, withheld bool) {
	if !spec.Enabled {
		return nil, false
	}
	if version.Major == 20 && version.Minor == 2 && version.Patch == 0 {
		return nil, true
	}

	labels := slices.Clone(spec.CrushLocationLabels)
	if len(labels) == 0 {
		labels = defaultLabels()
	}
	return &csiv1.ReadAffinitySpec{CrushLocationLabels: labels}, false
}

func (c Cluster) meta(name string) metav1.ObjectMeta {
	m := metav1.ObjectMeta{Name: name, Namespace: c.Drivers}
	if c.Owner != nil {
		m.OwnerReferences = []metav1.OwnerReference{*c.Owner}
	}
	return m
}

// Connection builds the CephConnection. mirrors is the number of rbd-mirror daemons, 0 for none. The connection carries
// the cluster's mount options, which apply to each profile that has none of its own.
func (c Cluster) Connection(monitors []string, affinity *csiv1.ReadAffinitySpec, mirrors int) *csiv1.CephConnection {
	obj := &csiv1.CephConnection{
		APIVersion: csiv1.SchemeGroupVersion.String(), Kind: "CephConnection",
		ObjectMeta: c.meta(c.Namespace),
		Spec:       csiv1.CephConnectionSpec{Monitors: monitors, ReadAffinity: affinity, RbdMirrorDaemonCount: mirrors},
	}
	obj.Annotations = map[string]string{names.CephClusterAnnotation: fmt.Sprintf("%s/%s", c.Namespace, c.Name)}
	obj.Spec.KernelMountOptions = c.Kernel
	obj.Spec.FuseMountOptions = c.Fuse
	return obj
}

func (c Cluster) profile(name string) *csiv1.ClientProfile {
	return &csiv1.ClientProfile{
		APIVersion: csiv1.SchemeGroupVersion.String(), Kind: "ClientProfile",
		ObjectMeta: c.meta(name),
		Spec:       csiv1.ClientProfileSpec{CephConnectionRef: corev1.LocalObjectReference{Name: c.Namespace}},
	}
}

func (c Cluster) secret(name string) corev1.SecretReference {
	return corev1.SecretReference{Name: name, Namespace: c.Namespace}
}

// Default builds the profile that StorageClasses of the cluster name as clusterID.
func (c Cluster) Default() *csiv1.ClientProfile {
	profile := c.profile(c.Namespace)
	profile.Spec.CephFs = &csiv1.CephFsConfigSpec{
		KernelMountOptions: c.Kernel, FuseMountOptions: c.Fuse,
		CephCsiSecrets: &csiv1.CephCsiSecretsSpec{ControllerPublishSecret: c.defaultSecret(SecretCephFSProvisioner, CephFSProvisionerAnnotation)},
	}
	profile.Spec.Rbd = &csiv1.RbdConfigSpec{CephCsiSecrets: &csiv1.CephCsiSecretsSpec{
		ControllerPublishSecret: c.defaultSecret(SecretRBDProvisioner, RBDProvisionerAnnotation),
		NodePublishSecret:       c.defaultSecret(SecretRBDNode, RBDNodeAnnotation),
	}}
	return profile
}

// RadosNamespace builds the profile of a RADOS namespace of RBD. id is its clusterID. provisioner and node name Secrets
// in the CephCluster's namespace; "" selects the cluster's default Secret.
func (c Cluster) RadosNamespace(id, namespace, provisioner, node string) *csiv1.ClientProfile {
	p := c.profile(id)
	p.Spec.Rbd = &csiv1.RbdConfigSpec{RadosNamespace: new(namespace), CephCsiSecrets: &csiv1.CephCsiSecretsSpec{
		ControllerPublishSecret: c.secret(cmp.Or(provisioner, SecretRBDProvisioner)), NodePublishSecret: c.secret(cmp.Or(node, SecretRBDNode)),
	}}
	return p
}

// SubVolumeGroup builds the profile of a subvolume group. id is its clusterID;
// radosNamespace, where the driver keeps its journal, and provisioner may be empty.
func (c Cluster) SubVolumeGroup(id, group, radosNamespace, provisioner string) *csiv1.ClientProfile {
	profile := c.profile(id)
	profile.Spec.CephFs = &csiv1.CephFsConfigSpec{
		SubVolumeGroup: group, KernelMountOptions: c.Kernel, FuseMountOptions: c.Fuse,
		CephCsiSecrets: &csiv1.CephCsiSecretsSpec{ControllerPublishSecret: c.secret(cmp.Or(provisioner, SecretCephFSProvisioner))},
	}
	if radosNamespace != "" {
		profile.Spec.CephFs.RadosNamespace = new(radosNamespace)
	}
	return profile
}
