{{- include "castellan.prepare" . -}}
{{- $spec := deepCopy (.Values.cephClusterSpec | default dict) }}
{{- $metadata := deepCopy (.Values.cephClusterMetadata | default dict) }}
{{- /* Tells _check.tpl that the switch to this chart is done. */}}
{{- $_ := set $metadata "labels" (set ($metadata.labels | default dict) "castellan.ceph.io/chart" "rook-ceph-cluster") }}

{{- include "rook-ceph-cluster.markDefaults" (list . $metadata) }}

{{- $ceph := include "rook-ceph-cluster.cephImage" . | fromYaml }}
{{- $version := pick (.Values.cephImage | default dict) "allowUnsupported" "imagePullPolicy" | include "castellan.nonEmpty" | fromYaml }}
{{- $_ := set $spec "cephVersion" (mergeOverwrite $version ($spec.cephVersion | default dict) (pick $ceph "image")) }}
{{- if $ceph.default }}
{{- /* A cluster may exist that Helm cannot see. This tells the operator not to upgrade it. */}}
{{- $_ := set $metadata "annotations" (set ($metadata.annotations | default dict) "castellan.ceph.io/default-image" $ceph.image) }}
{{- end }}

{{- $monitoring := omit (.Values.monitoring | default dict) "createPrometheusRules" "rulesNamespaceOverride" "runbookURL" "prometheusRule" "prometheusRuleOverrides" }}
{{- $_ := set $spec "monitoring" (mergeOverwrite (deepCopy $monitoring) ($spec.monitoring | default dict)) }}

{{- /* Rook's default changed in 1.21, so no fixed default would leave every cluster as it is. */}}
{{- with ($spec.network).connections }}
{{- if not (hasKey . "requireMsgr2") }}
{{- $required := include "rook-ceph-cluster.fromRook" (list $ ">=1.21") }}
{{- with include "rook-ceph-cluster.liveSpec" $ | fromYaml }}{{ $required = ((.network).connections).requireMsgr2 }}{{ end }}
{{- $_ := set . "requireMsgr2" (not (not $required)) }}
{{- end }}
{{- end }}
{{- $_ := set $metadata "annotations" (include "castellan.protected" $metadata.annotations | fromYaml) }}
{{ include "rook-ceph-cluster.resource" (list . "CephCluster" (merge (dict "name" (include "rook-ceph-cluster.name" .) "spec" $spec) $metadata)) }}

{{- /*
Helm keeps the ConfigMap, so an override that has left the values must be emptied. Under Argo CD the chart cannot see that,
so there the ConfigMap is pruned with the value, and only survives the deletion of the Application.
*/}}
{{- $live := lookup "v1" "ConfigMap" .Release.Namespace "rook-config-override" }}
{{- $inRelease := eq (dig "metadata" "annotations" "meta.helm.sh/release-name" "" $live) .Release.Name }}
{{- if or .Values.configOverride $inRelease }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: rook-config-override
  namespace: {{ quote .Release.Namespace }}
  annotations: {{- set (include "castellan.protected" dict | fromYaml) "argocd.argoproj.io/sync-options" "Delete=false" | toYaml | nindent 4 }}
data:
  {{- /* Ceph cannot parse a file without a final newline. */}}
  config: {{ print (.Values.configOverride | default "" | trimSuffix "\n") "\n" | quote }}
{{- end }}
