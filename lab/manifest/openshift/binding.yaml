apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: openshift-restricted-endpoints
spec:
  policyName: openshift-restricted-endpoints
  validationActions: [Deny]
