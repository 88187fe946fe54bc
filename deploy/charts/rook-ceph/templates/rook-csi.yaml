{{- include "castellan.prepare" . -}}
{{- /* The ServiceAccounts of CSI drivers that come from Rook 1.19 or older; see _rook.tpl. */}}
{{- range .castellan.csiAccounts }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ . }}
  namespace: {{ $.Release.Namespace }}
  {{ include "castellan.labels" $ }}
{{- $secrets := $.Values.imagePullSecrets | default (lookup "v1" "ServiceAccount" $.Release.Namespace .).imagePullSecrets }}
{{ include "castellan.nonEmpty" (dict "imagePullSecrets" $secrets) }}
{{- end }}
{{- range $suffix, $role := include "rook-ceph.csiRoles" . | fromYaml }}
{{- $subjects := list }}
{{- range $.castellan.csiAccounts }}
{{- /* rbacEnable does not cover the accounts of Rook's subchart. */}}
{{- $usersOwn := and (not $.Values.rbacEnable) (hasPrefix "rook-csi-" .) }}
{{- if and (regexMatch $role.accounts .) (not $usersOwn) }}
{{- $subjects = append $subjects (dict "kind" "ServiceAccount" "name" . "namespace" $.Release.Namespace) }}
{{- end }}
{{- end }}
{{- if $subjects }}
{{- $kind := empty $role.namespaced | ternary "ClusterRole" "Role" }}
{{- $name := printf "%s-kept-csi-%s" $.Release.Namespace $suffix }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ $kind }}
metadata:
  name: {{ $name }}
  {{- if $role.namespaced }}
  namespace: {{ $.Release.Namespace }}
  {{- end }}
  {{ include "castellan.labels" $ }}
rules: {{- toYaml $role.rules | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ $kind }}Binding
metadata:
  name: {{ $name }}
  {{- if $role.namespaced }}
  namespace: {{ $.Release.Namespace }}
  {{- end }}
  {{ include "castellan.labels" $ }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: {{ $kind }}, name: {{ $name }}}
subjects: {{- toYaml $subjects | nindent 2 }}
{{- end }}
{{- end }}
