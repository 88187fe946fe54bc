# An object store that encrypts objects with keys from Vault. The token needs
# the policy in object-store-vault.hcl. See docs/guides/object-encryption.md.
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
    # docs:start vault
    # Encrypted objects are written and read only over HTTPS.
    securePort: 443
    sslCertificateRef: my-store-tls
    rgwConfig:
      # The policy lets the gateways create and delete only these keys.
      rgw_crypt_sse_s3_key_template: sse-s3-%bucket_id
  security:
    # SSE-KMS: each upload names a key that you have created.
    kms:
      tokenSecretName: my-store-vault
      connectionDetails:
        KMS_PROVIDER: vault
        VAULT_ADDR: https://vault.example.net:8200
        VAULT_SECRET_ENGINE: transit
        # A Secret with the key "cert". Omit it for a public CA.
        VAULT_CACERT: my-store-vault
    # SSE-S3: the gateways create a key for each bucket.
    s3:
      tokenSecretName: my-store-vault
      connectionDetails:
        KMS_PROVIDER: vault
        VAULT_ADDR: https://vault.example.net:8200
        VAULT_SECRET_ENGINE: transit
        VAULT_CACERT: my-store-vault
    # docs:end vault
