{{- define "rook-ceph-cluster.name" -}}
{{ .Values.clusterName | default .Release.Namespace }}
{{- end }}

{{/* The existing CephCluster's spec as YAML. Empty if there is none or Helm cannot read it. */}}
{{- define "rook-ceph-cluster.liveSpec" -}}
{{- if .Capabilities.APIVersions.Has "ceph.rook.io/v1/CephCluster" -}}
{{- with lookup "ceph.rook.io/v1" "CephCluster" .Release.Namespace (include "rook-ceph-cluster.name" .) -}}
{{- /* The operator does not roll out an image that is only a default. */ -}}
{{- if and ((.status).version).image (eq (dig "annotations" "castellan.ceph.io/default-image" "" .metadata) (toString (.spec.cephVersion).image)) -}}
{{- $_ := set .spec.cephVersion "image" .status.version.image -}}
{{- end -}}
{{ toYaml .spec }}
{{- end -}}
{{- end -}}
{{- end }}

{{/*
The Ceph image, as YAML: {image, repository, tag, default}. "default" is true if neither the values
nor the existing cluster chose the version.
*/}}
{{- define "rook-ceph-cluster.cephImage" -}}
{{- $defaultRepository := "quay.io/ceph/ceph" -}}
{{- $repository := (.Values.cephImage).repository | default $defaultRepository -}}
{{- $tag := (.Values.cephImage).tag | default (regexFind ":[^/]*$" $repository) -}}
{{- $image := include "castellan.image" (list $repository ($tag | default "v20.2.5")) -}}
{{- $old := ((.Values.cephClusterSpec).cephVersion).image -}}
{{- $live := ((include "rook-ceph-cluster.liveSpec" . | fromYaml).cephVersion).image -}}
{{- $suffix := "[:@][^/]*$" -}}
{{- if $old -}}
{{- if and $tag (ne $old $image) -}}
{{- include "castellan.warn" (list . (printf "cephImage.tag has no effect: cephClusterSpec.cephVersion.image selects %s, so remove one of them" $old)) -}}
{{- end -}}
{{- $image = $old -}}
{{- else if and $live (not $tag) -}}
{{- $image = eq $repository $defaultRepository | ternary $live (print $repository (regexFind $suffix $live)) -}}
{{- end -}}
image: {{ quote $image }}
repository: {{ regexReplaceAll $suffix $image "" | quote }}
tag: {{ regexFind $suffix $image | trimAll ":@" | default "latest" | quote }}
default: {{ not (or $old $tag $live) }}
{{- end }}

{{/* "true" if rookDefaults is set and meets a version constraint. Takes (list root constraint). */}}
{{- define "rook-ceph-cluster.fromRook" -}}
{{- with (first .).Values.rookDefaults }}{{ if semverCompare (last $) . }}true{{ end }}{{ end -}}
{{- end }}

{{/*
"true" if the cluster has Rook's defaults, because it was created with them or without this chart. A cluster keeps its
defaults for life. An annotation marks the other clusters, and the operator's policy castellan-chart-defaults refuses to
add it later, which also protects a cluster that Helm cannot see.
*/}}
{{- define "rook-ceph-cluster.hasRookDefaults" -}}
{{- $kept := .Values.rookDefaults -}}
{{- if .Capabilities.APIVersions.Has "ceph.rook.io/v1/CephCluster" -}}
{{- with lookup "ceph.rook.io/v1" "CephCluster" .Release.Namespace (include "rook-ceph-cluster.name" .) -}}
{{- $kept = not (dig "annotations" "castellan.ceph.io/chart-defaults" "" .metadata) -}}
{{- end -}}
{{- end -}}
{{- if $kept }}true{{ end -}}
{{- end }}

{{/* A resource of ceph.rook.io. Takes (list root kind {name, spec, labels, annotations}). */}}
{{- define "rook-ceph-cluster.resource" -}}
{{- $entry := last . -}}
---
apiVersion: ceph.rook.io/v1
kind: {{ index . 1 }}
metadata:
  name: {{ quote $entry.name }}
  namespace: {{ quote (first .).Release.Namespace }}
  {{- include "castellan.nonEmpty" (pick $entry "labels" "annotations") | nindent 2 }}
spec: {{- $entry.spec | default dict | toYaml | nindent 2 }}
{{- end }}

{{/* Exposes a Service. Takes a dict: root, name, values, service, port ({name} or {number}). */}}
{{- define "rook-ceph-cluster.ingress" -}}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: {{ quote .name }}
  namespace: {{ quote .root.Release.Namespace }}
  {{- include "castellan.nonEmpty" (pick .values "labels" "annotations") | nindent 2 }}
spec:
  {{- include "castellan.nonEmpty" (pick .values "ingressClassName" "tls") | nindent 2 }}
  rules:
    - http:
        paths:
          - path: {{ (.values.host).path | default "/" | quote }}
            pathType: {{ (.values.host).pathType | default "Prefix" }}
            backend:
              service: {name: {{ .service }}, port: {{ toJson .port }}}
      {{- with (.values.host).name }}
      host: {{ quote . }}
      {{- end }}
{{- end }}

{{/* Like the Ingress above; the port must have a number. */}}
{{- define "rook-ceph-cluster.route" -}}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata:
  name: {{ quote .name }}
  namespace: {{ quote .root.Release.Namespace }}
  {{- include "castellan.nonEmpty" (pick .values "labels" "annotations") | nindent 2 }}
spec:
  {{- include "castellan.nonEmpty" (pick .values "parentRefs") | nindent 2 }}
  {{- with (.values.host).name }}
  hostnames: [{{ quote . }}]
  {{- end }}
  rules:
    - matches:
        - path:
            type: {{ (.values.host).pathType | default "PathPrefix" }}
            value: {{ (.values.host).path | default "/" | quote }}
      backendRefs:
        - {name: {{ .service }}, port: {{ .port.number }}}
{{- end }}
