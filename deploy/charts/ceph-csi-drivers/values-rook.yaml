# Values for use with the charts rook-ceph and rook-ceph-cluster in the namespace rook-ceph:
#   helm upgrade --install ceph-csi-drivers . -n rook-ceph -f values-rook.yaml
# In another namespace, replace rook-ceph in the names.
operatorConfig:
  driverSpecDefaults:
    # The chart rook-ceph keeps the images in this ConfigMap. If you installed the operator
    # from manifests, set the name to "" to use the built-in images.
    imageSet: {name: rook-csi-operator-image-set-configmap}
    controllerPlugin:
      priorityClassName: system-cluster-critical
    nodePlugin:
      priorityClassName: system-node-critical
drivers:
  rbd:
    name: rook-ceph.rbd.csi.ceph.com
  cephfs:
    name: rook-ceph.cephfs.csi.ceph.com
  nfs:
    enabled: false
    name: rook-ceph.nfs.csi.ceph.com
  nvmeof:
    enabled: false
    name: rook-ceph.nvmeof.csi.ceph.com
