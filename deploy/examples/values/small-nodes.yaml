# Values of the chart rook-ceph-cluster, for three small nodes that also run applications. With one disk each and block
# storage, Castellan requests less than half a core and 4 GiB of each. See docs/concepts/planning.md#small-nodes.
#
# Pass this file before your own, which selects the disks.
cephClusterSpec:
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
  cephConfig:
    mon:
      # A mon does not follow its limit, and would aim at 2 GiB. Keep this at half of the limit.
      mon_memory_target: "536870912"
  healthCheck:
    # Volumes get aes keys, because the newer type needs Linux 7.0. See docs/operations/key-rotation.md.
    muteHealthWarning:
      AUTH_INSECURE_CLIENT_KEY_TYPE: {policy: mute}
      AUTH_INSECURE_KEYS_ALLOWED: {policy: mute}
      AUTH_INSECURE_KEYS_CREATABLE: {policy: mute}
# WARNING: an existing cluster loses its filesystem and object store, unless your own file lists them.
cephFileSystems: []
cephObjectStores: []
