# The running cluster of TestEveryEditHasAnEffect. Features are on, so that their details matter.
apiVersion: v1
kind: Secret
metadata: {name: first}
data:
  first: MQ==
  other: Mg==
  token: MQ==
  cabundle: MQ==
  OS_AUTH_TYPE: cGFzc3dvcmQ=
  OS_IDENTITY_API_VERSION: Mw==
  OS_USERNAME: MQ==
  OS_PASSWORD: MQ==
  OS_PROJECT_NAME: MQ==
  OS_PROJECT_DOMAIN_NAME: MQ==
  OS_USER_DOMAIN_NAME: MQ==
---
apiVersion: v1
kind: Secret
metadata: {name: other}
data: {first: Mw==, token: Mw==}
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: first}
provisioner: example.com/disks
allowVolumeExpansion: true
---
apiVersion: ceph.rook.io/v1
kind: CephCluster
metadata: {name: rook-ceph}
spec:
  cephVersion: {image: "quay.io/ceph/ceph:v20.2.4"}
  dataDirHostPath: /var/lib/rook
  cephConfigFromSecret: {global: {osd_max_backfills: {name: first, key: first}}}
  csi: {readAffinity: {enabled: true}}
  dashboard: {enabled: true, prometheusEndpoint: "http://prometheus"}
  disruptionManagement: {managePodBudgets: true}
  logCollector: {enabled: true}
  mgr: {count: 2, modules: [{name: balancer, enabled: true}]}
  mon: {count: 3}
  monitoring: {enabled: true}
  storage:
    deviceFilter: ^sdb
    nodes: [{name: n1}, {name: n2}, {name: n3}]
---
apiVersion: ceph.rook.io/v1
kind: CephBlockPool
metadata: {name: pool}
spec: {replicated: {size: 2}}
---
apiVersion: ceph.rook.io/v1
kind: CephFilesystem
metadata: {name: fs}
spec:
  metadataPool: {replicated: {size: 2}}
  dataPools: [{name: data, replicated: {size: 2}}]
  metadataServer: {activeCount: 1, resources: {limits: {memory: 4Gi}}}
---
apiVersion: ceph.rook.io/v1
kind: CephObjectStore
metadata: {name: store}
spec:
  metadataPool: {replicated: {size: 2}}
  dataPool: {replicated: {size: 2}}
  gateway:
    port: 80
    instances: 1
    rgwConfigFromSecret: {rgw_max_listing_results: {name: first, key: first}}
