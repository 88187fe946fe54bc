---
# Source: ceph-csi-drivers/templates/rbac.yaml
apiVersion: v1
kind: ServiceAccount
metadata:
  name: rook-ceph-rbd-csi-ceph-com-ctrlplugin-sa
  namespace: rook-ceph
  labels:
    app.kubernetes.io/name: ceph-csi-drivers
    app.kubernetes.io/instance: csi
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: ceph-csi-drivers-0.1.0
---
# Source: ceph-csi-drivers/templates/rbac.yaml
apiVersion: v1
kind: ServiceAccount
metadata:
  name: rook-ceph-rbd-csi-ceph-com-nodeplugin-sa
  namespace: rook-ceph
  labels:
    app.kubernetes.io/name: ceph-csi-drivers
    app.kubernetes.io/instance: csi
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: ceph-csi-drivers-0.1.0
---
# Source: ceph-csi-drivers/templates/rbac.yaml
apiVersion: v1
kind: ServiceAccount
metadata:
  name: rook-ceph-cephfs-csi-ceph-com-ctrlplugin-sa
  namespace: rook-ceph
  labels:
    app.kubernetes.io/name: ceph-csi-drivers
    app.kubernetes.io/instance: csi
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: ceph-csi-drivers-0.1.0
---
# Source: ceph-csi-drivers/templates/rbac.yaml
apiVersion: v1
kind: ServiceAccount
metadata:
  name: rook-ceph-cephfs-csi-ceph-com-nodeplugin-sa
  namespace: rook-ceph
  labels:
    app.kubernetes.io/name: ceph-csi-drivers
    app.kubernetes.io/instance: csi
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: ceph-csi-drivers-0.1.0
---
# Source: ceph-csi-drivers/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: rook-ceph-rbd-csi-ceph-com-ctrlplugin-cr
  labels:
    app.kubernetes.io/name: ceph-csi-drivers
    app.kubernetes.io/instance: csi
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: ceph-csi-drivers-0.1.0
rules:
  - apiGroups: [""]
    resources: [persistentvolumes]
    verbs: [get, list, watch, create, update, patch, delete]
  - apiGroups: [""]
    resources: [persistentvolumeclaims]
    verbs: [get, list, watch, update, patch]
  - apiGroups: [""]
    resources: [persistentvolumeclaims/status]
    verbs: [patch]
  - apiGroups: [""]
    resources: [nodes]
    verbs: [get, list, watch]
  - apiGroups: [""]
    resources: [events]
    verbs: [list, watch, create, update, patch]
  - apiGroups: [storage.k8s.io]
    resources: [storageclasses, csinodes, volumeattributesclasses]
    verbs: [get, list, watch]
  - apiGroups: [storage.k8s.io]
    resources: [volumeattachments]
    verbs: [get, list, watch, patch]
  - apiGroups: [storage.k8s.io]
    resources: [volumeattachments/status]
    verbs: [patch]
  - apiGroups: [snapshot.storage.k8s.io]
    resources: [volumesnapshots, volumesnapshotclasses]
    verbs: [get, list, watch]
  - apiGroups: [snapshot.storage.k8s.io]
    resources: [volumesnapshotcontents]
    verbs: [get, list, watch, update, patch]
  - apiGroups: [snapshot.storage.k8s.io]
    resources: [volumesnapshotcontents/status]
    verbs: [update, patch]
  - apiGroups: [groupsnapshot.storage.k8s.io, groupsnapshot.storage.openshift.io]
    resources: [volumegroupsnapshotclasses]
    verbs: [get, list, watch]
  - apiGroups: [groupsnapshot.storage.k8s.io, groupsnapshot.storage.openshift.io]
    resources: [volumegroupsnapshotcontents]
    verbs: [get, list, watch, update, patch]
  - apiGroups: [groupsnapshot.storage.k8s.io, groupsnapshot.storage.openshift.io]
    resources: [volumegroupsnapshotcontents/status]
    verbs: [update, patch]
---
# Source: ceph-csi-drivers/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: rook-ceph-rbd-csi-ceph-com-nodeplugin-cr
  labels:
    app.kubernetes.io/name: ceph-csi-drivers
    app.kubernetes.io/instance: csi
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: ceph-csi-drivers-0.1.0
rules:
  - apiGroups: [""]
    resources: [nodes]
    verbs: [get]
  - apiGroups: [""]
    resources: [persistentvolumes, persistentvolumeclaims]
    verbs: [get]
  - apiGroups: [""]
    resources: [events]
    verbs: [list, watch, create, update, patch]
  # After a restart: which volumes of this node have to be healed.
  - apiGroups: [""]
    resources: [persistentvolumes]
    verbs: [list]
  - apiGroups: [storage.k8s.io]
    resources: [volumeattachments]
    verbs: [get, list]
---
# Source: ceph-csi-drivers/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: rook-ceph-cephfs-csi-ceph-com-ctrlplugin-cr
  labels:
    app.kubernetes.io/name: ceph-csi-drivers
    app.kubernetes.io/instance: csi
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: ceph-csi-drivers-0.1.0
rules:
  - apiGroups: [""]
    resources: [persistentvolumes]
    verbs: [get, list, watch, create, update, patch, delete]
  - apiGroups: [""]
    resources: [persistentvolumeclaims]
    verbs: [get, list, watch, update, patch]
  - apiGroups: [""]
    resources: [persistentvolumeclaims/status]
    verbs: [patch]
  - apiGroups: [""]
    resources: [nodes]
    verbs: [get, list, watch]
  - apiGroups: [""]
    resources: [events]
    verbs: [list, watch, create, update, patch]
  - apiGroups: [storage.k8s.io]
    resources: [storageclasses, csinodes, volumeattributesclasses]
    verbs: [get, list, watch]
  - apiGroups: [storage.k8s.io]
    resources: [volumeattachments]
    verbs: [get, list, watch, patch]
  - apiGroups: [storage.k8s.io]
    resources: [volumeattachments/status]
    verbs: [patch]
  - apiGroups: [snapshot.storage.k8s.io]
    resources: [volumesnapshots, volumesnapshotclasses]
    verbs: [get, list, watch]
  - apiGroups: [snapshot.storage.k8s.io]
    resources: [volumesnapshotcontents]
    verbs: [get, list, watch, update, patch]
  - apiGroups: [snapshot.storage.k8s.io]
    resources: [volumesnapshotcontents/status]
    verbs: [update, patch]
  - apiGroups: [groupsnapshot.storage.k8s.io, groupsnapshot.storage.openshift.io]
    resources: [volumegroupsnapshotclasses]
    verbs: [get, list, watch]
  - apiGroups: [groupsnapshot.storage.k8s.io, groupsnapshot.storage.openshift.io]
    resources: [volumegroupsnapshotcontents]
    verbs: [get, list, watch, update, patch]
  - apiGroups: [groupsnapshot.storage.k8s.io, groupsnapshot.storage.openshift.io]
    resources: [volumegroupsnapshotcontents/status]
    verbs: [update, patch]
---
# Source: ceph-csi-drivers/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: rook-ceph-cephfs-csi-ceph-com-nodeplugin-cr
  labels:
    app.kubernetes.io/name: ceph-csi-drivers
    app.kubernetes.io/instance: csi
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: ceph-csi-drivers-0.1.0
rules:
  - apiGroups: [""]
    resources: [nodes]
    verbs: [get]
  - apiGroups: [""]
    resources: [persistentvolumes, persistentvolumeclaims]
    verbs: [get]
  - apiGroups: [""]
    resources: [events]
    verbs: [list, watch, create, update, patch]
---
# Source: ceph-csi-drivers/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: rook-ceph-rbd-csi-ceph-com-ctrlplugin-crb
  labels:
    app.kubernetes.io/name: ceph-csi-drivers
    app.kubernetes.io/instance: csi
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: ceph-csi-drivers-0.1.0
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: rook-ceph-rbd-csi-ceph-com-ctrlplugin-cr
subjects:
  - kind: ServiceAccount
    name: rook-ceph-rbd-csi-ceph-com-ctrlplugin-sa
    namespace: rook-ceph
---
# Source: ceph-csi-drivers/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: rook-ceph-rbd-csi-ceph-com-nodeplugin-crb
  labels:
    app.kubernetes.io/name: ceph-csi-drivers
    app.kubernetes.io/instance: csi
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: ceph-csi-drivers-0.1.0
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: rook-ceph-rbd-csi-ceph-com-nodeplugin-cr
subjects:
  - kind: ServiceAccount
    name: rook-ceph-rbd-csi-ceph-com-nodeplugin-sa
    namespace: rook-ceph
---
# Source: ceph-csi-drivers/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: rook-ceph-cephfs-csi-ceph-com-ctrlplugin-crb
  labels:
    app.kubernetes.io/name: ceph-csi-drivers
    app.kubernetes.io/instance: csi
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: ceph-csi-drivers-0.1.0
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: rook-ceph-cephfs-csi-ceph-com-ctrlplugin-cr
subjects:
  - kind: ServiceAccount
    name: rook-ceph-cephfs-csi-ceph-com-ctrlplugin-sa
    namespace: rook-ceph
---
# Source: ceph-csi-drivers/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: rook-ceph-cephfs-csi-ceph-com-nodeplugin-crb
  labels:
    app.kubernetes.io/name: ceph-csi-drivers
    app.kubernetes.io/instance: csi
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: ceph-csi-drivers-0.1.0
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: rook-ceph-cephfs-csi-ceph-com-nodeplugin-cr
subjects:
  - kind: ServiceAccount
    name: rook-ceph-cephfs-csi-ceph-com-nodeplugin-sa
    namespace: rook-ceph
---
# Source: ceph-csi-drivers/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: rook-ceph-rbd-csi-ceph-com-ctrlplugin-r
  namespace: rook-ceph
  labels:
    app.kubernetes.io/name: ceph-csi-drivers
    app.kubernetes.io/instance: csi
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: ceph-csi-drivers-0.1.0
rules:
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [get, list, watch, create, update, patch, delete]
  - apiGroups: [""]
    resources: [secrets]
    verbs: [get]
  - apiGroups: [""]
    resources: [configmaps]
    verbs: [get]
---
# Source: ceph-csi-drivers/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: rook-ceph-rbd-csi-ceph-com-nodeplugin-r
  namespace: rook-ceph
  labels:
    app.kubernetes.io/name: ceph-csi-drivers
    app.kubernetes.io/instance: csi
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: ceph-csi-drivers-0.1.0
rules:
  - apiGroups: [""]
    resources: [secrets, configmaps]
    verbs: [get]
---
# Source: ceph-csi-drivers/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: rook-ceph-cephfs-csi-ceph-com-ctrlplugin-r
  namespace: rook-ceph
  labels:
    app.kubernetes.io/name: ceph-csi-drivers
    app.kubernetes.io/instance: csi
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: ceph-csi-drivers-0.1.0
rules:
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [get, list, watch, create, update, patch, delete]
  - apiGroups: [""]
    resources: [secrets]
    verbs: [get]
  - apiGroups: [""]
    resources: [configmaps]
    verbs: [get]
---
# Source: ceph-csi-drivers/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: rook-ceph-cephfs-csi-ceph-com-nodeplugin-r
  namespace: rook-ceph
  labels:
    app.kubernetes.io/name: ceph-csi-drivers
    app.kubernetes.io/instance: csi
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: ceph-csi-drivers-0.1.0
rules:
  - apiGroups: [""]
    resources: [secrets, configmaps]
    verbs: [get]
---
# Source: ceph-csi-drivers/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: rook-ceph-rbd-csi-ceph-com-ctrlplugin-rb
  namespace: rook-ceph
  labels:
    app.kubernetes.io/name: ceph-csi-drivers
    app.kubernetes.io/instance: csi
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: ceph-csi-drivers-0.1.0
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: rook-ceph-rbd-csi-ceph-com-ctrlplugin-r
subjects:
  - kind: ServiceAccount
    name: rook-ceph-rbd-csi-ceph-com-ctrlplugin-sa
    namespace: rook-ceph
---
# Source: ceph-csi-drivers/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: rook-ceph-rbd-csi-ceph-com-nodeplugin-rb
  namespace: rook-ceph
  labels:
    app.kubernetes.io/name: ceph-csi-drivers
    app.kubernetes.io/instance: csi
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: ceph-csi-drivers-0.1.0
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: rook-ceph-rbd-csi-ceph-com-nodeplugin-r
subjects:
  - kind: ServiceAccount
    name: rook-ceph-rbd-csi-ceph-com-nodeplugin-sa
    namespace: rook-ceph
---
# Source: ceph-csi-drivers/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: rook-ceph-cephfs-csi-ceph-com-ctrlplugin-rb
  namespace: rook-ceph
  labels:
    app.kubernetes.io/name: ceph-csi-drivers
    app.kubernetes.io/instance: csi
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: ceph-csi-drivers-0.1.0
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: rook-ceph-cephfs-csi-ceph-com-ctrlplugin-r
subjects:
  - kind: ServiceAccount
    name: rook-ceph-cephfs-csi-ceph-com-ctrlplugin-sa
    namespace: rook-ceph
---
# Source: ceph-csi-drivers/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: rook-ceph-cephfs-csi-ceph-com-nodeplugin-rb
  namespace: rook-ceph
  labels:
    app.kubernetes.io/name: ceph-csi-drivers
    app.kubernetes.io/instance: csi
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: ceph-csi-drivers-0.1.0
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: rook-ceph-cephfs-csi-ceph-com-nodeplugin-r
subjects:
  - kind: ServiceAccount
    name: rook-ceph-cephfs-csi-ceph-com-nodeplugin-sa
    namespace: rook-ceph
---
# Source: ceph-csi-drivers/templates/drivers.yaml
apiVersion: csi.ceph.io/v1
kind: Driver
metadata:
  name: rook-ceph.rbd.csi.ceph.com
  namespace: rook-ceph
  labels:
    app.kubernetes.io/instance: csi
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: ceph-csi-drivers
    helm.sh/chart: ceph-csi-drivers-0.1.0
spec:
  controllerPlugin:
    serviceAccountName: rook-ceph-rbd-csi-ceph-com-ctrlplugin-sa
  nodePlugin:
    serviceAccountName: rook-ceph-rbd-csi-ceph-com-nodeplugin-sa
---
# Source: ceph-csi-drivers/templates/drivers.yaml
apiVersion: csi.ceph.io/v1
kind: Driver
metadata:
  name: rook-ceph.cephfs.csi.ceph.com
  namespace: rook-ceph
  labels:
    app.kubernetes.io/instance: csi
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: ceph-csi-drivers
    helm.sh/chart: ceph-csi-drivers-0.1.0
spec:
  cephFsClientType: kernel
  controllerPlugin:
    serviceAccountName: rook-ceph-cephfs-csi-ceph-com-ctrlplugin-sa
  nodePlugin:
    serviceAccountName: rook-ceph-cephfs-csi-ceph-com-nodeplugin-sa
---
# Source: ceph-csi-drivers/templates/operatorconfig.yaml
apiVersion: csi.ceph.io/v1
kind: OperatorConfig
metadata:
  name: ceph-csi-operator-config
  namespace: rook-ceph
  labels:
    app.kubernetes.io/instance: csi
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: ceph-csi-drivers
    helm.sh/chart: ceph-csi-drivers-0.1.0
spec:
  log:
    verbosity: 0
  driverSpecDefaults:
    controllerPlugin:
      priorityClassName: system-cluster-critical
    log:
      rotation:
        maxFiles: 7
        maxLogSize: 10G
        periodicity: daily
      verbosity: 0
    nodePlugin:
      priorityClassName: system-node-critical
---
# NOTES
# Ceph CSI drivers in namespace rook-ceph:
#   rook-ceph.rbd.csi.ceph.com
#   rook-ceph.cephfs.csi.ceph.com
# 
#   kubectl -n rook-ceph get drivers.csi.ceph.io
# 
# They can read Secrets in these namespaces only: rook-ceph.
# If a StorageClass uses Secrets elsewhere, add that namespace to rbac.secretNamespaces.
