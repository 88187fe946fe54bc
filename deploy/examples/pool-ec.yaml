# An erasure coded pool for block volumes. It stores 1.5 bytes for each byte
# of data where three copies store 3, and needs more CPU and more hosts.
#
# RBD cannot keep an image's metadata in such a pool, so there are two: images
# are created in the replicated one and their data goes to the erasure coded one
# (see storageclass-rbd-ec.yaml).
apiVersion: ceph.rook.io/v1
kind: CephBlockPool
metadata:
  name: replicated-metadata-pool
  namespace: rook-ceph
spec:
  failureDomain: host
  replicated:
    size: 3
---
apiVersion: ceph.rook.io/v1
kind: CephBlockPool
metadata:
  name: ec-data-pool
  namespace: rook-ceph
spec:
  failureDomain: host
  # 2 + 1 needs three hosts and survives the loss of one. 4 + 2 needs six and
  # survives two; it is the better choice if you have enough hosts. The numbers
  # cannot change once the pool exists.
  erasureCoded:
    dataChunks: 2
    codingChunks: 1
