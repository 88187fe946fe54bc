{{- include "castellan.prepare" . -}}
{{- $v := .Values }}
{{- $discover := $v.discover | default dict }}
{{- $podLabels := $discover.podLabels }}
{{- if kindIs "map" $podLabels }}
{{- $pairs := list }}
{{- range $key, $value := $podLabels }}{{ $pairs = append $pairs (printf "%s=%v" $key $value) }}{{ end }}
{{- $podLabels = join "," $pairs }}
{{- end }}
{{- $mountOptions := "CSI_CEPHFS_KERNEL_MOUNT_OPTIONS" }}
{{- $privileged := or $v.hostpathRequiresPrivileged (.Capabilities.APIVersions.Has "security.openshift.io/v1") -}}
# Settings, explained in the chart's values.yaml. Comments show the defaults. A change takes effect
# without a restart. The operator logs any key or value that it cannot use.
apiVersion: v1
kind: ConfigMap
metadata:
  name: rook-ceph-operator-config
  namespace: {{ .Release.Namespace }} # namespace:operator
  {{ include "castellan.labels" . }}
  {{- if or .castellan.replacesRook $v.migration.csiImages $v.migration.csiServiceAccounts $v.migration.checked }}
  annotations: {castellan.ceph.io/migration: unfinished}
  {{- end }}
  {{- $lines := list }}
  {{- range list
    (list "ROOK_LOG_LEVEL" $v.logLevel "INFO")
    (list "ROOK_CURRENT_NAMESPACE_ONLY" $v.currentNamespaceOnly "false")
    (list "ROOK_CEPH_COMMANDS_TIMEOUT_SECONDS" $v.cephCommandsTimeoutSeconds "15")
    (list "ROOK_UNREACHABLE_NODE_TOLERATION_SECONDS" (int $v.unreachableNodeTolerationSeconds) "5")
    (list "ROOK_REVISION_HISTORY_LIMIT" $v.revisionHistoryLimit "")
    (list "ROOK_CEPH_ALLOW_LOOP_DEVICES" $v.allowLoopDevices "false")
    (list "ROOK_DELETE_UNUSED_CRUSH_RULES" $v.deleteUnusedCrushRules "true")
    (list "ROOK_ENFORCE_HOST_NETWORK" $v.enforceHostNetwork "false")
    (list "ROOK_HOSTPATH_REQUIRES_PRIVILEGED" $privileged "false")
    (list "CASTELLAN_RESTRICT_CHILD_PODS" $v.restrictChildPods "false")
    (list "CASTELLAN_ALLOWED_CHILD_IMAGES" (join "," $v.allowedChildImages) "")
    (list "CASTELLAN_ROLLOUT_SOAK_SECONDS" $v.rolloutSoakSeconds "30")
    (list "ROOK_CUSTOM_HOSTNAME_LABEL" $v.customHostnameLabel "")
    (list "ROOK_ENABLE_DISCOVERY_DAEMON" $v.enableDiscoveryDaemon "false")
    (list "ROOK_DISCOVER_DEVICES_INTERVAL" $v.discoveryDaemonInterval "60m")
    (list "ROOK_DISABLE_DEVICE_HOTPLUG" $v.disableDeviceHotplug "false")
    (list "DISCOVER_DAEMON_UDEV_BLACKLIST" $v.discoverDaemonUdev "")
    (list "DISCOVER_TOLERATION" $discover.toleration "")
    (list "DISCOVER_TOLERATION_KEY" $discover.tolerationKey "")
    (list "DISCOVER_TOLERATIONS" $discover.tolerations "")
    (list "DISCOVER_AGENT_NODE_AFFINITY" $discover.nodeAffinity "")
    (list "DISCOVER_AGENT_POD_LABELS" $podLabels "")
    (list "DISCOVER_DAEMON_RESOURCES" $discover.resources "")
    (list "DISCOVER_PRIORITY_CLASS_NAME" $discover.priorityClassName "")
    (list "ROOK_DISABLE_OBJECT_BUCKET_CLAIM" (not $v.enableBucketClaims) "false")
    (list "ROOK_OBC_PROVISIONER_NAME_PREFIX" $v.obcProvisionerNamePrefix "")
    (list "ROOK_OBC_ALLOW_ADDITIONAL_CONFIG_FIELDS" $v.obcAllowAdditionalConfigFields "maxObjects,maxSize")
    (list "ROOK_OBC_WATCH_OPERATOR_NAMESPACE" $v.enableOBCWatchOperatorNamespace "true")
    (list "ROOK_CREATE_CSI_OPERATOR_RESOURCES" $v.csi.createCsiOperatorResources "true")
    (list $mountOptions ($v.csi.cephFSKernelMountOptions | default (get .castellan.csiSettings $mountOptions)) "")
  }}
  {{- $lines = append $lines (include "rook-ceph.setting" .) }}
  {{- end }}
  {{- range $key, $value := omit .castellan.csiSettings $mountOptions "ROOK_CREATE_CSI_OPERATOR_RESOURCES" }}
  {{- $lines = append $lines (printf "%s: %s" $key (quote $value)) }}
  {{- end }}
{{ if not (regexMatch "(?m)^[A-Z]" (join "\n" $lines)) }}# {{ end }}data:
  {{- join "\n" $lines | nindent 2 }}
