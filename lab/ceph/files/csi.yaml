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
---
# Kubernetes distributions usually provide the snapshot controller.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: snapshot-controller
  namespace: kube-system
spec:
  strategy:
    type: Recreate
  selector:
    matchLabels:
      app: snapshot-controller
  template:
    metadata:
      labels:
        app: snapshot-controller
    spec:
      serviceAccountName: snapshot-controller
      containers:
        - name: snapshot-controller
          image: localhost/snapshot-controller:lab
