{{- include "castellan.prepare" . -}}
{{- if .Values.enableNodeFencing -}}
# The operator adds or removes its own out-of-service taint, and changes nothing else of a Node.
{{ include "rook-ceph.policy" (list . "castellan-node-fencing") }}
  matchConstraints:
    resourceRules:
      - {apiGroups: [""], apiVersions: [v1], operations: [UPDATE], resources: [nodes]}
  matchConditions:
    - name: operator
      expression: >-
        {{ include "rook-ceph.isAccount" ":rook-ceph-system" }}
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
{{- if .Values.rbacEnable }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: castellan-node-fencing
  {{ include "castellan.labels" . }}
rules:
  - apiGroups: [""]
    resources: [nodes]
    verbs: [patch]
{{ include "rook-ceph.binding" (dict "root" . "role" "castellan-node-fencing") }}
{{- end }}
{{- end }}
