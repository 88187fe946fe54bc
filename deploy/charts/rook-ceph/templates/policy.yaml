# The OSD prepare ServiceAccount may write only node status ConfigMaps.
# A Role cannot select ConfigMaps by name pattern, but this policy can.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: castellan-node-reports
  {{ include "castellan.labels" . }}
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
  {{ include "castellan.labels" . }}
spec:
  policyName: castellan-node-reports
  validationActions: [Deny]
---
# The import of an external cluster has objects of the same names as the identity of a managed one.
# It is recognized by its placeholders.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: castellan-identity
  {{ include "castellan.labels" . }}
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
    - {name: placeholder, expression: "'{{ b64enc "mon-secret" }}'"}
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
  name: castellan-identity
  {{ include "castellan.labels" . }}
spec:
  policyName: castellan-identity
  validationActions: [Deny]
