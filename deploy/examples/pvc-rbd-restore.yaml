# A new volume with the content of snapshot-rbd.yaml, in the same namespace.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: rbd-pvc-restore
spec:
  storageClassName: rook-ceph-block
  dataSource:
    apiGroup: snapshot.storage.k8s.io
    kind: VolumeSnapshot
    name: rbd-pvc-snapshot
  accessModes: [ReadWriteOnce]
  resources:
    requests:
      storage: 1Gi   # at least the size of the source
