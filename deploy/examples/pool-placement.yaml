# Four replicas: two zones, and two hosts in each.
apiVersion: ceph.rook.io/v1
kind: CephBlockPool
metadata:
  name: two-zones
  namespace: rook-ceph
spec:
  failureDomain: zone
  replicated:
    size: 4
    replicasPerFailureDomain: 2
    subFailureDomain: host
---
# The primary replica, which serves reads, on an SSD and the others on HDDs.
# A host that has both classes may get two replicas.
apiVersion: ceph.rook.io/v1
kind: CephBlockPool
metadata:
  name: hybrid
  namespace: rook-ceph
spec:
  replicated:
    size: 3
    hybridStorage:
      primaryDeviceClass: ssd
      secondaryDeviceClass: hdd
