# A filesystem whose bulk data is erasure coded. The first data pool stays
# replicated: it holds a small record for every file, and those perform poorly in an
# erasure coded pool. CSI volumes are put in the other one by the StorageClass
# (storageclass-cephfs-ec.yaml), directories by a file layout.
apiVersion: ceph.rook.io/v1
kind: CephFilesystem
metadata:
  name: myfs-ec
  namespace: rook-ceph
spec:
  metadataPool:
    replicated:
      size: 3
  dataPools:
    - name: default        # "myfs-ec-default"
      replicated:
        size: 3
    - name: erasurecoded   # "myfs-ec-erasurecoded"
      # 2 + 1 needs three hosts. The numbers cannot change later.
      erasureCoded:
        dataChunks: 2
        codingChunks: 1
  preserveFilesystemOnDelete: true
  metadataServer:
    activeCount: 1
    activeStandby: true
