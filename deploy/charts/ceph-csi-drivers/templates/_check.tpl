{{/* The checks of this chart; see _values.tpl. It refuses upgrades after which existing volumes could no longer be mounted. */}}
{{- define "ceph-csi-drivers.check" -}}
{{- $_ := include "ceph-csi-drivers.secretNamespaces" . }}
{{- $dropped := include "castellan.installed" (list . "csi.ceph.io/v1/Driver") | fromJson }}
{{- $rbac := .Values.rbac }}
{{- $kms := or $rbac.nodeSecrets $rbac.secretNamespaces ($rbac.kmsTenants).namespaces ($rbac.kmsTenants).clusterWide }}
{{- range $d := include "ceph-csi-drivers.list" . | fromYamlArray }}
{{- $_ := unset $dropped .name }}
{{- include "ceph-csi-drivers.checkSecondDriver" (list $ $d) }}
{{- /* Only the user knows which Secrets a KMS needs. A wrong guess would break mounts, and all Secrets include Ceph's admin key. */}}
{{- if and .encryption (ne .type "nfs") $rbac.create (not $rbac.nodeSecrets) (not $rbac.secretsClusterWide) }}
{{- include "castellan.refuse" (list $ "a driver has encryption, so its node plugins need the Secrets of the KMS: list their names in rbac.nodeSecrets, or add \"rbac: {nodeSecrets: [rook-csi-rbd-node]}\" if the KMS has none") }}
{{- end }}
{{- /* Only in ceph-csi-operator's chart does this role cover Secrets. */}}
{{- $rules := (lookup "rbac.authorization.k8s.io/v1" "ClusterRole" "" (print .base "-ctrlplugin-cr")).rules }}
{{- if and $rbac.create (not $rbac.secretsClusterWide) (contains `"secrets"` (toJson $rules)) }}
{{- range $class := (lookup "storage.k8s.io/v1" "StorageClass" "" "").items }}
{{- range $key, $value := .parameters }}
{{- if ne $class.provisioner $d.name }}
{{- else if and (regexMatch "/(provisioner|controller-.*)-secret-namespace$" $key) (contains "$" $value) }}
{{- include "castellan.refuse" (list $ (printf "%s would lose access to the Secrets of StorageClass %s: set rbac.secretsClusterWide" $d.name $class.metadata.name)) }}
{{- else if and (eq $key "encryptionKMSID") (not $kms) }}
{{- include "castellan.refuse" (list $ (printf "%s could lose access to the encryption keys of StorageClass %s: grant what its KMS needs with rbac.nodeSecrets, rbac.secretNamespaces, rbac.secretsClusterWide or rbac.kmsTenants" $d.name $class.metadata.name)) }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- /* This chart keeps its Drivers and their RBAC. The chart of ceph-csi-operator, which the upgrade may replace, does not. */}}
{{- range $name, $kept := $dropped }}
{{- if $kept }}
{{- include "castellan.warn" (list $ (printf "Driver %s has left the values, and keeps running: to remove it, run kubectl -n %s delete drivers.csi.ceph.io %s" $name $.Release.Namespace $name)) }}
{{- else }}
{{- $volume := "" }}
{{- range (lookup "v1" "PersistentVolume" "" "").items }}
{{- if eq (toString (.spec.csi).driver) $name }}{{ $volume = .metadata.name }}{{ end }}
{{- end }}
{{- with $volume }}
{{- include "castellan.refuse" (list $ (printf "this upgrade would delete Driver %s, which PersistentVolume %s uses: keep drivers.<type>.name and drivers.<type>.enabled as they were" $name .)) }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}

{{/* Announces a new driver beside one of its type that the release lacks, as after a switch from Rook. Takes (list root driver). */}}
{{- define "ceph-csi-drivers.checkSecondDriver" -}}
{{- $root := first . }}
{{- $d := last . }}
{{- $default := print $d.type ".csi.ceph.com" }}
{{- if and ($root.Capabilities.APIVersions.Has "csi.ceph.io/v1/Driver") (not (lookup "csi.ceph.io/v1" "Driver" $root.Release.Namespace $d.name)) }}
{{- range (lookup "csi.ceph.io/v1" "Driver" $root.Release.Namespace "").items }}
{{- /* Rook 1.19 annotates its Drivers for this release, so only the label shows that the chart has installed one. */}}
{{- $installed := eq (dig "metadata" "labels" "app.kubernetes.io/instance" "" .) $root.Release.Name }}
{{- if and (hasSuffix $default .metadata.name) (not $installed) }}
{{- $message := printf "%s is a second %s driver beside %s: to manage that one instead, use the output of `kubectl castellan migrate values --chart ceph-csi-drivers`, and --take-ownership" $d.name $d.type .metadata.name }}
{{- include (eq $d.name $default | ternary "castellan.refuse" "castellan.warn") (list $root $message) }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
