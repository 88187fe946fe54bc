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
  - apiGroups: [""]
    resources: [persistentvolumeclaims]
    verbs: [get, list, watch, patch]
  # An event on a PVC says why it is not protected.
  - apiGroups: [events.k8s.io]
    resources: [events]
    verbs: [create, patch]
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
        oldObject.spec.persistentVolumeReclaimPolicy == 'Delete' ||
        oldObject.metadata.?labels[?'castellan.ceph.io/deleted-pvc'].orValue('none') == oldObject.spec.?claimRef.?uid.orValue('') ||
        (object.spec.persistentVolumeReclaimPolicy == 'Retain' && !('castellan.ceph.io/deleted-pvc' in object.metadata.?labels.orValue({})))
      message: the operator does not change a volume that a user has retained
    - expression: >-
        [object, oldObject].all(o, dyn(o).spec.all(k, k == 'persistentVolumeReclaimPolicy' || dyn(object).spec[?k] == dyn(oldObject).spec[?k])) &&
        [object, oldObject].all(o, o.metadata.?annotations.orValue({}).all(k, k in ["castellan.ceph.io/expires-at","castellan.ceph.io/undeleting","castellan.ceph.io/saved-pvc"] ||
        object.metadata.?annotations[?k] == oldObject.metadata.?annotations[?k])) &&
        [object, oldObject].all(o, o.metadata.?labels.orValue({}).all(k, k in ["castellan.ceph.io/retention","castellan.ceph.io/deleted-pvc"] ||
        object.metadata.?labels[?k] == oldObject.metadata.?labels[?k])) &&
        object.metadata.?finalizers == oldObject.metadata.?finalizers && object.metadata.?ownerReferences == oldObject.metadata.?ownerReferences
      message: the operator changes only the reclaim policy and its own labels and annotations
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: castellan-pvc-finalizer
  labels:
    operator: rook
    storage-backend: ceph
    app.kubernetes.io/name: rook-ceph
    app.kubernetes.io/part-of: rook-ceph-operator
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - {apiGroups: [""], apiVersions: [v1], operations: [UPDATE], resources: [persistentvolumeclaims]}
  matchConditions:
    - name: operator-elsewhere
      expression: >-
        request.userInfo.username.startsWith('system:serviceaccount:') && request.userInfo.username.endsWith(':rook-ceph-system') &&
        !authorizer.group('').resource('persistentvolumeclaims').namespace(request.namespace).check('delete').allowed()
  validations:
    - expression: >-
        object.spec == oldObject.spec &&
        object.metadata.?labels == oldObject.metadata.?labels &&
        object.metadata.?annotations == oldObject.metadata.?annotations &&
        object.metadata.?ownerReferences == oldObject.metadata.?ownerReferences &&
        object.metadata.?finalizers.orValue([]).filter(f, f != 'castellan.ceph.io/undelete') ==
        oldObject.metadata.?finalizers.orValue([]).filter(f, f != 'castellan.ceph.io/undelete')
      message: outside its namespaces the operator changes only the finalizer castellan.ceph.io/undelete of a PVC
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
# Outside its namespaces, which are those where it may delete PVCs, the operator changes only its finalizer.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: castellan-pvc-finalizer
  labels:
    operator: rook
    storage-backend: ceph
    app.kubernetes.io/name: rook-ceph
    app.kubernetes.io/part-of: rook-ceph-operator
spec:
  policyName: castellan-pvc-finalizer
  validationActions: [Deny]
