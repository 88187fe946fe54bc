{{- range $i, $store := .Values.cephObjectStores }}
{{- $key := printf "cephObjectStores[%d]" $i }}
{{ include "rook-ceph-cluster.resource" (list $ "CephObjectStore" .) }}
{{ include "rook-ceph-cluster.storageClass" (dict "root" $ "key" $key "values" .storageClass "type" "bucket"
  "parameters" (dict "objectStoreName" .name "objectStoreNamespace" $.Release.Namespace)) }}
{{- range $kind, $values := pick . "ingress" "route" }}
{{- if .enabled }}
{{- $port := coalesce .port ($store.spec.gateway).securePort ($store.spec.gateway).port | required (printf "%s.%s.port is required" $key $kind) }}
{{ include (print "rook-ceph-cluster." $kind) (dict "root" $ "key" (print $key "." $kind) "name" $store.name "values" .
  "service" (print "rook-ceph-rgw-" $store.name) "port" (dict "number" $port)) }}
{{- end }}
{{- end }}
{{- end }}

{{- range $kind := list "CephObjectRealm" "CephObjectZoneGroup" "CephObjectZone" "CephObjectStoreUser" }}
{{- range get $.Values (print (untitle $kind) "s") | default list }}
{{ include "rook-ceph-cluster.resource" (list $ $kind .) }}
{{- end }}
{{- end }}
