# Values of the chart rook-ceph, for a standby operator and more memory.
replicas: 2
resources:
  limits: {memory: 768Mi}
