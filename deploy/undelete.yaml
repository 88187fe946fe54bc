# Generated from deploy/charts/rook-ceph by hack/manifests; do not edit.
#
# Lets the operator keep the volumes of deleted PVCs. See docs/guides/undelete.md, also before you delete this.
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: castellan-undelete
  labels:
    operator: rook
    storage-backend: ceph
    app.kubernetes.io/name: rook-ceph
    app.kubernetes.io/part-of: rook-ceph-operator
rules:
  - apiGroups: [""]
    resources: [persistentvolumes]
    verbs: [get, watch, patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: castellan-undelete
  labels:
    operator: rook
    storage-backend: ceph
    app.kubernetes.io/name: rook-ceph
    app.kubernetes.io/part-of: rook-ceph-operator
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: castellan-undelete}
subjects:
  - kind: ServiceAccount
    name: rook-ceph-system
    namespace: rook-ceph # namespace:operator
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: castellan-volume-retention
  labels:
    operator: rook
    storage-backend: ceph
    app.kubernetes.io/name: rook-ceph
    app.kubernetes.io/part-of: rook-ceph-operator
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - {apiGroups: [""], apiVersions: [v1], operations: [UPDATE], resources: [persistentvolumes]}
  matchConditions:
    - name: operator
      expression: >-
        request.userInfo.username.startsWith('system:serviceaccount:') && request.userInfo.username.endsWith(':rook-ceph-system')
  validations:
    - expression: oldObject.spec.?csi.?driver.orValue('').endsWith('.csi.ceph.com')
      message: the operator changes only volumes of the Ceph CSI drivers
    - expression: >-
        'castellan.ceph.io/retention' in oldObject.metadata.?labels.orValue({}) || oldObject.spec.persistentVolumeReclaimPolicy == 'Delete'
      message: the operator does not change a volume that a user has retained
    - expression: >-
        [object, oldObject].all(o, dyn(o).spec.all(k, k == 'persistentVolumeReclaimPolicy' || dyn(object).spec[?k] == dyn(oldObject).spec[?k])) &&
        [object, oldObject].all(o, o.metadata.?annotations.orValue({}).all(k, k in ["castellan.ceph.io/expires-at","castellan.ceph.io/deleted-claim","castellan.ceph.io/undeleting"] ||
        object.metadata.?annotations[?k] == oldObject.metadata.?annotations[?k])) &&
        [object, oldObject].all(o, o.metadata.?labels.orValue({}).all(k, k in ["castellan.ceph.io/retention"] ||
        object.metadata.?labels[?k] == oldObject.metadata.?labels[?k])) &&
        object.metadata.?finalizers == oldObject.metadata.?finalizers && object.metadata.?ownerReferences == oldObject.metadata.?ownerReferences
      message: the operator changes only the reclaim policy and its own label and annotations
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: castellan-protected-volumes
  labels:
    operator: rook
    storage-backend: ceph
    app.kubernetes.io/name: rook-ceph
    app.kubernetes.io/part-of: rook-ceph-operator
spec:
  failurePolicy: Fail
  matchConstraints:
    objectSelector:
      matchExpressions: [{key: castellan.ceph.io/retention, operator: Exists}]
    resourceRules:
      - {apiGroups: [""], apiVersions: [v1], operations: [UPDATE, DELETE], resources: [persistentvolumes]}
  matchConditions:
    - name: person-or-tool
      expression: >-
        !['system:kube-', 'system:serviceaccount:kube-system:'].exists(s, request.userInfo.username.startsWith(s)) &&
        ![':rook-ceph-system', '-ctrlplugin-sa', '-provisioner-sa'].exists(s, request.userInfo.username.endsWith(s))
    - name: retained
      expression: oldObject.spec.persistentVolumeReclaimPolicy == 'Retain'
  validations:
    - expression: request.operation != 'DELETE' || request.userInfo.username.startsWith('system:serviceaccount:')
      message: >-
        this would leave the data in Ceph. Delete the PVC and run kubectl castellan volume purge, or
        to keep the data, first remove the label castellan.ceph.io/retention
    - expression: request.operation != 'UPDATE' || object != oldObject
      message: >-
        this changes nothing, and the volume still expires after its PVC is deleted. To retain it for good,
        remove the label castellan.ceph.io/retention
---
# The operator cannot give a volume to another PVC, or delete one that a user has retained.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: castellan-volume-retention
  labels:
    operator: rook
    storage-backend: ceph
    app.kubernetes.io/name: rook-ceph
    app.kubernetes.io/part-of: rook-ceph-operator
spec:
  policyName: castellan-volume-retention
  validationActions: [Deny]
---
# A protected volume looks retained, but expires. Stop the two mistakes that this invites.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: castellan-protected-volumes
  labels:
    operator: rook
    storage-backend: ceph
    app.kubernetes.io/name: rook-ceph
    app.kubernetes.io/part-of: rook-ceph-operator
spec:
  policyName: castellan-protected-volumes
  validationActions: [Deny]
