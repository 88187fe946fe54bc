# Values of the chart rook-ceph-cluster for k3s and RKE2.
cephClusterSpec:
  storage:
    # Select your disks. A new volume of another driver, such as Longhorn, can look like a blank disk.
    useAllDevices: false
    devicePathFilter: ^/dev/disk/by-id/ata-YOUR_MODEL_
