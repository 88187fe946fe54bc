# Generated from deploy/charts/ceph-csi-drivers by hack/manifests; do not edit.
#
# Needed for generateOMapInfo. It lets the RBD and CephFS controllers read all Secrets.
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: ceph-csi-rbd-omap-generator-cr
  labels:
    app.kubernetes.io/name: ceph-csi-drivers
rules:
  - {apiGroups: [""], resources: [secrets], verbs: [get, list, watch]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: ceph-csi-cephfs-omap-generator-cr
  labels:
    app.kubernetes.io/name: ceph-csi-drivers
rules:
  - {apiGroups: [""], resources: [secrets], verbs: [get, list, watch]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: ceph-csi-rbd-omap-generator-crb
  labels:
    app.kubernetes.io/name: ceph-csi-drivers
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: ceph-csi-rbd-omap-generator-cr
subjects:
  - kind: ServiceAccount
    name: ceph-csi-rbd-ctrlplugin-sa
    namespace: rook-ceph
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: ceph-csi-cephfs-omap-generator-crb
  labels:
    app.kubernetes.io/name: ceph-csi-drivers
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: ceph-csi-cephfs-omap-generator-cr
subjects:
  - kind: ServiceAccount
    name: ceph-csi-cephfs-ctrlplugin-sa
    namespace: rook-ceph
