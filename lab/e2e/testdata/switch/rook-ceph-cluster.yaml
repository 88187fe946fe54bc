# The smallest cluster that can be drained node by node. It has the default crash collectors, because the test can measure them.
cephClusterSpec:
  mgr: {count: 1, modules: []}
  dashboard: {enabled: false}
  logCollector: {enabled: false} # Rook's needs /etc/logrotate.d/ceph, which the lab's Ceph image lacks
  resources: null
  storage:
    useAllNodes: false
    useAllDevices: false
    nodes:
      - {name: node1, devices: &disk [{name: "/dev/disk/by-path/pci-0000:00:17.0-ata-1"}]}
      - {name: node2, devices: *disk}
      - {name: node3, devices: *disk}
toolbox: {enabled: true}
# The default pool and its class ceph-block stay.
cephFileSystems:
  - name: ceph-filesystem
    spec:
      metadataPool: {replicated: {size: 3}}
      dataPools: [{name: data0, replicated: {size: 3}}]
      metadataServer: {activeCount: 1, activeStandby: false}
    storageClass:
      enabled: true
      name: ceph-filesystem
      pool: data0
      parameters:
        csi.storage.k8s.io/provisioner-secret-name: rook-csi-cephfs-provisioner
        csi.storage.k8s.io/provisioner-secret-namespace: rook-ceph
        csi.storage.k8s.io/controller-expand-secret-name: rook-csi-cephfs-provisioner
        csi.storage.k8s.io/controller-expand-secret-namespace: rook-ceph
        csi.storage.k8s.io/controller-publish-secret-name: rook-csi-cephfs-provisioner
        csi.storage.k8s.io/controller-publish-secret-namespace: rook-ceph
        csi.storage.k8s.io/node-stage-secret-name: rook-csi-cephfs-node
        csi.storage.k8s.io/node-stage-secret-namespace: rook-ceph
cephObjectStores: []
