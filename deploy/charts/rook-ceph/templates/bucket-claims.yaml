{{- include "castellan.prepare" . -}}
{{- if and .Values.rbacEnable .Values.enableBucketClaims -}}
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: rook-ceph-object-bucket
  {{ include "castellan.labels" . }}
rules:
  - apiGroups: [objectbucket.io]
    resources: [objectbucketclaims]
    verbs: [get, list, watch, patch]
  - apiGroups: [objectbucket.io]
    resources: [objectbuckets]
    verbs: [get, list, watch, create, patch, delete]
  - apiGroups: [objectbucket.io]
    resources: [objectbucketclaims/status, objectbuckets/status]
    verbs: [patch]
  - apiGroups: [objectbucket.io]
    resources: [objectbucketclaims/finalizers]
    verbs: [update]
  - apiGroups: [ceph.rook.io]
    resources: [cephbucketnotifications, cephbuckettopics, cephobjectstoreusers]
    verbs: [get, list, watch, patch]
  - apiGroups: [ceph.rook.io]
    resources: [cephbucketnotifications/status, cephbuckettopics/status, cephobjectstoreusers/status]
    verbs: [patch]
  - apiGroups: [ceph.rook.io]
    resources: [cephobjectstoreusers/finalizers]
    verbs: [update]
  # A claim's credentials and endpoint are in the claim's namespace. OwnerReferencesPermissionEnforcement requires
  # "delete" to give restored ones an owner. The policy castellan-tenant-credentials confines all writes.
  - apiGroups: [""]
    resources: [configmaps, secrets]
    verbs: [get, create, patch, delete]
  - apiGroups: [events.k8s.io]
    resources: [events]
    verbs: [create, patch]
{{ include "rook-ceph.binding" (dict "root" . "role" "rook-ceph-object-bucket") }}
{{- end }}
