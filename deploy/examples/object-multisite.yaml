# Multisite: one realm, a zone group, and this cluster as its master zone. On
# the second cluster make a realm with `pull` and a zone of its own (see
# object-multisite-second.yaml).
apiVersion: ceph.rook.io/v1
kind: CephObjectRealm
metadata:
  name: realm-a
  namespace: rook-ceph
spec:
  # Ceph's tools use it when no realm is named.
  defaultRealm: true
---
apiVersion: ceph.rook.io/v1
kind: CephObjectZoneGroup
metadata:
  name: zonegroup-a
  namespace: rook-ceph
spec:
  realm: realm-a
---
apiVersion: ceph.rook.io/v1
kind: CephObjectZone
metadata:
  name: zone-west
  namespace: rook-ceph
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
  # How the other cluster reaches this zone. Without it the name of the Service
  # is used, which only works when the clusters share a pod network.
  customEndpoints:
    - https://rgw-west.example.net:443
  # The default: data stays when the zone is deleted.
  preservePoolsOnDelete: true
---
# Gateways of the zone. Pools come from the zone, so none is given here.
apiVersion: ceph.rook.io/v1
kind: CephObjectStore
metadata:
  name: west
  namespace: rook-ceph
spec:
  zone:
    name: zone-west
  gateway:
    port: 80
    instances: 2
---
# Gateways of the same zone that serve clients only, and leave multisite sync to the others.
apiVersion: ceph.rook.io/v1
kind: CephObjectStore
metadata:
  name: west-clients
  namespace: rook-ceph
spec:
  zone:
    name: zone-west
  gateway:
    port: 80
    instances: 2
    disableMultisiteSyncTraffic: true
