# A user from another namespace, who may read the usage of the store and
# whose keys are chosen by the administrator. The store allows the namespace by
# allowUsersInNamespaces, and the capabilities by allowCapabilitiesInNamespaces.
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
