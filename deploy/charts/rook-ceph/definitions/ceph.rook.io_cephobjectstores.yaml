---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    argocd.argoproj.io/sync-options: ServerSideApply=true,Prune=false,Delete=false
    controller-gen.kubebuilder.io/version: v0.23.0
    kustomize.toolkit.fluxcd.io/prune: disabled
  name: cephobjectstores.ceph.rook.io
spec:
  group: ceph.rook.io
  names:
    kind: CephObjectStore
    listKind: CephObjectStoreList
    plural: cephobjectstores
    shortNames:
    - cephos
    singular: cephobjectstore
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .status.phase
      name: Phase
      type: string
    - jsonPath: .status.info.endpoint
      name: Endpoint
      type: string
    - jsonPath: .status.info.secureEndpoint
      name: SecureEndpoint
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
          CephObjectStore is an object store: its pools, its gateways (RGW), and how they are reached.
          With a zone it is a part of a multisite setup; with gateway.externalRgwEndpoints it represents
          external gateways.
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
            description: Spec is the desired state of the store.
            properties:
              allowCapabilitiesInNamespaces:
                description: |-
                  AllowCapabilitiesInNamespaces lists the namespaces, besides the store's own, whose users may have capabilities.
                  "*" allows all of them. Capabilities apply to all tenants: users=read reveals every key.
                items:
                  pattern: ^(\*|[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?)$
                  type: string
                type: array
              allowUsersInNamespaces:
                description: |-
                  AllowUsersInNamespaces lists the namespaces, besides the store's own, whose CephObjectStoreUsers and
                  CephBucketTopics may use the store. "*" allows all of them.
                items:
                  type: string
                type: array
              auth:
                description: Auth configures external authentication.
                properties:
                  keystone:
                    description: Keystone enables OpenStack Keystone authentication.
                    nullable: true
                    properties:
                      acceptedRoles:
                        description: AcceptedRoles are the Keystone roles that are
                          granted access.
                        items:
                          type: string
                        type: array
                      implicitTenants:
                        description: |-
                          ImplicitTenants gives each Keystone project a tenant of its own: true,
                          false, swift (only for Swift) or s3 (only for S3).
                        type: string
                      revocationInterval:
                        description: RevocationInterval is how often, in seconds,
                          revoked tokens are polled.
                        nullable: true
                        type: integer
                      serviceUserSecretName:
                        description: |-
                          ServiceUserSecretName is the Secret with the account that the gateways use to check tokens. It holds the
                          variables of an OpenStack rc file (OS_USERNAME, OS_PASSWORD, OS_PROJECT_NAME, ...) for API version 3 with a
                          password.
                        type: string
                      tokenCacheSize:
                        description: TokenCacheSize is the number of tokens to remember.
                        nullable: true
                        type: integer
                      url:
                        description: Url is the URL of Keystone, for example https://keystone.example.net/
                        type: string
                    required:
                    - acceptedRoles
                    - serviceUserSecretName
                    - url
                    type: object
                type: object
              dataPool:
                description: DataPool describes the pool of the objects' data.
                nullable: true
                properties:
                  application:
                    description: |-
                      Application is the pool's application tag: rbd, cephfs, rgw, nfs or a custom name. The
                      default depends on the kind that owns the pool.
                    type: string
                  compressionMode:
                    description: |-
                      CompressionMode is overridden by parameters.compression_mode. Deprecated: use
                      parameters.compression_mode.
                    enum:
                    - none
                    - passive
                    - aggressive
                    - force
                    - ""
                    nullable: true
                    type: string
                  crushRoot:
                    description: |-
                      CrushRoot is the CRUSH root from which the pool's OSDs are selected. Default: `default`.
                      Changing it moves data.
                    nullable: true
                    type: string
                  deviceClass:
                    description: |-
                      DeviceClass limits the pool to OSDs of one class, such as hdd, ssd or
                      nvme. Default: all classes. A change moves data.
                    nullable: true
                    type: string
                  enableCrushUpdates:
                    description: |-
                      EnableCrushUpdates applies a change of failureDomain, crushRoot or deviceClass to an existing pool, which moves
                      data. By default, such a change is only reported.
                    nullable: true
                    type: boolean
                  enableRBDStats:
                    description: |-
                      EnableRBDStats lets the prometheus module of the mgr count per-image I/O
                      of this pool. Off by default: the number of time series grows with the
                      number of images.
                    type: boolean
                  erasureCoded:
                    description: |-
                      ErasureCoded splits each object into data chunks and adds coding chunks. Images and files of
                      such a pool keep their metadata in a replicated pool.
                    properties:
                      algorithm:
                        description: 'Algorithm is the plugin that computes the chunks:
                          isa or jerasure. The default depends on the Ceph release.'
                        enum:
                        - isa
                        - jerasure
                        type: string
                      codingChunks:
                        description: |-
                          CodingChunks (m) is the number of coding chunks per object, which is the number of OSDs or
                          failure domains that can fail together without data loss.
                        minimum: 0
                        type: integer
                      crushNumFailureDomains:
                        description: |-
                          CrushNumFailureDomains is the number of failure domains to spread chunks over when each
                          holds several. It requires crushOSDsPerFailureDomain, and their product must be at least the
                          total number of chunks.
                        format: int32
                        minimum: 1
                        type: integer
                      crushOSDsPerFailureDomain:
                        description: |-
                          CrushOSDsPerFailureDomain is how many chunks, each on its own OSD, one
                          failure domain holds.
                        format: int32
                        minimum: 1
                        type: integer
                      dataChunks:
                        description: |-
                          DataChunks (k) is the number of data chunks per object. If it and codingChunks are 0, the
                          pool is not erasure coded.
                        minimum: 0
                        type: integer
                      stripeUnit:
                        anyOf:
                        - type: integer
                        - type: string
                        description: |-
                          StripeUnit is the amount of data in one chunk of a stripe. Default: 4Ki, from Ceph. Larger
                          units suit large sequential writes.
                        enum:
                        - 4Ki
                        - 16Ki
                        - 64Ki
                        - 256Ki
                        - 1Mi
                        pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$
                        x-kubernetes-int-or-string: true
                    required:
                    - codingChunks
                    - dataChunks
                    type: object
                    x-kubernetes-validations:
                    - message: 'crushNumFailureDomains and crushOSDsPerFailureDomain
                        must be used together: set both, or none'
                      rule: has(self.crushNumFailureDomains) == has(self.crushOSDsPerFailureDomain)
                  failureDomain:
                    description: |-
                      FailureDomain is the CRUSH type over which replicas or chunks are spread: host, osd, rack, zone, or another type of
                      the CRUSH map. The default is zone for a new pool in three or more zones, and otherwise host. A change creates a new CRUSH rule and moves
                      data, also in an erasure coded pool.
                    type: string
                  mirroring:
                    description: Mirroring copies the RBD images of the pool to another
                      cluster.
                    properties:
                      enabled:
                        description: |-
                          Enabled makes the pool ready for mirroring and writes the bootstrap token of this cluster
                          into a Secret. Disabling it removes the peers, and waits until no image is mirrored.
                        type: boolean
                      mode:
                        description: |-
                          Mode is image (each image is enabled individually), pool (every image with journaling), or
                          init-only (the peers are set up, images are mirrored through their RADOS namespaces).
                        enum:
                        - pool
                        - image
                        - init-only
                        type: string
                      peers:
                        description: Peers are the other clusters.
                        nullable: true
                        properties:
                          secretNames:
                            description: |-
                              SecretNames are Secrets in this namespace, each with one peer's bootstrap token (keys `token` and `pool`). Ceph
                              accepts one peer per pool.
                            items:
                              type: string
                            type: array
                        type: object
                      snapshotSchedules:
                        description: |-
                          SnapshotSchedules are the times at which mirror snapshots of images are
                          taken. A schedule that is removed here is removed from Ceph.
                        items:
                          description: SnapshotScheduleSpec specifies when snapshots
                            are taken.
                          properties:
                            interval:
                              description: 'Interval is the time between snapshots:
                                a number with m (minutes), h (hours) or d (days),
                                such as 1h.'
                              type: string
                            path:
                              description: Path is the directory of a filesystem that
                                the schedule covers. Block pools ignore it.
                              type: string
                            startTime:
                              description: |-
                                StartTime is when the first snapshot is taken, in the form 2006-01-02T15:04:05. For images, it may be a time of
                                day such as 14:00:00-05:00. Default: midnight UTC.
                              type: string
                          type: object
                        type: array
                    type: object
                  parameters:
                    additionalProperties:
                      type: string
                    description: |-
                      Parameters are pool settings by their Ceph name (`ceph osd pool set`), for example compression_mode, pg_num or
                      bulk. An unknown name or a value of the wrong type is reported in a condition. A parameter that is removed here
                      reverts to Ceph's default, if there is one.
                    nullable: true
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                  quotas:
                    description: |-
                      Quotas limit what the pool may hold. Writes beyond a quota are rejected by Ceph. Removing a
                      quota here lifts it.
                    nullable: true
                    properties:
                      maxBytes:
                        description: |-
                          MaxBytes is the maximum amount of data in bytes. Deprecated: use maxSize, which overrides
                          it.
                        format: int64
                        type: integer
                      maxObjects:
                        description: MaxObjects is the maximum number of RADOS objects.
                          0 means no limit.
                        format: int64
                        type: integer
                      maxSize:
                        description: MaxSize is the maximum amount of data, as a quantity
                          such as 10Gi. 0 means no limit.
                        pattern: ^[0-9]+[\.]?[0-9]*([KMGTPE]i|[kMGTPE])?$
                        type: string
                    type: object
                  replicated:
                    description: Replicated configures a replicated pool.
                    properties:
                      hybridStorage:
                        description: HybridStorage puts the primary replica on a faster
                          device class than the others.
                        nullable: true
                        properties:
                          primaryDeviceClass:
                            description: PrimaryDeviceClass holds the primary replica,
                              from which clients read.
                            minLength: 1
                            type: string
                          secondaryDeviceClass:
                            description: SecondaryDeviceClass holds the other replicas.
                            minLength: 1
                            type: string
                        required:
                        - primaryDeviceClass
                        - secondaryDeviceClass
                        type: object
                      replicasPerFailureDomain:
                        description: |-
                          ReplicasPerFailureDomain is how many replicas one failure domain holds, for example 2
                          replicas in each of 2 zones. The size must be a multiple of it. Default: 1.
                        minimum: 1
                        type: integer
                      requireSafeReplicaSize:
                        description: |-
                          RequireSafeReplicaSize refuses a size of 1 if true. To lower an existing pool to a size of 1, set it to false
                          explicitly. Use that size only for data that may be lost.
                        type: boolean
                      size:
                        description: |-
                          Size is the number of replicas, including the primary; 3 is typical. Use 0 for an erasure
                          coded pool. It can be changed at any time.
                        minimum: 0
                        type: integer
                      subFailureDomain:
                        description: |-
                          SubFailureDomain is the CRUSH type that separates the replicas inside one failure domain.
                          Default: host.
                        type: string
                      targetSizeRatio:
                        description: |-
                          TargetSizeRatio is the pool's expected share of the cluster's data, relative to the ratios of other pools. The PG
                          autoscaler plans with it, unless it is unset or 0.
                        minimum: 0
                        type: number
                    required:
                    - size
                    type: object
                  statusCheck:
                    description: StatusCheck specifies how often the state of mirroring
                      is read.
                    properties:
                      mirror:
                        description: Mirror is the check of the mirroring daemons
                          and peers.
                        nullable: true
                        properties:
                          disabled:
                            description: Disabled turns off the check.
                            type: boolean
                          interval:
                            description: Interval is the time between two checks,
                              such as 60s.
                            type: string
                          timeout:
                            description: Timeout is how long the check may fail, such
                              as 10m, or 0 for no limit. Only the check of mons has
                              one.
                            type: string
                        type: object
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                type: object
              defaultRealm:
                description: DefaultRealm makes this store's realm the default of
                  Ceph's tools. It is only for stores without a zone.
                type: boolean
              gateway:
                description: Gateway describes the RGW daemons.
                nullable: true
                properties:
                  additionalVolumeMounts:
                    description: AdditionalVolumeMounts mount files into the gateways,
                      each at /var/rgw/<subPath>.
                    items:
                      description: AdditionalVolumeMount mounts user-supplied files
                        into a daemon's container.
                      properties:
                        subPath:
                          description: |-
                            SubPath is the directory in which the files appear: /var/rgw/<subPath> in a gateway, and
                            /etc/sssd/rook-additional/<subPath> in an SSSD sidecar. It must be unique.
                          minLength: 1
                          pattern: ^[^:]+$
                          type: string
                        volumeSource:
                          description: VolumeSource is where the files come from.
                          properties:
                            configMap:
                              description: ConfigMap takes files from a ConfigMap
                                in the same namespace.
                              properties:
                                defaultMode:
                                  format: int32
                                  type: integer
                                defaultUser:
                                  format: int64
                                  type: integer
                                items:
                                  items:
                                    properties:
                                      key:
                                        type: string
                                      mode:
                                        format: int32
                                        type: integer
                                      path:
                                        type: string
                                      user:
                                        format: int64
                                        type: integer
                                    required:
                                    - key
                                    - path
                                    type: object
                                  type: array
                                  x-kubernetes-list-type: atomic
                                name:
                                  default: ""
                                  type: string
                                optional:
                                  type: boolean
                              type: object
                              x-kubernetes-map-type: atomic
                            emptyDir:
                              description: EmptyDir is an empty directory that lives
                                as long as the pod.
                              properties:
                                medium:
                                  type: string
                                mode:
                                  format: int32
                                  type: integer
                                sizeLimit:
                                  anyOf:
                                  - type: integer
                                  - type: string
                                  pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$
                                  x-kubernetes-int-or-string: true
                              type: object
                            hostPath:
                              description: |-
                                HostPath is a file or directory of the node. It must exist on every node
                                that the pod can run on.
                              properties:
                                path:
                                  type: string
                                type:
                                  type: string
                              required:
                              - path
                              type: object
                            persistentVolumeClaim:
                              description: PersistentVolumeClaim mounts a PVC in the
                                same namespace.
                              properties:
                                claimName:
                                  type: string
                                readOnly:
                                  type: boolean
                              required:
                              - claimName
                              type: object
                            projected:
                              description: Projected joins several sources in one
                                directory.
                              properties:
                                defaultMode:
                                  format: int32
                                  type: integer
                                defaultUser:
                                  format: int64
                                  type: integer
                                sources:
                                  items:
                                    properties:
                                      clusterTrustBundle:
                                        properties:
                                          labelSelector:
                                            properties:
                                              matchExpressions:
                                                items:
                                                  properties:
                                                    key:
                                                      type: string
                                                    operator:
                                                      type: string
                                                    values:
                                                      items:
                                                        type: string
                                                      type: array
                                                      x-kubernetes-list-type: atomic
                                                  required:
                                                  - key
                                                  - operator
                                                  type: object
                                                type: array
                                                x-kubernetes-list-type: atomic
                                              matchLabels:
                                                additionalProperties:
                                                  type: string
                                                type: object
                                            type: object
                                            x-kubernetes-map-type: atomic
                                          name:
                                            type: string
                                          optional:
                                            type: boolean
                                          path:
                                            type: string
                                          signerName:
                                            type: string
                                          user:
                                            format: int64
                                            type: integer
                                        required:
                                        - path
                                        type: object
                                      configMap:
                                        properties:
                                          items:
                                            items:
                                              properties:
                                                key:
                                                  type: string
                                                mode:
                                                  format: int32
                                                  type: integer
                                                path:
                                                  type: string
                                                user:
                                                  format: int64
                                                  type: integer
                                              required:
                                              - key
                                              - path
                                              type: object
                                            type: array
                                            x-kubernetes-list-type: atomic
                                          name:
                                            default: ""
                                            type: string
                                          optional:
                                            type: boolean
                                        type: object
                                        x-kubernetes-map-type: atomic
                                      downwardAPI:
                                        properties:
                                          items:
                                            items:
                                              properties:
                                                fieldRef:
                                                  properties:
                                                    apiVersion:
                                                      type: string
                                                    fieldPath:
                                                      type: string
                                                  required:
                                                  - fieldPath
                                                  type: object
                                                  x-kubernetes-map-type: atomic
                                                mode:
                                                  format: int32
                                                  type: integer
                                                path:
                                                  type: string
                                                resourceFieldRef:
                                                  properties:
                                                    containerName:
                                                      type: string
                                                    divisor:
                                                      anyOf:
                                                      - type: integer
                                                      - type: string
                                                      pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$
                                                      x-kubernetes-int-or-string: true
                                                    resource:
                                                      type: string
                                                  required:
                                                  - resource
                                                  type: object
                                                  x-kubernetes-map-type: atomic
                                                user:
                                                  format: int64
                                                  type: integer
                                              required:
                                              - path
                                              type: object
                                            type: array
                                            x-kubernetes-list-type: atomic
                                        type: object
                                      podCertificate:
                                        properties:
                                          certificateChainPath:
                                            type: string
                                          credentialBundlePath:
                                            type: string
                                          keyPath:
                                            type: string
                                          keyType:
                                            type: string
                                          maxExpirationSeconds:
                                            format: int32
                                            type: integer
                                          signerName:
                                            type: string
                                          user:
                                            format: int64
                                            type: integer
                                          userAnnotations:
                                            additionalProperties:
                                              type: string
                                            type: object
                                        required:
                                        - keyType
                                        - signerName
                                        type: object
                                      secret:
                                        properties:
                                          items:
                                            items:
                                              properties:
                                                key:
                                                  type: string
                                                mode:
                                                  format: int32
                                                  type: integer
                                                path:
                                                  type: string
                                                user:
                                                  format: int64
                                                  type: integer
                                              required:
                                              - key
                                              - path
                                              type: object
                                            type: array
                                            x-kubernetes-list-type: atomic
                                          name:
                                            default: ""
                                            type: string
                                          optional:
                                            type: boolean
                                        type: object
                                        x-kubernetes-map-type: atomic
                                      serviceAccountToken:
                                        properties:
                                          audience:
                                            type: string
                                          expirationSeconds:
                                            format: int64
                                            type: integer
                                          path:
                                            type: string
                                          user:
                                            format: int64
                                            type: integer
                                        required:
                                        - path
                                        type: object
                                    type: object
                                  type: array
                                  x-kubernetes-list-type: atomic
                              type: object
                            secret:
                              description: Secret takes files from a Secret in the
                                same namespace.
                              properties:
                                defaultMode:
                                  format: int32
                                  type: integer
                                defaultUser:
                                  format: int64
                                  type: integer
                                items:
                                  items:
                                    properties:
                                      key:
                                        type: string
                                      mode:
                                        format: int32
                                        type: integer
                                      path:
                                        type: string
                                      user:
                                        format: int64
                                        type: integer
                                    required:
                                    - key
                                    - path
                                    type: object
                                  type: array
                                  x-kubernetes-list-type: atomic
                                optional:
                                  type: boolean
                                secretName:
                                  type: string
                              type: object
                          type: object
                      required:
                      - subPath
                      - volumeSource
                      type: object
                    type: array
                  annotations:
                    additionalProperties:
                      type: string
                    description: Annotations are added to the pods.
                    nullable: true
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                  caBundleRef:
                    description: |-
                      CaBundleRef is a Secret with additional CA certificates (key `cabundle`) for the gateways to
                      trust, for example for Keystone or Vault.
                    nullable: true
                    type: string
                  dashboardEnabled:
                    description: 'DashboardEnabled shows the store in the dashboard.
                      Default: true.'
                    nullable: true
                    type: boolean
                    x-kubernetes-preserve-unknown-fields: true
                  disableMultisiteSyncTraffic:
                    description: |-
                      DisableMultisiteSyncTraffic excludes these gateways from multisite sync, so they only serve
                      clients. Another store in the zone must handle sync. Default: false.
                    type: boolean
                  externalRgwEndpoints:
                    description: |-
                      ExternalRgwEndpoints are the addresses of external gateways. If set, no gateways are
                      deployed.
                    items:
                      description: EndpointAddress is an external gateway, by IP or
                        by name.
                      properties:
                        hostname:
                          description: Hostname is a DNS name, required if the certificate
                            is issued for that name.
                          type: string
                        ip:
                          description: IP is the gateway's address. Hostname takes
                            precedence if set.
                          type: string
                      type: object
                      x-kubernetes-map-type: atomic
                    nullable: true
                    type: array
                  hostNetwork:
                    description: 'HostNetwork runs the gateways on the host network.
                      Default: the cluster''s setting.'
                    nullable: true
                    type: boolean
                    x-kubernetes-preserve-unknown-fields: true
                  instances:
                    description: |-
                      Instances is the number of gateways, 1 when unset or 0. Autoscalers change it
                      through the scale subresource.
                    format: int32
                    nullable: true
                    type: integer
                  labels:
                    additionalProperties:
                      type: string
                    description: Labels are added to the pods.
                    nullable: true
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                  opsLogSidecar:
                    description: OpsLogSidecar adds a container that prints the log
                      of all requests.
                    nullable: true
                    properties:
                      resources:
                        description: Resources of the container.
                        properties:
                          claims:
                            items:
                              properties:
                                name:
                                  type: string
                                request:
                                  type: string
                              required:
                              - name
                              type: object
                            type: array
                            x-kubernetes-list-map-keys:
                            - name
                            x-kubernetes-list-type: map
                          limits:
                            additionalProperties:
                              anyOf:
                              - type: integer
                              - type: string
                              pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$
                              x-kubernetes-int-or-string: true
                            type: object
                          requests:
                            additionalProperties:
                              anyOf:
                              - type: integer
                              - type: string
                              pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$
                              x-kubernetes-int-or-string: true
                            type: object
                        type: object
                    type: object
                  placement:
                    description: Placement selects the nodes for the gateways.
                    nullable: true
                    properties:
                      nodeAffinity:
                        description: NodeAffinity selects nodes by their labels.
                        properties:
                          preferredDuringSchedulingIgnoredDuringExecution:
                            items:
                              properties:
                                preference:
                                  properties:
                                    matchExpressions:
                                      items:
                                        properties:
                                          key:
                                            type: string
                                          operator:
                                            type: string
                                          values:
                                            items:
                                              type: string
                                            type: array
                                            x-kubernetes-list-type: atomic
                                        required:
                                        - key
                                        - operator
                                        type: object
                                      type: array
                                      x-kubernetes-list-type: atomic
                                    matchFields:
                                      items:
                                        properties:
                                          key:
                                            type: string
                                          operator:
                                            type: string
                                          values:
                                            items:
                                              type: string
                                            type: array
                                            x-kubernetes-list-type: atomic
                                        required:
                                        - key
                                        - operator
                                        type: object
                                      type: array
                                      x-kubernetes-list-type: atomic
                                  type: object
                                  x-kubernetes-map-type: atomic
                                weight:
                                  format: int32
                                  type: integer
                              required:
                              - preference
                              - weight
                              type: object
                            type: array
                            x-kubernetes-list-type: atomic
                          requiredDuringSchedulingIgnoredDuringExecution:
                            properties:
                              nodeSelectorTerms:
                                items:
                                  properties:
                                    matchExpressions:
                                      items:
                                        properties:
                                          key:
                                            type: string
                                          operator:
                                            type: string
                                          values:
                                            items:
                                              type: string
                                            type: array
                                            x-kubernetes-list-type: atomic
                                        required:
                                        - key
                                        - operator
                                        type: object
                                      type: array
                                      x-kubernetes-list-type: atomic
                                    matchFields:
                                      items:
                                        properties:
                                          key:
                                            type: string
                                          operator:
                                            type: string
                                          values:
                                            items:
                                              type: string
                                            type: array
                                            x-kubernetes-list-type: atomic
                                        required:
                                        - key
                                        - operator
                                        type: object
                                      type: array
                                      x-kubernetes-list-type: atomic
                                  type: object
                                  x-kubernetes-map-type: atomic
                                type: array
                                x-kubernetes-list-type: atomic
                            required:
                            - nodeSelectorTerms
                            type: object
                            x-kubernetes-map-type: atomic
                        type: object
                      podAffinity:
                        description: PodAffinity puts pods near to other pods.
                        properties:
                          preferredDuringSchedulingIgnoredDuringExecution:
                            items:
                              properties:
                                podAffinityTerm:
                                  properties:
                                    labelSelector:
                                      properties:
                                        matchExpressions:
                                          items:
                                            properties:
                                              key:
                                                type: string
                                              operator:
                                                type: string
                                              values:
                                                items:
                                                  type: string
                                                type: array
                                                x-kubernetes-list-type: atomic
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          type: array
                                          x-kubernetes-list-type: atomic
                                        matchLabels:
                                          additionalProperties:
                                            type: string
                                          type: object
                                      type: object
                                      x-kubernetes-map-type: atomic
                                    matchLabelKeys:
                                      items:
                                        type: string
                                      type: array
                                      x-kubernetes-list-type: atomic
                                    mismatchLabelKeys:
                                      items:
                                        type: string
                                      type: array
                                      x-kubernetes-list-type: atomic
                                    namespaceSelector:
                                      properties:
                                        matchExpressions:
                                          items:
                                            properties:
                                              key:
                                                type: string
                                              operator:
                                                type: string
                                              values:
                                                items:
                                                  type: string
                                                type: array
                                                x-kubernetes-list-type: atomic
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          type: array
                                          x-kubernetes-list-type: atomic
                                        matchLabels:
                                          additionalProperties:
                                            type: string
                                          type: object
                                      type: object
                                      x-kubernetes-map-type: atomic
                                    namespaces:
                                      items:
                                        type: string
                                      type: array
                                      x-kubernetes-list-type: atomic
                                    topologyKey:
                                      type: string
                                  required:
                                  - topologyKey
                                  type: object
                                weight:
                                  format: int32
                                  type: integer
                              required:
                              - podAffinityTerm
                              - weight
                              type: object
                            type: array
                            x-kubernetes-list-type: atomic
                          requiredDuringSchedulingIgnoredDuringExecution:
                            items:
                              properties:
                                labelSelector:
                                  properties:
                                    matchExpressions:
                                      items:
                                        properties:
                                          key:
                                            type: string
                                          operator:
                                            type: string
                                          values:
                                            items:
                                              type: string
                                            type: array
                                            x-kubernetes-list-type: atomic
                                        required:
                                        - key
                                        - operator
                                        type: object
                                      type: array
                                      x-kubernetes-list-type: atomic
                                    matchLabels:
                                      additionalProperties:
                                        type: string
                                      type: object
                                  type: object
                                  x-kubernetes-map-type: atomic
                                matchLabelKeys:
                                  items:
                                    type: string
                                  type: array
                                  x-kubernetes-list-type: atomic
                                mismatchLabelKeys:
                                  items:
                                    type: string
                                  type: array
                                  x-kubernetes-list-type: atomic
                                namespaceSelector:
                                  properties:
                                    matchExpressions:
                                      items:
                                        properties:
                                          key:
                                            type: string
                                          operator:
                                            type: string
                                          values:
                                            items:
                                              type: string
                                            type: array
                                            x-kubernetes-list-type: atomic
                                        required:
                                        - key
                                        - operator
                                        type: object
                                      type: array
                                      x-kubernetes-list-type: atomic
                                    matchLabels:
                                      additionalProperties:
                                        type: string
                                      type: object
                                  type: object
                                  x-kubernetes-map-type: atomic
                                namespaces:
                                  items:
                                    type: string
                                  type: array
                                  x-kubernetes-list-type: atomic
                                topologyKey:
                                  type: string
                              required:
                              - topologyKey
                              type: object
                            type: array
                            x-kubernetes-list-type: atomic
                        type: object
                      podAntiAffinity:
                        description: PodAntiAffinity keeps pods away from other pods.
                        properties:
                          preferredDuringSchedulingIgnoredDuringExecution:
                            items:
                              properties:
                                podAffinityTerm:
                                  properties:
                                    labelSelector:
                                      properties:
                                        matchExpressions:
                                          items:
                                            properties:
                                              key:
                                                type: string
                                              operator:
                                                type: string
                                              values:
                                                items:
                                                  type: string
                                                type: array
                                                x-kubernetes-list-type: atomic
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          type: array
                                          x-kubernetes-list-type: atomic
                                        matchLabels:
                                          additionalProperties:
                                            type: string
                                          type: object
                                      type: object
                                      x-kubernetes-map-type: atomic
                                    matchLabelKeys:
                                      items:
                                        type: string
                                      type: array
                                      x-kubernetes-list-type: atomic
                                    mismatchLabelKeys:
                                      items:
                                        type: string
                                      type: array
                                      x-kubernetes-list-type: atomic
                                    namespaceSelector:
                                      properties:
                                        matchExpressions:
                                          items:
                                            properties:
                                              key:
                                                type: string
                                              operator:
                                                type: string
                                              values:
                                                items:
                                                  type: string
                                                type: array
                                                x-kubernetes-list-type: atomic
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          type: array
                                          x-kubernetes-list-type: atomic
                                        matchLabels:
                                          additionalProperties:
                                            type: string
                                          type: object
                                      type: object
                                      x-kubernetes-map-type: atomic
                                    namespaces:
                                      items:
                                        type: string
                                      type: array
                                      x-kubernetes-list-type: atomic
                                    topologyKey:
                                      type: string
                                  required:
                                  - topologyKey
                                  type: object
                                weight:
                                  format: int32
                                  type: integer
                              required:
                              - podAffinityTerm
                              - weight
                              type: object
                            type: array
                            x-kubernetes-list-type: atomic
                          requiredDuringSchedulingIgnoredDuringExecution:
                            items:
                              properties:
                                labelSelector:
                                  properties:
                                    matchExpressions:
                                      items:
                                        properties:
                                          key:
                                            type: string
                                          operator:
                                            type: string
                                          values:
                                            items:
                                              type: string
                                            type: array
                                            x-kubernetes-list-type: atomic
                                        required:
                                        - key
                                        - operator
                                        type: object
                                      type: array
                                      x-kubernetes-list-type: atomic
                                    matchLabels:
                                      additionalProperties:
                                        type: string
                                      type: object
                                  type: object
                                  x-kubernetes-map-type: atomic
                                matchLabelKeys:
                                  items:
                                    type: string
                                  type: array
                                  x-kubernetes-list-type: atomic
                                mismatchLabelKeys:
                                  items:
                                    type: string
                                  type: array
                                  x-kubernetes-list-type: atomic
                                namespaceSelector:
                                  properties:
                                    matchExpressions:
                                      items:
                                        properties:
                                          key:
                                            type: string
                                          operator:
                                            type: string
                                          values:
                                            items:
                                              type: string
                                            type: array
                                            x-kubernetes-list-type: atomic
                                        required:
                                        - key
                                        - operator
                                        type: object
                                      type: array
                                      x-kubernetes-list-type: atomic
                                    matchLabels:
                                      additionalProperties:
                                        type: string
                                      type: object
                                  type: object
                                  x-kubernetes-map-type: atomic
                                namespaces:
                                  items:
                                    type: string
                                  type: array
                                  x-kubernetes-list-type: atomic
                                topologyKey:
                                  type: string
                              required:
                              - topologyKey
                              type: object
                            type: array
                            x-kubernetes-list-type: atomic
                        type: object
                      tolerations:
                        description: Tolerations let pods run on tainted nodes.
                        items:
                          description: |-
                            The pod this Toleration is attached to tolerates any taint that matches
                            the triple <key,value,effect> using the matching operator <operator>.
                          properties:
                            effect:
                              type: string
                            key:
                              type: string
                            operator:
                              type: string
                            tolerationSeconds:
                              format: int64
                              type: integer
                            value:
                              type: string
                          type: object
                        type: array
                      topologySpreadConstraints:
                        description: TopologySpreadConstraints spread pods over zones,
                          racks or other domains.
                        items:
                          description: TopologySpreadConstraint specifies how to spread
                            matching pods among the given topology.
                          properties:
                            labelSelector:
                              properties:
                                matchExpressions:
                                  items:
                                    properties:
                                      key:
                                        type: string
                                      operator:
                                        type: string
                                      values:
                                        items:
                                          type: string
                                        type: array
                                        x-kubernetes-list-type: atomic
                                    required:
                                    - key
                                    - operator
                                    type: object
                                  type: array
                                  x-kubernetes-list-type: atomic
                                matchLabels:
                                  additionalProperties:
                                    type: string
                                  type: object
                              type: object
                              x-kubernetes-map-type: atomic
                            matchLabelKeys:
                              items:
                                type: string
                              type: array
                              x-kubernetes-list-type: atomic
                            maxSkew:
                              format: int32
                              type: integer
                            minDomains:
                              format: int32
                              type: integer
                            nodeAffinityPolicy:
                              type: string
                            nodeTaintsPolicy:
                              type: string
                            topologyKey:
                              type: string
                            whenUnsatisfiable:
                              type: string
                          required:
                          - maxSkew
                          - topologyKey
                          - whenUnsatisfiable
                          type: object
                        type: array
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                  port:
                    description: |-
                      Port is the HTTP port of the Service. If it is unset or 0, it defaults to 80, unless securePort is set: then HTTP
                      is off.
                    format: int32
                    type: integer
                  priorityClassName:
                    description: PriorityClassName is the priority class of the gateways.
                    type: string
                  readAffinity:
                    description: ReadAffinity specifies from which replica the gateways
                      read.
                    properties:
                      type:
                        description: |-
                          Type is localize (the replica nearest to the gateway), balance (any replica), or default
                          (the primary replica, as Ceph does by itself).
                        enum:
                        - localize
                        - balance
                        - default
                        type: string
                    required:
                    - type
                    type: object
                  resources:
                    description: Resources are the requests and limits of each gateway.
                    nullable: true
                    properties:
                      claims:
                        items:
                          properties:
                            name:
                              type: string
                            request:
                              type: string
                          required:
                          - name
                          type: object
                        type: array
                        x-kubernetes-list-map-keys:
                        - name
                        x-kubernetes-list-type: map
                      limits:
                        additionalProperties:
                          anyOf:
                          - type: integer
                          - type: string
                          pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$
                          x-kubernetes-int-or-string: true
                        type: object
                      requests:
                        additionalProperties:
                          anyOf:
                          - type: integer
                          - type: string
                          pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$
                          x-kubernetes-int-or-string: true
                        type: object
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                  rgwCommandFlags:
                    additionalProperties:
                      type: string
                    description: |-
                      RgwCommandFlags are flags of the radosgw command, by name without dashes. They override
                      rgwConfig and can break a gateway; prefer rgwConfig.
                    nullable: true
                    type: object
                  rgwConfig:
                    additionalProperties:
                      type: string
                    description: |-
                      RgwConfig sets options of these gateways in the mons' configuration database. An option that is removed here is
                      removed there.
                    nullable: true
                    type: object
                  rgwConfigFromSecret:
                    additionalProperties:
                      description: SecretKeySelector selects a key of a Secret.
                      properties:
                        key:
                          type: string
                        name:
                          default: ""
                          type: string
                        optional:
                          type: boolean
                      required:
                      - key
                      type: object
                      x-kubernetes-map-type: atomic
                    description: RgwConfigFromSecret is like rgwConfig, with values
                      from Secrets.
                    nullable: true
                    type: object
                  securePort:
                    description: SecurePort is the HTTPS port of the Service, and
                      needs a certificate. If it is unset or 0, HTTPS is off.
                    format: int32
                    maximum: 65535
                    minimum: 0
                    nullable: true
                    type: integer
                  service:
                    description: Service adds annotations and labels to the gateways'
                      Service.
                    nullable: true
                    properties:
                      annotations:
                        additionalProperties:
                          type: string
                        description: Annotations are added to the Service.
                        type: object
                      labels:
                        additionalProperties:
                          type: string
                        description: Labels are added to the Service.
                        type: object
                    type: object
                  sslCertificateRef:
                    description: |-
                      SSLCertificateRef is the Secret with the certificate. Either it has the type kubernetes.io/tls, or its key `cert`
                      holds the private key and the certificates in PEM.
                    nullable: true
                    type: string
                type: object
              healthCheck:
                description: HealthCheck changes the probes of the gateways.
                nullable: true
                properties:
                  readinessProbe:
                    description: ReadinessProbe changes when a gateway gets requests.
                    properties:
                      disabled:
                        description: Disabled removes the probe from the pods.
                        type: boolean
                      probe:
                        description: |-
                          Probe replaces the timings of the built-in probe. Its handler (exec, httpGet, ...) is ignored, except for an
                          NVMe-oF gateway.
                        properties:
                          exec:
                            properties:
                              command:
                                items:
                                  type: string
                                type: array
                                x-kubernetes-list-type: atomic
                            type: object
                          failureThreshold:
                            format: int32
                            type: integer
                          grpc:
                            properties:
                              mode:
                                type: string
                              port:
                                format: int32
                                type: integer
                              service:
                                default: ""
                                type: string
                            required:
                            - port
                            type: object
                          httpGet:
                            properties:
                              host:
                                type: string
                              httpHeaders:
                                items:
                                  properties:
                                    name:
                                      type: string
                                    value:
                                      type: string
                                  required:
                                  - name
                                  - value
                                  type: object
                                type: array
                                x-kubernetes-list-type: atomic
                              path:
                                type: string
                              port:
                                anyOf:
                                - type: integer
                                - type: string
                                x-kubernetes-int-or-string: true
                              protocol:
                                type: string
                              scheme:
                                type: string
                            required:
                            - port
                            type: object
                          initialDelaySeconds:
                            format: int32
                            type: integer
                          periodSeconds:
                            format: int32
                            type: integer
                          successThreshold:
                            format: int32
                            type: integer
                          tcpSocket:
                            properties:
                              host:
                                type: string
                              port:
                                anyOf:
                                - type: integer
                                - type: string
                                x-kubernetes-int-or-string: true
                            required:
                            - port
                            type: object
                          terminationGracePeriodSeconds:
                            format: int64
                            type: integer
                          timeoutSeconds:
                            format: int32
                            type: integer
                        type: object
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                  startupProbe:
                    description: StartupProbe changes how long a gateway may take
                      to start.
                    properties:
                      disabled:
                        description: Disabled removes the probe from the pods.
                        type: boolean
                      probe:
                        description: |-
                          Probe replaces the timings of the built-in probe. Its handler (exec, httpGet, ...) is ignored, except for an
                          NVMe-oF gateway.
                        properties:
                          exec:
                            properties:
                              command:
                                items:
                                  type: string
                                type: array
                                x-kubernetes-list-type: atomic
                            type: object
                          failureThreshold:
                            format: int32
                            type: integer
                          grpc:
                            properties:
                              mode:
                                type: string
                              port:
                                format: int32
                                type: integer
                              service:
                                default: ""
                                type: string
                            required:
                            - port
                            type: object
                          httpGet:
                            properties:
                              host:
                                type: string
                              httpHeaders:
                                items:
                                  properties:
                                    name:
                                      type: string
                                    value:
                                      type: string
                                  required:
                                  - name
                                  - value
                                  type: object
                                type: array
                                x-kubernetes-list-type: atomic
                              path:
                                type: string
                              port:
                                anyOf:
                                - type: integer
                                - type: string
                                x-kubernetes-int-or-string: true
                              protocol:
                                type: string
                              scheme:
                                type: string
                            required:
                            - port
                            type: object
                          initialDelaySeconds:
                            format: int32
                            type: integer
                          periodSeconds:
                            format: int32
                            type: integer
                          successThreshold:
                            format: int32
                            type: integer
                          tcpSocket:
                            properties:
                              host:
                                type: string
                              port:
                                anyOf:
                                - type: integer
                                - type: string
                                x-kubernetes-int-or-string: true
                            required:
                            - port
                            type: object
                          terminationGracePeriodSeconds:
                            format: int64
                            type: integer
                          timeoutSeconds:
                            format: int32
                            type: integer
                        type: object
                    type: object
                type: object
              hosting:
                description: Hosting configures the DNS names under which clients
                  reach the store.
                nullable: true
                properties:
                  advertiseEndpoint:
                    description: |-
                      AdvertiseEndpoint is the address that is given to users, in the status, in
                      Secrets of users and in bucket claims. Default: the Service, or the first
                      external gateway.
                    nullable: true
                    properties:
                      dnsName:
                        description: DnsName is the host name, without wildcard.
                        minLength: 1
                        type: string
                      port:
                        description: Port is the TCP port.
                        format: int32
                        maximum: 65535
                        minimum: 1
                        type: integer
                      useTls:
                        description: UseTls makes it an https address.
                        type: boolean
                    required:
                    - dnsName
                    - port
                    - useTls
                    type: object
                  dnsNames:
                    description: |-
                      DNSNames are the host names that the gateways answer to. Unless the list is empty, the advertised name and the
                      Service's are added to it.
                    items:
                      type: string
                    type: array
                type: object
              metadataPool:
                description: MetadataPool describes the pools of the store's indexes
                  and accounts. They must be replicated.
                nullable: true
                properties:
                  application:
                    description: |-
                      Application is the pool's application tag: rbd, cephfs, rgw, nfs or a custom name. The
                      default depends on the kind that owns the pool.
                    type: string
                  compressionMode:
                    description: |-
                      CompressionMode is overridden by parameters.compression_mode. Deprecated: use
                      parameters.compression_mode.
                    enum:
                    - none
                    - passive
                    - aggressive
                    - force
                    - ""
                    nullable: true
                    type: string
                  crushRoot:
                    description: |-
                      CrushRoot is the CRUSH root from which the pool's OSDs are selected. Default: `default`.
                      Changing it moves data.
                    nullable: true
                    type: string
                  deviceClass:
                    description: |-
                      DeviceClass limits the pool to OSDs of one class, such as hdd, ssd or
                      nvme. Default: all classes. A change moves data.
                    nullable: true
                    type: string
                  enableCrushUpdates:
                    description: |-
                      EnableCrushUpdates applies a change of failureDomain, crushRoot or deviceClass to an existing pool, which moves
                      data. By default, such a change is only reported.
                    nullable: true
                    type: boolean
                  enableRBDStats:
                    description: |-
                      EnableRBDStats lets the prometheus module of the mgr count per-image I/O
                      of this pool. Off by default: the number of time series grows with the
                      number of images.
                    type: boolean
                  erasureCoded:
                    description: |-
                      ErasureCoded splits each object into data chunks and adds coding chunks. Images and files of
                      such a pool keep their metadata in a replicated pool.
                    properties:
                      algorithm:
                        description: 'Algorithm is the plugin that computes the chunks:
                          isa or jerasure. The default depends on the Ceph release.'
                        enum:
                        - isa
                        - jerasure
                        type: string
                      codingChunks:
                        description: |-
                          CodingChunks (m) is the number of coding chunks per object, which is the number of OSDs or
                          failure domains that can fail together without data loss.
                        minimum: 0
                        type: integer
                      crushNumFailureDomains:
                        description: |-
                          CrushNumFailureDomains is the number of failure domains to spread chunks over when each
                          holds several. It requires crushOSDsPerFailureDomain, and their product must be at least the
                          total number of chunks.
                        format: int32
                        minimum: 1
                        type: integer
                      crushOSDsPerFailureDomain:
                        description: |-
                          CrushOSDsPerFailureDomain is how many chunks, each on its own OSD, one
                          failure domain holds.
                        format: int32
                        minimum: 1
                        type: integer
                      dataChunks:
                        description: |-
                          DataChunks (k) is the number of data chunks per object. If it and codingChunks are 0, the
                          pool is not erasure coded.
                        minimum: 0
                        type: integer
                      stripeUnit:
                        anyOf:
                        - type: integer
                        - type: string
                        description: |-
                          StripeUnit is the amount of data in one chunk of a stripe. Default: 4Ki, from Ceph. Larger
                          units suit large sequential writes.
                        enum:
                        - 4Ki
                        - 16Ki
                        - 64Ki
                        - 256Ki
                        - 1Mi
                        pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$
                        x-kubernetes-int-or-string: true
                    required:
                    - codingChunks
                    - dataChunks
                    type: object
                    x-kubernetes-validations:
                    - message: 'crushNumFailureDomains and crushOSDsPerFailureDomain
                        must be used together: set both, or none'
                      rule: has(self.crushNumFailureDomains) == has(self.crushOSDsPerFailureDomain)
                  failureDomain:
                    description: |-
                      FailureDomain is the CRUSH type over which replicas or chunks are spread: host, osd, rack, zone, or another type of
                      the CRUSH map. The default is zone for a new pool in three or more zones, and otherwise host. A change creates a new CRUSH rule and moves
                      data, also in an erasure coded pool.
                    type: string
                  mirroring:
                    description: Mirroring copies the RBD images of the pool to another
                      cluster.
                    properties:
                      enabled:
                        description: |-
                          Enabled makes the pool ready for mirroring and writes the bootstrap token of this cluster
                          into a Secret. Disabling it removes the peers, and waits until no image is mirrored.
                        type: boolean
                      mode:
                        description: |-
                          Mode is image (each image is enabled individually), pool (every image with journaling), or
                          init-only (the peers are set up, images are mirrored through their RADOS namespaces).
                        enum:
                        - pool
                        - image
                        - init-only
                        type: string
                      peers:
                        description: Peers are the other clusters.
                        nullable: true
                        properties:
                          secretNames:
                            description: |-
                              SecretNames are Secrets in this namespace, each with one peer's bootstrap token (keys `token` and `pool`). Ceph
                              accepts one peer per pool.
                            items:
                              type: string
                            type: array
                        type: object
                      snapshotSchedules:
                        description: |-
                          SnapshotSchedules are the times at which mirror snapshots of images are
                          taken. A schedule that is removed here is removed from Ceph.
                        items:
                          description: SnapshotScheduleSpec specifies when snapshots
                            are taken.
                          properties:
                            interval:
                              description: 'Interval is the time between snapshots:
                                a number with m (minutes), h (hours) or d (days),
                                such as 1h.'
                              type: string
                            path:
                              description: Path is the directory of a filesystem that
                                the schedule covers. Block pools ignore it.
                              type: string
                            startTime:
                              description: |-
                                StartTime is when the first snapshot is taken, in the form 2006-01-02T15:04:05. For images, it may be a time of
                                day such as 14:00:00-05:00. Default: midnight UTC.
                              type: string
                          type: object
                        type: array
                    type: object
                  parameters:
                    additionalProperties:
                      type: string
                    description: |-
                      Parameters are pool settings by their Ceph name (`ceph osd pool set`), for example compression_mode, pg_num or
                      bulk. An unknown name or a value of the wrong type is reported in a condition. A parameter that is removed here
                      reverts to Ceph's default, if there is one.
                    nullable: true
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                  quotas:
                    description: |-
                      Quotas limit what the pool may hold. Writes beyond a quota are rejected by Ceph. Removing a
                      quota here lifts it.
                    nullable: true
                    properties:
                      maxBytes:
                        description: |-
                          MaxBytes is the maximum amount of data in bytes. Deprecated: use maxSize, which overrides
                          it.
                        format: int64
                        type: integer
                      maxObjects:
                        description: MaxObjects is the maximum number of RADOS objects.
                          0 means no limit.
                        format: int64
                        type: integer
                      maxSize:
                        description: MaxSize is the maximum amount of data, as a quantity
                          such as 10Gi. 0 means no limit.
                        pattern: ^[0-9]+[\.]?[0-9]*([KMGTPE]i|[kMGTPE])?$
                        type: string
                    type: object
                  replicated:
                    description: Replicated configures a replicated pool.
                    properties:
                      hybridStorage:
                        description: HybridStorage puts the primary replica on a faster
                          device class than the others.
                        nullable: true
                        properties:
                          primaryDeviceClass:
                            description: PrimaryDeviceClass holds the primary replica,
                              from which clients read.
                            minLength: 1
                            type: string
                          secondaryDeviceClass:
                            description: SecondaryDeviceClass holds the other replicas.
                            minLength: 1
                            type: string
                        required:
                        - primaryDeviceClass
                        - secondaryDeviceClass
                        type: object
                      replicasPerFailureDomain:
                        description: |-
                          ReplicasPerFailureDomain is how many replicas one failure domain holds, for example 2
                          replicas in each of 2 zones. The size must be a multiple of it. Default: 1.
                        minimum: 1
                        type: integer
                      requireSafeReplicaSize:
                        description: |-
                          RequireSafeReplicaSize refuses a size of 1 if true. To lower an existing pool to a size of 1, set it to false
                          explicitly. Use that size only for data that may be lost.
                        type: boolean
                      size:
                        description: |-
                          Size is the number of replicas, including the primary; 3 is typical. Use 0 for an erasure
                          coded pool. It can be changed at any time.
                        minimum: 0
                        type: integer
                      subFailureDomain:
                        description: |-
                          SubFailureDomain is the CRUSH type that separates the replicas inside one failure domain.
                          Default: host.
                        type: string
                      targetSizeRatio:
                        description: |-
                          TargetSizeRatio is the pool's expected share of the cluster's data, relative to the ratios of other pools. The PG
                          autoscaler plans with it, unless it is unset or 0.
                        minimum: 0
                        type: number
                    required:
                    - size
                    type: object
                  statusCheck:
                    description: StatusCheck specifies how often the state of mirroring
                      is read.
                    properties:
                      mirror:
                        description: Mirror is the check of the mirroring daemons
                          and peers.
                        nullable: true
                        properties:
                          disabled:
                            description: Disabled turns off the check.
                            type: boolean
                          interval:
                            description: Interval is the time between two checks,
                              such as 60s.
                            type: string
                          timeout:
                            description: Timeout is how long the check may fail, such
                              as 10m, or 0 for no limit. Only the check of mons has
                              one.
                            type: string
                        type: object
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                type: object
              preservePoolsOnDelete:
                description: |-
                  PreservePoolsOnDelete keeps the pools when the object is deleted. By default, the data is deleted with the
                  object.
                type: boolean
              protocols:
                description: Protocols specifies which interfaces the gateways offer.
                properties:
                  enableAPIs:
                    description: |-
                      EnableAPIs are the interfaces to offer (RGW's rgw_enable_apis). Default: all of them. It overrides s3.enabled.
                      Bucket claims and the dashboard need s3, and managing users needs admin.
                    items:
                      description: ObjectStoreAPI is one interface of the gateways.
                      enum:
                      - s3
                      - s3website
                      - swift
                      - swift_auth
                      - admin
                      - sts
                      - iam
                      - notifications
                      type: string
                    nullable: true
                    type: array
                  s3:
                    description: S3 configures the S3 interface.
                    nullable: true
                    properties:
                      authUseKeystone:
                        description: AuthUseKeystone lets users of Keystone use S3.
                        nullable: true
                        type: boolean
                      enabled:
                        description: 'Enabled switches S3 on or off. Deprecated: use
                          enableAPIs.'
                        nullable: true
                        type: boolean
                    type: object
                  swift:
                    description: Swift configures the Swift interface.
                    nullable: true
                    properties:
                      accountInUrl:
                        description: AccountInUrl puts the account into the URL, as
                          OpenStack expects.
                        nullable: true
                        type: boolean
                      urlPrefix:
                        description: |-
                          UrlPrefix is the first part of the path of Swift URLs. Default: swift. With "/", Swift takes over the paths of
                          S3, so S3 must be off.
                        nullable: true
                        type: string
                      versioningEnabled:
                        description: VersioningEnabled lets Swift keep versions of
                          objects.
                        nullable: true
                        type: boolean
                    type: object
                type: object
              security:
                description: Security configures encryption of objects and of connections.
                nullable: true
                properties:
                  cipherSuites:
                    description: CipherSuites are the cipher suites of TLS 1.3, by
                      OpenSSL name, in order of preference.
                    items:
                      type: string
                    maxItems: 1000
                    minItems: 0
                    type: array
                  ciphers:
                    description: |-
                      Ciphers are the ciphers of TLS up to 1.2, by OpenSSL name, in order of preference. Default:
                      those of OpenSSL.
                    items:
                      type: string
                    maxItems: 1000
                    minItems: 0
                    type: array
                  keyRotation:
                    description: KeyRotation rotates the keys of encrypted OSDs.
                    nullable: true
                    properties:
                      enabled:
                        default: false
                        description: Enabled turns on rotation. It applies to encrypted
                          OSDs on PVCs.
                        type: boolean
                      schedule:
                        description: 'Schedule is the rotation schedule in cron format.
                          Default: @weekly.'
                        type: string
                    type: object
                  kms:
                    description: |-
                      KeyManagementService specifies where encryption keys are stored. Existing keys are not moved
                      when it changes.
                    nullable: true
                    properties:
                      connectionDetails:
                        additionalProperties:
                          type: string
                        description: |-
                          ConnectionDetails are the settings of the key management service, with upper case names. KMS_PROVIDER selects
                          vault, ibmkeyprotect, kmip or azure-kv; without it, keys are stored in Kubernetes Secrets. Vault, for example,
                          accepts VAULT_ADDR, VAULT_BACKEND_PATH and VAULT_AUTH_METHOD. Put secret values into the Secrets that these
                          settings name.
                        nullable: true
                        type: object
                        x-kubernetes-preserve-unknown-fields: true
                      tokenSecretName:
                        description: |-
                          TokenSecretName is the Secret, in the namespace of this object, that
                          holds the credential for the service (key `token` for Vault).
                        type: string
                    type: object
                  s3:
                    description: |-
                      ServerSideEncryptionS3 specifies where the keys of SSE-S3 are stored. Only Vault with the transit engine is
                      supported.
                    nullable: true
                    properties:
                      connectionDetails:
                        additionalProperties:
                          type: string
                        description: |-
                          ConnectionDetails are the settings of the key management service, with upper case names. KMS_PROVIDER selects
                          vault, ibmkeyprotect, kmip or azure-kv; without it, keys are stored in Kubernetes Secrets. Vault, for example,
                          accepts VAULT_ADDR, VAULT_BACKEND_PATH and VAULT_AUTH_METHOD. Put secret values into the Secrets that these
                          settings name.
                        nullable: true
                        type: object
                        x-kubernetes-preserve-unknown-fields: true
                      tokenSecretName:
                        description: |-
                          TokenSecretName is the Secret, in the namespace of this object, that
                          holds the credential for the service (key `token` for Vault).
                        type: string
                    type: object
                  sslOptions:
                    description: SSLOptions are options of OpenSSL for the gateways'
                      HTTPS.
                    properties:
                      defaultWorkarounds:
                        description: DefaultWorkarounds keeps OpenSSL's workarounds
                          for faulty clients.
                        type: boolean
                      noCompression:
                        description: NoCompression disables compression of TLS.
                        type: boolean
                      singleDiffieHellmanUse:
                        description: SingleDiffieHellmanUse creates a new key for
                          each exchange.
                        type: boolean
                      sslv2:
                        description: SSLv2 allows SSL 2, which is broken.
                        type: boolean
                      sslv3:
                        description: SSLv3 allows SSL 3, which is broken.
                        type: boolean
                      tlsv1_0:
                        description: TLSv1_0 allows TLS 1.0, which is obsolete.
                        type: boolean
                      tlsv1_1:
                        description: TLSv1_1 allows TLS 1.1, which is obsolete.
                        type: boolean
                      tlsv1_2:
                        description: 'TLSv1_2 allows TLS 1.2. Default: allowed.'
                        type: boolean
                    type: object
                  tlsGroups:
                    description: TLSGroups are the key exchange groups of TLS, by
                      OpenSSL name, in order of preference.
                    items:
                      type: string
                    type: array
                type: object
              sharedPools:
                description: SharedPools puts the store into existing pools, in RADOS
                  namespaces of its own.
                nullable: true
                properties:
                  dataPoolName:
                    description: DataPoolName is the pool for the objects' data. It
                      cannot change.
                    type: string
                    x-kubernetes-validations:
                    - message: 'sharedPools.dataPoolName is immutable: it contains
                        the store''s data'
                      rule: self == oldSelf
                  metadataPoolName:
                    description: MetadataPoolName is the pool for indexes and accounts.
                      It cannot change.
                    type: string
                    x-kubernetes-validations:
                    - message: 'sharedPools.metadataPoolName is immutable: it contains
                        the store''s data'
                      rule: self == oldSelf
                  poolPlacements:
                    description: |-
                      PoolPlacements are the placement targets available to buckets. Unless one is marked as default, buckets default
                      to metadataPoolName and dataPoolName.
                    items:
                      description: PoolPlacementSpec is a placement target for buckets.
                      properties:
                        dataNonECPoolName:
                          description: |-
                            DataNonECPoolName is a replicated pool for data that an erasure coded pool cannot hold. It is needed if
                            dataPoolName is erasure coded.
                          type: string
                        dataPoolName:
                          description: DataPoolName is the pool of the objects' data
                            in the class STANDARD.
                          minLength: 1
                          type: string
                        default:
                          description: Default makes this the placement of buckets
                            that choose none. Set it on at most one placement.
                          type: boolean
                        metadataPoolName:
                          description: MetadataPoolName is the pool of the bucket
                            indexes.
                          minLength: 1
                          type: string
                        name:
                          description: |-
                            Name is the name by which users choose the placement. The name "default" has no special meaning: the field
                            default selects Ceph's default-placement.
                          minLength: 1
                          pattern: ^[a-zA-Z0-9._/-]+$
                          type: string
                        storageClasses:
                          description: StorageClasses are additional classes besides
                            STANDARD, each with a pool.
                          items:
                            description: PlacementStorageClassSpec is a storage class
                              of S3 and the pool behind it.
                            properties:
                              dataPoolName:
                                description: DataPoolName is the pool of the objects
                                  of this class.
                                minLength: 1
                                type: string
                              name:
                                description: |-
                                  Name is the class's name, as clients write it. S3 libraries know a fixed list of names, for example STANDARD_IA
                                  or GLACIER.
                                minLength: 1
                                pattern: ^[a-zA-Z0-9._/-]+$
                                type: string
                            required:
                            - dataPoolName
                            - name
                            type: object
                          maxItems: 10
                          type: array
                      required:
                      - dataPoolName
                      - metadataPoolName
                      - name
                      type: object
                    type: array
                  preserveRadosNamespaceDataOnDelete:
                    description: |-
                      PreserveRadosNamespaceDataOnDelete keeps the store's data in the pools when the object is
                      deleted. Default: false.
                    type: boolean
                type: object
              zone:
                description: Zone is the zone that the store belongs to. A store cannot
                  join or leave a zone later.
                nullable: true
                properties:
                  name:
                    description: Name of the CephObjectZone in the namespace of the
                      store.
                    type: string
                required:
                - name
                type: object
            type: object
            x-kubernetes-validations:
            - message: 'defaultRealm and zone.name are mutually exclusive: the realm
                of a zone is made the default by its CephObjectRealm'
              rule: '!(has(self.defaultRealm) && self.defaultRealm == true && has(self.zone)
                && size(self.zone.name) > 0)'
          status:
            default:
              observedGeneration: 0
            description: Status is the observed state of the store.
            properties:
              cephx:
                description: Cephx describes the keys of the gateways.
                properties:
                  daemon:
                    description: Daemon describes the keys of the daemons of this
                      object.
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
                        description: KeyType is the cipher of the key; empty while
                          unknown.
                        maxLength: 7
                        minLength: 3
                        type: string
                    type: object
                type: object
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
              endpoints:
                description: Endpoints are the URLs under which the store is reached.
                properties:
                  insecure:
                    description: Insecure are the URLs with http.
                    items:
                      type: string
                    nullable: true
                    type: array
                  secure:
                    description: Secure are the URLs with https.
                    items:
                      type: string
                    nullable: true
                    type: array
                type: object
              info:
                additionalProperties:
                  type: string
                description: Info holds the first HTTP URL as `endpoint`, and the
                  first HTTPS URL as `secureEndpoint`.
                nullable: true
                type: object
              message:
                description: Message is a human-readable explanation of the phase.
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
              replicas:
                description: Replicas is the number of gateways that run, for autoscalers.
                format: int32
                type: integer
              selector:
                description: Selector selects the pods of the gateways, for autoscalers.
                type: string
            type: object
            x-kubernetes-preserve-unknown-fields: true
        required:
        - metadata
        - spec
        type: object
    served: true
    storage: true
    subresources:
      scale:
        labelSelectorPath: .status.selector
        specReplicasPath: .spec.gateway.instances
        statusReplicasPath: .status.replicas
      status: {}
