# A copy of the volume of pvc-rbd.yaml, in the same namespace.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: rbd-pvc-clone
spec:
  storageClassName: rook-ceph-block
  dataSource:
    kind: PersistentVolumeClaim
    name: rbd-pvc
  accessModes: [ReadWriteOnce]
  resources:
    requests:
      storage: 1Gi   # at least the size of the source
