# The other half of csi-replication-site-east.yaml: apply this in the Kubernetes
# cluster of site west, for failback.
apiVersion: csi.ceph.io/v1
kind: ClientProfileReplication
metadata:
  name: west-to-east
  namespace: rook-ceph
spec:
  localClientProfile: ceph-west
  remoteClientProfile: ceph-east
  rbd:
    poolMapping:
      - name: replicapool
        remoteID: "1"
      - name: databases
        remoteID: "2"
