# Generated from deploy/charts/ceph-csi-drivers by hack/manifests; do not edit.
#
# Lets the drivers, on every node, read any Secret and ConfigMap, including Ceph's admin key.
# Needed only if StorageClasses or encryption use Secrets in namespaces not known in advance.
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: ceph-csi-secrets-cr
  labels:
    app.kubernetes.io/name: ceph-csi-drivers
rules:
  - {apiGroups: [""], resources: [secrets, configmaps], verbs: [get]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: ceph-csi-secrets-crb
  labels:
    app.kubernetes.io/name: ceph-csi-drivers
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: ceph-csi-secrets-cr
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
  - kind: ServiceAccount
    name: ceph-csi-rbd-nodeplugin-sa
    namespace: rook-ceph
  - kind: ServiceAccount
    name: ceph-csi-cephfs-nodeplugin-sa
    namespace: rook-ceph
  - kind: ServiceAccount
    name: ceph-csi-nvmeof-nodeplugin-sa
    namespace: rook-ceph
