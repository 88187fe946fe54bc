# Generated from deploy/charts/rook-ceph by hack/manifests; do not edit.
#
# The namespace, ServiceAccounts and RBAC. Apply it before operator.yaml.
apiVersion: v1
kind: Namespace
metadata:
  name: rook-ceph # namespace:cluster
  labels:
    # Ceph's daemons use host paths, and OSDs open the host's block devices.
    pod-security.kubernetes.io/enforce: privileged
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: rook-ceph-system
  namespace: rook-ceph # namespace:operator
  labels:
    operator: rook
    storage-backend: ceph
    app.kubernetes.io/name: rook-ceph
    app.kubernetes.io/part-of: rook-ceph-operator
---
# The operator's cluster-wide permissions.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: rook-ceph-global
  labels:
    operator: rook
    storage-backend: ceph
    app.kubernetes.io/name: rook-ceph
    app.kubernetes.io/part-of: rook-ceph-operator
rules:
  # Find the namespaces to watch.
  - apiGroups: [ceph.rook.io]
    resources: [cephclusters]
    verbs: [list, watch]
  - apiGroups: [csi.ceph.io]
    resources: [drivers]
    verbs: [list, watch]
  - apiGroups: [storage.k8s.io]
    resources: [storageclasses]
    verbs: [get, list, watch]
  - apiGroups: [""]
    resources: [nodes]
    verbs: [get, list, watch]
  # PersistentVolumes block the deletion of their cluster or pool, and their devices never become OSDs.
  - apiGroups: [""]
    resources: [persistentvolumes]
    verbs: [list]
  # Attached volumes block the removal of their cephx key.
  - apiGroups: [storage.k8s.io]
    resources: [volumeattachments]
    verbs: [list]
  # Bound bucket claims block the deletion of their object store.
  - apiGroups: [objectbucket.io]
    resources: [objectbuckets]
    verbs: [list]
  - apiGroups: [storage.k8s.io]
    resources: [csidrivers]
    verbs: [get, list, watch, create, patch, delete]
  # spec.network.selectors may name any namespace.
  - apiGroups: [k8s.cni.cncf.io]
    resources: [network-attachment-definitions]
    verbs: [get]
  # Detect a running Rook or ceph-csi-operator in any namespace.
  - apiGroups: [apps]
    resources: [deployments]
    verbs: [list]
  # Authenticate and authorize metrics requests.
  - apiGroups: [authentication.k8s.io]
    resources: [tokenreviews]
    verbs: [create]
  - apiGroups: [authorization.k8s.io]
    resources: [subjectaccessreviews]
    verbs: [create]
---
# The operator's permissions in each namespace that it manages, granted there by a RoleBinding.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: rook-ceph-cluster-mgmt
  labels:
    operator: rook
    storage-backend: ceph
    app.kubernetes.io/name: rook-ceph
    app.kubernetes.io/part-of: rook-ceph-operator
rules:
  # Patch is for finalizers. Where the API server enforces it, blockOwnerDeletion needs the update.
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
    verbs: [get, list, watch, patch]
  - apiGroups: [ceph.rook.io]
    resources:
      - cephblockpoolradosnamespaces/finalizers
      - cephblockpools/finalizers
      - cephbucketnotifications/finalizers
      - cephbuckettopics/finalizers
      - cephclients/finalizers
      - cephclusters/finalizers
      - cephcosidrivers/finalizers
      - cephfilesystemmirrors/finalizers
      - cephfilesystems/finalizers
      - cephfilesystemsubvolumegroups/finalizers
      - cephnfses/finalizers
      - cephnvmeofgateways/finalizers
      - cephobjectrealms/finalizers
      - cephobjectstoreaccounts/finalizers
      - cephobjectstores/finalizers
      - cephobjectstoreusers/finalizers
      - cephobjectzonegroups/finalizers
      - cephobjectzones/finalizers
      - cephrbdmirrors/finalizers
    verbs: [update]
  - apiGroups: [ceph.rook.io]
    resources:
      - cephblockpoolradosnamespaces/status
      - cephblockpools/status
      - cephbucketnotifications/status
      - cephbuckettopics/status
      - cephclients/status
      - cephclusters/status
      - cephcosidrivers/status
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
  - apiGroups: [csi.ceph.io]
    resources: [cephconnections, clientprofilemappings, clientprofilereplications, clientprofiles, drivers, operatorconfigs]
    verbs: [get, list, watch, patch]
  # CSI configuration and pool mappings derived from a CephCluster.
  # OwnerReferencesPermissionEnforcement requires "delete" to change an object's owners.
  - apiGroups: [csi.ceph.io]
    resources: [cephconnections, clientprofilemappings, clientprofilereplications, clientprofiles]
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
  # OpenShift requires this for an EndpointSlice with Service or pod addresses, such as the mons'.
  - apiGroups: [discovery.k8s.io]
    resources: [endpointslices/restricted]
    verbs: [create]
  - apiGroups: [networking.k8s.io]
    resources: [networkpolicies]
    verbs: [get, list, watch, create, patch, delete]
  # Where the Prometheus operator is installed and spec.monitoring.enabled is set.
  - apiGroups: [monitoring.coreos.com]
    resources: [servicemonitors]
    verbs: [get, create, patch, delete]
  # For spec.network.multiClusterService.
  - apiGroups: [multicluster.x-k8s.io]
    resources: [serviceexports]
    verbs: [get, list, create, delete]
  # Only an event says why a Job's pod was denied or a volume cannot be mounted.
  - apiGroups: [""]
    resources: [events]
    verbs: [list]
  - apiGroups: [events.k8s.io]
    resources: [events]
    verbs: [create, patch]
---
# Bind this to the ServiceAccount that scrapes the operator's metrics.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: castellan-metrics-reader
  labels:
    operator: rook
    storage-backend: ceph
    app.kubernetes.io/name: rook-ceph
    app.kubernetes.io/part-of: rook-ceph-operator
rules:
  - nonResourceURLs: [/metrics]
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: rook-ceph-global
  labels:
    operator: rook
    storage-backend: ceph
    app.kubernetes.io/name: rook-ceph
    app.kubernetes.io/part-of: rook-ceph-operator
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: rook-ceph-global}
subjects:
  - kind: ServiceAccount
    name: rook-ceph-system
    namespace: rook-ceph # namespace:operator
---
# Leader election.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: rook-ceph-system
  namespace: rook-ceph # namespace:operator
  labels:
    operator: rook
    storage-backend: ceph
    app.kubernetes.io/name: rook-ceph
    app.kubernetes.io/part-of: rook-ceph-operator
rules:
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [get, create, update]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: rook-ceph-system
  namespace: rook-ceph # namespace:operator
  labels:
    operator: rook
    storage-backend: ceph
    app.kubernetes.io/name: rook-ceph
    app.kubernetes.io/part-of: rook-ceph-operator
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: rook-ceph-system}
subjects:
  - kind: ServiceAccount
    name: rook-ceph-system
    namespace: rook-ceph # namespace:operator
---
# The OSD prepare ServiceAccount may write only node status ConfigMaps.
# A Role cannot select ConfigMaps by name pattern, but this policy can.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: castellan-node-reports
  labels:
    operator: rook
    storage-backend: ceph
    app.kubernetes.io/name: rook-ceph
    app.kubernetes.io/part-of: rook-ceph-operator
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
# The import of an external cluster has objects of the same names as the identity of a managed one.
# It is recognized by its placeholders.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: castellan-identity
  labels:
    operator: rook
    storage-backend: ceph
    app.kubernetes.io/name: rook-ceph
    app.kubernetes.io/part-of: rook-ceph-operator
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [""]
        apiVersions: [v1]
        operations: [UPDATE]
        resources: [secrets, configmaps]
        resourceNames: [rook-ceph-mon, rook-ceph-mon-endpoints]
  variables:
    - {name: before, expression: "dyn(oldObject).?data.orValue({})"}
    - {name: after, expression: "dyn(object).?data.orValue({})"}
    - {name: placeholder, expression: "'bW9uLXNlY3JldA=='"}
  validations:
    - expression: >-
        variables.after[?'mon-secret'].orValue('') != variables.placeholder ||
        variables.before[?'mon-secret'].orValue('') in ['', variables.placeholder] ||
        'castellan.ceph.io/imported' in oldObject.metadata.?annotations.orValue({})
      message: this would overwrite the keys of the Ceph cluster in this namespace; import the external cluster into another one
    - expression: >-
        variables.after[?'mapping'].orValue('') != '{}' ||
        !variables.before[?'mapping'].orValue('').startsWith('{"node":{"')
      message: this would overwrite the mons of the Ceph cluster in this namespace; import the external cluster into another one
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: castellan-node-reports
  labels:
    operator: rook
    storage-backend: ceph
    app.kubernetes.io/name: rook-ceph
    app.kubernetes.io/part-of: rook-ceph-operator
spec:
  policyName: castellan-node-reports
  validationActions: [Deny]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: castellan-identity
  labels:
    operator: rook
    storage-backend: ceph
    app.kubernetes.io/name: rook-ceph
    app.kubernetes.io/part-of: rook-ceph-operator
spec:
  policyName: castellan-identity
  validationActions: [Deny]
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: rook-ceph-cmd-reporter
  namespace: rook-ceph # namespace:cluster
  labels:
    operator: rook
    storage-backend: ceph
    app.kubernetes.io/name: rook-ceph
    app.kubernetes.io/part-of: rook-ceph-operator
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: rook-ceph-default
  namespace: rook-ceph # namespace:cluster
  labels:
    operator: rook
    storage-backend: ceph
    app.kubernetes.io/name: rook-ceph
    app.kubernetes.io/part-of: rook-ceph-operator
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: rook-ceph-mgr
  namespace: rook-ceph # namespace:cluster
  labels:
    operator: rook
    storage-backend: ceph
    app.kubernetes.io/name: rook-ceph
    app.kubernetes.io/part-of: rook-ceph-operator
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: rook-ceph-nvmeof
  namespace: rook-ceph # namespace:cluster
  labels:
    operator: rook
    storage-backend: ceph
    app.kubernetes.io/name: rook-ceph
    app.kubernetes.io/part-of: rook-ceph-operator
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: rook-ceph-osd
  namespace: rook-ceph # namespace:cluster
  labels:
    operator: rook
    storage-backend: ceph
    app.kubernetes.io/name: rook-ceph
    app.kubernetes.io/part-of: rook-ceph-operator
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: rook-ceph-purge-osd
  namespace: rook-ceph # namespace:cluster
  labels:
    operator: rook
    storage-backend: ceph
    app.kubernetes.io/name: rook-ceph
    app.kubernetes.io/part-of: rook-ceph-operator
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: rook-ceph-rgw
  namespace: rook-ceph # namespace:cluster
  labels:
    operator: rook
    storage-backend: ceph
    app.kubernetes.io/name: rook-ceph
    app.kubernetes.io/part-of: rook-ceph-operator
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: rook-ceph-mgr
  namespace: rook-ceph # namespace:cluster
  labels:
    operator: rook
    storage-backend: ceph
    app.kubernetes.io/name: rook-ceph
    app.kubernetes.io/part-of: rook-ceph-operator
rules:
  - apiGroups:
    - ""
    resources:
    - pods
    verbs:
    - get
    - list
    - update
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: rook-ceph-osd
  namespace: rook-ceph # namespace:cluster
  labels:
    operator: rook
    storage-backend: ceph
    app.kubernetes.io/name: rook-ceph
    app.kubernetes.io/part-of: rook-ceph-operator
rules:
  - apiGroups:
    - ""
    resources:
    - configmaps
    verbs:
    - create
    - patch
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: rook-ceph-purge-osd
  namespace: rook-ceph # namespace:cluster
  labels:
    operator: rook
    storage-backend: ceph
    app.kubernetes.io/name: rook-ceph
    app.kubernetes.io/part-of: rook-ceph-operator
rules:
  - apiGroups:
    - apps
    resources:
    - deployments
    verbs:
    - get
    - patch
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: rook-ceph-cluster-mgmt
  namespace: rook-ceph # namespace:cluster
  labels:
    operator: rook
    storage-backend: ceph
    app.kubernetes.io/name: rook-ceph
    app.kubernetes.io/part-of: rook-ceph-operator
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: rook-ceph-cluster-mgmt}
subjects:
  - kind: ServiceAccount
    name: rook-ceph-system
    namespace: rook-ceph # namespace:operator
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: rook-ceph-mgr
  namespace: rook-ceph # namespace:cluster
  labels:
    operator: rook
    storage-backend: ceph
    app.kubernetes.io/name: rook-ceph
    app.kubernetes.io/part-of: rook-ceph-operator
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: rook-ceph-mgr}
subjects:
  - kind: ServiceAccount
    name: rook-ceph-mgr
    namespace: rook-ceph # namespace:cluster
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: rook-ceph-osd
  namespace: rook-ceph # namespace:cluster
  labels:
    operator: rook
    storage-backend: ceph
    app.kubernetes.io/name: rook-ceph
    app.kubernetes.io/part-of: rook-ceph-operator
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: rook-ceph-osd}
subjects:
  - kind: ServiceAccount
    name: rook-ceph-osd
    namespace: rook-ceph # namespace:cluster
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: rook-ceph-purge-osd
  namespace: rook-ceph # namespace:cluster
  labels:
    operator: rook
    storage-backend: ceph
    app.kubernetes.io/name: rook-ceph
    app.kubernetes.io/part-of: rook-ceph-operator
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: rook-ceph-purge-osd}
subjects:
  - kind: ServiceAccount
    name: rook-ceph-purge-osd
    namespace: rook-ceph # namespace:cluster
