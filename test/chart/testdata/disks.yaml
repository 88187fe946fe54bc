cephClusterSpec:
  storage: {useAllDevices: true}
