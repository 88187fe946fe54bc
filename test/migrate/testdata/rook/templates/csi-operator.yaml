apiVersion: apps/v1
kind: Deployment
metadata: {name: ceph-csi-controller-manager, namespace: rook-ceph}
spec:
  replicas: 1
  selector: {matchLabels: {control-plane: controller-manager}}
  template:
    metadata: {labels: {control-plane: controller-manager}}
    spec:
      containers: [{name: manager, image: "quay.io/cephcsi/ceph-csi-operator:v1.0.4"}]
