# The pool in which the mgr keeps its own records. Ceph creates it automatically; this
# object adopts it, here to give it three copies on separate
# hosts. Its name begins with a dot, which no Kubernetes object may have, hence
# spec.name.
apiVersion: ceph.rook.io/v1
kind: CephBlockPool
metadata:
  name: builtin-mgr
  namespace: rook-ceph
spec:
  name: .mgr
  failureDomain: host
  replicated:
    size: 3
    requireSafeReplicaSize: true
