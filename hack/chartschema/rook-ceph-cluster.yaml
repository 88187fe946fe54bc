definitions:
  labels: {"*": string}
  metadata: &metadata {labels: $labels, annotations: $labels}
  parameters: {"*": string|number|boolean}
  pool: crd:cephblockpools
  host: {name: string, path: string, pathType: string}
  peer: {ipBlock: {cidr!: string, except: [string]}, namespaceSelector: object, podSelector: object}
  ingress: &ingress {+: *metadata, host: $host, ingressClassName: string, tls: [{hosts: [string], secretName: string}]}
  route: &route {+: *metadata, host: $host, parentRefs: [object]}
  storageClass: &storageClass
    +: *metadata
    enabled: boolean
    name: string
    isDefault: boolean
    provisioner: string
    reclaimPolicy: enum:Delete,Retain
    allowVolumeExpansion: boolean
    volumeBindingMode: enum:Immediate,WaitForFirstConsumer
    mountOptions: [string]
    allowedTopologies: [{matchLabelExpressions: [{key: string, values: [string]}]}]
    parameters: $parameters
    useRookDefaults: boolean
  snapshotClass:
    +: *metadata
    enabled: boolean
    name: string
    isDefault: boolean
    deletionPolicy: enum:Delete,Retain
    parameters: $parameters
values:
  # Set by a parent chart.
  global: object
  enabled: boolean

  operatorNamespace!: string
  clusterName: string
  cephClusterMetadata: $metadata
  csiDriverNamePrefix: string
  rookDefaults: enum:,v1.16,v1.17,v1.18,v1.19,v1.20,v1.21
  configOverride: string
  imagePullSecrets: [{name!: string}]
  revisionHistoryLimit: string|integer
  cephImage: {repository: string, tag: string, allowUnsupported: boolean, imagePullPolicy: "enum:,Always,IfNotPresent,Never"}
  cephClusterSpec: crd:cephclusters
  monitoring:
    +: crd:cephclusters.monitoring
    createPrometheusRules: boolean
    rulesNamespaceOverride: string
    runbookURL: string
    prometheusRule: $metadata
    prometheusRuleOverrides:
      "*": {+: *metadata, disabled: boolean, alert: string, expr: string, for: string, keep_firing_for: string}
  networkPolicy: {enabled: boolean, nodeCIDRs: [string], clients: [$peer], monitoring: [$peer], dashboard: [$peer]}
  toolbox:
    enabled: boolean
    image: string
    repository: string
    tag: string
    operatorImage: string
    labels: $labels
    tolerations: [object]
    affinity: object
    priorityClassName: string
    containerSecurityContext: object
    resources: {requests: object, limits: object, claims: array}
  ingress: {dashboard: $ingress}
  route: {dashboard: $route}
  cephBlockPools: [{+: *metadata, name!: string, spec!: $pool, storageClass: $storageClass}]
  cephECBlockPools:
    - name!: string
      spec!: {metadataPool!: $pool, dataPool!: $pool}
      parameters: $parameters
      storageClass: $storageClass
  cephFileSystems: [{+: *metadata, name!: string, spec!: "crd:cephfilesystems", storageClass: {+: *storageClass, pool: string}}]
  cephObjectStores:
    - +: *metadata
      name!: string
      spec!: crd:cephobjectstores
      storageClass: $storageClass
      ingress: {+: *ingress, enabled: boolean, port: integer}
      route: {+: *route, enabled: boolean, port: integer}
  cephObjectRealms: [{+: *metadata, name!: string, spec: "crd:cephobjectrealms"}]
  cephObjectZoneGroups: [{+: *metadata, name!: string, spec!: "crd:cephobjectzonegroups"}]
  cephObjectZones: [{+: *metadata, name!: string, spec!: "crd:cephobjectzones"}]
  cephObjectStoreUsers: [{+: *metadata, name!: string, spec!: "crd:cephobjectstoreusers"}]
  cephBlockPoolsVolumeSnapshotClass: $snapshotClass
  cephFileSystemVolumeSnapshotClass: $snapshotClass

  # Accepted, without effect.
  kubeVersion: string|number
  pspEnable: boolean
