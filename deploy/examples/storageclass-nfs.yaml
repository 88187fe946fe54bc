# Shared volumes in the filesystem of filesystem.yaml, which nodes mount through the server of nfs.yaml.
# Each volume is a CephFS subvolume with an export of its own. Needs the NFS driver.
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata:
  name: rook-nfs
provisioner: rook-ceph.nfs.csi.ceph.com
parameters:
  # The namespace of the CephCluster.
  clusterID: rook-ceph
  # The CephNFS, and the Service of the server that nodes mount from.
  nfsCluster: my-nfs
  server: rook-ceph-nfs-my-nfs-a
  fsName: myfs
  pool: myfs-replicated
  # EDIT THIS: the networks of your nodes and of any other clients, separated by commas. No volume mounts until you do.
  # Without the line, every pod could mount every volume.
  clients: 192.0.2.0/24
  # The driver uses the Secrets of CephFS, which the operator creates.
  csi.storage.k8s.io/provisioner-secret-name: rook-csi-cephfs-provisioner
  csi.storage.k8s.io/provisioner-secret-namespace: rook-ceph
  csi.storage.k8s.io/controller-expand-secret-name: rook-csi-cephfs-provisioner
  csi.storage.k8s.io/controller-expand-secret-namespace: rook-ceph
  csi.storage.k8s.io/controller-publish-secret-name: rook-csi-cephfs-provisioner
  csi.storage.k8s.io/controller-publish-secret-namespace: rook-ceph
  csi.storage.k8s.io/node-stage-secret-name: rook-csi-cephfs-node
  csi.storage.k8s.io/node-stage-secret-namespace: rook-ceph
allowVolumeExpansion: true
reclaimPolicy: Delete
