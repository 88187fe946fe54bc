{{/* The checks of this chart; see _values.tpl. */}}
{{- define "rook-ceph.check" -}}
{{- $v := .Values }}

{{- /* A mirror of Rook's image may have any name, but it has Rook's tag. */}}
{{- $repository := $v.image.repository | default "" }}
{{- $rookTag := regexMatch `^(v?1\.(9|[12]\d)\.\d|master($|@))` ($v.image.tag | default "") }}
{{- $rookName := regexMatch `(^|/)rook/ceph($|[:@])` $repository }}
{{- $rookMirror := and (regexMatch `rook-ceph$` $repository) (not $v.image.tag) }}
{{- $ours := contains "castellan" (base $repository) }}
{{- $setImage := "set image.repository and image.tag to the Castellan image that you have pushed, as in https://github.com/castellan-storage/castellan/blob/main/docs/getting-started/install.md#build-and-push-the-image" }}
{{- if not $repository }}
{{- include "castellan.refuse" (list . (print "the chart has no default image, because none has been published: " $setImage)) }}
{{- else if or $rookName $rookMirror (and $rookTag (or (not $ours) (ne $v.image.tag "master"))) }}
{{- include "castellan.refuse" (list . (print "image names Rook's image or version, which this chart cannot run: " $setImage)) }}
{{- end }}

{{- if $v.monRunAsRoot }}
{{- include "castellan.warn" (list . "monRunAsRoot has no effect: mons always run as Ceph's user") }}
{{- end }}
{{- with and $v.currentNamespaceOnly (include "rook-ceph.namespaces" .) }}
{{- include "castellan.warn" (list $ (printf "currentNamespaceOnly is set, so the operator does not watch %s: unset it, and list the namespaces in watchNamespaces" .)) }}
{{- end }}
{{- $_ := include "rook-ceph.csiNamespaces" . }}
{{- $monitor := ($v.monitoring).serviceMonitor | default dict }}
{{- $noMetrics := or (eq (toString $v.operatorMetricsBindAddress) "0") (and $v.useOperatorHostNetwork (not $v.operatorMetricsBindAddress)) }}
{{- if not (hasKey $monitor "enabled") }}
{{- $scrape := and (not $noMetrics) (.Capabilities.APIVersions.Has "monitoring.coreos.com/v1/ServiceMonitor") }}
{{- if $scrape }}
{{- /* Helm would refuse to take over what the user has applied from deploy/monitoring/operator.yaml. */}}
{{- range list (lookup "monitoring.coreos.com/v1" "ServiceMonitor" .Release.Namespace "rook-ceph-operator") (lookup "v1" "ServiceAccount" .Release.Namespace "castellan-metrics-scraper") }}
{{- if and . (ne (dig "metadata" "annotations" "meta.helm.sh/release-name" "" .) $.Release.Name) }}{{ $scrape = false }}{{ end }}
{{- end }}
{{- end }}
{{- $_ := set $monitor "enabled" $scrape }}
{{- else if and $monitor.enabled $noMetrics }}
{{- $_ := unset $v.monitoring "serviceMonitor" }}
{{- include "castellan.warn" (list . "monitoring.serviceMonitor has no effect: the operator serves no metrics until operatorMetricsBindAddress is an address") }}
{{- end }}

{{- range $kind := list "ceph.rook.io/v1/CephCluster" "ceph.rook.io/v1/CephBlockPool" "ceph.rook.io/v1/CephFilesystem" "ceph.rook.io/v1/CephObjectStore" "csi.ceph.io/v1/Driver" }}
{{- range include "castellan.released" (list $ $kind) | fromJsonArray }}
{{- include "castellan.refuse" (list $ (printf "this upgrade would delete %s %s, which is part of release %s: if that is an umbrella chart, change its dependency instead" (base $kind) . $.Release.Name)) }}
{{- end }}
{{- end }}
{{- include "rook-ceph.checkRook" . }}
{{- include "rook-ceph.foldCSIWarnings" . }}

{{- /* Not kubeVersion in Chart.yaml, which "helm template" compares with Helm's own default. */}}
{{- if and (semverCompare "<1.32.0-0" .Capabilities.KubeVersion.Version) (include "castellan.online" .) }}
{{- $problem := printf "Kubernetes %s is not supported: upgrade to 1.32 or newer" .Capabilities.KubeVersion.Version }}
{{- if .castellan.replacesRook }}
{{- include "castellan.refuse" (list . (print $problem " first, which needs Rook 1.16 or newer")) }}
{{- else }}
{{- include "castellan.warn" (list . $problem) }}
{{- end }}
{{- end }}
{{- range $account := include "castellan.released" (list . "v1/ServiceAccount") | fromJsonArray }}
{{- if and (hasSuffix "plugin-sa" .) (not (has . $.castellan.csiAccounts)) }}
{{- range (lookup "apps/v1" "DaemonSet" $.Release.Namespace "").items }}
{{- if eq (toString .spec.template.spec.serviceAccountName) $account }}
{{- include "castellan.refuse" (list $ (printf "this upgrade would delete ServiceAccount %s, which DaemonSet %s needs: move it and its RBAC out of this release" $account .metadata.name)) }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
