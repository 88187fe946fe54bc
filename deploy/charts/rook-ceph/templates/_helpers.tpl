{{/* Binds a role to the operator. Takes a dict: root, role, and optionally kind, name, namespace. */}}
{{- define "rook-ceph.binding" -}}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ if not .namespace }}Cluster{{ end }}RoleBinding
metadata:
  name: {{ .name | default .role }}
  {{- with .namespace }}
  namespace: {{ . }}{{ if eq . $.root.Release.Namespace }} # namespace:operator{{ end }}
  {{- end }}
  {{ include "castellan.labels" .root }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: {{ .kind | default "ClusterRole" }}, name: {{ .role }}}
subjects:
  - kind: ServiceAccount
    name: rook-ceph-system
    namespace: {{ .root.Release.Namespace }} # namespace:operator
{{- end }}

{{/* An environment value of Rook's ceph-csi-operator subchart. Takes (list root key). */}}
{{- define "rook-ceph.csiEnv" -}}
{{ get (first .).Values "ceph-csi-operator" | default dict | dig "controllerManager" "manager" "env" (last .) "" | default "" }}
{{- end }}

{{/* The operator's image. */}}
{{- define "rook-ceph.image" -}}
{{ include "castellan.image" (list .Values.image.repository (.Values.image.tag | default .Chart.AppVersion)) }}
{{- end }}

{{/* The namespaces in which the operator gets the RBAC for CSI drivers, as a JSON list. */}}
{{- define "rook-ceph.csiNamespaces" -}}
{{ include "castellan.existingNamespaces" (list . (include "rook-ceph.csiEnv" (list . "watchNamespace") | nospace | splitList "," | compact | uniq)) }}
{{- end }}

{{/* The other namespaces that the values name, separated by commas. */}}
{{- define "rook-ceph.namespaces" -}}
{{- $csi := include "rook-ceph.csiEnv" (list . "watchNamespace") | nospace | splitList "," -}}
{{ without (concat (.Values.watchNamespaces | default list) $csi) "" .Release.Namespace | uniq | join "," }}
{{- end }}

{{/* Maps the keys of "csi" that name images to the keys of the image set. */}}
{{- define "rook-ceph.csiImages" -}}
{cephcsi: plugin, registrar: registrar, provisioner: provisioner, snapshotter: snapshotter, attacher: attacher, resizer: resizer, csiAddons: addons}
{{- end }}

{{/*
A ConfigMap entry. Takes (list key value default). The operator's default becomes a comment, so
that applying deploy/operator.yaml does not reset what a user has configured.
*/}}
{{- define "rook-ceph.setting" -}}
{{- $value := index . 1 -}}
{{- if kindIs "invalid" $value }}{{ $value = "" -}}
{{- else if or (kindIs "map" $value) (kindIs "slice" $value) }}{{ $value = empty $value | ternary "" (toYaml $value) -}}
{{- end -}}
{{- if has (toString $value) (list "" (last .)) -}}
# {{ first . }}: {{ quote (last .) }}
{{- else -}}
{{ first . }}: {{ quote $value }}
{{- end -}}
{{- end }}

{{/* A ValidatingAdmissionPolicy's binding, then its beginning. The caller continues its spec. Takes (list root name), or (list root "Warn" name) to deny nothing. */}}
{{- define "rook-ceph.policy" -}}
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ last . }}
  {{ include "castellan.labels" (first .) }}
spec:
  policyName: {{ last . }}
  validationActions: [{{ if eq (len .) 3 }}{{ index . 1 }}{{ else }}Deny{{ end }}]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ last . }}
  {{ include "castellan.labels" (first .) }}
spec:
  failurePolicy: Fail
{{- end }}

{{/* CEL that matches the ServiceAccounts of all namespaces by the end of their user name. */}}
{{- define "rook-ceph.isAccount" -}}
request.userInfo.username.startsWith('system:serviceaccount:') && request.userInfo.username.endsWith('{{ . }}')
{{- end }}

{{/* The CSI images of the values, by the keys of an image set, as YAML. The pins of a migration take precedence. */}}
{{- define "rook-ceph.imageSet" -}}
{{- $images := dict }}
{{- range $value, $key := include "rook-ceph.csiImages" . | fromYaml }}
{{- $image := get $.Values.csi $value | default dict }}
{{- if and $image.repository $image.tag }}{{ $_ := set $images $key (include "castellan.image" (list $image.repository $image.tag)) }}{{ end }}
{{- end }}
{{- merge dict (.Values.migration.csiImages | default dict) $images | toYaml }}
{{- end }}
