# What the workflow for the upstream images adds to the values of single-node.yaml, to verify all three types of storage.
cephClusterSpec:
  # Ceph's default pools of a filesystem and a store are too many for one OSD.
  cephConfig: {global: {mon_max_pg_per_osd: "600"}}
cephBlockPoolsVolumeSnapshotClass: {enabled: true}
cephFileSystemVolumeSnapshotClass: {enabled: true}
cephFileSystems:
  - name: ceph-filesystem
    spec:
      metadataPool: &pool {replicated: {size: 1, requireSafeReplicaSize: false}}
      dataPools: [{name: data0, replicated: {size: 1, requireSafeReplicaSize: false}}]
      metadataServer: {activeCount: 1}
    storageClass:
      enabled: true
      name: ceph-filesystem
      parameters:
        csi.storage.k8s.io/provisioner-secret-name: rook-csi-cephfs-provisioner
        csi.storage.k8s.io/provisioner-secret-namespace: rook-ceph
        csi.storage.k8s.io/controller-expand-secret-name: rook-csi-cephfs-provisioner
        csi.storage.k8s.io/controller-expand-secret-namespace: rook-ceph
        csi.storage.k8s.io/controller-publish-secret-name: rook-csi-cephfs-provisioner
        csi.storage.k8s.io/controller-publish-secret-namespace: rook-ceph
        csi.storage.k8s.io/node-stage-secret-name: rook-csi-cephfs-node
        csi.storage.k8s.io/node-stage-secret-namespace: rook-ceph
cephObjectStores:
  - name: ceph-objectstore
    spec: {metadataPool: *pool, dataPool: *pool, gateway: {port: 80, instances: 1}}
    storageClass: {enabled: true, name: ceph-bucket}
