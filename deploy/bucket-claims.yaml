# Generated from deploy/charts/rook-ceph by hack/manifests; do not edit.
#
# RBAC for ObjectBucketClaims. It lets the operator read and write Secrets in all namespaces.
# Leave it out if you use no claims, and no object users or topics outside the clusters' namespaces.
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: rook-ceph-object-bucket
  labels:
    operator: rook
    storage-backend: ceph
    app.kubernetes.io/name: rook-ceph
    app.kubernetes.io/part-of: rook-ceph-operator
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
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: rook-ceph-object-bucket
  labels:
    operator: rook
    storage-backend: ceph
    app.kubernetes.io/name: rook-ceph
    app.kubernetes.io/part-of: rook-ceph-operator
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: rook-ceph-object-bucket}
subjects:
  - kind: ServiceAccount
    name: rook-ceph-system
    namespace: rook-ceph # namespace:operator
