# Further values of the chart rook-ceph-cluster, where the snapshot controller is installed.
cephBlockPoolsVolumeSnapshotClass:
  enabled: true
cephFileSystemVolumeSnapshotClass:
  enabled: true
