# Sends every pod with a PVC to the kernel nodes, where ceph-csi can mount it, so that the recipes' manifests run unchanged.
# A pod with a nodeSelector of its own must name one of them.
apiVersion: admissionregistration.k8s.io/v1beta1
kind: MutatingAdmissionPolicy
metadata: {name: kernel-nodes}
spec:
  reinvocationPolicy: Never
  matchConstraints:
    resourceRules: [{apiGroups: [""], apiVersions: [v1], operations: [CREATE], resources: [pods]}]
  matchConditions:
    - name: has-a-pvc
      expression: has(object.spec.volumes) && object.spec.volumes.exists(v, has(v.persistentVolumeClaim) || has(v.ephemeral))
  mutations:
    - patchType: JSONPatch
      jsonPatch:
        expression: 'has(object.spec.nodeSelector) ? [] : [JSONPatch{op: "add", path: "/spec/nodeSelector", value: {"lab.castellan.ceph.io/kernel": "true"}}]'
    # The list exists, because Kubernetes has added its default tolerations by now.
    - patchType: JSONPatch
      jsonPatch:
        expression: '[JSONPatch{op: "add", path: "/spec/tolerations/-", value: {"key": "lab.castellan.ceph.io/kernel", "operator": "Exists"}}]'
---
apiVersion: admissionregistration.k8s.io/v1beta1
kind: MutatingAdmissionPolicyBinding
metadata: {name: kernel-nodes}
spec: {policyName: kernel-nodes}
