# Generated from deploy/charts/rook-ceph by hack/manifests; do not edit.
#
# The namespace, ServiceAccounts, RBAC and admission policies. Apply it before operator.yaml.
apiVersion: v1
kind: Namespace
metadata:
  name: rook-ceph # namespace:cluster
  annotations:
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    kustomize.toolkit.fluxcd.io/prune: disabled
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
  # Report why a CephCluster in another namespace is not served.
  - apiGroups: [ceph.rook.io]
    resources: [cephclusters/status]
    verbs: [patch]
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
    verbs: [get, list]
  # Scheduled backups hold the PVCs, their snapshots and their namespaces, with the labels that policies select.
  - apiGroups: [""]
    resources: [namespaces, persistentvolumeclaims]
    verbs: [list]
  - apiGroups: [snapshot.storage.k8s.io]
    resources: [volumesnapshotclasses, volumesnapshotcontents, volumesnapshots]
    verbs: [list]
  # Attached volumes block the removal of their cephx key, and show what a lost node holds.
  - apiGroups: [storage.k8s.io]
    resources: [volumeattachments]
    verbs: [get, list, watch]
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
# Leader election, and replacing the CSI pods of an older Rook, whose Leases have to be released.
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
    verbs: [get, create, update, patch]
  - apiGroups: [csi.ceph.io]
    resources: [drivers]
    verbs: [create]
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
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: castellan-purge-requests
  labels:
    operator: rook
    storage-backend: ceph
    app.kubernetes.io/name: rook-ceph
    app.kubernetes.io/part-of: rook-ceph-operator
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - {apiGroups: [apps], apiVersions: [v1], operations: [UPDATE], resources: [deployments]}
  matchConditions:
    - name: purge-account
      expression: >-
        request.userInfo.username.startsWith('system:serviceaccount:') && request.userInfo.username.endsWith(':rook-ceph-purge-osd')
  variables:
    - {name: before, expression: "oldObject.metadata.?annotations.orValue({})"}
    - {name: after, expression: "object.metadata.?annotations.orValue({})"}
  validations:
    - expression: >-
        oldObject.metadata.?labels[?'app'].orValue('') == 'rook-ceph-osd' && object.spec == oldObject.spec &&
        object.metadata.?labels == oldObject.metadata.?labels &&
        object.metadata.?ownerReferences == oldObject.metadata.?ownerReferences &&
        object.metadata.?finalizers == oldObject.metadata.?finalizers &&
        [variables.before, variables.after].all(m, m.all(k,
        k in ["castellan.ceph.io/remove-osd","osd.rook.io/replace","castellan.ceph.io/preserve-pvc"] || variables.before[?k] == variables.after[?k]))
      message: this ServiceAccount changes only the annotations castellan.ceph.io/remove-osd, osd.rook.io/replace and castellan.ceph.io/preserve-pvc of objects labelled app=rook-ceph-osd
    - expression: >-
        variables.before[?'osd.rook.io/replace'] == variables.after[?'osd.rook.io/replace'] ||
        variables.after[?'osd.rook.io/replace'].orValue('').matches('^yes-really-replace-osd-[0-9]+$')
      message: this ServiceAccount requests a replacement, but cannot cancel one, or agree to fewer copies or a loss of data
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: castellan-tenant-credentials
  labels:
    operator: rook
    storage-backend: ceph
    app.kubernetes.io/name: rook-ceph
    app.kubernetes.io/part-of: rook-ceph-operator
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - {apiGroups: [""], apiVersions: [v1], operations: [CREATE, UPDATE, DELETE], resources: [secrets, configmaps]}
  matchConditions:
    - name: operator-elsewhere
      expression: >-
        request.userInfo.username.startsWith('system:serviceaccount:') && request.userInfo.username.endsWith(':rook-ceph-system') &&
        !authorizer.group('').resource(request.resource.resource).namespace(request.namespace).check('watch').allowed()
  variables:
    - {name: subject, expression: "oldObject == null ? object : oldObject"}
    - name: owned
      expression: variables.subject.metadata.?ownerReferences.orValue([]).exists(r, r.kind in ['ObjectBucketClaim', 'CephObjectStoreUser'])
    - name: labelled
      expression: variables.subject.metadata.?labels.orValue({}).exists(k, k in ['bucket-provisioner', 'rook_object_store'])
  validations:
    - expression: variables.owned || (oldObject != null && variables.labelled)
      message: outside its namespaces the operator writes only what belongs to an ObjectBucketClaim or a CephObjectStoreUser
    - expression: dyn(variables.subject).?type.orValue('Opaque') in ['Opaque', 'kubernetes.io/rook']
      message: outside its namespaces the operator writes only Secrets of the types Opaque and kubernetes.io/rook
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: castellan-unserved-clusters
  labels:
    operator: rook
    storage-backend: ceph
    app.kubernetes.io/name: rook-ceph
    app.kubernetes.io/part-of: rook-ceph-operator
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - {apiGroups: [ceph.rook.io], apiVersions: [v1], operations: [UPDATE], resources: [cephclusters/status]}
  matchConditions:
    - name: operator-elsewhere
      expression: >-
        request.userInfo.username.startsWith('system:serviceaccount:') && request.userInfo.username.endsWith(':rook-ceph-system') &&
        !['patch', 'update'].exists(verb, authorizer.group('ceph.rook.io').resource('cephclusters').namespace(request.namespace).check(verb).allowed())
  validations:
    - expression: >-
        [object, oldObject].all(o, dyn(o).?status.orValue({}).all(k, k in ['message', 'conditions', 'observedGeneration']))
      message: outside its namespaces the operator writes only a message, and only to a CephCluster that no operator serves
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: castellan-csi-volumes
  labels:
    operator: rook
    storage-backend: ceph
    app.kubernetes.io/name: rook-ceph
    app.kubernetes.io/part-of: rook-ceph-operator
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - {apiGroups: [""], apiVersions: [v1], operations: [CREATE], resources: [persistentvolumes]}
  matchConditions:
    - name: controller-account
      expression: >-
        request.userInfo.username.startsWith('system:serviceaccount:') && request.userInfo.username.endsWith('-ctrlplugin-sa')
  validations:
    - expression: has(object.spec.csi)
      message: a CSI controller creates only CSI volumes
---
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
      - {apiGroups: [""], apiVersions: [v1], operations: [CREATE, UPDATE], resources: [configmaps]}
  matchConditions:
    - name: node-account
      expression: >-
        request.userInfo.username.startsWith('system:serviceaccount:') && request.userInfo.username.endsWith(':rook-ceph-osd') &&
        !authorizer.group('').resource('configmaps').namespace(request.namespace).check('update').allowed()
  variables:
    - {name: nodes, expression: "request.userInfo.?extra[?'authentication.kubernetes.io/node-name'].orValue([])"}
  validations:
    - expression: variables.nodes.exists(n, object.metadata.name in ['rook-ceph-osd-' + n + '-status', 'local-device-' + n])
      message: rook-ceph-osd writes only the ConfigMaps rook-ceph-osd-<node>-status and local-device-<node> of the node in its token
    # With another label, a report could pass for a record of the operator, or of any program that selects ConfigMaps.
    - expression: >-
        object.metadata.?labels.orValue({}).all(k,
        (oldObject != null && oldObject.metadata.?labels[?k] == object.metadata.labels[?k]) ||
        (k == 'app' && object.metadata.labels[k] == (object.metadata.name.startsWith('local-device-') ? 'rook-discover' : 'rook-ceph-osd')) ||
        k in ['status', 'node', 'rook.io/node', 'rook_cluster', 'castellan.ceph.io/owned', 'castellan.ceph.io/request', 'castellan.ceph.io/pending',
        'castellan.ceph.io/after-watch', 'castellan.ceph.io/after-attempt', 'castellan.ceph.io/after-restart'])
      message: rook-ceph-osd sets only the labels of a report; if a mutating webhook adds others, exempt this ServiceAccount from it
    - expression: >-
        object.metadata.?ownerReferences.orValue([]) == (oldObject == null ? [] : oldObject.metadata.?ownerReferences.orValue([]))
      message: rook-ceph-osd does not change ownerReferences
    - expression: >-
        object.metadata.?finalizers.orValue([]) == (oldObject == null ? [] : oldObject.metadata.?finalizers.orValue([]))
      message: rook-ceph-osd does not change finalizers
---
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
    - name: managed
      expression: >-
        !(variables.before[?'mon-secret'].orValue('') in ['', variables.placeholder]) &&
        !('castellan.ceph.io/imported' in oldObject.metadata.?annotations.orValue({}))
  validations:
    - expression: >-
        !variables.managed || variables.after[?'mon-secret'].orValue('') != variables.placeholder &&
        variables.after[?'ceph-username'].orValue('') in [string(variables.before[?'ceph-username'].orValue('')), 'Y2xpZW50LmFkbWlu']
      message: this would overwrite the keys of the Ceph cluster in this namespace; import the external cluster into another one
    - expression: >-
        !variables.managed || variables.after[?'mon-secret'] != variables.before[?'mon-secret'] ||
        variables.before[?'fsid'].orValue('') == '' || variables.after[?'fsid'].orValue('') in ['', string(variables.before['fsid'])]
      message: >-
        this would overwrite the fsid of the Ceph cluster in this namespace; to bring back an earlier cluster from its disks, run
        kubectl castellan restore
    - expression: >-
        variables.after[?'mapping'].orValue('') != '{}' ||
        !variables.before[?'mapping'].orValue('').startsWith('{"node":{"')
      message: this would overwrite the mons of the Ceph cluster in this namespace; import the external cluster into another one
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: castellan-stopped-operator
  labels:
    operator: rook
    storage-backend: ceph
    app.kubernetes.io/name: rook-ceph
    app.kubernetes.io/part-of: rook-ceph-operator
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - {apiGroups: [apps], apiVersions: [v1], operations: [UPDATE], resources: [deployments, deployments/scale], resourceNames: [rook-ceph-operator]}
  matchConditions:
    - {name: own-operator, expression: "request.namespace == 'rook-ceph'"}
  validations:
    - expression: dyn(object).spec.?replicas.orValue(0) > 0 || dyn(oldObject).spec.?replicas.orValue(0) == 0
      message: >-
        if you follow a guide of Rook, start the operator again and use kubectl castellan restore-deleted, osd remove, cluster stop or
        restore instead; Rook's guide for a deleted CephCluster would print all Secrets
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: castellan-chart-defaults
  labels:
    operator: rook
    storage-backend: ceph
    app.kubernetes.io/name: rook-ceph
    app.kubernetes.io/part-of: rook-ceph-operator
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - {apiGroups: [ceph.rook.io], apiVersions: [v1], operations: [UPDATE], resources: [cephclusters, cephobjectstores]}
  matchConditions:
    # Of a store, the defaults decide only the data pool.
    - name: depends-on-defaults
      expression: request.resource.resource == 'cephclusters' || dyn(object).spec.?dataPool != dyn(oldObject).spec.?dataPool
  variables:
    - {name: before, expression: "'castellan.ceph.io/chart-defaults' in oldObject.metadata.?annotations.orValue({})"}
    - {name: after, expression: "'castellan.ceph.io/chart-defaults' in object.metadata.?annotations.orValue({})"}
  validations:
    - expression: variables.before || !variables.after
      message: >-
        this cluster was created with Rook's defaults, and others would change its disks, pools and StorageClasses: add
        "rookDefaults: v1.20", or the release of Rook that it came from, to the values of the chart rook-ceph-cluster
    - expression: variables.after || !variables.before
      message: >-
        this cluster was created with Castellan's defaults, and Rook's could format more disks and change its pools: remove rookDefaults from
        the values of the chart rook-ceph-cluster, or keep the annotation castellan.ceph.io/chart-defaults
---
# The purge Job asks the operator to remove OSDs, or to replace them if it is forced.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: castellan-purge-requests
  labels:
    operator: rook
    storage-backend: ceph
    app.kubernetes.io/name: rook-ceph
    app.kubernetes.io/part-of: rook-ceph-operator
spec:
  policyName: castellan-purge-requests
  validationActions: [Deny]
---
# Outside its namespaces, which are those where it may watch them, the operator writes only the Secrets and
# ConfigMaps of bucket claims and object users. A restored one may have lost its owner, but keeps its label.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: castellan-tenant-credentials
  labels:
    operator: rook
    storage-backend: ceph
    app.kubernetes.io/name: rook-ceph
    app.kubernetes.io/part-of: rook-ceph-operator
spec:
  policyName: castellan-tenant-credentials
  validationActions: [Deny]
---
# The status of a CephCluster names the image that its daemons run. An operator that may not change the
# CephCluster itself only says why it is not served.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: castellan-unserved-clusters
  labels:
    operator: rook
    storage-backend: ceph
    app.kubernetes.io/name: rook-ceph
    app.kubernetes.io/part-of: rook-ceph-operator
spec:
  policyName: castellan-unserved-clusters
  validationActions: [Deny]
---
# A PersistentVolume with a host path would give a CSI controller the files of any node.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: castellan-csi-volumes
  labels:
    operator: rook
    storage-backend: ceph
    app.kubernetes.io/name: rook-ceph
    app.kubernetes.io/part-of: rook-ceph-operator
spec:
  policyName: castellan-csi-volumes
  validationActions: [Deny]
---
# A node writes only its own reports. The operator learns the node from a report's name.
# Rook's Role, which may update ConfigMaps, is exempt, so that Rook keeps working in other namespaces.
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
# The import of an external cluster has objects of the same names as the identity of a managed one.
# It is recognized by its placeholders, or by its user. Rook's guide to adopting a cluster changes only the fsid.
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
# Rook's runbooks begin by stopping the operator. That is not denied, because it is also how to halt the operator in an emergency.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: castellan-stopped-operator
  labels:
    operator: rook
    storage-backend: ceph
    app.kubernetes.io/name: rook-ceph
    app.kubernetes.io/part-of: rook-ceph-operator
spec:
  policyName: castellan-stopped-operator
  validationActions: [Warn]
---
# Under Argo CD, the cluster chart cannot see which defaults a cluster was created with. It marks what it has assumed.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: castellan-chart-defaults
  labels:
    operator: rook
    storage-backend: ceph
    app.kubernetes.io/name: rook-ceph
    app.kubernetes.io/part-of: rook-ceph-operator
spec:
  policyName: castellan-chart-defaults
  validationActions: [Deny]
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: rook-ceph-cmd-reporter
  namespace: rook-ceph # namespace:cluster
  annotations:
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    kustomize.toolkit.fluxcd.io/prune: disabled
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
  annotations:
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    kustomize.toolkit.fluxcd.io/prune: disabled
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
  annotations:
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    kustomize.toolkit.fluxcd.io/prune: disabled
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
  annotations:
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    kustomize.toolkit.fluxcd.io/prune: disabled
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
  annotations:
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    kustomize.toolkit.fluxcd.io/prune: disabled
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
  annotations:
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    kustomize.toolkit.fluxcd.io/prune: disabled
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
  annotations:
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    kustomize.toolkit.fluxcd.io/prune: disabled
  labels:
    operator: rook
    storage-backend: ceph
    app.kubernetes.io/name: rook-ceph
    app.kubernetes.io/part-of: rook-ceph-operator
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: rook-ceph-osd
  namespace: rook-ceph # namespace:cluster
  annotations:
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    kustomize.toolkit.fluxcd.io/prune: disabled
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
  annotations:
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    kustomize.toolkit.fluxcd.io/prune: disabled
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
  annotations:
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    kustomize.toolkit.fluxcd.io/prune: disabled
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
  name: rook-ceph-osd
  namespace: rook-ceph # namespace:cluster
  annotations:
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    kustomize.toolkit.fluxcd.io/prune: disabled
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
  annotations:
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    kustomize.toolkit.fluxcd.io/prune: disabled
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
