# Values for a Ceph cluster that runs elsewhere. See https://github.com/castellan-storage/castellan/blob/main/docs/guides/external-cluster.md.
cephClusterSpec:
  external:
    enable: true
  # These defaults of values.yaml are for a cluster that runs here.
  mon: null
  mgr: null
  storage: null
  dashboard: null
  security: null
  healthCheck: null
# The StorageClasses come with the import.
cephBlockPools: []
cephFileSystems: []
cephObjectStores: []
