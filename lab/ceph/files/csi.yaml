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
