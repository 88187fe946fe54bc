{{- range $i, $fs := .Values.cephFileSystems }}
{{ include "rook-ceph-cluster.resource" (list $ "CephFilesystem" .) }}
{{ include "rook-ceph-cluster.resource" (list $ "CephFilesystemSubVolumeGroup" (dict "name" (print .name "-csi")
  "spec" (dict "name" "csi" "filesystemName" .name "pinning" (dict "distributed" 1)))) }}
{{- $pool := (.storageClass).pool | default "data0" }}
{{- $fullName := printf "%s-%s" .name $pool }}
{{- range .spec.dataPools }}
{{- if and $fs.spec.preservePoolNames (eq (toString .name) $pool) }}{{ $fullName = $pool }}{{ end }}
{{- end }}
{{ include "rook-ceph-cluster.storageClass" (dict "root" $ "key" (printf "cephFileSystems[%d]" $i) "values" .storageClass "type" "cephfs"
  "parameters" (dict "clusterID" $.Release.Namespace "fsName" .name "pool" $fullName)) }}
{{- end }}
