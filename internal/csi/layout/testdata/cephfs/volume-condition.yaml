--- # AddonsDaemonSet
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: rook-ceph.cephfs.csi.ceph.com-nodeplugin-csi-addons
  namespace: rook-ceph
  ownerReferences:
  - apiVersion: csi.ceph.io/v1
    blockOwnerDeletion: true
    controller: true
    kind: Driver
    name: rook-ceph.cephfs.csi.ceph.com
    uid: u-1
spec:
  selector:
    matchLabels:
      app: rook-ceph.cephfs.csi.ceph.com-nodeplugin-csi-addons
  template:
    metadata:
      labels:
        app: rook-ceph.cephfs.csi.ceph.com-nodeplugin-csi-addons
    spec:
      containers:
      - args:
        - --node-id=$(NODE_ID)
        - --csi-addons-address=unix:///csi/csi-addons.sock
        - --controller-port=9071
        - --pod=$(POD_NAME)
        - --namespace=$(POD_NAMESPACE)
        - --pod-uid=$(POD_UID)
        - --stagingpath=/var/lib/kubelet/plugins/kubernetes.io/csi/
        - --enable-volume-condition=true
        env:
        - name: NODE_ID
          valueFrom:
            fieldRef:
              apiVersion: v1
              fieldPath: spec.nodeName
        - name: POD_UID
          valueFrom:
            fieldRef:
              apiVersion: v1
              fieldPath: metadata.uid
        - name: POD_NAME
          valueFrom:
            fieldRef:
              apiVersion: v1
              fieldPath: metadata.name
        - name: POD_NAMESPACE
          valueFrom:
            fieldRef:
              apiVersion: v1
              fieldPath: metadata.namespace
        image: quay.io/csiaddons/k8s-sidecar:v0.15.1
        imagePullPolicy: IfNotPresent
        name: csi-addons
        ports:
        - containerPort: 9071
          protocol: TCP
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
        - mountPath: /var/lib/kubelet/plugins
          mountPropagation: Bidirectional
          name: plugin-mount-dir
        - mountPath: /var/lib/kubelet/pods
          mountPropagation: Bidirectional
          name: pods-mount-dir
      dnsPolicy: ClusterFirstWithHostNet
      serviceAccountName: ceph-csi-operator-cephfs-nodeplugin-sa
      volumes:
      - hostPath:
          path: /var/lib/kubelet/plugins/rook-ceph.cephfs.csi.ceph.com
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
  updateStrategy:
    rollingUpdate:
      maxUnavailable: 1
    type: RollingUpdate
status:
  currentNumberScheduled: 0
  desiredNumberScheduled: 0
  numberMisscheduled: 0
  numberReady: 0
--- # AddonsPolicy
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: rook-ceph.cephfs.csi.ceph.com-nodeplugin-csi-addons
  namespace: rook-ceph
  ownerReferences:
  - apiVersion: csi.ceph.io/v1
    blockOwnerDeletion: true
    controller: true
    kind: Driver
    name: rook-ceph.cephfs.csi.ceph.com
    uid: u-1
spec:
  ingress:
  - from:
    - namespaceSelector: {}
      podSelector:
        matchLabels:
          app.kubernetes.io/name: csi-addons
          control-plane: controller-manager
    ports:
    - port: 9071
      protocol: TCP
  podSelector:
    matchLabels:
      app: rook-ceph.cephfs.csi.ceph.com-nodeplugin-csi-addons
  policyTypes:
  - Ingress
--- # ControllerPolicy
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: rook-ceph.cephfs.csi.ceph.com-ctrlplugin
  namespace: rook-ceph
  ownerReferences:
  - apiVersion: csi.ceph.io/v1
    blockOwnerDeletion: true
    controller: true
    kind: Driver
    name: rook-ceph.cephfs.csi.ceph.com
    uid: u-1
spec:
  ingress:
  - from:
    - namespaceSelector: {}
      podSelector:
        matchLabels:
          app.kubernetes.io/name: csi-addons
          control-plane: controller-manager
    ports:
    - port: 9080
      protocol: TCP
  podSelector:
    matchLabels:
      app: rook-ceph.cephfs.csi.ceph.com-ctrlplugin
  policyTypes:
  - Ingress
--- # DaemonSet
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: rook-ceph.cephfs.csi.ceph.com-nodeplugin
  namespace: rook-ceph
  ownerReferences:
  - apiVersion: csi.ceph.io/v1
    blockOwnerDeletion: true
    controller: true
    kind: Driver
    name: rook-ceph.cephfs.csi.ceph.com
    uid: u-1
spec:
  selector:
    matchLabels:
      app: rook-ceph.cephfs.csi.ceph.com-nodeplugin
  template:
    metadata:
      labels:
        app: rook-ceph.cephfs.csi.ceph.com-nodeplugin
    spec:
      containers:
      - args:
        - --v=0
        - --type=cephfs
        - --nodeserver=true
        - --nodeid=$(NODE_ID)
        - --drivername=rook-ceph.cephfs.csi.ceph.com
        - --endpoint=unix:///csi/csi.sock
        - --pidlimit=-1
        - --csi-addons-endpoint=unix:///csi/csi-addons.sock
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
        name: csi-cephfsplugin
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
        - mountPath: /csi/mountinfo
          name: ceph-csi-mountinfo
      - args:
        - --v=0
        - --kubelet-registration-path=/var/lib/kubelet/plugins/rook-ceph.cephfs.csi.ceph.com/csi.sock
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
      serviceAccountName: ceph-csi-operator-cephfs-nodeplugin-sa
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
          path: /var/lib/kubelet/plugins/rook-ceph.cephfs.csi.ceph.com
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
      - hostPath:
          path: /var/lib/kubelet/plugins/rook-ceph.cephfs.csi.ceph.com/mountinfo
          type: DirectoryOrCreate
        name: ceph-csi-mountinfo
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
  name: rook-ceph.cephfs.csi.ceph.com-ctrlplugin
  namespace: rook-ceph
  ownerReferences:
  - apiVersion: csi.ceph.io/v1
    blockOwnerDeletion: true
    controller: true
    kind: Driver
    name: rook-ceph.cephfs.csi.ceph.com
    uid: u-1
spec:
  replicas: 2
  selector:
    matchLabels:
      app: rook-ceph.cephfs.csi.ceph.com-ctrlplugin
  strategy:
    type: Recreate
  template:
    metadata:
      labels:
        app: rook-ceph.cephfs.csi.ceph.com-ctrlplugin
    spec:
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
          - labelSelector:
              matchLabels:
                app: rook-ceph.cephfs.csi.ceph.com-ctrlplugin
            topologyKey: kubernetes.io/hostname
      containers:
      - args:
        - --type=cephfs
        - --v=0
        - --endpoint=unix:///csi/csi.sock
        - --nodeid=$(NODE_ID)
        - --controllerserver=true
        - --drivername=rook-ceph.cephfs.csi.ceph.com
        - --pidlimit=-1
        - --csi-addons-endpoint=unix:///csi/csi-addons.sock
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
        name: csi-cephfsplugin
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
      - args:
        - --leader-election-namespace=rook-ceph
        - --leader-election-lease-duration=40s
        - --leader-election-renew-deadline=30s
        - --leader-election-retry-period=5s
        - --node-id=$(NODE_ID)
        - --pod=$(POD_NAME)
        - --pod-uid=$(POD_UID)
        - --csi-addons-address=unix:///csi/csi-addons.sock
        - --controller-port=9080
        - --namespace=$(POD_NAMESPACE)
        env:
        - name: NODE_ID
          valueFrom:
            fieldRef:
              apiVersion: v1
              fieldPath: spec.nodeName
        - name: POD_UID
          valueFrom:
            fieldRef:
              apiVersion: v1
              fieldPath: metadata.uid
        - name: POD_NAME
          valueFrom:
            fieldRef:
              apiVersion: v1
              fieldPath: metadata.name
        - name: POD_NAMESPACE
          valueFrom:
            fieldRef:
              apiVersion: v1
              fieldPath: metadata.namespace
        image: quay.io/csiaddons/k8s-sidecar:v0.15.1
        imagePullPolicy: IfNotPresent
        name: csi-addons
        ports:
        - containerPort: 9080
          protocol: TCP
        resources: {}
        terminationMessagePolicy: FallbackToLogsOnError
        volumeMounts:
        - mountPath: /csi
          name: socket-dir
      dnsPolicy: ClusterFirst
      serviceAccountName: ceph-csi-operator-cephfs-ctrlplugin-sa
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
