{{- include "castellan.requireKind" (list . "csi.ceph.io/v1/Driver" "install the chart rook-ceph first") }}
{{- range include "ceph-csi-drivers.list" . | fromYamlArray }}
---
{{ include "ceph-csi-drivers.object" (list $ "Driver" .) }}
{{- end }}
