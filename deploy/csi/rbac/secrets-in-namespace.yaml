# Lets the drivers read Secrets and ConfigMaps in one additional namespace used by a
# StorageClass. Replace "storage-secrets" by its name, and
# remove the subjects of drivers that you do not use.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: ceph-csi-operator-secrets-r
  namespace: storage-secrets
rules:
  - apiGroups: [""]
    resources: [secrets, configmaps]
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: ceph-csi-operator-secrets-rb
  namespace: storage-secrets
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: ceph-csi-operator-secrets-r
subjects:
  - kind: ServiceAccount
    name: ceph-csi-operator-rbd-ctrlplugin-sa
    namespace: rook-ceph
  - kind: ServiceAccount
    name: ceph-csi-operator-rbd-nodeplugin-sa
    namespace: rook-ceph
  - kind: ServiceAccount
    name: ceph-csi-operator-cephfs-ctrlplugin-sa
    namespace: rook-ceph
  - kind: ServiceAccount
    name: ceph-csi-operator-cephfs-nodeplugin-sa
    namespace: rook-ceph
  - kind: ServiceAccount
    name: ceph-csi-operator-nfs-ctrlplugin-sa
    namespace: rook-ceph
  - kind: ServiceAccount
    name: ceph-csi-operator-nvmeof-ctrlplugin-sa
    namespace: rook-ceph
  - kind: ServiceAccount
    name: ceph-csi-operator-nvmeof-nodeplugin-sa
    namespace: rook-ceph
