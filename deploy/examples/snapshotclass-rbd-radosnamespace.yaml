# Snapshots of the volumes of storageclass-rbd-radosnamespace.yaml.
apiVersion: snapshot.storage.k8s.io/v1
kind: VolumeSnapshotClass
metadata:
  name: csi-rbdplugin-snapclass-rados-ns
driver: rook-ceph.rbd.csi.ceph.com
parameters:
  clusterID: 80fc4f4bacc064be641633e6ed25ba7e   # the same as in the volume's StorageClass
  csi.storage.k8s.io/snapshotter-secret-name: rook-csi-rbd-provisioner
  csi.storage.k8s.io/snapshotter-secret-namespace: rook-ceph
# Delete removes the snapshot from Ceph with its VolumeSnapshot; Retain keeps it.
deletionPolicy: Delete
