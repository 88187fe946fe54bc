---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    argocd.argoproj.io/sync-options: ServerSideApply=true,Prune=false,Delete=false
    controller-gen.kubebuilder.io/version: v0.23.0
    kustomize.toolkit.fluxcd.io/prune: disabled
  name: cephconnections.csi.ceph.io
spec:
  group: csi.ceph.io
  names:
    kind: CephConnection
    listKind: CephConnectionList
    plural: cephconnections
    singular: cephconnection
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .status.phase
      name: Phase
      type: string
    - jsonPath: .status.clientProfiles
      name: Profiles
      type: integer
    - jsonPath: .spec.monitors
      name: Monitors
      priority: 1
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1
    schema:
      openAPIV3Schema:
        description: |-
          CephConnection describes how to reach a Ceph cluster. Client profiles in the same namespace
          refer to it by name.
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
            description: How to reach the Ceph cluster.
            properties:
              fuseMountOptions:
                additionalProperties:
                  type: string
                description: Mount options for ceph-fuse, with the same format and
                  behavior as kernelMountOptions.
                type: object
              kernelMountOptions:
                additionalProperties:
                  type: string
                description: |-
                  CephFS kernel mount options for every ClientProfile of this connection that sets none. Use an empty value for a
                  flag such as "noatime".
                type: object
              monitors:
                description: |-
                  The addresses of the monitors, as "host:port" or msgr2 addresses, in the order in which drivers try them. List
                  all monitors, because a driver knows no others. A change reaches every client profile that uses this connection.
                  Mounted volumes follow the cluster's own monitor map.
                items:
                  type: string
                minItems: 1
                type: array
              rbdMirrorDaemonCount:
                description: |-
                  How many rbd-mirror daemons serve the cluster. The RBD driver divides the
                  mirrored images between them. Without it drivers assume one.
                minimum: 1
                type: integer
              readAffinity:
                description: |-
                  Lets drivers read from the replica nearest to the node. Without it every
                  read goes to the primary OSD. Takes effect for volumes that are mapped or
                  mounted after the change.
                properties:
                  crushLocationLabels:
                    description: |-
                      The node labels whose values name CRUSH buckets, for example "topology.kubernetes.io/zone". The part after the
                      slash is the CRUSH type.
                    items:
                      type: string
                    minItems: 1
                    type: array
                required:
                - crushLocationLabels
                type: object
            required:
            - monitors
            type: object
          status:
            default:
              observedGeneration: 0
            description: The observed state.
            properties:
              clientProfiles:
                description: How many client profiles use this connection.
                format: int32
                type: integer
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
                description: Ready, or Failed if the connection is unusable.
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
        type: object
    served: true
    storage: true
    subresources:
      status: {}
