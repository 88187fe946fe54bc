{{- include "castellan.prepare" . -}}
{{- if (.Values.monitoring).createPrometheusRules }}
{{- $v := .Values.monitoring }}
{{- $namespace := .Release.Namespace }}
{{- $external := not (not ((.Values.cephClusterSpec).external).enable) }}
{{- $overrides := $v.prometheusRuleOverrides | default dict }}
{{- $docs := print (first .Chart.Sources) "/blob/main/docs/" }}
{{- /* These two are templates for Prometheus. The second prints, for example, " (fullest: osd.1 on node1, osd.4 on node1)". */}}
{{- $nodeName := `{{ with printf "node_uname_info{instance=%q}" $labels.instance | query }}{{ . | first | label "nodename" }}{{ else }}{{ $labels.instance }}{{ end }}` }}
{{- $nameList := "{{ with query `topk(10, %s)` | sortByLabel %q }} (%s{{ range $i, $s := . }}{{ if $i }}, {{ end }}" }}
{{- $nameList = print $nameList "{{ or .Labels.ceph_daemon .Labels.name }}{{ with .Labels.hostname }} on {{ . }}{{ end }}{{ end }}){{ end }}" }}
{{- /*
No metric names Ceph's interfaces. These are the ones on a node with an OSD or mon that are not a single pod's or VM's,
and that have sent at least a tenth as much as the node's busiest within the last hour. Host names are compared without their domain.
*/}}
{{- $sent := `rate(node_network_transmit_bytes_total{device!~"lo|(veth|cali|lxc|cni|docker|br-|virbr|tap|vnet|kube-|dummy).*"}[1h])` }}
{{- $daemons := printf `last_over_time(ceph_osd_metadata{namespace=%q}[1h]) or last_over_time(ceph_mon_metadata{namespace=%[1]q}[1h])` $namespace }}
{{- $nodes := printf `label_replace(node_uname_info, "host", "$1", "nodename", "([^.]*).*") and on (host) label_replace(%s, "host", "$1", "hostname", "([^.]*).*")` $daemons }}
{{- $interfaces := printf `((%s > 0) >= on (instance) group_left () 0.1 * max by (instance) (%[1]s) and on (instance) (%s))` $sent $nodes }}
{{- $checkRemedies := .Files.Get "check-remedies.yaml" | fromYaml }}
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
{{- if regexMatch `\b(ceph_\w+|up|castellan_(mirror|backup)_\w+)\{` $expr }}
{{- $scoped = printf "(%s) unless on () last_over_time(castellan_cluster_stopped{cluster_namespace=%q}[5m])" $scoped $namespace }}
{{- end }}
{{- $labels := dict "type" "ceph_default" "severity" (empty .critical | ternary "warning" "critical") }}
{{- with .oid }}{{ $_ := set $labels "oid" (print "1.3.6.1.4.1.50495.1.2.1." .) }}{{ end }}
{{- if regexMatch `\bceph_\w+\{` $expr }}{{ $_ := set $labels "cluster" $namespace }}{{ end }}
{{- if ne $scoped $expr }}{{ $_ := set $labels "namespace" $namespace }}{{ end }}
{{- $summary := .summary | replace "<node>" $nodeName }}
{{- with .names }}
{{- $query := printf "group by (name) (%s)" .checks }}
{{- with .daemons }}
{{- $query = printf "group by (ceph_daemon, hostname) (ceph_osd_metadata{} or ceph_mon_metadata{}) and on (ceph_daemon) (%s)" . }}
{{- end }}
{{- with .pools }}{{ $query = printf "group by (pool_id, name) (ceph_pool_metadata{}) and on (pool_id) (%s)" . }}{{ end }}
{{- $query = regexReplaceAll `\bceph_\w+\{` $query (printf "${0}namespace=%q," $namespace) | replace ",}" "}" }}
{{- $summary = print $summary (printf $nameList $query (empty .daemons | ternary "name" "ceph_daemon") (empty .title | ternary "" (print .title ": "))) }}
{{- end }}
{{- $remedy := required (print "alert " $name " has no remedy") (.remedy | default (get $checkRemedies $name)) | replace "<plugin>" (print "kubectl castellan -n " $namespace) | replace "<docs>" $docs }}
{{- $description := printf "%s. %s" $summary $remedy }}
{{- $runbook := printf "%s#%s" ($v.runbookURL | default (print $docs "operations/alerts.md")) (lower $name) }}
{{- $rule := dict "alert" $name "expr" (replace "CEPH_INTERFACES" $interfaces $scoped) "labels" $labels "annotations" (dict "summary" $summary "description" $description "runbook_url" $runbook) }}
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
