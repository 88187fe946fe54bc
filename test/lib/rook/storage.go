package rook

import (
	"crypto/sha256"
	"fmt"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/intstr"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/auth"
	"github.com/castellan-storage/castellan/internal/ceph/crush"
	"github.com/castellan-storage/castellan/internal/ceph/fs"
	"github.com/castellan-storage/castellan/internal/ceph/images"
	"github.com/castellan-storage/castellan/internal/ceph/pool"
	"github.com/castellan-storage/castellan/internal/ceph/rbd"
	"github.com/castellan-storage/castellan/internal/ceph/rgw"
)

// poolSpec has the zero values that Rook writes into a spec when it adds its finalizer.
const poolSpec = `application: "", erasureCoded: {codingChunks: 0, dataChunks: 0}, failureDomain: host, mirroring: {}, quotas: {}, statusCheck: {mirror: {}},
	replicated: {size: 3, requireSafeReplicaSize: true}`

// Everything creates the cluster and resources of every kind.
func (b *Builder) Everything(disks ...string) {
	b.Core(disks...)
	b.Block()
	b.File()
	b.Object()
	b.S3()
	b.Multisite()
	b.NFS()
	b.Mirrors()
	b.NVMeOF()
	b.COSI()
	b.Driver("ceph-csi-")
}

// Pool creates a pool in Ceph with a CRUSH rule of the same name.
func (b *Builder) Pool(name, application string) {
	b.check(crush.CreateReplicatedRule(name, "default", "host", "").Do(b.ctx(), b.Ceph))
	b.command("osd pool create", "pool", name, "pg_num", 8, "pool_type", "replicated", "rule", name, "size", 3, "yes_i_really_mean_it", true)
	b.check(pool.EnableApplication(name, application, true).Do(b.ctx(), b.Ceph))
	b.Sim.Ceph.Settle()
}

// profile creates the ClientProfile that is named after a hash of the namespace and suffix.
func (b *Builder) profile(suffix, fields string) (clusterID string) {
	clusterID = fmt.Sprintf("%.16x", sha256.Sum256([]byte(b.ns()+suffix)))
	if !b.Before(18) {
		b.object("csi.ceph.io/v1 ClientProfile "+clusterID, `spec: {cephConnectionRef: {name: $NS}, %s}`, fields)
	}
	return clusterID
}

// Block adds the pool replicapool, a RADOS namespace and a CephClient.
func (b *Builder) Block() {
	b.Pool("replicapool", "rbd")
	b.check(rbd.New(b.Ceph).InitPool(b.ctx(), "replicapool"))
	b.resource("CephBlockPool", "replicapool", poolSpec, fmt.Sprintf(`poolID: %d, info: {failureDomain: host, type: Replicated}`, b.Sim.Ceph.PoolID("replicapool")))

	b.check(rbd.New(b.Ceph).CreateNamespace(b.ctx(), images.Location{Pool: "replicapool", Namespace: "tenant"}))
	id := b.profile("-replicapool-block-tenant", `rbd: {radosNamespace: tenant, `+publishSecret("rbd")+`}`)
	b.object("ceph.rook.io/v1 CephBlockPoolRadosNamespace tenant", `metadata: {finalizers: [cephblockpoolradosnamespace.ceph.rook.io]},
		spec: {blockPoolName: replicapool}, status: {phase: Ready, info: {clusterID: %q}}`, id) // it has no observedGeneration

	caps := auth.Caps{"mon": "profile rbd, allow r", "osd": "profile rbd pool=replicapool"}
	key := b.user("client.example", "", caps)
	pairs := []string{"example", key, "userID", "example", "userKey", key}
	if b.Before(18) {
		pairs = append(pairs, "adminID", "example", "adminKey", key)
	}
	b.resource("CephClient", "example", `caps: `+b.json(caps), `info: {secretName: rook-ceph-client-example}, `+b.cephx("$KEY")).
		create("rook-ceph-client-example", secret(pairs...))
}

// File adds the filesystem myfs and its subvolume group.
func (b *Builder) File() {
	replay := !b.Before(19) // older releases run a standby in any case
	own := b.resource("CephFilesystem", "myfs",
		`metadataPool: {`+poolSpec+`}, dataPools: [{name: replicated, `+poolSpec+`}], metadataServer: {activeCount: 1, activeStandby: `+b.json(replay)+`}`,
		b.cephx("{daemon: $KEY}"))
	b.Pool("myfs-metadata", "cephfs")
	b.Pool("myfs-replicated", "cephfs")
	b.do(fs.Create("myfs", "myfs-metadata", "myfs-replicated"))
	b.do(fs.Set("myfs", "allow_standby_replay", replay))
	b.do(fs.Set("myfs", "standby_count_wanted", 1))
	for _, id := range []string{"myfs-a", "myfs-b"} {
		own.keyring("rook-ceph-mds-"+id, "mds."+id, auth.Caps{"mon": "allow profile mds", "mds": "allow", "osd": "allow *"})
		own.create("rook-ceph-mds-"+id, b.daemon("mds", id, "rook_file_system=myfs"))
		b.Sim.Ceph.SetOption("mds."+id, "mds_join_fs", "myfs")
	}
	own.object("policy/v1 PodDisruptionBudget rook-ceph-mds-myfs", `spec: {minAvailable: 1, selector: {matchLabels: {rook_file_system: myfs}}}`)
	b.Settle()

	group := fs.Group{FS: "myfs", Name: "csi"}
	b.do(group.Create())
	b.do(group.Pin("distributed", "1"))
	id := b.profile("-myfs-file-csi", `cephFs: {subVolumeGroup: csi, radosNamespace: "", `+publishSecret("cephfs")+`}`)
	b.resource("CephFilesystemSubVolumeGroup", "myfs-csi", `filesystemName: myfs, name: csi, dataPoolName: "", pinning: {distributed: 1}`,
		`info: {clusterID: "`+id+`", pinning: distributed=1}`)
}

const rgwPools = `metadataPool: {` + poolSpec + `}, dataPool: {` + poolSpec + `}`

// Object adds the object store my-store. Builder.Ceph must run radosgw-admin.
func (b *Builder) Object() {
	b.metadataPool(".rgw.root")
	b.store("my-store", rgwPools+`, zone: {name: ""}`, rgw.Site{Realm: "my-store", Group: "my-store", Zone: "my-store"})
}

// Multisite adds a realm with one zone and its store. It needs Object.
func (b *Builder) Multisite() {
	site, key := rgw.Site{Realm: "world", Group: "eu", Zone: "west"}, rgw.Key{Access: ceph.NewSecret("SYSTEM"), Secret: ceph.NewSecret("secret")}
	b.ownedBy(b.object("ceph.rook.io/v1 CephObjectRealm world", `spec: {}, status: {phase: Ready}`)).create("world-keys", secret("access-key", "SYSTEM", "secret-key", "secret"))
	b.object("ceph.rook.io/v1 CephObjectZoneGroup eu", `spec: {realm: world}, status: {phase: Ready}`)
	b.resource("CephObjectZone", "west", `zoneGroup: eu, `+rgwPools, "")
	b.store("zoned", `zone: {name: west}`, site)
	zone, err := site.Get(b.ctx(), rgw.Tool(b.Ceph), "zone")
	b.check(err)
	zone["system_key"] = key.Document()
	b.do(site.Set("zone", zone), site.PutSystemUser(key))
}

func (b *Builder) metadataPool(name string) {
	b.Pool(name, "rgw")
	b.check(pool.Set(name, "pg_num_min", "8").Do(b.ctx(), b.Ceph))
}

// store creates a CephObjectStore with its gateway, and the realm, zone and pools that it serves.
func (b *Builder) store(store, spec string, site rgw.Site) {
	name, entity := "rook-ceph-rgw-"+store, "client.rgw."+strings.ReplaceAll(store, "-", ".")+".a"
	endpoint := "http://" + name + "." + b.ns() + ".svc:80"
	own := b.resource("CephObjectStore", store, spec+`, gateway: {instances: 1, port: 80}`, `info: {endpoint: "`+endpoint+`"}, `+b.cephx("{daemon: $KEY}"))
	b.Pool(site.Zone+".rgw.buckets.data", "rgw")
	for _, suffix := range []string{"control", "meta", "log", "otp", "buckets.index", "buckets.non-ec"} {
		b.metadataPool(site.Zone + ".rgw." + suffix)
	}
	b.do(site.Command("realm create"), site.Command("zonegroup create", "--master", "--endpoints="+endpoint), site.Command("zone create", "--master", "--endpoints="+endpoint),
		site.Command("period update", "--commit"),
		site.Command("user create", "--uid=rgw-admin-ops-user", "--display-name=admin", "--caps=accounts=*;buckets=*;users=*;usage=read;metadata=read;zone=read"))
	for option, value := range b.set("rgw_enable_usage_log=true,rgw_log_nonexistent_bucket=true,rgw_log_object_name_utc=true,rgw_run_sync_thread=true," +
		"rgw_zone=" + site.Zone + ",rgw_zonegroup=" + site.Group) {
		b.Sim.Ceph.SetOption(entity, option, value)
	}
	if b.Cluster.Spec.Dashboard.Enabled { // there is one key for all stores
		b.do(site.Command("user create", "--uid=dashboard-admin", "--display-name=dashboard-admin", "--system"))
		user, err := site.User(b.ctx(), rgw.Tool(b.Ceph), "dashboard-admin")
		b.check(err)
		b.Sim.Ceph.SetOption("mgr", "mgr/dashboard/RGW_API_ACCESS_KEY", user.Keys[0].Access.Reveal())
		b.Sim.Ceph.SetOption("mgr", "mgr/dashboard/RGW_API_SECRET_KEY", user.Keys[0].Secret.Reveal())
	}
	d := b.daemon("rgw", store, "rook_object_store="+store)
	d.Spec.Strategy = rollingUpdate()
	d.Spec.Strategy.RollingUpdate.MaxSurge, d.Spec.Strategy.RollingUpdate.MaxUnavailable = new(intstr.FromInt(0)), new(intstr.FromInt(1))
	own.keyring(name+"-a", entity, auth.Caps{"mon": "allow rw", "osd": "allow rwx"})
	own.object("v1 ConfigMap "+name+"-mime-types", `data: {mime.types: "text/plain txt"}`)
	own.object("v1 Service "+name, `metadata: {labels: %s}, spec: {selector: %[1]s, ports: [{name: http, port: 80, targetPort: 8080, protocol: TCP}]}`, b.json(d.Spec.Selector.MatchLabels))
	own.create(name+"-a", d)
}

// Driver adds the RBD driver as ceph-csi-operator runs it, with ServiceAccounts of the given prefix.
// Its images are those of the ConfigMap rook-csi-operator-image-set-configmap, which must exist.
// edits are pairs of old and new text for the manifest of its workloads.
func (b *Builder) Driver(accountPrefix string, edits ...string) {
	var imageSet corev1.ConfigMap
	b.check(b.Client.Get(b.ctx(), client.ObjectKey{Namespace: b.ns(), Name: "rook-csi-operator-image-set-configmap"}, &imageSet))
	name := b.ns() + ".rbd.csi.ceph.com"
	b.object("csi.ceph.io/v1 OperatorConfig ceph-csi-operator-config", `spec: {driverSpecDefaults: {imageSet: {name: rook-csi-operator-image-set-configmap}, log: {verbosity: 0},
		cephFsClientType: kernel, deployCsiAddons: false, enableMetadata: true, fsGroupPolicy: File, generateOMapInfo: false,
		controllerPlugin: {replicas: 1, deploymentStrategy: {type: Recreate}, priorityClassName: system-cluster-critical},
		nodePlugin: {enableSeLinuxHostMount: false, kubeletDirPath: /var/lib/kubelet, priorityClassName: system-node-critical}}}`)
	own := b.ownedBy(b.object("csi.ceph.io/v1 Driver "+name, `spec: {fsGroupPolicy: File, controllerPlugin: {}, nodePlugin: {updateStrategy: {type: RollingUpdate}}}`))
	own.Manager = "manager"
	own.ownedBy(nil).object("storage.k8s.io/v1 CSIDriver "+name, `metadata: {annotations: {csi.ceph.io/ownerref: '{"Namespace":"$NS","Name":"%s"}'}},
		spec: {attachRequired: true, podInfoOnMount: false, seLinuxMount: true, fsGroupPolicy: File}`, name)
	b.object("v1 ServiceAccount "+accountPrefix+"rbd-nodeplugin-sa", "")
	b.object("v1 ServiceAccount "+accountPrefix+"rbd-ctrlplugin-sa", "")

	values := []string{"$NS", b.ns(), "$DRIVER", name, "$PREFIX", accountPrefix}
	for key, image := range imageSet.Data {
		values = append(values, "$"+key, image)
	}
	manifest := strings.NewReplacer(values...).Replace(strings.NewReplacer(edits...).Replace(driverManifest))
	for document := range strings.SplitSeq(manifest, "\n---\n") {
		u := &unstructured.Unstructured{}
		b.check(yaml.Unmarshal([]byte(document), u))
		own.create(u.GetName(), u)
	}
	b.Settle()
}
