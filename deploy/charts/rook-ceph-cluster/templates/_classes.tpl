{{/* The name of a CSI driver. Takes (list root type). */}}
{{- define "rook-ceph-cluster.driver" -}}
{{ (first .).Values.csiDriverNamePrefix | default (first .).Values.operatorNamespace }}.{{ last . }}.csi.ceph.com
{{- end }}

{{/* Fails if the cluster is known to lack a driver. Takes (list root driver description). */}}
{{- define "rook-ceph-cluster.requireDriver" -}}
{{- $driver := index . 1 -}}
{{- if include "castellan.online" . -}}
{{- $found := lookup "storage.k8s.io/v1" "CSIDriver" "" $driver -}}
{{- if (first .).Capabilities.APIVersions.Has "csi.ceph.io/v1/Driver" -}}
{{- range (lookup "csi.ceph.io/v1" "Driver" "" "").items }}{{ $found = or $found (eq .metadata.name $driver) }}{{ end -}}
{{- end -}}
{{- if not $found -}}
{{- fail (printf "%s names the driver %s, which does not exist: install the chart ceph-csi-drivers with that driver name first, or change csiDriverNamePrefix" (last .) $driver) -}}
{{- end -}}
{{- end -}}
{{- end }}

{{/* The provisioner that the operator serves bucket claims under. */}}
{{- define "rook-ceph-cluster.bucketProvisioner" -}}
{{- $settings := (lookup "v1" "ConfigMap" .Values.operatorNamespace "rook-ceph-operator-config").data | default dict -}}
{{- with $settings.ROOK_OBC_PROVISIONER_NAME_PREFIX }}{{ . }}.
{{- else }}{{ if ne (toString $settings.ROOK_OBC_WATCH_OPERATOR_NAMESPACE) "false" }}{{ .Release.Namespace }}.{{ end }}
{{- end }}ceph.rook.io/bucket
{{- end }}

{{/* Merges the user's parameters, which are templates, into a map. Takes (list root map parameters). */}}
{{- define "rook-ceph-cluster.addParameters" -}}
{{- range $key, $value := last . -}}
{{- if not (kindIs "invalid" $value) -}}
{{- $text := kindIs "string" $value | ternary $value (toJson $value) -}}
{{- if contains "{{" $text }}{{ $text = tpl $text (first $) }}{{ end -}}
{{- $_ := set (index $ 1) $key $text -}}
{{- end -}}
{{- end -}}
{{- end }}

{{/*
A StorageClass. Takes a dict: root, key (in the values), values, type (rbd, cephfs or bucket),
parameters (the chart's own) and lenient.

Most of a class is immutable. An existing class keeps its parameters where it differs only by what
chart releases have changed: Secret references it lacks, and parameters that the values lack. Any
other difference is an error, raised before Helm changes anything. A lenient class, one for which
Rook's chart dropped values, may lack any parameter. An annotation lists the differences.
*/}}
{{- define "rook-ceph-cluster.storageClass" -}}
{{- if (.values).enabled -}}
{{- $v := .values -}}
{{- $name := required (print .key ".storageClass.name is required") $v.name -}}
{{- $bucket := eq .type "bucket" -}}
{{- $provisioner := include "rook-ceph-cluster.driver" (list .root .type) -}}
{{- if $bucket }}{{ $provisioner = include "rook-ceph-cluster.bucketProvisioner" .root }}{{ end -}}
{{- $class := dict "provisioner" ($v.provisioner | default $provisioner) "reclaimPolicy" ($v.reclaimPolicy | default "Delete") "volumeBindingMode" ($v.volumeBindingMode | default "Immediate") -}}
{{- $parameters := .parameters -}}
{{- include "rook-ceph-cluster.addParameters" (list .root $parameters $v.parameters) -}}
{{- range $operation, $before := dict "controller-publish" "<1.18" "controller-modify" "<1.21" "node-publish" "<1.21" -}}
{{- if and $v.useRookDefaults (include "rook-ceph-cluster.fromRook" (list $.root $before)) -}}
{{- $parameters = omit $parameters (printf "csi.storage.k8s.io/%s-secret-name" $operation) (printf "csi.storage.k8s.io/%s-secret-namespace" $operation) -}}
{{- end -}}
{{- end -}}
{{- $annotations := deepCopy ($v.annotations | default dict) -}}
{{- if not $bucket -}}
{{- $annotations = merge $annotations (dict "storageclass.kubernetes.io/is-default-class" ($v.isDefault | default false | toString)) -}}
{{- end -}}

{{- with $live := lookup "storage.k8s.io/v1" "StorageClass" "" $name -}}
{{- $kept := list -}}
{{- $refused := list -}}
{{- range $field, $value := $class -}}
{{- if eq $value (get $live $field) -}}
{{- else if and (ne $field "reclaimPolicy") (or $bucket $.lenient) -}}
{{- $kept = append $kept $field -}}
{{- else -}}
{{- $refused = append $refused $field -}}
{{- end -}}
{{- end -}}
{{- $existing := $live.parameters | default dict -}}
{{- range keys $parameters $existing | uniq | sortAlpha -}}
{{- if eq (get $parameters .) (get $existing .) -}}
{{- else if or (not (hasKey $parameters .)) (and (not (hasKey $existing .)) (or $.lenient (contains "-secret-name" .))) -}}
{{- $kept = append $kept . -}}
{{- else -}}
{{- $refused = append $refused (print "parameters." .) -}}
{{- end -}}
{{- end -}}
{{- with $refused -}}
{{- fail (printf "%s.storageClass: cannot change %s of the existing StorageClass %s. Revert the values, or run \"kubectl delete storageclass %s\" first, which deletes no data" $.key (join ", " .) $name $name) -}}
{{- end -}}
{{- with $kept }}{{ $_ := set $annotations "castellan.ceph.io/differs-from-values" (join "," .) }}{{ end -}}
{{- $class = pick $live "provisioner" "reclaimPolicy" "volumeBindingMode" -}}
{{- $parameters = $existing -}}
{{- else -}}
{{- if not $bucket }}{{ include "rook-ceph-cluster.requireDriver" (list .root $class.provisioner (printf "StorageClass %s (%s)" $name .key)) }}{{ end -}}
{{- end -}}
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
