---
# Source: ceph-csi-drivers/templates/drivers.yaml
apiVersion: csi.ceph.io/v1
kind: Driver
metadata:
  name: rbd.csi.ceph.com
  namespace: storage
  labels:
    app.kubernetes.io/instance: csi
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: ceph-csi-drivers
    helm.sh/chart: ceph-csi-drivers-0.1.0
spec:
  controllerPlugin:
    serviceAccountName: mine
  nodePlugin:
    serviceAccountName: rbd-csi-ceph-com-nodeplugin-sa
  snapshotPolicy: none
---
# NOTES
# Ceph CSI drivers in namespace storage:
#   rbd.csi.ceph.com (without snapshots)
# 
#   kubectl -n storage get drivers.csi.ceph.io
