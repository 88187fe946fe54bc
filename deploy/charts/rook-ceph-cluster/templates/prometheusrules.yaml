{{- include "castellan.prepare" . -}}
{{- if (.Values.monitoring).createPrometheusRules }}
{{- $v := .Values.monitoring }}
{{- $namespace := .Release.Namespace }}
{{- $external := not (not ((.Values.cephClusterSpec).external).enable) }}
{{- $overrides := $v.prometheusRuleOverrides | default dict }}
{{- $groups := list }}
{{- range $group, $alerts := .Files.Get "alerts.yaml" | fromYaml }}
{{- $rules := list }}
{{- range $name, $alert := $alerts }}
{{- $expr := .expr | default (printf "max by (name, TARGET) (ceph_health_detail{name=~%q}) == 1" .check) | replace "TARGET" "container, endpoint, job, managedBy, service" }}
{{- $scoped := regexReplaceAll `\b(ceph_\w+|up)\{` $expr (printf "${1}{%s=%q," (eq $group "rbdmirror" | ternary "cluster" "namespace") $namespace) }}
{{- $scoped = regexReplaceAll `\bcastellan_\w+\{` $scoped (printf "${0}cluster_namespace=%q," $namespace) | replace ",}" "}" }}
{{- if not (or (contains "[" $expr) (has $group (list "rbdmirror" "nvmeof"))) }}
{{- $scoped = regexReplaceAll `\b(ceph|castellan)_\w+\{.*?\}` $scoped "last_over_time(max without (instance, pod) (${0})[2m:10s])" }}
{{- end }}
{{- if regexMatch `\b(ceph_\w+|up|castellan_(rbd_mirror|backup)_\w+)\{` $expr }}
{{- $scoped = printf "(%s) unless on () last_over_time(castellan_cluster_stopped{cluster_namespace=%q}[5m])" $scoped $namespace }}
{{- end }}
{{- $labels := dict "type" "ceph_default" "severity" (empty .critical | ternary "warning" "critical") }}
{{- with .oid }}{{ $_ := set $labels "oid" (print "1.3.6.1.4.1.50495.1.2.1." .) }}{{ end }}
{{- if regexMatch `\bceph_\w+\{` $expr }}{{ $_ := set $labels "cluster" $namespace }}{{ end }}
{{- $description := print .summary "." }}
{{- if ne $scoped $expr }}
{{- $_ := set $labels "namespace" $namespace }}
{{- $description = printf "%s For details, run: kubectl -n %s describe %s" $description $namespace (.describe | default (eq $group "nvmeof" | ternary "cephnvmeofgateway" "cephcluster")) }}
{{- end }}
{{- $runbook := printf "%s#%s" ($v.runbookURL | default (print (first $.Chart.Sources) "/blob/main/docs/operations/alerts.md")) (lower $name) }}
{{- $rule := dict "alert" $name "expr" $scoped "labels" $labels "annotations" (dict "summary" .summary "description" $description "runbook_url" $runbook) }}
{{- $override := get $overrides $name | default dict }}
{{- if not $override.disabled }}{{ $rules = append $rules (mergeOverwrite $rule (pick . "for") (omit $override "disabled")) }}{{ end }}
{{- end }}
{{- if and $rules (eq $external (eq $group "volumes")) }}{{ $groups = append $groups (dict "name" $group "rules" $rules) }}{{ end }}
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
