---
# Source: ceph-csi-drivers/templates/rbac.yaml
apiVersion: v1
kind: ServiceAccount
metadata:
  name: rbd-csi-ceph-com-ctrlplugin-sa
  namespace: ceph-csi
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
  name: rbd-csi-ceph-com-nodeplugin-sa
  namespace: ceph-csi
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
  name: cephfs-csi-ceph-com-ctrlplugin-sa
  namespace: ceph-csi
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
  name: cephfs-csi-ceph-com-nodeplugin-sa
  namespace: ceph-csi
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
  name: rbd-csi-ceph-com-ctrlplugin-cr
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
---
# Source: ceph-csi-drivers/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: rbd-csi-ceph-com-nodeplugin-cr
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
  name: cephfs-csi-ceph-com-ctrlplugin-cr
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
---
# Source: ceph-csi-drivers/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: cephfs-csi-ceph-com-nodeplugin-cr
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
  name: rbd-csi-ceph-com-ctrlplugin-crb
  labels:
    app.kubernetes.io/name: ceph-csi-drivers
    app.kubernetes.io/instance: csi
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: ceph-csi-drivers-0.1.0
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: rbd-csi-ceph-com-ctrlplugin-cr
subjects:
  - kind: ServiceAccount
    name: rbd-csi-ceph-com-ctrlplugin-sa
    namespace: ceph-csi
---
# Source: ceph-csi-drivers/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: rbd-csi-ceph-com-nodeplugin-crb
  labels:
    app.kubernetes.io/name: ceph-csi-drivers
    app.kubernetes.io/instance: csi
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: ceph-csi-drivers-0.1.0
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: rbd-csi-ceph-com-nodeplugin-cr
subjects:
  - kind: ServiceAccount
    name: rbd-csi-ceph-com-nodeplugin-sa
    namespace: ceph-csi
---
# Source: ceph-csi-drivers/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: cephfs-csi-ceph-com-ctrlplugin-crb
  labels:
    app.kubernetes.io/name: ceph-csi-drivers
    app.kubernetes.io/instance: csi
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: ceph-csi-drivers-0.1.0
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: cephfs-csi-ceph-com-ctrlplugin-cr
subjects:
  - kind: ServiceAccount
    name: cephfs-csi-ceph-com-ctrlplugin-sa
    namespace: ceph-csi
---
# Source: ceph-csi-drivers/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: cephfs-csi-ceph-com-nodeplugin-crb
  labels:
    app.kubernetes.io/name: ceph-csi-drivers
    app.kubernetes.io/instance: csi
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: ceph-csi-drivers-0.1.0
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: cephfs-csi-ceph-com-nodeplugin-cr
subjects:
  - kind: ServiceAccount
    name: cephfs-csi-ceph-com-nodeplugin-sa
    namespace: ceph-csi
---
# Source: ceph-csi-drivers/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: rbd-csi-ceph-com-ctrlplugin-r
  namespace: ceph-csi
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
  name: rbd-csi-ceph-com-nodeplugin-r
  namespace: ceph-csi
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
  name: cephfs-csi-ceph-com-ctrlplugin-r
  namespace: ceph-csi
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
  name: cephfs-csi-ceph-com-nodeplugin-r
  namespace: ceph-csi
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
  name: rbd-csi-ceph-com-ctrlplugin-rb
  namespace: ceph-csi
  labels:
    app.kubernetes.io/name: ceph-csi-drivers
    app.kubernetes.io/instance: csi
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: ceph-csi-drivers-0.1.0
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: rbd-csi-ceph-com-ctrlplugin-r
subjects:
  - kind: ServiceAccount
    name: rbd-csi-ceph-com-ctrlplugin-sa
    namespace: ceph-csi
---
# Source: ceph-csi-drivers/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: rbd-csi-ceph-com-nodeplugin-rb
  namespace: ceph-csi
  labels:
    app.kubernetes.io/name: ceph-csi-drivers
    app.kubernetes.io/instance: csi
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: ceph-csi-drivers-0.1.0
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: rbd-csi-ceph-com-nodeplugin-r
subjects:
  - kind: ServiceAccount
    name: rbd-csi-ceph-com-nodeplugin-sa
    namespace: ceph-csi
---
# Source: ceph-csi-drivers/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: cephfs-csi-ceph-com-ctrlplugin-rb
  namespace: ceph-csi
  labels:
    app.kubernetes.io/name: ceph-csi-drivers
    app.kubernetes.io/instance: csi
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: ceph-csi-drivers-0.1.0
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: cephfs-csi-ceph-com-ctrlplugin-r
subjects:
  - kind: ServiceAccount
    name: cephfs-csi-ceph-com-ctrlplugin-sa
    namespace: ceph-csi
---
# Source: ceph-csi-drivers/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: cephfs-csi-ceph-com-nodeplugin-rb
  namespace: ceph-csi
  labels:
    app.kubernetes.io/name: ceph-csi-drivers
    app.kubernetes.io/instance: csi
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: ceph-csi-drivers-0.1.0
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: cephfs-csi-ceph-com-nodeplugin-r
subjects:
  - kind: ServiceAccount
    name: cephfs-csi-ceph-com-nodeplugin-sa
    namespace: ceph-csi
---
# Source: ceph-csi-drivers/templates/drivers.yaml
apiVersion: csi.ceph.io/v1
kind: Driver
metadata:
  name: rbd.csi.ceph.com
  namespace: ceph-csi
  labels:
    app.kubernetes.io/instance: csi
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: ceph-csi-drivers
    helm.sh/chart: ceph-csi-drivers-0.1.0
spec:
  controllerPlugin:
    serviceAccountName: rbd-csi-ceph-com-ctrlplugin-sa
  nodePlugin:
    serviceAccountName: rbd-csi-ceph-com-nodeplugin-sa
  snapshotPolicy: none
---
# Source: ceph-csi-drivers/templates/drivers.yaml
apiVersion: csi.ceph.io/v1
kind: Driver
metadata:
  name: cephfs.csi.ceph.com
  namespace: ceph-csi
  labels:
    app.kubernetes.io/instance: csi
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: ceph-csi-drivers
    helm.sh/chart: ceph-csi-drivers-0.1.0
spec:
  cephFsClientType: kernel
  controllerPlugin:
    serviceAccountName: cephfs-csi-ceph-com-ctrlplugin-sa
  nodePlugin:
    serviceAccountName: cephfs-csi-ceph-com-nodeplugin-sa
  snapshotPolicy: none
---
# Source: ceph-csi-drivers/templates/operatorconfig.yaml
apiVersion: csi.ceph.io/v1
kind: OperatorConfig
metadata:
  name: ceph-csi-operator-config
  namespace: ceph-csi
  labels:
    app.kubernetes.io/instance: csi
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: ceph-csi-drivers
    helm.sh/chart: ceph-csi-drivers-0.1.0
spec:
  log:
    verbosity: 0
  driverSpecDefaults:
    log:
      rotation:
        maxFiles: 7
        maxLogSize: 10G
        periodicity: daily
      verbosity: 0
---
# NOTES
# Ceph CSI drivers in namespace ceph-csi:
#   rbd.csi.ceph.com (without snapshots)
#   cephfs.csi.ceph.com (without snapshots)
# 
#   kubectl -n ceph-csi get drivers.csi.ceph.io
# 
# They can read Secrets in these namespaces only: ceph-csi.
# If a StorageClass uses Secrets elsewhere, add that namespace to rbac.secretNamespaces.
