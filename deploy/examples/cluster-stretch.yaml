# A cluster over two data centres that survives the loss of either, with a
# tie-breaker in a third place. It must be set when the cluster is created.
#
# Nodes carry topology.kubernetes.io/zone: west, east or arbiter. The two data
# zones should hold the same amount of storage, with latency below 10 ms between
# them; the arbiter holds a mon and nothing else.
#
# Pools must have replicated.size 4, two copies in each zone, and cannot be
# erasure coded. See pool-stretch.yaml and docs/guides/stretch-cluster.md.
apiVersion: ceph.rook.io/v1
kind: CephCluster
metadata:
  name: rook-ceph
  namespace: rook-ceph
  annotations:   # neither Flux nor Argo CD may prune it
    kustomize.toolkit.fluxcd.io/prune: disabled
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
spec:
  cephVersion:
    image: quay.io/ceph/ceph:v20.2.5
  dataDirHostPath: /var/lib/rook
  # docs:start mons
  mon:
    # Two in each data zone and one in the arbiter.
    count: 5
    allowMultiplePerNode: false
    stretchCluster:
      failureDomainLabel: topology.kubernetes.io/zone
      # The failure domain of the two replicas inside a zone.
      subFailureDomain: host
      zones:
        - name: arbiter
          arbiter: true
        - name: west
        - name: east
  # docs:end mons
  mgr:
    count: 2
  dashboard:
    enabled: true
    ssl: true
  disruptionManagement:
    managePodBudgets: true
  placement:
    # OSDs in the data zones only.
    osd:
      nodeAffinity:
        requiredDuringSchedulingIgnoredDuringExecution:
          nodeSelectorTerms:
            - matchExpressions:
                - key: topology.kubernetes.io/zone
                  operator: In
                  values: [west, east]
    # The mon of the arbiter may run on a node that others must not.
    arbiter:
      tolerations:
        - key: arbiter
          operator: Exists
  storage:
    useAllNodes: true
    # WARNING: never use this on nodes that are containers, as with kind or k3d. They see the disks of your own computer.
    useAllDevices: true
