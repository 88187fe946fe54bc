---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    argocd.argoproj.io/sync-options: ServerSideApply=true,Prune=false,Delete=false
    controller-gen.kubebuilder.io/version: v0.23.0
    kustomize.toolkit.fluxcd.io/prune: disabled
  name: cephobjectstoreusers.ceph.rook.io
spec:
  group: ceph.rook.io
  names:
    kind: CephObjectStoreUser
    listKind: CephObjectStoreUserList
    plural: cephobjectstoreusers
    shortNames:
    - rcou
    - objectuser
    - cephosu
    singular: cephobjectstoreuser
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .status.phase
      name: Phase
      type: string
    - jsonPath: .spec.store
      name: Store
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
          CephObjectStoreUser is a user of an object store. Its keys and the address of the store are
          written to the Secret rook-ceph-object-user-<store>-<name>.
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
              accountRef:
                description: AccountRef puts the user into an account of the store.
                  It cannot change.
                properties:
                  name:
                    description: Name of the CephObjectStoreAccount, in the namespace
                      of the store.
                    maxLength: 2048
                    minLength: 1
                    pattern: ^[a-zA-Z0-9 ._-]+$
                    type: string
                required:
                - name
                type: object
                x-kubernetes-validations:
                - message: 'accountRef is immutable: create a new user in the other
                    account'
                  rule: self == oldSelf
              capabilities:
                description: |-
                  Capabilities let the user manage the store through the Admin Ops API. Default: none. A capability that is removed
                  here is revoked.
                nullable: true
                properties:
                  accounts:
                    description: Accounts is the capability for accounts.
                    enum:
                    - '*'
                    - read
                    - write
                    - read, write
                    type: string
                  amz-cache:
                    description: AMZCache is the capability for the cache of AWS requests.
                    enum:
                    - '*'
                    - read
                    - write
                    - read, write
                    type: string
                  bilog:
                    description: BiLog is the capability for the logs of bucket indexes.
                    enum:
                    - '*'
                    - read
                    - write
                    - read, write
                    type: string
                  bucket:
                    description: Bucket is the capability for buckets.
                    enum:
                    - '*'
                    - read
                    - write
                    - read, write
                    type: string
                  buckets:
                    description: Buckets is the capability for buckets.
                    enum:
                    - '*'
                    - read
                    - write
                    - read, write
                    type: string
                  datalog:
                    description: DataLog is the capability for the log of data.
                    enum:
                    - '*'
                    - read
                    - write
                    - read, write
                    type: string
                  info:
                    description: Info is the capability for information about the
                      store.
                    enum:
                    - '*'
                    - read
                    - write
                    - read, write
                    type: string
                  mdlog:
                    description: MdLog is the capability for the log of metadata.
                    enum:
                    - '*'
                    - read
                    - write
                    - read, write
                    type: string
                  metadata:
                    description: MetaData is the capability for the metadata of the
                      store.
                    enum:
                    - '*'
                    - read
                    - write
                    - read, write
                    type: string
                  oidc-provider:
                    description: OidcProvider is the capability for OpenID Connect
                      providers.
                    enum:
                    - '*'
                    - read
                    - write
                    - read, write
                    type: string
                  ratelimit:
                    description: RateLimit is the capability for rate limits.
                    enum:
                    - '*'
                    - read
                    - write
                    - read, write
                    type: string
                  roles:
                    description: Roles is the capability for roles.
                    enum:
                    - '*'
                    - read
                    - write
                    - read, write
                    type: string
                  usage:
                    description: Usage is the capability for usage statistics.
                    enum:
                    - '*'
                    - read
                    - write
                    - read, write
                    type: string
                  user:
                    description: User is the capability for users.
                    enum:
                    - '*'
                    - read
                    - write
                    - read, write
                    type: string
                  user-policy:
                    description: UserPolicy is the capability for policies of users.
                    enum:
                    - '*'
                    - read
                    - write
                    - read, write
                    type: string
                  userInfoWithoutKeys:
                    description: UserInfoWithoutKeys is the capability for users,
                      without access to their keys.
                    enum:
                    - '*'
                    - read
                    - write
                    - read, write
                    type: string
                  users:
                    description: Users is the capability for users.
                    enum:
                    - '*'
                    - read
                    - write
                    - read, write
                    type: string
                  zone:
                    description: Zone is the capability for zones.
                    enum:
                    - '*'
                    - read
                    - write
                    - read, write
                    type: string
                type: object
              clusterNamespace:
                description: |-
                  ClusterNamespace is the namespace of the store. Default: this object's namespace. The store
                  must allow users from other namespaces.
                maxLength: 8192
                type: string
              defaultPlacement:
                description: |-
                  DefaultPlacement is the placement of the user's new buckets, unless a bucket names its own. It must
                  exist in the store. Existing buckets stay where they are. If the field is removed, the user keeps the placement.
                maxLength: 2048
                minLength: 1
                pattern: ^[a-zA-Z0-9._-]+$
                type: string
              defaultStorageClass:
                description: |-
                  DefaultStorageClass is the storage class of objects in the user's new buckets, unless an object names its own.
                  It must exist in defaultPlacement. If the field is removed, the user keeps the class until the placement changes.
                maxLength: 2048
                minLength: 1
                pattern: ^[a-zA-Z0-9._-]+$
                type: string
              displayName:
                description: 'DisplayName is the user''s display name. Default: metadata.name.'
                maxLength: 8192
                type: string
              keyOverlap:
                description: 'KeyOverlap is how long the previous S3 keys stay valid
                  after a rotation, such as "10m". Default: one hour.'
                maxLength: 8192
                pattern: ^([0-9]{1,5}(s|m|h)){1,3}$
                type: string
              keys:
                description: |-
                  Keys are user-supplied access keys, read from Secrets. They replace all other keys of the
                  user. Default: one generated key pair.
                items:
                  description: ObjectUserKey is a pair of keys that the administrator
                    chooses.
                  properties:
                    accessKeyRef:
                      description: AccessKeyRef references the access key in a Secret
                        in this namespace.
                      properties:
                        key:
                          maxLength: 8192
                          type: string
                        name:
                          default: ""
                          maxLength: 8192
                          type: string
                        optional:
                          type: boolean
                      required:
                      - key
                      type: object
                      x-kubernetes-map-type: atomic
                    secretKeyRef:
                      description: SecretKeyRef references the secret key in a Secret
                        in this namespace.
                      properties:
                        key:
                          maxLength: 8192
                          type: string
                        name:
                          default: ""
                          maxLength: 8192
                          type: string
                        optional:
                          type: boolean
                      required:
                      - key
                      type: object
                      x-kubernetes-map-type: atomic
                  type: object
                maxItems: 128
                type: array
              opMask:
                description: 'OpMask lists the operations that the user may do on
                  data. Default: read, write and delete.'
                items:
                  description: 'ObjectUserOpMask is an operation on data: read, write
                    or delete.'
                  enum:
                  - read
                  - write
                  - delete
                  type: string
                maxItems: 3
                minItems: 0
                type: array
                x-kubernetes-list-type: set
              quotas:
                description: Quotas limit what the user may own.
                nullable: true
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
                    maxLength: 8192
                    nullable: true
                    pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$
                    x-kubernetes-int-or-string: true
                type: object
              store:
                description: Store is the CephObjectStore that the user belongs to.
                maxLength: 8192
                type: string
            type: object
            x-kubernetes-validations:
            - message: defaultStorageClass requires defaultPlacement
              rule: '!has(self.defaultStorageClass) || has(self.defaultPlacement)'
          status:
            default:
              observedGeneration: 0
            description: Status is the observed state of the user.
            properties:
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
              info:
                additionalProperties:
                  type: string
                description: Info holds `secretName`, the Secret with the user's keys.
                nullable: true
                type: object
              keys:
                description: Keys are the versions of the Secrets last read for spec.keys.
                items:
                  description: SecretReference identifies a specific version of a
                    Secret.
                  properties:
                    name:
                      description: name is unique within a namespace to reference
                        a secret resource.
                      type: string
                    namespace:
                      description: namespace defines the space within which the secret
                        name must be unique.
                      type: string
                    resourceVersion:
                      description: ResourceVersion of the Secret when it was read.
                      type: string
                    uid:
                      description: UID of the Secret.
                      type: string
                  type: object
                  x-kubernetes-map-type: atomic
                nullable: true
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
