apiVersion: ceph.rook.io/v1
kind: CephCluster
metadata:
  name: rook-ceph
  namespace: rook-ceph
spec:
  cephVersion:
    image: localhost/ceph:lab
    imagePullPolicy: IfNotPresent
  dataDirHostPath: /var/lib/rook
  mon:
    count: 3
  mgr:
    count: 2
  crashCollector:
    disable: true
  monitoring:
    metricsDisabled: true
  healthCheck:
    # CSI gets aes keys by default, because aes256k keys need Linux 7.0. Ceph
    # warns about them; docs/operations/key-rotation.md explains how to switch.
    muteHealthWarning:
      AUTH_INSECURE_CLIENT_KEY_TYPE: {policy: mute}
      AUTH_INSECURE_KEYS_ALLOWED: {policy: mute}
      AUTH_INSECURE_KEYS_CREATABLE: {policy: mute}
  storage:
    useAllNodes: true
    useAllDevices: true
