package names

// Annotations with Rook's prefix for the replacement of an OSD.
const (
	// ReplaceAnnotation requests the replacement of the OSD's disk. Its value must be a confirmation with the OSD's
	// ID.
	// +on=OSD Deployment +setBy=user
	ReplaceAnnotation = "osd.rook.io/replace"

	// ReplaceInProgressAnnotation is set once the request is accepted.
	// +on=OSD Deployment +setBy=operator
	ReplaceInProgressAnnotation = "osd.rook.io/replace-in-progress"

	// ReadyForSwapAnnotation is set once the disk may be pulled.
	// +on=OSD Deployment +setBy=operator +public
	ReadyForSwapAnnotation = "osd.rook.io/replace-ready-for-swap"
)

// Other keys with Rook's prefixes.
const (
	// ForceDeletionAnnotation lets the deletion of the resource destroy its data, if it is "true".
	// +on=pool, RADOS namespace, filesystem and other resources with data +setBy=user
	ForceDeletionAnnotation = "rook.io/force-deletion"

	// MonIPAnnotation is the address of a mon on the host network, in place of the node's internal IP.
	// +on=Node +setBy=user
	MonIPAnnotation = "network.rook.io/mon-ip"

	// DoNotReconcileLabel keeps the operator from writing to the object, whatever its value.
	// +on=any object +setBy=user, operator, plugin
	DoNotReconcileLabel = "ceph.rook.io/do-not-reconcile"

	// NodeDeviceClassLabel sets the device class of all OSDs that are created on the node.
	// +on=Node +setBy=user
	NodeDeviceClassLabel = "osd.rook.io/device-class"

	// NodeConfigLabel marks a ConfigMap with settings for the OSDs of one node.
	// +on=ConfigMap +setBy=user
	NodeConfigLabel = "node.config.rook.io/osd"

	// DeviceSetLabel names the storageClassDeviceSet.
	// +on=PVC, prepare Job, Deployment and pod of an OSD +setBy=operator
	DeviceSetLabel = "ceph.rook.io/DeviceSet"

	// DeviceSetPVCIDLabel is the device set, the template and the index, joined by dashes. The operator does not manage
	// a PVC without it.
	// +on=PVC of an OSD +setBy=operator
	DeviceSetPVCIDLabel = "ceph.rook.io/DeviceSetPVCId"

	// DeviceSetIndexLabel is the OSD's index in its device set.
	// +on=PVC of an OSD +setBy=operator
	DeviceSetIndexLabel = "ceph.rook.io/setIndex"

	// PVCLabel names the OSD's data PVC.
	// +on=prepare Job, Deployment and pod of an OSD +setBy=operator
	PVCLabel = "ceph.rook.io/pvc"

	// OperatorNamespaceLabel is the namespace of the operator.
	// +on=Deployment and pod of a daemon, ConfigMap castellan-provider +setBy=operator
	OperatorNamespaceLabel = "rook.io/operator-namespace"

	// DisasterProtectionFinalizer protects the cluster's identity and mon endpoints until a confirmed teardown.
	// +on=Secret rook-ceph-mon, ConfigMap rook-ceph-mon-endpoints +setBy=operator
	DisasterProtectionFinalizer = "ceph.rook.io/disaster-protection"

	// CephClusterFinalizer keeps the cluster until its teardown has finished. Other kinds of the group that need a
	// finalizer have one of the same form.
	// +on=CephCluster +setBy=operator
	CephClusterFinalizer = "cephcluster.ceph.rook.io"
)

// Rook's labels without a prefix.
const (
	// LegacyDoNotReconcileLabel is the former spelling of ceph.rook.io/do-not-reconcile.
	// +on=any object +setBy=user
	LegacyDoNotReconcileLabel = "do_not_reconcile"

	// ClusterLabel is the namespace of the cluster.
	// +on=objects of a cluster +setBy=operator
	ClusterLabel = "rook_cluster"

	// OSDIDLabel is the OSD's ID.
	// +on=Deployment and pod of an OSD +setBy=operator +public
	OSDIDLabel = "ceph-osd-id"

	// FailureDomainLabel is the OSD's CRUSH host.
	// +on=Deployment and pod of an OSD +setBy=operator
	FailureDomainLabel = "failure-domain"

	// DeviceClassLabel is the OSD's device class.
	// +on=Deployment and pod of an OSD +setBy=operator
	DeviceClassLabel = "device-class"

	// MonCanaryLabel is "true" on the pod that finds a node for a new mon.
	// +on=Deployment and pod of a mon canary +setBy=operator
	MonCanaryLabel = "mon_canary"

	// MgrRoleLabel is "active" or "standby". The mgr's Services select by it.
	// +on=mgr pod +setBy=operator +public
	MgrRoleLabel = "mgr_role"

	// FilesystemLabel names the CephFilesystem.
	// +on=Deployment and pod of an MDS +setBy=operator
	FilesystemLabel = "rook_file_system"

	// ObjectStoreLabel names the CephObjectStore.
	// +on=objects of an object store +setBy=operator
	ObjectStoreLabel = "rook_object_store"

	// NFSLabel names the CephNFS.
	// +on=objects of an NFS server +setBy=operator
	NFSLabel = "ceph_nfs"

	// CephVersionLabel is the Ceph version of the daemon's image.
	// +on=Deployment of a daemon +setBy=operator
	CephVersionLabel = "ceph-version"
)
