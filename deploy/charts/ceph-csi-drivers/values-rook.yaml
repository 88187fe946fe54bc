# Values for migrating from Rook in the namespace rook-ceph:
#   helm upgrade --install ceph-csi-drivers . -n rook-ceph -f values-rook.yaml
# In another namespace, replace rook-ceph in the names.
operatorConfig:
  driverSpecDefaults:
    # Rook's chart keeps the images in this ConfigMap. Leave it out for the operator's
    # built-in ones.
    # imageSet: {name: rook-csi-operator-image-set-configmap}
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
    name: rook-ceph.nfs.csi.ceph.com
  nvmeof:
    name: rook-ceph.nvmeof.csi.ceph.com
