# A bucket from cosi-classes.yaml, with its credentials in the Secret photos-credentials.
apiVersion: objectstorage.k8s.io/v1alpha1
kind: BucketClaim
metadata:
  name: photos
  namespace: default
spec:
  bucketClassName: my-store
  protocols: [S3]
---
apiVersion: objectstorage.k8s.io/v1alpha1
kind: BucketAccess
metadata:
  name: photos
  namespace: default
spec:
  bucketClaimName: photos
  bucketAccessClassName: my-store
  protocol: S3
  credentialsSecretName: photos-credentials
