# Each ObjectBucketClaim of this class gets a new bucket in my-store.
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata:
  name: rook-ceph-bucket
# The first part is the namespace of the store.
provisioner: rook-ceph.ceph.rook.io/bucket
# Delete removes the bucket and its objects with the claim. Retain keeps them.
reclaimPolicy: Delete
parameters:
  objectStoreName: my-store
  objectStoreNamespace: rook-ceph
  # Give all claims access to this existing bucket instead.
  # bucketName: shared
