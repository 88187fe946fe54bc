# NOT SUPPORTED YET: mirroring is not implemented. See docs/status.md.
#
# A pool whose images are mirrored to another cluster.
#
# 1. Apply this and rbdmirror.yaml on both clusters.
# 2. Each cluster then writes a bootstrap token into the Secret named in
#      kubectl -n rook-ceph get cephblockpool mirroredpool \
#        -o jsonpath='{.status.info.rbdMirrorBootstrapPeerSecretName}'
#    Copy it to the other cluster under another name (keys "token" and "pool").
# 3. Name that copy under peers.secretNames.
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
# A RADOS namespace, mirrored to a namespace of another name. The pool must have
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
    remoteNamespace: namespace-b-copy   # the same name if omitted
    snapshotSchedules:
      - interval: 24h
        startTime: "14:00:00-05:00"
