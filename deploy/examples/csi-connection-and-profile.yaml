# How to reach a Ceph cluster, and a client profile for it. With a CephCluster of
# ceph.rook.io both are created for you; write them by hand for a Ceph cluster that
# something else manages.
apiVersion: csi.ceph.io/v1
kind: CephConnection
metadata:
  name: ceph-east
  namespace: rook-ceph
spec:
  # All monitors. 3300 is the port of the encrypted protocol (msgr2).
  monitors:
    - 10.0.0.1:3300
    - 10.0.0.2:3300
    - 10.0.0.3:3300
  # Read from the OSD nearest to the node, by these labels of the node.
  readAffinity:
    crushLocationLabels:
      - kubernetes.io/hostname
      - topology.kubernetes.io/zone
  # How many rbd-mirror daemons the cluster runs.
  rbdMirrorDaemonCount: 1
---
# The name is the clusterID of StorageClasses and becomes part of the handle of
# every volume: it is permanent, and at most 64 characters.
apiVersion: csi.ceph.io/v1
kind: ClientProfile
metadata:
  name: ceph-east
  namespace: rook-ceph
spec:
  cephConnectionRef:
    name: ceph-east
  rbd:
    # Images in a RADOS namespace of their own. It cannot be changed later.
    radosNamespace: kubernetes
    cephCsiSecrets:
      controllerPublishSecret: {name: rook-csi-rbd-provisioner, namespace: rook-ceph}
      nodePublishSecret: {name: rook-csi-rbd-node, namespace: rook-ceph}
  cephFs:
    subVolumeGroup: csi
    kernelMountOptions:
      ms_mode: secure
    cephCsiSecrets:
      controllerPublishSecret: {name: rook-csi-cephfs-provisioner, namespace: rook-ceph}
