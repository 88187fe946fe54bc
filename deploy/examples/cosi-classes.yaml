# COSI classes for the object store my-store. See docs/guides/cosi.md.
#
# The driver creates buckets and their users as this user, who administers the whole store.
apiVersion: ceph.rook.io/v1
kind: CephObjectStoreUser
metadata:
  name: cosi
  namespace: rook-ceph
spec:
  store: my-store
  displayName: COSI driver
  capabilities:
    users: "*"
    buckets: "*"
---
apiVersion: objectstorage.k8s.io/v1alpha1
kind: BucketClass
metadata:
  name: my-store
driverName: rook-ceph.ceph.objectstorage.k8s.io
# Delete removes the bucket together with its BucketClaim.
deletionPolicy: Retain
parameters:
  objectStoreUserSecretName: rook-ceph-object-user-my-store-cosi
  objectStoreUserSecretNamespace: rook-ceph
---
apiVersion: objectstorage.k8s.io/v1alpha1
kind: BucketAccessClass
metadata:
  name: my-store
driverName: rook-ceph.ceph.objectstorage.k8s.io
authenticationType: Key
parameters:
  objectStoreUserSecretName: rook-ceph-object-user-my-store-cosi
  objectStoreUserSecretNamespace: rook-ceph
