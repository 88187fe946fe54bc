# An object store that serves Swift and S3 to the users of OpenStack Keystone.
# See docs/guides/object-keystone.md.
apiVersion: ceph.rook.io/v1
kind: CephObjectStore
metadata:
  name: my-store
  namespace: rook-ceph
spec:
  metadataPool:
    replicated:
      size: 3
  dataPool:
    replicated:
      size: 3
  gateway:
    port: 80
    instances: 2
    securePort: 443
    sslCertificateRef: my-store-tls
    # docs:start keystone
    # A Secret with Keystone's CA in the key "cabundle". Omit it for a public CA.
    caBundleRef: my-store-ca
    rgwConfig:
      # Check the store's own S3 keys first, so that they do not wait for Keystone.
      rgw_s3_auth_order: sts, local, external
  auth:
    keystone:
      url: https://keystone.example.net:5000/v3
      serviceUserSecretName: my-store-keystone
      acceptedRoles: [admin, member]
      # Each project has its own bucket names.
      implicitTenants: "true"
  protocols:
    s3:
      authUseKeystone: true
    swift:
      accountInUrl: true
    # docs:end keystone
