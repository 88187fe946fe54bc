# The inputs of TestEveryEditHasAnEffect. A pattern matches the end of a name such as
# CephCluster.mgr.modules.0.name, and * stands for any text.

# The fields whose edit need not change anything at once, by reason.
exceptions:
  It is read when the resource is deleted:
    - cleanupPolicy.allowUninstallWithVolumes
    - cleanupPolicy.sanitizeDisks.*
    - preserve*OnDelete
  It matters once the pool has a peer, as the tests of package poolmapping show:
    - peerClientProfile
  It permits something that has not been asked for or found:
    - allowUnsupported
    - allowOsdCrushWeightUpdate
    - allowUsersInNamespaces.0
    - allowCapabilitiesInNamespaces.0
    - externalMonIDs.0
    - requireSafeReplicaSize
    - wipeDevicesFromOtherClusters
    - "*FromSecret.*.optional"
  It governs the next rollout, drain, failure or key rotation:
    - continueUpgradeAfterChecksEvenIfNotHealthy
    - skipUpgradeChecks
    - upgradeOSDRequiresHealthyPGs
    - waitTimeoutForHealthyOSDInMinutes
    - osdMaxUpdatesInParallel
    - osdMaintenanceTimeout
    - daemonHealth.mon.timeout
    - removeOSDsIfOutAndSafeToRemove
    - replaceSwappedDisks
    - keepPriorKeyCountMax
    - rbdMirrorPeer.keyType
    - CephCluster.security.keyRotation.*
  It says how often the operator looks:
    - daemonHealth.*.interval
    - daemonHealth.*.disabled
    - mirror.interval
    - mirror.disabled
  It chooses the node of a daemon that then stays with its data:
    - placement.mon.pod*Affinity
    - placement.mon.topologySpreadConstraints
    - placement.osd.pod*Affinity
    - placement.osd.topologySpreadConstraints
    - preparePlacement.*
    - scheduleAlways
  It has a meaning only while an OSD or its PVC is created:
    - initialWeight
    - volumeClaimTemplates.0.metadata.name*
    - volumeClaimTemplates.0.metadata.finalizers.0
    - volumeClaimTemplates.0.spec.dataSource*
    - volumeClaimTemplates.0.spec.resources.limits
    - volumeClaimTemplates.0.spec.volumeName

# The keys that are tried in a map. The longest pattern wins.
keys:
  "*": [example]
  CephCluster.annotations: [mon, mgr, osd]
  CephCluster.labels: [mon, mgr, osd]
  CephCluster.placement: [mon, mgr, osd]
  CephCluster.priorityClassNames: [mon, mgr, osd]
  CephCluster.resources: [mon, mgr, osd]
  "*Probe": [mon, mgr, osd]
  cephConfig: [global]
  cephConfig.global: [osd_max_scrubs]
  cephConfigFromSecret: [global]
  cephConfigFromSecret.global: [osd_max_backfills]
  config: [deviceClass]
  storage.config: [crushRoot, databaseSizeMB, deviceClass, encryptedDevice, initialWeight, metadataDevice, osdsPerDevice, primaryAffinity, storeType, walSizeMB]
  connectionDetails: [VAULT_ADDR]
  muteHealthWarning: [OSD_DOWN]
  parameters: [pg_num_min]
  rgwCommandFlags: [rgw_thread_pool_size]
  rgwConfig: [rgw_thread_pool_size]
  rgwConfigFromSecret: [rgw_max_listing_results]
  selectors: [public]

# New values, where the field's type does not give a useful one. The longest pattern wins.
# An object or list is one edit: a type of Kubernetes that is handed on, or fields that are valid only together.
# Once that edit has been applied, each leaf that the value has here is edited too.
values:
  hybridStorage: {primaryDeviceClass: ssd, secondaryDeviceClass: hdd}
  metadataPool.erasureCoded: &chunks {dataChunks: 2, codingChunks: 1}
  dataPools.0.erasureCoded: *chunks
  floatingMon: {name: c, configmapName: other}
  stretchCluster: {zones: [{name: a}, {name: b}, {name: c, arbiter: true}]}
  externalMgrEndpoints: [{ip: 127.0.0.1}]
  volumeClaimTemplate: &claim
    metadata: {labels: {example: first}, annotations: {example: first}}
    spec: {storageClassName: first, volumeAttributesClassName: first, accessModes: [ReadWriteOnce], resources: {requests: {storage: 10Gi}}}
  storage.volumeClaimTemplates: [*claim]
  nodes.0.volumeClaimTemplates: [*claim]
  nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [n2, n3, n4, n5]}]}]}}
  pod*Affinity: {preferredDuringSchedulingIgnoredDuringExecution: [{weight: 1, podAffinityTerm: {topologyKey: example}}]}
  tolerations: [{key: example, operator: Exists}]
  topologySpreadConstraints: [{maxSkew: 1, topologyKey: example, whenUnsatisfiable: ScheduleAnyway}]
  probe: {timeoutSeconds: 77}
  requests: {cpu: "1"}
  limits: {cpu: "2"}
  claims: [{name: other}]
  spec.resources.*: {storage: 20Gi}
  spec.selector: {matchLabels: {example: other}}
  spec.dataSource*: {kind: PersistentVolumeClaim, name: other}
  volumeSource: {secret: {secretName: other}}
  "*ort": 7777
  ip: 127.0.0.1
  interval: 7m
  timeout: 7m
  startTime: "2026-01-01T10:00:00"
  path: /other
  directories.0: /other
  duration: 7d
  schedule: "@daily"
  url: http://other
  VAULT_ADDR: http://other
  prometheusEndpoint: http://other
  image: quay.io/ceph/ceph:v20.2.5
  imagePullPolicy: Always
  dataDirHostPath: /other
  cleanupPolicy.confirmation: yes-really-destroy-data
  migration.confirmation: yes-really-migrate-osds
  updateStore: yes-really-update-store
  addressRanges.*: 192.0.2.0/24
  network.provider: host
  periodicity: weekly
  maxLogSize: 7G
  maxSize: 7G
  stripeUnit: 16Ki
  failureDomain: osd
  fullRatio: 0.97
  backfillFullRatio: 0.92
  modules.0.name: insights
  daemon.keyType: aes
  balancerMode: crush-compat
  policy: mute
  deviceFilter: ^sd[bc]
  devicePathFilter: ^/dev/sd[bc]
  devices.0.name: sdc
  fullpath: /dev/sdc
  nodes.0.name: n4
  "*SizeMB": "2048"
  encryptedDevice: "true"
  initialWeight: "1"
  metadataDevice: sdc
  osdsPerDevice: "2"
  primaryAffinity: "0.5"
  storeType: bluestore-rdr
  osd_max_scrubs: "7"
  pg_num_min: "1"
  rgw_thread_pool_size: "77"
  implicitTenants: swift
  s3.enabled: false
  dashboardEnabled: false
  compressionMode: force
  dashboard.ssl: false
  dashboard.sslCertificateRef: tls

# The values for the second edit of a leaf, where its type does not give a useful one. The longest pattern wins.
again:
  storage: 50Gi
  cpu: 1500m
  accessModes.0: ReadWriteOncePod
  matchExpressions.0.operator: NotIn
  matchExpressions.0.values.0: n1
  tolerations.0.operator: Equal
  whenUnsatisfiable: DoNotSchedule
  ip: 127.0.0.2
  directories.0: /another
  addressRanges.*: 198.51.100.0/24
  VAULT_ADDR: http://another
  "*SizeMB": "4096"
  encryptedDevice: "false"
  metadataDevice: sdd
  osdsPerDevice: "3"
  primaryAffinity: "0.25"
  osd_max_scrubs: "8"
  pg_num_min: "2"
  rgw_thread_pool_size: "78"

# The fields that get their first values at once, before the second edits. Each would otherwise cost a rollout.
together: [annotations.*, labels.*, placement.*, priorityClassNames.*, probe, resources.*]

# Other running states than edits-cluster.yaml, for the fields that matter only there. spec is a merge
# patch. With fresh, the resource is created with it. The first variant that matches wins.
variants:
  - kind: CephCluster
    fields: [storage.devices.*, onlyApplyOSDPlacement]
    fresh: true
    spec: {storage: {devices: [{name: sdb}]}, placement: {all: {tolerations: [{key: first, operator: Exists}]}}}
  - kind: CephCluster
    fields: [nodes.0.devices.*]
    spec: {storage: {nodes: [{name: n1, devices: [{name: sdb}]}, {name: n2}, {name: n3}]}}
  - kind: CephCluster
    fields: [useAllDevices, devicePathFilter]
    spec: {storage: {deviceFilter: null}}
  - kind: CephCluster
    fields: [allowDeviceClassUpdate, migration.confirmation]
    spec: {storage: {config: {deviceClass: other, encryptedDevice: "true"}}}
  - kind: CephCluster
    fields: [storageClassDeviceSets.*, security.k*]
    spec:
      storage:
        storageClassDeviceSets:
          - name: set
            count: 1
            encrypted: true
            portable: true
            volumeClaimTemplates:
              - metadata: {name: data}
                spec: {volumeMode: Block, accessModes: [ReadWriteOnce], resources: {requests: {storage: 10Gi}}}
  - kind: CephCluster
    fields: [dashboard.sslCertificateRef]
    spec: {dashboard: {ssl: true}}
  - kind: CephCluster
    fields: [mon.zones.*, mon.failureDomainLabel]
    spec: {mon: {zones: [{name: a}, {name: b}, {name: c}]}}
  - kind: CephCluster
    fields: [cephx.*.keyGeneration]
    spec:
      security:
        cephx: {csi: &rotating {keyRotationPolicy: KeyGeneration, keyGeneration: 1}, daemon: *rotating, rbdMirrorPeer: *rotating}
  - kind: CephCluster
    fields: [cephx.*.keyRotationPolicy]
    spec:
      security:
        cephx: {csi: &due {keyRotationPolicy: Disabled, keyGeneration: 2}, daemon: *due, rbdMirrorPeer: *due}

  - kind: CephBlockPool
    fields: [erasureCoded.*]
    fresh: true
    spec: &coded {replicated: null, erasureCoded: {dataChunks: 2, codingChunks: 1, crushNumFailureDomains: 3, crushOSDsPerFailureDomain: 1}}
  - kind: CephBlockPool
    fields: &placing [enableCrushUpdates]
    spec: &moved {failureDomain: osd}
  - kind: CephBlockPool
    fields: [mirroring.*, statusCheck.*]
    spec: {mirroring: {enabled: true, mode: image, snapshotSchedules: [{interval: 1h}]}}

  - kind: CephFilesystem
    fields: *placing
    spec: {metadataPool: *moved, dataPools: [{<<: *moved, name: data, replicated: {size: 2}}]}
  - kind: CephFilesystem
    fields: [CephFilesystem.mirroring.*, CephFilesystem.statusCheck.*, cacheMemoryRequestFactor]
    spec:
      metadataServer: {resources: {limits: null, requests: {memory: 4Gi}}}
      mirroring: {enabled: true, snapshotSchedules: [{path: /, interval: 1h}], snapshotRetention: [{path: /, duration: 24h}]}

  - kind: CephObjectStore
    fields: [dataPool.erasureCoded.*]
    fresh: true
    spec: {dataPool: *coded}
  - kind: CephObjectStore
    fields: *placing
    spec: {metadataPool: *moved, dataPool: *moved}
  - kind: CephObjectStore
    fields: [sharedPools.*]
    fresh: true
    spec:
      metadataPool: null
      dataPool: null
      sharedPools:
        metadataPoolName: pool
        dataPoolName: pool
        poolPlacements: [{name: fast, metadataPoolName: pool, dataPoolName: pool, storageClasses: [{name: COLD, dataPoolName: pool}]}]
  - kind: CephObjectStore
    fields: [auth.*, security.*, hosting.*, additionalVolumeMounts.*, sslCertificateRef, securePort]
    spec:
      auth: {keystone: {url: "http://keystone", serviceUserSecretName: first, acceptedRoles: [member]}}
      hosting: {advertiseEndpoint: {dnsName: s3.example, port: 80, useTls: false}}
      gateway:
        securePort: 443
        sslCertificateRef: tls
        additionalVolumeMounts: [{subPath: first, volumeSource: {secret: {secretName: first}}}]
      security:
        kms: &vault {tokenSecretName: first, connectionDetails: {KMS_PROVIDER: vault, VAULT_ADDR: "http://vault", VAULT_SECRET_ENGINE: transit}}
        s3: *vault
