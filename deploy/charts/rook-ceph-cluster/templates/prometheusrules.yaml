{{- if (.Values.monitoring).createPrometheusRules }}
{{- include "castellan.requireKind" (list . "monitoring.coreos.com/v1/PrometheusRule" "install the Prometheus operator, or unset monitoring.createPrometheusRules") }}
{{- $v := .Values.monitoring }}
{{- $namespace := .Release.Namespace }}
{{- $external := not (not ((.Values.cephClusterSpec).external).enable) }}
{{- $overrides := deepCopy ($v.prometheusRuleOverrides | default dict) }}
{{- $groups := list }}
{{- range $group, $alerts := .Files.Get "alerts.yaml" | fromYaml }}
{{- $rules := list }}
{{- range $name, $alert := $alerts }}
{{- $expr := .expr | default (printf "max(ceph_health_detail{name=~%q}) == 1" .check) }}
{{- $scoped := regexReplaceAll `\b(ceph_\w+|up)\{` $expr (printf "${1}{namespace=%q," $namespace) | replace ",}" "}" }}
{{- $labels := dict "type" "ceph_default" "severity" (empty .critical | ternary "warning" "critical") }}
{{- $description := print .summary "." }}
{{- if ne $scoped $expr }}
{{- $_ := set $labels "namespace" $namespace }}
{{- $description = printf "%s For details, run: kubectl -n %s describe cephcluster" $description $namespace }}
{{- end }}
{{- $rule := dict "alert" $name "expr" $scoped "labels" $labels "annotations" (dict "summary" .summary "description" $description) }}
{{- $override := get $overrides $name | default dict }}
{{- $_ := unset $overrides $name }}
{{- if not $override.disabled }}{{ $rules = append $rules (mergeOverwrite $rule (pick . "for") (omit $override "disabled")) }}{{ end }}
{{- end }}
{{- if and $rules (eq $external (eq $group "volumes")) }}{{ $groups = append $groups (dict "name" $group "rules" $rules) }}{{ end }}
{{- end }}
{{- range $name, $_ := $overrides }}
{{- /* Rook has alerts with these prefixes, which this chart lacks. */}}
{{- if not (regexMatch "^(NVMeoF|CephRBDMirror)" $name) }}
{{- fail (printf "monitoring.prometheusRuleOverrides.%s: there is no such alert" $name) }}
{{- end }}
{{- end -}}
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: prometheus-ceph-rules
  namespace: {{ $v.rulesNamespaceOverride | default $namespace | quote }}
  {{- merge dict ($v.prometheusRule | default dict) (dict "labels" (dict "prometheus" "rook-prometheus" "role" "alert-rules")) | include "castellan.nonEmpty" | nindent 2 }}
spec:
  groups: {{- toYaml $groups | nindent 4 }}
{{- end }}
