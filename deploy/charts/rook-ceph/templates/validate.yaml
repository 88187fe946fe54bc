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
