# Rook 1.20 and newer leave the drivers to this chart. Each has one controller pod by default.
operatorConfig:
  namespace: rook-ceph
  driverSpecDefaults:
    imageSet: {name: rook-csi-operator-image-set-configmap}
    controllerPlugin: {priorityClassName: system-cluster-critical}
    nodePlugin: {priorityClassName: system-node-critical}
    # The sidecar for log rotation ignores SIGTERM, so each pod would take 30 seconds to stop.
    log: &log {rotation: {enabled: false}}
drivers:
  rbd: {enabled: true, name: rook-ceph.rbd.csi.ceph.com, log: *log}
  cephfs: {enabled: true, name: rook-ceph.cephfs.csi.ceph.com, log: *log}
  nfs: {enabled: false}
  nvmeof: {enabled: false}
