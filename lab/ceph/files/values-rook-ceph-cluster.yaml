# Removes the defaults that are too heavy for one machine. cluster.yaml and settings.yaml are
# merged over these values.
cephClusterSpec:
  dashboard: null
  disruptionManagement: null
  logCollector: null
  resources: null
toolbox:
  enabled: true
  image: localhost/castellan:dev
  resources: null
cephBlockPools: []
cephFileSystems: []
cephObjectStores: []
