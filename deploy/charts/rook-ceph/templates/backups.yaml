{{- include "castellan.prepare" . -}}
{{- if and .Values.rbacEnable .Values.enableFullBackups -}}
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: castellan-backups
  {{ include "castellan.labels" . }}
rules:
  - apiGroups: [snapshot.storage.k8s.io]
    resources: [volumesnapshotclasses, volumesnapshotcontents, volumesnapshots]
    verbs: [list]
{{ include "rook-ceph.binding" (dict "root" . "role" "castellan-backups") }}
{{- end }}
