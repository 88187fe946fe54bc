# Advice for unknown keys; see templates/_values.tpl. Regular expression for the parent's path, without
# list indexes -> message format -> regular expression for the key -> argument of the format.
csi\.:
  "it moved to operatorConfig.driverSpecDefaults.%s in the chart ceph-csi-drivers":
    provisionerReplicas: controllerPlugin.replicas
    enableCSIHostNetwork: controllerPlugin.hostNetwork
    provisionerPriorityClassName: controllerPlugin.priorityClassName
    provisionerTolerations: controllerPlugin.tolerations
    provisionerNodeAffinity: controllerPlugin.affinity.nodeAffinity
    pluginPriorityClassName: nodePlugin.priorityClassName
    pluginTolerations: nodePlugin.tolerations
    pluginNodeAffinity: nodePlugin.affinity.nodeAffinity
    kubeletDirPath: nodePlugin.kubeletDirPath
    enablePluginSelinuxHostMount: nodePlugin.enableSeLinuxHostMount
    topology: nodePlugin.topology.domainLabels
    imagePullPolicy: "{nodePlugin,controllerPlugin}.imagePullPolicy"
    logLevel|sidecarLogLevel: log.verbosity
    enableMetadata: enableMetadata
    enableOMAPGenerator: generateOMapInfo
    csiAddons\.enabled: deployCsiAddons
    enableCSIEncryption: encryption.configMapRef.name (rook-ceph-csi-kms-config)
    clusterName: clusterName
    grpcTimeoutInSeconds: grpcTimeout
    csiLeaderElection.+: leaderElection
    enableVolumeGroupSnapshot: snapshotPolicy
  "it moved to drivers.%s in the chart ceph-csi-drivers":
    enableRbdDriver: rbd.enabled
    enableCephfsDriver: cephfs.enabled
    nfs: nfs.enabled
    disableCsiDriver: <type>.enabled
    csiDriverNamePrefix: <type>.name
    forceCephFSKernelClient: cephfs.cephFsClientType
    csi(RBD|CephFS|NFS)PluginResource: <type>.nodePlugin.resources
    csi(RBD|CephFS|NFS)ProvisionerResource: <type>.controllerPlugin.resources
    csi(RBD|CephFS|NFS)PluginVolume(Mount)?: <type>.nodePlugin.volumes
    .+PluginUpdateStrategy(MaxUnavailable)?: <type>.nodePlugin.updateStrategy
    .+Plugin(Tolerations|NodeAffinity): <type>.nodePlugin.{tolerations,affinity}
    .+Provisioner(Tolerations|NodeAffinity): <type>.controllerPlugin.{tolerations,affinity}
    .+PodLabels: <type>.{nodePlugin,controllerPlugin}.labels
    .+FSGroupPolicy: <type>.fsGroupPolicy
    .+AttachRequired: <type>.attachRequired
    enable.+Snapshotter: <type>.snapshotPolicy
    enableLiveness|.+LivenessMetricsPort: <type>.liveness.metricsPort
  "it moved to %s":
    readAffinity: cephClusterSpec.csi.readAffinity in the chart rook-ceph-cluster
    .+\.image: the keys repository and tag next to it
  "%s":
    rookUseCsiOperator: drivers are always configured through Driver resources
    csiAddons.*Port: the ports of csi-addons are fixed
    enableGrpcMetrics|.+GrpcMetricsPort|allowUnsupportedVersion: Rook removed it
ceph-csi-operator\.:
  "%s":
    .+: there is no separate CSI operator
"":
  "%s":
    pspEnable: Kubernetes removed PodSecurityPolicies
    admissionController|disableAdmissionController|agent|enableFlexDriver|enableSelinuxRelabeling: Rook removed it
    mon: it moved to cephClusterSpec.healthCheck.daemonHealth.mon in the chart rook-ceph-cluster
    podAnnotations: the key is annotations
    podLabels: the key is operatorPodLabels
    securityContext: the key is containerSecurityContext
    monitoring\.(createPrometheusRules|rulesNamespaceOverride|prometheusRule.*): it belongs in the chart rook-ceph-cluster
