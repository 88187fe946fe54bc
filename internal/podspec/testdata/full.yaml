apiVersion: apps/v1
kind: Deployment
metadata:
  annotations:
    note: hello
  labels:
    app: rook-ceph-mds
    app.kubernetes.io/component: cephfilesystems.ceph.rook.io
    app.kubernetes.io/created-by: rook-ceph-operator
    app.kubernetes.io/instance: myfs-a
    app.kubernetes.io/managed-by: rook-ceph-operator
    app.kubernetes.io/name: ceph-mds
    app.kubernetes.io/part-of: myfs
    ceph-version: 20.2.4-0
    ceph_daemon_id: myfs-a
    ceph_daemon_type: mds
    mds: myfs-a
    rook-version: v1
    rook.io/operator-namespace: rook-system
    rook_cluster: rook-ceph
    rook_file_system: myfs
    team: storage
  name: rook-ceph-mds-myfs-a
  namespace: rook-ceph
  ownerReferences:
  - apiVersion: ceph.rook.io/v1
    kind: CephCluster
    name: my-cluster
    uid: "1"
spec:
  replicas: 1
  revisionHistoryLimit: 3
  selector:
    matchLabels:
      app: rook-ceph-mds
      ceph_daemon_id: myfs-a
      mds: myfs-a
      rook_cluster: rook-ceph
  strategy:
    type: Recreate
  template:
    metadata:
      annotations:
        cephx-key-identifier: "7"
        note: hello
      labels:
        app: rook-ceph-mds
        app.kubernetes.io/component: cephfilesystems.ceph.rook.io
        app.kubernetes.io/created-by: rook-ceph-operator
        app.kubernetes.io/instance: myfs-a
        app.kubernetes.io/managed-by: rook-ceph-operator
        app.kubernetes.io/name: ceph-mds
        app.kubernetes.io/part-of: myfs
        ceph_daemon_id: myfs-a
        ceph_daemon_type: mds
        mds: myfs-a
        rook.io/operator-namespace: rook-system
        rook_cluster: rook-ceph
        rook_file_system: myfs
        team: storage
    spec:
      affinity:
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms:
            - matchExpressions:
              - key: role
                operator: In
                values:
                - storage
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
        - --id=myfs-a
        - --setuser=ceph
        - --setgroup=ceph
        - --ms-bind-ipv4=false
        - --ms-bind-ipv6=true
        - --foreground
        command:
        - ceph-mds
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
        - name: POD_MEMORY_LIMIT
          valueFrom:
            resourceFieldRef:
              divisor: "0"
              resource: limits.memory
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
        - name: ROOK_MSGR2
          value: msgr2_true_encryption_true_compression_false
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
            - mds
            - myfs-a
          failureThreshold: 3
          periodSeconds: 10
          timeoutSeconds: 5
        name: mds
        resources:
          limits:
            memory: 4Gi
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          privileged: false
          runAsGroup: 167
          runAsNonRoot: true
          runAsUser: 167
          seccompProfile:
            type: RuntimeDefault
        startupProbe:
          exec:
            command:
            - /castellan/castellan-node
            - probe
            - mds
            - myfs-a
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
        - mountPath: /var/lib/ceph/mds/ceph-myfs-a
          name: ceph-daemon-data
      - args:
        - rotate-logs
        - mds
        - myfs-a
        - --file
        - /var/log/ceph/ceph-mds.myfs-a.log
        - --period
        - daily
        - --max-size
        - "500000000"
        command:
        - /castellan/castellan-node
        image: quay.io/ceph/ceph:v20.2.4
        imagePullPolicy: IfNotPresent
        name: log-collector
        resources:
          limits:
            memory: 100Mi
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
        - mountPath: /castellan
          name: castellan-bin
          readOnly: true
        - mountPath: /var/log/ceph
          name: rook-ceph-log
        - mountPath: /run/ceph
          name: ceph-daemons-sock-dir
      dnsPolicy: ClusterFirstWithHostNet
      enableServiceLinks: false
      hostNetwork: true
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
            memory: 4Gi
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
      - args:
        - chown
        - /var/log/ceph
        - /var/lib/ceph/crash
        - /run/ceph
        - /var/lib/ceph/mds/ceph-myfs-a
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
        - name: POD_MEMORY_LIMIT
          valueFrom:
            resourceFieldRef:
              divisor: "0"
              resource: limits.memory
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
        - name: ROOK_MSGR2
          value: msgr2_true_encryption_true_compression_false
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
        resources:
          limits:
            memory: 4Gi
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            add:
            - CHOWN
            - DAC_OVERRIDE
            - FOWNER
            - SETGID
            - SETUID
            drop:
            - ALL
          privileged: false
          runAsGroup: 0
          runAsUser: 0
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
        - mountPath: /run/ceph
          name: ceph-daemons-sock-dir
        - mountPath: /var/log/ceph
          name: rook-ceph-log
        - mountPath: /var/lib/ceph/crash
          name: rook-ceph-crash
        - mountPath: /etc/ceph/keyring-store/
          name: keyring
          readOnly: true
        - mountPath: /var/lib/ceph/mds/ceph-myfs-a
          name: ceph-daemon-data
      priorityClassName: system-cluster-critical
      restartPolicy: Always
      serviceAccountName: rook-ceph-default
      shareProcessNamespace: true
      tolerations:
      - key: storage
        operator: Exists
      - effect: NoExecute
        key: node.kubernetes.io/unreachable
        operator: Exists
        tolerationSeconds: 5
      topologySpreadConstraints:
      - maxSkew: 1
        topologyKey: topology.kubernetes.io/zone
        whenUnsatisfiable: ScheduleAnyway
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
          secretName: rook-ceph-mds-myfs-a-keyring
      - emptyDir: {}
        name: ceph-daemon-data
status: {}
