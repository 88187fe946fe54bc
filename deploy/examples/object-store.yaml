# An object store with pools of its own: indexes replicated, data erasure coded.
apiVersion: ceph.rook.io/v1
kind: CephObjectStore
metadata:
  name: my-store
  namespace: rook-ceph
spec:
  metadataPool:
    failureDomain: host
    replicated:
      size: 3
  dataPool:
    failureDomain: host
    # 4 data chunks and 2 coding chunks: 1.5 times the space, two hosts may
    # fail, and at least six are needed.
    erasureCoded:
      dataChunks: 4
      codingChunks: 2
    parameters:
      bulk: "true"
  # Deleting the object deletes the pools once no bucket is left. Set to true to
  # keep them.
  preservePoolsOnDelete: false

  gateway:
    # HTTP inside the cluster. For HTTPS give securePort and a certificate.
    port: 80
    # securePort: 443
    # sslCertificateRef: my-store-tls
    instances: 2
    priorityClassName: system-cluster-critical
    resources:
      requests: {cpu: "1", memory: 2Gi}
      limits: {memory: 2Gi}
    placement:
      podAntiAffinity:
        preferredDuringSchedulingIgnoredDuringExecution:
          - weight: 100
            podAffinityTerm:
              topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels:
                  app: rook-ceph-rgw
    readAffinity:
      type: localize
    rgwConfig:
      rgw_dynamic_resharding: "true"

  # The name that clients use, also for virtual-hosted-style buckets.
  hosting:
    advertiseEndpoint:
      dnsName: s3.example.net
      port: 443
      useTls: true
    dnsNames:
      - s3.example.net

  protocols:
    enableAPIs: [s3, admin, sts, iam, notifications]

  # Namespaces whose CephObjectStoreUsers may be created in this store.
  allowUsersInNamespaces: [team-a]
---
# The class for ObjectBucketClaims. See docs/guides/bucket-claims.md.
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata:
  name: my-store-bucket
provisioner: rook-ceph.ceph.rook.io/bucket # <namespace of the cluster>.ceph.rook.io/bucket
reclaimPolicy: Delete
parameters:
  objectStoreName: my-store
  objectStoreNamespace: rook-ceph
