---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    argocd.argoproj.io/sync-options: ServerSideApply=true,Prune=false,Delete=false
    controller-gen.kubebuilder.io/version: v0.23.0
    kustomize.toolkit.fluxcd.io/prune: disabled
  name: cephbucketnotifications.ceph.rook.io
spec:
  group: ceph.rook.io
  names:
    kind: CephBucketNotification
    listKind: CephBucketNotificationList
    plural: cephbucketnotifications
    shortNames:
    - cephbn
    singular: cephbucketnotification
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .status.phase
      name: Phase
      type: string
    - jsonPath: .spec.topic
      name: Topic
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
          CephBucketNotification selects the bucket events that are sent to a topic. To attach it to a
          bucket, label the ObjectBucketClaim with bucket-notification-<name>: <name>.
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
            description: Spec is the desired state of the notification.
            properties:
              events:
                description: 'Events are the event types to send. Default: object
                  creation and removal.'
                items:
                  description: BucketNotificationEvent is an S3 event type or an RGW
                    extension.
                  enum:
                  - s3:ObjectCreated:*
                  - s3:ObjectCreated:Put
                  - s3:ObjectCreated:Post
                  - s3:ObjectCreated:Copy
                  - s3:ObjectCreated:CompleteMultipartUpload
                  - s3:ObjectRemoved:*
                  - s3:ObjectRemoved:Delete
                  - s3:ObjectRemoved:DeleteMarkerCreated
                  - s3:ObjectLifecycle:Expiration:Current
                  - s3:ObjectLifecycle:Expiration:NonCurrent
                  - s3:ObjectLifecycle:Expiration:DeleteMarker
                  - s3:ObjectLifecycle:Expiration:AbortMultipartUpload
                  - s3:ObjectLifecycle:Transition:Current
                  - s3:ObjectLifecycle:Transition:NonCurrent
                  - s3:LifecycleExpiration:*
                  - s3:LifecycleExpiration:Delete
                  - s3:LifecycleExpiration:DeleteMarkerCreated
                  - s3:LifecycleTransition
                  - s3:ObjectSynced:*
                  - s3:ObjectSynced:Create
                  - s3:ObjectSynced:Delete
                  - s3:ObjectSynced:DeletionMarkerCreated
                  - s3:Replication:*
                  - s3:Replication:Create
                  - s3:Replication:Delete
                  - s3:Replication:DeletionMarkerCreated
                  - s3:ObjectRestore:*
                  - s3:ObjectRestore:Post
                  - s3:ObjectRestore:Completed
                  - s3:ObjectRestore:Delete
                  type: string
                maxItems: 128
                type: array
              filter:
                description: 'Filter selects the objects. Default: all objects of
                  the bucket.'
                properties:
                  keyFilters:
                    description: KeyFilters match the object's key. Each of prefix,
                      suffix and regex may appear once.
                    items:
                      description: NotificationKeyFilterRule is a rule for the key
                        of an object.
                      properties:
                        name:
                          description: 'Name is the kind of rule: prefix, suffix or
                            regex.'
                          enum:
                          - prefix
                          - suffix
                          - regex
                          type: string
                        value:
                          description: Value is the prefix, the suffix or the regular
                            expression.
                          maxLength: 8192
                          type: string
                      required:
                      - name
                      - value
                      type: object
                    maxItems: 128
                    type: array
                  metadataFilters:
                    description: MetadataFilters match the object's metadata (x-amz-meta-...).
                    items:
                      description: NotificationFilterRule is a name and the value
                        that it must have.
                      properties:
                        name:
                          description: Name is the name of the tag or the metadata.
                          maxLength: 8192
                          minLength: 1
                          type: string
                        value:
                          description: Value is the value that it must have.
                          maxLength: 8192
                          type: string
                      required:
                      - name
                      - value
                      type: object
                    maxItems: 128
                    type: array
                  tagFilters:
                    description: TagFilters match the object's tags.
                    items:
                      description: NotificationFilterRule is a name and the value
                        that it must have.
                      properties:
                        name:
                          description: Name is the name of the tag or the metadata.
                          maxLength: 8192
                          minLength: 1
                          type: string
                        value:
                          description: Value is the value that it must have.
                          maxLength: 8192
                          type: string
                      required:
                      - name
                      - value
                      type: object
                    maxItems: 128
                    type: array
                type: object
              topic:
                description: Topic is the CephBucketTopic in this namespace that receives
                  the notifications.
                maxLength: 8192
                minLength: 1
                type: string
            required:
            - topic
            type: object
          status:
            default:
              observedGeneration: 0
            description: Status is the observed state of the notification.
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
              observedGeneration:
                description: ObservedGeneration is the last metadata.generation that
                  was fully reconciled.
                format: int64
                type: integer
              phase:
                description: 'Phase summarizes the state: Progressing, Ready, Failure,
                  Deleting, ...'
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
