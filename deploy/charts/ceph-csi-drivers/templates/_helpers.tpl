{{/* Labels of everything that the chart creates. */}}
{{- define "ceph-csi-drivers.labels" -}}
app.kubernetes.io/name: {{ .Chart.Name }}
app.kubernetes.io/instance: {{ .Release.Name | trunc 63 | trimSuffix "-" }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version | replace "+" "_" | trunc 63 | trimSuffix "-" }}
{{- end }}

{{/* The chart's labels and those of the user. Takes list of root and the user's map. */}}
{{- define "ceph-csi-drivers.allLabels" -}}
{{- merge (include "ceph-csi-drivers.labels" (index . 0) | fromYaml) (index . 1 | default dict) | toYaml }}
{{- end }}

{{/* The name prefix derived from a driver name. */}}
{{- define "ceph-csi-drivers.base" -}}
{{ lower . | replace "." "-" }}
{{- end }}

{{/*
Removes empty strings, lists and maps in place: ceph-csi-operator's values use them for "unset".
It does not descend into maps whose entries may be empty.
*/}}
{{- define "ceph-csi-drivers.dropEmpty" -}}
{{- range $key, $value := . -}}
{{- if and (kindIs "map" $value) (not (regexMatch "^(labels|annotations|affinity|.*MountOptions)$" $key)) -}}
{{- include "ceph-csi-drivers.dropEmpty" $value -}}
{{- end -}}
{{- /* The presence of a ClientProfile's sections matters. */ -}}
{{- $section := and (kindIs "map" $value) (has $key (list "rbd" "cephFs" "nfs" "nvmeof")) -}}
{{- if and (empty $value) (not $section) (has (kindOf $value) (list "invalid" "string" "slice" "map")) }}{{ $_ := unset $ $key }}{{ end -}}
{{- end -}}
{{- end }}

{{/* Converts values to a Driver's spec, as YAML. */}}
{{- define "ceph-csi-drivers.spec" -}}
{{- $spec := deepCopy (. | default dict) -}}
{{- with ($spec.log).rotation -}}
{{- $_ := set $spec.log "rotation" (eq (toString .enabled) "false" | ternary dict (omit . "enabled")) -}}
{{- end -}}
{{- include "ceph-csi-drivers.dropEmpty" $spec -}}
{{- with ($spec.encryption).configMapRef }}{{ $_ := set $spec "encryption" (dict "configMapName" .) }}{{ end -}}
{{- toYaml $spec -}}
{{- end }}

{{/*
The enabled drivers in a fixed order, as a YAML list of
{type, name, base, controllerAccount, nodeAccount, controllerOurs, nodeOurs,
snapshots, metadata, encryption, spec, labels, annotations}.
*/}}
{{- define "ceph-csi-drivers.list" -}}
{{- $root := . -}}
{{- $defaults := include "ceph-csi-drivers.spec" .Values.operatorConfig.driverSpecDefaults | fromYaml -}}
{{- if not .Values.operatorConfig.create }}{{ $defaults = dict }}{{ end -}}
{{- $list := list -}}
{{- range $type := list "rbd" "cephfs" "nfs" "nvmeof" -}}
{{- $d := get $root.Values.drivers $type | default dict -}}
{{- $name := $d.name | default (print $type ".csi.ceph.com") -}}
{{- $live := dict -}}
{{- if $root.Capabilities.APIVersions.Has "csi.ceph.io/v1/Driver" -}}
{{- $live = lookup "csi.ceph.io/v1" "Driver" $root.Release.Namespace $name -}}
{{- end -}}
{{- $enabled := $d.enabled -}}
{{- /* ceph-csi-operator's chart enables every driver by default, so its users only configure those that they need. */ -}}
{{- if and (kindIs "invalid" $enabled) $d -}}
{{- $configured := values $d | compact -}}
{{- $enabled = or $configured (eq (dig "metadata" "annotations" "meta.helm.sh/release-name" "" $live) $root.Release.Name) -}}
{{- end -}}
{{- if $enabled -}}
{{- if not (regexMatch (printf "^(.+\\.)?%s\\.csi\\.ceph\\.com$" $type) $name) -}}
{{- include "castellan.warn" (list $root (printf "drivers.%s.name does not end in %s.csi.ceph.com, so the operator does not run %s as a driver of that type" $type $type $name)) -}}
{{- end -}}
{{- $base := include "ceph-csi-drivers.base" $name -}}
{{- $spec := omit (deepCopy $d) "enabled" "name" "labels" "annotations" -}}
{{- /* A Driver's log section replaces the default one as a whole. */ -}}
{{- with $spec.log }}{{ $_ := set $spec "log" (mergeOverwrite (deepCopy (($root.Values.operatorConfig.driverSpecDefaults).log | default dict)) .) }}{{ end -}}
{{- $spec = include "ceph-csi-drivers.spec" $spec | fromYaml -}}
{{- if and (eq $type "nvmeof") (not $spec.snapshotPolicy) }}{{ $_ := set $spec "snapshotPolicy" "none" }}{{ end -}}
{{- /* With another policy, the kubelet would start or cease to change the group and mode of users' files. */ -}}
{{- if not (or $spec.fsGroupPolicy $defaults.fsGroupPolicy) -}}
{{- with ($live.spec).fsGroupPolicy }}{{ $_ := set $spec "fsGroupPolicy" . }}{{ end -}}
{{- end -}}
{{- $controller := $spec.controllerPlugin | default dict -}}
{{- $node := $spec.nodePlugin | default dict -}}
{{- $controllerAccount := $controller.serviceAccountName | default (printf "%s-ctrlplugin-sa" $base) -}}
{{- $nodeAccount := $node.serviceAccountName | default (printf "%s-nodeplugin-sa" $base) -}}
{{- $_ := set $spec "controllerPlugin" (merge (dict "serviceAccountName" $controllerAccount) $controller) -}}
{{- $_ := set $spec "nodePlugin" (merge (dict "serviceAccountName" $nodeAccount) $node) -}}
{{- $volumes := $controller.volumes | default (get ($defaults.controllerPlugin | default dict) "volumes") | default list -}}
{{- $metadata := false -}}
{{- range $volumes }}{{ if eq (get (.volume | default dict) "name" | default "") "tls-key" }}{{ $metadata = true }}{{ end }}{{ end -}}
{{- $list = append $list (dict
  "type" $type "name" $name "base" $base "spec" $spec
  "labels" ($d.labels | default dict) "annotations" ($d.annotations | default dict)
  "controllerAccount" $controllerAccount "controllerOurs" (not $controller.serviceAccountName)
  "nodeAccount" $nodeAccount "nodeOurs" (not $node.serviceAccountName)
  "snapshots" (ne ($spec.snapshotPolicy | default $defaults.snapshotPolicy | default "volumeSnapshot") "none")
  "metadata" (and $metadata (eq $type "rbd"))
  "encryption" (not (not (or $spec.encryption $defaults.encryption)))
) -}}
{{- end -}}
{{- end -}}
{{- $list | toYaml -}}
{{- end }}

{{/* The namespaces whose Secrets drivers may read, sorted, as a YAML list. */}}
{{- define "ceph-csi-drivers.secretNamespaces" -}}
{{- $root := . -}}
{{- $found := dict .Release.Namespace true -}}
{{- if .Values.rbac.discoverSecretNamespaces -}}
{{- range .Values.clientProfiles -}}
{{- $spec := .spec | default . -}}
{{- range $part := list "rbd" "cephFs" "nvmeof" -}}
{{- range $ref := get (get $spec $part | default dict) "cephCsiSecrets" | default dict | values -}}
{{- with ($ref).namespace }}{{ $_ := set $found . true }}{{ end -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- $names := list -}}
{{- range include "ceph-csi-drivers.list" . | fromYamlArray }}{{ $names = append $names .name }}{{ end -}}
{{- range (lookup "storage.k8s.io/v1" "StorageClass" "" "").items -}}
{{- if has .provisioner $names -}}
{{- range $key, $value := .parameters | default dict -}}
{{- if and (hasSuffix "-secret-namespace" $key) (not (contains "$" $value)) }}{{ $_ := set $found $value true }}{{ end -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- include "castellan.existingNamespaces" (list . (keys $found)) | fromJsonArray | concat (.Values.rbac.secretNamespaces | default list) | uniq | sortAlpha | toYaml -}}
{{- end }}

{{/* The ServiceAccounts that read Secrets, as YAML: {controllers, nodes}. */}}
{{- define "ceph-csi-drivers.accounts" -}}
{{- $controllers := list -}}
{{- $nodes := list -}}
{{- if .Values.rbac.create -}}
{{- range include "ceph-csi-drivers.list" . | fromYamlArray -}}
{{- $controllers = append $controllers .controllerAccount -}}
{{- if ne .type "nfs" }}{{ $nodes = append $nodes .nodeAccount }}{{ end -}}
{{- end -}}
{{- end -}}
{{- dict "controllers" (uniq $controllers) "nodes" (uniq $nodes) | toYaml -}}
{{- end }}

{{/* An object of csi.ceph.io from an entry of a list. Takes list of root, kind, entry. */}}
{{- define "ceph-csi-drivers.object" -}}
{{- $root := index . 0 -}}
{{- $kind := index . 1 -}}
{{- $e := index . 2 -}}
apiVersion: csi.ceph.io/v1
kind: {{ $kind }}
metadata:
  name: {{ quote $e.name }}
  namespace: {{ $root.Release.Namespace }}
  labels:
    {{- include "ceph-csi-drivers.allLabels" (list $root $e.labels) | nindent 4 }}
  {{- with $e.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
{{- $spec := deepCopy ($e.spec | default (omit $e "name" "labels" "annotations" "spec")) }}
{{- include "ceph-csi-drivers.dropEmpty" $spec }}
{{- with $spec.cephConnection }}{{ $_ := set $spec "cephConnectionRef" . }}{{ end }}
{{- with $spec.crushLocationLabels }}{{ $_ := set $spec "readAffinity" (dict "crushLocationLabels" .) }}{{ end }}
spec:
  {{- omit $spec "cephConnection" "crushLocationLabels" | toYaml | nindent 2 }}
{{- end }}
