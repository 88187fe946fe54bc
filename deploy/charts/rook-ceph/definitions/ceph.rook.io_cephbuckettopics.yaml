---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    argocd.argoproj.io/sync-options: ServerSideApply=true,Prune=false,Delete=false
    controller-gen.kubebuilder.io/version: v0.23.0
    kustomize.toolkit.fluxcd.io/prune: disabled
  name: cephbuckettopics.ceph.rook.io
spec:
  group: ceph.rook.io
  names:
    kind: CephBucketTopic
    listKind: CephBucketTopicList
    plural: cephbuckettopics
    shortNames:
    - cephbt
    singular: cephbuckettopic
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .status.phase
      name: Phase
      type: string
    - jsonPath: .spec.objectStoreName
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
          CephBucketTopic is a destination for bucket notifications: an HTTP server, or an AMQP or Kafka
          topic.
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
            description: Spec is the desired state of the topic.
            properties:
              endpoint:
                description: 'Endpoint is where notifications go: one of http, amqp
                  and kafka.'
                properties:
                  amqp:
                    description: AMQP sends to a broker such as RabbitMQ.
                    properties:
                      ackLevel:
                        default: broker
                        description: |-
                          AckLevel is when a notification counts as delivered: none (at once),
                          broker (when the broker has it) or routable (when it is in a queue).
                          Deprecated spelling: routeable.
                        enum:
                        - none
                        - broker
                        - routable
                        - routeable
                        type: string
                      disableVerifySSL:
                        description: 'DisableVerifySSL does not check the broker''s
                          certificate. Default: false.'
                        type: boolean
                      exchange:
                        description: Exchange is the exchange of the broker, of type
                          topic.
                        maxLength: 8192
                        minLength: 1
                        type: string
                      uri:
                        description: URI is the address of the broker.
                        maxLength: 8192
                        minLength: 1
                        type: string
                    required:
                    - exchange
                    - uri
                    type: object
                  http:
                    description: HTTP sends to a web server.
                    properties:
                      disableVerifySSL:
                        description: 'DisableVerifySSL does not check the server''s
                          certificate. Default: false.'
                        type: boolean
                      sendCloudEvents:
                        description: 'SendCloudEvents sends notifications in the CloudEvents
                          format. Default: false.'
                        type: boolean
                      uri:
                        description: URI is the address to POST to.
                        maxLength: 8192
                        minLength: 1
                        type: string
                    required:
                    - uri
                    type: object
                  kafka:
                    description: Kafka sends to Kafka.
                    properties:
                      ackLevel:
                        default: broker
                        description: |-
                          AckLevel is when a notification counts as delivered: none (at once) or
                          broker (when the broker has it).
                        enum:
                        - none
                        - broker
                        type: string
                      disableVerifySSL:
                        description: 'DisableVerifySSL does not check the broker''s
                          certificate. Default: false.'
                        type: boolean
                      mechanism:
                        default: PLAIN
                        description: Mechanism is the SASL authentication mechanism.
                        enum:
                        - PLAIN
                        - SCRAM-SHA-512
                        - SCRAM-SHA-256
                        - GSSAPI
                        - OAUTHBEARER
                        type: string
                      passwordSecretRef:
                        description: PasswordSecretRef references the password in
                          a Secret in this namespace.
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
                      uri:
                        description: |-
                          URI is the address of a Kafka broker. It may contain the user and password, but prefer userSecretRef and
                          passwordSecretRef.
                        maxLength: 8192
                        minLength: 1
                        type: string
                      useSSL:
                        description: 'UseSSL encrypts the connection. Default: false.'
                        type: boolean
                      userSecretRef:
                        description: UserSecretRef references the user name in a Secret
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
                    required:
                    - uri
                    type: object
                type: object
              objectStoreName:
                description: ObjectStoreName is the CephObjectStore that sends the
                  notifications.
                maxLength: 8192
                minLength: 1
                type: string
              objectStoreNamespace:
                description: ObjectStoreNamespace is the namespace of the store.
                maxLength: 8192
                minLength: 1
                type: string
              opaqueData:
                description: OpaqueData is sent unchanged with each notification.
                maxLength: 8192
                type: string
              persistent:
                description: |-
                  Persistent queues notifications until they are delivered, so client requests do not wait. By default, requests
                  wait for the delivery.
                type: boolean
            required:
            - endpoint
            - objectStoreName
            - objectStoreNamespace
            type: object
          status:
            default:
              observedGeneration: 0
            description: Status is the observed state of the topic.
            properties:
              ARN:
                description: ARN is the name by which the store knows the topic.
                nullable: true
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
              objectStoreName:
                description: |-
                  ObjectStoreName names the store that has the topic. It is set before the topic is created, and
                  stays if the spec is changed.
                type: string
              objectStoreNamespace:
                description: ObjectStoreNamespace is the namespace of that store.
                type: string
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
              secrets:
                description: Secrets are the versions of the referenced Secrets when
                  the topic was last applied.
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
                type: array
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
