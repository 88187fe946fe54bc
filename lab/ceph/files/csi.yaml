# Defaults that let the example Drivers run unchanged in a lab.
apiVersion: csi.ceph.io/v1
kind: OperatorConfig
metadata:
  name: ceph-csi-operator-config
  namespace: rook-ceph
spec:
  driverSpecDefaults:
    imageSet:
      name: standin
    controllerPlugin:
      replicas: 1
    # A replacement pod would otherwise wait 137 s for the lease.
    leaderElection: {leaseDuration: 40, renewDeadline: 30, retryPeriod: 5}
