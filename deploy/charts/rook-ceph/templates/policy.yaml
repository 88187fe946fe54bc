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
