apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  labels:
    release: prom
    rook.io/managedBy: east
    team: rook
  name: rook-ceph-exporter
  namespace: rook-ceph
  ownerReferences:
  - apiVersion: ceph.rook.io/v1
    kind: CephCluster
    name: my-cluster
    uid: "1"
spec:
  endpoints:
  - honorLabels: true
    interval: 1m30s
    path: /metrics
    port: ceph-exporter-http-metrics
    relabelings:
    - action: replace
      replacement: rook-ceph
      targetLabel: cluster
    - action: replace
      replacement: east
      targetLabel: managedBy
  namespaceSelector:
    matchNames:
    - rook-ceph
  selector:
    matchLabels:
      app: rook-ceph-exporter
      rook_cluster: rook-ceph
