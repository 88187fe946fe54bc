# Matches the values that are refused if they have the wrong type, because dropping them could delete
# a resource or select other disks. Rook's chart or the API server rejects them as well.
essential: ^(cephClusterSpec.*|configOverride|ceph\w+(Pool|System|Store|Realm|Group|Zone|User)s(\[\d+\](\.name|\.spec.*|\.storageClass\.(reclaimPolicy|parameters.*))?)?|networkPolicy\..*)$
# Matches the unknown keys that are refused, because ignoring them could format a disk, lose data or leave it unprotected.
guarded: '(?i)\b(storage|storageClass|security|connections|nodes|devices)\b|VolumeSnapshotClass\.|^networkPolicy|"(osd|all)": "nodeAffinity"|en?c(ry|ri|rp|yr)|reclaim|preserve|device(Path)?Filter|useAll'
definitions:
  labels: {"*": string}
  metadata: &metadata {labels: $labels, annotations: $labels}
  parameters: {"*": string}
  pool: crd:cephblockpools
  host: {name: string, path: string, pathType: string}
  peer: {ipBlock: {cidr: string, except: [string]}, namespaceSelector: any, podSelector: any}
  ingress: &ingress {+: *metadata, host: $host, ingressClassName: string, tls: [{hosts: [string], secretName: string}]}
  route: &route {+: *metadata, host: $host, parentRefs: [{group: string, kind: string, namespace: string, name: string, sectionName: string, port: number}]}
  storageClass: &storageClass
    +: *metadata
    enabled: switch
    name: string
    isDefault: bool
    provisioner: string
    reclaimPolicy: string
    allowVolumeExpansion: bool
    volumeBindingMode: string
    mountOptions: [string]
    allowedTopologies: [{matchLabelExpressions: [{key: string, values: [string]}]}]
    parameters: $parameters
    useRookDefaults: bool
  snapshotClass:
    +: *metadata
    enabled: switch
    name: string
    isDefault: bool
    deletionPolicy: string
    parameters: $parameters
values:
  # Set by a parent chart, or by the original one under --reuse-values.
  global: any
  enabled: any
  library: any

  operatorNamespace: string
  clusterName: string
  cephClusterMetadata: $metadata
  csiDriverNamePrefix: string
  rookDefaults: string
  blockImageFeatures: string
  configOverride: string
  imagePullSecrets: [{name: string}]
  revisionHistoryLimit: number
  cephImage: {repository: string, tag: string, allowUnsupported: bool, imagePullPolicy: string}
  cephClusterSpec: crd:cephclusters
  monitoring:
    +: crd:cephclusters.monitoring
    createPrometheusRules: switch
    rulesNamespaceOverride: string
    runbookURL: string
    prometheusRule: $metadata
    prometheusRuleOverrides:
      "*": {+: *metadata, disabled: switch, alert: string, expr: string, for: string, keep_firing_for: string}
  networkPolicy: {enabled: bool, nodeCIDRs: [string], clients: [$peer], monitoring: [$peer], dashboard: [$peer]}
  toolbox:
    enabled: switch
    image: string
    repository: string
    tag: string
    labels: $labels
    tolerations: crd:drivers.nodePlugin.tolerations
    affinity: crd:drivers.nodePlugin.affinity
    priorityClassName: string
    containerSecurityContext: securityContext
    resources: crd:cephfilesystems.metadataServer.resources
  ingress: {dashboard: $ingress}
  route: {dashboard: $route}
  cephBlockPools: [{+: *metadata, name: string, spec: $pool, storageClass: $storageClass}]
  cephECBlockPools:
    - +: *metadata
      name: string
      spec: {metadataPool: $pool, dataPool: $pool}
      parameters: $parameters
      storageClass: $storageClass
  cephFileSystems: [{+: *metadata, name: string, spec: "crd:cephfilesystems", storageClass: {+: *storageClass, pool: string}}]
  cephObjectStores:
    - +: *metadata
      name: string
      spec: crd:cephobjectstores
      storageClass: $storageClass
      ingress: {+: *ingress, enabled: switch, port: number}
      route: {+: *route, enabled: switch, port: number}
  cephObjectRealms: [{+: *metadata, name: string, spec: "crd:cephobjectrealms"}]
  cephObjectZoneGroups: [{+: *metadata, name: string, spec: "crd:cephobjectzonegroups"}]
  cephObjectZones: [{+: *metadata, name: string, spec: "crd:cephobjectzones"}]
  cephObjectStoreUsers: [{+: *metadata, name: string, spec: "crd:cephobjectstoreusers"}]
  cephBlockPoolsVolumeSnapshotClass: $snapshotClass
  cephFileSystemVolumeSnapshotClass: $snapshotClass
