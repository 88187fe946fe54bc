definitions:
  labels: {"*": string}
  resources: {requests: object, limits: object, claims: array}
  tolerations: [{key: string, operator: string, value: string, effect: string, tolerationSeconds: integer}]
  csiImage: {repository: string, tag: string|number, "*": any}
values:
  # Set by a parent chart.
  global: object
  enabled: boolean

  image!: {repository!: string, tag: string|number, pullPolicy: "enum:Always,IfNotPresent,Never"}
  imagePullSecrets: [{name!: string}]
  # Required, so that --reuse-values on a Rook release cannot turn them off.
  crds!: {enabled!: boolean, csi!: boolean}
  nodeImage: {repository: string, tag: string|number}
  resources: $resources
  nodeSelector: $labels
  tolerations: $tolerations
  priorityClassName: string
  operatorPodLabels: $labels
  annotations: $labels
  containerSecurityContext: object
  useOperatorHostNetwork: boolean
  replicas!: integer
  scaleDownOperator: boolean
  healthPort!: integer
  operatorMetricsBindAddress: string|integer
  currentNamespaceOnly: boolean
  watchNamespaces: [string]
  rbacEnable: boolean
  rbacClusterWide: boolean
  rbacAggregate: {enableOBCs: boolean}
  logLevel: enum:TRACE,DEBUG,INFO,NOTICE,WARNING,ERROR,trace,debug,info,notice,warning,error
  cephCommandsTimeoutSeconds: string|integer
  unreachableNodeTolerationSeconds: string|integer
  revisionHistoryLimit: string|integer
  allowLoopDevices: boolean
  deleteUnusedCrushRules: boolean
  enforceHostNetwork: boolean
  hostpathRequiresPrivileged: boolean
  restrictChildPods: boolean
  allowedChildImages: [string]
  customHostnameLabel: string
  enableDiscoveryDaemon: boolean
  discoveryDaemonInterval: string
  discoverDaemonUdev: string
  disableDeviceHotplug: boolean
  discover:
    toleration: string
    tolerationKey: string
    tolerations: $tolerations
    nodeAffinity: string|object
    podLabels: string|object
    resources: $resources
    priorityClassName: string
  enableBucketClaims!: boolean
  enableCOSI: boolean
  obcProvisionerNamePrefix: string
  enableOBCWatchOperatorNamespace: boolean
  obcAllowAdditionalConfigFields: string
  monitoring:
    enabled: boolean
    serviceMonitor: {enabled: boolean, labels: $labels, interval: string, tlsConfig: object}
  csi!:
    # templates/validate.yaml rejects other keys, and says where they moved.
    "*": any
    installCsiOperator!: boolean
    cephcsi: $csiImage
    registrar: $csiImage
    provisioner: $csiImage
    snapshotter: $csiImage
    attacher: $csiImage
    resizer: $csiImage
    csiAddons: $csiImage
    serviceMonitor: {enabled: boolean, namespace: string, labels: $labels, interval: string}
  ceph-csi-operator: object

  # Accepted, without effect.
  reconcileConcurrentClusters: string|integer
  monRunAsRoot: boolean
  pspEnable: boolean
