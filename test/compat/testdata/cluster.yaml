# A cluster with every type of daemon. The hashes in released.tsv depend on it, so change it only to add a new type.
# The operator runs at each "Then", so that the OSDs always get the same IDs.
apiVersion: ceph.rook.io/v1
kind: CephCluster
metadata: {name: rook-ceph}
spec:
  cephVersion: {image: "quay.io/ceph/ceph:v20.2.4"}
  dataDirHostPath: /var/lib/rook
  mon: {count: 1}
  mgr: {count: 1}
  dashboard: {enabled: true, ssl: false}
  monitoring: {enabled: false}
  logCollector: {enabled: true, periodicity: daily, maxLogSize: 500M}
  resources:
    osd: {limits: {memory: 4Gi}}
  storage: {useAllNodes: true, deviceFilter: "^sdb$"}
# Then:
apiVersion: ceph.rook.io/v1
kind: CephCluster
metadata: {name: rook-ceph}
spec:
  storage:
    storageClassDeviceSets:
      - name: set
        count: 1
        encrypted: true
        volumeClaimTemplates:
          - metadata: {name: data}
            spec: {storageClassName: fast, volumeMode: Block, accessModes: [ReadWriteOnce], resources: {requests: {storage: 10Gi}}}
# Then:
apiVersion: ceph.rook.io/v1
kind: CephBlockPool
metadata: {name: my}
spec: {failureDomain: osd, replicated: {size: 2}}
---
apiVersion: ceph.rook.io/v1
kind: CephFilesystem
metadata: {name: my}
spec:
  metadataPool: {failureDomain: osd, replicated: {size: 2}}
  dataPools: [{failureDomain: osd, replicated: {size: 2}}]
  metadataServer: {activeCount: 1}
---
apiVersion: ceph.rook.io/v1
kind: CephObjectStore
metadata: {name: my}
spec:
  metadataPool: {failureDomain: osd, replicated: {size: 2}}
  dataPool: {failureDomain: osd, replicated: {size: 2}}
  gateway: {port: 80, instances: 1}
---
apiVersion: ceph.rook.io/v1
kind: CephNFS
metadata: {name: my}
spec: {server: {active: 1}}
---
apiVersion: ceph.rook.io/v1
kind: CephNVMeOFGateway
metadata: {name: my}
spec: {image: "nvmeof:1", pool: my, group: g, instances: 1}
---
apiVersion: ceph.rook.io/v1
kind: CephRBDMirror
metadata: {name: my}
spec: {count: 1}
---
apiVersion: ceph.rook.io/v1
kind: CephFilesystemMirror
metadata: {name: my}
spec: {}
---
apiVersion: ceph.rook.io/v1
kind: CephCOSIDriver
metadata: {name: ceph-cosi-driver}
spec: {deploymentStrategy: Always}
---
{apiVersion: csi.ceph.io/v1, kind: Driver, metadata: {name: rook-ceph.rbd.csi.ceph.com}, spec: {}}
---
{apiVersion: csi.ceph.io/v1, kind: Driver, metadata: {name: rook-ceph.cephfs.csi.ceph.com}, spec: {log: {rotation: {periodicity: daily}}}}
---
{apiVersion: csi.ceph.io/v1, kind: Driver, metadata: {name: rook-ceph.nfs.csi.ceph.com}, spec: {}}
---
{apiVersion: csi.ceph.io/v1, kind: Driver, metadata: {name: rook-ceph.nvmeof.csi.ceph.com}, spec: {}}
