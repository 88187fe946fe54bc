# A cluster with dedicated, encrypted networks for clients and for replication.
#
# It needs Multus, the two NetworkAttachmentDefinitions named below, and an address
# on the public network for every node: see docs/guides/networking.md.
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
  mon:
    count: 3
  mgr:
    count: 2
  disruptionManagement:
    managePodBudgets: true
  # docs:start network
  network:
    provider: multus
    selectors:
      public: rook-ceph/ceph-public
      cluster: rook-ceph/ceph-cluster
    connections:
      # Kernel clients need Linux 5.11 for it.
      encryption:
        enabled: true
  # docs:end network
  storage:
    useAllNodes: true
    # WARNING: never use this on nodes that are containers, as with kind or k3d. They see the disks of your own computer.
    useAllDevices: true
