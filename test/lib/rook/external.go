package rook

import (
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/ceph/auth"
)

// ImportedNodeSecret is the name that Rook's import gives the Secret of a restricted RBD node user.
const ImportedNodeSecret = "rook-csi-rbd-node-east-replicapool-team"

// Import creates what Rook's export and import scripts leave in restricted mode. It lists one mon.
// Unlike the rest of this package, it and External follow a description and not a captured cluster.
func (b *Builder) Import() {
	b = b.ownedBy(nil)
	b.Manager = "kubectl-create"
	key := b.user("client.healthchecker", "", auth.Caps{"mon": "allow r, allow command quorum_status, allow command version", "mgr": "allow command config"})
	b.create("rook-ceph-mon", secret("cluster-name", b.ns(), "fsid", b.Sim.Ceph.FSID(), "admin-secret", "admin-secret", "mon-secret", "mon-secret",
		"ceph-username", "client.healthchecker", "ceph-secret", key))
	b.object("v1 ConfigMap rook-ceph-mon-endpoints", `data: {data: "a=10.0.0.1:3300", mapping: "{}", maxMonId: "2"}`)
	for _, s := range [][2]string{
		{ImportedNodeSecret, "RBDNode"}, {"rook-csi-rbd-provisioner-east-replicapool-team", "RBDProvisioner"}, {"rook-csi-cephfs-provisioner-east-myfs", "CephFSProvisioner"},
	} {
		id := strings.TrimPrefix(s[0], "rook-")
		obj := secret("userID", id, "userKey", b.user("client."+id, "", auth.Caps{"mon": "allow r"}))
		obj.Annotations = map[string]string{"csi.rook.io/" + s[1] + "Secret": "true"}
		b.create(s[0], obj)
	}
	b.object("ceph.rook.io/v1 CephBlockPoolRadosNamespace team", `spec: {blockPoolName: replicapool}`)
	b.object("ceph.rook.io/v1 CephFilesystemSubVolumeGroup team", `spec: {filesystemName: myfs}`)
}

// External adds a connected CephCluster to Import, with the defaults of Rook's chart and IPv6 mgrs.
func (b *Builder) External() {
	own := b.ownedBy(b.object("ceph.rook.io/v1 CephCluster "+b.Cluster.Name, `metadata: {finalizers: [cephcluster.ceph.rook.io]},
		spec: {external: {enable: true}, cephVersion: {image: ceph}, dataDirHostPath: /var/lib/rook, mon: {count: 3}, storage: {useAllNodes: true, useAllDevices: true},
			monitoring: {enabled: true, externalMgrEndpoints: [{ip: "fd00::1"}, {ip: "fd00::2"}]}},
		status: {phase: Connected, state: Connected, ceph: {fsid: %q, health: HEALTH_OK}, version: {image: ceph, version: %s},
			conditions: [{type: Connecting, status: "True", reason: ClusterConnecting}, {type: Connected, status: "True", reason: ClusterConnected}]}`, b.Sim.Ceph.FSID(), b.cephVersion()))
	var mons corev1.ConfigMap
	b.check(b.Client.Get(b.ctx(), client.ObjectKey{Namespace: b.ns(), Name: "rook-ceph-mon-endpoints"}, &mons))
	mons.Data["data"] = "c=10.0.0.3:3300,a=10.0.0.1:3300,b=10.0.0.2:3300"
	mons.OwnerReferences, mons.Finalizers = []metav1.OwnerReference{*own.owner}, []string{"ceph.rook.io/disaster-protection"}
	b.check(b.Client.Update(b.ctx(), &mons, client.FieldOwner(b.Manager)))
	own.object("v1 Service rook-ceph-mgr-external", `spec: {ports: [{name: http-external-metrics, port: 9283, protocol: TCP}]}`)
	own.object("discovery.k8s.io/v1 EndpointSlice rook-ceph-mgr-external", `addressType: IPv6, endpoints: [{addresses: ["fd00::1", "fd00::2"]}]`)
}
