# NOT SUPPORTED YET: object storage is not implemented. See docs/status.md.
#
# The driver of the Container Object Storage Interface, for clusters that make
# buckets that way. The interface's own controller and kinds must be installed.
# There is one driver, with this name, in the namespace of the operator.
apiVersion: ceph.rook.io/v1
kind: CephCOSIDriver
metadata:
  name: ceph-cosi-driver
  namespace: rook-ceph
spec:
  # Auto: runs as soon as there is an object store. Or Always, or Never.
  deploymentStrategy: Auto
  resources:
    requests: {cpu: 50m, memory: 64Mi}
    limits: {memory: 256Mi}
