# NOT SUPPORTED YET: the operator rejects spec.external.enable and does not connect
# to the cluster. See docs/status.md.
#
# An external Ceph cluster. The operator does not manage it, but monitors its health
# and gives the CSI drivers access to it.
#
# Create these in the namespace first:
#   Secret rook-ceph-mon               fsid, and a user with limited caps
#   ConfigMap rook-ceph-mon-endpoints  the addresses of the mons
#   Secrets rook-csi-*                 the users of the CSI drivers
apiVersion: ceph.rook.io/v1
kind: CephCluster
metadata:
  name: rook-ceph-external
  namespace: rook-ceph-external
spec:
  external:
    enable: true
  # Only crash collectors run here, and only if an image is given below.
  crashCollector:
    disable: true
  healthCheck:
    daemonHealth:
      mon:
        disabled: false
        interval: 45s
  network:
    # How the clients of this Kubernetes cluster connect to the mons; it must match
    # what the Ceph cluster offers.
    connections:
      encryption:
        enabled: false
  monitoring:
    enabled: true
    # The mgrs of the Ceph cluster, whose metrics are scraped.
    externalMgrEndpoints:
      - ip: 192.0.2.11
      - ip: 192.0.2.12
    externalMgrPrometheusPort: 9283
