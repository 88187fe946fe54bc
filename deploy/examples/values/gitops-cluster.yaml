# Values of the chart rook-ceph-cluster, so that a mistake in Git does not delete the CephCluster.
cephClusterMetadata:
  annotations:
    kustomize.toolkit.fluxcd.io/prune: disabled                # Flux Kustomization
    helm.sh/resource-policy: keep                              # Flux HelmRelease
    argocd.argoproj.io/sync-options: Prune=false,Delete=false  # Argo CD
