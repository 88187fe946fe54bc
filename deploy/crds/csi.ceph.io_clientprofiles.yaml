---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    argocd.argoproj.io/sync-options: ServerSideApply=true,Prune=false,Delete=false
    controller-gen.kubebuilder.io/version: v0.23.0
    kustomize.toolkit.fluxcd.io/prune: disabled
  name: clientprofiles.csi.ceph.io
spec:
  group: csi.ceph.io
  names:
    kind: ClientProfile
    listKind: ClientProfileList
    plural: clientprofiles
    singular: clientprofile
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .status.phase
      name: Phase
      type: string
    - jsonPath: .spec.cephConnectionRef.name
      name: Connection
      type: string
    - jsonPath: .status.activeReplication
      name: Replication
      type: string
    - jsonPath: .status.message
      name: Message
      priority: 1
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1
    schema:
      openAPIV3Schema:
        description: |-
          ClientProfile is a named client configuration for a Ceph cluster. Its name is the clusterID in
          StorageClasses and in every volume handle. It is visible to the drivers in its namespace.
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
            description: How drivers use the Ceph cluster.
            properties:
              cephConnectionRef:
                description: |-
                  The CephConnection to use, in the same namespace. If it changes, drivers use the new
                  connection for all new operations.
                properties:
                  name:
                    default: ""
                    description: |-
                      Name of the referent.
                      This field is effectively required, but due to backwards compatibility is
                      allowed to be empty. Instances of this type with an empty value here are
                      almost certainly wrong.
                      More info: https://kubernetes.io/docs/concepts/overview/working-with-objects/names/#names
                    type: string
                type: object
                x-kubernetes-map-type: atomic
                x-kubernetes-validations:
                - message: 'cephConnectionRef.name must not be empty: use the name
                    of a CephConnection of this namespace'
                  rule: self.name != ""
              cephFs:
                description: Settings for CephFS volumes. Without it the drivers'
                  own defaults apply.
                properties:
                  cephCsiSecrets:
                    description: Secrets with Ceph credentials, for operations where
                      no StorageClass supplies them.
                    properties:
                      controllerPublishSecret:
                        description: |-
                          The user of the controller plugin for publishing volumes, which includes fencing a lost
                          node. Written to the drivers' configuration for CephFS, RBD and NVMe-oF.
                        properties:
                          name:
                            description: name is unique within a namespace to reference
                              a secret resource.
                            type: string
                          namespace:
                            description: namespace defines the space within which
                              the secret name must be unique.
                            type: string
                        type: object
                        x-kubernetes-map-type: atomic
                      nodePublishSecret:
                        description: |-
                          The user of the node plugin for publishing volumes. Only the RBD driver
                          reads it; for CephFS and NVMe-oF it is accepted and has no effect.
                        properties:
                          name:
                            description: name is unique within a namespace to reference
                              a secret resource.
                            type: string
                          namespace:
                            description: namespace defines the space within which
                              the secret name must be unique.
                            type: string
                        type: object
                        x-kubernetes-map-type: atomic
                    type: object
                  fuseMountOptions:
                    additionalProperties:
                      type: string
                    description: Mount options for ceph-fuse, with the same format
                      and behavior as kernelMountOptions.
                    type: object
                  kernelMountOptions:
                    additionalProperties:
                      type: string
                    description: |-
                      Kernel mount options, added to those of the StorageClass. Use an empty value for a flag such as "noatime". A
                      change takes effect at the next mount.
                    type: object
                  radosNamespace:
                    description: |-
                      The RADOS namespace of the metadata pool in which the driver keeps its journal. Driver
                      default: "csi". It cannot be changed: the driver would no longer find its volumes.
                    type: string
                    x-kubernetes-validations:
                    - message: 'cephFs.radosNamespace is immutable: the driver would
                        lose the journal of the existing volumes; create another ClientProfile'
                      rule: self == oldSelf
                  subVolumeGroup:
                    description: |-
                      The subvolume group that holds the volumes of this profile. Driver default: "csi". Change it only while there are
                      no volumes: existing ones are not moved, and the drivers would look for them in the new group.
                    type: string
                type: object
              nfs:
                description: Settings for NFS exports. There are none at present.
                type: object
              nvmeof:
                description: |-
                  Settings for volumes served over NVMe-oF. Without it the drivers' own
                  defaults apply.
                properties:
                  cephCsiSecrets:
                    description: Secrets with Ceph credentials, for operations where
                      no StorageClass supplies them.
                    properties:
                      controllerPublishSecret:
                        description: |-
                          The user of the controller plugin for publishing volumes, which includes fencing a lost
                          node. Written to the drivers' configuration for CephFS, RBD and NVMe-oF.
                        properties:
                          name:
                            description: name is unique within a namespace to reference
                              a secret resource.
                            type: string
                          namespace:
                            description: namespace defines the space within which
                              the secret name must be unique.
                            type: string
                        type: object
                        x-kubernetes-map-type: atomic
                      nodePublishSecret:
                        description: |-
                          The user of the node plugin for publishing volumes. Only the RBD driver
                          reads it; for CephFS and NVMe-oF it is accepted and has no effect.
                        properties:
                          name:
                            description: name is unique within a namespace to reference
                              a secret resource.
                            type: string
                          namespace:
                            description: namespace defines the space within which
                              the secret name must be unique.
                            type: string
                        type: object
                        x-kubernetes-map-type: atomic
                    type: object
                  radosNamespace:
                    description: |-
                      The RADOS namespace, in each pool, that holds the images behind the NVMe namespaces. If it is empty, the default
                      namespace is used. It cannot be changed: the driver would no longer find its images.
                    type: string
                    x-kubernetes-validations:
                    - message: 'nvmeof.radosNamespace is immutable: the driver would
                        lose the existing images; create another ClientProfile'
                      rule: self == oldSelf
                type: object
              rbd:
                description: Settings for RBD volumes. Without it the drivers' own
                  defaults apply.
                properties:
                  cephCsiSecrets:
                    description: Secrets with Ceph credentials, for operations where
                      no StorageClass supplies them.
                    properties:
                      controllerPublishSecret:
                        description: |-
                          The user of the controller plugin for publishing volumes, which includes fencing a lost
                          node. Written to the drivers' configuration for CephFS, RBD and NVMe-oF.
                        properties:
                          name:
                            description: name is unique within a namespace to reference
                              a secret resource.
                            type: string
                          namespace:
                            description: namespace defines the space within which
                              the secret name must be unique.
                            type: string
                        type: object
                        x-kubernetes-map-type: atomic
                      nodePublishSecret:
                        description: |-
                          The user of the node plugin for publishing volumes. Only the RBD driver
                          reads it; for CephFS and NVMe-oF it is accepted and has no effect.
                        properties:
                          name:
                            description: name is unique within a namespace to reference
                              a secret resource.
                            type: string
                          namespace:
                            description: namespace defines the space within which
                              the secret name must be unique.
                            type: string
                        type: object
                        x-kubernetes-map-type: atomic
                    type: object
                  radosNamespace:
                    description: |-
                      The RADOS namespace, in each pool, that holds the images of this profile. If it is empty, the default namespace
                      is used. It cannot be changed: the driver would no longer find its images.
                    type: string
                    x-kubernetes-validations:
                    - message: 'rbd.radosNamespace is immutable: the driver would
                        lose the existing images; create another ClientProfile'
                      rule: self == oldSelf
                type: object
            required:
            - cephConnectionRef
            type: object
          status:
            default:
              observedGeneration: 0
            description: The observed state.
            properties:
              activeReplication:
                description: |-
                  The ClientProfileReplication whose destination is published with this
                  profile; empty when there is none.
                type: string
              conditions:
                description: |-
                  The current conditions. "Ready" reports whether the spec is in effect, and "Progressing"
                  whether work is in progress. The reason is machine-readable; the message names what is
                  missing.
                items:
                  description: Condition contains details for one aspect of the current
                    state of this API Resource.
                  properties:
                    lastTransitionTime:
                      description: |-
                        lastTransitionTime is the last time the condition transitioned from one status to another.
                        This should be when the underlying condition changed.  If that is not known, then using the time when the API field changed is acceptable.
                      format: date-time
                      type: string
                    message:
                      description: |-
                        message is a human readable message indicating details about the transition.
                        This may be an empty string.
                      maxLength: 32768
                      type: string
                    observedGeneration:
                      description: |-
                        observedGeneration represents the .metadata.generation that the condition was set based upon.
                        For instance, if .metadata.generation is currently 12, but the .status.conditions[x].observedGeneration is 9, the condition is out of date
                        with respect to the current state of the instance.
                      format: int64
                      minimum: 0
                      type: integer
                    reason:
                      description: |-
                        reason contains a programmatic identifier indicating the reason for the condition's last transition.
                        Producers of specific condition types may define expected values and meanings for this field,
                        and whether the values are considered a guaranteed API.
                        The value should be a CamelCase string.
                        This field may not be empty.
                      maxLength: 1024
                      minLength: 1
                      pattern: ^[A-Za-z]([A-Za-z0-9_,:]*[A-Za-z0-9_])?$
                      type: string
                    status:
                      description: status of the condition, one of True, False, Unknown.
                      enum:
                      - "True"
                      - "False"
                      - Unknown
                      type: string
                    type:
                      description: type of condition in CamelCase or in foo.example.com/CamelCase.
                      maxLength: 316
                      pattern: ^([a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])$
                      type: string
                  required:
                  - lastTransitionTime
                  - message
                  - reason
                  - status
                  - type
                  type: object
                type: array
                x-kubernetes-list-map-keys:
                - type
                x-kubernetes-list-type: map
              message:
                description: A human-readable explanation of the phase.
                type: string
              observedGeneration:
                description: |-
                  The generation that this status describes. If it is behind metadata.generation, the latest
                  change has not been reconciled yet.
                format: int64
                type: integer
              phase:
                description: Ready, Failed or Pending.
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
              published:
                description: |-
                  When this object was published to the driver configuration. Absent while the configuration
                  does not match it.
                properties:
                  digest:
                    description: A digest of this object's entry in config.json, used
                      to detect changes.
                    type: string
                  since:
                    description: When the current content was first observed in config.json.
                    format: date-time
                    type: string
                required:
                - digest
                - since
                type: object
            type: object
        type: object
    served: true
    storage: true
    subresources:
      status: {}
