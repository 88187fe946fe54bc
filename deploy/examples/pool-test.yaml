# A pool for testing on one node: a single copy, spread over OSDs
# instead of hosts. Every lost disk loses data.
apiVersion: ceph.rook.io/v1
kind: CephBlockPool
metadata:
  name: replicapool
  namespace: rook-ceph
spec:
  failureDomain: osd
  replicated:
    size: 1
    requireSafeReplicaSize: false   # size 1 is refused without it
