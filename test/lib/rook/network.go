package rook

import (
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// attach adds what a daemon of a Multus cluster has.
func (b *Builder) attach(d *appsv1.Deployment) {
	n, pod := &b.Cluster.Spec.Network, &d.Spec.Template
	if !n.IsMultus() {
		return
	}
	networks := n.Selectors["public"]
	switch d.Labels["app"] {
	case "rook-ceph-osd":
		networks += "," + n.Selectors["cluster"]
	case "rook-ceph-mgr":
		pod.Spec.Containers = append(pod.Spec.Containers, corev1.Container{Name: "cmd-proxy", Image: b.Cluster.Spec.CephVersion.Image})
	}
	metav1.SetMetaDataAnnotation(&pod.ObjectMeta, "k8s.v1.cni.cncf.io/networks", networks)
}

// detectedRanges sets the options by which OSDs and MDSs find their Multus addresses.
func (b *Builder) detectedRanges() {
	if b.Cluster.Spec.Network.IsMultus() {
		b.Sim.Ceph.SetOption("global", "public_network", "10.20.0.0/16")
		b.Sim.Ceph.SetOption("global", "cluster_network", "10.21.0.0/16")
	}
}
