# RBAC for the operator in one namespace with Drivers, ClientProfiles and the like,
# when it runs the CSI controllers. deploy/common.yaml covers the operator's own
# namespace already: apply this in further namespaces that WATCH_NAMESPACE names, and
# replace "storage" by the namespace. The ClusterRole castellan of deploy/common.yaml
# covers cluster-scoped resources (nodes, CSIDrivers).
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: castellan-csi
  namespace: storage
rules:
  - apiGroups: [csi.ceph.io]
    resources: [drivers, operatorconfigs, cephconnections, clientprofiles, clientprofilemappings, clientprofilereplications]
    verbs: [get, list, watch]
  # Finalizers are kept on these two only.
  - apiGroups: [csi.ceph.io]
    resources: [drivers, clientprofiles]
    verbs: [patch]
  - apiGroups: [csi.ceph.io]
    resources: [drivers/finalizers, clientprofiles/finalizers]
    verbs: [update]
  - apiGroups: [csi.ceph.io]
    resources: [drivers/status, operatorconfigs/status, cephconnections/status, clientprofiles/status, clientprofilemappings/status, clientprofilereplications/status]
    verbs: [patch]
  - apiGroups: [apps]
    resources: [deployments, daemonsets]
    verbs: [get, list, watch, create, patch, delete]
  - apiGroups: [""]
    resources: [configmaps, services]
    verbs: [get, list, watch, create, patch, delete]
  - apiGroups: [networking.k8s.io]
    resources: [networkpolicies]
    verbs: [get, list, watch, create, patch, delete]
  - apiGroups: [""]
    resources: [serviceaccounts]
    verbs: [get]
  # To report why a driver pod does not run.
  - apiGroups: [""]
    resources: [pods]
    verbs: [list]
  - apiGroups: [events.k8s.io]
    resources: [events]
    verbs: [create, patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: castellan-csi
  namespace: storage
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: castellan-csi
subjects:
  - kind: ServiceAccount
    name: rook-ceph-system
    namespace: rook-ceph
