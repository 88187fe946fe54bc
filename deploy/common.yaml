# ServiceAccounts and RBAC for the operator and the cluster's pods, in the namespace rook-ceph.
#
# Apply it before operator.yaml. For a cluster in a second namespace, apply the part
# between the two lines of "=" there too (see docs/guides/operator.md).
#
# Every rule is used; test/rbac checks that none is too broad
# (no pods/exec, nodes/proxy, escalate, bind, impersonate, no wildcard, and no Secret
# outside of this namespace).
apiVersion: v1
kind: Namespace
metadata:
  name: rook-ceph
  labels:
    # OSDs and the Jobs that prepare disks are privileged: they open block devices of
    # the host. Everything else here complies with "restricted".
    pod-security.kubernetes.io/enforce: privileged
---
# The operator's permissions on cluster-scoped resources.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: castellan
rules:
  - apiGroups: [""]
    resources: [nodes]
    verbs: [get, list, watch]
  # PersistentVolumes block the deletion of their cluster or pool.
  - apiGroups: [""]
    resources: [persistentvolumes]
    verbs: [list]
  # Bound bucket claims block the deletion of their object store.
  - apiGroups: [objectbucket.io]
    resources: [objectbuckets]
    verbs: [list]
  - apiGroups: [storage.k8s.io]
    resources: [csidrivers]
    verbs: [get, list, watch, create, patch, delete]
  # Authenticate and authorize metrics requests.
  - apiGroups: [authentication.k8s.io]
    resources: [tokenreviews]
    verbs: [create]
  - apiGroups: [authorization.k8s.io]
    resources: [subjectaccessreviews]
    verbs: [create]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: castellan
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: castellan
subjects:
  - kind: ServiceAccount
    name: rook-ceph-system
    namespace: rook-ceph
---
# Bind this to the ServiceAccount that scrapes the operator's metrics.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: castellan-metrics-reader
rules:
  - nonResourceURLs: [/metrics]
    verbs: [get]
---
# The OSD prepare ServiceAccount may write only node status ConfigMaps.
# A Role cannot select ConfigMaps by name pattern, but this policy can.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: castellan-node-reports
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [""]
        apiVersions: [v1]
        operations: [CREATE, UPDATE]
        resources: [configmaps]
  matchConditions:
    - name: node-account
      expression: request.userInfo.username.startsWith('system:serviceaccount:') && request.userInfo.username.endsWith(':rook-ceph-osd')
  validations:
    - expression: object.metadata.name.matches('^(rook-ceph-osd-.+-status|local-device-.+)$')
      message: the account rook-ceph-osd writes only ConfigMaps rook-ceph-osd-<node>-status and local-device-<node>
    - expression: oldObject == null || oldObject.metadata.?ownerReferences.orValue([]) == object.metadata.?ownerReferences.orValue([])
      message: the account rook-ceph-osd does not change owners
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: castellan-node-reports
spec:
  policyName: castellan-node-reports
  validationActions: [Deny]
---
# ======================================================================== namespace
apiVersion: v1
kind: ServiceAccount
metadata:
  name: rook-ceph-system
  namespace: rook-ceph
---
# Mons, and all pods that need no API access.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: rook-ceph-default
  namespace: rook-ceph
automountServiceAccountToken: false
---
# OSDs, and the Jobs that prepare disks and report on them.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: rook-ceph-osd
  namespace: rook-ceph
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: rook-ceph-mgr
  namespace: rook-ceph
automountServiceAccountToken: false
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: rook-ceph-rgw
  namespace: rook-ceph
automountServiceAccountToken: false
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: rook-ceph-cmd-reporter
  namespace: rook-ceph
automountServiceAccountToken: false
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: rook-ceph-system
  namespace: rook-ceph
rules:
  - apiGroups: [ceph.rook.io]
    resources:
      - cephblockpoolradosnamespaces
      - cephblockpools
      - cephbucketnotifications
      - cephbuckettopics
      - cephclients
      - cephclusters
      - cephcosidrivers
      - cephfilesystemmirrors
      - cephfilesystems
      - cephfilesystemsubvolumegroups
      - cephnfses
      - cephnvmeofgateways
      - cephobjectrealms
      - cephobjectstoreaccounts
      - cephobjectstores
      - cephobjectstoreusers
      - cephobjectzonegroups
      - cephobjectzones
      - cephrbdmirrors
    verbs: [get, list, watch]
  # Finalizers and status.
  - apiGroups: [ceph.rook.io]
    resources: [cephblockpoolradosnamespaces, cephblockpools, cephclients, cephclusters, cephclusters/status]
    verbs: [patch]
  - apiGroups: [ceph.rook.io]
    resources: [cephfilesystems, cephfilesystemsubvolumegroups, cephobjectstores]
    verbs: [patch]
  # Every kind reports its status, if only to say that it is not supported.
  - apiGroups: [ceph.rook.io]
    resources:
      - cephblockpoolradosnamespaces/status
      - cephblockpools/status
      - cephbucketnotifications/status
      - cephbuckettopics/status
      - cephclients/status
      - cephfilesystemmirrors/status
      - cephfilesystems/status
      - cephfilesystemsubvolumegroups/status
      - cephnfses/status
      - cephnvmeofgateways/status
      - cephobjectrealms/status
      - cephobjectstoreaccounts/status
      - cephobjectstores/status
      - cephobjectstoreusers/status
      - cephobjectzonegroups/status
      - cephobjectzones/status
      - cephrbdmirrors/status
    verbs: [patch]
  # Needed to set blockOwnerDeletion where the API server enforces it.
  - apiGroups: [ceph.rook.io]
    resources: [cephclients/finalizers, cephclusters/finalizers]
    verbs: [update]
  - apiGroups: [csi.ceph.io]
    resources: [cephconnections, clientprofilemappings, clientprofilereplications, clientprofiles, drivers, operatorconfigs]
    verbs: [get, list, watch, patch]
  # CSI configuration and pool mappings derived from a CephCluster.
  - apiGroups: [csi.ceph.io]
    resources: [cephconnections]
    verbs: [create]
  - apiGroups: [csi.ceph.io]
    resources: [clientprofilemappings, clientprofilereplications, clientprofiles]
    verbs: [create, delete]
  - apiGroups: [csi.ceph.io]
    resources:
      - cephconnections/status
      - clientprofilemappings/status
      - clientprofilereplications/status
      - clientprofiles/status
      - drivers/status
      - operatorconfigs/status
    verbs: [patch]
  - apiGroups: [csi.ceph.io]
    resources: [cephconnections/finalizers, clientprofiles/finalizers, drivers/finalizers, operatorconfigs/finalizers]
    verbs: [update]
  - apiGroups: [""]
    resources: [configmaps, persistentvolumeclaims, pods, secrets, services]
    verbs: [get, list, watch, create, patch, delete]
  - apiGroups: [""]
    resources: [serviceaccounts]
    verbs: [get]
  - apiGroups: [apps]
    resources: [daemonsets, deployments]
    verbs: [get, list, watch, create, patch, delete]
  - apiGroups: [batch]
    resources: [cronjobs, jobs]
    verbs: [get, list, watch, create, patch, delete]
  - apiGroups: [policy]
    resources: [poddisruptionbudgets]
    verbs: [get, list, watch, create, patch, delete]
  - apiGroups: [discovery.k8s.io]
    resources: [endpointslices]
    verbs: [get, list, watch, create, patch, delete]
  - apiGroups: [networking.k8s.io]
    resources: [networkpolicies]
    verbs: [get, list, watch, create, patch, delete]
  # Where the Prometheus operator is installed and spec.monitoring.enabled is set.
  - apiGroups: [monitoring.coreos.com]
    resources: [servicemonitors]
    verbs: [get, create, patch, delete]
  # Only an event says why a Job's pod was denied or a volume cannot be mounted.
  - apiGroups: [""]
    resources: [events]
    verbs: [list]
  - apiGroups: [events.k8s.io]
    resources: [events]
    verbs: [create, patch]
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [get, create, update]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: rook-ceph-system
  namespace: rook-ceph
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: rook-ceph-system
subjects:
  - kind: ServiceAccount
    name: rook-ceph-system
    namespace: rook-ceph
---
# Per-node device reports. The ConfigMap names are further limited by
# the policy castellan-node-reports.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: rook-ceph-osd
  namespace: rook-ceph
rules:
  - apiGroups: [""]
    resources: [configmaps]
    verbs: [create, patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: rook-ceph-osd
  namespace: rook-ceph
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: rook-ceph-osd
subjects:
  - kind: ServiceAccount
    name: rook-ceph-osd
    namespace: rook-ceph
# ======================================================================== namespace
