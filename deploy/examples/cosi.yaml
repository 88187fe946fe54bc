# The driver of the Container Object Storage Interface. See docs/guides/cosi.md.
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
