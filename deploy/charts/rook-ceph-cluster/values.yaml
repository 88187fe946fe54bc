# The keys are those of Rook's chart. https://github.com/castellan-storage/castellan/blob/main/docs/reference/charts.md lists the differences.
# Helm merges maps with these defaults (null removes a key), but replaces lists as a whole.

# Where the chart rook-ceph is installed.
operatorNamespace: rook-ceph
# The name of the CephCluster. Empty: the release's namespace.
clusterName: ""
cephClusterMetadata:
  annotations: {}
  labels: {}
# Classes use the drivers <prefix>.rbd.csi.ceph.com and <prefix>.cephfs.csi.ceph.com.
# Empty: operatorNamespace.
csiDriverNamePrefix: ""
# Keeps the defaults of a release of Rook's chart, such as v1.20, for a cluster that was created with them. Castellan 0.1.0
# had those of v1.20. Only Argo CD and "helm template" need this, because they cannot read the cluster. It needs cephImage.tag.
rookDefaults: ""
# Text for the ceph.conf of all daemons. Prefer cephClusterSpec.cephConfig.
configOverride: ""
# For the ServiceAccounts of a cluster outside the operator's namespace.
imagePullSecrets: []
# Old ReplicaSets to keep for the toolbox.
revisionHistoryLimit:

cephImage:
  repository: quay.io/ceph/ceph
  # Set this to upgrade Ceph (18.2, 19.2 or 20.2). Empty: a new cluster gets v20.2.5, an existing one keeps its version.
  tag: ""
  allowUnsupported: false
  imagePullPolicy:

# Any field of the CephCluster's spec; see https://github.com/castellan-storage/castellan/blob/main/docs/reference/ceph.md.
cephClusterSpec:
  # Required: select the disks to format, with nodes[].devices, deviceFilter, useAllDevices or storageClassDeviceSets.
  storage:
    # auto: the nodes that you list, or else all nodes. With Rook's defaults: true.
    useAllNodes: auto
    # auto: false. With Rook's defaults: true, which formats every blank disk.
    useAllDevices: auto
  dataDirHostPath: /var/lib/rook
  mon: {count: 3, allowMultiplePerNode: false}
  mgr:
    count: 2
    allowMultiplePerNode: false
    modules: [{name: rook, enabled: false}]
  dashboard: {enabled: true, ssl: true}
  network:
    connections:
      encryption: {enabled: false}
      compression: {enabled: false}
      # Needs Linux 5.11 on clients. Unset: false for a new cluster, otherwise unchanged.
      # requireMsgr2: true
  security:
    cephx:
      # aes256k needs Linux 7.0 on clients.
      csi: {keyType: aes}
  crashCollector: {disable: false}
  logCollector: {enabled: true, periodicity: daily, maxLogSize: 500M}
  waitTimeoutForHealthyOSDInMinutes: 10
  disruptionManagement: {managePodBudgets: true, osdMaintenanceTimeout: 30}
  healthCheck:
    daemonHealth:
      mon: {interval: 45s}
      osd: {interval: 60s}
      status: {interval: 60s}
  cleanupPolicy:
    sanitizeDisks: {method: quick, dataSource: zero, iteration: 1}
  priorityClassNames:
    mon: system-node-critical
    osd: system-node-critical
    mgr: system-cluster-critical
  resources:
    mon: {requests: {cpu: 1000m, memory: 1Gi}, limits: {memory: 2Gi}}
    mgr: {requests: {cpu: 500m, memory: 512Mi}, limits: {memory: 1Gi}}
    mgr-sidecar: {requests: {cpu: 100m, memory: 40Mi}, limits: {memory: 100Mi}}
    osd: {requests: {cpu: 1000m, memory: 4Gi}, limits: {memory: 4Gi}}
    prepareosd: {requests: {cpu: 500m, memory: 50Mi}}
    crashcollector: {requests: {cpu: 100m, memory: 60Mi}, limits: {memory: 60Mi}}
    logcollector: {requests: {cpu: 100m, memory: 100Mi}, limits: {memory: 1Gi}}
    exporter: {requests: {cpu: 50m, memory: 50Mi}, limits: {memory: 128Mi}}
    cleanup: {requests: {cpu: 500m, memory: 100Mi}, limits: {memory: 1Gi}}
    cmd-reporter: {requests: {cpu: 100m, memory: 100Mi}, limits: {memory: 1Gi}}

# Also takes any field of the CephCluster's spec.monitoring, such as interval or metricsDisabled.
monitoring:
  # Create ServiceMonitors.
  enabled: false
  # Create the PrometheusRule prometheus-ceph-rules.
  createPrometheusRules: false
  rulesNamespaceOverride: ""
  prometheusRule:
    labels: {}
    annotations: {}
  # By alert name: {disabled: true}, or fields to merge into the rule, such as {for: 10m}.
  prometheusRuleOverrides: {}
  # The page that alerts link to, with the alert's name in lower case as the anchor. Empty: Castellan's.
  runbookURL: ""

# Limits who can connect to Ceph's daemons; see https://github.com/castellan-storage/castellan/blob/main/docs/guides/networking.md.
networkPolicy:
  # Admit only this namespace, the operator's, and what is listed below.
  enabled: false
  # Required. Nodes mount the volumes, so list every address that a node may connect to a pod from,
  # also those of tunnel devices and of future nodes.
  nodeCIDRs: []
  # The lists below hold NetworkPolicy peers, such as {ipBlock: {cidr: 192.0.2.0/24}}.
  # Mirroring peers, external mons and clients, and CSI drivers outside the operator's namespace.
  clients: []
  # Reach only the metrics ports.
  monitoring:
    - namespaceSelector:
        matchExpressions:
          - key: kubernetes.io/metadata.name
            operator: In
            values: [monitoring, openshift-monitoring, openshift-user-workload-monitoring]
  # Reach only the dashboard. Empty: everyone if ingress.dashboard or route.dashboard is set.
  dashboard: []

# A pod with the Ceph CLI and the admin key.
toolbox:
  enabled: false
  # The default is the Ceph image. repository and tag take precedence over image.
  image: ""
  repository: ""
  tag: ""
  labels: {}
  tolerations: []
  affinity: {}
  priorityClassName: ""
  containerSecurityContext:
    runAsNonRoot: true
    runAsUser: 2016
    runAsGroup: 2016
    allowPrivilegeEscalation: false
    readOnlyRootFilesystem: true
    capabilities: {drop: [ALL]}
  resources:
    requests: {cpu: 100m, memory: 128Mi}
    limits: {memory: 1Gi}

ingress:
  # Keys: host {name, path, pathType}, tls, ingressClassName, labels, annotations.
  dashboard: {}
route:
  # A Gateway API HTTPRoute. Keys: host {name, path, pathType}, parentRefs, labels, annotations.
  dashboard: {}

# The imageFeatures of the class ceph-block below and of those of cephECBlockPools.
# Empty: an existing class keeps its own, and a new one gets "layering,exclusive-lock".
# With rookDefaults, Argo CD and "helm template" write "layering".
blockImageFeatures: ""

# Every storageClass below also takes labels, annotations, provisioner, reclaimPolicy (Delete),
# allowVolumeExpansion (true), volumeBindingMode (Immediate), mountOptions and allowedTopologies.
# The chart adds the parameters that name the cluster and the pool, filesystem or store.
cephBlockPools:
  - name: ceph-blockpool
    spec:
      # Without failureDomain, a new pool spreads its copies over zones if there are three, and otherwise over hosts.
      replicated: {size: 3}
    storageClass:
      enabled: true
      name: ceph-block
      isDefault: true
      # Take imageFeatures from blockImageFeatures, add the Secrets that VolumeAttributesClasses need,
      # give a new class the mountOptions [discard], and adjust the Secret parameters to the release in rookDefaults.
      useRookDefaults: true
      parameters:
        imageFormat: "2"
        csi.storage.k8s.io/provisioner-secret-name: rook-csi-rbd-provisioner
        csi.storage.k8s.io/provisioner-secret-namespace: "{{ .Release.Namespace }}"
        csi.storage.k8s.io/controller-expand-secret-name: rook-csi-rbd-provisioner
        csi.storage.k8s.io/controller-expand-secret-namespace: "{{ .Release.Namespace }}"
        csi.storage.k8s.io/controller-publish-secret-name: rook-csi-rbd-provisioner
        csi.storage.k8s.io/controller-publish-secret-namespace: "{{ .Release.Namespace }}"
        csi.storage.k8s.io/node-stage-secret-name: rook-csi-rbd-node
        csi.storage.k8s.io/node-stage-secret-namespace: "{{ .Release.Namespace }}"
        csi.storage.k8s.io/fstype: ext4

# Each entry creates the pools <name> and <name>-metadata.
cephECBlockPools: []
# - name: ec-pool
#   spec:
#     metadataPool: {replicated: {size: 3}}
#     dataPool: {erasureCoded: {dataChunks: 2, codingChunks: 2}}
#   parameters: {imageFeatures: "layering,exclusive-lock"}
#   storageClass: {enabled: true, name: ceph-block-ec}

cephFileSystems:
  - name: ceph-filesystem
    spec:
      metadataPool:
        replicated: {size: 3}
      dataPools:
        - name: data0
          replicated: {size: 3}
      metadataServer:
        activeCount: 1
        activeStandby: true
        priorityClassName: system-cluster-critical
        resources: {requests: {cpu: 1000m, memory: 4Gi}, limits: {memory: 4Gi}}
    storageClass:
      enabled: true
      name: ceph-filesystem
      pool: data0
      useRookDefaults: true
      parameters:
        csi.storage.k8s.io/provisioner-secret-name: rook-csi-cephfs-provisioner
        csi.storage.k8s.io/provisioner-secret-namespace: "{{ .Release.Namespace }}"
        csi.storage.k8s.io/controller-expand-secret-name: rook-csi-cephfs-provisioner
        csi.storage.k8s.io/controller-expand-secret-namespace: "{{ .Release.Namespace }}"
        csi.storage.k8s.io/controller-publish-secret-name: rook-csi-cephfs-provisioner
        csi.storage.k8s.io/controller-publish-secret-namespace: "{{ .Release.Namespace }}"
        csi.storage.k8s.io/node-stage-secret-name: rook-csi-cephfs-node
        csi.storage.k8s.io/node-stage-secret-namespace: "{{ .Release.Namespace }}"
        csi.storage.k8s.io/fstype: ext4

cephObjectStores:
  - name: ceph-objectstore
    spec:
      metadataPool:
        replicated: {size: 3}
      # Without replicated or erasureCoded, it has three copies. With Rook's defaults, it has 2+1 chunks.
      # For a large store, parameters: {bulk: "true"} gives it all PGs at once, which is half of what three OSDs may hold.
      dataPool: {}
      preservePoolsOnDelete: true
      gateway:
        port: 80
        # Without instances, this store has two gateways, so that S3 outlasts a drain. With Rook's defaults, it has one.
        priorityClassName: system-cluster-critical
        resources: {requests: {cpu: 1000m, memory: 1Gi}, limits: {memory: 2Gi}}
    storageClass:
      enabled: true
      name: ceph-bucket
      parameters: {region: us-east-1}
    # These take the same keys as for the dashboard, and a port.
    ingress: {enabled: false}
    route: {enabled: false}

# Lists of {name, spec}.
cephObjectRealms: []
cephObjectZoneGroups: []
cephObjectZones: []
cephObjectStoreUsers: []

# These also take labels, annotations and parameters. They need the snapshot CRDs.
cephBlockPoolsVolumeSnapshotClass:
  enabled: false
  name: ceph-block
  isDefault: false
  deletionPolicy: Delete
cephFileSystemVolumeSnapshotClass:
  enabled: false
  name: ceph-filesystem
  isDefault: true
  deletionPolicy: Delete
