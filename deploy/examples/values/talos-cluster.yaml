# Values of the chart rook-ceph-cluster for Talos Linux.
cephClusterSpec:
  # This must be below /var. The root file system is read-only.
  dataDirHostPath: /var/lib/rook
  storage:
    # Select your disks, so that Ceph takes none that is meant for a Talos user volume.
    useAllDevices: false
    deviceFilter: ^sd[b-d]$
