apiVersion: ceph.rook.io/v1
kind: CephCluster
metadata:
  name: rook-ceph
  namespace: rook-ceph
spec:
  cephVersion:
    image: localhost/ceph:lab
    imagePullPolicy: IfNotPresent
  dataDirHostPath: /var/lib/rook
  mon:
    count: 3
  mgr:
    count: 2
  crashCollector:
    disable: true
  monitoring:
    metricsDisabled: true
  storage:
    useAllNodes: true
    useAllDevices: true
