# Block volumes (ReadWriteOnce) in the pool of pool.yaml.
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata:
  name: rook-ceph-block
# The namespace of the operator, then the driver's name. Another prefix is set
# where the CSI drivers are installed.
provisioner: rook-ceph.rbd.csi.ceph.com
parameters:
  # The namespace of the CephCluster; for a CephBlockPoolRadosNamespace, its
  # status.info.clusterID.
  clusterID: rook-ceph
  pool: replicapool
  imageFormat: "2"
  # The kernel client (Linux 5.4 and newer) supports all of these except journaling,
  # which mirroring by journal would need.
  imageFeatures: layering,fast-diff,object-map,deep-flatten,exclusive-lock
  # Secrets created by the operator.
  csi.storage.k8s.io/provisioner-secret-name: rook-csi-rbd-provisioner
  csi.storage.k8s.io/provisioner-secret-namespace: rook-ceph
  csi.storage.k8s.io/controller-expand-secret-name: rook-csi-rbd-provisioner
  csi.storage.k8s.io/controller-expand-secret-namespace: rook-ceph
  csi.storage.k8s.io/controller-publish-secret-name: rook-csi-rbd-provisioner
  csi.storage.k8s.io/controller-publish-secret-namespace: rook-ceph
  csi.storage.k8s.io/node-stage-secret-name: rook-csi-rbd-node
  csi.storage.k8s.io/node-stage-secret-namespace: rook-ceph
  csi.storage.k8s.io/fstype: ext4
allowVolumeExpansion: true
# Returns the space of deleted files to Ceph.
mountOptions: [discard]
# Delete removes the image with its PVC; Retain keeps it.
reclaimPolicy: Delete
