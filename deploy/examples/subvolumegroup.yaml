# A directory for the volumes of a tenant, with a quota for all of them.
apiVersion: ceph.rook.io/v1
kind: CephFilesystemSubVolumeGroup
metadata:
  name: group-a
  namespace: rook-ceph
spec:
  filesystemName: myfs     # a CephFilesystem in the same namespace
  # The name in Ceph; metadata.name if omitted.
  # name: group-a
  # All volumes together. Omit for no limit.
  quota: 100Gi
  # The data pool, by its full name; the filesystem's first if omitted.
  dataPoolName: myfs-replicated
  # How the group is spread over MDS ranks: at most one of
  #   distributed: 1   each volume on a rank by the hash of its name (default)
  #   export: 0        the whole group on this rank
  #   random: 0.01     each directory, with this chance, on a random rank
  pinning:
    distributed: 1
  # The clusterID for StorageClasses. If omitted, it is a hash:
  #   kubectl -n rook-ceph get cephfilesystemsubvolumegroup group-a \
  #     -o jsonpath='{.status.info.clusterID}'
  # clusterID: group-a
