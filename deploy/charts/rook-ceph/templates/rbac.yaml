{{- include "castellan.prepare" . -}}
{{- /*
The operator's permissions; see also bucket-claims.yaml, and _shared.tpl for Ceph's pods. After a
change, run hack/manifests to update deploy/. test/chart checks that no rule is too broad.
*/ -}}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: rook-ceph-system
  namespace: {{ .Release.Namespace }} # namespace:operator
  {{ include "castellan.labels" . }}
{{ include "castellan.nonEmpty" (pick .Values "imagePullSecrets") }}
{{- if .Values.rbacEnable }}
---
# The operator's cluster-wide permissions.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: rook-ceph-global
  {{ include "castellan.labels" . }}
rules:
  # Find the namespaces to watch.
  - apiGroups: [ceph.rook.io]
    resources: [cephclusters]
    verbs: [list, watch]
  # Report why a CephCluster in another namespace is not served.
  - apiGroups: [ceph.rook.io]
    resources: [cephclusters/status]
    verbs: [patch]
  - apiGroups: [csi.ceph.io]
    resources: [drivers]
    verbs: [list, watch]
  - apiGroups: [storage.k8s.io]
    resources: [storageclasses]
    verbs: [get, list, watch]
  - apiGroups: [""]
    resources: [nodes]
    verbs: [get, list, watch]
  # PersistentVolumes block the deletion of their cluster or pool, and their devices never become OSDs.
  - apiGroups: [""]
    resources: [persistentvolumes]
    verbs: [get, list]
  # Scheduled backups hold the PVCs, their snapshots and their namespaces, with the labels that policies select.
  - apiGroups: [""]
    resources: [namespaces, persistentvolumeclaims]
    verbs: [list]
  - apiGroups: [snapshot.storage.k8s.io]
    resources: [volumesnapshotclasses, volumesnapshotcontents, volumesnapshots]
    verbs: [list]
  # Attached volumes block the removal of their cephx key, and show what a lost node holds.
  - apiGroups: [storage.k8s.io]
    resources: [volumeattachments]
    verbs: [get, list, watch]
  # Bound bucket claims block the deletion of their object store.
  - apiGroups: [objectbucket.io]
    resources: [objectbuckets]
    verbs: [list]
  - apiGroups: [storage.k8s.io]
    resources: [csidrivers]
    verbs: [get, list, watch, create, patch, delete]
  # spec.network.selectors may name any namespace.
  - apiGroups: [k8s.cni.cncf.io]
    resources: [network-attachment-definitions]
    verbs: [get]
  # Detect a running Rook or ceph-csi-operator in any namespace.
  - apiGroups: [apps]
    resources: [deployments]
    verbs: [list]
  # Authenticate and authorize metrics requests.
  - apiGroups: [authentication.k8s.io]
    resources: [tokenreviews]
    verbs: [create]
  - apiGroups: [authorization.k8s.io]
    resources: [subjectaccessreviews]
    verbs: [create]
{{ include "rook-ceph.binding" (dict "root" . "role" "rook-ceph-global") }}
---
# The operator's permissions in each namespace that it manages, granted there by a RoleBinding.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: rook-ceph-cluster-mgmt
  {{ include "castellan.labels" . }}
rules:
  # Patch is for finalizers. Where the API server enforces it, blockOwnerDeletion needs the update.
  {{- range $subresource, $verbs := dict "" "get, list, watch, patch" "/status" "patch" "/finalizers" "update" }}
  - apiGroups: [ceph.rook.io]
    resources:
      {{- range $path, $_ := $.Files.Glob "definitions/ceph.rook.io_*.yaml" }}
      - {{ splitList "_" $path | last | trimSuffix ".yaml" }}{{ $subresource }}
      {{- end }}
    verbs: [{{ $verbs }}]
  {{- end }}
  - apiGroups: [csi.ceph.io]
    resources: [cephconnections, clientprofilemappings, clientprofilereplications, clientprofiles, drivers, operatorconfigs]
    verbs: [get, list, watch, patch]
  # CSI configuration and pool mappings derived from a CephCluster.
  # OwnerReferencesPermissionEnforcement requires "delete" to change an object's owners.
  - apiGroups: [csi.ceph.io]
    resources: [cephconnections, clientprofilemappings, clientprofilereplications, clientprofiles]
    verbs: [create, delete]
  - apiGroups: [csi.ceph.io]
    resources:
      - cephconnections/status
      - clientprofilemappings/status
      - clientprofilereplications/status
      - clientprofiles/status
      - drivers/status
      - operatorconfigs/status
    verbs: [patch]
  - apiGroups: [csi.ceph.io]
    resources: [cephconnections/finalizers, clientprofiles/finalizers, drivers/finalizers, operatorconfigs/finalizers]
    verbs: [update]
  - apiGroups: [""]
    resources: [configmaps, persistentvolumeclaims, pods, secrets, services]
    verbs: [get, list, watch, create, patch, delete]
  - apiGroups: [""]
    resources: [serviceaccounts]
    verbs: [get]
  - apiGroups: [apps]
    resources: [daemonsets, deployments]
    verbs: [get, list, watch, create, patch, delete]
  - apiGroups: [batch]
    resources: [cronjobs, jobs]
    verbs: [get, list, watch, create, patch, delete]
  - apiGroups: [policy]
    resources: [poddisruptionbudgets]
    verbs: [get, list, watch, create, patch, delete]
  - apiGroups: [discovery.k8s.io]
    resources: [endpointslices]
    verbs: [get, list, watch, create, patch, delete]
  # OpenShift requires this for an EndpointSlice with Service or pod addresses, such as the mons'.
  - apiGroups: [discovery.k8s.io]
    resources: [endpointslices/restricted]
    verbs: [create]
  - apiGroups: [networking.k8s.io]
    resources: [networkpolicies]
    verbs: [get, list, watch, create, patch, delete]
  # Where the Prometheus operator is installed and spec.monitoring.enabled is set.
  - apiGroups: [monitoring.coreos.com]
    resources: [servicemonitors]
    verbs: [get, create, patch, delete]
  # For spec.network.multiClusterService.
  - apiGroups: [multicluster.x-k8s.io]
    resources: [serviceexports]
    verbs: [get, list, create, delete]
  # Only an event says why a Job's pod was denied or a volume cannot be mounted.
  - apiGroups: [""]
    resources: [events]
    verbs: [list]
  - apiGroups: [events.k8s.io]
    resources: [events]
    verbs: [create, patch]
---
# Leader election, and replacing the CSI pods of an older Rook, whose Leases have to be released.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: rook-ceph-system
  namespace: {{ .Release.Namespace }} # namespace:operator
  {{ include "castellan.labels" . }}
rules:
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [get, create, update, patch]
  - apiGroups: [csi.ceph.io]
    resources: [drivers]
    verbs: [create]
{{ include "rook-ceph.binding" (dict "root" . "kind" "Role" "role" "rook-ceph-system" "namespace" .Release.Namespace) }}
---
# Bind this to the ServiceAccount that scrapes the operator's metrics.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: castellan-metrics-reader
  {{ include "castellan.labels" . }}
rules:
  - nonResourceURLs: [/metrics]
    verbs: [get]
{{- end }}
