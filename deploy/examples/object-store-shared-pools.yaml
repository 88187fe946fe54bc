# Several object stores in the same pools, each in RADOS namespaces of its own:
# many small stores then cost no more placement groups than one.
apiVersion: ceph.rook.io/v1
kind: CephBlockPool
metadata:
  name: rgw-meta
  namespace: rook-ceph
spec:
  application: rgw
  failureDomain: host
  replicated:
    size: 3
---
apiVersion: ceph.rook.io/v1
kind: CephBlockPool
metadata:
  name: rgw-data
  namespace: rook-ceph
spec:
  application: rgw
  failureDomain: host
  erasureCoded:
    dataChunks: 2
    codingChunks: 1
---
apiVersion: ceph.rook.io/v1
kind: CephBlockPool
metadata:
  name: rgw-data-fast
  namespace: rook-ceph
spec:
  application: rgw
  failureDomain: host
  deviceClass: nvme
  replicated:
    size: 3
---
apiVersion: ceph.rook.io/v1
kind: CephObjectStore
metadata:
  name: store-a
  namespace: rook-ceph
spec:
  sharedPools:
    # Deleting the store deletes its data. Set to true to keep it.
    preserveRadosNamespaceDataOnDelete: false
    poolPlacements:
      - name: default
        default: true
        metadataPoolName: rgw-meta
        dataPoolName: rgw-data
        # Required with an erasure coded pool, for multipart uploads.
        dataNonECPoolName: rgw-meta
        storageClasses:
          # Clients choose it per object; STANDARD is dataPoolName.
          - name: REDUCED_REDUNDANCY
            dataPoolName: rgw-data-fast
      - name: fast
        metadataPoolName: rgw-meta
        dataPoolName: rgw-data-fast
  gateway:
    port: 80
    instances: 1
