{{- include "castellan.prepare" . -}}
{{- if .Values.enableUndelete -}}
{{- $label := "castellan.ceph.io/retention" -}}
{{- $deleted := "castellan.ceph.io/deleted-pvc" -}}
{{- $annotations := list "castellan.ceph.io/expires-at" "castellan.ceph.io/undeleting" "castellan.ceph.io/saved-pvc" -}}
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
        oldObject.spec.persistentVolumeReclaimPolicy == 'Delete' ||
        oldObject.metadata.?labels[?'{{ $deleted }}'].orValue('none') == oldObject.spec.?claimRef.?uid.orValue('') ||
        (object.spec.persistentVolumeReclaimPolicy == 'Retain' && !('{{ $deleted }}' in object.metadata.?labels.orValue({})))
      message: the operator does not change a volume that a user has retained
    - expression: >-
        [object, oldObject].all(o, dyn(o).spec.all(k, k == 'persistentVolumeReclaimPolicy' || dyn(object).spec[?k] == dyn(oldObject).spec[?k])) &&
        {{- range $field, $keys := dict "labels" (list $label $deleted) "annotations" $annotations }}
        [object, oldObject].all(o, o.metadata.?{{ $field }}.orValue({}).all(k, k in {{ toJson $keys }} ||
        object.metadata.?{{ $field }}[?k] == oldObject.metadata.?{{ $field }}[?k])) &&
        {{- end }}
        object.metadata.?finalizers == oldObject.metadata.?finalizers && object.metadata.?ownerReferences == oldObject.metadata.?ownerReferences
      message: the operator changes only the reclaim policy and its own labels and annotations
---
# Outside its namespaces, which are those where it may delete PVCs, the operator changes only its finalizer.
{{ include "rook-ceph.policy" (list . "castellan-pvc-finalizer") }}
  matchConstraints:
    resourceRules:
      - {apiGroups: [""], apiVersions: [v1], operations: [UPDATE], resources: [persistentvolumeclaims]}
  matchConditions:
    - name: operator-elsewhere
      expression: >-
        {{ include "rook-ceph.isAccount" ":rook-ceph-system" }} &&
        !authorizer.group('').resource('persistentvolumeclaims').namespace(request.namespace).check('delete').allowed()
  validations:
    - expression: >-
        object.spec == oldObject.spec &&
        {{- range list "labels" "annotations" "ownerReferences" }}
        object.metadata.?{{ . }} == oldObject.metadata.?{{ . }} &&
        {{- end }}
        object.metadata.?finalizers.orValue([]).filter(f, f != 'castellan.ceph.io/undelete') ==
        oldObject.metadata.?finalizers.orValue([]).filter(f, f != 'castellan.ceph.io/undelete')
      message: outside its namespaces the operator changes only the finalizer castellan.ceph.io/undelete of a PVC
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
  - apiGroups: [""]
    resources: [persistentvolumeclaims]
    verbs: [get, list, watch, patch]
  # An event on a PVC says why it is not protected.
  - apiGroups: [events.k8s.io]
    resources: [events]
    verbs: [create, patch]
{{ include "rook-ceph.binding" (dict "root" . "role" "castellan-undelete") }}
{{- end }}
{{- end }}
