{{- include "castellan.prepare" . -}}
# The purge Job asks the operator to remove OSDs, or to replace them if it is forced.
{{ include "rook-ceph.policy" (list . "castellan-purge-requests") }}
  matchConstraints:
    resourceRules:
      - {apiGroups: [apps], apiVersions: [v1], operations: [UPDATE], resources: [deployments]}
  matchConditions:
    - name: purge-account
      expression: >-
        {{ include "rook-ceph.isAccount" ":rook-ceph-purge-osd" }}
  variables:
    - {name: before, expression: "oldObject.metadata.?annotations.orValue({})"}
    - {name: after, expression: "object.metadata.?annotations.orValue({})"}
  validations:
    - expression: >-
        oldObject.metadata.?labels[?'app'].orValue('') == 'rook-ceph-osd' && object.spec == oldObject.spec &&
        object.metadata.?labels == oldObject.metadata.?labels &&
        object.metadata.?ownerReferences == oldObject.metadata.?ownerReferences &&
        object.metadata.?finalizers == oldObject.metadata.?finalizers &&
        [variables.before, variables.after].all(m, m.all(k,
        k in ["castellan.ceph.io/remove-osd","osd.rook.io/replace","castellan.ceph.io/preserve-pvc"] || variables.before[?k] == variables.after[?k]))
      message: this ServiceAccount changes only the annotations castellan.ceph.io/remove-osd, osd.rook.io/replace and castellan.ceph.io/preserve-pvc of objects labelled app=rook-ceph-osd
    - expression: >-
        variables.before[?'osd.rook.io/replace'] == variables.after[?'osd.rook.io/replace'] ||
        variables.after[?'osd.rook.io/replace'].orValue('').matches('^yes-really-replace-osd-[0-9]+$')
      message: this ServiceAccount requests a replacement, but cannot cancel one, or agree to fewer copies or a loss of data
---
# Outside its namespaces, which are those where it may watch them, the operator writes only the Secrets and
# ConfigMaps of bucket claims and object users. A restored one may have lost its owner, but keeps its label.
{{ include "rook-ceph.policy" (list . "castellan-tenant-credentials") }}
  matchConstraints:
    resourceRules:
      - {apiGroups: [""], apiVersions: [v1], operations: [CREATE, UPDATE, DELETE], resources: [secrets, configmaps]}
  matchConditions:
    - name: operator-elsewhere
      expression: >-
        {{ include "rook-ceph.isAccount" ":rook-ceph-system" }} &&
        !authorizer.group('').resource(request.resource.resource).namespace(request.namespace).check('watch').allowed()
  variables:
    - {name: subject, expression: "oldObject == null ? object : oldObject"}
    - name: owned
      expression: variables.subject.metadata.?ownerReferences.orValue([]).exists(r, r.kind in ['ObjectBucketClaim', 'CephObjectStoreUser'])
    - name: labelled
      expression: variables.subject.metadata.?labels.orValue({}).exists(k, k in ['bucket-provisioner', 'rook_object_store'])
  validations:
    - expression: variables.owned || (oldObject != null && variables.labelled)
      message: outside its namespaces the operator writes only what belongs to an ObjectBucketClaim or a CephObjectStoreUser
    - expression: dyn(variables.subject).?type.orValue('Opaque') in ['Opaque', 'kubernetes.io/rook']
      message: outside its namespaces the operator writes only Secrets of the types Opaque and kubernetes.io/rook
---
# The status of a CephCluster names the image that its daemons run. An operator that may not change the
# CephCluster itself only says why it is not served.
{{ include "rook-ceph.policy" (list . "castellan-unserved-clusters") }}
  matchConstraints:
    resourceRules:
      - {apiGroups: [ceph.rook.io], apiVersions: [v1], operations: [UPDATE], resources: [cephclusters/status]}
  matchConditions:
    - name: operator-elsewhere
      expression: >-
        {{ include "rook-ceph.isAccount" ":rook-ceph-system" }} &&
        !['patch', 'update'].exists(verb, authorizer.group('ceph.rook.io').resource('cephclusters').namespace(request.namespace).check(verb).allowed())
  validations:
    - expression: >-
        [object, oldObject].all(o, dyn(o).?status.orValue({}).all(k, k in ['message', 'conditions', 'observedGeneration']))
      message: outside its namespaces the operator writes only a message, and only to a CephCluster that no operator serves
---
# A PersistentVolume with a host path would give a CSI controller the files of any node.
{{ include "rook-ceph.policy" (list . "castellan-csi-volumes") }}
  matchConstraints:
    resourceRules:
      - {apiGroups: [""], apiVersions: [v1], operations: [CREATE], resources: [persistentvolumes]}
  matchConditions:
    - name: controller-account
      expression: >-
        {{ include "rook-ceph.isAccount" "-ctrlplugin-sa" }}
  validations:
    - expression: has(object.spec.csi)
      message: a CSI controller creates only CSI volumes
---
# A node writes only its own reports. The operator learns the node from a report's name.
# Rook's Role, which may update ConfigMaps, is exempt, so that Rook keeps working in other namespaces.
{{ include "rook-ceph.policy" (list . "castellan-node-reports") }}
  matchConstraints:
    resourceRules:
      - {apiGroups: [""], apiVersions: [v1], operations: [CREATE, UPDATE], resources: [configmaps]}
  matchConditions:
    - name: node-account
      expression: >-
        {{ include "rook-ceph.isAccount" ":rook-ceph-osd" }} &&
        !authorizer.group('').resource('configmaps').namespace(request.namespace).check('update').allowed()
  variables:
    - {name: nodes, expression: "request.userInfo.?extra[?'authentication.kubernetes.io/node-name'].orValue([])"}
  validations:
    - expression: variables.nodes.exists(n, object.metadata.name in ['rook-ceph-osd-' + n + '-status', 'local-device-' + n])
      message: rook-ceph-osd writes only the ConfigMaps rook-ceph-osd-<node>-status and local-device-<node> of the node in its token
    # With another label, a report could pass for a record of the operator, or of any program that selects ConfigMaps.
    - expression: >-
        object.metadata.?labels.orValue({}).all(k,
        (oldObject != null && oldObject.metadata.?labels[?k] == object.metadata.labels[?k]) ||
        (k == 'app' && object.metadata.labels[k] == (object.metadata.name.startsWith('local-device-') ? 'rook-discover' : 'rook-ceph-osd')) ||
        k in ['status', 'node', 'rook.io/node', 'rook_cluster', 'castellan.ceph.io/owned', 'castellan.ceph.io/request', 'castellan.ceph.io/pending',
        'castellan.ceph.io/after-watch', 'castellan.ceph.io/after-attempt', 'castellan.ceph.io/after-restart'])
      message: rook-ceph-osd sets only the labels of a report; if a mutating webhook adds others, exempt this ServiceAccount from it
    {{- range list "ownerReferences" "finalizers" }}
    - expression: >-
        object.metadata.?{{ . }}.orValue([]) == (oldObject == null ? [] : oldObject.metadata.?{{ . }}.orValue([]))
      message: rook-ceph-osd does not change {{ . }}
    {{- end }}
---
# The import of an external cluster has objects of the same names as the identity of a managed one.
# It is recognized by its placeholders, or by its user. Rook's guide to adopting a cluster changes only the fsid.
{{ include "rook-ceph.policy" (list . "castellan-identity") }}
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
    - name: managed
      expression: >-
        !(variables.before[?'mon-secret'].orValue('') in ['', variables.placeholder]) &&
        !('castellan.ceph.io/imported' in oldObject.metadata.?annotations.orValue({}))
  validations:
    - expression: >-
        !variables.managed || variables.after[?'mon-secret'].orValue('') != variables.placeholder &&
        variables.after[?'ceph-username'].orValue('') in [string(variables.before[?'ceph-username'].orValue('')), '{{ b64enc "client.admin" }}']
      message: this would overwrite the keys of the Ceph cluster in this namespace; import the external cluster into another one
    - expression: >-
        !variables.managed || variables.after[?'mon-secret'] != variables.before[?'mon-secret'] ||
        variables.before[?'fsid'].orValue('') == '' || variables.after[?'fsid'].orValue('') in ['', string(variables.before['fsid'])]
      message: >-
        this would overwrite the fsid of the Ceph cluster in this namespace; to bring back an earlier cluster from its disks, run
        kubectl castellan restore
    - expression: >-
        variables.after[?'mapping'].orValue('') != '{}' ||
        !variables.before[?'mapping'].orValue('').startsWith('{"node":{"')
      message: this would overwrite the mons of the Ceph cluster in this namespace; import the external cluster into another one
---
# Rook's runbooks begin by stopping the operator. That is not denied, because it is also how to halt the operator in an emergency.
{{ include "rook-ceph.policy" (list . "Warn" "castellan-stopped-operator") }}
  matchConstraints:
    resourceRules:
      - {apiGroups: [apps], apiVersions: [v1], operations: [UPDATE], resources: [deployments, deployments/scale], resourceNames: [rook-ceph-operator]}
  matchConditions:
    - {name: own-operator, expression: "request.namespace == '{{ .Release.Namespace }}'"}
  validations:
    - expression: dyn(object).spec.?replicas.orValue(0) > 0 || dyn(oldObject).spec.?replicas.orValue(0) == 0
      message: >-
        if you follow a guide of Rook, start the operator again and use kubectl castellan restore-deleted, osd remove, cluster stop or
        restore instead; Rook's guide for a deleted CephCluster would print all Secrets
---
# Under Argo CD, the cluster chart cannot see which defaults a cluster was created with. It marks what it has assumed.
{{ include "rook-ceph.policy" (list . "castellan-chart-defaults") }}
  matchConstraints:
    resourceRules:
      - {apiGroups: [ceph.rook.io], apiVersions: [v1], operations: [UPDATE], resources: [cephclusters, cephobjectstores]}
  matchConditions:
    # Of a store, the defaults decide only the data pool.
    - name: depends-on-defaults
      expression: request.resource.resource == 'cephclusters' || dyn(object).spec.?dataPool != dyn(oldObject).spec.?dataPool
  variables:
    - {name: before, expression: "'castellan.ceph.io/chart-defaults' in oldObject.metadata.?annotations.orValue({})"}
    - {name: after, expression: "'castellan.ceph.io/chart-defaults' in object.metadata.?annotations.orValue({})"}
  validations:
    - expression: variables.before || !variables.after
      message: >-
        this cluster was created with Rook's defaults, and others would change its disks, pools and StorageClasses: add
        "rookDefaults: v1.20", or the release of Rook that it came from, to the values of the chart rook-ceph-cluster
    - expression: variables.after || !variables.before
      message: >-
        this cluster was created with Castellan's defaults, and Rook's could format more disks and change its pools: remove rookDefaults from
        the values of the chart rook-ceph-cluster, or keep the annotation castellan.ceph.io/chart-defaults
