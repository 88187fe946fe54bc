# The keys are those of Rook's chart. https://github.com/castellan-storage/castellan/blob/main/docs/reference/charts.md lists the differences.

image:
  # Required, because no image has been published yet. docs/getting-started/install.md says how to build one.
  repository: ""
  # Empty: the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
# The small image with castellan-node that other pods start from, pulled like the operator's.
nodeImage:
  # Empty: they use the operator's image.
  repository: ""
  # Empty: the operator's tag.
  tag: ""
# Added to every ServiceAccount and to all pods that run these images, for example [{name: registry}].
imagePullSecrets: []

# An upgrade updates the CRDs, and an uninstall leaves them. If you disable them here, apply
# deploy/crds before each install and upgrade.
crds:
  # ceph.rook.io and objectbucket.io.
  enabled: true
  # csi.ceph.io, unless csi.installCsiOperator is false.
  csi: true

# For the switch from Rook. "kubectl castellan migrate values" prints these, and the migration's last step removes them.
migration:
  # "migrate check" has passed, so the chart skips its own checks of Rook's daemons and mounts.
  checked: false
  # The ServiceAccounts of Rook 1.19 or older that CSI pods use, to keep with their permissions. Only
  # read where Helm cannot look them up, as under Argo CD.
  csiServiceAccounts: []
  # The CSI images that run, by the keys of the image set. They take precedence over those under "csi".
  csiImages: {}

## The operator's pod

resources:
  limits: {memory: 512Mi}
  requests: {cpu: 200m, memory: 128Mi}
nodeSelector: {}
tolerations: []
priorityClassName: ""
operatorPodLabels: {}
annotations: {}
containerSecurityContext:
  runAsNonRoot: true
  runAsUser: 2016
  runAsGroup: 2016
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
useOperatorHostNetwork: false
# One replica is the leader; any others are standbys.
replicas: 1
# Stop the operator. Ceph keeps running.
scaleDownOperator: false
healthPort: 8081
# An address such as ":8080" serves metrics over plain HTTP, and "0" disables them. Empty: TLS
# with authentication on port 8443, or disabled on the host network, where Ceph uses that port.
operatorMetricsBindAddress: ""

## Namespaces and permissions

# Ignore resources outside the operator's namespace.
currentNamespaceOnly: false
# Watch exactly these namespaces and the operator's own, and grant it access there. They must exist.
watchNamespaces: []
# If false, the operator runs as the ServiceAccount "default" and you provide its roles.
rbacEnable: true
# Grant access to all namespaces. The operator can then read every Secret.
rbacClusterWide: false
rbacAggregate:
  # Add bucket claims to the built-in roles "view" and "edit".
  enableOBCs: false

## Settings. A change takes effect without a restart.

# TRACE, DEBUG, INFO, WARNING or ERROR.
logLevel: INFO
cephCommandsTimeoutSeconds: "15"
# How long the operator and other pods without local data stay on an unreachable node.
unreachableNodeTolerationSeconds: 5
# Old ReplicaSets to keep for each Deployment. Unset: the Kubernetes default.
revisionHistoryLimit:
# Allow OSDs on loop devices, for tests.
allowLoopDevices: false
# Unset: true, but an upgrade keeps false, which is also how Rook behaves before 1.20.
deleteUnusedCrushRules:
# Put the pods of every cluster on the host network.
enforceHostNetwork: false
# Make containers with host paths privileged, for SELinux. Always true on OpenShift.
hostpathRequiresPrivileged: false
# Refuse images, host paths and probe commands in the Ceph kinds other than CephCluster.
restrictChildPods: false
# The complete image references that these kinds may name nevertheless.
allowedChildImages: []
# How long each updated mon and the first updated OSD must run before the next restart, from 5 to 120.
# Below 30, Ceph may not yet have noticed that the daemon is down.
rolloutSoakSeconds: 30
# The node label that holds the host name. Empty: kubernetes.io/hostname.
customHostnameLabel: ""

# Detect new disks with a DaemonSet.
enableDiscoveryDaemon: false
discoveryDaemonInterval: 60m
# Comma-separated regular expressions for devices whose udev events are ignored.
discoverDaemonUdev: ""
# Do not create OSDs when a disk is plugged in.
disableDeviceHotplug: false
discover:
  # The effect and key of a single toleration.
  toleration: ""
  tolerationKey: ""
  tolerations: []
  # A Kubernetes NodeAffinity, or text such as "role=storage,ceph; disks".
  nodeAffinity:
  # A map, or text such as "a=b,c=d".
  podLabels:
  resources: {}
  priorityClassName: ""

# Create the COSI driver's ServiceAccount, which may read and write Secrets in all namespaces.
# If unset, it is created where the COSI CRDs are installed.
enableCOSI:

# Keep the volumes of deleted PVCs for StorageClasses with the annotation castellan.ceph.io/keep-deleted-for.
# This lets the operator change the reclaim policy of Ceph's PersistentVolumes, and put a finalizer on their PVCs.
# Follow "Turn it off" in https://github.com/castellan-storage/castellan/blob/main/docs/guides/undelete.md before you unset it.
enableUndelete: false

# Move the volumes of a lost node once Ceph has blocklisted it. This lets the operator add and remove the taint
# node.kubernetes.io/out-of-service=castellan:NoExecute on any Node.
# See https://github.com/castellan-storage/castellan/blob/main/docs/operations/lost-node.md.
enableNodeFencing: false

# Serve ObjectBucketClaims, and object users and topics, in all namespaces. This lets the operator
# read and write Secrets there.
enableBucketClaims: true
# Bucket StorageClasses name the provisioner <prefix>.ceph.rook.io/bucket. The default prefix is
# the cluster's namespace, or none if enableOBCWatchOperatorNamespace is false.
obcProvisionerNamePrefix: ""
enableOBCWatchOperatorNamespace: true
# The keys that a bucket claim may set in additionalConfig.
obcAllowAdditionalConfigFields: maxObjects,maxSize

monitoring:
  # Required for csi.serviceMonitor. The cluster chart configures the monitoring of Ceph.
  enabled: false
  # Scrape the operator. The cluster chart's Castellan* alerts need its metrics.
  serviceMonitor:
    # Unset: true if the ServiceMonitor CRD is installed.
    # enabled: false
    labels: {}
    interval: 30s
    # Empty: do not verify the operator's certificate, which is self-signed by default.
    tlsConfig: {}

## CSI. The chart ceph-csi-drivers configures the drivers.

csi:
  # Run the controllers of csi.ceph.io, which are part of the operator.
  installCsiOperator: true
  # Write the CephConnection and ClientProfiles of each CephCluster. A cluster with only object storage needs none.
  createCsiOperatorResources: true
  # The default of spec.csi.cephfs.kernelMountOptions in every CephCluster.
  cephFSKernelMountOptions: ""
  # The images in the ConfigMap rook-csi-operator-image-set-configmap.
  # ceph-csi v3.18 is reported to need an x86-64-v3 CPU. For older ones, use the tag v3.18.2-rocky9.
  cephcsi: {repository: quay.io/cephcsi/cephcsi, tag: v3.18.1}
  registrar: {repository: registry.k8s.io/sig-storage/csi-node-driver-registrar, tag: v2.18.0}
  provisioner: {repository: registry.k8s.io/sig-storage/csi-provisioner, tag: v6.4.1}
  snapshotter: {repository: registry.k8s.io/sig-storage/csi-snapshotter, tag: v8.7.1}
  attacher: {repository: registry.k8s.io/sig-storage/csi-attacher, tag: v4.13.1}
  resizer: {repository: registry.k8s.io/sig-storage/csi-resizer, tag: v2.3.1}
  csiAddons: {repository: quay.io/csiaddons/k8s-sidecar, tag: v0.15.1}
  # Scrapes the drivers that set "liveness".
  serviceMonitor:
    enabled: false
    # Empty: the release's namespace.
    namespace: ""
    labels: {}
    interval: 5s

# There is no separate CSI operator pod, so other keys in this section have no effect.
ceph-csi-operator:
  controllerManager:
    manager:
      env:
        # Prefix of the ServiceAccounts of Drivers that name none.
        csiServiceAccountPrefix: ""
        # Comma-separated namespaces with Drivers, to which the operator is granted access.
        watchNamespace: ""
