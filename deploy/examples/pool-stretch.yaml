# A block pool for cluster-stretch.yaml, to use instead of pool.yaml. The pools of
# filesystems and object stores need the same size.
apiVersion: ceph.rook.io/v1
kind: CephBlockPool
metadata:
  name: replicapool
  namespace: rook-ceph
spec:
  replicated:
    # Two replicas in each data zone. No other size is accepted.
    size: 4
