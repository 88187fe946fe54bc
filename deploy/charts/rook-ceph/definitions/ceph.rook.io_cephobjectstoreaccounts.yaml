---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    argocd.argoproj.io/sync-options: ServerSideApply=true,Prune=false,Delete=false
    controller-gen.kubebuilder.io/version: v0.23.0
    kustomize.toolkit.fluxcd.io/prune: disabled
  name: cephobjectstoreaccounts.ceph.rook.io
spec:
  group: ceph.rook.io
  names:
    kind: CephObjectStoreAccount
    listKind: CephObjectStoreAccountList
    plural: cephobjectstoreaccounts
    singular: cephobjectstoreaccount
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .status.phase
      name: Phase
      type: string
    - jsonPath: .spec.store
      name: Store
      type: string
    - jsonPath: .status.accountID
      name: AccountID
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].reason
      name: Reason
      priority: 1
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1
    schema:
      openAPIV3Schema:
        description: |-
          CephObjectStoreAccount is an account of an object store: users, roles and buckets that belong together and share
          quotas. It needs Ceph 19 or newer.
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
            description: Spec is the desired state of the account.
            properties:
              accountID:
                description: |-
                  AccountID is the account's ID: "RGW" followed by 17 digits. By default, it is derived from the UID. It cannot
                  change, and the ID of an existing account is refused.
                maxLength: 20
                minLength: 20
                pattern: ^RGW\d{17}$
                type: string
                x-kubernetes-validations:
                - message: 'accountID is immutable: create a new account'
                  rule: self == oldSelf
              keyOverlap:
                description: 'KeyOverlap is how long the root user''s previous S3
                  keys stay valid after a rotation, such as "10m". Default: one hour.'
                pattern: ^([0-9]{1,5}(s|m|h)){1,3}$
                type: string
              name:
                description: 'Name is the account''s name in Ceph, and can change.
                  Default: metadata.name.'
                maxLength: 2048
                minLength: 1
                pattern: ^[a-zA-Z0-9 ._-]+$
                type: string
              quotas:
                description: |-
                  Quotas limit what all users of the account may own together. maxSize is rounded up to whole KiB, and maxBuckets
                  cannot be negative. Until this field is first set, manually set limits stay.
                properties:
                  maxBuckets:
                    description: |-
                      MaxBuckets is the maximum number of buckets. 0 means no limit, and a negative value forbids creating buckets.
                      Default: the store's limit, 1000.
                    nullable: true
                    type: integer
                  maxObjects:
                    description: MaxObjects is the maximum number of objects in all
                      buckets. A negative value means no limit.
                    format: int64
                    nullable: true
                    type: integer
                  maxSize:
                    anyOf:
                    - type: integer
                    - type: string
                    description: MaxSize is the maximum amount of data in all buckets,
                      a quantity such as 10Gi.
                    nullable: true
                    pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$
                    x-kubernetes-int-or-string: true
                type: object
              rootUser:
                description: RootUser is the user with full access to the account.
                properties:
                  displayName:
                    description: DisplayName of the root user.
                    maxLength: 64
                    minLength: 1
                    pattern: ^[\w+=,.@-]+$
                    type: string
                  skipCreate:
                    description: 'SkipCreate creates no root user, and deletes an
                      existing one. Default: false.'
                    type: boolean
                type: object
              store:
                description: |-
                  Store is the CephObjectStore, in this namespace, that the account belongs
                  to. It cannot change.
                maxLength: 253
                minLength: 1
                type: string
                x-kubernetes-validations:
                - message: 'store is immutable: create a new account in the other
                    store'
                  rule: self == oldSelf
            required:
            - store
            type: object
          status:
            default:
              observedGeneration: 0
            description: Status is the observed state of the account.
            properties:
              accountID:
                description: AccountID is the id of the account.
                maxLength: 20
                minLength: 20
                type: string
              conditions:
                description: Conditions provide details about the phase.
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
              observedGeneration:
                description: ObservedGeneration is the last metadata.generation that
                  was fully reconciled.
                format: int64
                type: integer
              phase:
                description: Phase summarizes the state.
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
              quotasManaged:
                description: QuotasManaged means that the limits come from spec.quotas,
                  and are reset when it is removed.
                type: boolean
              rootAccountSecretName:
                description: RootAccountSecretName is the Secret with the keys of
                  the root user.
                maxLength: 253
                minLength: 1
                type: string
            type: object
        required:
        - metadata
        - spec
        type: object
    served: true
    storage: true
    subresources:
      status: {}
