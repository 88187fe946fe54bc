apiVersion: ceph.rook.io/v1
kind: CephCluster
metadata: {name: rook-ceph}
spec: {{ toJson .Values }}
