# A pool whose images are mirrored to another cluster.
#
# 1. Apply this and rbdmirror.yaml on both clusters.
# 2. Run: kubectl castellan dr peer mirroredpool --peer-context OTHER
#
# See docs/guides/disaster-recovery.md.
apiVersion: ceph.rook.io/v1
kind: CephBlockPool
metadata:
  name: mirroredpool
  namespace: rook-ceph
spec:
  failureDomain: host
  replicated:
    size: 3
  mirroring:
    enabled: true
    # image: those images that enable it. pool: all with journaling.
    # init-only: only the rados namespaces that enable it.
    mode: image
    # peers:
    #   secretNames:
    #     - rbd-primary-site-secret
    # The mirror snapshot schedule, which determines the RPO.
    snapshotSchedules:
      - interval: 24h
        startTime: "14:00:00-05:00"
  statusCheck:
    mirror:
      disabled: false
      interval: 60s
---
# A mirrored RADOS namespace. The pool must have
# mirroring enabled too.
apiVersion: ceph.rook.io/v1
kind: CephBlockPoolRadosNamespace
metadata:
  name: namespace-b
  namespace: rook-ceph
spec:
  blockPoolName: mirroredpool
  mirroring:
    mode: image
    remoteNamespace: namespace-b   # the default; the other side must name this one
    snapshotSchedules:
      - interval: 24h
        startTime: "14:00:00-05:00"
