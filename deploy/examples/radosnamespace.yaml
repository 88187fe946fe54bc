# A namespace in a pool, to give a tenant images and cephx caps of their own
# without PGs of their own.
apiVersion: ceph.rook.io/v1
kind: CephBlockPoolRadosNamespace
metadata:
  name: namespace-a          # also the name in Ceph, unless spec.name is set
  namespace: rook-ceph
spec:
  blockPoolName: replicapool # a CephBlockPool in the same namespace
  # The clusterID for StorageClasses. If omitted, it is a hash:
  #   kubectl -n rook-ceph get cephblockpoolradosnamespace namespace-a \
  #     -o jsonpath='{.status.info.clusterID}'
  # clusterID: namespace-a
