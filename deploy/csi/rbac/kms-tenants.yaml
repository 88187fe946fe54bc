# Lets the RBD driver act as the service accounts of one tenant's namespace, which
# encryption by Vault with the tenants' own service accounts needs (KMS type
# vaulttenantsa). Replace "tenant" by the namespace, and apply it once for each.
#
# Do not turn this into a ClusterRole: creating tokens for every ServiceAccount grants
# all of their permissions.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: ceph-csi-operator-kms-tenants-r
  namespace: tenant
rules:
  - apiGroups: [""]
    resources: [serviceaccounts, secrets, configmaps]
    verbs: [get]
  - apiGroups: [""]
    resources: [serviceaccounts/token]
    verbs: [create]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: ceph-csi-operator-kms-tenants-rb
  namespace: tenant
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: ceph-csi-operator-kms-tenants-r
subjects:
  - kind: ServiceAccount
    name: ceph-csi-operator-rbd-ctrlplugin-sa
    namespace: rook-ceph
  - kind: ServiceAccount
    name: ceph-csi-operator-rbd-nodeplugin-sa
    namespace: rook-ceph
