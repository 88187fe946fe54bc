# Mirrors the volume of pvc-rbd.yaml, in the same namespace. Needs volumereplicationclass.yaml.
apiVersion: replication.storage.openshift.io/v1alpha1
kind: VolumeReplication
metadata:
  name: rbd-pvc
spec:
  volumeReplicationClass: rbd-replication
  # primary where the application runs, secondary at the other site.
  replicationState: primary
  # With true, a secondary that has diverged from the primary discards its own data.
  autoResync: false
  dataSource:
    kind: PersistentVolumeClaim
    name: rbd-pvc
