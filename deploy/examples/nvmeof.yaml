# Failover between gateways is untested. See docs/guides/nvmeof.md.
#
# NVMe over TCP gateways for RBD images. The gateways of a group provide failover for
# each other; initiators connect to all of them and keep a path when one fails.
#
# The pool in which gateways keep their state:
apiVersion: ceph.rook.io/v1
kind: CephBlockPool
metadata:
  name: nvmeof
  namespace: rook-ceph
spec:
  name: .nvmeof
  failureDomain: host
  replicated:
    size: 3
    requireSafeReplicaSize: true
---
apiVersion: ceph.rook.io/v1
kind: CephNVMeOFGateway
metadata:
  name: gateway
  namespace: rook-ceph
spec:
  # docs:start gateway
  group: group-a           # subsystems belong to the group
  instances: 2
  # The image that the running Ceph release names if omitted.
  # image: quay.io/ceph/nvmeof:1.5
  # TCP ports; these are the defaults.
  ports:
    ioPort: 4420           # I/O of the initiators
    gatewayPort: 5500      # management
    monitorPort: 5499      # always gatewayPort - 1
    discoveryPort: 8009
  # docs:end gateway
  # Options of nvmeof.conf, by section.
  # nvmeofConfig:
  #   gateway-logs:
  #     log_level: DEBUG
  placement:
    # One gateway on a host.
    podAntiAffinity:
      requiredDuringSchedulingIgnoredDuringExecution:
        - labelSelector:
            matchLabels:
              app: rook-ceph-nvmeof
          topologyKey: kubernetes.io/hostname
  resources:
    requests:
      cpu: "4"             # SPDK polls on four CPUs, unless spdk.tgt_cmd_extra_args has a mask
      memory: 5Gi          # SPDK alone takes spdk.mem_size, by default 4 GiB
    limits:
      memory: 8Gi
