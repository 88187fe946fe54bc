# A block volume that one node at a time can mount. Needs storageclass-rbd.yaml.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: rbd-pvc
spec:
  storageClassName: rook-ceph-block
  accessModes: [ReadWriteOnce]
  resources:
    requests:
      storage: 1Gi   # raise it to expand the volume
