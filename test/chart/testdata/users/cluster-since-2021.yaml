# A home lab's values, which have only ever grown.
operatorNamespace: rook-ceph
pspEnable: false
kubeVersion: "1.23"
x-small: &small {requests: {cpu: 50m}}
fstype: xfs
enableDiscoveryDaemon: true
dashboard: {enabled: true}
toolbox:
  enabled: "false"
  image: rook/ceph:v1.10.0
  resources: *small
  tolerations: [{operator: Exists, comment: everywhere}]
monitoring:
  enabled: true
  prometheusRuleOverrides: {CephOsdDown: {for: 1m}}
ingress:
  dashboard:
    enabled: true
    annotations: {nginx.ingress.kubernetes.io/ssl-redirect: false}
    host: {path: /ceph}
    tls: [{hosts: [ceph.example], secret: tls}]
cephImage: {tag: v20.2.4}
cephClusterSpec:
  cephVersion: {image: "quay.io/ceph/ceph:v19.2.3"}
  cephConfig:
    global: {bdev_enable_discard: true, osd_max_backfills: 2, osd_memory_target: 4294967296}
  mgr:
    count: "2"
    placement: {tolerations: [{operator: Exists}]}
    modules: [{name: pg_autoscaler, enabled: true}, null]
  monitoring: {rulesNamespace: rook-ceph}
  placement:
    all:
      nodeSelector: {role: storage}
      tolerations: [{key: storage, operator: Exists, efect: NoSchedule}]
  resources:
    osd: {limits: null, requests: {cpu: 1, memory: 2Gi}}
  crashCollector: {disabled: true}
  storage:
    useAllNodes: false
    useAllDevices: false
    nodes:
      - name: one
        deviceFilter:
        devices: [{name: /dev/disk/by-id/nvme-a}]
cephBlockPools:
  - name: ceph-blockpool
    failureDomain: host
    spec:
      replicated: {size: 3, requireSafeReplicaSize: true, min_size: 2}
    storageClass:
      enabled: true
      name: ceph-block
      mountOptions: [discard]
      allowedTopologies: {}
      parameters: {imageFormat: 2, csi.storage.k8s.io/fstype: "{{ .Values.fstype }}"}
cephFileSystems:
  shared:
    name: shared
    spec:
      metadataPool: {replicated: {size: 3}}
      dataPools: [{name: data0, replicated: {size: 3}}]
      metadataServer: {activeCount: 1, activestandby: true, resources: *small}
cephObjectStores:
  - name: s3
    spec:
      metadataPool: {replicated: {size: 3}}
      dataPool: {replicated: {size: 3}}
      gateway: {port: 80, type: s3, securePort: null}
      healthCheck: {bucket: {disabled: true}}
    storageClass: {enabled: false}
    ingress: {enabled: true}
