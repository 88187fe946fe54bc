# NFS servers (version 4) for CephFS. Exports are declared below
# or created with the mgr, for example from the toolbox:
#   ceph nfs export create cephfs my-nfs /shared myfs
# and are offered by every server. Each server has a Service,
# rook-ceph-nfs-my-nfs-a and so on; a client stays with the one it mounts from.
#
# The pool of exports and of the servers' records:
apiVersion: ceph.rook.io/v1
kind: CephBlockPool
metadata:
  name: builtin-nfs
  namespace: rook-ceph
spec:
  name: .nfs
  failureDomain: host
  replicated:
    size: 3
    requireSafeReplicaSize: true
---
apiVersion: ceph.rook.io/v1
kind: CephNFS
metadata:
  name: my-nfs
  namespace: rook-ceph
spec:
  server:
    # Kubernetes reschedules a failed server. With several, distribute clients
    # manually: there is no failover between servers.
    active: 1
    logLevel: NIV_INFO
    resources:
      requests:
        cpu: 500m
        memory: 1Gi
      limits:
        memory: 4Gi
  # exports:
  #   - pseudoPath: /projects
  #     filesystemName: myfs
  #     path: /volumes/projects
  #     clients:
  #       - addresses: [10.0.0.0/8]
  # Users from a directory and Kerberos authentication; omit to trust the user
  # ids that clients send. New exports then need a ticket, unless their sectype has sys.
  # security:
  #   kerberos:
  #     domainName: example.com       # the realm in lower case
  #     configFiles:
  #       volumeSource:
  #         configMap:
  #           name: my-krb5-conf      # fragments of krb5.conf, named *.conf
  #     keytabFile:
  #       volumeSource:
  #         secret:
  #           secretName: my-krb5-keytab  # has nfs/<the name that clients mount>
  #           defaultMode: 0600
  #           items:
  #             - key: keytab
  #               path: krb5.keytab
  #   sssd:
  #     sidecar:
  #       image: registry.example.com/sssd:1
  #       sssdConfigFile:
  #         volumeSource:
  #           secret:
  #             secretName: my-sssd-conf
  #             defaultMode: 0600
