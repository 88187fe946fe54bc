# The daemons that fetch changes of mirrored images from other clusters. Which
# pools are mirrored, and to which peers, is set on the pools (pool-mirrored.yaml).
# A cluster that fails back needs them on both sides.
apiVersion: ceph.rook.io/v1
kind: CephRBDMirror
metadata:
  name: my-rbd-mirror
  namespace: rook-ceph
spec:
  # One keeps up with most clusters. More share the images among them.
  count: 1
  resources:
    requests:
      cpu: 100m
      memory: 512Mi
    limits:
      memory: 1Gi
