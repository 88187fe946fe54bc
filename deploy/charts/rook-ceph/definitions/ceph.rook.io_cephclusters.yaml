---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    argocd.argoproj.io/sync-options: ServerSideApply=true,Prune=false,Delete=false
    controller-gen.kubebuilder.io/version: v0.23.0
    kustomize.toolkit.fluxcd.io/prune: disabled
  name: cephclusters.ceph.rook.io
spec:
  group: ceph.rook.io
  names:
    kind: CephCluster
    listKind: CephClusterList
    plural: cephclusters
    shortNames:
    - ceph
    singular: cephcluster
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .status.phase
      name: Phase
      type: string
    - jsonPath: .status.ceph.health
      name: Health
      type: string
    - description: mons in quorum / mons desired
      jsonPath: .status.mon.summary
      name: Mons
      type: string
    - description: OSDs up / in / total
      jsonPath: .status.osd.summary
      name: OSDs
      type: string
    - jsonPath: .status.version.version
      name: Version
      type: string
    - description: the most urgent blocker
      jsonPath: .status.blockedBy[0].subject
      name: Blocked-By
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    - jsonPath: .spec.dataDirHostPath
      name: DataDirHostPath
      type: string
    - jsonPath: .spec.mon.count
      name: MonCount
      type: string
    - jsonPath: .status.message
      name: Message
      type: string
    - jsonPath: .spec.external.enable
      name: External
      type: boolean
    - jsonPath: .status.ceph.fsid
      name: FSID
      type: string
    name: v1
    schema:
      openAPIV3Schema:
        description: |-
          CephCluster is a Ceph storage cluster: its mons, mgrs and OSDs and the settings that all daemons
          share. With external.enable it represents an external cluster. There is one CephCluster per
          namespace.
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
            description: Spec is the desired state of the cluster.
            properties:
              annotations:
                additionalProperties:
                  additionalProperties:
                    type: string
                  description: Annotations are added to the pods and Deployments of
                    a daemon.
                  type: object
                description: Annotations are added to pods, per daemon type and for
                  `all`.
                nullable: true
                type: object
                x-kubernetes-preserve-unknown-fields: true
              backup:
                description: Backup turns on scheduled backups of what is needed to
                  restore the cluster on another Kubernetes.
                properties:
                  secretName:
                    description: SecretName is the Secret, in the cluster's namespace,
                      with the S3 endpoint, bucket, credentials and encryption key.
                    maxLength: 253
                    pattern: ^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$
                    type: string
                required:
                - secretName
                type: object
              cephConfig:
                additionalProperties:
                  additionalProperties:
                    type: string
                  type: object
                description: |-
                  CephConfig sets options in the mons' configuration database, by section (global, mon, osd, osd.3, client.rgw.a,
                  ...) and option name. An option that is removed here is removed from the database.
                nullable: true
                type: object
              cephConfigFromSecret:
                additionalProperties:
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
                  type: object
                description: CephConfigFromSecret is like cephConfig, with values
                  from Secrets in this namespace.
                nullable: true
                type: object
              cephVersion:
                description: |-
                  CephVersion is the Ceph release to run. A new image starts an upgrade:
                  mons, mgrs, OSDs, then the other daemons.
                nullable: true
                properties:
                  allowUnsupported:
                    description: |-
                      AllowUnsupported allows unsupported Ceph releases and major-version downgrades. Default:
                      false.
                    type: boolean
                  image:
                    description: |-
                      Image is the container image of Ceph, preferably with an exact version tag, for example
                      quay.io/ceph/ceph:v20.2.5. It is not needed for an external cluster that runs no daemon
                      here.
                    type: string
                  imagePullPolicy:
                    description: |-
                      ImagePullPolicy is for all containers of the Ceph image. Default: the Kubernetes default for
                      the image's tag.
                    enum:
                    - IfNotPresent
                    - Always
                    - Never
                    - ""
                    type: string
                type: object
              cleanupPolicy:
                description: CleanupPolicy specifies what is deleted together with
                  this object.
                nullable: true
                properties:
                  allowUninstallWithVolumes:
                    description: |-
                      AllowUninstallWithVolumes lets the deletion proceed while PersistentVolumes of this cluster exist. If
                      confirmation is set, their data is lost. Default: false.
                    type: boolean
                  confirmation:
                    description: |-
                      Confirmation, if it is yes-really-destroy-data, deletes the mons' data on the nodes and wipes the OSDs' disks
                      when the object is deleted. Set it just before deleting, because the cluster is then no longer reconciled. If it
                      is empty, the data stays.
                    nullable: true
                    pattern: ^$|^yes-really-destroy-data$
                    type: string
                  sanitizeDisks:
                    description: SanitizeDisks specifies how disks are wiped.
                    nullable: true
                    properties:
                      dataSource:
                        description: DataSource is zero (default) or random.
                        enum:
                        - zero
                        - random
                        type: string
                      iteration:
                        description: 'Iteration is the number of times a disk is overwritten.
                          Default: 1.'
                        format: int32
                        type: integer
                      method:
                        description: |-
                          Method is quick (the default), which erases only signatures and takes seconds, or complete, which overwrites the
                          whole disk and takes hours.
                        enum:
                        - complete
                        - quick
                        type: string
                    type: object
                  wipeDevicesFromOtherClusters:
                    description: |-
                      WipeDevicesFromOtherClusters lets a new OSD take a selected disk that holds an OSD of another Ceph cluster, and
                      destroys that data. By default, such a disk is left alone.
                    type: boolean
                type: object
              continueUpgradeAfterChecksEvenIfNotHealthy:
                description: |-
                  ContinueUpgradeAfterChecksEvenIfNotHealthy continues with the next OSD even if placement groups did not get clean
                  in waitTimeoutForHealthyOSDInMinutes. By default, the upgrade waits.
                type: boolean
              crashCollector:
                description: CrashCollector gathers crash dumps of daemons on each
                  node.
                nullable: true
                properties:
                  daysToRetain:
                    description: DaysToRetain is the number of days Ceph keeps a crash
                      report. 0 keeps reports forever.
                    type: integer
                  disable:
                    description: Disable removes the crash collectors.
                    type: boolean
                type: object
              csi:
                description: CSI configures the CSI drivers that mount from this cluster.
                properties:
                  cephfs:
                    description: CephFS configures mounts of filesystems.
                    properties:
                      fuseMountOptions:
                        description: FuseMountOptions are the options of ceph-fuse,
                          separated by commas.
                        type: string
                      kernelMountOptions:
                        description: |-
                          KernelMountOptions are the kernel client's options, separated by commas, for example ms_mode=secure. They apply
                          to new mounts.
                        type: string
                    type: object
                  readAffinity:
                    description: ReadAffinity lets clients read from the replica that
                      is nearest to them.
                    properties:
                      crushLocationLabels:
                        description: |-
                          CrushLocationLabels are the node labels that define a client's CRUSH location. Default: the
                          OSD topology labels.
                        items:
                          type: string
                        type: array
                      enabled:
                        description: Enabled turns on reads from the nearest replica.
                        type: boolean
                    type: object
                  skipUserCreation:
                    description: |-
                      SkipUserCreation stops the operator from creating the drivers' cephx users and Secrets.
                      Default: false.
                    type: boolean
                type: object
              dashboard:
                description: Dashboard is the web interface of the mgr.
                nullable: true
                properties:
                  enabled:
                    description: Enabled turns on the dashboard.
                    type: boolean
                  port:
                    description: Port is the dashboard's port. If unset or 0, it is
                      8443 with ssl and 7000 without.
                    maximum: 65535
                    minimum: 0
                    type: integer
                  prometheusEndpoint:
                    description: |-
                      PrometheusEndpoint is the URL of the Prometheus from which the dashboard
                      shows graphs.
                    type: string
                  prometheusEndpointSSLVerify:
                    description: 'PrometheusEndpointSSLVerify checks the certificate
                      of that Prometheus. Default: false.'
                    type: boolean
                  ssl:
                    description: |-
                      SSL serves HTTPS, with a self-signed certificate unless sslCertificateRef is set. Default: true, but a dashboard
                      that already serves HTTP keeps doing so.
                    type: boolean
                  sslCertificateRef:
                    description: |-
                      SSLCertificateRef is a Secret of type kubernetes.io/tls in the cluster's namespace, whose certificate the
                      dashboard serves over HTTPS. A renewed certificate is applied automatically. If the field is removed, the
                      dashboard gets a self-signed certificate.
                    maxLength: 253
                    minLength: 1
                    pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                    type: string
                  urlPrefix:
                    description: URLPrefix is the path under which the dashboard is
                      served behind a proxy.
                    type: string
                type: object
              dataDirHostPath:
                description: |-
                  DataDirHostPath is the absolute path on each node for mon stores, logs and crash dumps, usually /var/lib/rook. It
                  cannot change, and its content must be removed before a new cluster uses it.
                pattern: ^/(\S+)
                type: string
                x-kubernetes-validations:
                - message: 'dataDirHostPath is immutable: it contains the mon data'
                  rule: self == oldSelf
              disruptionManagement:
                description: DisruptionManagement keeps node drains from making data
                  unavailable.
                nullable: true
                properties:
                  machineDisruptionBudgetNamespace:
                    description: 'MachineDisruptionBudgetNamespace is ignored. Deprecated:
                      do not set it.'
                    type: string
                  manageMachineDisruptionBudgets:
                    description: 'ManageMachineDisruptionBudgets is ignored. Deprecated:
                      do not set it.'
                    type: boolean
                  managePodBudgets:
                    description: |-
                      ManagePodBudgets creates PodDisruptionBudgets that let one failure domain be drained at a
                      time. Default: true, but false for a cluster that Rook or Castellan 0.1.0 created.
                    type: boolean
                  osdMaintenanceTimeout:
                    description: |-
                      OSDMaintenanceTimeout is how many minutes the OSDs of a drained failure domain are kept from being marked out, 30
                      if unset or 0.
                    format: int64
                    type: integer
                  pgHealthCheckTimeout:
                    description: 'PGHealthCheckTimeout is ignored. Deprecated: do
                      not set it.'
                    format: int64
                    type: integer
                  pgHealthyRegex:
                    description: |-
                      PGHealthyRegex is a regular expression (RE2) for the PG states that count as healthy before another failure
                      domain is drained. By default, a PG must be active and have all copies of every object.
                    type: string
                type: object
              external:
                description: |-
                  External connects to an external Ceph cluster. The operator does not manage that cluster and
                  only sets up client access.
                nullable: true
                properties:
                  enable:
                    description: |-
                      Enable makes the cluster external. It must be set when the object is created; changing it
                      later has no defined meaning. Connection data comes from the Secret rook-ceph-mon and the
                      ConfigMap rook-ceph-mon-endpoints.
                    type: boolean
                type: object
                x-kubernetes-preserve-unknown-fields: true
              healthCheck:
                description: HealthCheck specifies how daemons and the cluster are
                  checked.
                nullable: true
                properties:
                  daemonHealth:
                    description: DaemonHealth are the checks that this operator runs.
                    nullable: true
                    properties:
                      mon:
                        description: |-
                          Monitor checks mon quorum, every 45s by default. A mon that is out of quorum for `timeout` is failed over. The
                          timeout defaults to 600s, and 0 disables failover.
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
                      osd:
                        description: 'ObjectStorageDaemon checks the OSDs. Default:
                          every 60s.'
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
                      status:
                        description: 'Status reads the health of the cluster. Default:
                          every 60s.'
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
                  livenessProbe:
                    additionalProperties:
                      description: ProbeSpec changes or disables one probe of a daemon.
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
                    description: |-
                      LivenessProbe changes the liveness probes, by daemon type (mon, mgr, osd,
                      mds, ...).
                    type: object
                  muteHealthWarning:
                    additionalProperties:
                      description: HealthWarningMuteSpec is what to do with a health
                        code.
                      properties:
                        policy:
                          description: Policy is mute or unmute.
                          enum:
                          - mute
                          - unmute
                          type: string
                      required:
                      - policy
                      type: object
                    description: MuteHealthWarning mutes or unmutes Ceph health checks
                      by code, such as OSD_NEARFULL.
                    maxProperties: 10
                    minProperties: 0
                    type: object
                    x-kubernetes-validations:
                    - message: 'the keys of muteHealthWarning must be health codes
                        of Ceph: upper case words joined by ''_''; for example, OSD_NEARFULL'
                      rule: self.all(k, k.matches('^[A-Z]+(_[A-Z]+)+$'))
                  startupProbe:
                    additionalProperties:
                      description: ProbeSpec changes or disables one probe of a daemon.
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
                    description: StartupProbe changes the startup probes, by daemon
                      type.
                    type: object
                type: object
              labels:
                additionalProperties:
                  additionalProperties:
                    type: string
                  description: Labels are added to the pods and Deployments of a daemon.
                  type: object
                description: Labels are added to pods, per daemon type and for `all`.
                nullable: true
                type: object
                x-kubernetes-preserve-unknown-fields: true
              logCollector:
                description: LogCollector writes daemon logs to files on the nodes
                  and rotates them.
                nullable: true
                properties:
                  enabled:
                    description: |-
                      Enabled writes log files and rotates them. When off, logs go to the
                      container's output only.
                    type: boolean
                  maxLogSize:
                    anyOf:
                    - type: integer
                    - type: string
                    description: |-
                      MaxLogSize is the size at which a file is rotated early, a quantity of at least 1M, for
                      example 500M. Default: no limit.
                    pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$
                    x-kubernetes-int-or-string: true
                  periodicity:
                    description: 'Periodicity is how often logs are rotated: hourly,
                      daily, weekly, monthly, 1h, 24h or 1d. Default: daily.'
                    pattern: ^$|^(hourly|daily|weekly|monthly|1h|24h|1d)$
                    type: string
                type: object
              mgr:
                description: Mgr describes the managers.
                nullable: true
                properties:
                  allowMultiplePerNode:
                    description: 'AllowMultiplePerNode lets several mgrs run on one
                      node. Default: false.'
                    type: boolean
                  count:
                    description: Count is the number of mgrs, 1 if unset or 0. The
                      usual choice is 2.
                    maximum: 5
                    minimum: 0
                    type: integer
                  hostNetwork:
                    description: 'HostNetwork runs the mgrs on the host network. Default:
                      the cluster''s setting.'
                    type: boolean
                  modules:
                    description: |-
                      Modules are mgr modules to enable or disable. The dashboard, prometheus and crash modules
                      have their own spec fields.
                    items:
                      description: Module is a mgr module.
                      properties:
                        enabled:
                          description: Enabled switches the module on, or off when
                            false.
                          type: boolean
                        name:
                          description: Name is the module's name in `ceph mgr module
                            ls`.
                          type: string
                        settings:
                          description: Settings configures the module.
                          properties:
                            balancerMode:
                              description: |-
                                BalancerMode is the mode of the balancer module. Default: upmap. The read modes need Ceph 19 or newer on all
                                clients.
                              enum:
                              - ""
                              - crush-compat
                              - upmap
                              - read
                              - upmap-read
                              type: string
                          type: object
                      type: object
                    nullable: true
                    type: array
                type: object
              mon:
                description: Mon describes the monitors.
                nullable: true
                properties:
                  allowMultiplePerNode:
                    description: |-
                      AllowMultiplePerNode allows several mons on one node. For testing only: losing that node can
                      break quorum. Default: false.
                    type: boolean
                  count:
                    description: |-
                      Count is the number of mons, 3 if unset or 0. Use an odd number of at least 3 to survive a node failure; 1 is for
                      testing. Mons are added and removed one at a time, and never reduced from 2 to 1.
                    maximum: 9
                    minimum: 0
                    type: integer
                  externalMonIDs:
                    description: |-
                      ExternalMonIDs are quorum members managed outside the operator. They are counted but never
                      modified.
                    items:
                      type: string
                    type: array
                  failureDomainLabel:
                    description: |-
                      FailureDomainLabel is the node label by which mons are spread over
                      `zones`. Default: topology.kubernetes.io/zone.
                    type: string
                  floatingMon:
                    description: |-
                      FloatingMon is a mon that follows replicated storage between two nodes,
                      for clusters of two nodes.
                    minProperties: 2
                    properties:
                      configmapName:
                        description: ConfigMapName is the ConfigMap in this namespace
                          with the template of the mon's Deployment.
                        maxLength: 253
                        minLength: 1
                        type: string
                      name:
                        description: Name is the letter of the mon, for example c.
                        maxLength: 1
                        minLength: 1
                        pattern: ^[a-z]$
                        type: string
                    required:
                    - configmapName
                    - name
                    type: object
                  stretchCluster:
                    description: |-
                      StretchCluster spreads mons and data over two zones with a tie-breaker in a third. It must
                      be set when the cluster is created.
                    properties:
                      failureDomainLabel:
                        description: |-
                          FailureDomainLabel is the node label that names the zones. Default:
                          topology.kubernetes.io/zone.
                        type: string
                      subFailureDomain:
                        description: |-
                          SubFailureDomain is the CRUSH type that separates the two replicas inside a zone. Default:
                          host.
                        type: string
                      zones:
                        description: Zones are the two data zones and the arbiter.
                        items:
                          description: MonZoneSpec is a zone that holds mons.
                          properties:
                            arbiter:
                              description: Arbiter marks the zone of a stretch cluster
                                that holds only a mon.
                              type: boolean
                            name:
                              description: Name is the value of the failure domain
                                label on the nodes of the zone.
                              type: string
                            volumeClaimTemplate:
                              description: VolumeClaimTemplate replaces mon.volumeClaimTemplate
                                for the mons of this zone.
                              properties:
                                metadata:
                                  properties:
                                    annotations:
                                      additionalProperties:
                                        type: string
                                      type: object
                                    finalizers:
                                      items:
                                        type: string
                                      type: array
                                    labels:
                                      additionalProperties:
                                        type: string
                                      type: object
                                    name:
                                      type: string
                                    namespace:
                                      type: string
                                  type: object
                                spec:
                                  description: |-
                                    Spec is the PVC spec. Changes do not apply to existing PVCs, except a larger storage request
                                    if the StorageClass allows expansion.
                                  properties:
                                    accessModes:
                                      items:
                                        type: string
                                      type: array
                                      x-kubernetes-list-type: atomic
                                    dataSource:
                                      properties:
                                        apiGroup:
                                          type: string
                                        kind:
                                          type: string
                                        name:
                                          type: string
                                      required:
                                      - kind
                                      - name
                                      type: object
                                      x-kubernetes-map-type: atomic
                                    dataSourceRef:
                                      properties:
                                        apiGroup:
                                          type: string
                                        kind:
                                          type: string
                                        name:
                                          type: string
                                        namespace:
                                          type: string
                                      required:
                                      - kind
                                      - name
                                      type: object
                                    resources:
                                      properties:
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
                                    selector:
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
                                    storageClassName:
                                      type: string
                                    volumeAttributesClassName:
                                      type: string
                                    volumeMode:
                                      type: string
                                    volumeName:
                                      type: string
                                  type: object
                              type: object
                              x-kubernetes-preserve-unknown-fields: true
                          type: object
                        nullable: true
                        type: array
                    type: object
                  volumeClaimTemplate:
                    description: |-
                      VolumeClaimTemplate gives each mon a PVC for its data, instead of dataDirHostPath. Existing mons are replaced one
                      at a time when it is added or removed, or names another StorageClass.
                    properties:
                      metadata:
                        properties:
                          annotations:
                            additionalProperties:
                              type: string
                            type: object
                          finalizers:
                            items:
                              type: string
                            type: array
                          labels:
                            additionalProperties:
                              type: string
                            type: object
                          name:
                            type: string
                          namespace:
                            type: string
                        type: object
                      spec:
                        description: |-
                          Spec is the PVC spec. Changes do not apply to existing PVCs, except a larger storage request
                          if the StorageClass allows expansion.
                        properties:
                          accessModes:
                            items:
                              type: string
                            type: array
                            x-kubernetes-list-type: atomic
                          dataSource:
                            properties:
                              apiGroup:
                                type: string
                              kind:
                                type: string
                              name:
                                type: string
                            required:
                            - kind
                            - name
                            type: object
                            x-kubernetes-map-type: atomic
                          dataSourceRef:
                            properties:
                              apiGroup:
                                type: string
                              kind:
                                type: string
                              name:
                                type: string
                              namespace:
                                type: string
                            required:
                            - kind
                            - name
                            type: object
                          resources:
                            properties:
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
                          selector:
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
                          storageClassName:
                            type: string
                          volumeAttributesClassName:
                            type: string
                          volumeMode:
                            type: string
                          volumeName:
                            type: string
                        type: object
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                  zones:
                    description: Zones are the values of failureDomainLabel over which
                      mons are spread.
                    items:
                      description: MonZoneSpec is a zone that holds mons.
                      properties:
                        arbiter:
                          description: Arbiter marks the zone of a stretch cluster
                            that holds only a mon.
                          type: boolean
                        name:
                          description: Name is the value of the failure domain label
                            on the nodes of the zone.
                          type: string
                        volumeClaimTemplate:
                          description: VolumeClaimTemplate replaces mon.volumeClaimTemplate
                            for the mons of this zone.
                          properties:
                            metadata:
                              properties:
                                annotations:
                                  additionalProperties:
                                    type: string
                                  type: object
                                finalizers:
                                  items:
                                    type: string
                                  type: array
                                labels:
                                  additionalProperties:
                                    type: string
                                  type: object
                                name:
                                  type: string
                                namespace:
                                  type: string
                              type: object
                            spec:
                              description: |-
                                Spec is the PVC spec. Changes do not apply to existing PVCs, except a larger storage request
                                if the StorageClass allows expansion.
                              properties:
                                accessModes:
                                  items:
                                    type: string
                                  type: array
                                  x-kubernetes-list-type: atomic
                                dataSource:
                                  properties:
                                    apiGroup:
                                      type: string
                                    kind:
                                      type: string
                                    name:
                                      type: string
                                  required:
                                  - kind
                                  - name
                                  type: object
                                  x-kubernetes-map-type: atomic
                                dataSourceRef:
                                  properties:
                                    apiGroup:
                                      type: string
                                    kind:
                                      type: string
                                    name:
                                      type: string
                                    namespace:
                                      type: string
                                  required:
                                  - kind
                                  - name
                                  type: object
                                resources:
                                  properties:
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
                                selector:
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
                                storageClassName:
                                  type: string
                                volumeAttributesClassName:
                                  type: string
                                volumeMode:
                                  type: string
                                volumeName:
                                  type: string
                              type: object
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                      type: object
                    type: array
                type: object
                x-kubernetes-validations:
                - message: 'mon.zones cannot be more than mon.count: raise the count
                    or remove zones'
                  rule: '!has(self.zones) || (has(self.zones) && (size(self.zones)
                    <= self.count))'
                - message: 'mon.stretchCluster needs exactly three zones: two for
                    data and one arbiter'
                  rule: '!has(self.stretchCluster) || (has(self.stretchCluster) &&
                    (size(self.stretchCluster.zones) > 0) && (size(self.stretchCluster.zones)
                    == 3))'
              monitoring:
                description: Monitoring configures metrics for Prometheus.
                nullable: true
                properties:
                  enabled:
                    description: |-
                      Enabled creates ServiceMonitors; the Prometheus operator must be installed. Metrics are
                      served even without it.
                    type: boolean
                  exporter:
                    description: |-
                      Exporter configures ceph-exporter, which serves the performance counters of the daemons of
                      each node.
                    properties:
                      hostNetwork:
                        description: 'HostNetwork runs the exporters on the host network.
                          Default: the cluster''s setting.'
                        nullable: true
                        type: boolean
                      perfCountersPrioLimit:
                        default: 5
                        description: |-
                          PerfCountersPrioLimit is the lowest priority that a counter needs to be served. 0 serves all counters, and 10
                          only a few.
                        format: int64
                        type: integer
                      port:
                        description: 'Port is the port of the exporters. Default:
                          9926.'
                        format: int32
                        maximum: 65535
                        minimum: 1
                        type: integer
                      statsPeriodSeconds:
                        default: 5
                        description: StatsPeriodSeconds is how often the counters
                          are read, in seconds.
                        format: int64
                        type: integer
                    type: object
                  externalMgrEndpoints:
                    description: ExternalMgrEndpoints are the addresses of an external
                      cluster's mgrs.
                    items:
                      description: |-
                        EndpointAddress is a tuple that describes single IP address.
                        Deprecated: This API is deprecated in v1.33+.
                      properties:
                        hostname:
                          description: The Hostname of this endpoint
                          type: string
                        ip:
                          description: |-
                            The IP of this endpoint.
                            May not be loopback (127.0.0.0/8 or ::1), link-local (169.254.0.0/16 or fe80::/10),
                            or link-local multicast (224.0.0.0/24 or ff02::/16).
                          type: string
                        nodeName:
                          description: 'Optional: Node hosting this endpoint. This
                            can be used to determine endpoints local to a node.'
                          type: string
                        targetRef:
                          description: Reference to object providing the endpoint.
                          properties:
                            apiVersion:
                              type: string
                            fieldPath:
                              type: string
                            kind:
                              type: string
                            name:
                              type: string
                            namespace:
                              type: string
                            resourceVersion:
                              type: string
                            uid:
                              type: string
                          type: object
                          x-kubernetes-map-type: atomic
                      required:
                      - ip
                      type: object
                      x-kubernetes-map-type: atomic
                    nullable: true
                    type: array
                  externalMgrPrometheusPort:
                    description: ExternalMgrPrometheusPort is the metrics port of
                      the external mgrs, 9283 if unset or 0.
                    maximum: 65535
                    minimum: 0
                    type: integer
                  interval:
                    description: 'Interval is the time between two scrapes. Default:
                      10s.'
                    type: string
                  metricsDisabled:
                    description: 'MetricsDisabled turns off the metrics themselves:
                      the prometheus module and the exporters.'
                    type: boolean
                  port:
                    description: Port is the port of the prometheus module, its Service
                      and its container, 9283 if unset or 0.
                    maximum: 65535
                    minimum: 0
                    type: integer
                type: object
              network:
                description: Network specifies how daemons reach each other and are
                  reached.
                nullable: true
                properties:
                  addressRanges:
                    description: |-
                      AddressRanges are the networks, as CIDRs, in which daemons have their addresses. They are needed for host
                      networking on nodes with several networks, and optional with multus.
                    nullable: true
                    properties:
                      cluster:
                        description: 'Cluster lists the networks between OSDs (Ceph''s
                          cluster_network). Default: the public ones.'
                        items:
                          description: CIDR is a network in the form 192.168.0.0/16
                            or fd00::/64.
                          pattern: ^[0-9a-fA-F:.]{2,}\/[0-9]{1,3}$
                          type: string
                        type: array
                      public:
                        description: Public lists the networks for clients and daemons
                          (Ceph's public_network).
                        items:
                          description: CIDR is a network in the form 192.168.0.0/16
                            or fd00::/64.
                          pattern: ^[0-9a-fA-F:.]{2,}\/[0-9]{1,3}$
                          type: string
                        type: array
                    type: object
                  connections:
                    description: Connections configures Ceph's messenger.
                    nullable: true
                    properties:
                      compression:
                        description: Compression compresses network traffic.
                        nullable: true
                        properties:
                          enabled:
                            description: Enabled compresses what OSDs send.
                            type: boolean
                        type: object
                      encryption:
                        description: Encryption encrypts network traffic.
                        nullable: true
                        properties:
                          enabled:
                            description: |-
                              Enabled encrypts all connections. When off, connections are still
                              authenticated.
                            type: boolean
                        type: object
                      requireMsgr2:
                        description: |-
                          RequireMsgr2 allows only the msgr2 protocol on port 3300. Kernel clients need Linux 5.11 or
                          newer. Encryption and compression imply it.
                        type: boolean
                    type: object
                  dualStack:
                    description: |-
                      DualStack makes daemons bind both IP families. Mons and Services keep one address, of ipFamily,
                      so all clients need that family.
                    type: boolean
                  hostNetwork:
                    description: HostNetwork is the legacy form of provider host.
                      It applies when provider is empty.
                    type: boolean
                  ipFamily:
                    description: IPFamily is IPv4 (default) or IPv6. It must be set
                      when the cluster is created.
                    enum:
                    - IPv4
                    - IPv6
                    nullable: true
                    type: string
                  multiClusterService:
                    description: |-
                      MultiClusterService exports the Services of mons and OSDs to other
                      Kubernetes clusters, for mirroring between clusters whose pods cannot
                      reach each other.
                    properties:
                      clusterID:
                        description: ClusterID is the name of this Kubernetes cluster
                          in the cluster set.
                        type: string
                      enabled:
                        description: |-
                          Enabled creates a ServiceExport for each Service and announces the exported address instead
                          of the cluster IP.
                        type: boolean
                    type: object
                  provider:
                    description: |-
                      Provider is empty (the pod network, the default), host or multus. To switch between host and multus, set it to
                      empty first. A change restarts the daemons, and one from or to host replaces the mons.
                    enum:
                    - ""
                    - host
                    - multus
                    nullable: true
                    type: string
                    x-kubernetes-validations:
                    - message: 'network.provider cannot change from one provider to
                        another: set it to the empty string first'
                      rule: self == '' || oldSelf == '' || self == oldSelf
                  selectors:
                    additionalProperties:
                      type: string
                    description: Selectors map the keys public and cluster to a NetworkAttachmentDefinition,
                      given as name or namespace/name.
                    nullable: true
                    type: object
                type: object
                x-kubernetes-preserve-unknown-fields: true
                x-kubernetes-validations:
                - message: 'network.selectors is required with the provider multus:
                    name a NetworkAttachmentDefinition for public, cluster or both'
                  rule: '!has(self.provider) || (self.provider != ''multus'' || (self.provider
                    == ''multus'' && size(self.selectors) > 0))'
                - message: 'network.hostNetwork and network.provider are mutually
                    exclusive: remove hostNetwork and set provider to host'
                  rule: '!has(self.hostNetwork) || self.hostNetwork == false || !has(self.provider)
                    || self.provider == ""'
              nodeFencing:
                description: NodeFencing moves the volumes of lost nodes automatically.
                properties:
                  timeout:
                    description: |-
                      Timeout is how long a node must be unreachable for Kubernetes before it is fenced, for example 2m. Ceph must not
                      hear from the node either. Zero is refused. Without a timeout, a node is fenced only on request, or when Kubernetes
                      releases a volume that the node has not unmounted.
                    pattern: ^[1-9][0-9]{0,4}[hms]([0-9]{1,4}[ms]){0,2}$
                    type: string
                type: object
              placement:
                additionalProperties:
                  description: |-
                    Placement selects the nodes on which pods may run. A change moves pods one at a time as far as
                    the daemon allows; OSDs on host devices stay where their disk is.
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
                description: Placement selects the nodes on which the daemons run,
                  per daemon type and for `all`.
                nullable: true
                type: object
                x-kubernetes-preserve-unknown-fields: true
              priorityClassNames:
                additionalProperties:
                  type: string
                description: PriorityClassNames are PriorityClasses per daemon type
                  and for `all`.
                nullable: true
                type: object
                x-kubernetes-preserve-unknown-fields: true
              removeOSDsIfOutAndSafeToRemove:
                description: |-
                  RemoveOSDsIfOutAndSafeToRemove purges an OSD that has been down and out for an hour and is safe to destroy, and
                  deletes its Deployment. If it was already true when Castellan first saw the cluster, it is ignored until you set
                  it to false and back to true. Default: false.
                type: boolean
              resources:
                additionalProperties:
                  description: ResourceRequirements describes the compute resource
                    requirements.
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
                description: |-
                  Resources are the requests and limits, per daemon type. For OSDs of one
                  device class write `osd-<class>`. Ceph's memory targets follow the limits.
                nullable: true
                type: object
                x-kubernetes-preserve-unknown-fields: true
              security:
                description: Security configures disk encryption keys and cephx keys.
                nullable: true
                properties:
                  cephx:
                    description: CephX configures the authentication keys of daemons
                      and clients.
                    properties:
                      allowedCiphers:
                        description: |-
                          AllowedCiphers are the ciphers that mons accept. Removing one locks out every user whose key uses it, so rotate
                          all keys first. Default: all that the Ceph release accepts.
                        items:
                          description: 'CephxKeyType is the cipher of a cephx key:
                            aes, or aes256k from Ceph 20.2 on.'
                          enum:
                          - aes
                          - aes256k
                          maxLength: 7
                          minLength: 3
                          type: string
                        maxItems: 2
                        minItems: 1
                        type: array
                        x-kubernetes-list-type: set
                      csi:
                        description: CSI is for the keys of the CSI drivers.
                        properties:
                          keepPriorKeyCountMax:
                            description: |-
                              KeepPriorKeyCountMax is the number of previous key generations that remain valid after a
                              rotation. Mounted volumes keep using their original key, so keep at least 1 until all pods
                              have restarted. Default: 0.
                            maximum: 10
                            minimum: 0
                            type: integer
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
                        - message: 'keyGeneration cannot be removed once it was set:
                            keep the last value, and set keyRotationPolicy to Disabled
                            to stop rotation'
                          rule: '!has(oldSelf.keyGeneration) || has(self.keyGeneration)'
                      daemon:
                        description: |-
                          Daemon is for the keys of the admin and of all daemons. Daemons restart
                          when their key rotates.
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
                        - message: 'keyGeneration cannot be removed once it was set:
                            keep the last value, and set keyRotationPolicy to Disabled
                            to stop rotation'
                          rule: '!has(oldSelf.keyGeneration) || has(self.keyGeneration)'
                      rbdMirrorPeer:
                        description: |-
                          RBDMirrorPeer is for the key inside bootstrap peer tokens. After a rotation the tokens must
                          be imported into the peers again.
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
                        - message: 'keyGeneration cannot be removed once it was set:
                            keep the last value, and set keyRotationPolicy to Disabled
                            to stop rotation'
                          rule: '!has(oldSelf.keyGeneration) || has(self.keyGeneration)'
                    type: object
                  keyRotation:
                    description: KeyRotation rotates the keys of encrypted OSDs on
                      PVCs.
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
                      KeyManagementService specifies where the keys of encrypted OSDs are stored. Existing keys
                      are not moved when it changes.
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
                type: object
              skipUpgradeChecks:
                description: |-
                  SkipUpgradeChecks upgrades daemons without asking Ceph whether stopping them keeps data
                  available. Default: false. I/O can stop during the upgrade.
                type: boolean
              storage:
                description: Storage selects the disks that become OSDs.
                nullable: true
                properties:
                  allowDeviceClassUpdate:
                    description: |-
                      AllowDeviceClassUpdate applies a changed deviceClass in the config to existing OSDs, which moves data. Default:
                      false.
                    type: boolean
                  allowOsdCrushWeightUpdate:
                    description: |-
                      AllowOsdCrushWeightUpdate raises an OSD's CRUSH weight after its volume has grown, which moves data. Default:
                      false.
                    type: boolean
                  backfillFullRatio:
                    description: |-
                      BackfillFullRatio is the usage ratio at which an OSD stops accepting backfill. Ceph default:
                      0.90.
                    maximum: 1
                    minimum: 0
                    nullable: true
                    type: number
                  config:
                    additionalProperties:
                      type: string
                    description: |-
                      Config holds settings for new OSDs: databaseSizeMB, walSizeMB, osdsPerDevice,
                      encryptedDevice, metadataDevice, deviceClass, initialWeight, primaryAffinity, crushRoot,
                      storeType. Node settings override these, and device settings override both. Existing OSDs
                      keep their original settings.
                    nullable: true
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                  deviceFilter:
                    description: |-
                      DeviceFilter is a regular expression (RE2) for the kernel name of a disk, for example
                      ^sd[b-f].
                    type: string
                  devicePathFilter:
                    description: |-
                      DevicePathFilter is a regular expression (RE2) for a path of a disk under /dev, for example
                      ^/dev/disk/by-path/pci-.*
                    type: string
                  devices:
                    description: Devices lists disks by name.
                    items:
                      description: Device is one disk, partition or logical volume.
                      properties:
                        config:
                          additionalProperties:
                            type: string
                          description: Config configures the OSD on this disk.
                          nullable: true
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                        fullpath:
                          description: FullPath is a path of the disk under /dev that
                            overrides the name.
                          type: string
                        name:
                          description: |-
                            Name is the kernel name, such as sdb or nvme0n1, or a path under /dev, preferably a stable
                            one such as /dev/disk/by-id/... . A logical volume is written as /dev/<group>/<volume>. No
                            part of the path may start with '.' or '-', or contain whitespace or shell metacharacters.
                          type: string
                      type: object
                    nullable: true
                    type: array
                    x-kubernetes-preserve-unknown-fields: true
                  flappingRestartIntervalHours:
                    description: |-
                      FlappingRestartIntervalHours is the number of hours a flapping OSD stays down before its
                      container restarts. 0 restarts it immediately.
                    type: integer
                  fullRatio:
                    description: |-
                      FullRatio is the usage ratio of an OSD from 0 to 1 at which Ceph rejects writes. Ceph
                      default: 0.95.
                    maximum: 1
                    minimum: 0
                    nullable: true
                    type: number
                  migration:
                    description: |-
                      Migration recreates existing OSDs one at a time to encrypt them, if the spec asks for
                      encryption. It never removes encryption or changes the store.
                    properties:
                      confirmation:
                        description: |-
                          Confirmation, if it is yes-really-migrate-osds, allows OSDs to be destroyed and recreated one at a time, each
                          after its data was copied elsewhere.
                        pattern: ^$|^yes-really-migrate-osds$
                        type: string
                    type: object
                  nearFullRatio:
                    description: 'NearFullRatio is the usage ratio at which Ceph warns.
                      Ceph default: 0.85.'
                    maximum: 1
                    minimum: 0
                    nullable: true
                    type: number
                  nodes:
                    description: Nodes lists nodes by name, each with its own device
                      selection.
                    items:
                      description: Node is the device selection on one node.
                      properties:
                        config:
                          additionalProperties:
                            type: string
                          description: Config holds settings for this node's new OSDs.
                          nullable: true
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                        deviceFilter:
                          description: |-
                            DeviceFilter is a regular expression (RE2) for the kernel name of a disk, for example
                            ^sd[b-f].
                          type: string
                        devicePathFilter:
                          description: |-
                            DevicePathFilter is a regular expression (RE2) for a path of a disk under /dev, for example
                            ^/dev/disk/by-path/pci-.*
                          type: string
                        devices:
                          description: Devices lists disks by name.
                          items:
                            description: Device is one disk, partition or logical
                              volume.
                            properties:
                              config:
                                additionalProperties:
                                  type: string
                                description: Config configures the OSD on this disk.
                                nullable: true
                                type: object
                                x-kubernetes-preserve-unknown-fields: true
                              fullpath:
                                description: FullPath is a path of the disk under
                                  /dev that overrides the name.
                                type: string
                              name:
                                description: |-
                                  Name is the kernel name, such as sdb or nvme0n1, or a path under /dev, preferably a stable
                                  one such as /dev/disk/by-id/... . A logical volume is written as /dev/<group>/<volume>. No
                                  part of the path may start with '.' or '-', or contain whitespace or shell metacharacters.
                                type: string
                            type: object
                          nullable: true
                          type: array
                          x-kubernetes-preserve-unknown-fields: true
                        name:
                          description: Name is the node's value of the label kubernetes.io/hostname.
                          type: string
                        resources:
                          description: Resources are the requests and limits of this
                            node's OSDs. They replace the cluster's.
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
                        useAllDevices:
                          description: 'UseAllDevices uses every empty disk. Default:
                            false on the cluster.'
                          type: boolean
                        volumeClaimTemplates:
                          description: VolumeClaimTemplates has no effect here. Only
                            the templates in storageClassDeviceSets create OSDs.
                          items:
                            description: VolumeClaimTemplate is a PVC template. Its
                              metadata supplies the name, labels and annotations.
                            properties:
                              metadata:
                                properties:
                                  annotations:
                                    additionalProperties:
                                      type: string
                                    type: object
                                  finalizers:
                                    items:
                                      type: string
                                    type: array
                                  labels:
                                    additionalProperties:
                                      type: string
                                    type: object
                                  name:
                                    type: string
                                  namespace:
                                    type: string
                                type: object
                              spec:
                                description: |-
                                  Spec is the PVC spec. Changes do not apply to existing PVCs, except a larger storage request
                                  if the StorageClass allows expansion.
                                properties:
                                  accessModes:
                                    items:
                                      type: string
                                    type: array
                                    x-kubernetes-list-type: atomic
                                  dataSource:
                                    properties:
                                      apiGroup:
                                        type: string
                                      kind:
                                        type: string
                                      name:
                                        type: string
                                    required:
                                    - kind
                                    - name
                                    type: object
                                    x-kubernetes-map-type: atomic
                                  dataSourceRef:
                                    properties:
                                      apiGroup:
                                        type: string
                                      kind:
                                        type: string
                                      name:
                                        type: string
                                      namespace:
                                        type: string
                                    required:
                                    - kind
                                    - name
                                    type: object
                                  resources:
                                    properties:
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
                                  selector:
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
                                  storageClassName:
                                    type: string
                                  volumeAttributesClassName:
                                    type: string
                                  volumeMode:
                                    type: string
                                  volumeName:
                                    type: string
                                type: object
                            type: object
                          type: array
                      type: object
                    nullable: true
                    type: array
                  onlyApplyOSDPlacement:
                    description: |-
                      OnlyApplyOSDPlacement makes OSDs ignore placement.all, and use only placement.osd or their device set's
                      placement. Default: false.
                    type: boolean
                  osdMaxUpdatesInParallel:
                    description: |-
                      OSDMaxUpdatesInParallel is how many OSDs of one failure domain may restart at once in an
                      update, provided they are ok-to-stop. Default: 20.
                    format: int32
                    minimum: 1
                    type: integer
                  replaceSwappedDisks:
                    description: |-
                      ReplaceSwappedDisks starts the replacement of a dead OSD when a blank disk takes the slot of its disk. It never
                      stops a running OSD or accepts a loss of data. Rook does not have it. Default: false.
                    type: boolean
                  scheduleAlways:
                    description: |-
                      ScheduleAlways starts OSD pods also on nodes that are not ready or unschedulable. Default:
                      false.
                    type: boolean
                  storageClassDeviceSets:
                    description: StorageClassDeviceSets create OSDs from PVCs.
                    items:
                      description: StorageClassDeviceSet is a set of identical OSDs,
                        each backed by its own PVCs.
                      properties:
                        config:
                          additionalProperties:
                            type: string
                          description: Config has no effect, as in Rook.
                          nullable: true
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                        count:
                          description: Count is the number of OSDs. Lowering it drains
                            and removes OSDs, and deletes their PVCs.
                          minimum: 1
                          type: integer
                        encrypted:
                          description: |-
                            Encrypted encrypts the volumes with LUKS; keys are stored as configured in security.kms.
                            Existing OSDs change only by migration. Default: false.
                          type: boolean
                        name:
                          description: Name identifies the set, and becomes part of
                            the names of its PVCs.
                          type: string
                        placement:
                          description: Placement selects the nodes for this set's
                            OSDs.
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
                              description: PodAntiAffinity keeps pods away from other
                                pods.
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
                              description: TopologySpreadConstraints spread pods over
                                zones, racks or other domains.
                              items:
                                description: TopologySpreadConstraint specifies how
                                  to spread matching pods among the given topology.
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
                        portable:
                          description: |-
                            Portable lets an OSD move to another node in its zone with its volume; its CRUSH host is
                            then named after its PVC. Default: false.
                          type: boolean
                        preparePlacement:
                          description: |-
                            PreparePlacement is the placement of the OSD prepare Jobs, which determines where
                            WaitForFirstConsumer volumes are provisioned. Default: placement.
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
                              description: PodAntiAffinity keeps pods away from other
                                pods.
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
                              description: TopologySpreadConstraints spread pods over
                                zones, racks or other domains.
                              items:
                                description: TopologySpreadConstraint specifies how
                                  to spread matching pods among the given topology.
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
                        resources:
                          description: Resources are the requests and limits of the
                            OSDs of this set.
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
                        schedulerName:
                          description: 'SchedulerName is the scheduler for the OSD
                            pods. Default: the cluster''s setting.'
                          type: string
                        tuneDeviceClass:
                          description: 'TuneSlowDeviceClass tunes the OSDs for slow
                            disks. Default: false.'
                          type: boolean
                        tuneFastDeviceClass:
                          description: 'TuneFastDeviceClass tunes the OSDs for fast
                            disks such as NVMe. Default: false.'
                          type: boolean
                        volumeClaimTemplates:
                          description: |-
                            VolumeClaimTemplates are the PVCs of each OSD: `data`, and optionally `metadata` and `wal`.
                            They must use volumeMode Block. The crushDeviceClass, crushInitialWeight and
                            crushPrimaryAffinity annotations on `data` set the OSD's CRUSH properties.
                          items:
                            description: VolumeClaimTemplate is a PVC template. Its
                              metadata supplies the name, labels and annotations.
                            properties:
                              metadata:
                                properties:
                                  annotations:
                                    additionalProperties:
                                      type: string
                                    type: object
                                    x-kubernetes-preserve-unknown-fields: true
                                  finalizers:
                                    items:
                                      type: string
                                    type: array
                                  labels:
                                    additionalProperties:
                                      type: string
                                    type: object
                                  name:
                                    type: string
                                  namespace:
                                    type: string
                                type: object
                              spec:
                                description: |-
                                  Spec is the PVC spec. Changes do not apply to existing PVCs, except a larger storage request
                                  if the StorageClass allows expansion.
                                properties:
                                  accessModes:
                                    items:
                                      type: string
                                    type: array
                                    x-kubernetes-list-type: atomic
                                  dataSource:
                                    properties:
                                      apiGroup:
                                        type: string
                                      kind:
                                        type: string
                                      name:
                                        type: string
                                    required:
                                    - kind
                                    - name
                                    type: object
                                    x-kubernetes-map-type: atomic
                                  dataSourceRef:
                                    properties:
                                      apiGroup:
                                        type: string
                                      kind:
                                        type: string
                                      name:
                                        type: string
                                      namespace:
                                        type: string
                                    required:
                                    - kind
                                    - name
                                    type: object
                                  resources:
                                    properties:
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
                                  selector:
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
                                  storageClassName:
                                    type: string
                                  volumeAttributesClassName:
                                    type: string
                                  volumeMode:
                                    type: string
                                  volumeName:
                                    type: string
                                type: object
                            type: object
                          type: array
                      required:
                      - count
                      - name
                      - volumeClaimTemplates
                      type: object
                    nullable: true
                    type: array
                  store:
                    description: Store names the backend store of OSDs. Only bluestore
                      is supported.
                    properties:
                      type:
                        description: Type names the store. OSDs always use bluestore;
                          another value is reported in the SettingsIgnored condition.
                        enum:
                        - bluestore
                        - bluestore-rdr
                        type: string
                      updateStore:
                        description: |-
                          UpdateStore is accepted for compatibility with Rook and has no effect, because upstream
                          Ceph has only one store.
                        pattern: ^$|^yes-really-update-store$
                        type: string
                    type: object
                  useAllDevices:
                    description: 'UseAllDevices uses every empty disk. Default: false
                      on the cluster.'
                    type: boolean
                  useAllNodes:
                    description: UseAllNodes uses every node that OSD placement allows.
                      Together with `nodes`, it creates no further OSD.
                    type: boolean
                  volumeClaimTemplates:
                    description: VolumeClaimTemplates has no effect here. Only the
                      templates in storageClassDeviceSets create OSDs.
                    items:
                      description: VolumeClaimTemplate is a PVC template. Its metadata
                        supplies the name, labels and annotations.
                      properties:
                        metadata:
                          properties:
                            annotations:
                              additionalProperties:
                                type: string
                              type: object
                            finalizers:
                              items:
                                type: string
                              type: array
                            labels:
                              additionalProperties:
                                type: string
                              type: object
                            name:
                              type: string
                            namespace:
                              type: string
                          type: object
                        spec:
                          description: |-
                            Spec is the PVC spec. Changes do not apply to existing PVCs, except a larger storage request
                            if the StorageClass allows expansion.
                          properties:
                            accessModes:
                              items:
                                type: string
                              type: array
                              x-kubernetes-list-type: atomic
                            dataSource:
                              properties:
                                apiGroup:
                                  type: string
                                kind:
                                  type: string
                                name:
                                  type: string
                              required:
                              - kind
                              - name
                              type: object
                              x-kubernetes-map-type: atomic
                            dataSourceRef:
                              properties:
                                apiGroup:
                                  type: string
                                kind:
                                  type: string
                                name:
                                  type: string
                                namespace:
                                  type: string
                              required:
                              - kind
                              - name
                              type: object
                            resources:
                              properties:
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
                            selector:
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
                            storageClassName:
                              type: string
                            volumeAttributesClassName:
                              type: string
                            volumeMode:
                              type: string
                            volumeName:
                              type: string
                          type: object
                      type: object
                    type: array
                type: object
              upgradeOSDRequiresHealthyPGs:
                description: 'UpgradeOSDRequiresHealthyPGs delays the OSD upgrade
                  until all PGs are clean. Default: false.'
                type: boolean
              waitTimeoutForHealthyOSDInMinutes:
                description: |-
                  WaitTimeoutForHealthyOSDInMinutes is how long an update waits for an OSD to become
                  ok-to-stop. The timeout is then reported, and continueUpgradeAfterChecksEvenIfNotHealthy
                  decides whether to proceed. Default: 10.
                format: int64
                type: integer
            type: object
          status:
            default:
              observedGeneration: 0
            description: Status is the observed state of the cluster.
            nullable: true
            properties:
              blockedBy:
                description: |-
                  BlockedBy lists what the cluster is waiting for, one entry per subject, most urgent first.
                  kubectl get shows the first entry. Empty when nothing is blocked.
                items:
                  description: BlockedBy is one thing that the cluster waits for.
                  properties:
                    message:
                      description: Message describes the blocker and how to resolve
                        it.
                      type: string
                    reason:
                      description: Reason is one CamelCase word, for example NotSafeToStop.
                      type: string
                    since:
                      description: Since is when the wait began.
                      format: date-time
                      type: string
                    subject:
                      description: |-
                        Subject is the blocked component or operation, for example mon-c, osd.5, node/worker-2,
                        upgrade or deletion.
                      type: string
                  required:
                  - subject
                  type: object
                type: array
                x-kubernetes-list-map-keys:
                - subject
                x-kubernetes-list-type: map
              ceph:
                description: CephStatus is the health that Ceph reports.
                properties:
                  capacity:
                    description: Capacity is the raw capacity of the cluster.
                    properties:
                      bytesAvailable:
                        description: AvailableBytes is the available capacity in bytes.
                        format: int64
                        type: integer
                      bytesTotal:
                        description: TotalBytes is the sum of all OSDs, in bytes.
                        format: int64
                        type: integer
                      bytesUsed:
                        description: UsedBytes is the used capacity in bytes.
                        format: int64
                        type: integer
                      lastUpdated:
                        description: LastUpdated is when these were read, in RFC 3339.
                        type: string
                    type: object
                  details:
                    additionalProperties:
                      description: CephHealthMessage is one health check.
                      properties:
                        message:
                          description: Message is Ceph's summary of the check.
                          type: string
                        severity:
                          description: Severity is HEALTH_WARN or HEALTH_ERR.
                          type: string
                      required:
                      - message
                      - severity
                      type: object
                    description: Details are the failing health checks, by code.
                    type: object
                  fsid:
                    description: FSID is the identity of the Ceph cluster, a UUID.
                    type: string
                  health:
                    description: Health is HEALTH_OK, HEALTH_WARN, HEALTH_ERR, or
                      HEALTH_UNKNOWN while it cannot be read.
                    type: string
                  lastChanged:
                    description: LastChanged is when the health last changed, in RFC
                      3339.
                    type: string
                  lastChecked:
                    description: LastChecked is when a query last changed this status,
                      in RFC 3339.
                    type: string
                  previousHealth:
                    description: PreviousHealth is the health before the last change.
                    type: string
                  versions:
                    description: Versions are the Ceph versions that run, each with
                      a number of daemons.
                    properties:
                      cephfs-mirror:
                        additionalProperties:
                          type: integer
                        description: CephFSMirror counts cephfs-mirror daemons.
                        type: object
                      mds:
                        additionalProperties:
                          type: integer
                        description: Mds counts metadata servers.
                        type: object
                      mgr:
                        additionalProperties:
                          type: integer
                        description: Mgr counts mgrs.
                        type: object
                      mon:
                        additionalProperties:
                          type: integer
                        description: Mon counts mons.
                        type: object
                      osd:
                        additionalProperties:
                          type: integer
                        description: Osd counts OSDs.
                        type: object
                      overall:
                        additionalProperties:
                          type: integer
                        description: Overall counts all daemons.
                        type: object
                      rbd-mirror:
                        additionalProperties:
                          type: integer
                        description: RbdMirror counts rbd-mirror daemons.
                        type: object
                      rgw:
                        additionalProperties:
                          type: integer
                        description: Rgw counts object gateways.
                        type: object
                    type: object
                type: object
              cephx:
                description: Cephx describes the keys of daemons and clients.
                properties:
                  admin:
                    description: Admin is the key of client.admin.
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
                  cephExporter:
                    description: CephExporter is the key of the exporters.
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
                  crashCollector:
                    description: CrashCollector is the key of the crash collectors.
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
                  csi:
                    description: CSI describes the keys of the CSI drivers.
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
                      priorKeyCount:
                        description: PriorKeyCount is how many older generations are
                          still valid.
                        type: integer
                    type: object
                  mgr:
                    description: Mgr describes the keys of the mgrs.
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
                  mon:
                    description: Mon is the key that mons share.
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
                  osd:
                    description: OSD describes the oldest of the OSDs' keys.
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
                  rbdMirrorPeer:
                    description: RBDMirrorPeer is the key inside bootstrap peer tokens.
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
              components:
                additionalProperties:
                  description: |-
                    ComponentStatus is the result of the latest reconcile of one part of a cluster, such as its mons.
                    Its texts are derived from the entries of status.problems that have its name as their type.
                  properties:
                    also:
                      description: Also describes what else the component is waiting
                        for.
                      type: string
                    hint:
                      description: Hint is what a user can do about it.
                      type: string
                    message:
                      description: Message describes the problem.
                      type: string
                    object:
                      description: Object names what the component waits for, for
                        example osd.5.
                      type: string
                    observedGeneration:
                      description: ObservedGeneration is the metadata.generation that
                        the result is about.
                      format: int64
                      type: integer
                    reason:
                      description: |-
                        Reason is one CamelCase word, for example OSDNotOkToStop. While the component is Ready, it is empty, like object,
                        message, hint and also.
                      type: string
                    since:
                      description: Since is when the state or the reason last changed.
                      format: date-time
                      nullable: true
                      type: string
                    state:
                      description: State is Ready, Waiting or Blocked.
                      type: string
                    updated:
                      description: Updated is when any of these fields last changed.
                        A long time without a change means that there is no progress.
                      format: date-time
                      nullable: true
                      type: string
                  type: object
                description: |-
                  Components holds the latest result of each part of the cluster, such as mon, mgr, provisioning and osd. The
                  conditions Ready, Progressing and Degraded, the phase and blockedBy summarize them.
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
              diskHealth:
                description: DiskHealth is what Ceph knows about the disks of the
                  OSDs.
                properties:
                  failing:
                    description: |-
                      Failing lists the disks that have failed their SMART check, are worn out, or have crashed an OSD with an
                      I/O error. It has at most 200 entries.
                    items:
                      description: FailingDisk is a disk that should be replaced.
                      properties:
                        deviceID:
                          description: DeviceID is the disk's name in `ceph device
                            ls`. It is set if the disk has failed its SMART check
                            or is worn out.
                          type: string
                        ioErrorCrashes:
                          description: IOErrorCrashes counts the crashes from I/O
                            errors whose reports are not archived.
                          type: integer
                        metadataDevice:
                          description: MetadataDevice is true if the disk holds the
                            OSDs' databases or WALs, and not their data.
                          type: boolean
                        model:
                          description: Model is the disk's model.
                          type: string
                        node:
                          description: Node is the host that holds the disk.
                          type: string
                        osds:
                          description: OSDs are the IDs of the OSDs that are affected.
                          items:
                            type: integer
                          type: array
                          x-kubernetes-list-type: atomic
                        path:
                          description: Path is the disk's path on the node, a stable
                            one if possible.
                          type: string
                        serial:
                          description: Serial is the serial number that is printed
                            on the disk.
                          type: string
                        slot:
                          description: Slot is the disk's slot in its enclosure, if
                            the node knows it.
                          type: string
                        smartFailed:
                          description: SMARTFailed is true if the disk itself reports
                            that it is failing.
                          type: boolean
                        wearPercent:
                          description: |-
                            WearPercent is how much of its rated life the disk has used. At 100 or more, the disk is worn out. It is set
                            together with DeviceID.
                          type: integer
                      type: object
                    type: array
                    x-kubernetes-list-type: atomic
                  smartPassed:
                    description: SMARTPassed lists the IDs of the OSDs whose data
                      disk has passed its latest SMART check, in ascending order.
                    items:
                      type: integer
                    type: array
                    x-kubernetes-list-type: atomic
                  wearPercent:
                    additionalProperties:
                      type: integer
                    description: WearPercent is how much of its rated life an OSD's
                      data disk has used, by OSD ID. Only SSDs report it.
                    type: object
                    x-kubernetes-map-type: atomic
                type: object
              lostNodes:
                description: LostNodes lists the nodes that are lost, fenced or blocklisted,
                  by name.
                items:
                  description: LostNode is a node that is lost while it has volumes
                    or daemons of the cluster, or a node that Ceph blocklists.
                  properties:
                    addresses:
                      description: Addresses are the node's IP addresses as Ceph sees
                        them. Unless the state is Lost, they are the blocklisted ones.
                      items:
                        type: string
                      type: array
                    hint:
                      description: Hint is the remedy in one line.
                      type: string
                    message:
                      description: Message describes the reason.
                      type: string
                    name:
                      description: Name is the name of the Node, which may have been
                        deleted.
                      type: string
                    reason:
                      description: Reason is one CamelCase word for what happens next,
                        or what prevents it.
                      type: string
                    remedy:
                      description: Remedy is what a person can do, if anything.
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
                    since:
                      description: Since is when the node entered the state.
                      format: date-time
                      type: string
                    state:
                      description: State is Lost, Fenced or Blocklisted.
                      type: string
                  required:
                  - name
                  - state
                  type: object
                type: array
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
              message:
                description: Message is a human-readable explanation of the phase.
                type: string
              mgrUnresponsiveSince:
                description: MgrUnresponsiveSince is when the active mgr stopped answering
                  the operator. It is absent while the mgr answers.
                format: date-time
                type: string
              mon:
                description: Mon summarizes the state of the mons.
                properties:
                  desired:
                    description: Desired is the number of mons that the spec asks
                      for.
                    type: integer
                  inQuorum:
                    description: InQuorum is the number of mons in quorum.
                    type: integer
                  summary:
                    description: Summary is "in quorum / desired", for display.
                    type: string
                type: object
              network:
                description: Network holds the network settings in use.
                properties:
                  accepted:
                    description: |-
                      Accepted is the last spec.network that the operator put into effect. Daemons keep it while a change is being
                      checked or has been refused.
                    properties:
                      addressRanges:
                        description: AddressRanges are as in spec.network.
                        properties:
                          cluster:
                            description: 'Cluster lists the networks between OSDs
                              (Ceph''s cluster_network). Default: the public ones.'
                            items:
                              description: CIDR is a network in the form 192.168.0.0/16
                                or fd00::/64.
                              pattern: ^[0-9a-fA-F:.]{2,}\/[0-9]{1,3}$
                              type: string
                            type: array
                          public:
                            description: Public lists the networks for clients and
                              daemons (Ceph's public_network).
                            items:
                              description: CIDR is a network in the form 192.168.0.0/16
                                or fd00::/64.
                              pattern: ^[0-9a-fA-F:.]{2,}\/[0-9]{1,3}$
                              type: string
                            type: array
                        type: object
                      connections:
                        description: Connections are as in spec.network.
                        properties:
                          compression:
                            description: Compression compresses network traffic.
                            nullable: true
                            properties:
                              enabled:
                                description: Enabled compresses what OSDs send.
                                type: boolean
                            type: object
                          encryption:
                            description: Encryption encrypts network traffic.
                            nullable: true
                            properties:
                              enabled:
                                description: |-
                                  Enabled encrypts all connections. When off, connections are still
                                  authenticated.
                                type: boolean
                            type: object
                          requireMsgr2:
                            description: |-
                              RequireMsgr2 allows only the msgr2 protocol on port 3300. Kernel clients need Linux 5.11 or
                              newer. Encryption and compression imply it.
                            type: boolean
                        type: object
                      dualStack:
                        description: DualStack is as in spec.network.
                        type: boolean
                      hostNetwork:
                        description: 'HostNetwork is not used: spec.network.hostNetwork
                          is recorded as the provider host.'
                        type: boolean
                      ipFamily:
                        description: IPFamily is IPv4 or IPv6.
                        type: string
                      multiClusterService:
                        description: MultiClusterService is as in spec.network.
                        properties:
                          clusterID:
                            description: ClusterID is the name of this Kubernetes
                              cluster in the cluster set.
                            type: string
                          enabled:
                            description: |-
                              Enabled creates a ServiceExport for each Service and announces the exported address instead
                              of the cluster IP.
                            type: boolean
                        type: object
                      provider:
                        description: Provider is as in spec.network.
                        type: string
                      selectors:
                        additionalProperties:
                          type: string
                        description: Selectors are as in spec.network.
                        type: object
                    type: object
                  exportedAddresses:
                    additionalProperties:
                      type: string
                    description: ExportedAddresses maps the name of each exported
                      Service to its IP address in the cluster set.
                    type: object
                  inherited:
                    description: Inherited means that the settings were not checked,
                      because the cluster already ran with them.
                    type: boolean
                  selectPodIP:
                    description: |-
                      SelectPodIP means that daemons choose their address among all IPs of their pod, because
                      the first may be of the other family.
                    type: boolean
                type: object
              observedGeneration:
                description: ObservedGeneration is the last metadata.generation that
                  was fully reconciled.
                format: int64
                type: integer
              osd:
                description: OSD summarizes the state of the OSDs.
                properties:
                  in:
                    description: In is the number of OSDs that hold or may get data.
                    type: integer
                  summary:
                    description: Summary is "up / in / total", for display.
                    type: string
                  total:
                    description: Total is the number of OSDs that exist in Ceph.
                    type: integer
                  up:
                    description: Up is the number of OSDs that run.
                    type: integer
                type: object
              phase:
                description: |-
                  Phase is the type of the condition that describes the cluster best:
                  Progressing, Ready, Failure, Connecting, Connected, Deleting, ...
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
              seenUnset:
                description: |-
                  SeenUnset records which destructive settings the operator has observed unset. Only those take effect when they
                  are set, so a value inherited from Rook does not.
                properties:
                  migration:
                    description: Migration is true once spec.storage.migration.confirmation
                      was observed empty.
                    type: boolean
                  removeOSDsIfOutAndSafeToRemove:
                    description: RemoveOSDsIfOutAndSafeToRemove is true once the spec
                      field of that name was observed false.
                    type: boolean
                type: object
              state:
                description: 'State summarizes the state: Creating, Created, Updating,
                  Connecting, Connected or Error.'
                type: string
              storage:
                description: CephStorage is the status of OSDs and their disks.
                properties:
                  deprecatedOSDs:
                    additionalProperties:
                      items:
                        type: integer
                      type: array
                    description: DeprecatedOSDs maps a reason to the IDs of the OSDs
                      that should be recreated for it.
                    type: object
                  deviceClasses:
                    description: DeviceClasses are the device classes that OSDs have.
                    items:
                      description: DeviceClasses is one device class.
                      properties:
                        name:
                          description: Name of the class, for example hdd.
                          type: string
                      type: object
                    type: array
                  osd:
                    description: OSD is the status of the OSD backend stores.
                    properties:
                      migrationStatus:
                        description: MigrationStatus is the progress of an OSD migration.
                        properties:
                          pending:
                            description: Pending is the number of OSDs still to be
                              recreated.
                            type: integer
                        type: object
                      storeType:
                        additionalProperties:
                          type: integer
                        description: StoreType counts OSDs by store.
                        type: object
                    type: object
                  replacements:
                    description: |-
                      Replacements lists the OSD replacements, removals and migrations in progress. An entry is
                      removed when its OSD is back in service or gone.
                    items:
                      description: OSDReplacement is an OSD that is being replaced,
                        removed or migrated.
                      properties:
                        disk:
                          description: Disk is the disk to pull.
                          properties:
                            model:
                              description: Model is the disk's model.
                              type: string
                            path:
                              description: Path is the disk's path on the node, a
                                stable one if possible.
                              type: string
                            serial:
                              description: Serial is the serial number that is printed
                                on the disk.
                              type: string
                            slot:
                              description: Slot is the disk's slot in its enclosure,
                                if the node knows it.
                              type: string
                          type: object
                        forecast:
                          description: Forecast is the expected effect of a removal.
                            It is published before any data moves.
                          properties:
                            bytesToMove:
                              description: BytesToMove is the amount of data on the
                                OSD.
                              format: int64
                              type: integer
                            usedPercentAfter:
                              description: |-
                                UsedPercentAfter is the average usage of the OSDs that take the data, after this removal and
                                all others in progress. If it differs by device class or failure domain, it is the highest.
                              type: integer
                          required:
                          - bytesToMove
                          - usedPercentAfter
                          type: object
                        id:
                          description: ID is the ID of the OSD.
                          type: integer
                        node:
                          description: Node is the host that holds the disk.
                          type: string
                        operation:
                          description: Operation is Remove or Migrate. It is empty
                            for a disk replacement.
                          type: string
                        phase:
                          description: Phase is the step that the replacement is in.
                          type: string
                        progress:
                          description: Progress is how much of the draining is done,
                            for example "42% (118 of 281 PGs)".
                          type: string
                        reason:
                          description: Reason is WaitingFor as one CamelCase word,
                            such as Draining or PGsNotClean.
                          type: string
                        remedy:
                          description: Remedy is what a person can do about that,
                            if anything.
                          items:
                            description: Step is one step of a remedy. It has only
                              the operator's own words, and valid names.
                            properties:
                              command:
                                description: Command is a whole command, with its
                                  namespace and its arguments.
                                type: string
                              guide:
                                description: Guide is the URL of a page that explains
                                  the step.
                                type: string
                              text:
                                description: Text says what to do, or when to run
                                  the command.
                                type: string
                            type: object
                          type: array
                        since:
                          description: Since is when this phase began.
                          format: date-time
                          type: string
                        waitingFor:
                          description: WaitingFor specifies what must happen before
                            the next phase, and who does it.
                          type: string
                      required:
                      - id
                      type: object
                    type: array
                    x-kubernetes-list-map-keys:
                    - id
                    x-kubernetes-list-type: map
                type: object
              version:
                description: CephVersion is the Ceph release that is deployed.
                properties:
                  image:
                    description: Image is the container image.
                    type: string
                  version:
                    description: Version is the Ceph version in the image, for example
                      20.2.4-0.
                    type: string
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
