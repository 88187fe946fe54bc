apiVersion: v1
kind: ServiceAccount
metadata: {name: rook-ceph-system, namespace: rook-ceph}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: rook-ceph-cmd-reporter, namespace: rook-ceph}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: rook-ceph-global}
rules: [{apiGroups: [""], resources: [nodes/proxy], verbs: [get]}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: rook-ceph-global}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: rook-ceph-global}
subjects: [{kind: ServiceAccount, name: rook-ceph-system, namespace: rook-ceph}]
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: objectstorage-provisioner, namespace: rook-ceph}
