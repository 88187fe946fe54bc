# Advice for unknown keys; see templates/_values.tpl. Regular expression for the parent's path, without
# list indexes -> message format -> regular expression for the key -> argument of the format.
# The other keys under csi share one warning; see templates/_rook.tpl.
csi\.:
  "it moved to %s":
    readAffinity: cephClusterSpec.csi.readAffinity in the chart rook-ceph-cluster
    .+\.image: the keys repository and tag next to it
ceph-csi-operator\.:
  "%s":
    .+: there is no separate CSI operator
"":
  "%s":
    pspEnable: Kubernetes removed PodSecurityPolicies
    admissionController|disableAdmissionController|agent|enableFlexDriver|enableSelinuxRelabeling: Rook removed it
    mon: it moved to cephClusterSpec.healthCheck.daemonHealth.mon in the chart rook-ceph-cluster
    enableFullBackups: scheduled backups always hold the snapshots
    podAnnotations: the key is annotations
    podLabels: the key is operatorPodLabels
    securityContext: the key is containerSecurityContext
    monitoring\.(createPrometheusRules|rulesNamespaceOverride|prometheusRule.*): it belongs in the chart rook-ceph-cluster
