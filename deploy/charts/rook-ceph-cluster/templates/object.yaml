{{- include "castellan.prepare" . -}}
{{- range $store := .Values.cephObjectStores }}
{{- include "rook-ceph-cluster.markDefaults" (list $ .) }}
{{ include "rook-ceph-cluster.resource" (list $ "CephObjectStore" .) }}
{{- range $kind, $values := pick . "ingress" "route" }}
{{- if .enabled }}
{{- $port := coalesce .port (($store.spec).gateway).securePort (($store.spec).gateway).port 80 }}
{{ include (print "rook-ceph-cluster." $kind) (dict "root" $ "name" $store.name "values" .
  "service" (print "rook-ceph-rgw-" $store.name) "port" (dict "number" $port)) }}
{{- end }}
{{- end }}
{{- end }}

{{- range $kind := list "CephObjectRealm" "CephObjectZoneGroup" "CephObjectZone" "CephObjectStoreUser" }}
{{- range get $.Values (print (untitle $kind) "s") | default list }}
{{ include "rook-ceph-cluster.resource" (list $ $kind .) }}
{{- end }}
{{- end }}
