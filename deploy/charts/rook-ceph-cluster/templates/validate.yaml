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
