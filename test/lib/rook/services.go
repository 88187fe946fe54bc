package rook

import (
	"github.com/castellan-storage/castellan/internal/ceph/auth"
	"github.com/castellan-storage/castellan/internal/ceph/ganesha"
	"github.com/castellan-storage/castellan/internal/ceph/nvmegw"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
)

// The observed cluster had none of the kinds in this file. They follow Rook's known names and formats.

// NFS adds one NFS server.
func (b *Builder) NFS() {
	const name, cluster = "rook-ceph-nfs-my-a", ganesha.Cluster("my")
	own := b.resource("CephNFS", "my", `server: {active: 1}`, "")
	b.Pool(".nfs", "nfs")
	b.do(cluster.Write(cluster.Index(), nil), cluster.CreateGrace(), cluster.AddMember("my.a"))
	own.keyring(name, "client.nfs-ganesha.my.a", auth.Caps{"mon": "allow r", "osd": "allow rw pool=.nfs namespace=my"})
	d := b.daemon("nfs", "my-a", "ceph_nfs=my,instance=a")
	d.Spec.Template.Spec.Containers[0].Name, d.Spec.Strategy = "nfs-ganesha", rollingUpdate()
	own.object("v1 ConfigMap "+name, `data: {config: "NFS_CORE_PARAM {}"}`)
	own.create(name, d)
	own.object("v1 Service "+name, `spec: {selector: %s, ports: [{name: nfs, port: 2049, targetPort: 2049, protocol: TCP}, {name: nfs-metrics, port: 9587, targetPort: 9587, protocol: TCP}]}`,
		b.json(d.Spec.Selector.MatchLabels))
}

// Mirrors adds both mirror daemons. Their selectors have every label of their pods.
func (b *Builder) Mirrors() {
	add := func(own *Builder, kind, id, plural, name, entity string, caps auth.Caps) {
		d := b.daemon(kind, id, "ceph_daemon_type="+kind+",rook.io/operator-namespace=$NS,app.kubernetes.io/name=ceph-"+kind+",app.kubernetes.io/instance="+id+
			",app.kubernetes.io/component="+plural+".ceph.rook.io,app.kubernetes.io/part-of=mirror,app.kubernetes.io/managed-by=rook-ceph-operator,app.kubernetes.io/created-by=rook-ceph-operator")
		d.Spec.Strategy = rollingUpdate()
		own.keyring(name, entity, caps)
		own.create(name, d)
	}
	add(b.resource("CephRBDMirror", "mirror", "count: 1", ""), "rbd-mirror", "a", "cephrbdmirrors", "rook-ceph-rbd-mirror-a",
		"client.rbd-mirror.a", auth.Caps{"mon": "profile rbd-mirror", "osd": "profile rbd"})
	add(b.resource("CephFilesystemMirror", "mirror", "", ""), "fs-mirror", "fs-mirror", "cephfilesystemmirrors", "rook-ceph-fs-mirror",
		"client.fs-mirror", auth.Caps{"mon": "allow profile cephfs-mirror", "mgr": "allow r", "mds": "allow r", "osd": "allow rw tag cephfs metadata=*, allow r tag cephfs data=*"})
}

// NVMeOF adds one NVMe-oF gateway, which uses the admin key.
func (b *Builder) NVMeOF() {
	const name, image = "rook-ceph-nvmeof-gw-a", "quay.io/ceph/nvmeof:1.5"
	own := b.resource("CephNVMeOFGateway", "gw", `pool: gateways, group: g, instances: 1, image: "`+image+`"`, "")
	b.Pool("gateways", "rbd")
	b.do(nvmegw.Group{Pool: "gateways", Name: "g"}.Register(name))
	b.Sim.Ceph.NVMeBeacon(name, cephtest.NVMeGateway{State: nvmegw.Available})
	d := b.deployment("nvmeof-gateway", "app=rook-ceph-nvmeof,rook_cluster=$NS,nvmeof=gw-a,ceph_daemon_id=gw-a", "app.kubernetes.io/part-of=gw")
	d.Spec.Template.Spec.Containers[0].Image = image
	own.create(name, d)
	own.object("v1 ConfigMap "+name+"-config", `data: {config: "id = admin"}`)
}

// COSI adds the COSI driver, which has no status and does not own its Deployment.
func (b *Builder) COSI() {
	const name = "ceph-cosi-driver"
	b.object("ceph.rook.io/v1 CephCOSIDriver "+name, `spec: {deploymentStrategy: Always}`)
	d := b.deployment(name, "app="+name, "app.kubernetes.io/name="+name)
	d.Spec.Template.Spec.Containers[0].Image = "quay.io/ceph/cosi:v0.1.4"
	b.create(name, d)
}
