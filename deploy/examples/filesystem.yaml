# A shared filesystem with one MDS rank and a standby-replay daemon.
apiVersion: ceph.rook.io/v1
kind: CephFilesystem
metadata:
  name: myfs               # also the name in Ceph
  namespace: rook-ceph
spec:
  # The pool of directories and inodes, "myfs-metadata". Fast disks pay off.
  metadataPool:
    replicated:
      size: 3
      requireSafeReplicaSize: true
  # Pools of file contents. The first is the default pool for good. Name each one:
  # a pool without a name is named after its index in this list.
  dataPools:
    - name: replicated     # "myfs-replicated" in Ceph
      failureDomain: host
      replicated:
        size: 3
        requireSafeReplicaSize: true
  # Keep data when this object is deleted by mistake.
  preserveFilesystemOnDelete: true
  metadataServer:
    activeCount: 1         # ranks
    activeStandby: true    # a standby follows each rank's journal: fast failover
    # standbyCount: 2      # default: activeCount with activeStandby, otherwise 0
    placement:
      # Keep the daemons of this filesystem on separate hosts.
      podAntiAffinity:
        requiredDuringSchedulingIgnoredDuringExecution:
          - labelSelector:
              matchExpressions:
                - key: app
                  operator: In
                  values: [rook-ceph-mds]
                - key: rook_file_system
                  operator: In
                  values: [myfs]
            topologyKey: kubernetes.io/hostname
    # Half of the memory limit becomes the size of the MDS cache.
    resources:
      requests:
        cpu: "1"
        memory: 4Gi
      limits:
        memory: 4Gi
    priorityClassName: system-cluster-critical
---
# Where CSI volumes go. It is created automatically if omitted; here it is spread
# over the MDS ranks.
apiVersion: ceph.rook.io/v1
kind: CephFilesystemSubVolumeGroup
metadata:
  name: myfs-csi
  namespace: rook-ceph
spec:
  name: csi                # the name in Ceph
  filesystemName: myfs
  pinning:
    distributed: 1
