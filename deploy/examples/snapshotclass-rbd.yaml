# Snapshots of RBD volumes. Needs the snapshot CRDs and controller of
# https://github.com/kubernetes-csi/external-snapshotter.
apiVersion: snapshot.storage.k8s.io/v1
kind: VolumeSnapshotClass
metadata:
  name: csi-rbdplugin-snapclass
driver: rook-ceph.rbd.csi.ceph.com
parameters:
  clusterID: rook-ceph   # the same as in the volume's StorageClass
  csi.storage.k8s.io/snapshotter-secret-name: rook-csi-rbd-provisioner
  csi.storage.k8s.io/snapshotter-secret-namespace: rook-ceph
# Delete removes the snapshot from Ceph with its VolumeSnapshot; Retain keeps it.
deletionPolicy: Delete
