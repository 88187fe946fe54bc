# A bucket for an application. When the claim is Bound, the ConfigMap app-bucket
# holds BUCKET_HOST, BUCKET_PORT, BUCKET_NAME and BUCKET_REGION, and the Secret
# app-bucket the keys AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.
apiVersion: objectbucket.io/v1alpha1
kind: ObjectBucketClaim
metadata:
  name: app-bucket
  namespace: default
spec:
  # A random part is added. Use bucketName for an exact name.
  generateBucketName: app
  # The StorageClass names the object store, and says whether the bucket is
  # deleted with the claim.
  storageClassName: rook-ceph-bucket
  # Settings are strings, also where they are numbers.
  additionalConfig:
    maxObjects: "100000"
    maxSize: 50G
