--- # CSIDriver
apiVersion: storage.k8s.io/v1
kind: CSIDriver
metadata:
  annotations:
    csi.ceph.io/ownerref: '{"Namespace":"rook-ceph","Name":"rook-ceph.nvmeof.csi.ceph.com"}'
  name: rook-ceph.nvmeof.csi.ceph.com
spec:
  attachRequired: false
  fsGroupPolicy: None
  podInfoOnMount: true
  seLinuxMount: true
--- # DaemonSet
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: rook-ceph.nvmeof.csi.ceph.com-nodeplugin
  namespace: rook-ceph
  ownerReferences:
  - apiVersion: csi.ceph.io/v1
    blockOwnerDeletion: true
    controller: true
    kind: Driver
    name: rook-ceph.nvmeof.csi.ceph.com
    uid: u-1
spec:
  selector:
    matchLabels:
      app: rook-ceph.nvmeof.csi.ceph.com-nodeplugin
  template:
    metadata:
      annotations:
        note: x
      labels:
        app: rook-ceph.nvmeof.csi.ceph.com-nodeplugin
        team: storage
    spec:
      affinity:
        nodeAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
          - preference:
              matchExpressions:
              - key: storage
                operator: Exists
            weight: 1
      containers:
      - args:
        - --v=0
        - --type=nvmeof
        - --nodeserver=true
        - --nodeid=$(NODE_ID)
        - --drivername=rook-ceph.nvmeof.csi.ceph.com
        - --endpoint=unix:///csi/csi.sock
        - --pidlimit=-1
        - --stagingpath=/opt/kubelet/plugins/kubernetes.io/csi/
        env:
        - name: POD_IP
          valueFrom:
            fieldRef:
              apiVersion: v1
              fieldPath: status.podIP
        - name: NODE_ID
          valueFrom:
            fieldRef:
              apiVersion: v1
              fieldPath: spec.nodeName
        - name: POD_NAMESPACE
          valueFrom:
            fieldRef:
              apiVersion: v1
              fieldPath: metadata.namespace
        image: quay.io/cephcsi/cephcsi:v3.18.1
        imagePullPolicy: Always
        name: csi-nvmeofplugin
        resources: {}
        securityContext:
          allowPrivilegeEscalation: true
          capabilities:
            add:
            - SYS_ADMIN
            drop:
            - ALL
          privileged: true
        terminationMessagePolicy: FallbackToLogsOnError
        volumeMounts:
        - mountPath: /dev
          name: host-dev
        - mountPath: /sys
          name: host-sys
        - mountPath: /run/mount
          name: host-run-mount
        - mountPath: /lib/modules
          name: lib-modules
          readOnly: true
        - mountPath: /tmp/csi/keys
          name: keys-tmp-dir
        - mountPath: /csi
          name: plugin-dir
        - mountPath: /etc/ceph-csi-config
          name: ceph-csi-config
        - mountPath: /opt/kubelet/plugins
          mountPropagation: Bidirectional
          name: plugin-mount-dir
        - mountPath: /opt/kubelet/pods
          mountPropagation: Bidirectional
          name: pods-mount-dir
        - mountPath: /run/secrets/tokens
          name: oidc-token
          readOnly: true
        - mountPath: /extra
          name: extra
      - args:
        - --v=0
        - --kubelet-registration-path=/opt/kubelet/plugins/rook-ceph.nvmeof.csi.ceph.com/csi.sock
        - --csi-address=/csi/csi.sock
        - --extra
        image: registry.k8s.io/sig-storage/csi-node-driver-registrar:v2.18.0
        imagePullPolicy: Always
        name: driver-registrar
        resources: {}
        securityContext:
          capabilities:
            drop:
            - ALL
          privileged: true
        terminationMessagePolicy: FallbackToLogsOnError
        volumeMounts:
        - mountPath: /csi
          name: plugin-dir
        - mountPath: /registration
          name: registration-dir
      dnsPolicy: ClusterFirstWithHostNet
      hostNetwork: true
      hostPID: true
      priorityClassName: high
      serviceAccountName: own-sa
      tolerations:
      - operator: Exists
      volumes:
      - hostPath:
          path: /dev
        name: host-dev
      - hostPath:
          path: /sys
        name: host-sys
      - hostPath:
          path: /lib/modules
        name: lib-modules
      - hostPath:
          path: /elsewhere
        name: host-run-mount
      - emptyDir:
          medium: Memory
        name: keys-tmp-dir
      - hostPath:
          path: /opt/kubelet/plugins/rook-ceph.nvmeof.csi.ceph.com
          type: DirectoryOrCreate
        name: plugin-dir
      - hostPath:
          path: /opt/kubelet/plugins
          type: Directory
        name: plugin-mount-dir
      - hostPath:
          path: /opt/kubelet/pods
          type: Directory
        name: pods-mount-dir
      - hostPath:
          path: /opt/kubelet/plugins_registry
          type: Directory
        name: registration-dir
      - configMap:
          name: ceph-csi-config
        name: ceph-csi-config
      - name: oidc-token
        projected:
          sources:
          - serviceAccountToken:
              audience: ceph-csi-kms
              expirationSeconds: 3600
              path: oidc-token
      - emptyDir: {}
        name: extra
  updateStrategy:
    type: OnDelete
status:
  currentNumberScheduled: 0
  desiredNumberScheduled: 0
  numberMisscheduled: 0
  numberReady: 0
--- # Deployment
apiVersion: apps/v1
kind: Deployment
metadata:
  name: rook-ceph.nvmeof.csi.ceph.com-ctrlplugin
  namespace: rook-ceph
  ownerReferences:
  - apiVersion: csi.ceph.io/v1
    blockOwnerDeletion: true
    controller: true
    kind: Driver
    name: rook-ceph.nvmeof.csi.ceph.com
    uid: u-1
spec:
  replicas: 3
  selector:
    matchLabels:
      app: rook-ceph.nvmeof.csi.ceph.com-ctrlplugin
  strategy:
    rollingUpdate:
      maxSurge: 0
    type: RollingUpdate
  template:
    metadata:
      annotations:
        note: x
      labels:
        app: rook-ceph.nvmeof.csi.ceph.com-ctrlplugin
        team: storage
    spec:
      affinity:
        nodeAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
          - preference:
              matchExpressions:
              - key: storage
                operator: Exists
            weight: 1
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
          - labelSelector:
              matchLabels:
                app: rook-ceph.nvmeof.csi.ceph.com-ctrlplugin
            topologyKey: kubernetes.io/hostname
      containers:
      - args:
        - --type=nvmeof
        - --v=0
        - --endpoint=unix:///csi/csi.sock
        - --nodeid=$(NODE_ID)
        - --controllerserver=true
        - --drivername=rook-ceph.nvmeof.csi.ceph.com
        - --pidlimit=-1
        - --clustername=east
        env:
        - name: POD_IP
          valueFrom:
            fieldRef:
              apiVersion: v1
              fieldPath: status.podIP
        - name: NODE_ID
          valueFrom:
            fieldRef:
              apiVersion: v1
              fieldPath: spec.nodeName
        - name: POD_NAMESPACE
          valueFrom:
            fieldRef:
              apiVersion: v1
              fieldPath: metadata.namespace
        image: quay.io/cephcsi/cephcsi:v3.18.1
        imagePullPolicy: Always
        name: csi-nvmeofplugin
        resources: {}
        terminationMessagePolicy: FallbackToLogsOnError
        volumeMounts:
        - mountPath: /csi
          name: socket-dir
        - mountPath: /dev
          name: host-dev
        - mountPath: /sys
          name: host-sys
        - mountPath: /lib/modules
          name: lib-modules
          readOnly: true
        - mountPath: /tmp/csi/keys
          name: keys-tmp-dir
        - mountPath: /etc/ceph-csi-config
          name: ceph-csi-config
        - mountPath: /extra
          name: extra
      - args:
        - --leader-election-namespace=rook-ceph
        - --leader-election-lease-duration=60s
        - --leader-election-renew-deadline=40s
        - --leader-election-retry-period=10s
        - --leader-election=true
        - --v=0
        - --csi-address=unix:///csi/csi.sock
        - --timeout=30s
        - --retry-interval-start=500ms
        - --default-fstype=ext4
        - --prevent-volume-mode-conversion=true
        - --feature-gates=Topology=false
        - --extra-create-metadata=true
        - --kube-api-qps=50
        image: registry.k8s.io/sig-storage/csi-provisioner:v6.4.1
        imagePullPolicy: Always
        name: csi-provisioner
        resources: {}
        terminationMessagePolicy: FallbackToLogsOnError
        volumeMounts:
        - mountPath: /csi
          name: socket-dir
      - args:
        - --leader-election-namespace=rook-ceph
        - --leader-election-lease-duration=60s
        - --leader-election-renew-deadline=40s
        - --leader-election-retry-period=10s
        - --leader-election=true
        - --v=0
        - --csi-address=unix:///csi/csi.sock
        - --timeout=30s
        - --handle-volume-inuse-error=false
        image: registry.k8s.io/sig-storage/csi-resizer:v2.3.1
        imagePullPolicy: Always
        name: csi-resizer
        resources: {}
        terminationMessagePolicy: FallbackToLogsOnError
        volumeMounts:
        - mountPath: /csi
          name: socket-dir
      - args:
        - --leader-election-namespace=rook-ceph
        - --leader-election-lease-duration=60s
        - --leader-election-renew-deadline=40s
        - --leader-election-retry-period=10s
        - --leader-election=true
        - --v=0
        - --csi-address=unix:///csi/csi.sock
        - --timeout=30s
        - --default-fstype=ext4
        image: registry.k8s.io/sig-storage/csi-attacher:v4.13.1
        imagePullPolicy: Always
        name: csi-attacher
        resources: {}
        terminationMessagePolicy: FallbackToLogsOnError
        volumeMounts:
        - mountPath: /csi
          name: socket-dir
      - args:
        - --leader-election-namespace=rook-ceph
        - --leader-election-lease-duration=60s
        - --leader-election-renew-deadline=40s
        - --leader-election-retry-period=10s
        - --leader-election=true
        - --v=0
        - --csi-address=unix:///csi/csi.sock
        - --timeout=30s
        - --extra-create-metadata=true
        image: registry.k8s.io/sig-storage/csi-snapshotter:v8.7.1
        imagePullPolicy: Always
        name: csi-snapshotter
        resources: {}
        terminationMessagePolicy: FallbackToLogsOnError
        volumeMounts:
        - mountPath: /csi
          name: socket-dir
      dnsPolicy: ClusterFirst
      priorityClassName: high
      serviceAccountName: own-sa
      tolerations:
      - operator: Exists
      volumes:
      - emptyDir:
          medium: Memory
        name: socket-dir
      - hostPath:
          path: /dev
        name: host-dev
      - hostPath:
          path: /sys
        name: host-sys
      - hostPath:
          path: /lib/modules
        name: lib-modules
      - emptyDir:
          medium: Memory
        name: keys-tmp-dir
      - configMap:
          name: ceph-csi-config
        name: ceph-csi-config
      - hostPath:
          path: /elsewhere
        name: host-run-mount
      - emptyDir: {}
        name: extra
status: {}
