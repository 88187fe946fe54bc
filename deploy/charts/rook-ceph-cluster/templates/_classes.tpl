{{/* The name of a CSI driver. Takes (list root type). */}}
{{- define "rook-ceph-cluster.driver" -}}
{{ (first .).Values.csiDriverNamePrefix | default (first .).Values.operatorNamespace }}.{{ last . }}.csi.ceph.com
{{- end }}

{{/* Warns if the cluster is known to lack a driver. Takes (list root driver). */}}
{{- define "rook-ceph-cluster.checkDriver" -}}
{{- $driver := last . -}}
{{- if include "castellan.online" . -}}
{{- $found := lookup "storage.k8s.io/v1" "CSIDriver" "" $driver -}}
{{- if (first .).Capabilities.APIVersions.Has "csi.ceph.io/v1/Driver" -}}
{{- range (lookup "csi.ceph.io/v1" "Driver" "" "").items }}{{ $found = or $found (eq .metadata.name $driver) }}{{ end -}}
{{- end -}}
{{- if not $found -}}
{{- include "castellan.warn" (list (first .) (printf "the driver %s does not exist yet, so PVCs of its classes wait: install the chart ceph-csi-drivers with that driver name, or change csiDriverNamePrefix" $driver)) -}}
{{- end -}}
{{- end -}}
{{- end }}

{{/* Warns if the operator is known to serve bucket claims under another name. Takes (list root key provisioner). */}}
{{- define "rook-ceph-cluster.checkBucketProvisioner" -}}
{{- $settings := (lookup "v1" "ConfigMap" (first .).Values.operatorNamespace "rook-ceph-operator-config").data | default dict -}}
{{- $served := eq (toString $settings.ROOK_OBC_WATCH_OPERATOR_NAMESPACE) "false" | ternary "ceph.rook.io/bucket" (last .) -}}
{{- with $settings.ROOK_OBC_PROVISIONER_NAME_PREFIX }}{{ $served = print . ".ceph.rook.io/bucket" }}{{ end -}}
{{- if ne $served (last .) -}}
{{- include "castellan.warn" (list (first .) (printf "the operator does not serve the provisioner %s: set %s.storageClass.provisioner to %s" (last .) (index . 1) $served)) -}}
{{- end -}}
{{- end }}

{{/* Merges the user's parameters, which are templates, into a map. Takes (list root map parameters). */}}
{{- define "rook-ceph-cluster.addParameters" -}}
{{- range $key, $value := last . -}}
{{- /* The template may refer to values that the chart does not know. */ -}}
{{- if contains "{{" $value }}{{ $value = tpl $value (set (omit (first $) "Values") "Values" (first $).castellan.given) }}{{ end -}}
{{- $_ := set (index $ 1) $key $value -}}
{{- end -}}
{{- end }}

{{/*
A StorageClass. Takes a dict: root, key (in the values), name (the default), values, type (rbd, cephfs
or bucket), parameters (the chart's own) and lenient.

Most of a class is immutable, so an existing class stays as it is, and an annotation lists the
differences. That is refused if its volumes would lack the retention or encryption that the values ask
for. A lenient class is one for which Rook's chart dropped parameters.
*/}}
{{- define "rook-ceph-cluster.storageClass" -}}
{{- if (.values).enabled -}}
{{- $v := .values -}}
{{- $name := $v.name | default .name -}}
{{- $bucket := eq .type "bucket" -}}
{{- $provisioner := include "rook-ceph-cluster.driver" (list .root .type) -}}
{{- if $bucket }}{{ $provisioner = print .root.Release.Namespace ".ceph.rook.io/bucket" }}{{ end -}}
{{- $class := dict "provisioner" ($v.provisioner | default $provisioner) "reclaimPolicy" ($v.reclaimPolicy | default "Delete") "volumeBindingMode" ($v.volumeBindingMode | default "Immediate") -}}
{{- $parameters := .parameters -}}
{{- include "rook-ceph-cluster.addParameters" (list .root $parameters $v.parameters) -}}
{{- range keys $parameters -}}
{{- if and (regexMatch `(?i)^en?c(ry|ri|rp|yr)` .) (not (hasKey $parameters "encrypted")) -}}
{{- include "castellan.refuse" (list $.root (printf "%s: the parameter %s has no effect without the parameter encrypted, so volumes would be in plain text. Correct it, or remove it, which keeps what runs. Under Argo CD, also delete an existing class, which deletes no data" $.key .)) -}}
{{- end -}}
{{- end -}}
{{- if and $v.useRookDefaults (include "rook-ceph-cluster.fromRook" (list .root "<1.18")) -}}
{{- $parameters = omit $parameters "csi.storage.k8s.io/controller-publish-secret-name" "csi.storage.k8s.io/controller-publish-secret-namespace" -}}
{{- end -}}
{{- $annotations := deepCopy ($v.annotations | default dict) -}}
{{- if not $bucket -}}
{{- $annotations = merge $annotations (dict "storageclass.kubernetes.io/is-default-class" ($v.isDefault | default false | toString)) -}}
{{- end -}}

{{- with $live := lookup "storage.k8s.io/v1" "StorageClass" "" $name -}}
{{- $existing := $live.parameters | default dict -}}
{{- $kept := list -}}
{{- $refused := list -}}
{{- /* Chart releases have added Secret references and removed parameters, which is not worth a warning. No volume works without the Secrets for provisioner and node-stage. */ -}}
{{- $changed := list -}}
{{- range $field, $value := $class -}}
{{- if ne $value (get $live $field) -}}
{{- $kept = append $kept $field -}}
{{- if eq $value "Retain" }}{{ $refused = append $refused $field }}{{ else }}{{ $changed = append $changed $field }}{{ end -}}
{{- end -}}
{{- end -}}
{{- range keys $parameters $existing | uniq | sortAlpha -}}
{{- if ne (get $parameters .) (get $existing .) -}}
{{- $kept = append $kept . -}}
{{- if or (not (hasKey $parameters .)) (and (not (hasKey $existing .)) (contains "-secret-name" .) (not (regexMatch "/(provisioner|node-stage)-" .))) -}}
{{- else if and (hasPrefix "encrypt" .) (ne (get $parameters .) "false") (not $.lenient) -}}
{{- $refused = append $refused (print "parameters." .) -}}
{{- else -}}
{{- $changed = append $changed (print "parameters." .) -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- $lost := "" -}}
{{- range keys ($live.metadata.annotations | default dict) | sortAlpha -}}
{{- if and (has . (list "castellan.ceph.io/keep-deleted-for" "castellan.ceph.io/keep-deleted-limit")) (not (hasKey $annotations .)) -}}
{{- $lost = printf "%s. First add its annotation %s to the values, or its volumes lose that protection" $lost . -}}
{{- end -}}
{{- end -}}
{{- if and (has "reclaimPolicy" $refused) (not $bucket) -}}
{{- $lost = printf "%s. The existing volumes keep the policy Delete, so deleting their PVCs still deletes their data: set persistentVolumeReclaimPolicy of each PersistentVolume to Retain too" $lost -}}
{{- end -}}
{{- range $action, $fields := dict "refuse" $refused "warn" $changed -}}
{{- if $fields -}}
{{- include (print "castellan." $action) (list $.root (printf "%s.storageClass: cannot change %s of the existing StorageClass %s. Revert the values, or run \"kubectl delete storageclass %s\", which deletes no data, and upgrade again%s" $.key (join ", " $fields) $name $name $lost)) -}}
{{- end -}}
{{- end -}}
{{- with $kept }}{{ $_ := set $annotations "castellan.ceph.io/differs-from-values" (join "," .) }}{{ end -}}
{{- $class = pick $live "provisioner" "reclaimPolicy" "volumeBindingMode" -}}
{{- $parameters = $existing -}}
{{- end -}}
{{- if $bucket }}{{ include "rook-ceph-cluster.checkBucketProvisioner" (list .root .key $class.provisioner) -}}
{{- else }}{{ include "rook-ceph-cluster.checkDriver" (list .root $class.provisioner) }}{{ end -}}
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata:
  name: {{ quote $name }}
  {{- include "castellan.nonEmpty" (dict "labels" $v.labels "annotations" $annotations) | nindent 2 }}
{{ toYaml $class }}
parameters: {{- toYaml $parameters | nindent 2 }}
{{- if not $bucket }}
allowVolumeExpansion: {{ ne (toString $v.allowVolumeExpansion) "false" }}
{{- end }}
{{ include "castellan.nonEmpty" (pick $v "mountOptions" "allowedTopologies") }}
{{- end -}}
{{- end }}

{{/*
Adds the default parameters of a block class to a map, and its default mount option to its values.
Takes (list root name map values replicated).

Parameters are immutable, so an existing class keeps its own. With rookDefaults, a chart that cannot read the cluster
must assume that the class exists, as that release of Rook created it.
*/}}
{{- define "rook-ceph-cluster.addBlockDefaults" -}}
{{- $root := first . -}}
{{- $defaults := dict "imageFeatures" "layering,exclusive-lock" -}}
{{- range $operation, $user := dict "controller-modify" "provisioner" "node-publish" "node" -}}
{{- $_ := set $defaults (printf "csi.storage.k8s.io/%s-secret-name" $operation) (print "rook-csi-rbd-" $user) -}}
{{- $_ := set $defaults (printf "csi.storage.k8s.io/%s-secret-namespace" $operation) $root.Release.Namespace -}}
{{- end -}}

{{- $discards := true -}}
{{- $live := lookup "storage.k8s.io/v1" "StorageClass" "" (index . 1) -}}
{{- if $live -}}
{{- $discards = has "discard" ($live.mountOptions | default list) -}}
{{- range $key := keys $defaults }}{{ $_ := set $defaults $key (dig "parameters" $key "" $live) }}{{ end -}}
{{- else if and $root.Values.rookDefaults (not (include "castellan.online" .)) -}}
{{- $discards = false -}}
{{- /* Rook 1.21 has the Secrets for VolumeAttributesClasses, but not in its erasure-coded classes. */ -}}
{{- if not (and (last .) (include "rook-ceph-cluster.fromRook" (list $root ">=1.21"))) }}{{ $defaults = dict }}{{ end -}}
{{- $_ := set $defaults "imageFeatures" "layering" -}}
{{- end -}}

{{- /* Without discard, a volume never returns the space of deleted files. */ -}}
{{- if and $discards (not (hasKey (index . 3) "mountOptions")) }}{{ $_ := set (index . 3) "mountOptions" (list "discard") }}{{ end -}}

{{- with $root.Values.blockImageFeatures }}{{ $_ := set $defaults "imageFeatures" . }}{{ end -}}
{{- range $key, $value := $defaults }}{{ if $value }}{{ $_ := set (index $ 2) $key $value }}{{ end }}{{ end -}}
{{- end }}

{{/* All StorageClasses. */}}
{{- define "rook-ceph-cluster.storageClasses" -}}
{{- range $i, $pool := .Values.cephBlockPools }}
{{- $parameters := dict "clusterID" $.Release.Namespace "pool" .name }}
{{- if (.storageClass).useRookDefaults }}
{{- include "rook-ceph-cluster.addBlockDefaults" (list $ (.storageClass.name | default .name | toString) $parameters .storageClass true) }}
{{- end }}
{{ include "rook-ceph-cluster.storageClass" (dict "root" $ "key" (printf "cephBlockPools[%d]" $i) "name" .name "values" .storageClass "type" "rbd"
  "parameters" $parameters) }}
{{- end }}

{{- range $i, $pool := .Values.cephECBlockPools }}
{{- $parameters := dict "clusterID" $.Release.Namespace "pool" (print .name "-metadata") "dataPool" .name "imageFormat" "2" "csi.storage.k8s.io/fstype" "ext4" }}
{{- $class := mergeOverwrite (dict "enabled" true "useRookDefaults" true) (.storageClass | default dict) }}
{{- include "rook-ceph-cluster.addBlockDefaults" (list $ ($class.name | default .name | toString) $parameters $class false) }}
{{- range $operation, $user := dict "provisioner" "provisioner" "controller-expand" "provisioner" "controller-publish" "provisioner" "node-stage" "node" }}
{{- $_ := set $parameters (printf "csi.storage.k8s.io/%s-secret-name" $operation) (print "rook-csi-rbd-" $user) }}
{{- $_ := set $parameters (printf "csi.storage.k8s.io/%s-secret-namespace" $operation) $.Release.Namespace }}
{{- end }}
{{- include "rook-ceph-cluster.addParameters" (list $ $parameters .parameters) }}
{{- with .storageClass }}
{{ include "rook-ceph-cluster.storageClass" (dict "root" $ "key" (printf "cephECBlockPools[%d]" $i) "name" $pool.name "type" "rbd" "parameters" $parameters
  "lenient" true "values" $class) }}
{{- end }}
{{- end }}

{{- range $i, $fs := .Values.cephFileSystems }}
{{- $pool := (.storageClass).pool | default "data0" }}
{{- $fullName := printf "%s-%s" .name $pool }}
{{- range (.spec).dataPools }}
{{- if and $fs.spec.preservePoolNames (eq (toString .name) $pool) }}{{ $fullName = $pool }}{{ end }}
{{- end }}
{{ include "rook-ceph-cluster.storageClass" (dict "root" $ "key" (printf "cephFileSystems[%d]" $i) "name" .name "values" .storageClass "type" "cephfs"
  "parameters" (dict "clusterID" $.Release.Namespace "fsName" .name "pool" $fullName)) }}
{{- end }}

{{- range $i, $store := .Values.cephObjectStores }}
{{ include "rook-ceph-cluster.storageClass" (dict "root" $ "key" (printf "cephObjectStores[%d]" $i) "name" .name "values" .storageClass "type" "bucket"
  "parameters" (dict "objectStoreName" .name "objectStoreNamespace" $.Release.Namespace)) }}
{{- end }}
{{- end }}
