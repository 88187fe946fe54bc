# Values of the chart ceph-csi-drivers. https://github.com/castellan-storage/castellan/blob/main/docs/guides/csi-drivers.md explains them; a value
# that is not here, but is a field of the spec of a Driver, is passed on as it is.

# Defaults for all drivers: the OperatorConfig of csi.ceph.io.
operatorConfig:
  # Whether the chart creates it. Each operator has one, so set false if something
  # else, such as another release of this chart, creates it.
  create: true
  # The operator reads the one of this name (its OPERATOR_CONFIG_NAME).
  name: ceph-csi-operator-config
  # The namespace of the operator; empty: that of the release.
  namespace: ""
  labels: {}
  annotations: {}
  log:
    # How much the operator logs, 0 to 3.
    verbosity: 0
  # Any field of a Driver's spec, as the default of all drivers.
  driverSpecDefaults:
    log:
      # How much drivers and sidecars log, 0 to 5.
      verbosity: 0
      # Log files on the nodes, below /var/lib/cephcsi.
      rotation:
        enabled: true
        periodicity: daily
        maxLogSize: 10G
        maxFiles: 7
    # A ConfigMap of the operator's namespace with images.
    # imageSet: {name: rook-csi-operator-image-set-configmap}
    # clusterName: production-east
    # deployCsiAddons: true
    # generateOMapInfo: true
    # controllerPlugin:
    #   replicas: 2
    #   priorityClassName: system-cluster-critical
    # nodePlugin:
    #   priorityClassName: system-node-critical
    #   tolerations: [{operator: Exists}]
    #   kubeletDirPath: /var/lib/kubelet

# The drivers. Beside name, enabled, labels and annotations each takes any field of
# a Driver's spec, which then overrides driverSpecDefaults.
#
# The name is permanent: StorageClasses (provisioner) and PersistentVolumes carry it.
# Coming from Rook it is <namespace of the operator>.rbd.csi.ceph.com and so on; the
# file values-rook.yaml sets this for the namespace rook-ceph.
drivers:
  rbd:
    enabled: true
    name: rbd.csi.ceph.com
    labels: {}
    annotations: {}
    # none, volumeSnapshot or volumeGroupSnapshot. Empty: volumeSnapshot.
    snapshotPolicy: ""
  cephfs:
    enabled: true
    name: cephfs.csi.ceph.com
    labels: {}
    annotations: {}
    snapshotPolicy: ""
    cephFsClientType: kernel
  nfs:
    # Unset: on if any other key of this driver is set, or an earlier revision of this release installed it.
    enabled:
    # Empty: nfs.csi.ceph.com.
    name: ""
    labels: {}
    annotations: {}
    snapshotPolicy: ""
  nvmeof:
    enabled:
    name: ""
    labels: {}
    annotations: {}
    snapshotPolicy: ""

# CephConnections, ClientProfiles, ClientProfileMappings and
# ClientProfileReplications of the release's namespace: each with a name, optionally
# labels and annotations, and the fields of its spec, at the same level or below
# "spec". With a CephCluster the operator creates the first two automatically.
cephConnections: []
# - name: ceph-east
#   monitors: [10.0.0.1:3300, 10.0.0.2:3300, 10.0.0.3:3300]
clientProfiles: []
# - name: ceph-east
#   cephConnectionRef: {name: ceph-east}
clientProfileMappings: []
clientProfileReplications: []
# - name: east-to-west
#   localClientProfile: ceph-east
#   remoteClientProfile: ceph-west
#   rbd:
#     poolMapping: [{name: replicapool, remoteID: "5"}]

# Secrets of the release's namespace with which the drivers' images are pulled.
imagePullSecrets: []

openshift:
  # Let the drivers use the SecurityContextConstraints rook-ceph-csi of the chart rook-ceph.
  enabled: false
  # Also bind this ClusterRole, which grants other constraints.
  sccClusterRoleName: ""

rbac:
  # Create service accounts and roles.
  create: true
  # Namespaces, besides the release's, whose Secrets the drivers may read: those in
  # which StorageClasses keep their Secrets. They must exist.
  secretNamespaces: []
  # Secrets that node plugins may read, besides those of the default CSI node users. With
  # encryption, this is required: list those of the KMS.
  nodeSecrets: []
  # Add the namespaces and node Secrets that StorageClasses of these drivers name at
  # the time of helm install or upgrade, and those that clientProfiles above name.
  discoverSecretNamespaces: true
  # Read Secrets and ConfigMaps of all namespaces: where StorageClasses name them by
  # ${pvc.namespace}, or volumes are encrypted with their tenants' keys.
  secretsClusterWide: false
  # Let the drivers act as service accounts of tenants, which encryption by Vault with
  # the tenants' service accounts needs (KMS type vaulttenantsa).
  kmsTenants:
    # These namespaces.
    namespaces: []
    # All namespaces. A driver that can create tokens for every ServiceAccount has all
    # of their permissions.
    clusterWide: false
