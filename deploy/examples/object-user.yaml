# NOT SUPPORTED YET: object storage is not implemented. See docs/status.md.
#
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
---
# A user from another namespace, who may read the usage of the store and
# whose keys are chosen by the administrator. The store allows the namespace by
# allowUsersInNamespaces.
apiVersion: ceph.rook.io/v1
kind: CephObjectStoreUser
metadata:
  name: metering
  namespace: team-a
spec:
  store: my-store
  clusterNamespace: rook-ceph
  displayName: Metering
  capabilities:
    usage: read
    buckets: read
  opMask: [read]
  keys:
    - accessKeyRef: {name: metering-keys, key: access}
      secretKeyRef: {name: metering-keys, key: secret}
