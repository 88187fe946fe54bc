package why

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/csi/clusterconfig"
	"github.com/castellan-storage/castellan/internal/csi/layout"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube/diagnose"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/plugin"
)

// volume is what is known about a volume that exists, or that a StorageClass would create. For another driver than
// Ceph's, it has only the names of the objects.
type volume struct {
	diagnose.Volume
	// kind is the type of its driver, or "" for a driver that is not one of Ceph's.
	kind csiv1.DriverType
	// parameters are those of the class, or the attributes of the PersistentVolume.
	parameters map[string]string
	// growing means that its PVC asks for more than it has.
	growing bool
}

func (v volume) isBlockDriver() bool {
	return v.kind == csiv1.RBDDriver || v.kind == csiv1.NVMeoFDriver
}

// driverType returns "" for a driver that is not one of Ceph's.
func driverType(name string) csiv1.DriverType {
	kind, _ := layout.TypeOf(name)
	return kind
}

// newVolume describes a volume of a driver. The namespace of its Secrets leads to the cluster if the clusterID does not.
func (q *inquiry) newVolume(driver string, parameters map[string]string, secretNamespace string) volume {
	if !strings.HasSuffix(driver, "csi.ceph.com") {
		return volume{}
	}

	v := volume{Driver: driver, kind: driverType(driver), parameters: parameters}
	if d := q.driverNamed(driver); d != nil {
		v.DriverNamespace = d.Namespace
	}
	for _, namespace := range []string{parameters["clusterID"], secretNamespace} {
		if v.Cluster == "" && namespace != "" && q.cephCluster(namespace) != nil {
			v.Cluster = namespace
		}
	}
	v.External = q.isExternal(v.Cluster)
	return v
}

func (q *inquiry) volumeOfClass(sc *storagev1.StorageClass) volume {
	v := q.newVolume(sc.Provisioner, sc.Parameters, classLogin(sc.Parameters, "provisioner").ref.Namespace)
	v.Class = sc.Name
	return v
}

func (q *inquiry) volumeOfPV(pv *corev1.PersistentVolume) (v volume) {
	if csi := pv.Spec.CSI; csi != nil {
		v = q.newVolume(csi.Driver, csi.VolumeAttributes, ptr.Deref(csi.NodeStageSecretRef, corev1.SecretReference{}).Namespace)
	}
	v.PV = pv.Name
	v.Class = pv.Spec.StorageClassName
	return v
}

// volumeOfPVC describes the PVC's volume, or else the one that its class would create. It ignores failed reads, because the
// findings about the PersistentVolume and the StorageClass report them.
func (q *inquiry) volumeOfPVC(pvc *corev1.PersistentVolumeClaim) (v volume) {
	if pv, _ := q.persistentVolume(pvc.Spec.VolumeName); pv != nil {
		v = q.volumeOfPV(pv)
	} else if class, _ := q.storageClass(classOf(pvc)); class != nil {
		v = q.volumeOfClass(class)
	}
	v.Namespace = pvc.Namespace
	v.PVC = pvc.Name
	v.Class = classOf(pvc)
	return v
}

// getOnce is inquiry.get with a cache, for a cluster-scoped object that several findings need. The object is nil unless it
// was found. Each call returns its own copy of the finding.
func (q *inquiry) getOnce[T any, P interface {
	*T
	client.Object
}](kind, name string) (P, *Finding) {
	type result struct {
		object P
		read   Finding
	}
	if name == "" {
		return nil, newFinding(kind).is(Unknown, "none is named")
	}

	r := q.memoized(kind+" "+name, func() result {
		object := P(new(T))
		f, found := q.get(kind, "", name, object)
		if !found {
			object = nil
		}
		return result{object, *f}
	})
	return r.object, &r.read
}

func (q *inquiry) persistentVolume(name string) (*corev1.PersistentVolume, *Finding) {
	return q.getOnce[corev1.PersistentVolume]("PersistentVolume", name)
}

func (q *inquiry) storageClass(name string) (*storagev1.StorageClass, *Finding) {
	return q.getOnce[storagev1.StorageClass]("StorageClass", name)
}

// awaitsDeletion reports whether a volume's PVC is gone, and the driver is yet to delete its data.
func awaitsDeletion(pv *corev1.PersistentVolume) bool {
	released := pv.Status.Phase == corev1.VolumeReleased || pv.Status.Phase == corev1.VolumeFailed
	return released && pv.Spec.PersistentVolumeReclaimPolicy != corev1.PersistentVolumeReclaimRetain
}

// pv explains a PersistentVolume. use says on which node it is mounted and whether it has to grow, and may be empty.
func (q *inquiry) pv(name string, use volume) *Finding {
	pv, f := q.persistentVolume(name)
	if pv == nil {
		return f
	}

	v := q.volumeOfPV(pv)
	v.Node = use.Node
	v.growing = use.growing
	owner := ptr.Deref(pv.Spec.ClaimRef, corev1.ObjectReference{})

	// A provisioned volume is named by a UUID, and its user knows it by its PVC.
	if owner.UID != "" && strings.HasSuffix(name, string(owner.UID)) {
		f.title = "PersistentVolume of PVC " + owner.Namespace + "/" + owner.Name
	}

	switch released := pv.Status.Phase == corev1.VolumeReleased; {
	case awaitsDeletion(pv):
		f.setFromMessage(Problem, "released, and its data is yet to be deleted", plugin.LastWarning(q.events(f, pv)), v,
			advice.Do("wait a minute; if it stays, restart its provisioner"))
		f.replaceRemedy(v.Fill(keepData).Otherwise(f.Steps))
	case released && pv.Labels[names.RetentionLabel] != "":
		return f.is(Warning, "its PVC %s/%s was deleted, and the volume is kept for %s", owner.Namespace, owner.Name, pv.Labels[names.RetentionLabel]).
			suggest(advice.Do("to bring the PVC back").Plugin(owner.Namespace, "volume undelete %s", owner.Name))
	case released:
		return f.is(Warning, "its PVC %s/%s was deleted, and no other can be bound to it yet", owner.Namespace, owner.Name).
			suggest(advice.Do("to let a new PVC of that name have its data").
				Command(`kubectl patch pv %s -p '{"spec":{"claimRef":{"uid":null,"resourceVersion":null}}}'`, name))
	case pv.DeletionTimestamp != nil:
		f.is(Problem, "deleted, so it cannot be attached again, and goes with its PVC").
			suggest(advice.Do("to keep it, replace the object with an unchanged copy").Guide(diagnose.ChangeVolume))
	default:
		f.is(OK, "%s", pv.Status.Phase)
	}

	if v.Driver == "" {
		return f.is(f.State, "%s; not a Ceph volume, so its storage was not checked", f.Message)
	}

	if v.Cluster != "" {
		f.needs(q.attachments(v, pv)...)
	}
	if v.parameters["clusterID"] == "" {
		return f.is(Problem, "has no attribute clusterID").suggest(v.Fill(advice.Do("set it to the namespace of the CephCluster {where}")))
	}

	f.needs(q.driver(v), q.profile(v)).needs(q.logins(v, volumeLogins(v, pv))...).needs(q.storage(v)...)
	if v.Cluster == "" {
		return f
	}
	return f.needs(q.subvolume(v, pv)...).needs(q.imageUse(v, pv))
}

// class explains a StorageClass: its parameters, its driver, its Secrets and the storage that it names.
func (q *inquiry) class(name string) *Finding {
	return q.memoized("class "+name, func() *Finding {
		sc, f := q.storageClass(name)
		f.ifAbsent(advice.Do("create the StorageClass, or recreate the claim with one that exists").Command("kubectl get storageclasses"))
		if sc == nil {
			return f
		}

		f.is(OK, "provisioner %s", sc.Provisioner)
		v := q.volumeOfClass(sc)
		switch prefix, buckets := strings.CutSuffix(sc.Provisioner, names.BucketProvisioner); {
		case buckets && sc.Parameters["objectStoreName"] == "":
			return f.is(Problem, "has no parameter objectStoreName").suggest(advice.Do("recreate it with that parameter"))
		case buckets:
			namespace := cmp.Or(sc.Parameters["objectStoreNamespace"], strings.TrimSuffix(prefix, "."), q.clusterNamespaceFor(q.target.Namespace))
			return f.needs(q.resource("CephObjectStore", namespace, sc.Parameters["objectStoreName"]))
		case v.Driver == "":
			return f.is(Unknown, "its provisioner %s is not one of Ceph's", sc.Provisioner)
		}

		f.needs(q.driver(v))
		for _, bad := range diagnose.Parameters(v.kind, sc.Parameters) {
			f.needs(v.newParameterFinding(bad.Name).is(Problem, "%s", bad.Problem).suggest(v.Fill(bad.Remedy)))
		}
		if v.kind == "" || sc.Parameters["clusterID"] == "" {
			return f // the other checks need both
		}
		return f.needs(q.profile(v)).needs(q.logins(v, classLogins(v, ptr.Deref(sc.AllowVolumeExpansion, false)))...).needs(q.storage(v)...)
	})
}

// newParameterFinding starts the finding about a parameter of the volume's class.
func (v volume) newParameterFinding(name string) *Finding {
	return newFinding("parameter " + name + " of StorageClass " + v.Class)
}

// suggestIfAbsent replaces the remedy of f if its subject, such as a pool, does not exist although a parameter of v names it. create
// says how to create the subject. If the volume exists, the name was right once, so the subject was probably deleted.
func (f *Finding) suggestIfAbsent(v volume, parameter string, create advice.Text) *Finding {
	if v.PV == "" {
		return f.ifAbsent(v.Fill(advice.Do("%s, or correct %s {where}", create, parameter)))
	}
	return f.ifAbsent(advice.Do("if it was deleted, %s again, and restore a backup if its data went with it", create).
		Then("for a volume that was written by hand, correct %s", parameter).Guide(diagnose.ChangeVolume))
}

// storage explains the filesystem, the NFS server and the pools of a volume.
func (q *inquiry) storage(v volume) (findings []*Finding) {
	if v.Cluster == "" {
		return []*Finding{newFinding("Ceph").is(Unknown, "found no CephCluster for clusterID %s", v.parameters["clusterID"])}
	}

	if name := v.parameters["fsName"]; name != "" {
		findings = append(findings, q.filesystem(v.Cluster, name).suggestIfAbsent(v, "fsName", v.toCreate("apply the CephFilesystem")), q.mgrProblem(v.Cluster))
		for _, other := range q.offlineFilesystems(v.Cluster, name) {
			findings = append(findings, other.problemAsWarning()) // mounted volumes keep working
		}
	}
	if name := v.parameters["nfsCluster"]; name != "" {
		server := q.resource("CephNFS", v.Cluster, name)
		if server.absent && v.External {
			server = newFinding("NFS cluster "+name).is(Unknown, "has no CephNFS, and the provider's NFS servers were not checked")
		}
		findings = append(findings, server.suggestIfAbsent(v, "nfsCluster", "apply the CephNFS"), q.nfsService(v))
	}

	for _, parameter := range []string{"pool", "dataPool"} {
		if name := v.parameters[parameter]; name != "" {
			findings = append(findings, q.volumePool(v, parameter, name))
		}
	}
	if v.PV == "" { // a volume has only the pool that was chosen for it
		for _, name := range diagnose.TopologyPools(v.parameters["topologyConstrainedPools"]) {
			findings = append(findings, q.volumePool(v, "topologyConstrainedPools", name))
		}
	}
	return append(findings, q.deletionsOfStorage(v)...)
}

// filesystem explains a filesystem. That of an external cluster has no CephFilesystem.
func (q *inquiry) filesystem(namespace, name string) *Finding {
	if !q.isExternal(namespace) {
		return q.resource("CephFilesystem", namespace, name)
	}

	f := newFinding("filesystem " + name)
	inCeph := q.ceph(namespace)
	if inCeph.failure != nil {
		return f.is(Unknown, "not checked").needs(inCeph.failure)
	}
	if len(inCeph.filesystemPools(name, "metadata")) == 0 {
		f.absent = true
		return f.is(Problem, "does not exist")
	}
	return q.withFilesystemChecks(f.needs(q.pools(namespace, poolsOfFilesystem(name))...), namespace, name)
}

// filesystemPools returns the names of a filesystem's pools that have a role, which is "metadata" or "data".
func (s *cephState) filesystemPools(filesystem, role string) (pools []string) {
	for _, p := range s.osdMap.Pools {
		if p.Applications["cephfs"][role] == filesystem {
			pools = append(pools, p.Name)
		}
	}
	return pools
}

// nfsService explains the Service in the parameter server. It returns nil for a name that is not the operator's.
func (q *inquiry) nfsService(v volume) *Finding {
	name, domain, _ := strings.Cut(v.parameters["server"], ".")
	namespace, _, _ := strings.Cut(domain, ".")
	if !strings.HasPrefix(name, "rook-ceph-nfs-") || cmp.Or(namespace, v.DriverNamespace) == "" {
		return nil
	}

	// The node plugin resolves a short name in its own namespace.
	f, _ := q.get("Service", cmp.Or(namespace, v.DriverNamespace), name, &corev1.Service{})
	f.ifAbsent(v.Fill(advice.Do("set server to rook-ceph-nfs-%s-a.%s.svc {where}", v.parameters["nfsCluster"], v.Cluster)))
	return f
}

// volumePool explains the pool in a parameter, and whether the driver can use it for that.
func (q *inquiry) volumePool(v volume, parameter, name string) *Finding {
	inCeph := q.ceph(v.Cluster)
	i := slices.IndexFunc(inCeph.osdMap.Pools, func(p osd.Pool) bool { return p.Name == name })
	const erasureCoded = 3 // Ceph's number for this type of pool
	isErasureCoded := i >= 0 && inCeph.osdMap.Pools[i].Type == erasureCoded
	dataPools := inCeph.filesystemPools(v.parameters["fsName"], "data")

	switch wrong := v.newParameterFinding(parameter); {
	case v.PV != "":
		// The other cases are about the parameters of a class, and this volume exists already.
	case !v.isBlockDriver() && v.parameters["fsName"] != "" && len(dataPools) > 0 && !slices.Contains(dataPools, name):
		return wrong.is(Problem, "names %s, which is not a data pool of filesystem %s", name, v.parameters["fsName"]).
			suggest(v.Fill(advice.Do("set it to %s {where}", advice.List(dataPools, " or "))))
	case v.isBlockDriver() && isErasureCoded && parameter != "dataPool":
		return wrong.is(Problem, "names the erasure-coded pool %s, which cannot hold the metadata of images", name).
			suggest(v.Fill(advice.Do("name a replicated pool there, and %s in dataPool, {where}", name)))
	case isErasureCoded && !strings.Contains(inCeph.osdMap.Pools[i].FlagsNames, "ec_overwrites"):
		wrong.providerOwned = v.External
		return wrong.is(Problem, "names the erasure-coded pool %s, which does not allow overwrites", name).
			suggest(advice.Do("allow them").Plugin(v.Cluster, "ceph osd pool set %s allow_ec_overwrites true", name))
	}

	create := advice.Format("apply a CephBlockPool of that name in namespace %s", v.Cluster)
	if !v.isBlockDriver() {
		create = "list the pool in spec.dataPools of the CephFilesystem"
	}
	return q.pool(v.Cluster, name).suggestIfAbsent(v, parameter, v.toCreate(create))
}

// profile explains the configuration that a driver has for a clusterID. It returns nil if the driver is unknown.
func (q *inquiry) profile(v volume) *Finding {
	if v.DriverNamespace == "" {
		return nil
	}
	id := v.parameters["clusterID"]
	f := q.resource("ClientProfile", v.DriverNamespace, id)
	if !f.absent {
		return f
	}

	// Without a ClientProfile, the driver still knows the clusterID if its ConfigMap has an entry for it.
	var cm corev1.ConfigMap
	config, found := q.get("ConfigMap", v.DriverNamespace, clusterconfig.ConfigMapName, &cm)
	if found && strings.Contains(cm.Data[clusterconfig.ConfigKey], `"`+id+`"`) {
		return config.is(OK, "has clusterID %s", id)
	}
	f.suggestIfAbsent(v, "clusterID", "apply the CephCluster, CephBlockPoolRadosNamespace or CephFilesystemSubVolumeGroup that has this clusterID")
	f.replaceRemedy(f.Steps.Then("to list the clusterIDs").Kubectl(v.DriverNamespace, "get clientprofiles"))
	return f.needs(q.setupOfCSI(v.Cluster))
}

// drivers lists the Drivers of all namespaces.
func (q *inquiry) drivers() listing[*csiv1.Driver] {
	return q.memoized("drivers", func() listing[*csiv1.Driver] { return q.list[*csiv1.Driver](&csiv1.DriverList{}) })
}

// driverNamed returns a Driver, or nil if there is none or it is unreadable.
func (q *inquiry) driverNamed(name string) *csiv1.Driver {
	all := q.drivers().items
	if i := slices.IndexFunc(all, func(d *csiv1.Driver) bool { return d.Name == name }); i >= 0 {
		return all[i]
	}
	return nil
}

// driver explains the pods of a driver that a volume needs.
func (q *inquiry) driver(v volume) *Finding {
	f := newFinding("CSI driver " + v.Driver).needs(q.drivers().failures...)
	if len(f.DependsOn) > 0 {
		return f.is(Unknown, "not checked")
	}

	driver := q.driverNamed(v.Driver)
	if driver == nil {
		if registered, _ := q.get("CSIDriver", "", v.Driver, &storagev1.CSIDriver{}); !registered.absent {
			return f.is(Unknown, "not managed by Castellan")
		}

		names := mapped(q.drivers().items, (*csiv1.Driver).GetName)
		remedy := advice.Do("install a driver of this name").Guide("guides/csi-drivers.md")
		if v.PV == "" {
			remedy = remedy.Then("or correct the provisioner {where}")
		}
		return f.is(Problem, "is not installed; installed are: %s", cmp.Or(kit.Few(names), "none")).suggest(v.Fill(remedy))
	}

	controller := q.deployment(driver.Namespace, driver.Name+"-ctrlplugin")
	if controller.absent {
		return f.is(Problem, "has no controller plugin").needs(q.resource("Driver", driver.Namespace, driver.Name))
	}
	return q.withNodePlugins(f.needs(controller.nilIfOK()), driver, v.Node)
}

// withNodePlugins adds the node plugin that a volume needs on node. If node is "", any node plugin will do.
func (q *inquiry) withNodePlugins(f *Finding, driver *csiv1.Driver, node string) *Finding {
	options := []client.ListOption{client.InNamespace(driver.Namespace), client.MatchingLabels{"app": driver.Name + "-nodeplugin"}}
	if node != "" {
		options = append(options, client.MatchingFields{"spec.nodeName": node})
	}

	pods := q.listPods(options...)
	if pods.failed() {
		return f.needs(pods.failures...)
	}
	if len(pods.items) == 0 {
		f.absent = true
		return f.is(Problem, "has no node plugin on %s", cmp.Or(node, "any node")).
			suggest(advice.Do("let its tolerations and affinity include %s: set them in operatorConfig.driverSpecDefaults.nodePlugin of the chart ceph-csi-drivers, "+
				"or without that chart in spec.nodePlugin of Driver %s/%s", advice.NameOr(node, "the applications' nodes"), driver.Namespace, driver.Name))
	}

	// A node plugin that has registered with the wrong kubelet directory is ready all the same.
	failing := slices.DeleteFunc(slices.Clone(pods.items), func(p *corev1.Pod) bool {
		return plugin.PodReady(p) && q.registered(f, driver.Name, p.Spec.NodeName)
	})
	if len(failing) == 0 {
		return f.is(OK, "its node plugin is ready on %s", cmp.Or(node, fmt.Sprintf("%d nodes", len(pods.items))))
	}

	plugins := newFinding("node plugins").is(Problem, "%d of %d are not ready", len(failing), len(pods.items))
	plugins.needs(explainFew(failing, func(p *corev1.Pod) *Finding {
		if !plugin.PodReady(p) {
			return q.pod(p)
		}
		return newFinding(podTitle(p)).is(Problem, "runs, but has not registered the driver with the kubelet").
			suggest(diagnose.Volume{Driver: driver.Name}.Fill(diagnose.RegisterRemedy))
	})...)

	// The volume can still be mounted on the other nodes.
	if len(failing) < len(pods.items) {
		plugins = plugins.problemAsWarning()
	}
	return f.needs(plugins)
}

// registered reports whether a node's kubelet knows a driver. If that cannot be read, it says so in f and returns true.
func (q *inquiry) registered(f *Finding, driver, node string) bool {
	type index struct {
		drivers  map[string][]storagev1.CSINodeDriver
		failures []*Finding
	}
	all := q.memoized("csinodes", func() index {
		list := q.list[*storagev1.CSINode](&storagev1.CSINodeList{})
		byNode := map[string][]storagev1.CSINodeDriver{}
		for _, n := range list.items {
			byNode[n.Name] = n.Spec.Drivers
		}
		return index{byNode, list.failures}
	})

	if len(all.failures) == 0 {
		return slices.ContainsFunc(all.drivers[node], func(d storagev1.CSINodeDriver) bool { return d.Name == driver })
	}
	if !slices.Contains(f.DependsOn, all.failures[0]) {
		f.needs(all.failures...)
	}
	return true
}
