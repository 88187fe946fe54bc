# The chart's default pool, filesystem and store, without the resource requests.
toolbox: {image: ""}
cephBlockPools:
  - name: ceph-blockpool
    spec: &pool {replicated: {size: 3}}
    storageClass:
      enabled: true
      name: rook-ceph-block
      parameters:
        imageFeatures: layering
        csi.storage.k8s.io/provisioner-secret-name: rook-csi-rbd-provisioner
        csi.storage.k8s.io/provisioner-secret-namespace: "{{ .Release.Namespace }}"
        csi.storage.k8s.io/controller-expand-secret-name: rook-csi-rbd-provisioner
        csi.storage.k8s.io/controller-expand-secret-namespace: "{{ .Release.Namespace }}"
        csi.storage.k8s.io/node-stage-secret-name: rook-csi-rbd-node
        csi.storage.k8s.io/node-stage-secret-namespace: "{{ .Release.Namespace }}"
cephFileSystems:
  - name: ceph-filesystem
    spec:
      metadataPool: *pool
      dataPools: [{name: data0, replicated: {size: 3}}]
      metadataServer: {activeCount: 1, activeStandby: true}
    storageClass:
      enabled: true
      name: rook-cephfs
      parameters:
        csi.storage.k8s.io/provisioner-secret-name: rook-csi-cephfs-provisioner
        csi.storage.k8s.io/provisioner-secret-namespace: "{{ .Release.Namespace }}"
        csi.storage.k8s.io/controller-expand-secret-name: rook-csi-cephfs-provisioner
        csi.storage.k8s.io/controller-expand-secret-namespace: "{{ .Release.Namespace }}"
        csi.storage.k8s.io/node-stage-secret-name: rook-csi-cephfs-node
        csi.storage.k8s.io/node-stage-secret-namespace: "{{ .Release.Namespace }}"
cephObjectStores:
  - name: ceph-objectstore
    spec:
      metadataPool: *pool
      dataPool: {erasureCoded: {dataChunks: 2, codingChunks: 1}}
      preservePoolsOnDelete: true
      gateway: {port: 80, instances: 1}
    storageClass: {enabled: true, name: ceph-bucket, parameters: {region: us-east-1}}
