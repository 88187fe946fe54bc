---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    argocd.argoproj.io/sync-options: ServerSideApply=true,Prune=false,Delete=false
    controller-gen.kubebuilder.io/version: v0.23.0
    kustomize.toolkit.fluxcd.io/prune: disabled
  name: cephfilesystems.ceph.rook.io
spec:
  group: ceph.rook.io
  names:
    kind: CephFilesystem
    listKind: CephFilesystemList
    plural: cephfilesystems
    shortNames:
    - cephfs
    singular: cephfilesystem
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .status.phase
      name: Phase
      type: string
    - jsonPath: .spec.metadataServer.activeCount
      name: ActiveMDS
      type: string
    - jsonPath: .spec.metadataServer.activeStandby
      name: Standby
      priority: 1
      type: boolean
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
          CephFilesystem is a CephFS: its metadata and data pools, the MDS daemons that serve it and,
          optionally, the mirroring of its snapshots.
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
            description: Spec is the desired state of the filesystem.
            properties:
              dataPools:
                description: |-
                  DataPools store file contents. The first is the default pool; it also stores a backtrace for
                  every file, so it should be replicated even if the others are erasure coded. Pools can be
                  added later. A pool removed from the list is detached once no file uses it, and is not
                  deleted. Name every pool: unnamed pools cannot be reordered.
                items:
                  description: NamedPoolSpec is a named pool of a filesystem.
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
                          description: 'Algorithm is the plugin that computes the
                            chunks: isa or jerasure. The default depends on the Ceph
                            release.'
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
                      description: Mirroring copies the RBD images of the pool to
                        another cluster.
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
                                description: Path is the directory of a filesystem
                                  that the schedule covers. Block pools ignore it.
                                type: string
                              startTime:
                                description: |-
                                  StartTime is when the first snapshot is taken, in the form 2006-01-02T15:04:05. For images, it may be a time of
                                  day such as 14:00:00-05:00. Default: midnight UTC.
                                type: string
                            type: object
                          type: array
                      type: object
                    name:
                      description: |-
                        Name identifies the pool within the filesystem. Its name in Ceph is "<filesystem>-<name>",
                        or just the name with preservePoolNames. Default: "data<N>", where N is the zero-based list
                        index, or "metadata". The metadata pool and the default data pool cannot be renamed. For
                        other pools, a new name means a new pool.
                      type: string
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
                          description: MaxSize is the maximum amount of data, as a
                            quantity such as 10Gi. 0 means no limit.
                          pattern: ^[0-9]+[\.]?[0-9]*([KMGTPE]i|[kMGTPE])?$
                          type: string
                      type: object
                    replicated:
                      description: Replicated configures a replicated pool.
                      properties:
                        hybridStorage:
                          description: HybridStorage puts the primary replica on a
                            faster device class than the others.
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
                              description: Timeout is how long the check may fail,
                                such as 10m, or 0 for no limit. Only the check of
                                mons has one.
                              type: string
                          type: object
                      type: object
                      x-kubernetes-preserve-unknown-fields: true
                  type: object
                nullable: true
                type: array
              metadataPool:
                description: |-
                  MetadataPool holds directories and inodes. It must be replicated, and belongs on fast disks, because every
                  metadata operation waits for it. Its default name is "<filesystem>-metadata". If it is null and dataPools is
                  empty, the filesystem must already exist in Ceph.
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
                  name:
                    description: |-
                      Name identifies the pool within the filesystem. Its name in Ceph is "<filesystem>-<name>",
                      or just the name with preservePoolNames. Default: "data<N>", where N is the zero-based list
                      index, or "metadata". The metadata pool and the default data pool cannot be renamed. For
                      other pools, a new name means a new pool.
                    type: string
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
              metadataServer:
                description: MetadataServer configures the MDS daemons.
                properties:
                  activeCount:
                    description: |-
                      ActiveCount is the number of MDS ranks, 1 to 50. More ranks share the load of many clients only if their
                      directories are spread over ranks (see pinning in CephFilesystemSubVolumeGroup). Lowering it stops one rank at a
                      time and moves its directories to the others.
                    format: int32
                    maximum: 50
                    minimum: 1
                    type: integer
                  activeStandby:
                    description: |-
                      ActiveStandby gives every rank a standby-replay daemon, so failover starts with a warm
                      cache. Standbys then need as much memory as active daemons.
                    type: boolean
                  annotations:
                    additionalProperties:
                      type: string
                    description: Annotations are added to the MDS pods. A change restarts
                      them one by one.
                    nullable: true
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                  cacheMemoryLimitFactor:
                    description: |-
                      CacheMemoryLimitFactor is the fraction of the memory limit that becomes mds_cache_memory_limit, from 0.0 to 1.0.
                      Default: 0.5. An MDS may use well over its cache size for a while, so with a factor near 1 it runs out of memory.
                    maximum: 1
                    minimum: 0
                    type: number
                  cacheMemoryRequestFactor:
                    description: |-
                      CacheMemoryRequestFactor is the fraction of the memory request that becomes
                      mds_cache_memory_limit when there is no memory limit, from 0.0 to 1.0; 0.8 when unset.
                    maximum: 1
                    minimum: 0
                    type: number
                  labels:
                    additionalProperties:
                      type: string
                    description: Labels are added to the MDS pods. A change restarts
                      them one by one.
                    nullable: true
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                  livenessProbe:
                    description: |-
                      LivenessProbe tunes or disables the check that the MDS answers on its
                      admin socket.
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
                  placement:
                    description: |-
                      Placement is where the MDS pods may run. It adds to the "all" placement
                      of the CephCluster.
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
                  priorityClassName:
                    description: PriorityClassName is the priority class of the MDS
                      pods.
                    type: string
                  resources:
                    description: |-
                      Resources of each MDS container. The memory limit (or else the request)
                      also sets the size of the MDS cache, see cacheMemoryLimitFactor.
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
                  standbyCount:
                    description: |-
                      StandbyCount is the number of standby daemons. It defaults to activeCount if activeStandby is set or if the
                      filesystem has standbys from Rook 1.18 or older, and otherwise to 0. With activeStandby it must be at least
                      activeCount, because a standby-replay daemon can take over only the rank that it follows.
                    format: int32
                    maximum: 100
                    minimum: 0
                    type: integer
                  startupProbe:
                    description: StartupProbe tunes or disables the MDS startup probe.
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
                required:
                - activeCount
                type: object
              mirroring:
                description: |-
                  Mirroring sends snapshots to a filesystem of another cluster. It needs
                  a CephFilesystemMirror to run the daemon.
                nullable: true
                properties:
                  directories:
                    description: |-
                      Directories are the absolute paths whose snapshots are sent to the peers, where they overwrite
                      the directories of the same path. None may be inside another. Directories added with
                      "ceph fs snapshot mirror add" are left alone.
                    items:
                      type: string
                    maxItems: 256
                    type: array
                  enabled:
                    description: Enabled turns mirroring on. Turning it off removes
                      the peers.
                    type: boolean
                  peers:
                    description: Peers are the Secrets with the bootstrap tokens of
                      the peer cluster.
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
                  snapshotRetention:
                    description: |-
                      SnapshotRetention specifies how many of the scheduled snapshots of a directory are kept.
                      Without it Ceph keeps every one, up to its limit for a directory.
                    items:
                      description: SnapshotScheduleRetentionSpec is how many snapshots
                        of a directory are kept.
                      properties:
                        duration:
                          description: |-
                            Duration is one or more pairs of a count and a unit, such as "24h" (keep the last 24 hourly snapshots) or
                            "24h4w". The units are n (any snapshot), h, d, w, and the running Ceph release's letters for minutes, months and
                            years.
                          type: string
                        path:
                          description: Path is the directory, from the root of the
                            filesystem, such as "/".
                          type: string
                      type: object
                    type: array
                  snapshotSchedules:
                    description: |-
                      SnapshotSchedules specify when snapshots of which directory are taken. A schedule that is
                      removed here is removed from Ceph.
                    items:
                      description: SnapshotScheduleSpec specifies when snapshots are
                        taken.
                      properties:
                        interval:
                          description: 'Interval is the time between snapshots: a
                            number with m (minutes), h (hours) or d (days), such as
                            1h.'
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
              preserveFilesystemOnDelete:
                description: |-
                  PreserveFilesystemOnDelete keeps the filesystem and its pools when this object is deleted;
                  only the MDS daemons are removed. A new object with the same name adopts the filesystem.
                type: boolean
              preservePoolNames:
                description: |-
                  PreservePoolNames uses pool names without the "<filesystem>-" prefix. Use it for
                  existing pools, or pools that Rook created with this setting. It must not change once the
                  pools exist.
                type: boolean
              preservePoolsOnDelete:
                description: |-
                  PreservePoolsOnDelete has the same effect as preserveFilesystemOnDelete.

                  Deprecated: a filesystem cannot be restored from its pools alone. Use
                  preserveFilesystemOnDelete.
                type: boolean
              statusCheck:
                description: StatusCheck is how often the mirroring status is polled.
                properties:
                  mirror:
                    description: Mirror is the check of the mirroring daemons and
                      peers.
                    nullable: true
                    properties:
                      disabled:
                        description: Disabled turns off the check.
                        type: boolean
                      interval:
                        description: Interval is the time between two checks, such
                          as 60s.
                        type: string
                      timeout:
                        description: Timeout is how long the check may fail, such
                          as 10m, or 0 for no limit. Only the check of mons has one.
                        type: string
                    type: object
                type: object
                x-kubernetes-preserve-unknown-fields: true
            required:
            - dataPools
            - metadataPool
            - metadataServer
            type: object
          status:
            default:
              observedGeneration: 0
            description: Status is the observed state of the filesystem.
            properties:
              cephx:
                description: Cephx describes the keys used by the MDS daemons.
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
                  Info contains additional details: "fsMirrorBootstrapPeerSecretName" is the Secret with the
                  token that the other cluster imports.
                nullable: true
                type: object
              mirroringStatus:
                description: MirroringStatus is the status that the mirror daemons
                  report for this filesystem.
                properties:
                  daemonsStatus:
                    description: FilesystemMirroringAllInfo is the status of each
                      daemon.
                    items:
                      description: |-
                        FilesystemMirroringInfo is the status of one mirror daemon, one element of the output of "fs
                        snapshot mirror daemon status".
                      properties:
                        daemon_id:
                          description: DaemonID is the number by which the daemon
                            is known in the service map.
                          type: integer
                        filesystems:
                          description: Filesystems lists the filesystems that the
                            daemon mirrors.
                          items:
                            description: FilesystemsSpec is one filesystem that a
                              daemon mirrors.
                            properties:
                              directory_count:
                                description: DirectoryCount is the number of directories
                                  that are mirrored.
                                type: integer
                              filesystem_id:
                                description: FilesystemID is the number of the filesystem
                                  in the FS map.
                                type: integer
                              name:
                                description: Name is the name of the filesystem.
                                type: string
                              peers:
                                description: Peers are the peer filesystems.
                                items:
                                  description: FilesystemMirrorInfoPeerSpec is one
                                    filesystem on the peer cluster.
                                  properties:
                                    remote:
                                      description: Remote specifies how the peer cluster
                                        is reached.
                                      properties:
                                        client_name:
                                          description: ClientName is the cephx user
                                            on the peer cluster.
                                          type: string
                                        cluster_name:
                                          description: ClusterName is the site name
                                            of the peer cluster.
                                          type: string
                                        fs_name:
                                          description: FsName is the filesystem of
                                            the peer cluster.
                                          type: string
                                      type: object
                                    stats:
                                      description: Stats counts failures and recoveries.
                                      properties:
                                        failure_count:
                                          description: FailureCount is how many directories
                                            could not be mirrored.
                                          type: integer
                                        recovery_count:
                                          description: RecoveryCount is the number
                                            of failed directories that recovered.
                                          type: integer
                                      type: object
                                    uuid:
                                      description: UUID identifies the peer within
                                        the filesystem.
                                      type: string
                                  type: object
                                type: array
                            type: object
                          type: array
                      type: object
                    nullable: true
                    type: array
                  details:
                    description: Details is the error from the last query; empty if
                      it succeeded.
                    type: string
                  directories:
                    description: Directories is the progress of each mirrored directory
                      and peer, for at most 256 of them.
                    items:
                      description: MirroredDirectoryStatus is the progress of one
                        directory towards one peer.
                      properties:
                        lagSeconds:
                          description: |-
                            LagSeconds is how much older LastSyncedSnapshot is than the latest scheduled snapshot. It is absent unless both
                            are scheduled snapshots.
                          format: int64
                          type: integer
                        lastSyncedSnapshot:
                          description: LastSyncedSnapshot is the latest snapshot that
                            is complete on the peer.
                          type: string
                        path:
                          description: Path is the directory.
                          type: string
                        peer:
                          description: Peer is the UUID of the peer.
                          type: string
                        state:
                          description: State is idle, syncing or failed, or unknown
                            while no daemon reports it.
                          type: string
                      required:
                      - path
                      - peer
                      - state
                      type: object
                    type: array
                  lastChanged:
                    description: LastChanged is when the result last changed, in RFC
                      3339.
                    type: string
                  lastChecked:
                    description: LastChecked is when Ceph was last queried, in RFC
                      3339.
                    type: string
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
              snapshotScheduleStatus:
                description: |-
                  SnapshotScheduleStatus is the list of snapshot schedules that Ceph
                  runs on the filesystem.
                properties:
                  details:
                    description: Details is the error from the last query; empty if
                      it succeeded.
                    type: string
                  lastChanged:
                    description: LastChanged is when the result last changed, in RFC
                      3339.
                    type: string
                  lastChecked:
                    description: LastChecked is when Ceph was last queried, in RFC
                      3339.
                    type: string
                  snapshotSchedules:
                    description: SnapshotSchedules are the schedules of the directories
                      that are mirrored or named in the spec.
                    items:
                      description: |-
                        FilesystemSnapshotSchedulesSpec is one schedule, one element of the output of "fs snap-schedule
                        status".
                      properties:
                        fs:
                          description: Fs is the filesystem.
                          type: string
                        path:
                          description: Path is the directory from the root of the
                            filesystem.
                          type: string
                        rel_path:
                          description: RelPath is the directory from the root of the
                            subvolume.
                          type: string
                        retention:
                          description: Retention is what the schedule created and
                            pruned so far.
                          properties:
                            active:
                              description: Active reports whether the schedule is
                                run.
                              type: boolean
                            created:
                              description: Created is when the schedule was added.
                              type: string
                            created_count:
                              description: CreatedCount is how many snapshots were
                                taken.
                              type: integer
                            first:
                              description: First is when the first snapshot was taken.
                              type: string
                            last:
                              description: Last is when the last snapshot was taken.
                              type: string
                            last_pruned:
                              description: LastPruned is when a snapshot was last
                                pruned.
                              type: string
                            pruned_count:
                              description: PrunedCount is how many snapshots were
                                pruned.
                              type: integer
                            start:
                              description: Start is when the schedule's intervals
                                are counted from.
                              type: string
                          type: object
                        schedule:
                          description: Schedule is the interval, such as "24h".
                          type: string
                        subvol:
                          description: Subvol is the subvolume, if the schedule belongs
                            to one.
                          type: string
                      type: object
                    nullable: true
                    type: array
                type: object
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
