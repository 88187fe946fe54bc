---
# Source: ceph-csi-drivers/templates/rbac.yaml
apiVersion: v1
kind: ServiceAccount
metadata:
  name: storage-rbd-csi-ceph-com-ctrlplugin-sa
  namespace: storage
  labels:
    app.kubernetes.io/name: ceph-csi-drivers
    app.kubernetes.io/instance: csi
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: ceph-csi-drivers-0.1.0
imagePullSecrets:
  - name: pull
  - name: pull-too
---
# Source: ceph-csi-drivers/templates/rbac.yaml
apiVersion: v1
kind: ServiceAccount
metadata:
  name: storage-rbd-csi-ceph-com-nodeplugin-sa
  namespace: storage
  labels:
    app.kubernetes.io/name: ceph-csi-drivers
    app.kubernetes.io/instance: csi
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: ceph-csi-drivers-0.1.0
imagePullSecrets:
  - name: pull
  - name: pull-too
---
# Source: ceph-csi-drivers/templates/rbac.yaml
apiVersion: v1
kind: ServiceAccount
metadata:
  name: storage-cephfs-csi-ceph-com-ctrlplugin-sa
  namespace: storage
  labels:
    app.kubernetes.io/name: ceph-csi-drivers
    app.kubernetes.io/instance: csi
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: ceph-csi-drivers-0.1.0
imagePullSecrets:
  - name: pull
  - name: pull-too
---
# Source: ceph-csi-drivers/templates/rbac.yaml
apiVersion: v1
kind: ServiceAccount
metadata:
  name: storage-cephfs-csi-ceph-com-nodeplugin-sa
  namespace: storage
  labels:
    app.kubernetes.io/name: ceph-csi-drivers
    app.kubernetes.io/instance: csi
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: ceph-csi-drivers-0.1.0
imagePullSecrets:
  - name: pull
  - name: pull-too
---
# Source: ceph-csi-drivers/templates/rbac.yaml
apiVersion: v1
kind: ServiceAccount
metadata:
  name: storage-nfs-csi-ceph-com-ctrlplugin-sa
  namespace: storage
  labels:
    app.kubernetes.io/name: ceph-csi-drivers
    app.kubernetes.io/instance: csi
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: ceph-csi-drivers-0.1.0
imagePullSecrets:
  - name: pull
  - name: pull-too
---
# Source: ceph-csi-drivers/templates/rbac.yaml
apiVersion: v1
kind: ServiceAccount
metadata:
  name: storage-nfs-csi-ceph-com-nodeplugin-sa
  namespace: storage
  labels:
    app.kubernetes.io/name: ceph-csi-drivers
    app.kubernetes.io/instance: csi
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: ceph-csi-drivers-0.1.0
imagePullSecrets:
  - name: pull
  - name: pull-too
---
# Source: ceph-csi-drivers/templates/rbac.yaml
apiVersion: v1
kind: ServiceAccount
metadata:
  name: storage-nvmeof-csi-ceph-com-ctrlplugin-sa
  namespace: storage
  labels:
    app.kubernetes.io/name: ceph-csi-drivers
    app.kubernetes.io/instance: csi
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: ceph-csi-drivers-0.1.0
imagePullSecrets:
  - name: pull
  - name: pull-too
---
# Source: ceph-csi-drivers/templates/rbac.yaml
apiVersion: v1
kind: ServiceAccount
metadata:
  name: storage-nvmeof-csi-ceph-com-nodeplugin-sa
  namespace: storage
  labels:
    app.kubernetes.io/name: ceph-csi-drivers
    app.kubernetes.io/instance: csi
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: ceph-csi-drivers-0.1.0
imagePullSecrets:
  - name: pull
  - name: pull-too
---
# Source: ceph-csi-drivers/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: storage-rbd-csi-ceph-com-ctrlplugin-cr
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
  - apiGroups: [replication.storage.openshift.io]
    resources: [volumegroupreplicationcontents, volumegroupreplicationclasses]
    verbs: [get, list, watch]
  - apiGroups: [authentication.k8s.io]
    resources: [tokenreviews]
    verbs: [create]
  - apiGroups: [authorization.k8s.io]
    resources: [subjectaccessreviews]
    verbs: [create]
  - apiGroups: [cbt.storage.k8s.io]
    resources: [snapshotmetadataservices]
    verbs: [get, list]
  # The generator reads the Secrets that PersistentVolumes name, through a cache of all.
  - apiGroups: [""]
    resources: [secrets]
    verbs: [get, list, watch]
---
# Source: ceph-csi-drivers/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: storage-rbd-csi-ceph-com-nodeplugin-cr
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
  - apiGroups: [authentication.k8s.io]
    resources: [tokenreviews]
    verbs: [create]
---
# Source: ceph-csi-drivers/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: storage-cephfs-csi-ceph-com-ctrlplugin-cr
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
  name: storage-cephfs-csi-ceph-com-nodeplugin-cr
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
kind: ClusterRole
metadata:
  name: storage-nfs-csi-ceph-com-ctrlplugin-cr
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
  name: storage-nfs-csi-ceph-com-nodeplugin-cr
  labels:
    app.kubernetes.io/name: ceph-csi-drivers
    app.kubernetes.io/instance: csi
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: ceph-csi-drivers-0.1.0
rules:
  - apiGroups: [""]
    resources: [nodes]
    verbs: [get]
---
# Source: ceph-csi-drivers/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: storage-nvmeof-csi-ceph-com-ctrlplugin-cr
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
  - apiGroups: [authentication.k8s.io]
    resources: [tokenreviews]
    verbs: [create]
---
# Source: ceph-csi-drivers/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: storage-nvmeof-csi-ceph-com-nodeplugin-cr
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
  - apiGroups: [authentication.k8s.io]
    resources: [tokenreviews]
    verbs: [create]
---
# Source: ceph-csi-drivers/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: storage-rbd-csi-ceph-com-ctrlplugin-crb
  labels:
    app.kubernetes.io/name: ceph-csi-drivers
    app.kubernetes.io/instance: csi
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: ceph-csi-drivers-0.1.0
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: storage-rbd-csi-ceph-com-ctrlplugin-cr
subjects:
  - kind: ServiceAccount
    name: storage-rbd-csi-ceph-com-ctrlplugin-sa
    namespace: storage
---
# Source: ceph-csi-drivers/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: storage-rbd-csi-ceph-com-nodeplugin-crb
  labels:
    app.kubernetes.io/name: ceph-csi-drivers
    app.kubernetes.io/instance: csi
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: ceph-csi-drivers-0.1.0
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: storage-rbd-csi-ceph-com-nodeplugin-cr
subjects:
  - kind: ServiceAccount
    name: storage-rbd-csi-ceph-com-nodeplugin-sa
    namespace: storage
---
# Source: ceph-csi-drivers/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: storage-cephfs-csi-ceph-com-ctrlplugin-crb
  labels:
    app.kubernetes.io/name: ceph-csi-drivers
    app.kubernetes.io/instance: csi
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: ceph-csi-drivers-0.1.0
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: storage-cephfs-csi-ceph-com-ctrlplugin-cr
subjects:
  - kind: ServiceAccount
    name: storage-cephfs-csi-ceph-com-ctrlplugin-sa
    namespace: storage
---
# Source: ceph-csi-drivers/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: storage-cephfs-csi-ceph-com-nodeplugin-crb
  labels:
    app.kubernetes.io/name: ceph-csi-drivers
    app.kubernetes.io/instance: csi
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: ceph-csi-drivers-0.1.0
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: storage-cephfs-csi-ceph-com-nodeplugin-cr
subjects:
  - kind: ServiceAccount
    name: storage-cephfs-csi-ceph-com-nodeplugin-sa
    namespace: storage
---
# Source: ceph-csi-drivers/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: storage-nfs-csi-ceph-com-ctrlplugin-crb
  labels:
    app.kubernetes.io/name: ceph-csi-drivers
    app.kubernetes.io/instance: csi
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: ceph-csi-drivers-0.1.0
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: storage-nfs-csi-ceph-com-ctrlplugin-cr
subjects:
  - kind: ServiceAccount
    name: storage-nfs-csi-ceph-com-ctrlplugin-sa
    namespace: storage
---
# Source: ceph-csi-drivers/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: storage-nfs-csi-ceph-com-nodeplugin-crb
  labels:
    app.kubernetes.io/name: ceph-csi-drivers
    app.kubernetes.io/instance: csi
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: ceph-csi-drivers-0.1.0
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: storage-nfs-csi-ceph-com-nodeplugin-cr
subjects:
  - kind: ServiceAccount
    name: storage-nfs-csi-ceph-com-nodeplugin-sa
    namespace: storage
---
# Source: ceph-csi-drivers/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: storage-nvmeof-csi-ceph-com-ctrlplugin-crb
  labels:
    app.kubernetes.io/name: ceph-csi-drivers
    app.kubernetes.io/instance: csi
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: ceph-csi-drivers-0.1.0
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: storage-nvmeof-csi-ceph-com-ctrlplugin-cr
subjects:
  - kind: ServiceAccount
    name: storage-nvmeof-csi-ceph-com-ctrlplugin-sa
    namespace: storage
---
# Source: ceph-csi-drivers/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: storage-nvmeof-csi-ceph-com-nodeplugin-crb
  labels:
    app.kubernetes.io/name: ceph-csi-drivers
    app.kubernetes.io/instance: csi
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: ceph-csi-drivers-0.1.0
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: storage-nvmeof-csi-ceph-com-nodeplugin-cr
subjects:
  - kind: ServiceAccount
    name: storage-nvmeof-csi-ceph-com-nodeplugin-sa
    namespace: storage
---
# Source: ceph-csi-drivers/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: storage-rbd-csi-ceph-com-ctrlplugin-r
  namespace: storage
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
  - apiGroups: [csiaddons.openshift.io]
    resources: [csiaddonsnodes]
    verbs: [get, list, watch, create, update, delete]
  - apiGroups: [""]
    resources: [pods]
    verbs: [get]
  - apiGroups: [apps]
    resources: [replicasets]
    verbs: [get]
  - apiGroups: [apps]
    resources: [deployments/finalizers, daemonsets/finalizers]
    verbs: [update]
---
# Source: ceph-csi-drivers/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: storage-rbd-csi-ceph-com-nodeplugin-r
  namespace: storage
  labels:
    app.kubernetes.io/name: ceph-csi-drivers
    app.kubernetes.io/instance: csi
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: ceph-csi-drivers-0.1.0
rules:
  - apiGroups: [""]
    resources: [secrets, configmaps]
    verbs: [get]
  - apiGroups: [csiaddons.openshift.io]
    resources: [csiaddonsnodes]
    verbs: [get, list, watch, create, update, delete]
  - apiGroups: [""]
    resources: [pods]
    verbs: [get]
  - apiGroups: [apps]
    resources: [replicasets]
    verbs: [get]
  - apiGroups: [apps]
    resources: [deployments/finalizers, daemonsets/finalizers]
    verbs: [update]
---
# Source: ceph-csi-drivers/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: storage-cephfs-csi-ceph-com-ctrlplugin-r
  namespace: storage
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
  name: storage-cephfs-csi-ceph-com-nodeplugin-r
  namespace: storage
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
  name: storage-nfs-csi-ceph-com-ctrlplugin-r
  namespace: storage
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
---
# Source: ceph-csi-drivers/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: storage-nvmeof-csi-ceph-com-ctrlplugin-r
  namespace: storage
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
  - apiGroups: [csiaddons.openshift.io]
    resources: [csiaddonsnodes]
    verbs: [get, list, watch, create, update, delete]
  - apiGroups: [""]
    resources: [pods]
    verbs: [get]
  - apiGroups: [apps]
    resources: [replicasets]
    verbs: [get]
  - apiGroups: [apps]
    resources: [deployments/finalizers, daemonsets/finalizers]
    verbs: [update]
---
# Source: ceph-csi-drivers/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: storage-nvmeof-csi-ceph-com-nodeplugin-r
  namespace: storage
  labels:
    app.kubernetes.io/name: ceph-csi-drivers
    app.kubernetes.io/instance: csi
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: ceph-csi-drivers-0.1.0
rules:
  - apiGroups: [""]
    resources: [secrets, configmaps]
    verbs: [get]
  - apiGroups: [csiaddons.openshift.io]
    resources: [csiaddonsnodes]
    verbs: [get, list, watch, create, update, delete]
  - apiGroups: [""]
    resources: [pods]
    verbs: [get]
  - apiGroups: [apps]
    resources: [replicasets]
    verbs: [get]
  - apiGroups: [apps]
    resources: [deployments/finalizers, daemonsets/finalizers]
    verbs: [update]
---
# Source: ceph-csi-drivers/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: storage-csi-secrets-r
  namespace: ceph-secrets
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
  name: storage-csi-secrets-r
  namespace: more-secrets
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
  name: storage-csi-kms-tenants-r
  namespace: tenant
  labels:
    app.kubernetes.io/name: ceph-csi-drivers
    app.kubernetes.io/instance: csi
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: ceph-csi-drivers-0.1.0
rules:
  - apiGroups: [""]
    resources: [serviceaccounts, secrets, configmaps]
    verbs: [get]
  - apiGroups: [""]
    resources: [serviceaccounts/token]
    verbs: [create]
---
# Source: ceph-csi-drivers/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: storage-rbd-csi-ceph-com-ctrlplugin-rb
  namespace: storage
  labels:
    app.kubernetes.io/name: ceph-csi-drivers
    app.kubernetes.io/instance: csi
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: ceph-csi-drivers-0.1.0
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: storage-rbd-csi-ceph-com-ctrlplugin-r
subjects:
  - kind: ServiceAccount
    name: storage-rbd-csi-ceph-com-ctrlplugin-sa
    namespace: storage
---
# Source: ceph-csi-drivers/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: storage-rbd-csi-ceph-com-nodeplugin-rb
  namespace: storage
  labels:
    app.kubernetes.io/name: ceph-csi-drivers
    app.kubernetes.io/instance: csi
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: ceph-csi-drivers-0.1.0
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: storage-rbd-csi-ceph-com-nodeplugin-r
subjects:
  - kind: ServiceAccount
    name: storage-rbd-csi-ceph-com-nodeplugin-sa
    namespace: storage
---
# Source: ceph-csi-drivers/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: storage-cephfs-csi-ceph-com-ctrlplugin-rb
  namespace: storage
  labels:
    app.kubernetes.io/name: ceph-csi-drivers
    app.kubernetes.io/instance: csi
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: ceph-csi-drivers-0.1.0
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: storage-cephfs-csi-ceph-com-ctrlplugin-r
subjects:
  - kind: ServiceAccount
    name: storage-cephfs-csi-ceph-com-ctrlplugin-sa
    namespace: storage
---
# Source: ceph-csi-drivers/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: storage-cephfs-csi-ceph-com-nodeplugin-rb
  namespace: storage
  labels:
    app.kubernetes.io/name: ceph-csi-drivers
    app.kubernetes.io/instance: csi
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: ceph-csi-drivers-0.1.0
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: storage-cephfs-csi-ceph-com-nodeplugin-r
subjects:
  - kind: ServiceAccount
    name: storage-cephfs-csi-ceph-com-nodeplugin-sa
    namespace: storage
---
# Source: ceph-csi-drivers/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: storage-nfs-csi-ceph-com-ctrlplugin-rb
  namespace: storage
  labels:
    app.kubernetes.io/name: ceph-csi-drivers
    app.kubernetes.io/instance: csi
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: ceph-csi-drivers-0.1.0
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: storage-nfs-csi-ceph-com-ctrlplugin-r
subjects:
  - kind: ServiceAccount
    name: storage-nfs-csi-ceph-com-ctrlplugin-sa
    namespace: storage
---
# Source: ceph-csi-drivers/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: storage-nvmeof-csi-ceph-com-ctrlplugin-rb
  namespace: storage
  labels:
    app.kubernetes.io/name: ceph-csi-drivers
    app.kubernetes.io/instance: csi
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: ceph-csi-drivers-0.1.0
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: storage-nvmeof-csi-ceph-com-ctrlplugin-r
subjects:
  - kind: ServiceAccount
    name: storage-nvmeof-csi-ceph-com-ctrlplugin-sa
    namespace: storage
---
# Source: ceph-csi-drivers/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: storage-nvmeof-csi-ceph-com-nodeplugin-rb
  namespace: storage
  labels:
    app.kubernetes.io/name: ceph-csi-drivers
    app.kubernetes.io/instance: csi
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: ceph-csi-drivers-0.1.0
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: storage-nvmeof-csi-ceph-com-nodeplugin-r
subjects:
  - kind: ServiceAccount
    name: storage-nvmeof-csi-ceph-com-nodeplugin-sa
    namespace: storage
---
# Source: ceph-csi-drivers/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: storage-csi-secrets-rb
  namespace: ceph-secrets
  labels:
    app.kubernetes.io/name: ceph-csi-drivers
    app.kubernetes.io/instance: csi
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: ceph-csi-drivers-0.1.0
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: storage-csi-secrets-r
subjects:
  - kind: ServiceAccount
    name: storage-rbd-csi-ceph-com-ctrlplugin-sa
    namespace: storage
  - kind: ServiceAccount
    name: storage-rbd-csi-ceph-com-nodeplugin-sa
    namespace: storage
  - kind: ServiceAccount
    name: storage-cephfs-csi-ceph-com-ctrlplugin-sa
    namespace: storage
  - kind: ServiceAccount
    name: storage-cephfs-csi-ceph-com-nodeplugin-sa
    namespace: storage
  - kind: ServiceAccount
    name: storage-nfs-csi-ceph-com-ctrlplugin-sa
    namespace: storage
  - kind: ServiceAccount
    name: storage-nvmeof-csi-ceph-com-ctrlplugin-sa
    namespace: storage
  - kind: ServiceAccount
    name: storage-nvmeof-csi-ceph-com-nodeplugin-sa
    namespace: storage
---
# Source: ceph-csi-drivers/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: storage-csi-secrets-rb
  namespace: more-secrets
  labels:
    app.kubernetes.io/name: ceph-csi-drivers
    app.kubernetes.io/instance: csi
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: ceph-csi-drivers-0.1.0
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: storage-csi-secrets-r
subjects:
  - kind: ServiceAccount
    name: storage-rbd-csi-ceph-com-ctrlplugin-sa
    namespace: storage
  - kind: ServiceAccount
    name: storage-rbd-csi-ceph-com-nodeplugin-sa
    namespace: storage
  - kind: ServiceAccount
    name: storage-cephfs-csi-ceph-com-ctrlplugin-sa
    namespace: storage
  - kind: ServiceAccount
    name: storage-cephfs-csi-ceph-com-nodeplugin-sa
    namespace: storage
  - kind: ServiceAccount
    name: storage-nfs-csi-ceph-com-ctrlplugin-sa
    namespace: storage
  - kind: ServiceAccount
    name: storage-nvmeof-csi-ceph-com-ctrlplugin-sa
    namespace: storage
  - kind: ServiceAccount
    name: storage-nvmeof-csi-ceph-com-nodeplugin-sa
    namespace: storage
---
# Source: ceph-csi-drivers/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: storage-csi-kms-tenants-rb
  namespace: tenant
  labels:
    app.kubernetes.io/name: ceph-csi-drivers
    app.kubernetes.io/instance: csi
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: ceph-csi-drivers-0.1.0
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: storage-csi-kms-tenants-r
subjects:
  - kind: ServiceAccount
    name: storage-rbd-csi-ceph-com-ctrlplugin-sa
    namespace: storage
  - kind: ServiceAccount
    name: storage-rbd-csi-ceph-com-nodeplugin-sa
    namespace: storage
  - kind: ServiceAccount
    name: storage-cephfs-csi-ceph-com-ctrlplugin-sa
    namespace: storage
  - kind: ServiceAccount
    name: storage-cephfs-csi-ceph-com-nodeplugin-sa
    namespace: storage
  - kind: ServiceAccount
    name: storage-nfs-csi-ceph-com-ctrlplugin-sa
    namespace: storage
  - kind: ServiceAccount
    name: storage-nvmeof-csi-ceph-com-ctrlplugin-sa
    namespace: storage
  - kind: ServiceAccount
    name: storage-nvmeof-csi-ceph-com-nodeplugin-sa
    namespace: storage
---
# Source: ceph-csi-drivers/templates/profiles.yaml
apiVersion: csi.ceph.io/v1
kind: CephConnection
metadata:
  name: east
  namespace: storage
  labels:
    app.kubernetes.io/instance: csi
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: ceph-csi-drivers
    helm.sh/chart: ceph-csi-drivers-0.1.0
spec:
  monitors:
  - 10.0.0.1:3300
  rbdMirrorDaemonCount: 2
---
# Source: ceph-csi-drivers/templates/profiles.yaml
apiVersion: csi.ceph.io/v1
kind: ClientProfile
metadata:
  name: east
  namespace: storage
  labels:
    app.kubernetes.io/instance: csi
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: ceph-csi-drivers
    helm.sh/chart: ceph-csi-drivers-0.1.0
    site: east
spec:
  cephConnectionRef:
    name: east
  rbd:
    cephCsiSecrets:
      controllerPublishSecret:
        name: rbd
        namespace: ceph-secrets
---
# Source: ceph-csi-drivers/templates/profiles.yaml
apiVersion: csi.ceph.io/v1
kind: ClientProfileMapping
metadata:
  name: old
  namespace: storage
  labels:
    app.kubernetes.io/instance: csi
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: ceph-csi-drivers
    helm.sh/chart: ceph-csi-drivers-0.1.0
spec:
  mappings:
  - blockPoolIdMapping:
    - - "1"
      - "4"
    localClientProfile: gone
    remoteClientProfile: east
---
# Source: ceph-csi-drivers/templates/profiles.yaml
apiVersion: csi.ceph.io/v1
kind: ClientProfileReplication
metadata:
  name: east-to-west
  namespace: storage
  labels:
    app.kubernetes.io/instance: csi
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: ceph-csi-drivers
    helm.sh/chart: ceph-csi-drivers-0.1.0
spec:
  localClientProfile: east
  rbd:
    poolMapping:
    - name: replicapool
      remoteID: "5"
  remoteClientProfile: west
---
# Source: ceph-csi-drivers/templates/drivers.yaml
apiVersion: csi.ceph.io/v1
kind: Driver
metadata:
  name: storage.rbd.csi.ceph.com
  namespace: storage
  labels:
    app.kubernetes.io/instance: csi
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: ceph-csi-drivers
    helm.sh/chart: ceph-csi-drivers-0.1.0
  annotations:
    addons.csi.ceph.io/volume-condition: "true"
spec:
  controllerPlugin:
    serviceAccountName: storage-rbd-csi-ceph-com-ctrlplugin-sa
    volumes:
    - mount:
        mountPath: /tmp/certificates
        name: tls-key
        readOnly: true
      volume:
        name: tls-key
        secret:
          secretName: snapshot-metadata
  encryption:
    configMapName:
      name: kms
  generateOMapInfo: true
  nodePlugin:
    serviceAccountName: storage-rbd-csi-ceph-com-nodeplugin-sa
    topology:
      domainLabels:
      - topology.kubernetes.io/zone
---
# Source: ceph-csi-drivers/templates/drivers.yaml
apiVersion: csi.ceph.io/v1
kind: Driver
metadata:
  name: storage.cephfs.csi.ceph.com
  namespace: storage
  labels:
    app.kubernetes.io/instance: csi
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: ceph-csi-drivers
    helm.sh/chart: ceph-csi-drivers-0.1.0
spec:
  cephFsClientType: autodetect
  controllerPlugin:
    serviceAccountName: storage-cephfs-csi-ceph-com-ctrlplugin-sa
  deployCsiAddons: false
  kernelMountOptions:
    ms_mode: secure
    noatime: ""
  nodePlugin:
    serviceAccountName: storage-cephfs-csi-ceph-com-nodeplugin-sa
---
# Source: ceph-csi-drivers/templates/drivers.yaml
apiVersion: csi.ceph.io/v1
kind: Driver
metadata:
  name: storage.nfs.csi.ceph.com
  namespace: storage
  labels:
    app.kubernetes.io/instance: csi
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: ceph-csi-drivers
    helm.sh/chart: ceph-csi-drivers-0.1.0
spec:
  controllerPlugin:
    serviceAccountName: storage-nfs-csi-ceph-com-ctrlplugin-sa
  nodePlugin:
    serviceAccountName: storage-nfs-csi-ceph-com-nodeplugin-sa
  snapshotPolicy: none
---
# Source: ceph-csi-drivers/templates/drivers.yaml
apiVersion: csi.ceph.io/v1
kind: Driver
metadata:
  name: storage.nvmeof.csi.ceph.com
  namespace: storage
  labels:
    app.kubernetes.io/instance: csi
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: ceph-csi-drivers
    helm.sh/chart: ceph-csi-drivers-0.1.0
spec:
  attachRequired: true
  controllerPlugin:
    serviceAccountName: storage-nvmeof-csi-ceph-com-ctrlplugin-sa
  nodePlugin:
    serviceAccountName: storage-nvmeof-csi-ceph-com-nodeplugin-sa
  snapshotPolicy: none
---
# Source: ceph-csi-drivers/templates/operatorconfig.yaml
apiVersion: csi.ceph.io/v1
kind: OperatorConfig
metadata:
  name: other-config
  namespace: operator
  labels:
    app.kubernetes.io/instance: csi
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: ceph-csi-drivers
    helm.sh/chart: ceph-csi-drivers-0.1.0
    team: storage
  annotations:
    note: "1"
spec:
  log:
    verbosity: 2
  driverSpecDefaults:
    clusterName: east
    controllerPlugin:
      deploymentStrategy:
        rollingUpdate:
          maxSurge: 25%
          maxUnavailable: 1
        type: RollingUpdate
      replicas: 3
      resources:
        plugin:
          limits:
            memory: 1Gi
          requests:
            cpu: 100m
            memory: 128Mi
    deployCsiAddons: true
    enableFencing: true
    fsGroupPolicy: ReadWriteOnceWithFSType
    grpcTimeout: 60
    imageSet:
      name: images
    leaderElection:
      leaseDuration: 60
      renewDeadline: 40
      retryPeriod: 10
    liveness:
      metricsPort: 9090
    log:
      rotation:
        logHostPath: /var/log/csi
        maxFiles: 3
        maxLogSize: 500Mi
        periodicity: hourly
      verbosity: 5
    nodePlugin:
      affinity:
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms:
            - matchExpressions:
              - key: storage
                operator: Exists
      kubeletDirPath: /var/lib/k0s/kubelet
      tolerations:
      - operator: Exists
      updateStrategy:
        rollingUpdate:
          maxUnavailable: 10%
        type: RollingUpdate
    snapshotPolicy: volumeGroupSnapshot
---
# NOTES
# Ceph CSI drivers in namespace storage:
#   storage.rbd.csi.ceph.com
#   storage.cephfs.csi.ceph.com
#   storage.nfs.csi.ceph.com (without snapshots)
#   storage.nvmeof.csi.ceph.com (without snapshots)
# 
#   kubectl -n storage get drivers.csi.ceph.io
# 
# They can read Secrets in these namespaces only: ceph-secrets, more-secrets, storage.
# If a StorageClass uses Secrets elsewhere, add that namespace to rbac.secretNamespaces.
# 
# The controller of storage.rbd.csi.ceph.com can read Secrets in all namespaces, because
# generateOMapInfo is enabled.
