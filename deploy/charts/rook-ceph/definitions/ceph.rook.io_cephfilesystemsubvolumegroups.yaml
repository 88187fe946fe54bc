---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    argocd.argoproj.io/sync-options: ServerSideApply=true,Prune=false,Delete=false
    controller-gen.kubebuilder.io/version: v0.23.0
    kustomize.toolkit.fluxcd.io/prune: disabled
  name: cephfilesystemsubvolumegroups.ceph.rook.io
spec:
  group: ceph.rook.io
  names:
    kind: CephFilesystemSubVolumeGroup
    listKind: CephFilesystemSubVolumeGroupList
    plural: cephfilesystemsubvolumegroups
    shortNames:
    - cephfssvg
    - cephsvg
    singular: cephfilesystemsubvolumegroup
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .status.phase
      name: Phase
      type: string
    - jsonPath: .spec.filesystemName
      name: Filesystem
      type: string
    - jsonPath: .spec.quota
      name: Quota
      type: string
    - jsonPath: .status.info.bytesUsed
      name: BytesUsed
      priority: 1
      type: string
    - jsonPath: .status.info.pinning
      name: Pinning
      priority: 1
      type: string
    - jsonPath: .status.info.clusterID
      name: ClusterID
      priority: 1
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1
    schema:
      openAPIV3Schema:
        description: |-
          CephFilesystemSubVolumeGroup is a directory of a CephFS that holds subvolumes (CSI volumes, for
          example) and gives them a common quota, data pool and MDS pinning.
        properties:
          apiVersion:
            description: |-
              APIVersion defines the versioned schema of this representation of an object.
              Servers should convert recognized schemas to the latest internal value, and
              may reject unrecognized values.
              More info: https://git.k8s.io/community/contributors/devel/sig-architecture/api-conventions.md#resources
            type: string
          kind:
            description: |-
              Kind is a string value representing the REST resource this object represents.
              Servers may infer this from the endpoint the client submits requests to.
              Cannot be updated.
              In CamelCase.
              More info: https://git.k8s.io/community/contributors/devel/sig-architecture/api-conventions.md#types-kinds
            type: string
          metadata:
            type: object
          spec:
            description: Spec is the desired state of the group.
            properties:
              clusterID:
                description: |-
                  ClusterID is the "clusterID" for StorageClasses that use this group. It defaults to a hash
                  of the Kubernetes namespace, filesystem and group, shown in status.info. Volumes keep the
                  value for their lifetime.
                maxLength: 36
                minLength: 1
                pattern: ^[a-zA-Z0-9_-]+$
                type: string
                x-kubernetes-validations:
                - message: 'clusterID cannot change after creation: volumes hold it
                    in their handles'
                  rule: self == oldSelf
              csiMetadataRadosNamespace:
                description: |-
                  CSIMetadataRadosNamespace is the RADOS namespace of the metadata pool
                  in which ceph-csi keeps its journal for this group; "csi" when unset.
                  Groups that share a filesystem and belong to different Kubernetes
                  clusters need different ones.
                maxLength: 1024
                minLength: 1
                type: string
                x-kubernetes-validations:
                - message: 'csiMetadataRadosNamespace cannot change after creation:
                    the CSI journal is kept there'
                  rule: self == oldSelf
              dataPoolName:
                description: |-
                  DataPoolName is the data pool for new files of the group. Use the full name in Ceph ("myfs-data1"), not the short
                  name in the CephFilesystem. Default: the filesystem's first data pool. A change moves no data: it applies to
                  files written later.
                type: string
              filesystemName:
                description: |-
                  FilesystemName is the filesystem: the metadata.name of a CephFilesystem
                  in the same Kubernetes namespace, or the name of a filesystem of an
                  external cluster.
                type: string
                x-kubernetes-validations:
                - message: 'filesystemName cannot change after creation: create another
                    CephFilesystemSubVolumeGroup instead'
                  rule: self == oldSelf
              name:
                description: |-
                  Name is the name of the group in Ceph; metadata.name when unset. Two
                  objects must not name the same group of a filesystem.
                type: string
                x-kubernetes-validations:
                - message: 'name cannot change after creation: create another CephFilesystemSubVolumeGroup
                    instead'
                  rule: self == oldSelf
              pinning:
                description: |-
                  Pinning spreads the group over the active MDS ranks. At most one of its
                  fields may be set; with none, the group is pinned "distributed: 1".
                properties:
                  distributed:
                    description: |-
                      Distributed, when 1, spreads the group's direct children over all
                      ranks by a hash of their name; 0 turns it off.
                    maximum: 1
                    minimum: 0
                    nullable: true
                    type: integer
                  export:
                    description: |-
                      Export pins the whole group to this rank; -1 removes the pin. It has no effect until the
                      rank is active (see the filesystem's activeCount).
                    maximum: 256
                    minimum: -1
                    nullable: true
                    type: integer
                  random:
                    description: |-
                      Random is the probability, from 0.0 to 1.0, that a directory loaded from disk is pinned to a random rank. Ceph
                      recommends values up to 0.01.
                    maximum: 1
                    minimum: 0
                    nullable: true
                    type: number
                type: object
                x-kubernetes-validations:
                - message: set at most one of export, distributed and random
                  rule: (has(self.export) && !has(self.distributed) && !has(self.random))
                    || (!has(self.export) && has(self.distributed) && !has(self.random))
                    || (!has(self.export) && !has(self.distributed) && has(self.random))
                    || (!has(self.export) && !has(self.distributed) && !has(self.random))
              quota:
                anyOf:
                - type: integer
                - type: string
                description: |-
                  Quota limits the bytes of the whole group, as a Kubernetes quantity ("100Gi"). Without it
                  there is no limit. A new value below the current usage is refused. Removing the field
                  removes the limit.
                pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$
                x-kubernetes-int-or-string: true
            required:
            - filesystemName
            type: object
          status:
            default:
              observedGeneration: 0
            description: Status is the observed state of the group.
            properties:
              conditions:
                description: Conditions report progress, blockers and errors.
                items:
                  description: Condition is one observed aspect of an object.
                  properties:
                    lastHeartbeatTime:
                      description: |-
                        LastHeartbeatTime is when the condition was last written, even if its
                        status stayed the same.
                      format: date-time
                      type: string
                    lastTransitionTime:
                      description: LastTransitionTime is when the status last changed.
                      format: date-time
                      type: string
                    message:
                      description: Message is a human-readable description of the
                        state and any remedy.
                      type: string
                    observedGeneration:
                      description: |-
                        ObservedGeneration is the metadata.generation that the condition is based on. If it is lower
                        than the object's, the condition is out of date.
                      format: int64
                      type: integer
                    reason:
                      description: Reason is a machine-readable CamelCase reason.
                      type: string
                    status:
                      description: Status is True, False or Unknown.
                      type: string
                    type:
                      description: Type is the aspect, for example Ready. There is
                        one condition per type.
                      type: string
                  type: object
                type: array
              info:
                additionalProperties:
                  type: string
                description: |-
                  Info contains additional details: "clusterID" is the value for StorageClasses, "pinning" the
                  pin in force, "bytesUsed" the usage, "quota" and "dataPoolName" the applied settings.
                nullable: true
                type: object
              observedGeneration:
                description: ObservedGeneration is the generation of the spec that
                  this status describes.
                format: int64
                type: integer
              phase:
                description: 'Phase summarizes the state: Progressing, Ready, Failure,
                  Deleting.'
                type: string
              problems:
                description: Problems lists what is wrong or unfinished, with the
                  remedies. The conditions say the same in text.
                items:
                  description: Problem is one thing that is wrong or unfinished, with
                    its remedy.
                  properties:
                    message:
                      description: Message describes the problem. It may quote tenants
                        and nodes, so never run a command from it.
                      type: string
                    reason:
                      description: Reason is one CamelCase word, for example OSDStopped.
                      type: string
                    remedy:
                      description: Remedy is what a person can do, in order.
                      items:
                        description: Step is one step of a remedy. It has only the
                          operator's own words, and valid names.
                        properties:
                          command:
                            description: Command is a whole command, with its namespace
                              and its arguments.
                            type: string
                          guide:
                            description: Guide is the URL of a page that explains
                              the step.
                            type: string
                          text:
                            description: Text says what to do, or when to run the
                              command.
                            type: string
                        type: object
                      type: array
                    severity:
                      description: Severity is Waiting, Warning, Blocked or Outage.
                      type: string
                    since:
                      description: Since is when the problem began. With the severity
                        Waiting, it is the time of the last progress.
                      format: date-time
                      nullable: true
                      type: string
                    subject:
                      description: Subject is what the problem is about, for example
                        osd.3. It is empty for the resource itself.
                      type: string
                    type:
                      description: Type is the condition or the component that reports
                        the problem, for example OSDsUp or mon.
                      type: string
                  type: object
                type: array
                x-kubernetes-list-type: atomic
            type: object
            x-kubernetes-preserve-unknown-fields: true
        required:
        - metadata
        - spec
        type: object
    served: true
    storage: true
    subresources:
      status: {}
