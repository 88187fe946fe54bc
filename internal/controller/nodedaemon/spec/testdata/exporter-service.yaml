apiVersion: v1
kind: Service
metadata:
  labels:
    app: rook-ceph-exporter
    rook_cluster: rook-ceph
  name: rook-ceph-exporter
  namespace: rook-ceph
  ownerReferences:
  - apiVersion: ceph.rook.io/v1
    kind: CephCluster
    name: my-cluster
    uid: "1"
spec:
  ports:
  - name: ceph-exporter-http-metrics
    port: 9999
    protocol: TCP
    targetPort: 9999
  selector:
    app: rook-ceph-exporter
    rook_cluster: rook-ceph
status:
  loadBalancer: {}
