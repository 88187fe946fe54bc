{{/*
What this chart knows about the Rook releases that it replaces; see docs/reference/migration.md#the-csi-takeover. The same
facts are in internal/cluster/former.

Sets .castellan.replacesRook, .castellan.csiAccounts, the ServiceAccounts to keep, .castellan.csiSettings, and for csi.yaml
.castellan.rooksImages, .castellan.claimImageSet and .castellan.foreignImageSet.
*/}}
{{- define "rook-ceph.checkRook" -}}
{{- $v := .Values }}
{{- $namespace := .Release.Namespace }}
{{- $_ := set .castellan "csiSettings" dict }}
{{- $settings := (lookup "v1" "ConfigMap" $namespace "rook-ceph-operator-config").data | default dict }}
{{- if and (not (hasKey $v "deleteUnusedCrushRules")) (eq (get $settings "ROOK_DELETE_UNUSED_CRUSH_RULES") "false") }}
{{- $_ := set $v "deleteUnusedCrushRules" false }}
{{- end }}

{{- $operator := lookup "apps/v1" "Deployment" $namespace "rook-ceph-operator" }}
{{- $_ := set .castellan "replacesRook" (contains `"ceph","operator"` (toJson $operator.spec)) }}
{{- if .castellan.replacesRook }}
{{- /* A Rook that still runs would rebuild its plugins or Drivers with default settings. */}}
{{- range $key, $value := $settings }}
{{- if contains "CSI" $key }}{{ $_ := set $.castellan.csiSettings $key $value }}{{ end }}
{{- end }}
{{- $mountOptions := get $settings "CSI_CEPHFS_KERNEL_MOUNT_OPTIONS" }}
{{- if and $mountOptions (not $v.csi.cephFSKernelMountOptions) }}
{{- include "castellan.warn" (list . (printf "the next upgrade drops the setting CSI_CEPHFS_KERNEL_MOUNT_OPTIONS: set csi.cephFSKernelMountOptions to %s" $mountOptions)) }}
{{- end }}
{{- include "rook-ceph.checkRookDaemons" . }}
{{- include "rook-ceph.checkRookCRDs" . }}
{{- if not $v.migration.checked }}{{ include "rook-ceph.checkRookMounts" . }}{{ end }}
{{- else if not (or $v.migration.checked (include "castellan.online" .)) }}
{{- /* Argo CD passes only the API versions. Older releases of Rook lack these kinds. */}}
{{- $ours := and $v.crds.csi $v.csi.installCsiOperator | ternary "csi.ceph.io/v1/ClientProfileReplication" "ceph.rook.io/v1/CephObjectStoreAccount" }}
{{- if and (.Capabilities.APIVersions.Has "ceph.rook.io/v1/CephCluster") (not (.Capabilities.APIVersions.Has $ours)) }}
{{- include "castellan.refuse" (list . "the cluster has Rook's CRDs, and Helm cannot examine it from here: follow `kubectl castellan migrate check`, and add the output of `kubectl castellan migrate values`. If Rook is not installed, set migration.checked") }}
{{- end }}
{{- end }}

{{- include "rook-ceph.findCSIAccounts" . }}

{{- /* The upgrade that replaces Rook changes no driver's version. Rook 1.18 and 1.19 create this ConfigMap outside the release. */}}
{{- with lookup "v1" "ConfigMap" $namespace "rook-csi-operator-image-set-configmap" }}
{{- /* One that has outlived a release of this chart is taken over like everything else of that release. */}}
{{- $inRelease := or (include "rook-ceph.inRelease" (list $ .)) (hasKey (.metadata.annotations | default dict) "kustomize.toolkit.fluxcd.io/prune" | and (hasKey (.metadata.labels | default dict) "helm.sh/chart")) }}
{{- /* Since 1.19.5, Rook annotates it for the release rook-ceph, whatever the name of its own release is. */}}
{{- $unowned := and (not $inRelease) (has (dig "metadata" "annotations" "meta.helm.sh/release-name" "" .) (list "" "rook-ceph")) }}
{{- if and $.castellan.replacesRook .data (or $inRelease $unowned) }}
{{- /* The pins also have the versions of Drivers that do not use this ConfigMap yet. */}}
{{- $running := merge dict ($v.migration.csiImages | default dict) .data }}
{{- $_ := set $.castellan "rooksImages" $running }}
{{- $_ := set $.castellan "claimImageSet" $unowned }}
{{- range $key, $image := include "rook-ceph.imageSet" $ | fromYaml }}
{{- if ne $image (get $running $key | default $image) }}
{{- include "castellan.warn" (list $ "the CSI drivers keep their images for now, and the next upgrade gives them those under csi: to prevent that, add the output of `kubectl castellan migrate values`") }}
{{- end }}
{{- end }}
{{- else if not $inRelease }}
{{- $_ := set $.castellan "foreignImageSet" true }}
{{- include "castellan.warn" (list $ (printf "the images under csi have no effect while ConfigMap %s is not part of this release: edit it, or give it the label app.kubernetes.io/managed-by=Helm and the annotations meta.helm.sh/release-name=%s and meta.helm.sh/release-namespace=%s" .metadata.name $.Release.Name $namespace)) }}
{{- end }}
{{- end }}

{{- /* Without the COSI CRDs the driver does nothing, but its pod must still be able to start. */}}
{{- if and (not (hasKey $v "enableCOSI")) (.Capabilities.APIVersions.Has "ceph.rook.io/v1/CephCOSIDriver") }}
{{- $account := lookup "v1" "ServiceAccount" $namespace "objectstorage-provisioner" }}
{{- if and (include "rook-ceph.inRelease" (list . $account)) (lookup "ceph.rook.io/v1" "CephCOSIDriver" $namespace "").items }}
{{- $_ := set $v "enableCOSI" true }}
{{- end }}
{{- end }}
{{- end }}

{{/* Replaces the warnings about the CSI settings of Rook 1.19 and older with a single one. */}}
{{- define "rook-ceph.foldCSIWarnings" -}}
{{- $keys := list }}
{{- range keys .castellan.warnings | sortAlpha }}
{{- if regexMatch `^csi\.(\w+|csiAddons\.enabled) has no effect: (there is no such key|did you mean)` . }}
{{- $keys = splitList " " . | first | append $keys }}
{{- $_ := unset $.castellan.warnings . }}
{{- end }}
{{- end }}
{{- with $keys }}
{{- include "castellan.warn" (list $ (printf "%s: no longer read. The Drivers keep what is in effect, and `kubectl castellan migrate values --chart ceph-csi-drivers` converts that for the chart that now configures them" (join ", " .))) }}
{{- end }}
{{- end }}

{{/* "true" if a live object belongs to this release. Takes (list root object). */}}
{{- define "rook-ceph.inRelease" -}}
{{- if eq (dig "metadata" "annotations" "meta.helm.sh/release-name" "" (last .)) (first .).Release.Name }}true{{ end -}}
{{- end }}

{{/* Judges each cluster by the labels of its daemons, unless "migrate check" has. */}}
{{- define "rook-ceph.checkRookDaemons" -}}
{{- if and (not .Values.migration.checked) (.Capabilities.APIVersions.Has "ceph.rook.io/v1/CephCluster") }}
{{- range $cluster := (lookup "ceph.rook.io/v1" "CephCluster" (.Values.currentNamespaceOnly | empty | ternary "" .Release.Namespace) "").items }}
{{- $rook := dict }}
{{- $ceph := dict }}
{{- range (lookup "apps/v1" "Deployment" .metadata.namespace "").items }}
{{- $labels := .metadata.labels | default dict }}
{{- if and (regexMatch "^rook-ceph-(mon|mgr|osd)$" (get $labels "app")) (not (hasKey $labels "castellan.ceph.io/owned")) }}
{{- with regexFind `^1\.\d+` (get $labels "rook-version" | trimPrefix "v") }}{{ $_ := set $rook . true }}{{ end }}
{{- with regexFind `^[1-9]\d*\.\d+\.\d+` (get $labels "ceph-version") }}{{ $_ := set $ceph . true }}{{ end }}
{{- end }}
{{- end }}
{{- $problems := list }}
{{- range keys $rook }}
{{- $minor := trimPrefix "1." . | atoi }}
{{- if lt $minor 14 }}{{ $problems = printf "Rook %s is too old: upgrade to Rook 1.14 first" . | append $problems }}{{ end }}
{{- if gt $minor 21 }}{{ $problems = printf "Rook %s is too new: use a newer Castellan" . | append $problems }}{{ end }}
{{- if and (lt $minor 20) (not (hasKey $.Values "deleteUnusedCrushRules")) }}{{ $_ := set $.Values "deleteUnusedCrushRules" false }}{{ end }}
{{- end }}
{{- range keys $ceph }}
{{- if semverCompare "<18.2.0" . }}{{ $problems = printf "Ceph %s is too old: have Rook upgrade it to 18.2 or newer first" . | append $problems }}{{ end }}
{{- end }}
{{- range $product, $versions := dict "Rook" $rook "Ceph" $ceph }}
{{- if gt (len $versions) 1 }}
{{- $problems = printf "its daemons are of %s %s: let Rook finish the upgrade first; `kubectl castellan migrate check` has details" $product (keys $versions | sortAlpha | join " and ") | append $problems }}
{{- end }}
{{- end }}
{{- range $problems }}
{{- include "castellan.refuse" (list $ (printf "CephCluster %s/%s: %s" $cluster.metadata.namespace $cluster.metadata.name .)) }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}

{{/* Kubernetes refuses to drop a stored version, so the upgrade would stop halfway. */}}
{{- define "rook-ceph.checkRookCRDs" -}}
{{- if and .Values.crds.csi .Values.csi.installCsiOperator }}
{{- range list "cephconnections" "clientprofilemappings" "clientprofiles" "drivers" "operatorconfigs" }}
{{- if lookup "apiextensions.k8s.io/v1" "CustomResourceDefinition" "" (print . ".csi.ceph.io") | dig "status" "storedVersions" list | has "v1alpha1" }}
{{- include "castellan.refuse" (list $ (printf "the CRD %s.csi.ceph.io has stored v1alpha1: convert or delete it first (https://github.com/castellan-storage/castellan/blob/main/docs/reference/migration.md#the-csi-takeover)" .)) }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}

{{/* Without the output of "migrate values", any release's node plugins may restart. */}}
{{- define "rook-ceph.checkRookMounts" -}}
{{- range (lookup "apps/v1" "DaemonSet" .Release.Namespace "").items }}
{{- if regexMatch `^csi-\w+plugin-holder` .metadata.name }}
{{- include "castellan.refuse" (list $ (printf "mounts use the network of DaemonSet %s: disable the holder pods under Rook, drain each node, and delete it" .metadata.name)) }}
{{- end }}
{{- end }}
{{- $volumes := list }}
{{- range (lookup "v1" "PersistentVolume" "" "").items }}
{{- $attributes := dig "csi" "volumeAttributes" dict .spec }}
{{- $userspace := or (has (get $attributes "mounter") (list "fuse" "rbd-nbd")) (eq (get $attributes "tryOtherMounters" | lower) "true") }}
{{- if and $userspace .spec.claimRef (hasSuffix ".csi.ceph.com" .spec.csi.driver) }}{{ $volumes = append $volumes .metadata.name }}{{ end }}
{{- end }}
{{- with $volumes }}
{{- include "castellan.refuse" (list $ (printf "a restart of the node plugins would end the FUSE or nbd mounts of the PersistentVolumes %s: follow `kubectl castellan migrate check`, and add the output of `kubectl castellan migrate values`" (join ", " . | abbrev 400))) }}
{{- end }}
{{- end }}

{{/* Until Rook 1.19, this release has the ServiceAccounts of the CSI pods. They stay while anything names them. */}}
{{- define "rook-ceph.findCSIAccounts" -}}
{{- $pattern := `^rook-csi-(rbd|cephfs|nfs)-(plugin|provisioner)-sa$|(rbd|cephfs|nfs|nvmeof)-(ctrl|node)plugin-sa$` }}
{{- $accounts := .Values.migration.csiServiceAccounts | default list }}
{{- range $accounts }}
{{- if not (regexMatch $pattern .) }}
{{- include "castellan.refuse" (list $ (printf "migration.csiServiceAccounts: %s is not a ServiceAccount of Rook's CSI pods: copy the list from `kubectl castellan migrate values`" .)) }}
{{- end }}
{{- end }}
{{- if include "castellan.online" . }}{{ $accounts = list }}{{ end }}
{{- $released := list }}
{{- range (lookup "v1" "ServiceAccount" .Release.Namespace "").items }}
{{- if and (regexMatch $pattern .metadata.name) (include "rook-ceph.inRelease" (list $ .)) }}{{ $released = append $released .metadata.name }}{{ end }}
{{- end }}
{{- range $kind := list "apps/v1/DaemonSet" "apps/v1/Deployment" "csi.ceph.io/v1/Driver" "v1/Pod" }}
{{- if and $released ($.Capabilities.APIVersions.Has $kind) }}
{{- $users := lookup (dir $kind) (base $kind) $.Release.Namespace "" | toJson }}
{{- range $released }}
{{- if contains (printf `"serviceAccountName":%q` .) $users }}{{ $accounts = append $accounts . }}{{ end }}
{{- end }}
{{- end }}
{{- end }}
{{- $_ := set .castellan "csiAccounts" (uniq $accounts | sortAlpha) }}
{{- if and $accounts (not .Values.csi.installCsiOperator) }}
{{- include "castellan.refuse" (list . "nothing would give the CSI pods of this release the mons' addresses: set csi.installCsiOperator to true") }}
{{- end }}
{{- end }}

{{/* The roles of those accounts: whom each is for, as a regular expression, and what Rook's roles allow. */}}
{{- define "rook-ceph.csiRoles" -}}
node:
  accounts: -(node)?plugin-sa$
  rules:
    - {apiGroups: [""], resources: [nodes, persistentvolumeclaims], verbs: [get]}
    - {apiGroups: [""], resources: [persistentvolumes], verbs: [get, list]}
    - {apiGroups: [""], resources: [events], verbs: [list, watch, create, update, patch]}
    - {apiGroups: [storage.k8s.io], resources: [volumeattachments], verbs: [get, list]}
controller:
  accounts: (provisioner|ctrlplugin)-sa$
  rules:
    - {apiGroups: [""], resources: [secrets], verbs: [get]}
    - {apiGroups: [""], resources: [nodes], verbs: [get, list, watch]}
    - {apiGroups: [""], resources: [persistentvolumes], verbs: [get, list, watch, create, update, patch, delete]}
    - {apiGroups: [""], resources: [persistentvolumeclaims], verbs: [get, list, watch, update, patch]}
    - {apiGroups: [""], resources: [persistentvolumeclaims/status], verbs: [patch]}
    - {apiGroups: [""], resources: [events], verbs: [list, watch, create, update, patch]}
    - {apiGroups: [storage.k8s.io], resources: [storageclasses, csinodes, volumeattributesclasses], verbs: [get, list, watch]}
    - {apiGroups: [storage.k8s.io], resources: [volumeattachments], verbs: [get, list, watch, patch]}
    - {apiGroups: [storage.k8s.io], resources: [volumeattachments/status], verbs: [patch]}
    - {apiGroups: [snapshot.storage.k8s.io], resources: [volumesnapshots, volumesnapshotclasses], verbs: [get, list, watch]}
    - {apiGroups: [snapshot.storage.k8s.io], resources: [volumesnapshotcontents], verbs: [get, list, watch, update, patch]}
    - {apiGroups: [snapshot.storage.k8s.io], resources: [volumesnapshotcontents/status], verbs: [update, patch]}
    {{- range list "groupsnapshot.storage.k8s.io" "groupsnapshot.storage.openshift.io" }}
    - {apiGroups: [{{ . }}], resources: [volumegroupsnapshotclasses], verbs: [get, list, watch]}
    - {apiGroups: [{{ . }}], resources: [volumegroupsnapshotcontents], verbs: [get, list, watch, update, patch]}
    - {apiGroups: [{{ . }}], resources: [volumegroupsnapshotcontents/status], verbs: [update, patch]}
    {{- end }}
    - {apiGroups: [replication.storage.openshift.io], resources: [volumegroupreplicationcontents, volumegroupreplicationclasses], verbs: [get, list, watch]}
    - {apiGroups: [gateway.networking.k8s.io], resources: [referencegrants], verbs: [get, list, watch]}
    - {apiGroups: [cbt.storage.k8s.io], resources: [snapshotmetadataservices], verbs: [get, list]}
    - {apiGroups: [authorization.k8s.io], resources: [subjectaccessreviews], verbs: [create]}
# Encrypted volumes may have their keys, or their account at a KMS, in any namespace.
keys:
  accounts: (rbd|cephfs|nvmeof)-\w+-sa$
  rules:
    - {apiGroups: [""], resources: [secrets], verbs: [get, list, watch]}
    - {apiGroups: [""], resources: [configmaps, serviceaccounts], verbs: [get]}
    - {apiGroups: [""], resources: [serviceaccounts/token], verbs: [create]}
    - {apiGroups: [authentication.k8s.io], resources: [tokenreviews], verbs: [create]}
election:
  namespaced: true
  accounts: (provisioner|ctrlplugin)-sa$
  rules:
    - {apiGroups: [coordination.k8s.io], resources: [leases], verbs: [get, list, watch, create, update, patch, delete]}
addons:
  namespaced: true
  accounts: (rbd|cephfs|nvmeof)-\w+-sa$
  rules:
    - {apiGroups: [csiaddons.openshift.io], resources: [csiaddonsnodes], verbs: [get, list, watch, create, update, delete]}
    - {apiGroups: [""], resources: [pods], verbs: [get]}
    - {apiGroups: [apps], resources: [replicasets], verbs: [get]}
    - {apiGroups: [apps], resources: [deployments/finalizers, daemonsets/finalizers], verbs: [update]}
{{- end }}
