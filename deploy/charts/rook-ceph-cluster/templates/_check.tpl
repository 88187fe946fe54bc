{{/* The checks of this chart; see _values.tpl. */}}
{{- define "rook-ceph-cluster.check" -}}
{{- $v := .Values }}
{{- $_ := set $v "operatorNamespace" ($v.operatorNamespace | default .Release.Namespace) }}

{{- if not (regexMatch `^(v?1\.\d\d(\.\d+)?)?$` ($v.rookDefaults | default "")) }}
{{- include "castellan.warn" (list . (printf "rookDefaults has no effect: %q is not a release such as v1.20" $v.rookDefaults)) }}
{{- $_ := unset $v "rookDefaults" }}
{{- end }}
{{- $ceph := include "rook-ceph-cluster.cephImage" . | fromYaml }}
{{- if and $ceph.default $v.rookDefaults (not (($v.cephClusterSpec).external).enable) }}
{{- include "castellan.refuse" (list . "rookDefaults needs cephImage.tag: set it to the version that the cluster runs, because Rook would roll out this chart's default, and Ceph cannot be downgraded") }}
{{- end }}
{{- include "rook-ceph-cluster.defaultStorage" . }}
{{- include "rook-ceph-cluster.defaultStores" . }}
{{- include "rook-ceph-cluster.defaultDashboard" . }}
{{- if and ($v.networkPolicy).enabled (not $v.networkPolicy.nodeCIDRs) }}
{{- include "castellan.refuse" (list . "networkPolicy.nodeCIDRs is empty, so the policy would cut off every mounted volume: list the address ranges of the nodes") }}
{{- end }}
{{- with ($v.monitoring).prometheusRuleOverrides }}
{{- $unknown := keys . }}
{{- range $.Files.Get "alerts.yaml" | fromYaml }}{{ range keys . }}{{ $unknown = without $unknown . }}{{ end }}{{ end }}
{{- range $unknown }}{{ include "castellan.warn" (list $ (printf "monitoring.prometheusRuleOverrides.%s has no effect: there is no such alert" .)) }}{{ end }}
{{- end }}
{{- $_ := include "rook-ceph-cluster.storageClasses" . }}

{{- /* A gateway that knows its names takes any other host name for that of a bucket. */}}
{{- range $i, $store := $v.cephObjectStores | default list }}
{{- $hosting := (.spec).hosting | default dict }}
{{- $known := append ($hosting.dnsNames | default list) ($hosting.advertiseEndpoint).dnsName | compact }}
{{- range $kind, $exposed := pick . "ingress" "route" }}
{{- $host := (($exposed).host).name | default "" | toString | trimPrefix "*." }}
{{- if and ($exposed).enabled $host $known (not (has $host $known)) }}
{{- include "castellan.warn" (list $ (printf "cephObjectStores[%d].%s.host.name is not in spec.hosting.dnsNames, so the gateways would take it for a bucket: add %s to that list" $i $kind $host)) }}
{{- end }}
{{- end }}
{{- end }}

{{- $seen := dict }}
{{- range $list := list "cephBlockPools" "cephECBlockPools" "cephFileSystems" "cephObjectStores" "cephObjectRealms" "cephObjectZoneGroups" "cephObjectZones" "cephObjectStoreUsers" }}
{{- range $i, $entry := get $v $list | default list }}
{{- $key := printf "%s[%d]" $list $i }}
{{- if not .name }}
{{- include "castellan.refuse" (list $ (printf "%s has no name, so the resource that it stands for would be deleted: give the whole entry, because Helm does not merge it with the default" $key)) }}
{{- end }}
{{- $names := dict (print $key ".name") (print (replace "EC" "" $list) "/" .name) }}
{{- if (.storageClass).enabled }}{{ $_ := set $names (print $key ".storageClass.name") (print "class/" (.storageClass.name | default .name)) }}{{ end }}
{{- range $field, $name := $names }}
{{- with get $seen $name }}{{ include "castellan.warn" (list $ (printf "%s repeats %s (%s): only one of the two can exist" $field . (base $name))) }}{{ end }}
{{- $_ := set $seen $name $field }}
{{- end }}
{{- end }}
{{- end }}

{{- $cluster := include "rook-ceph-cluster.name" . }}
{{- $installed := include "castellan.installed" (list . "ceph.rook.io/v1/CephCluster") | fromJson }}
{{- range keys $installed | sortAlpha }}
{{- if not (hasKey $installed $cluster) }}
{{- include "castellan.refuse" (list $ (printf "this upgrade would replace CephCluster %s: set clusterName to that name" .)) }}
{{- end }}
{{- /* A switch from another chart that drops a resource has lost values, such as a parent chart's. */}}
{{- if not (lookup "ceph.rook.io/v1" "CephCluster" $.Release.Namespace . | dig "metadata" "labels" "castellan.ceph.io/chart" "") }}
{{- range $v.cephECBlockPools }}{{ $_ := set $seen (printf "cephBlockPools/%s-metadata" .name) "" }}{{ end }}
{{- range $v.cephFileSystems }}{{ $_ := set $seen (printf "cephFileSystemSubVolumeGroups/%s-csi" .name) "" }}{{ end }}
{{- range $kind := list "CephBlockPool" "CephBlockPoolRadosNamespace" "CephFilesystem" "CephFilesystemSubVolumeGroup" "CephObjectStore" "CephObjectRealm" "CephObjectZoneGroup" "CephObjectZone" "CephObjectStoreUser" }}
{{- range include "castellan.released" (list $ (print "ceph.rook.io/v1/" $kind)) | fromJsonArray }}
{{- if not (hasKey $seen (printf "%ss/%s" (untitle $kind | replace "Filesystem" "FileSystem") .)) }}
{{- include "castellan.refuse" (list $ (printf "this upgrade would delete %s %s: switch charts with all your values, or annotate it with helm.sh/resource-policy=keep" $kind .)) }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
