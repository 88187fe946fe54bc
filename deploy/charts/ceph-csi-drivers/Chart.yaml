apiVersion: v2
name: ceph-csi-drivers
description: The Ceph CSI drivers (RBD, CephFS, NFS, NVMe-oF) with their RBAC, for an operator that serves csi.ceph.io
type: application
version: 0.1.0
appVersion: "v3.18.1"
keywords: [ceph, csi, storage]
sources:
  - https://github.com/castellan-storage/castellan
