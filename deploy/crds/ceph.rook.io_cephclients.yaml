---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    argocd.argoproj.io/sync-options: ServerSideApply=true,Prune=false,Delete=false
    controller-gen.kubebuilder.io/version: v0.23.0
    kustomize.toolkit.fluxcd.io/prune: disabled
  name: cephclients.ceph.rook.io
spec:
  group: ceph.rook.io
  names:
    kind: CephClient
    listKind: CephClientList
    plural: cephclients
    shortNames:
    - cephcl
    singular: cephclient
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .status.phase
      name: Phase
      type: string
    - jsonPath: .status.info.secretName
      name: Secret
      priority: 1
      type: string
    - jsonPath: .status.cephx.keyGeneration
      name: Key-Generation
      priority: 1
      type: integer
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1
    schema:
      openAPIV3Schema:
        description: |-
          CephClient is a cephx user for an application that the operator does not manage. Its key is
          published in a Secret.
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
            description: Spec is the desired state of the user.
            properties:
              caps:
                additionalProperties:
                  type: string
                description: |-
                  Caps are the user's capabilities. They map "mon", "mgr", "osd" and "mds" to strings such as "profile rbd
                  pool=volumes". A change replaces all of them and keeps the key.
                type: object
                x-kubernetes-preserve-unknown-fields: true
              name:
                description: |-
                  Name is the user name without "client.". Default: metadata.name. Names of operator-managed
                  users, such as "admin", are rejected. Changing it creates a new user and removes the old one.
                type: string
              removeSecret:
                description: |-
                  RemoveSecret deletes the Secret with the key and writes no new one. The user stays in Ceph. Set it back to false
                  to have the key written again.
                type: boolean
              secretName:
                description: |-
                  SecretName is the Secret in this namespace that the key is written to. It must not have another owner. Default:
                  "rook-ceph-client-<metadata.name>".
                type: string
                x-kubernetes-validations:
                - message: 'secretName cannot change after creation: create another
                    CephClient instead'
                  rule: self == oldSelf
              security:
                description: Security specifies how the key is rotated.
                properties:
                  cephx:
                    description: |-
                      CephX configures key rotation and the key type. Rotation updates the Secret and invalidates
                      the old key immediately, so applications must reread the Secret.
                    properties:
                      keyGeneration:
                        description: |-
                          KeyGeneration is the desired generation of the keys. With the policy KeyGeneration, raising
                          it above the generation in the status rotates each key once; a jump of several generations
                          is still one rotation. It cannot decrease, since an old key cannot be restored.
                        format: int64
                        maximum: 4294967295
                        minimum: 0
                        type: integer
                        x-kubernetes-validations:
                        - message: 'keyGeneration cannot decrease: use the current
                            generation or a higher one'
                          rule: self >= oldSelf
                      keyRotationPolicy:
                        description: KeyRotationPolicy is Disabled or KeyGeneration.
                          An empty value means Disabled.
                        enum:
                        - ""
                        - Disabled
                        - KeyGeneration
                        type: string
                      keyType:
                        description: |-
                          KeyType is the cipher for new keys. Changing it rotates the CSI keys. With the policy KeyGeneration, it also
                          rotates the keys of peers and clients. Daemons get it at their next rotation.
                        enum:
                        - aes
                        - aes256k
                        maxLength: 7
                        minLength: 3
                        type: string
                    type: object
                    x-kubernetes-validations:
                    - message: 'keyGeneration cannot be removed once it was set: keep
                        the last value, and set keyRotationPolicy to Disabled to stop
                        rotation'
                      rule: '!has(oldSelf.keyGeneration) || has(self.keyGeneration)'
                type: object
            required:
            - caps
            type: object
          status:
            default:
              observedGeneration: 0
            description: Status is the observed state of the user.
            properties:
              cephx:
                description: Cephx describes the user's current key.
                properties:
                  keyCephVersion:
                    description: |-
                      KeyCephVersion is the Ceph version that created the key, for example 20.2.2-0; empty while
                      unknown.
                    type: string
                  keyGeneration:
                    description: |-
                      KeyGeneration counts rotations, starting at 1 for the first key. It is 0 for a key from before generations were
                      counted.
                    format: int32
                    type: integer
                  keyType:
                    description: KeyType is the cipher of the key; empty while unknown.
                    maxLength: 7
                    minLength: 3
                    type: string
                type: object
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
                description: 'Info contains additional details: "secretName" is the
                  Secret with the key.'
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
