apiVersion: apps/v1
kind: Deployment
metadata:
  labels:
    app: rook-ceph-mon
    app.kubernetes.io/component: cephclusters.ceph.rook.io
    app.kubernetes.io/created-by: rook-ceph-operator
    app.kubernetes.io/instance: b
    app.kubernetes.io/managed-by: rook-ceph-operator
    app.kubernetes.io/name: ceph-mon
    app.kubernetes.io/part-of: my-cluster
    ceph-version: 20.2.4-0
    ceph_daemon_id: b
    ceph_daemon_type: mon
    mon: b
    rook-version: v1
    rook.io/operator-namespace: rook-system
    rook_cluster: rook-ceph
  name: rook-ceph-mon-b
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
      app: rook-ceph-mon
      ceph_daemon_id: b
      mon: b
      rook_cluster: rook-ceph
  strategy:
    type: Recreate
  template:
    metadata:
      labels:
        app: rook-ceph-mon
        app.kubernetes.io/component: cephclusters.ceph.rook.io
        app.kubernetes.io/created-by: rook-ceph-operator
        app.kubernetes.io/instance: b
        app.kubernetes.io/managed-by: rook-ceph-operator
        app.kubernetes.io/name: ceph-mon
        app.kubernetes.io/part-of: my-cluster
        ceph_daemon_id: b
        ceph_daemon_type: mon
        mon: b
        rook.io/operator-namespace: rook-system
        rook_cluster: rook-ceph
    spec:
      automountServiceAccountToken: false
      containers:
      - args:
        - --fsid=e9e2a1c4-0000-4000-8000-000000000001
        - --keyring=/etc/ceph/keyring-store/keyring
        - --default-log-to-stderr=true
        - --default-err-to-stderr=true
        - --default-mon-cluster-log-to-stderr=true
        - '--default-log-stderr-prefix=debug '
        - --default-log-to-file=false
        - --default-mon-cluster-log-to-file=false
        - --mon-host=$(ROOK_CEPH_MON_HOST)
        - --mon-initial-members=$(ROOK_CEPH_MON_INITIAL_MEMBERS)
        - --id=b
        - --setuser=ceph
        - --setgroup=ceph
        - --foreground
        command:
        - ceph-mon
        env:
        - name: CONTAINER_IMAGE
          value: quay.io/ceph/ceph:v20.2.4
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
        - name: NODE_NAME
          valueFrom:
            fieldRef:
              apiVersion: v1
              fieldPath: spec.nodeName
        - name: POD_MEMORY_REQUEST
          valueFrom:
            resourceFieldRef:
              divisor: "0"
              resource: requests.memory
        - name: POD_CPU_LIMIT
          valueFrom:
            resourceFieldRef:
              divisor: "0"
              resource: limits.cpu
        - name: POD_CPU_REQUEST
          valueFrom:
            resourceFieldRef:
              divisor: "0"
              resource: requests.cpu
        - name: CEPH_USE_RANDOM_NONCE
          value: "true"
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
        image: quay.io/ceph/ceph:v20.2.4
        imagePullPolicy: IfNotPresent
        livenessProbe:
          exec:
            command:
            - /castellan/castellan-node
            - probe
            - mon
            - b
          failureThreshold: 3
          periodSeconds: 10
          timeoutSeconds: 5
        name: mon
        resources: {}
        securityContext:
          privileged: true
        startupProbe:
          exec:
            command:
            - /castellan/castellan-node
            - probe
            - mon
            - b
          failureThreshold: 30
          initialDelaySeconds: 1
          periodSeconds: 2
          timeoutSeconds: 5
        terminationMessagePolicy: FallbackToLogsOnError
        volumeMounts:
        - mountPath: /etc/ceph
          name: rook-config-override
          readOnly: true
        - mountPath: /castellan
          name: castellan-bin
          readOnly: true
        - mountPath: /run/ceph
          name: ceph-daemons-sock-dir
        - mountPath: /var/log/ceph
          name: rook-ceph-log
        - mountPath: /var/lib/ceph/crash
          name: rook-ceph-crash
        - mountPath: /etc/ceph/keyring-store/
          name: keyring
          readOnly: true
        - mountPath: /var/lib/ceph/mon/ceph-b
          name: ceph-daemon-data
          subPath: data
      - args:
        - rotate-logs
        - mon
        - b
        - --file
        - /var/log/ceph/ceph-mon.b.log
        - --period
        - hourly
        command:
        - /castellan/castellan-node
        image: quay.io/ceph/ceph:v20.2.4
        imagePullPolicy: IfNotPresent
        name: log-collector
        resources: {}
        securityContext:
          privileged: true
        terminationMessagePolicy: FallbackToLogsOnError
        volumeMounts:
        - mountPath: /castellan
          name: castellan-bin
          readOnly: true
        - mountPath: /var/log/ceph
          name: rook-ceph-log
        - mountPath: /run/ceph
          name: ceph-daemons-sock-dir
      enableServiceLinks: false
      initContainers:
      - command:
        - castellan-node
        - copy
        - /castellan
        image: example.com/castellan:v1
        imagePullPolicy: IfNotPresent
        name: copy-castellan-node
        resources: {}
        securityContext:
          privileged: true
        terminationMessagePolicy: FallbackToLogsOnError
        volumeMounts:
        - mountPath: /castellan
          name: castellan-bin
      - args:
        - chown
        - /var/log/ceph
        - /var/lib/ceph/crash
        - /run/ceph
        - /var/lib/ceph/mon/ceph-b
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
        - name: POD_NAMESPACE
          valueFrom:
            fieldRef:
              apiVersion: v1
              fieldPath: metadata.namespace
        - name: NODE_NAME
          valueFrom:
            fieldRef:
              apiVersion: v1
              fieldPath: spec.nodeName
        - name: POD_MEMORY_REQUEST
          valueFrom:
            resourceFieldRef:
              divisor: "0"
              resource: requests.memory
        - name: POD_CPU_LIMIT
          valueFrom:
            resourceFieldRef:
              divisor: "0"
              resource: limits.cpu
        - name: POD_CPU_REQUEST
          valueFrom:
            resourceFieldRef:
              divisor: "0"
              resource: requests.cpu
        - name: CEPH_USE_RANDOM_NONCE
          value: "true"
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
        image: quay.io/ceph/ceph:v20.2.4
        imagePullPolicy: IfNotPresent
        name: chown-container-data-dir
        resources: {}
        securityContext:
          privileged: true
        terminationMessagePolicy: FallbackToLogsOnError
        volumeMounts:
        - mountPath: /etc/ceph
          name: rook-config-override
          readOnly: true
        - mountPath: /castellan
          name: castellan-bin
          readOnly: true
        - mountPath: /run/ceph
          name: ceph-daemons-sock-dir
        - mountPath: /var/log/ceph
          name: rook-ceph-log
        - mountPath: /var/lib/ceph/crash
          name: rook-ceph-crash
        - mountPath: /etc/ceph/keyring-store/
          name: keyring
          readOnly: true
        - mountPath: /var/lib/ceph/mon/ceph-b
          name: ceph-daemon-data
          subPath: data
      restartPolicy: Always
      serviceAccountName: rook-ceph-default
      shareProcessNamespace: true
      tolerations:
      - effect: NoExecute
        key: node.kubernetes.io/unreachable
        operator: Exists
        tolerationSeconds: 5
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
          path: /var/lib/rook/exporter
          type: DirectoryOrCreate
        name: ceph-daemons-sock-dir
      - hostPath:
          path: /var/lib/rook/rook-ceph/log
          type: DirectoryOrCreate
        name: rook-ceph-log
      - hostPath:
          path: /var/lib/rook/rook-ceph/crash
          type: DirectoryOrCreate
        name: rook-ceph-crash
      - name: keyring
        secret:
          defaultMode: 292
          secretName: rook-ceph-mons-keyring
      - name: ceph-daemon-data
        persistentVolumeClaim:
          claimName: rook-ceph-mon-b
status: {}
