# Values of the chart rook-ceph-cluster, for nodes in three zones and the disks of a cloud. See docs/guides/osds-on-pvcs.md.
# Replace the class "fast" with one that has volumeBindingMode: WaitForFirstConsumer.
#
# Mons, OSDs, copies, MDSs and gateways spread over the zones by themselves.
cephClusterSpec:
  mon:
    volumeClaimTemplate:
      spec:
        storageClassName: fast
        resources: {requests: {storage: 20Gi}}
  storage:
    # An OSD's share of the data grows with its volume.
    allowOsdCrushWeightUpdate: true
    storageClassDeviceSets:
      - name: set1
        # A multiple of the number of zones, because each zone holds a copy of everything.
        count: 3
        # An OSD can move to another node of its zone.
        portable: true
        volumeClaimTemplates:
          - metadata: {name: data}
            spec:
              storageClassName: fast
              volumeMode: Block
              accessModes: [ReadWriteOnce]
              resources: {requests: {storage: 500Gi}}
cephBlockPools:
  # Ceph creates this pool by host. Two of its copies on one node would hold up that node's drain.
  - name: builtin-mgr
    spec:
      name: .mgr
      failureDomain: zone
      enableCrushUpdates: true
      replicated: {size: 3}
    storageClass: {enabled: false}
  # The chart's default, which is repeated because Helm replaces a list as a whole.
  - name: ceph-blockpool
    spec:
      replicated: {size: 3}
    storageClass:
      enabled: true
      name: ceph-block
      isDefault: true
      useRookDefaults: true
      parameters:
        imageFormat: "2"
        csi.storage.k8s.io/fstype: ext4
        csi.storage.k8s.io/provisioner-secret-name: rook-csi-rbd-provisioner
        csi.storage.k8s.io/provisioner-secret-namespace: "{{ .Release.Namespace }}"
        csi.storage.k8s.io/controller-expand-secret-name: rook-csi-rbd-provisioner
        csi.storage.k8s.io/controller-expand-secret-namespace: "{{ .Release.Namespace }}"
        csi.storage.k8s.io/controller-publish-secret-name: rook-csi-rbd-provisioner
        csi.storage.k8s.io/controller-publish-secret-namespace: "{{ .Release.Namespace }}"
        csi.storage.k8s.io/node-stage-secret-name: rook-csi-rbd-node
        csi.storage.k8s.io/node-stage-secret-namespace: "{{ .Release.Namespace }}"
