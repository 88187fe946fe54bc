# The workloads that ceph-csi-operator 1.0 builds for an RBD Driver.
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: $DRIVER-nodeplugin}
spec:
  selector: {matchLabels: {app: $DRIVER-nodeplugin}}
  updateStrategy: {type: RollingUpdate}
  template:
    metadata: {labels: {app: $DRIVER-nodeplugin}}
    spec:
      serviceAccountName: $PREFIXrbd-nodeplugin-sa
      priorityClassName: system-node-critical
      hostNetwork: true
      hostPID: true
      dnsPolicy: ClusterFirstWithHostNet
      containers:
        - name: csi-rbdplugin
          image: $plugin
          args:
            - --v=0
            - --type=rbd
            - --nodeserver=true
            - --nodeid=$(NODE_ID)
            - --drivername=$DRIVER
            - --enable-fencing=false
            - --endpoint=unix:///csi/csi.sock
            - --pidlimit=-1
            - --stagingpath=/var/lib/kubelet/plugins/kubernetes.io/csi/
          securityContext: {privileged: true, allowPrivilegeEscalation: true, capabilities: {add: [SYS_ADMIN], drop: [All]}}
          env:
            - {name: POD_IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
            - {name: NODE_ID, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
            - {name: POD_NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
          volumeMounts:
            - {name: host-dev, mountPath: /dev}
            - {name: host-sys, mountPath: /sys}
            - {name: lib-modules, mountPath: /lib/modules, readOnly: true}
            - {name: keys-tmp-dir, mountPath: /tmp/csi/keys}
            - {name: ceph-csi-config, mountPath: /etc/ceph-csi-config}
            - {name: oidc-token, mountPath: /run/secrets/tokens, readOnly: true}
            - {name: host-run-mount, mountPath: /run/mount}
            - {name: plugin-dir, mountPath: /csi}
            - {name: plugin-mount-dir, mountPath: /var/lib/kubelet/plugins, mountPropagation: Bidirectional}
            - {name: pods-mount-dir, mountPath: /var/lib/kubelet/pods, mountPropagation: Bidirectional}
        - name: driver-registrar
          image: $registrar
          args: [--v=0, --kubelet-registration-path=/var/lib/kubelet/plugins/$DRIVER/csi.sock, "--csi-address=unix:///csi/csi.sock"]
          securityContext: {privileged: true, capabilities: {drop: [All]}}
          volumeMounts: [{name: plugin-dir, mountPath: /csi}, {name: registration-dir, mountPath: /registration}]
      volumes:
        - {name: host-dev, hostPath: {path: /dev}}
        - {name: host-sys, hostPath: {path: /sys}}
        - {name: lib-modules, hostPath: {path: /lib/modules}}
        - {name: keys-tmp-dir, emptyDir: {medium: Memory}}
        - {name: ceph-csi-config, configMap: {name: ceph-csi-config}}
        - {name: oidc-token, projected: {sources: [{serviceAccountToken: {path: oidc-token, audience: ceph-csi-kms, expirationSeconds: 3600}}]}}
        - {name: host-run-mount, hostPath: {path: /run/mount}}
        - {name: plugin-dir, hostPath: {path: /var/lib/kubelet/plugins/$DRIVER, type: DirectoryOrCreate}}
        - {name: plugin-mount-dir, hostPath: {path: /var/lib/kubelet/plugins, type: Directory}}
        - {name: pods-mount-dir, hostPath: {path: /var/lib/kubelet/pods, type: Directory}}
        - {name: registration-dir, hostPath: {path: /var/lib/kubelet/plugins_registry, type: Directory}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: $DRIVER-ctrlplugin}
spec:
  replicas: 1
  selector: {matchLabels: {app: $DRIVER-ctrlplugin}}
  strategy: {type: Recreate}
  template:
    metadata: {labels: {app: $DRIVER-ctrlplugin}}
    spec:
      serviceAccountName: $PREFIXrbd-ctrlplugin-sa
      priorityClassName: system-cluster-critical
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - {labelSelector: {matchLabels: {app: $DRIVER-ctrlplugin}}, topologyKey: kubernetes.io/hostname}
      containers:
        - name: csi-rbdplugin
          image: $plugin
          args:
            - --type=rbd
            - --v=0
            - --endpoint=unix:///csi/csi.sock
            - --nodeid=$(NODE_ID)
            - --controllerserver=true
            - --drivername=$DRIVER
            - --pidlimit=-1
            - --enable-fencing=false
          env:
            - {name: POD_IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
            - {name: NODE_ID, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
            - {name: POD_NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
          volumeMounts:
            - {name: host-dev, mountPath: /dev}
            - {name: host-sys, mountPath: /sys}
            - {name: lib-modules, mountPath: /lib/modules, readOnly: true}
            - {name: keys-tmp-dir, mountPath: /tmp/csi/keys}
            - {name: ceph-csi-config, mountPath: /etc/ceph-csi-config}
            - {name: oidc-token, mountPath: /run/secrets/tokens, readOnly: true}
            - {name: socket-dir, mountPath: /csi}
        - name: csi-provisioner
          image: $provisioner
          args:
            - --leader-election-namespace=$NS
            - --leader-election-lease-duration=137s
            - --leader-election-renew-deadline=107s
            - --leader-election-retry-period=26s
            - --leader-election=true
            - --v=0
            - --csi-address=unix:///csi/csi.sock
            - --timeout=150s
            - --retry-interval-start=500ms
            - --default-fstype=ext4
            - --prevent-volume-mode-conversion=true
            - --default-fstype=ext4
            - --feature-gates=Topology=false
            - --extra-create-metadata=true
          volumeMounts: [{name: socket-dir, mountPath: /csi}]
        - name: csi-resizer
          image: $resizer
          args:
            - --leader-election-namespace=$NS
            - --leader-election-lease-duration=137s
            - --leader-election-renew-deadline=107s
            - --leader-election-retry-period=26s
            - --leader-election=true
            - --v=0
            - --csi-address=unix:///csi/csi.sock
            - --timeout=150s
            - --handle-volume-inuse-error=false
            - --feature-gates=RecoverVolumeExpansionFailure=true
          volumeMounts: [{name: socket-dir, mountPath: /csi}]
        - name: csi-attacher
          image: $attacher
          args:
            - --leader-election-namespace=$NS
            - --leader-election-lease-duration=137s
            - --leader-election-renew-deadline=107s
            - --leader-election-retry-period=26s
            - --leader-election=true
            - --v=0
            - --csi-address=unix:///csi/csi.sock
            - --timeout=150s
            - --default-fstype=ext4
          volumeMounts: [{name: socket-dir, mountPath: /csi}]
        - name: csi-snapshotter
          image: $snapshotter
          args:
            - --leader-election-namespace=$NS
            - --leader-election-lease-duration=137s
            - --leader-election-renew-deadline=107s
            - --leader-election-retry-period=26s
            - --leader-election=true
            - --v=0
            - --csi-address=unix:///csi/csi.sock
            - --timeout=150s
            - --extra-create-metadata=true
          volumeMounts: [{name: socket-dir, mountPath: /csi}]
      volumes:
        - {name: host-dev, hostPath: {path: /dev}}
        - {name: host-sys, hostPath: {path: /sys}}
        - {name: lib-modules, hostPath: {path: /lib/modules}}
        - {name: keys-tmp-dir, emptyDir: {medium: Memory}}
        - {name: ceph-csi-config, configMap: {name: ceph-csi-config}}
        - {name: oidc-token, projected: {sources: [{serviceAccountToken: {path: oidc-token, audience: ceph-csi-kms, expirationSeconds: 3600}}]}}
        - {name: socket-dir, emptyDir: {medium: Memory}}
