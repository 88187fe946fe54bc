# Generated from deploy/charts/ceph-csi-drivers by hack/manifests; do not edit.
#
# Lets the drivers read a StorageClass's Secrets in another namespace. Replace "storage-secrets".
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: ceph-csi-secrets-r
  namespace: storage-secrets
  labels:
    app.kubernetes.io/name: ceph-csi-drivers
rules:
  - {apiGroups: [""], resources: [secrets, configmaps], verbs: [get]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: ceph-csi-rbd-nodeplugin-secrets-r
  namespace: storage-secrets
  labels:
    app.kubernetes.io/name: ceph-csi-drivers
rules:
  - apiGroups: [""]
    resources: [configmaps]
    verbs: [get]
  - apiGroups: [""]
    resources: [secrets]
    resourceNames: ["rook-csi-rbd-node"]
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: ceph-csi-cephfs-nodeplugin-secrets-r
  namespace: storage-secrets
  labels:
    app.kubernetes.io/name: ceph-csi-drivers
rules:
  - apiGroups: [""]
    resources: [configmaps]
    verbs: [get]
  - apiGroups: [""]
    resources: [secrets]
    resourceNames: ["rook-csi-cephfs-node"]
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: ceph-csi-nvmeof-nodeplugin-secrets-r
  namespace: storage-secrets
  labels:
    app.kubernetes.io/name: ceph-csi-drivers
rules:
  - apiGroups: [""]
    resources: [configmaps]
    verbs: [get]
  - apiGroups: [""]
    resources: [secrets]
    resourceNames: ["rook-csi-rbd-node"]
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: ceph-csi-secrets-rb
  namespace: storage-secrets
  labels:
    app.kubernetes.io/name: ceph-csi-drivers
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: ceph-csi-secrets-r
subjects:
  - kind: ServiceAccount
    name: ceph-csi-rbd-ctrlplugin-sa
    namespace: rook-ceph
  - kind: ServiceAccount
    name: ceph-csi-cephfs-ctrlplugin-sa
    namespace: rook-ceph
  - kind: ServiceAccount
    name: ceph-csi-nfs-ctrlplugin-sa
    namespace: rook-ceph
  - kind: ServiceAccount
    name: ceph-csi-nvmeof-ctrlplugin-sa
    namespace: rook-ceph
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: ceph-csi-rbd-nodeplugin-secrets-rb
  namespace: storage-secrets
  labels:
    app.kubernetes.io/name: ceph-csi-drivers
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: ceph-csi-rbd-nodeplugin-secrets-r
subjects:
  - kind: ServiceAccount
    name: ceph-csi-rbd-nodeplugin-sa
    namespace: rook-ceph
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: ceph-csi-cephfs-nodeplugin-secrets-rb
  namespace: storage-secrets
  labels:
    app.kubernetes.io/name: ceph-csi-drivers
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: ceph-csi-cephfs-nodeplugin-secrets-r
subjects:
  - kind: ServiceAccount
    name: ceph-csi-cephfs-nodeplugin-sa
    namespace: rook-ceph
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: ceph-csi-nvmeof-nodeplugin-secrets-rb
  namespace: storage-secrets
  labels:
    app.kubernetes.io/name: ceph-csi-drivers
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: ceph-csi-nvmeof-nodeplugin-secrets-r
subjects:
  - kind: ServiceAccount
    name: ceph-csi-nvmeof-nodeplugin-sa
    namespace: rook-ceph
