package names

import (
	"cmp"
	"slices"
	"strings"
)

// DaemonType is a type of daemon, as "ceph versions" names it.
type DaemonType string

// Daemon types. Each has a row in Daemons.
const (
	Mon            DaemonType = "mon"
	Mgr            DaemonType = "mgr"
	OSD            DaemonType = "osd"
	MDS            DaemonType = "mds"
	RGW            DaemonType = "rgw"
	NFS            DaemonType = "nfs"
	NVMeOF         DaemonType = "nvmeof"
	RBDMirror      DaemonType = "rbd-mirror"
	CephFSMirror   DaemonType = "cephfs-mirror"
	CrashCollector DaemonType = "crashcollector"
	Exporter       DaemonType = "exporter"
)

// Daemon describes a type of daemon to the code that handles all types.
type Daemon struct {
	Type DaemonType
	// Container names the first container of the pod, which runs the daemon.
	Container string
	// Core marks the types that are upgraded before all others, in the order of Daemons.
	Core bool
	// Monitored marks the types whose nodes get a crash collector and an exporter.
	Monitored bool

	// OwnerKind and OwnerResource are the kind and the plural of the resource that runs the daemon, such as
	// CephFilesystem for an MDS. They and the exported fields below are empty for the CephCluster's own daemons, whose
	// Type is their key in spec.placement and spec.resources.
	OwnerKind, OwnerResource string
	// OwnerLabel is the pod label with the owner's name. It is empty if a cluster has only one owner.
	OwnerLabel string
	// Spec is the path of the owner's field that holds placement and resources.
	Spec string
	// OwnImage means that the field at Spec also has an image, which replaces the cluster's.
	OwnImage bool
	// Probes names the owner's fields that configure the probes, for messages.
	Probes string

	// label replaces Type in labels and object names, where Rook's name differs from Ceph's.
	label string
}

// The PriorityClasses that every Kubernetes cluster has. The kubelet does not evict their pods when a node runs short of
// memory or space, and they displace other pods if they would not fit.
const (
	NodeCritical    = "system-node-critical"
	ClusterCritical = "system-cluster-critical"
)

const appPrefix = "rook-ceph-"

// daemons is the table of daemon types. The order of the Core rows is the upgrade order.
var daemons = []Daemon{
	{Type: Mon, Container: "mon", Core: true, Monitored: true},
	{Type: Mgr, Container: "mgr", Core: true, Monitored: true},
	{Type: OSD, Container: "osd", Core: true, Monitored: true},
	{Type: CrashCollector, Container: "ceph-crash"},
	{Type: Exporter, Container: "ceph-exporter"},
	{
		Type: MDS, Container: "mds", Monitored: true,
		OwnerKind: "CephFilesystem", OwnerResource: "cephfilesystems", OwnerLabel: FilesystemLabel,
		Spec: "spec.metadataServer", Probes: "spec.metadataServer.livenessProbe and startupProbe",
	},
	{
		Type: RGW, Container: "rgw", Monitored: true,
		OwnerKind: "CephObjectStore", OwnerResource: "cephobjectstores", OwnerLabel: ObjectStoreLabel,
		Spec: "spec.gateway", Probes: "spec.healthCheck",
	},
	{
		Type: NFS, Container: "nfs-ganesha", Monitored: true,
		OwnerKind: "CephNFS", OwnerResource: "cephnfses", OwnerLabel: NFSLabel,
		Spec: "spec.server", OwnImage: true, Probes: "spec.server.livenessProbe",
	},
	{
		Type: NVMeOF, Container: "nvmeof-gateway",
		OwnerKind: "CephNVMeOFGateway", OwnerResource: "cephnvmeofgateways", OwnerLabel: "app.kubernetes.io/part-of",
		Spec: "spec", OwnImage: true, Probes: "spec.livenessProbe",
	},
	{
		Type: RBDMirror, Container: "rbd-mirror", Monitored: true,
		OwnerKind: "CephRBDMirror", OwnerResource: "cephrbdmirrors", Spec: "spec",
	},
	{
		Type: CephFSMirror, label: "fs-mirror", Container: "fs-mirror", Monitored: true,
		OwnerKind: "CephFilesystemMirror", OwnerResource: "cephfilesystemmirrors", Spec: "spec",
	},
}

// Daemons returns the table of daemon types.
func Daemons() []Daemon { return slices.Clone(daemons) }

// CoreDaemons returns the types that are upgraded first, in that order.
func CoreDaemons() (types []DaemonType) {
	for _, d := range daemons {
		if d.Core {
			types = append(types, d.Type)
		}
	}
	return types
}

// DaemonOfApp returns the row for a value of the label app, or the zero Daemon.
func DaemonOfApp(app string) Daemon {
	label, ok := strings.CutPrefix(app, appPrefix)
	return findDaemon(func(d Daemon) bool { return ok && cmp.Or(d.label, string(d.Type)) == label })
}

// DaemonOfOwner returns the row of the daemons that a kind such as CephFilesystem runs, or the zero Daemon.
func DaemonOfOwner(kind string) Daemon {
	return findDaemon(func(d Daemon) bool { return kind != "" && d.OwnerKind == kind })
}

// Row returns the type's row, or the zero Daemon.
func (t DaemonType) Row() Daemon {
	return findDaemon(func(d Daemon) bool { return d.Type == t })
}

// Label returns the value of the label ceph_daemon_type.
func (t DaemonType) Label() string { return cmp.Or(t.Row().label, string(t)) }

// App returns the value of the label app, which also begins the names of the type's Deployments.
func (t DaemonType) App() string { return appPrefix + t.Label() }

func findDaemon(match func(Daemon) bool) Daemon {
	if i := slices.IndexFunc(daemons, match); i >= 0 {
		return daemons[i]
	}
	return Daemon{}
}
