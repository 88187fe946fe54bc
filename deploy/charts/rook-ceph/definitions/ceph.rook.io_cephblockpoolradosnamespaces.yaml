---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    argocd.argoproj.io/sync-options: ServerSideApply=true,Prune=false,Delete=false
    controller-gen.kubebuilder.io/version: v0.23.0
    kustomize.toolkit.fluxcd.io/prune: disabled
  name: cephblockpoolradosnamespaces.ceph.rook.io
spec:
  group: ceph.rook.io
  names:
    kind: CephBlockPoolRadosNamespace
    listKind: CephBlockPoolRadosNamespaceList
    plural: cephblockpoolradosnamespaces
    shortNames:
    - cephrns
    - cephbprns
    singular: cephblockpoolradosnamespace
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .status.phase
      name: Phase
      type: string
    - jsonPath: .spec.blockPoolName
      name: BlockPool
      type: string
    - jsonPath: .status.info.clusterID
      name: ClusterID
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
          CephBlockPoolRadosNamespace is a RADOS namespace in a block pool. It gives a tenant separate
          images and cephx caps without additional PGs.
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
            description: Spec is the desired state of the namespace.
            properties:
              blockPoolName:
                description: |-
                  BlockPoolName is the pool: the metadata.name of a CephBlockPool in the same Kubernetes
                  namespace. The RADOS namespace is created once that pool is Ready.
                type: string
                x-kubernetes-validations:
                - message: 'blockPoolName cannot change after creation: create another
                    CephBlockPoolRadosNamespace instead'
                  rule: self == oldSelf
              clusterID:
                description: |-
                  ClusterID is the "clusterID" for StorageClasses that use this namespace. It defaults to a
                  hash of the Kubernetes namespace, pool and RADOS namespace, shown in status.info. Volumes
                  keep the value for their lifetime.
                maxLength: 36
                minLength: 1
                pattern: ^[a-zA-Z0-9_-]+$
                type: string
                x-kubernetes-validations:
                - message: 'clusterID cannot change after creation: volumes hold it
                    in their handles'
                  rule: self == oldSelf
              mirroring:
                description: |-
                  Mirroring mirrors this namespace. The pool must have mirroring enabled; with the pool's mode
                  "init-only", only the namespaces that enable it are mirrored. Removing the block turns
                  mirroring of the namespace off.
                properties:
                  mode:
                    description: |-
                      Mode "image" mirrors the images for which mirroring was enabled one by one; "pool" mirrors
                      every image that has journaling. An empty value means "image".
                    enum:
                    - ""
                    - pool
                    - image
                    type: string
                  remoteNamespace:
                    description: |-
                      RemoteNamespace is the namespace in the other cluster. It defaults to the local name. Turn mirroring off before
                      you change it.
                    type: string
                  snapshotSchedules:
                    description: |-
                      SnapshotSchedules say when mirror snapshots of the namespace's images are taken, for mode "image". A schedule
                      that is removed here is removed from Ceph.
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
                required:
                - mode
                type: object
              name:
                description: |-
                  Name is the namespace name in Ceph. Default: metadata.name. "<implicit>" selects the pool's
                  default (unnamed) namespace: nothing is created or deleted in Ceph, and only the CSI client
                  profile is created. Several objects may refer to one namespace; its data is affected only
                  when the last of them is deleted.
                type: string
                x-kubernetes-validations:
                - message: 'name cannot change after creation: create another CephBlockPoolRadosNamespace
                    instead'
                  rule: self == oldSelf
              peerClientProfile:
                description: |-
                  PeerClientProfile is the clusterID that the peer cluster uses for its copy of this namespace. Default: the one
                  that the peer reports.
                maxLength: 253
                pattern: ^[a-zA-Z0-9._-]+$
                type: string
            required:
            - blockPoolName
            type: object
          status:
            default:
              observedGeneration: 0
            description: Status is the observed state of the namespace.
            properties:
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
                description: Info contains additional details; "clusterID" is the
                  value for StorageClasses.
                nullable: true
                type: object
              mirroringInfo:
                description: MirroringInfo lists the clusters the namespace is mirrored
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
                description: MirroringStatus is the mirroring health of the namespace's
                  images.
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
                  SnapshotScheduleStatus is the list of mirror snapshot schedules that
                  Ceph runs in the namespace.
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
