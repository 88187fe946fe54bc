apiVersion: v1
data:
  facts: '{"uid":167,"gid":167,"exporter":true}'
  image: quay.io/ceph/ceph:v20.2.5
kind: ConfigMap
metadata:
  labels:
    app: rook-ceph-image-facts
    rook_cluster: rook-ceph
  name: rook-ceph-image-facts
  namespace: rook-ceph
  ownerReferences:
  - apiVersion: ceph.rook.io/v1
    kind: CephCluster
    name: my-cluster
    uid: "1"
