--- # CSIDriver
apiVersion: storage.k8s.io/v1
kind: CSIDriver
metadata:
  annotations:
    csi.ceph.io/ownerref: '{"Namespace":"rook-ceph","Name":"rook-ceph.nvmeof.csi.ceph.com"}'
  name: rook-ceph.nvmeof.csi.ceph.com
spec:
  attachRequired: true
  fsGroupPolicy: File
  podInfoOnMount: true
  seLinuxMount: true
--- # ControllerPolicy
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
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
  podSelector:
    matchLabels:
      app: rook-ceph.nvmeof.csi.ceph.com-ctrlplugin
  policyTypes:
  - Ingress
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
      labels:
        app: rook-ceph.nvmeof.csi.ceph.com-nodeplugin
    spec:
      containers:
      - args:
        - --v=0
        - --type=nvmeof
        - --nodeserver=true
        - --nodeid=$(NODE_ID)
        - --drivername=rook-ceph.nvmeof.csi.ceph.com
        - --endpoint=unix:///csi/csi.sock
        - --pidlimit=-1
        - --stagingpath=/var/lib/kubelet/plugins/kubernetes.io/csi/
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
        imagePullPolicy: IfNotPresent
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
        - mountPath: /var/lib/kubelet/plugins
          mountPropagation: Bidirectional
          name: plugin-mount-dir
        - mountPath: /var/lib/kubelet/pods
          mountPropagation: Bidirectional
          name: pods-mount-dir
        - mountPath: /run/secrets/tokens
          name: oidc-token
          readOnly: true
      - args:
        - --v=0
        - --kubelet-registration-path=/var/lib/kubelet/plugins/rook-ceph.nvmeof.csi.ceph.com/csi.sock
        - --csi-address=/csi/csi.sock
        image: registry.k8s.io/sig-storage/csi-node-driver-registrar:v2.18.0
        imagePullPolicy: IfNotPresent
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
      serviceAccountName: ceph-csi-operator-nvmeof-nodeplugin-sa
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
          path: /run/mount
        name: host-run-mount
      - emptyDir:
          medium: Memory
        name: keys-tmp-dir
      - hostPath:
          path: /var/lib/kubelet/plugins/rook-ceph.nvmeof.csi.ceph.com
          type: DirectoryOrCreate
        name: plugin-dir
      - hostPath:
          path: /var/lib/kubelet/plugins
          type: Directory
        name: plugin-mount-dir
      - hostPath:
          path: /var/lib/kubelet/pods
          type: Directory
        name: pods-mount-dir
      - hostPath:
          path: /var/lib/kubelet/plugins_registry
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
  updateStrategy:
    rollingUpdate:
      maxUnavailable: 1
    type: RollingUpdate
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
  replicas: 2
  selector:
    matchLabels:
      app: rook-ceph.nvmeof.csi.ceph.com-ctrlplugin
  strategy:
    type: Recreate
  template:
    metadata:
      labels:
        app: rook-ceph.nvmeof.csi.ceph.com-ctrlplugin
    spec:
      affinity:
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
        imagePullPolicy: IfNotPresent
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
      - args:
        - --leader-election-namespace=rook-ceph
        - --leader-election-lease-duration=40s
        - --leader-election-renew-deadline=30s
        - --leader-election-retry-period=5s
        - --leader-election=true
        - --v=0
        - --csi-address=unix:///csi/csi.sock
        - --timeout=150s
        - --retry-interval-start=500ms
        - --default-fstype=ext4
        - --prevent-volume-mode-conversion=true
        - --feature-gates=Topology=false
        - --extra-create-metadata=true
        image: registry.k8s.io/sig-storage/csi-provisioner:v6.4.1
        imagePullPolicy: IfNotPresent
        name: csi-provisioner
        resources: {}
        terminationMessagePolicy: FallbackToLogsOnError
        volumeMounts:
        - mountPath: /csi
          name: socket-dir
      - args:
        - --leader-election-namespace=rook-ceph
        - --leader-election-lease-duration=40s
        - --leader-election-renew-deadline=30s
        - --leader-election-retry-period=5s
        - --leader-election=true
        - --v=0
        - --csi-address=unix:///csi/csi.sock
        - --timeout=150s
        - --handle-volume-inuse-error=false
        image: registry.k8s.io/sig-storage/csi-resizer:v2.3.1
        imagePullPolicy: IfNotPresent
        name: csi-resizer
        resources: {}
        terminationMessagePolicy: FallbackToLogsOnError
        volumeMounts:
        - mountPath: /csi
          name: socket-dir
      - args:
        - --leader-election-namespace=rook-ceph
        - --leader-election-lease-duration=40s
        - --leader-election-renew-deadline=30s
        - --leader-election-retry-period=5s
        - --leader-election=true
        - --v=0
        - --csi-address=unix:///csi/csi.sock
        - --timeout=150s
        - --default-fstype=ext4
        image: registry.k8s.io/sig-storage/csi-attacher:v4.13.1
        imagePullPolicy: IfNotPresent
        name: csi-attacher
        resources: {}
        terminationMessagePolicy: FallbackToLogsOnError
        volumeMounts:
        - mountPath: /csi
          name: socket-dir
      - args:
        - --leader-election-namespace=rook-ceph
        - --leader-election-lease-duration=40s
        - --leader-election-renew-deadline=30s
        - --leader-election-retry-period=5s
        - --leader-election=true
        - --v=0
        - --csi-address=unix:///csi/csi.sock
        - --timeout=150s
        - --extra-create-metadata=true
        image: registry.k8s.io/sig-storage/csi-snapshotter:v8.7.1
        imagePullPolicy: IfNotPresent
        name: csi-snapshotter
        resources: {}
        terminationMessagePolicy: FallbackToLogsOnError
        volumeMounts:
        - mountPath: /csi
          name: socket-dir
      dnsPolicy: ClusterFirst
      serviceAccountName: ceph-csi-operator-nvmeof-ctrlplugin-sa
      tolerations:
      - effect: NoExecute
        key: node.kubernetes.io/unreachable
        operator: Exists
        tolerationSeconds: 5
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
status: {}
