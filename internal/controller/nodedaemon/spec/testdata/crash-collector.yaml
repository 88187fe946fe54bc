apiVersion: apps/v1
kind: Deployment
metadata:
  annotations:
    castellan.ceph.io/node: node-1.example.com
  labels:
    app: rook-ceph-crashcollector
    app.kubernetes.io/component: cephclusters.ceph.rook.io
    app.kubernetes.io/created-by: rook-ceph-operator
    app.kubernetes.io/instance: crash
    app.kubernetes.io/managed-by: rook-ceph-operator
    app.kubernetes.io/name: ceph-crashcollector
    app.kubernetes.io/part-of: my-cluster
    ceph-version: 20.2.4-0
    ceph_daemon_id: crash
    ceph_daemon_type: crashcollector
    crashcollector: crash
    kubernetes.io/hostname: node-1
    node_name: node-1.example.com
    rook-version: v1
    rook.io/operator-namespace: rook-system
    rook_cluster: rook-ceph
    team: storage
  name: rook-ceph-crashcollector-node-1.example.com
  namespace: rook-ceph
  ownerReferences:
  - apiVersion: ceph.rook.io/v1
    kind: CephCluster
    name: my-cluster
    uid: "1"
spec:
  replicas: 1
  selector:
    matchLabels:
      app: rook-ceph-crashcollector
      kubernetes.io/hostname: node-1
      node_name: node-1.example.com
  strategy:
    type: Recreate
  template:
    metadata:
      annotations:
        cephx-key-identifier: "42"
      labels:
        app: rook-ceph-crashcollector
        app.kubernetes.io/component: cephclusters.ceph.rook.io
        app.kubernetes.io/created-by: rook-ceph-operator
        app.kubernetes.io/instance: crash
        app.kubernetes.io/managed-by: rook-ceph-operator
        app.kubernetes.io/name: ceph-crashcollector
        app.kubernetes.io/part-of: my-cluster
        ceph_daemon_id: crash
        ceph_daemon_type: crashcollector
        crashcollector: crash
        kubernetes.io/hostname: node-1
        node_name: node-1.example.com
        rook.io/operator-namespace: rook-system
        rook_cluster: rook-ceph
        team: storage
    spec:
      automountServiceAccountToken: false
      containers:
      - args:
        - collect-crashes
        - /var/lib/ceph/crash
        command:
        - /castellan/castellan-node
        env:
        - name: CONTAINER_IMAGE
          value: quay.io/ceph/ceph:v20.2.4
        - name: POD_NAME
          valueFrom:
            fieldRef:
              apiVersion: v1
              fieldPath: metadata.name
        - name: NODE_NAME
          valueFrom:
            fieldRef:
              apiVersion: v1
              fieldPath: spec.nodeName
        - name: ROOK_CEPH_MON_HOST
          valueFrom:
            secretKeyRef:
              key: mon_host
              name: rook-ceph-config
        - name: ROOK_CEPH_MON_INITIAL_MEMBERS
          valueFrom:
            secretKeyRef:
              key: mon_initial_members
              name: rook-ceph-config
        - name: CEPH_ARGS
          value: -m $(ROOK_CEPH_MON_HOST) -k /etc/ceph/crash-collector-keyring-store/keyring
        image: quay.io/ceph/ceph:v20.2.4
        imagePullPolicy: IfNotPresent
        name: ceph-crash
        resources:
          limits:
            memory: 60Mi
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          privileged: false
          readOnlyRootFilesystem: true
          runAsGroup: 167
          runAsNonRoot: true
          runAsUser: 167
          seccompProfile:
            type: RuntimeDefault
        terminationMessagePolicy: FallbackToLogsOnError
        volumeMounts:
        - mountPath: /etc/ceph
          name: rook-config-override
          readOnly: true
        - mountPath: /castellan
          name: castellan-bin
          readOnly: true
        - mountPath: /var/lib/ceph/crash
          name: rook-ceph-crash
        - mountPath: /etc/ceph/crash-collector-keyring-store
          name: keyring
          readOnly: true
      enableServiceLinks: false
      initContainers:
      - command:
        - castellan-node
        - copy
        - /castellan
        image: example.com/castellan:v1
        imagePullPolicy: IfNotPresent
        name: copy-castellan-node
        resources:
          limits:
            memory: 60Mi
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          privileged: false
          readOnlyRootFilesystem: true
          runAsGroup: 65532
          runAsNonRoot: true
          runAsUser: 65532
          seccompProfile:
            type: RuntimeDefault
        terminationMessagePolicy: FallbackToLogsOnError
        volumeMounts:
        - mountPath: /castellan
          name: castellan-bin
      nodeSelector:
        kubernetes.io/hostname: node-1
      priorityClassName: system-node-critical
      restartPolicy: Always
      serviceAccountName: rook-ceph-default
      shareProcessNamespace: true
      tolerations:
      - key: storage
        operator: Exists
      - key: more
        operator: Exists
      - effect: NoExecute
        key: node.kubernetes.io/out-of-service
        operator: Equal
        value: castellan
      volumes:
      - name: rook-config-override
        projected:
          defaultMode: 420
          sources:
          - configMap:
              items:
              - key: config
                mode: 292
                path: ceph.conf
              name: rook-config-override
      - emptyDir: {}
        name: castellan-bin
      - hostPath:
          path: /var/lib/rook/rook-ceph/crash
          type: DirectoryOrCreate
        name: rook-ceph-crash
      - name: keyring
        secret:
          defaultMode: 292
          secretName: rook-ceph-crash-collector-keyring
status: {}
