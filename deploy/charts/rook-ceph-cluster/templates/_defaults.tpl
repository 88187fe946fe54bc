{{/* The defaults that depend on rook-ceph-cluster.hasRookDefaults. These templates complete .Values in place. */}}

{{/* Resolves "auto" in cephClusterSpec.storage, and refuses values that leave the choice of disks open. */}}
{{- define "rook-ceph-cluster.defaultStorage" -}}
{{- $given := (.castellan.given.cephClusterSpec).storage -}}
{{- $storage := (.Values.cephClusterSpec).storage -}}
{{- if and (kindIs "map" $given) (kindIs "map" $storage) -}}
{{- $autoNodes := eq (toString $given.useAllNodes) "auto" -}}
{{- $autoDevices := eq (toString $given.useAllDevices) "auto" -}}

{{- if include "rook-ceph-cluster.hasRookDefaults" . -}}
{{- if $autoNodes }}{{ $_ := set $storage "useAllNodes" true }}{{ end -}}
{{- if $autoDevices }}{{ $_ := set $storage "useAllDevices" true }}{{ end -}}
{{- else -}}
{{- $selects := false -}}
{{- range append ($storage.nodes | default list) $storage -}}
{{- $selects = or $selects .useAllDevices .devices .deviceFilter .devicePathFilter -}}
{{- end -}}
{{- if and $autoNodes $selects (not (hasKey $storage "nodes")) }}{{ $_ := set $storage "useAllNodes" true }}{{ end -}}
{{- if and $autoDevices (not $selects) (not $storage.storageClassDeviceSets) (not (.Values.cephClusterSpec.external).enable) -}}
{{- include "castellan.refuse" (list . "cephClusterSpec.storage selects no disk: list the disks to format in nodes[].devices, or set deviceFilter, storageClassDeviceSets or useAllDevices. For a cluster that exists already, add \"rookDefaults: v1.20\" instead, or the release of Rook that it came from") -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- end }}

{{/*
Gives a layout to each object store's data pool that has none, and gateways to the default store. With one coding chunk, Ceph
writes without redundancy while a node is drained. A pool's layout cannot be changed, so Rook's default store keeps Rook's.
*/}}
{{- define "rook-ceph-cluster.defaultStores" -}}
{{- $hasRookDefaults := include "rook-ceph-cluster.hasRookDefaults" . -}}
{{- range .Values.cephObjectStores -}}
{{- $pool := (.spec).dataPool -}}
{{- $ownsPools := and ((.spec).metadataPool).replicated (not (.spec).sharedPools) (kindIs "map" $pool) -}}
{{- if or (not $ownsPools) $pool.replicated $pool.erasureCoded -}}
{{- else if not $hasRookDefaults -}}
{{- $_ := set $pool "replicated" (dict "size" 3) -}}
{{- else if and (eq .name "ceph-objectstore") (or $pool.failureDomain (empty $pool)) -}}
{{- $_ := set $pool "erasureCoded" (dict "dataChunks" 2 "codingChunks" 1) -}}
{{- end -}}

{{- if and $ownsPools (eq .name "ceph-objectstore") .spec.gateway (not (hasKey .spec.gateway "instances")) -}}
{{- $_ := set .spec.gateway "instances" (empty $hasRookDefaults | ternary 2 1) -}}
{{- end -}}
{{- end -}}
{{- end }}

{{/* Sets dashboard.ssl if the values have removed it, because the dashboard's Ingress or route must name the right port. */}}
{{- define "rook-ceph-cluster.defaultDashboard" -}}
{{- $dashboard := (.Values.cephClusterSpec).dashboard | default dict -}}
{{- if and $dashboard.enabled (not (hasKey $dashboard "ssl")) -}}
{{- $_ := set $dashboard "ssl" (not (include "rook-ceph-cluster.hasRookDefaults" .)) -}}
{{- end -}}
{{- end }}

{{/* Annotates an entry that depends on Castellan's defaults, for the policy castellan-chart-defaults. Takes (list root entry). */}}
{{- define "rook-ceph-cluster.markDefaults" -}}
{{- if not (include "rook-ceph-cluster.hasRookDefaults" (first .)) -}}
{{- $_ := set (last .) "annotations" (set ((last .).annotations | default dict) "castellan.ceph.io/chart-defaults" "castellan") -}}
{{- end -}}
{{- end }}
