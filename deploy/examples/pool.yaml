# A pool for block volumes that keeps three copies, each on another host.
# At least three hosts with OSDs are needed; with two the pool is undersized,
# and with one it is not created.
apiVersion: ceph.rook.io/v1
kind: CephBlockPool
metadata:
  name: replicapool        # also the name of the pool in Ceph
  namespace: rook-ceph     # the namespace of the CephCluster
spec:
  # The failure domain, which holds one replica: host, rack, zone, ... A
  # rack or zone needs the node labels topology.rook.io/rack or
  # topology.kubernetes.io/zone before the OSDs are created.
  failureDomain: host
  replicated:
    size: 3
    # Refuse size 1. Set it to false only for data that may be lost.
    requireSafeReplicaSize: true
  # Use only these OSDs; all of them if omitted.
  # deviceClass: ssd
  # Settings of the pool by their Ceph name.
  parameters:
    # Do not compress. Others: passive, aggressive, force.
    compression_mode: none
  # Writes beyond the quota are refused. Omit for no limit.
  # quotas:
  #   maxSize: 500Gi
