# Generated from deploy/charts/rook-ceph by hack/manifests; do not edit.
#
# Lets the operator taint a lost node, so that its volumes move. See docs/operations/lost-node.md.
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: castellan-node-fencing
  labels:
    operator: rook
    storage-backend: ceph
    app.kubernetes.io/name: rook-ceph
    app.kubernetes.io/part-of: rook-ceph-operator
rules:
  - apiGroups: [""]
    resources: [nodes]
    verbs: [patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: castellan-node-fencing
  labels:
    operator: rook
    storage-backend: ceph
    app.kubernetes.io/name: rook-ceph
    app.kubernetes.io/part-of: rook-ceph-operator
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: castellan-node-fencing}
subjects:
  - kind: ServiceAccount
    name: rook-ceph-system
    namespace: rook-ceph # namespace:operator
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: castellan-node-fencing
  labels:
    operator: rook
    storage-backend: ceph
    app.kubernetes.io/name: rook-ceph
    app.kubernetes.io/part-of: rook-ceph-operator
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - {apiGroups: [""], apiVersions: [v1], operations: [UPDATE], resources: [nodes]}
  matchConditions:
    - name: operator
      expression: >-
        request.userInfo.username.startsWith('system:serviceaccount:') && request.userInfo.username.endsWith(':rook-ceph-system')
  variables:
    # The taints other than the operator's, after and before the change.
    - name: others
      expression: >-
        [object, oldObject].map(o, o.spec.?taints.orValue([]).filter(t,
        !(t.key == 'node.kubernetes.io/out-of-service' && t.?value.orValue('') == 'castellan' && t.effect == 'NoExecute')))
  validations:
    - expression: variables.others[0] == variables.others[1]
      message: the operator adds or removes only the taint node.kubernetes.io/out-of-service=castellan:NoExecute
    - expression: >-
        [object, oldObject].all(o,
        dyn(o).spec.all(k, k == 'taints' || dyn(object).spec[?k] == dyn(oldObject).spec[?k]) &&
        dyn(o).metadata.all(k, k in ['managedFields', 'generation'] || dyn(object).metadata[?k] == dyn(oldObject).metadata[?k]))
      message: the operator changes only the taints of a Node
---
# The operator adds or removes its own out-of-service taint, and changes nothing else of a Node.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: castellan-node-fencing
  labels:
    operator: rook
    storage-backend: ceph
    app.kubernetes.io/name: rook-ceph
    app.kubernetes.io/part-of: rook-ceph-operator
spec:
  policyName: castellan-node-fencing
  validationActions: [Deny]
