definitions:
  labels: {"*": string}
  reference: {name: string}
  entry: &entry {name!: string, labels: $labels, annotations: $labels}
  controllerPlugin: crd:drivers.controllerPlugin
  nodePlugin: {+: "crd:drivers.nodePlugin", topology: {domainLabels: [string]}}
  driverSpec: &driverSpec
    +: crd:drivers
    controllerPlugin: $controllerPlugin
    nodePlugin: $nodePlugin
    log: {+: "crd:drivers.log", rotation: {+: "crd:drivers.log.rotation", enabled: boolean}}
    encryption: {configMapName: $reference, configMapRef: $reference}
    liveness: {+: "crd:drivers.liveness"}
    snapshotPolicy: enum:,none,volumeSnapshot,volumeGroupSnapshot
  driver: {+: *driverSpec, enabled: boolean, name: string, labels: $labels, annotations: $labels}
values:
  # Set by a parent chart.
  global: object
  enabled: boolean

  operatorConfig!: {<<: *entry, create: boolean, namespace: string, log: "crd:operatorconfigs.log", driverSpecDefaults: $driverSpec}
  drivers!: {rbd: $driver, cephfs: $driver, nfs: $driver, nvmeof: $driver}
  cephConnections: [{<<: *entry, +: "crd:cephconnections", spec: "crd:cephconnections", crushLocationLabels: [string]}]
  clientProfiles: [{<<: *entry, +: "crd:clientprofiles", spec: "crd:clientprofiles", cephConnection: $reference}]
  clientProfileMappings: [{<<: *entry, +: "crd:clientprofilemappings", spec: "crd:clientprofilemappings"}]
  clientProfileReplications: [{<<: *entry, +: "crd:clientprofilereplications", spec: "crd:clientprofilereplications"}]
  imagePullSecrets: [string|object]
  openshift: {enabled: boolean, sccClusterRoleName: string}
  rbac!:
    create: boolean
    secretNamespaces: [string]
    nodeSecrets: [string]
    discoverSecretNamespaces: boolean
    secretsClusterWide: boolean
    kmsTenants!: {namespaces: [string], clusterWide: boolean}

  # Accepted, without effect.
  nameOverride: string
  fullnameOverride: string
