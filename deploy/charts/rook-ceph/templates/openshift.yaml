{{- include "castellan.prepare" . -}}
{{- $ceph := append (include "castellan.serviceAccounts" . | fromYaml | keys) "rook-ceph-system" }}
{{- $ceph = append $ceph "objectstorage-provisioner" }}
{{ include "castellan.scc" (dict "root" . "name" "rook-ceph" "accounts" $ceph "hostNetwork" (or .Values.useOperatorHostNetwork .Values.enforceHostNetwork)) }}
{{- $csi := concat list .castellan.csiAccounts }}
{{- range $type := list "rbd" "cephfs" "nfs" "nvmeof" }}
{{- range list (print (include "rook-ceph.csiEnv" (list $ "csiServiceAccountPrefix")) $type) (printf "%s-%s-csi-ceph-com" $.Release.Namespace $type) }}
{{- $csi = concat $csi (list (print . "-ctrlplugin-sa") (print . "-nodeplugin-sa")) }}
{{- end }}
{{- end }}
{{ include "castellan.scc" (dict "root" . "name" "rook-ceph-csi" "accounts" (uniq $csi) "hostNetwork" true) }}
