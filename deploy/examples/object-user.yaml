# A user of an object store. The keys are put into the Secret
# rook-ceph-object-user-my-store-alice.
apiVersion: ceph.rook.io/v1
kind: CephObjectStoreUser
metadata:
  name: alice
  namespace: rook-ceph
spec:
  store: my-store
  displayName: Alice
  quotas:
    maxBuckets: 100
    maxSize: 500Gi
    maxObjects: 1000000
