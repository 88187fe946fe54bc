---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    argocd.argoproj.io/sync-options: ServerSideApply=true,Prune=false,Delete=false
    controller-gen.kubebuilder.io/version: v0.23.0
    kustomize.toolkit.fluxcd.io/prune: disabled
  name: cephobjectzones.ceph.rook.io
spec:
  group: ceph.rook.io
  names:
    kind: CephObjectZone
    listKind: CephObjectZoneList
    plural: cephobjectzones
    shortNames:
    - cephoz
    singular: cephobjectzone
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .status.phase
      name: Phase
      type: string
    - jsonPath: .spec.zoneGroup
      name: ZoneGroup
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
          CephObjectZone is a zone of a zone group: one copy of its buckets and objects, in the pools of one Ceph cluster.
          The CephObjectStores that name it in spec.zone run its gateways.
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
            description: Spec is the desired state of the zone.
            properties:
              customEndpoints:
                description: |-
                  CustomEndpoints are the URLs by which other zones reach this one, instead of the Service. They are needed if the
                  clusters do not share a pod network.
                items:
                  type: string
                nullable: true
                type: array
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
              metadataPool:
                description: MetadataPool describes the pools of indexes and accounts.
                  They must be replicated.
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
                default: true
                description: PreservePoolsOnDelete keeps the pools when the object
                  is deleted.
                type: boolean
              sharedPools:
                description: SharedPools puts the zone into existing pools.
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
              zoneGroup:
                description: |-
                  ZoneGroup is the CephObjectZoneGroup, in this namespace, that the zone
                  belongs to. A zone does not move to another zone group.
                type: string
            required:
            - zoneGroup
            type: object
          status:
            default:
              observedGeneration: 0
            description: Status is the observed state of the zone.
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
