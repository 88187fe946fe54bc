--- # Deployment
apiVersion: apps/v1
kind: Deployment
metadata:
  name: rook-ceph.nfs.csi.ceph.com-ctrlplugin
  namespace: rook-ceph
  ownerReferences:
  - apiVersion: csi.ceph.io/v1
    blockOwnerDeletion: true
    controller: true
    kind: Driver
    name: rook-ceph.nfs.csi.ceph.com
    uid: u-1
spec:
  replicas: 2
  selector:
    matchLabels:
      app: rook-ceph.nfs.csi.ceph.com-ctrlplugin
  strategy:
    type: Recreate
  template:
    metadata:
      labels:
        app: rook-ceph.nfs.csi.ceph.com-ctrlplugin
    spec:
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
          - labelSelector:
              matchLabels:
                app: rook-ceph.nfs.csi.ceph.com-ctrlplugin
            topologyKey: kubernetes.io/hostname
      containers:
      - args:
        - --type=nfs
        - --v=0
        - --endpoint=unix:///csi/csi.sock
        - --nodeid=$(NODE_ID)
        - --controllerserver=true
        - --drivername=rook-ceph.nfs.csi.ceph.com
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
        name: csi-nfsplugin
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
        - mountPath: /tmp/certificates
          name: tls-key
          readOnly: true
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
        image: registry.k8s.io/sig-storage/csi-snapshotter:v8.7.1
        imagePullPolicy: IfNotPresent
        name: csi-snapshotter
        resources: {}
        terminationMessagePolicy: FallbackToLogsOnError
        volumeMounts:
        - mountPath: /csi
          name: socket-dir
      dnsPolicy: ClusterFirst
      serviceAccountName: ceph-csi-operator-nfs-ctrlplugin-sa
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
      - name: tls-key
        secret:
          secretName: csi-snapshot-metadata-certs
status: {}
