# One CSI driver as it was observed under Rook 1.17.9. The lab's TestCSITakeover runs it too.
apiVersion: storage.k8s.io/v1
kind: CSIDriver
metadata: {name: $DRIVER}
spec: {attachRequired: true, fsGroupPolicy: File, podInfoOnMount: false, seLinuxMount: true}
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: csi-$TYPEplugin, namespace: $NS}
spec:
  selector: {matchLabels: {app: csi-$TYPEplugin}}
  updateStrategy: {type: RollingUpdate, rollingUpdate: {maxUnavailable: 1}}
  template:
    metadata: {labels: {app: csi-$TYPEplugin, contains: csi-$TYPEplugin-metrics}}
    spec:
      serviceAccountName: rook-csi-$TYPE-plugin-sa
      priorityClassName: system-node-critical
      hostNetwork: true
      hostPID: true
      affinity: {nodeAffinity: {}}
      tolerations: [{key: dedicated, operator: Exists}]
      containers:
        - name: driver-registrar
          image: registry.k8s.io/sig-storage/csi-node-driver-registrar:v2.13.0
          args: [--v=0, --csi-address=/csi/csi.sock, --kubelet-registration-path=/var/lib/kubelet/plugins/$DRIVER/csi.sock]
          resources: {limits: {memory: 256Mi}, requests: {cpu: 10m, memory: 128Mi}}
          securityContext: {privileged: true}
          volumeMounts: [{name: plugin-dir, mountPath: /csi}, {name: registration-dir, mountPath: /registration}]
        - name: csi-$TYPEplugin
          image: quay.io/cephcsi/cephcsi:v3.14.2
          imagePullPolicy: IfNotPresent
          args:
            - --nodeid=$(NODE_ID)
            - --endpoint=$(CSI_ENDPOINT)
            - --v=0
            - --type=$TYPE
            - --nodeserver=true
            - --drivername=$DRIVER
            - --pidlimit=-1
            - --logtostderr=false
            - --alsologtostderr=true
            - --log_file=/var/lib/rook/$DRIVER/log/node-plugin/csi-$TYPEplugin.log
            - $FLAG
          securityContext: {privileged: true}
          env:
            - {name: NODE_ID, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
            - {name: CSI_ENDPOINT, value: "unix:///csi/csi.sock"}
          resources: {limits: {memory: 1Gi}, requests: {cpu: 10m, memory: 512Mi}}
          volumeMounts:
            - {name: plugin-dir, mountPath: /csi}
            - {name: pods-mount-dir, mountPath: /var/lib/kubelet/pods, mountPropagation: Bidirectional}
            - {name: csi-plugins-dir, mountPath: /var/lib/kubelet/plugins, mountPropagation: Bidirectional}
            - {name: host-dev, mountPath: /dev}
            - {name: host-sys, mountPath: /sys}
            - {name: lib-modules, mountPath: /lib/modules, readOnly: true}
            - {name: ceph-csi-configs, mountPath: /etc/ceph-csi-config/}
            - {name: keys-tmp-dir, mountPath: /tmp/csi/keys}
            - {name: csi-log, mountPath: /var/lib/rook/$DRIVER/log/node-plugin}
        - name: log-collector
          image: quay.io/cephcsi/cephcsi:v3.14.2
          command: [/bin/sh, -c, "trap '' TERM; while true; do sleep 900; done"] # it outlasts any grace period
      volumes:
        - {name: host-dev, hostPath: {path: /dev}}
        - {name: host-sys, hostPath: {path: /sys}}
        - {name: lib-modules, hostPath: {path: /lib/modules}}
        - {name: keys-tmp-dir, emptyDir: {medium: Memory}}
        - {name: csi-log, hostPath: {path: /var/lib/rook/$DRIVER/log/node-plugin, type: DirectoryOrCreate}}
        - name: ceph-csi-configs
          projected:
            sources:
              - configMap: {name: rook-ceph-csi-config, items: [{key: csi-cluster-config-json, path: config.json}]}
              - configMap: {name: rook-ceph-csi-mapping-config, items: [{key: csi-mapping-config-json, path: cluster-mapping.json}]}
        - {name: plugin-dir, hostPath: {path: /var/lib/kubelet/plugins/$DRIVER/, type: DirectoryOrCreate}}
        - {name: pods-mount-dir, hostPath: {path: /var/lib/kubelet/pods, type: Directory}}
        - {name: csi-plugins-dir, hostPath: {path: /var/lib/kubelet/plugins, type: Directory}}
        - {name: registration-dir, hostPath: {path: /var/lib/kubelet/plugins_registry/, type: Directory}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: csi-$TYPEplugin-provisioner, namespace: $NS}
spec:
  replicas: 1
  selector: {matchLabels: {app: csi-$TYPEplugin-provisioner}}
  strategy: {type: Recreate}
  template:
    metadata: {labels: {app: csi-$TYPEplugin-provisioner, contains: csi-$TYPEplugin-metrics}}
    spec:
      serviceAccountName: rook-csi-$TYPE-provisioner-sa
      priorityClassName: system-cluster-critical
      containers:
        - name: csi-provisioner
          image: registry.k8s.io/sig-storage/csi-provisioner:v5.2.0
          args:
            - --csi-address=$(ADDRESS)
            - --v=0
            - --timeout=2m30s
            - --leader-election=true
            - --leader-election-namespace=$NS
            - --leader-election-lease-duration=2m17s
            - --leader-election-renew-deadline=1m47s
            - --leader-election-retry-period=26s
            - --retry-interval-start=500ms
            - --extra-create-metadata=true
            - --prevent-volume-mode-conversion=true
            - --feature-gates=HonorPVReclaimPolicy=true
            - --feature-gates=CrossNamespaceVolumeDataSource=false
          env: [{name: ADDRESS, value: "unix:///csi/csi-provisioner.sock"}]
          resources: {limits: {memory: 256Mi}, requests: {cpu: 10m, memory: 128Mi}}
          volumeMounts: [{name: socket-dir, mountPath: /csi}]
        - name: csi-resizer
          image: registry.k8s.io/sig-storage/csi-resizer:v1.13.2
          args:
            - --csi-address=$(ADDRESS)
            - --v=0
            - --timeout=2m30s
            - --leader-election=true
            - --leader-election-namespace=$NS
            - --leader-election-lease-duration=2m17s
            - --leader-election-renew-deadline=1m47s
            - --leader-election-retry-period=26s
            - --handle-volume-inuse-error=false
            - --feature-gates=RecoverVolumeExpansionFailure=true
          env: [{name: ADDRESS, value: "unix:///csi/csi-provisioner.sock"}]
          resources: {limits: {memory: 256Mi}, requests: {cpu: 10m, memory: 128Mi}}
          volumeMounts: [{name: socket-dir, mountPath: /csi}]
        - name: csi-attacher
          image: registry.k8s.io/sig-storage/csi-attacher:v4.8.1
          args:
            - --csi-address=$(ADDRESS)
            - --v=0
            - --timeout=2m30s
            - --leader-election=true
            - --leader-election-namespace=$NS
            - --leader-election-lease-duration=2m17s
            - --leader-election-renew-deadline=1m47s
            - --leader-election-retry-period=26s
          env: [{name: ADDRESS, value: "unix:///csi/csi-provisioner.sock"}]
          resources: {limits: {memory: 256Mi}, requests: {cpu: 10m, memory: 128Mi}}
          volumeMounts: [{name: socket-dir, mountPath: /csi}]
        - name: csi-snapshotter
          image: registry.k8s.io/sig-storage/csi-snapshotter:v8.2.1
          args:
            - --csi-address=$(ADDRESS)
            - --v=0
            - --timeout=2m30s
            - --leader-election=true
            - --leader-election-namespace=$NS
            - --leader-election-lease-duration=2m17s
            - --leader-election-renew-deadline=1m47s
            - --leader-election-retry-period=26s
            - --extra-create-metadata=true
            - --feature-gates=CSIVolumeGroupSnapshot=true
          env: [{name: ADDRESS, value: "unix:///csi/csi-provisioner.sock"}]
          resources: {limits: {memory: 256Mi}, requests: {cpu: 10m, memory: 128Mi}}
          volumeMounts: [{name: socket-dir, mountPath: /csi}]
        - name: csi-$TYPEplugin
          image: quay.io/cephcsi/cephcsi:v3.14.2
          imagePullPolicy: IfNotPresent
          args:
            - --nodeid=$(NODE_ID)
            - --endpoint=$(CSI_ENDPOINT)
            - --v=0
            - --type=$TYPE
            - --controllerserver=true
            - --drivername=$DRIVER
            - --pidlimit=-1
            - --logtostderr=false
            - --alsologtostderr=true
            - --log_file=/var/lib/rook/$DRIVER/log/controller-plugin/csi-$TYPEplugin.log
          env:
            - {name: NODE_ID, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
            - {name: CSI_ENDPOINT, value: "unix:///csi/csi-provisioner.sock"}
          resources: {limits: {memory: 1Gi}, requests: {cpu: 10m, memory: 512Mi}}
          volumeMounts:
            - {name: socket-dir, mountPath: /csi}
            - {name: host-dev, mountPath: /dev}
            - {name: host-sys, mountPath: /sys}
            - {name: lib-modules, mountPath: /lib/modules, readOnly: true}
            - {name: ceph-csi-configs, mountPath: /etc/ceph-csi-config/}
            - {name: keys-tmp-dir, mountPath: /tmp/csi/keys}
            - {name: csi-log, mountPath: /var/lib/rook/$DRIVER/log/controller-plugin}
        - name: log-collector
          image: quay.io/cephcsi/cephcsi:v3.14.2
          command: [/bin/sh, -c, "trap '' TERM; while true; do sleep 900; done"] # it outlasts any grace period
      volumes:
        - {name: host-dev, hostPath: {path: /dev}}
        - {name: host-sys, hostPath: {path: /sys}}
        - {name: lib-modules, hostPath: {path: /lib/modules}}
        - {name: keys-tmp-dir, emptyDir: {medium: Memory}}
        - {name: csi-log, hostPath: {path: /var/lib/rook/$DRIVER/log/controller-plugin, type: DirectoryOrCreate}}
        - name: ceph-csi-configs
          projected:
            sources:
              - configMap: {name: rook-ceph-csi-config, items: [{key: csi-cluster-config-json, path: config.json}]}
              - configMap: {name: rook-ceph-csi-mapping-config, items: [{key: csi-mapping-config-json, path: cluster-mapping.json}]}
        - {name: socket-dir, emptyDir: {medium: Memory}}
