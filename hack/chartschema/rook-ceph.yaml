# The operator's values create no storage, so any of them may be dropped.
essential: ^$
guarded: ^$
definitions:
  labels: {"*": string}
  csiImage: {repository: string, tag: string}
values:
  # Set by a parent chart, or by Rook's under --reuse-values.
  global: any
  enabled: any
  library: any

  image!: {repository: string, tag: string, pullPolicy!: string}
  imagePullSecrets: [{name: string}]
  crds!: {enabled: switch, csi!: bool}
  migration!: {checked: bool, csiServiceAccounts: [string], csiImages: $labels}
  nodeImage: {repository: string, tag: string}
  resources: crd:cephfilesystems.metadataServer.resources
  nodeSelector: $labels
  tolerations: crd:drivers.nodePlugin.tolerations
  priorityClassName: string
  operatorPodLabels: $labels
  annotations: $labels
  containerSecurityContext: securityContext
  useOperatorHostNetwork: switch
  replicas!: number
  scaleDownOperator: switch
  healthPort!: number
  operatorMetricsBindAddress: string
  currentNamespaceOnly: bool
  watchNamespaces: [string]
  rbacEnable: switch
  rbacClusterWide: bool
  rbacAggregate: {enableOBCs: switch}
  logLevel: string
  cephCommandsTimeoutSeconds: string
  unreachableNodeTolerationSeconds!: number
  revisionHistoryLimit: number
  allowLoopDevices: bool
  deleteUnusedCrushRules: bool
  enforceHostNetwork: bool
  hostpathRequiresPrivileged: bool
  restrictChildPods: switch
  allowedChildImages: [string]
  rolloutSoakSeconds: number
  customHostnameLabel: string
  enableDiscoveryDaemon: bool
  discoveryDaemonInterval: string
  discoverDaemonUdev: string
  disableDeviceHotplug: bool
  discover:
    toleration: string
    tolerationKey: string
    tolerations: any
    nodeAffinity: any
    podLabels: any
    resources: any
    priorityClassName: string
  enableBucketClaims!: bool
  enableCOSI: bool
  enableNodeFencing!: bool
  enableUndelete!: bool
  obcProvisionerNamePrefix: string
  enableOBCWatchOperatorNamespace: bool
  obcAllowAdditionalConfigFields: string
  monitoring:
    enabled: switch
    serviceMonitor: {enabled: bool, labels: $labels, interval: string, tlsConfig: any}
  csi!:
    installCsiOperator!: switch
    createCsiOperatorResources: bool
    cephFSKernelMountOptions: string
    cephcsi: $csiImage
    registrar: $csiImage
    provisioner: $csiImage
    snapshotter: $csiImage
    attacher: $csiImage
    resizer: $csiImage
    csiAddons: $csiImage
    serviceMonitor: {enabled: switch, namespace: string, labels: $labels, interval: string}
  ceph-csi-operator:
    global: any
    nameOverride: any
    fullnameOverride: any
    controllerManager: {manager: {env: {csiServiceAccountPrefix: string, watchNamespace: string}}}

  # Defaults of Rook's chart, without effect here.
  reconcileConcurrentClusters: any
  monRunAsRoot: bool
