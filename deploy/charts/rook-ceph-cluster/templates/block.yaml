{{- range $i, $pool := .Values.cephBlockPools }}
{{ include "rook-ceph-cluster.resource" (list $ "CephBlockPool" .) }}
{{ include "rook-ceph-cluster.storageClass" (dict "root" $ "key" (printf "cephBlockPools[%d]" $i) "values" .storageClass "type" "rbd"
  "parameters" (dict "clusterID" $.Release.Namespace "pool" .name)) }}
{{- end }}

{{- range $i, $pool := .Values.cephECBlockPools }}
{{- $metadataPool := print .name "-metadata" }}
{{ include "rook-ceph-cluster.resource" (list $ "CephBlockPool" (dict "name" .name "spec" .spec.dataPool)) }}
{{ include "rook-ceph-cluster.resource" (list $ "CephBlockPool" (dict "name" $metadataPool "spec" .spec.metadataPool)) }}
{{- $parameters := dict "clusterID" $.Release.Namespace "pool" $metadataPool "dataPool" .name "imageFormat" "2" "imageFeatures" "layering" "csi.storage.k8s.io/fstype" "ext4" }}
{{- range $operation, $user := dict "provisioner" "provisioner" "controller-expand" "provisioner" "controller-publish" "provisioner" "node-stage" "node" }}
{{- $_ := set $parameters (printf "csi.storage.k8s.io/%s-secret-name" $operation) (print "rook-csi-rbd-" $user) }}
{{- $_ := set $parameters (printf "csi.storage.k8s.io/%s-secret-namespace" $operation) $.Release.Namespace }}
{{- end }}
{{- include "rook-ceph-cluster.addParameters" (list $ $parameters .parameters) }}
{{- with .storageClass }}
{{ include "rook-ceph-cluster.storageClass" (dict "root" $ "key" (printf "cephECBlockPools[%d]" $i) "type" "rbd" "parameters" $parameters "lenient" true
  "values" (mergeOverwrite (dict "enabled" true "useRookDefaults" true) .)) }}
{{- end }}
{{- end }}
