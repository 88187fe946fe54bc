# A copy of the volume of pvc-cephfs.yaml, in the same namespace.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: cephfs-pvc-clone
spec:
  storageClassName: rook-cephfs
  dataSource:
    kind: PersistentVolumeClaim
    name: cephfs-pvc
  accessModes: [ReadWriteMany]
  resources:
    requests:
      storage: 1Gi   # at least the size of the source
