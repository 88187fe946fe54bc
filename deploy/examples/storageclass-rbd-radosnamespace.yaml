# Block volumes in the RADOS namespace "namespace-a" of radosnamespace.yaml.
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata:
  name: rook-ceph-block-rados-ns
provisioner: rook-ceph.rbd.csi.ceph.com
parameters:
  # Derived from the names of the cluster's namespace, the pool and the RADOS
  # namespace. If you change one of them, look it up:
  #   kubectl -n rook-ceph get cephblockpoolradosnamespace namespace-a \
  #     -o jsonpath='{.status.info.clusterID}'
  clusterID: 80fc4f4bacc064be641633e6ed25ba7e
  pool: replicapool
  imageFormat: "2"
  imageFeatures: layering,fast-diff,object-map,deep-flatten,exclusive-lock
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
reclaimPolicy: Delete
