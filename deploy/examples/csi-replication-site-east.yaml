# Apply this in the Kubernetes cluster of site east. It defines where volumes of
# the local profile ceph-east are found at site west. Apply it before any
# VolumeReplication, since destinations are looked up only once.
# Site west needs its own half: csi-replication-site-west.yaml.
apiVersion: csi.ceph.io/v1
kind: ClientProfileReplication
metadata:
  name: east-to-west
  namespace: rook-ceph
spec:
  localClientProfile: ceph-east
  remoteClientProfile: ceph-west
  rbd:
    # For each mirrored pool its id at site west, as a string. Pools have the same
    # name at both sites; a pool that is not listed keeps the id of site east,
    # which is wrong unless the ids happen to be equal.
    poolMapping:
      - name: replicapool
        remoteID: "5"
      - name: databases
        remoteID: "6"
