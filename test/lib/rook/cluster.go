package rook

import (
	"cmp"
	"encoding/base64"
	"fmt"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/auth"
	"github.com/castellan-storage/castellan/internal/ceph/mgr"
	"github.com/castellan-storage/castellan/internal/ceph/mon"
	"github.com/castellan-storage/castellan/internal/ceph/status"
)

// Core creates a Ready CephCluster with three mons, two mgrs, node daemons, CSI users, and an OSD on
// the given disks of each node.
func (b *Builder) Core(disks ...string) {
	cl := b.Cluster
	cl.Finalizers = []string{"cephcluster.ceph.rook.io"}
	b.create(cl.Name, cl)
	own := b.ownedBy(cl)
	own.object("v1 ConfigMap rook-config-override", `data: {config: ""}`)
	own.mons()
	own.detectedRanges()
	own.csiUsers()
	own.mgrs()
	for i, node := range cl.Spec.Storage.Nodes {
		own.osds(node.Name, disks)
		own.nodeDaemons(node.Name, i == 0)
	}
	for _, daemon := range []string{"osd", "mds", "mgr", "rbd", "rbd-mirror", "rgw"} {
		if !b.Before(18) {
			b.command("auth rm", "entity", "client.bootstrap-"+daemon)
		}
	}
	own.object("v1 Service rook-ceph-exporter", `metadata: {labels: %s}, spec: {selector: %[1]s,
		ports: [{name: ceph-exporter-http-metrics, port: 9926, targetPort: 9926, protocol: TCP}]}`, b.json(b.set("app=rook-ceph-exporter,rook_cluster=$NS")))
	peerKey := b.user("client.rbd-mirror-peer", "", auth.Caps{"mon": "profile rbd-mirror-peer", "osd": "profile rbd"})
	token := b.json(map[string]string{"fsid": b.Sim.Ceph.FSID(), "client_id": "rbd-mirror-peer", "key": peerKey, "namespace": b.ns()})
	own.create("cluster-peer-token-"+cl.Name, secret("cluster", cl.Name, "token", base64.StdEncoding.EncodeToString([]byte(token))))
	for code := range cl.Spec.HealthCheck.MuteHealthWarning {
		b.do(status.MuteCode(code))
	}
	if ptr.Deref(cl.Spec.DisruptionManagement.ManagePodBudgets, false) {
		b.object("v1 ConfigMap rook-ceph-pdbstatemap", `data: {draining-failure-domain: "", set-no-out: ""}`)
		own.object("policy/v1 PodDisruptionBudget rook-ceph-osd", `spec: {maxUnavailable: 1, selector: {matchExpressions: [{key: app, operator: In, values: [rook-ceph-osd]}]}}`)
		for _, app := range []string{"rook-ceph-mon", "rook-ceph-mgr"} {
			b.object("policy/v1 PodDisruptionBudget "+app+"-pdb", `spec: {maxUnavailable: 1, selector: {matchLabels: {app: %s}}}`, app)
		}
	}
	b.Settle()
	b.stretch()
	b.check(yaml.UnmarshalStrict(fmt.Appendf(nil, `{phase: Ready, state: Created, observedGeneration: %d, version: {image: %q, version: %s},
  conditions: [{type: Ready, status: "True", reason: ClusterCreated}], ceph: {health: HEALTH_OK, fsid: %s}, storage: {osd: {storeType: {bluestore: %d}}},
  %s}`, cl.Generation, cl.Spec.CephVersion.Image, b.cephVersion(), b.Sim.Ceph.FSID(), 3*len(disks),
		b.cephx(`{admin: {}, mon: $KEY, mgr: $KEY, osd: $KEY, crashCollector: $KEY, cephExporter: $KEY, rbdMirrorPeer: $KEY, csi: $KEY}`)), &cl.Status))
	b.check(b.Client.Status().Update(b.ctx(), cl))
}

// mons serve both messenger versions, and are listed with the port of v1.
func (b *Builder) mons() {
	var ids, pairs, hosts, addrs []string
	nodes := map[string]any{}
	for i, node := range b.monNodes() {
		id := string(rune('a' + i))
		ids = append(ids, id)
		name, svc := "rook-ceph-mon-"+id, &corev1.Service{}
		d := pin(b.daemon("mon", id, "mon_cluster=$NS"), node)
		b.object("v1 Service "+name, `metadata: {labels: %s}, spec: {selector: %[1]s, ports: [%s]}`, b.json(d.Spec.Selector.MatchLabels),
			`{name: tcp-msgr1, port: 6789, targetPort: 6789, protocol: TCP}, {name: tcp-msgr2, port: 3300, targetPort: 3300, protocol: TCP}`)
		_, err := b.Sim.Step(b.ctx()) // assigns the address
		b.check(err)
		b.check(b.Client.Get(b.ctx(), client.ObjectKey{Namespace: b.ns(), Name: name}, svc))
		ip, pod := svc.Spec.ClusterIP, &d.Spec.Template.Spec
		pairs, addrs, hosts = append(pairs, id+"="+ip+":6789"), append(addrs, ip+":6789"), append(hosts, "[v2:"+ip+":3300,v1:"+ip+":6789]")
		nodes[id] = struct{ Name, Hostname, Address string }{node, node, "192.0.2." + strconv.Itoa(i+1)}
		pod.Containers[0].Args = []string{"--public-addr=" + ip}
		if zone := b.zone(node); zone != "" {
			pod.Containers[0].Args = append(pod.Containers[0].Args, "--set-crush-location", zone)
		}
		pod.Volumes = []corev1.Volume{{Name: "ceph-daemon-data",
			HostPath: &corev1.HostPathVolumeSource{Path: b.Cluster.Spec.DataDirHostPath + "/mon-" + id + "/data"}}}
		b.create(name, d)
	}
	fake := b.Sim.Ceph
	identity := secret("fsid", fake.FSID(), "mon-secret", fake.Key("mon."), "ceph-username", "client.admin", "ceph-secret", fake.Key("client.admin"))
	if b.BornLongAgo {
		identity.Data["admin-secret"] = identity.Data["ceph-secret"]
		identity.Data["cluster-name"] = []byte(b.ns())
	}
	identity.Finalizers = []string{"ceph.rook.io/disaster-protection"}
	b.create("rook-ceph-mon", identity)
	b.object("v1 ConfigMap rook-ceph-mon-endpoints", `metadata: {finalizers: [ceph.rook.io/disaster-protection]},
		data: {data: %q, mapping: %q, maxMonId: "%d", outOfQuorum: "", externalMons: "", csi-cluster-config-json: "[]"}`, strings.Join(pairs, ","), b.json(map[string]any{"node": nodes}), len(ids)-1)
	b.create("rook-ceph-config", secret("mon_host", strings.Join(hosts, ","), "mon_initial_members", strings.Join(ids, ",")))
	admin := "[client.admin]\n\tkey = " + fake.Key("client.admin") + "\n"
	b.create("rook-ceph-admin-keyring", secret("keyring", admin))
	b.create("rook-ceph-mons-keyring", secret("keyring", "[mon.]\n\tkey = "+fake.Key("mon.")+"\n"+admin))
	if !b.Before(18) {
		b.ownedBy(nil).object("csi.ceph.io/v1 CephConnection "+b.ns(), `spec: {monitors: %s}`, b.json(addrs))
	}
	b.Settle()
	for name, value := range map[string]string{"mon_allow_pool_delete": "true", "mon_allow_pool_size_one": "true", "mon_cluster_log_file": ""} {
		fake.SetOption("global", name, value)
	}
	fake.SetOption("global", "log_to_file", strconv.FormatBool(b.Cluster.Spec.LogCollector.Enabled))
	fake.SetOption("mon", "auth_allow_insecure_global_id_reclaim", "false")
}

func publishSecret(driver string) string {
	return `cephCsiSecrets: {controllerPublishSecret: {name: rook-csi-` + driver + `-provisioner, namespace: $NS}}`
}

func (b *Builder) csiUsers() {
	if !b.Before(18) {
		b.check(mon.SetCiphers(mon.AllowedCiphers, "aes", "aes256k").Do(b.ctx(), b.Ceph))
	}
	b.Sim.Ceph.Settle()
	add := func(name string, caps auth.Caps) {
		caps["mgr"] = "allow rw"
		switch {
		case !b.Before(18):
			b.create("rook-"+name, secret("userID", name+".1", "userKey", b.user("client."+name+".1", "aes", caps)))
		case strings.Contains(name, "cephfs"):
			b.create("rook-"+name, secret("adminID", name, "adminKey", b.user("client."+name, "", caps)))
		default:
			b.create("rook-"+name, secret("userID", name, "userKey", b.user("client."+name, "", caps)))
		}
	}
	add("csi-rbd-node", auth.Caps{"mon": "profile rbd", "osd": "profile rbd"})
	add("csi-rbd-provisioner", auth.Caps{"mon": "profile rbd, allow command 'osd blocklist'", "osd": "profile rbd"})
	add("csi-cephfs-node", auth.Caps{"mon": "allow r", "mds": "allow rw", "osd": "allow rwx tag cephfs metadata=*, allow rw tag cephfs data=*"})
	add("csi-cephfs-provisioner", auth.Caps{"mon": "allow r, allow command 'osd blocklist'", "mds": "allow *", "osd": "allow rw tag cephfs metadata=*"})
	if !b.Before(18) {
		b.ownedBy(nil).object("csi.ceph.io/v1 ClientProfile "+b.ns(), `spec: {cephConnectionRef: {name: $NS}, rbd: {%s}, cephFs: {%s}}`, publishSecret("rbd"), publishSecret("cephfs"))
	}
}

func (b *Builder) mgrs() {
	for _, id := range []string{"a", "b"} {
		b.keyring("rook-ceph-mgr-"+id, "mgr."+id, auth.Caps{"mon": "allow profile mgr", "mds": "allow *", "osd": "allow *"})
		d := b.daemon("mgr", id, "instance="+id)
		pod := &d.Spec.Template
		pod.Labels["mgr_role"] = "active"
		pod.Spec.Containers = append(pod.Spec.Containers, corev1.Container{Name: "watch-active", Image: b.Image()})
		b.create("rook-ceph-mgr-"+id, d)
	}
	b.object("v1 Service rook-ceph-mgr", `spec: {selector: {app: rook-ceph-mgr, mgr_role: active, rook_cluster: $NS}, ports: [{name: http-metrics, port: 9283, targetPort: 9283, protocol: TCP}]}`)
	b.Settle()
	b.do(mgr.EnableModule("prometheus"))
	if b.Cluster.Spec.Dashboard.Enabled {
		b.dashboard()
	}
}

// dashboard stores only the options that differ from Ceph's defaults, but the port under both names.
func (b *Builder) dashboard() {
	d, name, port := b.Cluster.Spec.Dashboard, "https-dashboard", 8443
	set := func(option string, value any) {
		b.Sim.Ceph.SetOption("mgr", "mgr/dashboard/"+option, fmt.Sprint(value))
	}
	ssl := d.SSL != nil && *d.SSL // Rook's default is false
	if !ssl {
		name, port = "http-dashboard", 7000
		set("ssl", false)
	}
	if port = cmp.Or(d.Port, port); ssl && port != 8443 {
		set("ssl_server_port", port)
	}
	set("server_port", port)
	set("PROMETHEUS_API_SSL_VERIFY", false)
	b.do(mgr.EnableModule("dashboard"))
	b.Settle()
	b.do(mgr.CreateDashboardCertificate(), mgr.CreateDashboardUser("admin", "administrator", ceph.NewSecret("password")))
	b.create("rook-ceph-dashboard-password", secret("password", "password"))
	b.object("v1 Service rook-ceph-mgr-dashboard", `spec: {selector: {app: rook-ceph-mgr, mgr_role: active, rook_cluster: $NS},
		ports: [{name: %s, port: %d, targetPort: %[2]d, protocol: TCP}]}`, name, port)
}

// VersionJobs adds the Jobs that Rook leaves if it is stopped as it begins to reconcile.
func (b *Builder) VersionJobs() {
	for _, prefix := range []string{"rook-ceph", "ceph-file-controller", "ceph-object-controller"} {
		b.object("batch/v1 Job "+prefix+"-detect-version",
			`spec: {template: {spec: {restartPolicy: OnFailure, serviceAccountName: rook-ceph-cmd-reporter, containers: [{name: cmd-reporter, image: ceph}]}}}`)
	}
}

// osds leaves the completed prepare Job, and no status ConfigMap.
func (b *Builder) osds(node string, disks []string) {
	for _, disk := range disks {
		n, uuid, err := b.Sim.Prepare(b.ctx(), node, disk, b.Sim.Ceph.FSID())
		b.check(err)
		id := strconv.Itoa(n)
		d := pin(b.deployment("osd", "app=rook-ceph-osd,rook_cluster=$NS,ceph-osd-id="+id,
			fmt.Sprintf("osd=%s,ceph_daemon_id=%[1]s,ceph_daemon_type=osd,device-class=ssd,device-type=hdd,encrypted=false,osd-store=bluestore,portable=false,failure-domain=%s", id, node),
			"--id", id, strings.TrimSpace("--crush-location=root=default host="+node+" "+b.zone(node))), node)
		pod := &d.Spec.Template
		pod.Annotations = map[string]string{"cephx-status": `{"keyGeneration":1,"keyCephVersion":"` + b.cephVersion() + `"}`}
		mode := "raw"
		path := "/dev/" + disk
		if b.BornLongAgo {
			mode = "lvm"
			path = b.toLVM(uuid)
		}
		pod.Spec.Containers[0].Resources = b.OSDResources
		env := []corev1.EnvVar{{Name: "ROOK_OSD_UUID", Value: uuid}, {Name: "ROOK_OSD_ID", Value: id}, {Name: "ROOK_CV_MODE", Value: mode}, {Name: "ROOK_BLOCK_PATH", Value: path}}
		pod.Spec.Containers[0].Env = append([]corev1.EnvVar{{Name: "ROOK_NODE_NAME", Value: node}, {Name: "ROOK_OSD_DEVICE_CLASS", Value: "ssd"}}, env...)
		pod.Spec.InitContainers = append(pod.Spec.InitContainers, corev1.Container{
			Name: "activate", Image: pod.Spec.Containers[0].Image, Env: append([]corev1.EnvVar{{Name: "ROOK_METADATA_DEVICE"}, {Name: "ROOK_WAL_DEVICE"}}, env...),
		})
		b.create("rook-ceph-osd-"+id, d)
	}
	b.prepareJob(node, "", "kubernetes.io/hostname: "+node)
}

func (b *Builder) prepareJob(name, labels, nodeSelector string) {
	b.object("batch/v1 Job rook-ceph-osd-prepare-"+name, `metadata: {labels: {app: rook-ceph-osd-prepare, rook_cluster: $NS, %s}},
		spec: {template: {spec: {restartPolicy: OnFailure, nodeSelector: {%s}, containers: [{name: provision, image: ceph}]}}},
		status: {succeeded: 1, startTime: %q, completionTime: %[3]q, conditions: [
			{type: SuccessCriteriaMet, status: "True", lastTransitionTime: %[3]q}, {type: Complete, status: "True", lastTransitionTime: %[3]q}]}`, labels, nodeSelector, "2025-01-01T00:00:00Z")
}

// nodeDaemons gives those of the first node a hashed name, as Rook does for long node names.
func (b *Builder) nodeDaemons(node string, first bool) {
	add := func(app, container, id, keyring, entity string, caps auth.Caps) {
		name := app + "-" + node
		if first {
			name = app + "-0123456789abcdef0123456789abcdef"
			b.keyring(keyring, entity, caps)
		}
		d := pin(b.deployment(container, "app="+app+",node_name="+node+",kubernetes.io/hostname="+node, "rook_cluster=$NS,ceph_daemon_id="+id), node)
		if id == "crash" {
			d.Spec.Strategy = rollingUpdate()
		}
		b.create(name, d)
	}
	add("rook-ceph-exporter", "ceph-exporter", "exporter", "rook-ceph-exporter", "client.ceph-exporter",
		auth.Caps{"mon": "allow profile ceph-exporter", "mds": "allow r", "mgr": "allow r", "osd": "allow r"})
	if !b.Cluster.Spec.CrashCollector.Disable {
		add("rook-ceph-crashcollector", "ceph-crash", "crash", "rook-ceph-crash-collector", "client.crash", auth.Caps{"mon": "allow profile crash", "mgr": "allow rw"})
	}
}
