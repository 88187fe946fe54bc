---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    argocd.argoproj.io/sync-options: ServerSideApply=true,Prune=false,Delete=false
    controller-gen.kubebuilder.io/version: v0.23.0
    kustomize.toolkit.fluxcd.io/prune: disabled
  name: cephblockpools.ceph.rook.io
spec:
  group: ceph.rook.io
  names:
    kind: CephBlockPool
    listKind: CephBlockPoolList
    plural: cephblockpools
    shortNames:
    - cephbp
    singular: cephblockpool
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .status.phase
      name: Phase
      type: string
    - jsonPath: .status.info.type
      name: Type
      type: string
    - jsonPath: .status.info.failureDomain
      name: FailureDomain
      type: string
    - jsonPath: .spec.replicated.size
      name: Replication
      priority: 1
      type: integer
    - jsonPath: .spec.erasureCoded.codingChunks
      name: EC-CodingChunks
      priority: 1
      type: integer
    - jsonPath: .spec.erasureCoded.dataChunks
      name: EC-DataChunks
      priority: 1
      type: integer
    - jsonPath: .status.mirroringStatus.summary.health
      name: Mirroring
      priority: 1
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
          CephBlockPool is a RADOS pool that is ready for RBD images: the pool, its CRUSH rule, its quotas
          and, optionally, its mirroring to another cluster.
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
            description: Spec is the desired state of the pool.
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
                - message: 'crushNumFailureDomains and crushOSDsPerFailureDomain must
                    be used together: set both, or none'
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
              name:
                description: |-
                  Name overrides metadata.name as the pool name in Ceph. It is only for pools whose names
                  start with a dot. A change is refused once the pool exists.
                enum:
                - .rgw.root
                - .nfs
                - .mgr
                - .nvmeof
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
              peerClientProfile:
                description: |-
                  PeerClientProfile is the clusterID that the peer cluster uses for its copy of this pool. Default: the one that
                  the peer reports.
                maxLength: 253
                pattern: ^[a-zA-Z0-9._-]+$
                type: string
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
            type: object
          status:
            default:
              observedGeneration: 0
            description: Status is the observed state of the pool.
            properties:
              cephx:
                description: Cephx describes the key in the pool's bootstrap peer
                  token.
                properties:
                  peerToken:
                    description: |-
                      PeerToken describes the peer user's key when the token was last written to its Secret. After
                      a rotation, import the token into the peer cluster again.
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
                  Info contains additional details: "type", "failureDomain", and
                  "rbdMirrorBootstrapPeerSecretName", the Secret with the token that the other cluster
                  imports.
                nullable: true
                type: object
              mirroringInfo:
                description: MirroringInfo lists the clusters the pool is mirrored
                  with.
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
                    description: |-
                      LastChecked is the time of the query that gave this result, in RFC 3339. Later queries with
                      the same result do not update it.
                    type: string
                  mode:
                    description: Mode is "image", "pool", "init-only" or "disabled",
                      as Ceph has it now.
                    type: string
                  peers:
                    description: Peers are the peer clusters.
                    items:
                      description: PeersSpec is a peer cluster of a mirrored pool.
                      properties:
                        client_name:
                          description: ClientName is the cephx user by which the other
                            cluster is reached.
                          type: string
                        direction:
                          description: Direction is "rx-tx" (both ways), "rx-only"
                            or "tx-only".
                          type: string
                        mirror_uuid:
                          description: MirrorUUID is the mirror UUID that Ceph reports
                            for the other cluster.
                          type: string
                        site_name:
                          description: SiteName is the other cluster's site name.
                          type: string
                        uuid:
                          description: UUID identifies the peer within the pool.
                          type: string
                      type: object
                    type: array
                  remote:
                    description: Remote says where the peer cluster keeps its copies.
                      It keeps its value while the peer is unreachable.
                    properties:
                      clusterID:
                        description: ClusterID is the peer's CSI client profile for
                          that namespace; empty if it is unknown.
                        type: string
                      poolID:
                        description: PoolID is the ID of the peer's pool of the same
                          name.
                        type: integer
                      radosNamespace:
                        description: RadosNamespace is the namespace in that pool;
                          empty for the default one.
                        type: string
                    type: object
                  site_name:
                    description: SiteName is this cluster's name as seen by peers.
                      It defaults to the fsid.
                    type: string
                type: object
              mirroringStatus:
                description: |-
                  MirroringStatus is the mirroring health of the pool's images, polled at the interval set in
                  spec.statusCheck.mirror.
                properties:
                  details:
                    description: Details is the error from the last query; empty if
                      it succeeded.
                    type: string
                  lagSeconds:
                    description: |-
                      LagSeconds is the longest time between an image's newest mirror snapshot and its newest copied
                      one. It is 0 while the daemons keep up.
                    format: int64
                    type: integer
                  lastChanged:
                    description: LastChanged is when the result last changed, in RFC
                      3339.
                    type: string
                  lastChecked:
                    description: |-
                      LastChecked is the time of the query that gave this result, in RFC 3339. Later queries with
                      the same result do not update it.
                    type: string
                  lastSyncedSnapshot:
                    description: |-
                      LastSyncedSnapshot is the recovery point, in RFC 3339. Each image has a newest mirror snapshot that was copied
                      completely, and this is the oldest of their times. UnsyncedImages do not count.
                    type: string
                  oldestImage:
                    description: OldestImage is the image that determines LastSyncedSnapshot.
                    type: string
                  splitBrain:
                    description: SplitBrain names up to 100 images whose two copies
                      have diverged. One copy must be resynced.
                    items:
                      type: string
                    type: array
                  summary:
                    description: Summary counts the images and groups of the pool
                      by their state.
                    properties:
                      daemon_health:
                        description: |-
                          DaemonHealth is the health of the rbd-mirror daemons that serve the
                          pool; UNKNOWN when there is none.
                        type: string
                      group_health:
                        description: |-
                          GroupHealth is the health of the mirrored groups, reported by Ceph
                          releases that mirror groups.
                        nullable: true
                        type: string
                      group_states:
                        description: GroupStates counts mirrored groups by state.
                        nullable: true
                        properties:
                          error:
                            description: Error is the number that need manual intervention,
                              for example after a split-brain.
                            type: integer
                          replaying:
                            description: |-
                              Replaying is the number that are replaying changes from the peer, the healthy state of a
                              secondary.
                            type: integer
                          starting_replay:
                            description: StartingReplay is the number that are starting
                              to replay changes from the peer.
                            type: integer
                          stopped:
                            description: Stopped is the number that are not replaying,
                              the healthy state of a primary.
                            type: integer
                          stopping_replay:
                            description: StoppingReplay is the number that are stopping
                              replay, for example before a promotion.
                            type: integer
                          syncing:
                            description: Syncing is the number in their initial full
                              sync.
                            type: integer
                          unknown:
                            description: Unknown is the number that no daemon reports
                              on.
                            type: integer
                        type: object
                      health:
                        description: Health is the worst of the daemon, image and
                          group health.
                        type: string
                      image_health:
                        description: ImageHealth is the health of the mirrored images.
                        type: string
                      image_states:
                        description: ImageStates counts mirrored images by state.
                          Ceph releases that also mirror groups use this key.
                        nullable: true
                        properties:
                          error:
                            description: Error is the number that need manual intervention,
                              for example after a split-brain.
                            type: integer
                          replaying:
                            description: |-
                              Replaying is the number that are replaying changes from the peer, the healthy state of a
                              secondary.
                            type: integer
                          starting_replay:
                            description: StartingReplay is the number that are starting
                              to replay changes from the peer.
                            type: integer
                          stopped:
                            description: Stopped is the number that are not replaying,
                              the healthy state of a primary.
                            type: integer
                          stopping_replay:
                            description: StoppingReplay is the number that are stopping
                              replay, for example before a promotion.
                            type: integer
                          syncing:
                            description: Syncing is the number in their initial full
                              sync.
                            type: integer
                          unknown:
                            description: Unknown is the number that no daemon reports
                              on.
                            type: integer
                        type: object
                      states:
                        description: States counts mirrored images by state. Ceph
                          uses this key up to Tentacle.
                        nullable: true
                        properties:
                          error:
                            description: Error is the number that need manual intervention,
                              for example after a split-brain.
                            type: integer
                          replaying:
                            description: |-
                              Replaying is the number that are replaying changes from the peer, the healthy state of a
                              secondary.
                            type: integer
                          starting_replay:
                            description: StartingReplay is the number that are starting
                              to replay changes from the peer.
                            type: integer
                          stopped:
                            description: Stopped is the number that are not replaying,
                              the healthy state of a primary.
                            type: integer
                          stopping_replay:
                            description: StoppingReplay is the number that are stopping
                              replay, for example before a promotion.
                            type: integer
                          syncing:
                            description: Syncing is the number in their initial full
                              sync.
                            type: integer
                          unknown:
                            description: Unknown is the number that no daemon reports
                              on.
                            type: integer
                        type: object
                    type: object
                  unsyncedImages:
                    description: UnsyncedImages counts the snapshot-mirrored images
                      for which no daemon reports a copied snapshot.
                    type: integer
                type: object
              observedGeneration:
                description: ObservedGeneration is the generation of the spec that
                  this status describes.
                format: int64
                type: integer
              phase:
                description: |-
                  Phase summarizes the state: Progressing, Ready, Failure, Deleting. Programs should read the
                  conditions.
                type: string
              poolID:
                description: |-
                  PoolID is the number of the pool in the OSD map. CSI handles contain
                  it, and a mirrored pair of clusters translates it. 0 means not known
                  yet: Ceph numbers pools from 1.
                type: integer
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
                  SnapshotScheduleStatus is the list of mirror snapshot schedules that
                  Ceph runs in the pool.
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
                    description: |-
                      LastChecked is the time of the query that gave this result, in RFC 3339. Later queries with
                      the same result do not update it.
                    type: string
                  snapshotSchedules:
                    description: SnapshotSchedules are all schedules in Ceph, including
                      manually added ones.
                    items:
                      description: SnapshotSchedulesSpec holds the schedules of a
                        pool, of one of its RADOS namespaces, or of one image.
                      properties:
                        image:
                          description: Image is the image; "-" or empty when the schedule
                            is for all images.
                          type: string
                        items:
                          description: Items are the schedules.
                          items:
                            description: SnapshotSchedule is one mirror snapshot schedule
                              as Ceph reports it.
                            properties:
                              interval:
                                description: 'Interval is the time between two snapshots:
                                  a number and m, h or d.'
                                type: string
                              start_time:
                                description: StartTime is the time of day the intervals
                                  are counted from.
                                type: string
                            type: object
                          type: array
                        namespace:
                          description: Namespace is the RADOS namespace; empty for
                            the default namespace.
                          type: string
                        pool:
                          description: Pool is the pool's name.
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
