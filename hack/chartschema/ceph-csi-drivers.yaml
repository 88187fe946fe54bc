# Matches the values that are refused if they have the wrong type, because dropping them could delete a resource.
essential: ^(drivers(\.\w+(\.name)?)?|(cephConnections|clientProfile\w*s)(\[\d+\](\.name)?)?)$
# Matches the unknown keys that are refused, because ignoring them could leave volumes unprotected.
guarded: (?i)\.en?c(ry|ri|rp|yr)
definitions:
  labels: {"*": string}
  reference: {name: string}
  entry: &entry {name: string, labels: $labels, annotations: $labels}
  controllerPlugin: crd:drivers.controllerPlugin
  nodePlugin: {+: "crd:drivers.nodePlugin", topology: {domainLabels: [string]}}
  driverSpec: &driverSpec
    +: crd:drivers
    controllerPlugin: $controllerPlugin
    nodePlugin: $nodePlugin
    log: {+: "crd:drivers.log", rotation: {+: "crd:drivers.log.rotation", enabled: switch}}
    encryption: {configMapName: $reference, configMapRef: $reference}
  driver: {+: *driverSpec, enabled: switch, name: string, labels: $labels, annotations: $labels}
values:
  # Set by a parent chart, or by the original one under --reuse-values.
  global: any
  enabled: any
  library: any

  operatorConfig!: {+: *entry, name!: string, create: switch, namespace: string, log: "crd:operatorconfigs.log", driverSpecDefaults: $driverSpec}
  drivers!: {rbd: $driver, cephfs: $driver, nfs: $driver, nvmeof: $driver}
  cephConnections: [{<<: *entry, +: "crd:cephconnections", spec: "crd:cephconnections", crushLocationLabels: [string]}]
  clientProfiles: [{<<: *entry, +: "crd:clientprofiles", spec: "crd:clientprofiles", cephConnection: $reference}]
  clientProfileMappings: [{<<: *entry, +: "crd:clientprofilemappings", spec: "crd:clientprofilemappings"}]
  clientProfileReplications: [{<<: *entry, +: "crd:clientprofilereplications", spec: "crd:clientprofilereplications"}]
  imagePullSecrets: [any]
  openshift: {enabled: switch, sccClusterRoleName: string}
  rbac!:
    create!: bool
    secretNamespaces: [string]
    nodeSecrets: [string]
    discoverSecretNamespaces!: bool
    secretsClusterWide: bool
    kmsTenants!: {namespaces: [string], clusterWide: bool}

  # Defaults of the original chart, without effect here.
  nameOverride: any
  fullnameOverride: any
