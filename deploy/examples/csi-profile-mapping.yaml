# Lets drivers find volumes whose handle carries the name of a cluster that is
# gone, as after a legacy failover. Keep it for as long as any
# PersistentVolume carries such a handle:
#   kubectl get pv -o custom-columns=NAME:.metadata.name,HANDLE:.spec.csi.volumeHandle
# For new failovers use a ClientProfileReplication, which can coexist with it.
apiVersion: csi.ceph.io/v1
kind: ClientProfileMapping
metadata:
  name: old-cluster
  namespace: rook-ceph
spec:
  mappings:
    - localClientProfile: ceph-old
      remoteClientProfile: ceph-east
      # Pool ids, old and new. Every pool must be listed, also where both ids are
      # equal. `ceph osd pool ls detail` prints them.
      blockPoolIdMapping:
        - ["1", "4"]
        - ["2", "2"]
