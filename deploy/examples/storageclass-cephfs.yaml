# Shared volumes (ReadWriteMany) in the filesystem of filesystem.yaml.
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata:
  name: rook-cephfs
provisioner: rook-ceph.cephfs.csi.ceph.com
parameters:
  # The namespace of the CephCluster; for a CephFilesystemSubVolumeGroup, its
  # status.info.clusterID.
  clusterID: rook-ceph
  fsName: myfs
  # The data pool by its full name; the filesystem's first if omitted.
  pool: myfs-replicated
  # Secrets created by the operator.
  csi.storage.k8s.io/provisioner-secret-name: rook-csi-cephfs-provisioner
  csi.storage.k8s.io/provisioner-secret-namespace: rook-ceph
  csi.storage.k8s.io/controller-expand-secret-name: rook-csi-cephfs-provisioner
  csi.storage.k8s.io/controller-expand-secret-namespace: rook-ceph
  csi.storage.k8s.io/controller-publish-secret-name: rook-csi-cephfs-provisioner
  csi.storage.k8s.io/controller-publish-secret-namespace: rook-ceph
  csi.storage.k8s.io/node-stage-secret-name: rook-csi-cephfs-node
  csi.storage.k8s.io/node-stage-secret-namespace: rook-ceph
allowVolumeExpansion: true
# Delete removes the volume with its PVC; Retain keeps it.
reclaimPolicy: Delete
