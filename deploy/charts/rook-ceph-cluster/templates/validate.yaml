{{- include "castellan.requireKind" (list . "ceph.rook.io/v1/CephCluster" "install the chart rook-ceph first") }}
{{- $_ := required "operatorNamespace must not be empty" .Values.operatorNamespace }}

{{- /* Helm would install one of two objects with the same name and then fail, or merge them. */}}
{{- $seen := dict }}
{{- range $list := list "cephBlockPools" "cephECBlockPools" "cephFileSystems" "cephObjectStores" "cephObjectRealms" "cephObjectZoneGroups" "cephObjectZones" "cephObjectStoreUsers" }}
{{- range $i, $entry := get $.Values $list | default list }}
{{- $key := printf "%s[%d]" $list $i }}
{{- $names := dict (print $key ".name") (print (replace "EC" "" $list) "/" .name) }}
{{- if (.storageClass).enabled }}{{ $_ := set $names (print $key ".storageClass.name") (print "class/" .storageClass.name) }}{{ end }}
{{- range $field, $name := $names }}
{{- with get $seen $name }}{{ fail (printf "%s repeats %s (%s)" $field . (base $name)) }}{{ end }}
{{- $_ := set $seen $name $field }}
{{- end }}
{{- end }}
{{- end }}

{{- $cluster := include "rook-ceph-cluster.name" . }}
{{- range include "castellan.released" (list . "ceph.rook.io/v1/CephCluster") | fromJsonArray }}
{{- if ne . $cluster }}
{{- fail (printf "this upgrade would delete CephCluster %s: set clusterName to that name" .) }}
{{- end }}
{{- /* A switch from another chart that drops a resource has lost values, such as a parent chart's. */}}
{{- if not (lookup "ceph.rook.io/v1" "CephCluster" $.Release.Namespace . | dig "metadata" "labels" "castellan.ceph.io/chart" "") }}
{{- range $.Values.cephECBlockPools }}{{ $_ := set $seen (printf "cephBlockPools/%s-metadata" .name) "" }}{{ end }}
{{- range $.Values.cephFileSystems }}{{ $_ := set $seen (printf "cephFileSystemSubVolumeGroups/%s-csi" .name) "" }}{{ end }}
{{- range $kind := list "CephBlockPool" "CephBlockPoolRadosNamespace" "CephFilesystem" "CephFilesystemSubVolumeGroup" "CephObjectStore" "CephObjectRealm" "CephObjectZoneGroup" "CephObjectZone" "CephObjectStoreUser" }}
{{- range include "castellan.released" (list $ (print "ceph.rook.io/v1/" $kind)) | fromJsonArray }}
{{- if not (hasKey $seen (printf "%ss/%s" (untitle $kind | replace "Filesystem" "FileSystem") .)) }}
{{- fail (printf "this upgrade would delete %s %s: switch charts with all your values, or annotate it with helm.sh/resource-policy=keep" $kind .) }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
