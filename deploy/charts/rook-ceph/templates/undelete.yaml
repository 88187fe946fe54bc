{{- include "castellan.prepare" . -}}
{{- if .Values.enableUndelete -}}
{{- $label := "castellan.ceph.io/retention" -}}
{{- $annotations := list "castellan.ceph.io/expires-at" "castellan.ceph.io/deleted-claim" "castellan.ceph.io/undeleting" -}}
# The operator cannot give a volume to another PVC, or delete one that a user has retained.
{{ include "rook-ceph.policy" (list . "castellan-volume-retention") }}
  matchConstraints:
    resourceRules:
      - {apiGroups: [""], apiVersions: [v1], operations: [UPDATE], resources: [persistentvolumes]}
  matchConditions:
    - name: operator
      expression: >-
        {{ include "rook-ceph.isAccount" ":rook-ceph-system" }}
  validations:
    - expression: oldObject.spec.?csi.?driver.orValue('').endsWith('.csi.ceph.com')
      message: the operator changes only volumes of the Ceph CSI drivers
    - expression: >-
        '{{ $label }}' in oldObject.metadata.?labels.orValue({}) || oldObject.spec.persistentVolumeReclaimPolicy == 'Delete'
      message: the operator does not change a volume that a user has retained
    - expression: >-
        [object, oldObject].all(o, dyn(o).spec.all(k, k == 'persistentVolumeReclaimPolicy' || dyn(object).spec[?k] == dyn(oldObject).spec[?k])) &&
        {{- range $field, $keys := dict "labels" (list $label) "annotations" $annotations }}
        [object, oldObject].all(o, o.metadata.?{{ $field }}.orValue({}).all(k, k in {{ toJson $keys }} ||
        object.metadata.?{{ $field }}[?k] == oldObject.metadata.?{{ $field }}[?k])) &&
        {{- end }}
        object.metadata.?finalizers == oldObject.metadata.?finalizers && object.metadata.?ownerReferences == oldObject.metadata.?ownerReferences
      message: the operator changes only the reclaim policy and its own label and annotations
---
# A protected volume looks retained, but expires. Stop the two mistakes that this invites.
{{ include "rook-ceph.policy" (list . "castellan-protected-volumes") }}
  matchConstraints:
    objectSelector:
      matchExpressions: [{key: {{ $label }}, operator: Exists}]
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
        to keep the data, first remove the label {{ $label }}
    - expression: request.operation != 'UPDATE' || object != oldObject
      message: >-
        this changes nothing, and the volume still expires after its PVC is deleted. To retain it for good,
        remove the label {{ $label }}
{{- if .Values.rbacEnable }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: castellan-undelete
  {{ include "castellan.labels" . }}
rules:
  - apiGroups: [""]
    resources: [persistentvolumes]
    verbs: [get, watch, patch]
{{ include "rook-ceph.binding" (dict "root" . "role" "castellan-undelete") }}
{{- end }}
{{- end }}
