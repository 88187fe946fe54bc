{{- /* Checks that values.schema.json cannot express, or for which it cannot give a remedy. */}}
{{- $v := .Values }}
{{- if regexMatch "(^|/)rook/ceph$" (toString $v.image.repository) }}
{{- fail (printf "image.repository %q is Rook's image: remove image.repository and image.tag, or set them to a Castellan image" $v.image.repository) }}
{{- end }}
{{- if regexMatch "^v1\\.[12][0-9]\\." (toString $v.image.tag) }}
{{- fail (printf "image.tag %q is a Rook version: remove it, or set it to a Castellan version" $v.image.tag) }}
{{- end }}
{{- if and $v.currentNamespaceOnly (include "rook-ceph.namespaces" .) }}
{{- fail (printf "currentNamespaceOnly conflicts with watching %s: unset it, or watchNamespaces and ceph-csi-operator.controllerManager.manager.env.watchNamespace" (include "rook-ceph.namespaces" .)) }}
{{- end }}
{{- if not $v.crds.enabled }}
{{- include "castellan.requireKind" (list . "ceph.rook.io/v1/CephCluster" "apply deploy/crds first, or set crds.enabled") }}
{{- end }}
{{- if and $v.csi.installCsiOperator (not $v.crds.csi) }}
{{- include "castellan.requireKind" (list . "csi.ceph.io/v1/ClientProfileReplication" "apply deploy/crds first, or set crds.csi") }}
{{- end }}

{{- range $kind := list "ceph.rook.io/v1/CephCluster" "ceph.rook.io/v1/CephBlockPool" "ceph.rook.io/v1/CephFilesystem" "ceph.rook.io/v1/CephObjectStore" "csi.ceph.io/v1/Driver" }}
{{- range include "castellan.released" (list $ $kind) | fromJsonArray }}
{{- fail (printf "this upgrade would delete %s %s, which is part of release %s. If that is an umbrella chart, change its dependency instead" (base $kind) . $.Release.Name) }}
{{- end }}
{{- end }}
{{- range include "castellan.released" (list . "v1/ServiceAccount") | fromJsonArray }}
{{- $account := . }}
{{- if hasSuffix "plugin-sa" . }}
{{- range (lookup "apps/v1" "DaemonSet" $.Release.Namespace "").items }}
{{- if eq (toString .spec.template.spec.serviceAccountName) $account }}
{{- fail (printf "this upgrade would delete ServiceAccount %s, which DaemonSet %s uses: upgrade to Rook 1.20 and the chart ceph-csi-drivers first" $account .metadata.name) }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}

{{- $images := include "rook-ceph.csiImages" . | fromYaml }}
{{- $keys := list }}
{{- range $key, $value := omit $v.csi "installCsiOperator" "serviceMonitor" }}
{{- if hasKey $images $key }}
{{- range omit ($value | default dict) "repository" "tag" | keys }}{{ $keys = append $keys (print $key "." .) }}{{ end }}
{{- else if not (kindIs "invalid" $value) }}
{{- $keys = append $keys $key }}
{{- end }}
{{- end }}
{{- $moved := .Files.Get "moved-values.yaml" | fromYaml }}
{{- $problems := list }}
{{- range $key := sortAlpha $keys }}
{{- $problem := "is not a known value" }}
{{- range $format, $table := $moved }}
{{- range $pattern, $target := $table }}
{{- if regexMatch (printf "^(%s)$" $pattern) $key }}{{ $problem = printf $format $target }}{{ end }}
{{- end }}
{{- end }}
{{- $problems = append $problems (printf "csi.%s %s" $key $problem) }}
{{- end }}
{{- with $problems }}{{ fail (join "\n" .) }}{{ end }}
