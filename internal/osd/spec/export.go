package spec

import (
	"net/netip"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/cluster/network"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/podspec"
)

// With multiClusterService, an OSD is exported: clients in other Kubernetes clusters reach it through a Service.

const publicAddrFlag = "--public-addr="

// addressFlags makes an exported OSD announce its Service to clients. Replication and heartbeats
// still use the pod's address.
func addressFlags(cluster podspec.Cluster, daemon podspec.Daemon, osd OSD) []string {
	if osd.Exported == "" || cluster.HostNetwork {
		return podspec.AddressFlags(cluster, daemon)
	}
	return []string{publicAddrFlag + osd.Exported, "--public-bind-addr=$(ROOK_POD_IP)", "--cluster-addr=$(ROOK_POD_IP)"}
}

// ExportedOf returns the exported address in an OSD's Deployment, or "".
func ExportedOf(deployment *appsv1.Deployment) string {
	if addr, err := netip.ParseAddr(FlagOf(deployment, publicAddrFlag)); err == nil {
		return addr.String()
	}
	return ""
}

// DesiredExport returns the value of OSD.Exported. A new OSD (live is nil) starts without one,
// because a Service gets its exported address only once it has a pod.
func DesiredExport(cl *cephv1.CephCluster, live *appsv1.Deployment) string {
	if live == nil || !network.Effective(cl).MultiClusterService.Enabled {
		return ""
	}
	if addr := network.Exported(cl, live.Name); addr.IsValid() {
		return addr.String()
	}
	return ExportedOf(live)
}

// Service builds the Service that exports an OSD, and is deleted with its Deployment. An OSD that is
// alone in its pod serves clients on the first two ports of Ceph's range.
func Service(deployment *appsv1.Deployment, family cephv1.IPFamilyType) *corev1.Service {
	labels := map[string]string{"app": App, names.ClusterLabel: deployment.Namespace, names.OSDIDLabel: deployment.Labels[names.OSDIDLabel]}
	port := func(name string, number int32) corev1.ServicePort {
		return corev1.ServicePort{Name: name, Port: number, TargetPort: intstr.FromInt32(number), Protocol: corev1.ProtocolTCP}
	}

	return &corev1.Service{
		Name: deployment.Name, Namespace: deployment.Namespace, Labels: labels,
		OwnerReferences: []metav1.OwnerReference{{APIVersion: "apps/v1", Kind: "Deployment", Name: deployment.Name, UID: deployment.UID}},
		Spec: corev1.ServiceSpec{
			Selector: labels, PublishNotReadyAddresses: true, IPFamilies: []corev1.IPFamily{corev1.IPFamily(family)},
			Ports: []corev1.ServicePort{port("tcp-msgr2", 6800), port("tcp-msgr1", 6801)},
		},
	}
}
