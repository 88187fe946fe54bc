package diagnose

// onNode is the start of the patterns that match only the kubelet's messages, and not those of the driver's controller.
const onNode = `(?:MountVolume|MapVolume|NodeExpand|Unable to attach or mount).*`

// kubernetesFailures are the messages that mean the same for every driver. They come from the source of Kubernetes 1.36
// and of the CSI sidecars.
var kubernetesFailures = []failure{
	// Provisioning, clones and restores
	when(`system:serviceaccount:.*cannot get resource "secrets"`,
		"the driver may not read a Secret",
		do("in the chart ceph-csi-drivers, add the Secret to rbac.nodeSecrets if it is in the drivers' namespace, "+
			"and otherwise its namespace to rbac.secretNamespaces").Guide("guides/csi-drivers.md#permissions")),
	when(`invalid tokens: |resolved to .* which is not a valid`,
		"a variable in the name of a Secret cannot be resolved for this PVC",
		do("give the PVC the annotation that the name refers to, or use a fixed name {where}")),
	when(`claim Selector is not supported`,
		"a PVC with a selector gets no new volume, and no existing one matches",
		do("label the PersistentVolume that it is meant for, or recreate the PVC without spec.selector")),
	when(`no topology key found|no available topology found|is not in allowed topologies|is not in requisite|topologyKeys .* were not found|`+
		`none of the topology constrained pools matched`,
		"no node has the topology that the StorageClass asks for",
		do("label the nodes, list those labels in spec.nodePlugin.topology.domainLabels of the Driver, "+
			"and use the same values in allowedTopologies and topologyConstrainedPools of StorageClass {class}")),
	when(`is less than the size \d+ for the source snapshot|must be greater than or equal in size|is smaller than source volume size`,
		"the PVC is smaller than its source",
		do("recreate PVC {pvc}, which has no data yet, with at least the size of its source")),
	when(`must have the same volume mode|modifies the mode of the source volume`,
		"the PVC has another volumeMode than its source",
		do("recreate PVC {pvc}, which has no data yet, with the volumeMode of its source")),
	when(`claim in dataSource not bound or invalid|is not handled by CSI driver of StorageClass`,
		"the source belongs to another driver, or has lost its volume",
		do("recreate PVC {pvc} with a StorageClass of the source's driver; between RBD and CephFS, copy the files with a pod instead")),
	when(`CrossNamespaceVolumeDataSource feature is disabled|ReferenceGrant`,
		"the source is in another namespace",
		do("create the PVC in the namespace of its source, and remove the namespace from spec.dataSourceRef")),
	when(`UnrecognizedDataSourceKind|does not match any registered VolumePopulator`,
		"nothing fills volumes from this kind of source",
		do("install the populator for that kind, or recreate PVC {pvc} with a VolumeSnapshot or PVC as its source")),
	when(`VAC .* (does not exist|referenced in PVC is for driver)|does not support VolumeAttributesClass`,
		"the PVC's VolumeAttributesClass is missing, or does not fit the driver",
		do("create that class for the volume's driver, or set spec.volumeAttributesClassName of PVC {pvc} back")),

	// Scheduling
	when(`didn't match PersistentVolume's node affinity|volume node affinity conflict|no available volume zone|NodeAffinity check failed`,
		"the volume is bound to nodes on which the pod cannot run",
		do("let the pod run on a node that spec.nodeAffinity of its PersistentVolume allows; for future volumes, use volumeBindingMode WaitForFirstConsumer")),
	when(`didn't find available persistent volumes to bind|did not have enough free storage`,
		"the StorageClass offers no volume on the nodes on which the pod can run",
		do("let the pod run on a node that allowedTopologies of StorageClass {class} includes, or add a PersistentVolume to a class without a provisioner")),
	when(`exceed max volume count`,
		"the nodes have as many volumes of this driver as they take",
		do("add a node, or move pods with volumes to other nodes")),
	when(`ephemeral volume .*(was not created for pod|is not owner)`,
		"another PVC has the name of the pod's ephemeral volume",
		do("rename the volume in the pod's template; the other PVC may hold data")),
	when(`error processing PVC \S+ PVC is not bound`,
		"the pod has bypassed the scheduler, which a class with WaitForFirstConsumer waits for",
		do("choose the node with a nodeSelector instead of nodeName in the pod's template")),
	when(`exceeded quota: `,
		"the namespace's ResourceQuota is used up",
		do("raise the quota").Command("kubectl -n {namespace} edit resourcequota")),

	// Attaching and mounting
	when(`Multi-Attach error`,
		"the volume is ReadWriteOnce, and is still attached to another node",
		do("stop the pod that uses it there; if none does, Kubernetes detaches it within six minutes")),
	when(`has volumeMode Block, but is specified in volumeMounts`,
		"the volume is a raw block device, and the pod mounts it as a directory",
		do("list it under volumeDevices instead of volumeMounts in the pod's template")),
	when(`has volumeMode Filesystem, but is specified in volumeDevices`,
		"the volume has a filesystem, and the pod uses it as a device",
		do("list it under volumeMounts instead of volumeDevices in the pod's template")),
	when(`Setting volume ownership for`,
		"the kubelet gives every file of the volume to the pod's fsGroup",
		do("wait; to skip that at later starts, set securityContext.fsGroupChangePolicy to OnRootMismatch in the pod's template")),
	when(`conflicting SELinux labels`,
		"another pod on the node has mounted the volume with another SELinux label",
		do("give both pods the same securityContext.seLinuxOptions, or set their seLinuxChangePolicy to Recursive")),
	when(`'fsck' found errors on device|Structure needs cleaning|can't read superblock`,
		"the filesystem in the volume is damaged",
		do("take a VolumeSnapshot of PVC {pvc} first").Then("then repair it").Guide("operations/troubleshooting.md#repair-the-filesystem-of-a-volume")),
	when(`cannot mount unformatted disk`,
		"the volume has no filesystem yet, and is mounted read-only",
		do("mount it once without readOnly, which formats it")),
	when(`MountVolume.SetUp failed .*(secret|configmap) "[^"]*" not found`,
		"the pod mounts a Secret or ConfigMap that does not exist",
		do("create it in namespace {namespace}, or correct its name in the pod's template")),
	when(`hostPath type check failed|failed to mkdir .*read-only file system`,
		"a host path of the pod is missing on node {node}, or cannot be created",
		do("create it there, or use a writable one; Ceph's pods get theirs from spec.dataDirHostPath, and the drivers from kubeletDirPath")),
	when(`Failed to create pod sandbox`,
		"node {node} cannot give the pod its network",
		do("repair the network plugin's pod on that node; with Multus, check the NetworkAttachmentDefinition and its free addresses")),
	when(`the NFS server lacks the export`,
		"the NFS server cannot mount an export, and tries again twice a minute",
		do("restore the export's directory, filesystem or Ceph user, or remove the export").Then("the log has the cause").Command(podLog)),
	when(`(Liveness|Readiness|Startup) probe (failed|errored)`,
		"a probe of the pod fails",
		do("its log shows what it does").Command(podLog)),

	// Growing and deletion
	when(`resize2fs: Permission denied to resize filesystem`,
		"the kernel does not grow this filesystem while it is mounted, usually because it has errors",
		do("stop the pods that use PVC {pvc}, and start them again: the next mount checks the filesystem and grows it")),
	when(`is still attached to node`,
		"a node has not released the volume yet",
		do("stop the pod that still uses it; if none does, Kubernetes detaches it within six minutes")),

	// Snapshots
	when(`cannot find default snapshot class|\d+ default snapshot classes were found|without a snapshot class`,
		"the snapshot names no class, and its driver has not exactly one default",
		do("annotate one VolumeSnapshotClass of the driver with snapshot.storage.kubernetes.io/is-default-class=true, and no other")),
	when(`snapshotting non-CSI volumes|cannot find CSI PersistentVolumeSource`,
		"only volumes of a CSI driver have snapshots",
		do("copy the files into a volume of a Ceph StorageClass instead")),
	when(`VolumeSnapshotContent is missing|VolumeSnapshotContent .*(not bound to the VolumeSnapshot|is bound to a different snapshot|pre-provisioned)`,
		"the VolumeSnapshotContent is missing, or belongs to another snapshot",
		do("apply it again from a backup, with this snapshot's name and namespace and no uid in spec.volumeSnapshotRef")),
}

// driverFailures are the messages about a volume of ceph-csi. They come from its source between v3.12 and v3.13,
// and from public bug reports for what it quotes from the kernel and from Ceph's programs.
var driverFailures = []failure{
	// Registration
	when(`not found in the list of registered CSI drivers|does not contain driver|staging path .* does not exist on node`,
		"the kubelet of node {node} does not know the driver, or has another directory than the driver expects",
		do("wait two minutes if the node plugin has just started").Otherwise(RegisterRemedy)),
	when(`csi\.sock: connect: `,
		"the driver's node plugin on {node} does not answer the kubelet",
		do("wait a minute if it has just been updated").
			Then("otherwise restart the node plugin, which breaks the node's ceph-fuse and rbd-nbd mounts, if it has any").
			Command("kubectl -n {driver namespace} delete pod -l app={driver}-nodeplugin --field-selector=spec.nodeName={node}")),

	// Secrets and keys
	when(`secrets "[^"]*" not found`,
		"a Secret that the driver logs in with does not exist",
		do("create it as a copy of the operator's Secret for this driver, whose name begins with rook-csi-")),
	when(`provided secret is empty|stage secrets cannot be nil or empty|missing (ID|key) field`,
		"the driver got no Ceph user for this step",
		do("name the operator's Secrets, whose names begin with rook-csi-, {where}")),
	when(`exit status 12\) occurred while running rbd|failed to add secret|adding ceph secret key to kernel failed|connecting failed: rados: ret=-22`,
		"the kernel or the driver cannot read the key, which is probably of the type aes256k",
		do("set spec.security.cephx.csi.keyType of the CephCluster to aes, or upgrade to Linux 7.0 and ceph-csi 3.17.1")).
		ifExternal("export keys of the type aes, or upgrade to Linux 7.0 and ceph-csi 3.17.1"),
	when(`KMS|encryptionPassphrase|encryption passphrase|failed to decrypt DEK|No key available with this passphrase`,
		"the driver does not get the right passphrase for the encrypted volume",
		do("if the volume has data, restore the original passphrase, without which the data is lost; check the driver's entry for the "+
			"class's encryptionKMSID, and that it reaches that KMS").Guide("guides/block-storage.md#encrypt-a-volume")),
	when(`cannot create (un)?encrypted volume from`,
		"only one of the PVC and its source is encrypted",
		do("recreate PVC {pvc}, which has no data yet, with the StorageClass of its source")),

	// NFS comes before the network and permissions of Ceph, because the errors sound alike.
	when(`mount\.nfs4?: Failed to resolve server`,
		"the node plugin cannot resolve the parameter server",
		do("set server to the full name of the NFS server's Service, such as rook-ceph-nfs-my-nfs-a.rook-ceph.svc, {where}")),
	when(`mount\.nfs4?: (access denied|Operation not permitted)`,
		"the export does not admit node {node}",
		do("add the node's address to the export's clients in Ceph, and to the parameter clients for future volumes; "+
			"with secTypes, give the node a Kerberos keytab")),
	when(`mount\.nfs4?: .*No such file or directory`,
		"the server does not have the export",
		do("check that clients has the node, and that server leads to the CephNFS of nfsCluster; if so, restart that server's pod, which reads the exports again")),
	when(`mount\.nfs4?: .*(Protocol not supported|not supported|incorrect mount option)`,
		"the server or the node refuses the NFS version or a mount option",
		do("use nfsvers=4.1 or later in spec.mountOptions").Command(editVolume)),
	when(`mount\.nfs4?: (Connection|No route|Network is)`,
		"node {node} does not reach the NFS server",
		do("let the node reach the address of the parameter server on TCP port 2049, through firewalls and NetworkPolicies")),
	when(`failed to create export`,
		"the mgr does not create the NFS export",
		do("set nfsCluster to the name of a CephNFS, and check clients and secTypes, {where}")),

	// What the PVC asks for
	when(`multi node access modes are only supported on rbd|RWX access mode request is only valid`,
		"a filesystem that several nodes share needs a CephFS class",
		do("use a new PVC with a CephFS class, or with ReadWriteOnce")),
	when(`block volume not supported`,
		"a raw block device needs an RBD class",
		do("recreate PVC {pvc} with an RBD class, or with the volumeMode Filesystem")),
	when(`readOnly accessMode is supported only with content source`,
		"an empty volume cannot be ReadOnlyMany",
		do("recreate PVC {pvc} with another access mode, or with a snapshot or PVC as its dataSource")),
	when(`snapshot-backed volume|backingSnapshot`,
		"a ReadOnlyMany volume from a CephFS snapshot is only a view of that snapshot",
		do("restore the snapshot into a new PVC with ReadWriteMany, which is a full copy")),

	// A failed clone quotes the error that has ended it.
	when(`clone from snapshot failed`,
		"the copy of the source has failed, usually for lack of space",
		do("free space, or raise the quota of the subvolume group; the driver then starts again").Guide(reclaimSpace)).
		ifExternal("add space, or to raise the quota of the subvolume group"),

	// Ceph
	when(`missing configuration for cluster ID|failed to fetch monitor list|empty monitor list`,
		"the driver has no configuration for the clusterID",
		do("if the ClientProfile of that name is new, wait two minutes, and recreate a PVC that is still pending; "+
			"the ClientProfile must be in namespace {driver namespace}").Command("kubectl get clientprofiles --all-namespaces")),
	when(`subvolume group '[^']*' does not exist`,
		"the filesystem lacks the subvolume group of the clusterID",
		do("apply the CephFilesystemSubVolumeGroup for this filesystem, and use its status.info.clusterID {where}")).
		ifExternal("create the subvolume group, or to export again"),
	when(`pool not found|could not find metadata pool|filesystem not found|fscID .* not found|invalid pool layout|volume '[^']*' (does not exist|not found)`,
		"Ceph has no such pool or filesystem",
		do("if it was deleted, restore the data from a backup; otherwise correct pool, dataPool or fsName {where}")),
	when(`image not found|volume not found|Volume ID \S+ not found|volume ID \S+ not found|subvolume '[^']*' does not exist|key not found`,
		"Ceph does not have the volume",
		do("check that its clusterID leads to the cluster that created it, and look in the RBD trash of its pool").
			Then("otherwise restore a snapshot or backup into a new PVC")).
		ifExternal("look for it, also in the trash; otherwise restore a snapshot or backup into a new PVC"),
	when(`Module 'volumes'|invalid value specified for ceph.dir.subvolume`,
		"the mgr's module for CephFS volumes has failed",
		do("restart the mgr's modules").Command("kubectl castellan -n {cluster} ceph mgr fail")).
		ifExternal("restart the mgr"),
	when(`ret=-(28|122)\b|No space left on device|Disk quota exceeded`,
		"the pool or the subvolume group is full, or at its quota",
		do("raise the quota in the spec of the pool or CephFilesystemSubVolumeGroup, or free space").Guide(reclaimSpace)).
		ifExternal("add space or raise the quota, or delete data"),
	when(`failed to provision .*ret=-95\b`,
		"the pool cannot hold RBD metadata, probably because it is erasure-coded",
		do("name a replicated pool in pool, and the erasure-coded one in dataPool, {where}")),
	when(onNode+`(\(108\)|ret=-108\b|mount error 108)`,
		"Ceph has blocklisted node {node}",
		do("reboot the node, because its old mounts must never write again").Guide("operations/lost-node.md#the-node-returns")),
	when(`ret=-108\b`,
		"Ceph has blocklisted the driver's controller",
		do("give it new connections").Command(restartController)),
	when(`ret=-(1|13)\b|rbd: map failed: \((1|13)\)|mount error (1|13) `,
		"Ceph rejects the driver's key, or its user may not do this",
		do("name the operator's Secrets for this driver, whose names begin with rook-csi-, {where}; "+
			"for an external cluster, import its current keys")),

	// Clones and snapshots
	when(`flatten (is )?in progress|clone from snapshot is (already in progress|pending)|clone is not in complete state`,
		"Ceph is still copying the source",
		do("wait; the time grows with the data, and a PVC with ReadOnlyMany needs no copy of a CephFS snapshot")),
	when(`has not snapshot feature\(layering\)`,
		"the image lacks the feature layering, which cannot be added",
		do("copy the files into a volume of a StorageClass whose imageFeatures include layering")),
	when(`rbd image \S+ has \d+ snapshots`,
		"the image has too many snapshots and clones",
		do("wait while the driver flattens some, and keep fewer VolumeSnapshots of this PVC")),
	when(`has pending clones`,
		"a volume is still being copied from this snapshot",
		do("wait until the PVCs that are restored from it are bound")),
	when(`not matching subvolume cluster id`,
		"the VolumeSnapshotClass has another clusterID than the volume",
		do("create a VolumeSnapshotClass with the clusterID of StorageClass {class}, and take a new snapshot with it")),

	// Mounting
	when(`running modprobe args: \[|unknown filesystem type|ceph filesystem not supported by the system|failed to load rbd kernel module`,
		"node {node} lacks a kernel module",
		do("install the module on that node: rbd or nbd for block volumes, ceph for CephFS, or that of the volume's fsType")),
	when(`unsupported krbd Feature|feature set mismatch`,
		"the kernel of node {node} lacks one of the image's features",
		do("upgrade the node to Linux 5.4 or later; or use only layering in imageFeatures of the StorageClass, and recreate the PVCs that are still empty")),
	when(`cannot map image \S+ it is not primary`,
		"the image is the mirrored copy, and the other cluster has the primary",
		do("run the application in the other cluster, or fail over").Guide("guides/disaster-recovery.md")),
	when(onNode+`is still being used`,
		"another client has the image open, such as the node that had it before",
		do("stop the pod that uses it there").Then("if that node is down or has lost its kubelet, fence it").Guide("operations/lost-node.md")),
	when(`is still being used|image is in use`,
		"a client still has the image open",
		do("find its address among the image's watchers, and unmap the image on that machine, or reboot it")),
	when(`can not encrypt rbdImage .* already has file system|failed to mount the volume as .* it already contains`,
		"the image has another format than the volume's parameters say",
		do("do not format it; set encrypted and fsType back to what the image was created with {where}")),
	when(`format of disk .* failed|mkfs\.\w+.*(not found|invalid|Usage)`,
		"the new volume cannot be formatted",
		do("set csi.storage.k8s.io/fstype to ext4, or to xfs for 300Mi and more, and remove mkfsOptions, in a new StorageClass {class}; "+
			"then recreate PVC {pvc}, unless it was ever mounted")),
	when(`unknown map option|unknown mounter type|couldn't parse map options|rbd: map failed: \(22\)`,
		"the kernel of node {node} refuses a map option",
		do("correct mapOptions {where}; ms_mode, which spec.network.connections of the CephCluster can require, needs Linux 5.11")),
	when(`wrong fs type, bad option|mount error 22|[Uu]nknown (parameter|option)|unknown mount option|fuse: invalid argument`,
		"the kernel of node {node} refuses a mount option; its log says which",
		do("ms_mode needs Linux 5.11; correct any other option in kernelMountOptions, fuseMountOptions or spec.mountOptions").Command(editVolume)),
	when(`mount error 2 `,
		"the volume's directory is missing from the filesystem",
		do("if it was deleted, restore a snapshot or backup into a new PVC; for a static volume, correct rootPath {where}")),
	when(`[Tt]ransport endpoint is not connected|[Ss]tale (NFS )?file handle|globalmount: (permission denied|input/output error)|is not a mountpoint`,
		"an earlier mount of the volume on node {node} is broken, as after a restart of its node plugin or an eviction by Ceph",
		do("stop all pods that use PVC {pvc} on that node, so that it is mounted again; if they do not stop, reboot the node")),

	// A request that hangs causes the same messages, whatever it is for.
	when(onNode+`(no mds server is up|rbd: map failed: \((5|110)\)|mount error (5|110) |`+hanging+`)`,
		"node {node} gets no answer from Ceph",
		do("let node {node} reach "+cephPorts+"; if it does, its kernel may be too old for the cluster's network settings, which its dmesg shows")),
	when(hanging+`|ret=-110\b`, "the driver's controller gets no answer from Ceph", ControllerHangsRemedy),
}

// hanging matches what the CSI sidecars and the kubelet report while a driver gets no answer from Ceph.
const hanging = `(?i:deadline ?exceeded|operation with (the )?given .* already exists|timed out)`
