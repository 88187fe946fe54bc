# Every value of Rook's operator chart.
image: {repository: "registry.example:5000/castellan", tag: v0.2.0, pullPolicy: Always}
imagePullSecrets: [{name: pull}]
resources: {limits: null, requests: {cpu: 1}}
nodeSelector: {role: storage}
tolerations: [{key: storage, operator: Exists}]
priorityClassName: high
unreachableNodeTolerationSeconds: 0
currentNamespaceOnly: true
reconcileConcurrentClusters: 2
operatorPodLabels: {app: other, team: a}
annotations: {note: "1"}
containerSecurityContext: {privileged: true, runAsNonRoot: false, runAsUser: 0}
useOperatorHostNetwork: true
scaleDownOperator: true
revisionHistoryLimit: 0
rbacEnable: true
rbacAggregate: {enableOBCs: true}
logLevel: DEBUG
cephCommandsTimeoutSeconds: "30"
allowLoopDevices: true
monRunAsRoot: true
deleteUnusedCrushRules: false
enforceHostNetwork: true
enableDiscoveryDaemon: true
discoveryDaemonInterval: 5m
discoverDaemonUdev: (?i)zd[0-9]+
discover:
  toleration: NoSchedule
  tolerationKey: storage
  tolerations: [{operator: Exists}]
  nodeAffinity: role=a,b; disks
  podLabels: {a: b, c: d}
  resources: {limits: {memory: 1Gi}}
  priorityClassName: high
disableDeviceHotplug: true
customHostnameLabel: example.com/host
hostpathRequiresPrivileged: false
enableOBCWatchOperatorNamespace: false
obcProvisionerNamePrefix: buckets
obcAllowAdditionalConfigFields: maxSize
operatorMetricsBindAddress: ":8080"
monitoring: {enabled: true}
csi:
  installCsiOperator: true
  cephcsi: {tag: v3.18.0}
  resizer: {repository: ""}
  serviceMonitor: {enabled: true, namespace: monitoring, labels: {operator: mine}, interval: 30s}
ceph-csi-operator:
  nameOverride: ceph-csi
  fullnameOverride: ceph-csi
  controllerManager: {manager: {env: {csiServiceAccountPrefix: ceph-csi-}}}
