# Values of the chart rook-ceph-cluster, for one node with one disk. There is ONE COPY of the data.
# Replace NODE and DISK, as docs/getting-started/single-node.md does. The resources are those of small-nodes.yaml.
cephClusterSpec:
  storage:
    useAllNodes: false
    useAllDevices: false
    nodes:
      - {name: NODE, devices: [{name: DISK}]}
  mon: {count: 1}
  mgr: {count: 1}
  cephConfig:
    global:
      osd_pool_default_size: "1"
      mon_warn_on_pool_no_redundancy: "false"
    mon:
      # A mon does not follow its limit, and would aim at 2 GiB. Keep this at half of the limit.
      mon_memory_target: "536870912"
  healthCheck:
    # Volumes get aes keys, because the newer type needs Linux 7.0. See docs/operations/key-rotation.md.
    muteHealthWarning:
      AUTH_INSECURE_CLIENT_KEY_TYPE: {policy: mute}
      AUTH_INSECURE_KEYS_ALLOWED: {policy: mute}
      AUTH_INSECURE_KEYS_CREATABLE: {policy: mute}
  resources:
    # An OSD's memory target is 80% of its limit, or its request if that is lower. Ceph advises against a target below 2 GiB.
    osd: {requests: {cpu: 100m, memory: 2304Mi}, limits: {memory: 2560Mi}}
    mon: {requests: {cpu: 50m, memory: 512Mi}, limits: {memory: 1Gi}}
    mgr: {requests: {cpu: 50m, memory: 512Mi}, limits: {memory: 1Gi}}
    mgr-sidecar: {requests: {cpu: 5m, memory: 16Mi}}
    logcollector: {requests: {cpu: 5m, memory: 16Mi}}
    crashcollector: {requests: {cpu: 5m, memory: 16Mi}}
    exporter: {requests: {cpu: 10m, memory: 32Mi}}
    prepareosd: {requests: {cpu: 10m}}
    cmd-reporter: {requests: {cpu: 10m}}
    cleanup: {requests: {cpu: 10m}}
cephBlockPools:
  # Ceph's own pool. It is listed so that it gets three copies together with the other.
  - name: builtin-mgr
    spec:
      name: .mgr
      replicated: {size: 1, requireSafeReplicaSize: false}
    storageClass: {enabled: false}
  - name: ceph-blockpool
    spec:
      replicated: {size: 1, requireSafeReplicaSize: false}
    storageClass:
      enabled: true
      name: ceph-block
      isDefault: true
      useRookDefaults: true
      parameters:
        imageFeatures: layering,exclusive-lock
        csi.storage.k8s.io/fstype: ext4
        csi.storage.k8s.io/provisioner-secret-name: rook-csi-rbd-provisioner
        csi.storage.k8s.io/provisioner-secret-namespace: rook-ceph
        csi.storage.k8s.io/controller-expand-secret-name: rook-csi-rbd-provisioner
        csi.storage.k8s.io/controller-expand-secret-namespace: rook-ceph
        csi.storage.k8s.io/controller-publish-secret-name: rook-csi-rbd-provisioner
        csi.storage.k8s.io/controller-publish-secret-namespace: rook-ceph
        csi.storage.k8s.io/node-stage-secret-name: rook-csi-rbd-node
        csi.storage.k8s.io/node-stage-secret-namespace: rook-ceph
cephFileSystems: []
cephObjectStores: []
