# A shared volume that pods on many nodes can write to. Needs storageclass-cephfs.yaml.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: cephfs-pvc
spec:
  storageClassName: rook-cephfs
  accessModes: [ReadWriteMany]
  resources:
    requests:
      storage: 1Gi   # raise it to expand the volume
