# The values of TestRecipes, after small-nodes.yaml. They are merged into copies of the chart's lists of pools, filesystems and stores.
cephImage: {repository: localhost/ceph, tag: lab}
toolbox: {enabled: true, image: localhost/castellan:dev}
cephClusterSpec:
  # Clients outside Kubernetes need the host network.
  network: {provider: host}
  storage:
    useAllDevices: false
    deviceFilter: ^loop
    config: {deviceClass: ssd}
# The resources are those that docs/concepts/planning.md recommends for small nodes.
cephFileSystems:
  - name: ceph-filesystem
    spec:
      metadataServer:
        resources: {requests: {cpu: 50m, memory: 512Mi}, limits: {memory: 1Gi}}
cephObjectStores:
  - name: ceph-objectstore
    spec:
      gateway:
        resources: {requests: {cpu: 50m, memory: 256Mi}, limits: {memory: 1Gi}}
