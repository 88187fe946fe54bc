# A new volume with the content of snapshot-cephfs.yaml, in the same namespace.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: cephfs-pvc-restore
spec:
  storageClassName: rook-cephfs
  dataSource:
    apiGroup: snapshot.storage.k8s.io
    kind: VolumeSnapshot
    name: cephfs-pvc-snapshot
  accessModes: [ReadWriteMany]
  resources:
    requests:
      storage: 1Gi   # at least the size of the source
