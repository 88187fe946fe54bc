# A cluster on the disks of its nodes, for production.
#
# It needs at least three nodes with the label role=storage. Each has some HDDs
# and one NVMe that keeps the databases of their OSDs. Node labels define the
# topology: topology.kubernetes.io/zone, topology.rook.io/rack and so on; set them
# before the OSDs are created, because they become the CRUSH map.
apiVersion: ceph.rook.io/v1
kind: CephCluster
metadata:
  name: rook-ceph
  namespace: rook-ceph
  annotations:   # neither Flux nor Argo CD may prune it
    kustomize.toolkit.fluxcd.io/prune: disabled
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
spec:
  cephVersion:
    # An exact version, so that an upgrade happens when you want it. Change this
    # line to upgrade: mons, mgrs, OSDs and then the rest follow automatically.
    image: quay.io/ceph/ceph:v20.2.5
  dataDirHostPath: /var/lib/rook

  # With three mons one may fail, with five two may.
  mon:
    count: 3
    allowMultiplePerNode: false
  mgr:
    count: 2
    modules:
      - name: pg_autoscaler
        enabled: true

  network:
    connections:
      # Only port 3300 and the msgr2 protocol. Kernel clients
      # need Linux 5.11 for it.
      requireMsgr2: true
      encryption:
        enabled: false

  # docs:start dashboard
  dashboard:
    enabled: true
    ssl: true
  # docs:end dashboard
  # docs:start monitoring
  monitoring:
    # Needs the Prometheus operator.
    enabled: true
    interval: 30s
  # docs:end monitoring
  crashCollector:
    daysToRetain: 30
  logCollector:
    enabled: true
    periodicity: daily
    maxLogSize: 500M

  # docs:start disruption
  # One node can be drained at a time; its OSDs are not marked out for half an hour.
  disruptionManagement:
    managePodBudgets: true
    osdMaintenanceTimeout: 30 # minutes
  # docs:end disruption

  # docs:start fencing
  # A node that both Kubernetes and Ceph have lost for this long is blocklisted in
  # Ceph, and its volumes move. Set enableNodeFencing in the chart rook-ceph, or
  # apply deploy/node-fencing.yaml. See docs/operations/lost-node.md.
  nodeFencing:
    timeout: 2m
  # docs:end fencing

  healthCheck:
    # CSI gets aes keys by default, because aes256k keys need Linux 7.0. Ceph
    # warns about them; docs/operations/key-rotation.md explains how to switch.
    muteHealthWarning:
      AUTH_INSECURE_CLIENT_KEY_TYPE: {policy: mute}
      AUTH_INSECURE_KEYS_ALLOWED: {policy: mute}
      AUTH_INSECURE_KEYS_CREATABLE: {policy: mute}
    daemonHealth:
      mon:
        interval: 45s
        # A mon that is out of quorum for this long is replaced on another node.
        timeout: 600s
      osd:
        interval: 60s
      status:
        interval: 60s

  placement:
    all:
      nodeAffinity:
        requiredDuringSchedulingIgnoredDuringExecution:
          nodeSelectorTerms:
            - matchExpressions:
                - key: role
                  operator: In
                  values: [storage]
      tolerations:
        - key: storage
          operator: Exists
  priorityClassNames:
    mon: system-node-critical
    osd: system-node-critical
    mgr: system-cluster-critical
  resources:
    mon:
      requests: {cpu: 500m, memory: 1Gi}
      limits: {memory: 2Gi}
    mgr:
      requests: {cpu: 500m, memory: 1Gi}
      limits: {memory: 1Gi}
    # Ceph keeps an OSD's caches below its memory limit.
    osd:
      requests: {cpu: "1", memory: 4Gi}
      limits: {memory: 4Gi}
    # Overrides `osd` for OSDs of this device class.
    osd-nvme:
      requests: {cpu: "2", memory: 8Gi}
      limits: {memory: 8Gi}

  # docs:start storage
  storage:
    useAllNodes: false
    useAllDevices: false
    # A blank disk in the slot of a dead OSD replaces that OSD's disk, without a
    # command. See docs/operations/osd-replacement.md.
    replaceSwappedDisks: true
    config:
      # Every data disk of a node puts its database on the node's NVMe.
      databaseSizeMB: "65536"
    nodes:
      # The value of the label kubernetes.io/hostname.
      - name: storage-1
        config:
          metadataDevice: /dev/disk/by-id/nvme-Example_A1
        devices:
          # Paths by id stay the same when the node reboots, names like sdb
          # may not. After a swap, the status says which line to change.
          - name: /dev/disk/by-id/wwn-0x5000c500a1b2c301
          - name: /dev/disk/by-id/wwn-0x5000c500a1b2c302
            config:
              deviceClass: archive
      - name: storage-2
        config:
          metadataDevice: /dev/disk/by-id/nvme-Example_A2
        # Or by place in the chassis, which does not change with the disk.
        devicePathFilter: ^/dev/disk/by-path/pci-0000:3b:00\.0-sas-phy[0-9]+-lun-0$
      - name: storage-3
        config:
          metadataDevice: /dev/disk/by-id/nvme-Example_A3
        # Or by kernel name, where disks are few and always found in one order.
        deviceFilter: ^sd[b-e]$
  # docs:end storage
    nearFullRatio: 0.85
    backfillFullRatio: 0.90
    fullRatio: 0.95

  # Settings of Ceph itself, kept in the mons.
  # docs:start config
  cephConfig:
    global:
      osd_pool_default_size: "3"
      mon_warn_on_pool_no_redundancy: "true"
    osd:
      osd_max_scrubs: "1"
  # docs:end config

  cleanupPolicy:
    # Leave empty. To remove the cluster with all its data, write
    # yes-really-destroy-data here and then delete the object.
    confirmation: ""
    sanitizeDisks:
      method: quick
      dataSource: zero
      iteration: 1
