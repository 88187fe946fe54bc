# Generated from deploy/charts/ceph-csi-drivers by hack/manifests; do not edit.
#
# Lets the RBD driver act as the ServiceAccounts of one namespace, for the KMS type vaulttenantsa.
# Replace "tenant", and apply it once per namespace.
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: ceph-csi-kms-tenants-r
  namespace: tenant
  labels:
    app.kubernetes.io/name: ceph-csi-drivers
rules:
  - {apiGroups: [""], resources: [serviceaccounts, secrets, configmaps], verbs: [get]}
  - {apiGroups: [""], resources: [serviceaccounts/token], verbs: [create]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: ceph-csi-kms-tenants-rb
  namespace: tenant
  labels:
    app.kubernetes.io/name: ceph-csi-drivers
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: ceph-csi-kms-tenants-r
subjects:
  - kind: ServiceAccount
    name: ceph-csi-rbd-ctrlplugin-sa
    namespace: rook-ceph
  - kind: ServiceAccount
    name: ceph-csi-rbd-nodeplugin-sa
    namespace: rook-ceph
