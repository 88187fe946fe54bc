# The second cluster of a multisite setup. Copy the Secret realm-a-keys from the
# first cluster before this is applied: with it the realm is pulled.
apiVersion: ceph.rook.io/v1
kind: CephObjectRealm
metadata:
  name: realm-a
  namespace: rook-ceph-secondary
spec:
  pull:
    # A gateway of the master zone.
    endpoint: https://rgw-west.example.net:443
---
apiVersion: ceph.rook.io/v1
kind: CephObjectZoneGroup
metadata:
  name: zonegroup-a
  namespace: rook-ceph-secondary
spec:
  realm: realm-a
---
apiVersion: ceph.rook.io/v1
kind: CephObjectZone
metadata:
  name: zone-east
  namespace: rook-ceph-secondary
spec:
  zoneGroup: zonegroup-a
  metadataPool:
    failureDomain: host
    replicated:
      size: 3
  dataPool:
    failureDomain: host
    replicated:
      size: 3
  customEndpoints:
    - https://rgw-east.example.net:443
---
apiVersion: ceph.rook.io/v1
kind: CephObjectStore
metadata:
  name: east
  namespace: rook-ceph-secondary
spec:
  zone:
    name: zone-east
  gateway:
    port: 80
    instances: 2
