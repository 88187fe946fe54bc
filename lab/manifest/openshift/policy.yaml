# Imitates OpenShift's admission plugin network.openshift.io/RestrictedEndpointsAdmission, in the lab and in
# envtest. It is stricter: it restricts every address, not only those of pods and Services.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: openshift-restricted-endpoints
spec:
  matchConstraints:
    resourceRules:
      - {apiGroups: [discovery.k8s.io], apiVersions: [v1], operations: [CREATE, UPDATE], resources: [endpointslices]}
  matchConditions:
    - name: not-a-controller-of-kubernetes
      expression: >-
        request.userInfo.username.startsWith('system:serviceaccount:') &&
        !request.userInfo.username.startsWith('system:serviceaccount:kube-system:')
  validations:
    - reason: Forbidden
      message: endpoint addresses are not allowed without the right to create endpointslices/restricted
      expression: >-
        authorizer.group('discovery.k8s.io').resource('endpointslices').subresource('restricted')
        .namespace(request.namespace).check('create').allowed()
