apiVersion: apps/v1
kind: DaemonSet
metadata:
  labels:
    app: rook-discover
    rook-version: v1
  name: rook-discover
  namespace: rook-ceph
  ownerReferences:
  - apiVersion: apps/v1
    kind: Deployment
    name: rook-ceph-operator
    uid: "1"
spec:
  selector:
    matchLabels:
      app: rook-discover
  template:
    metadata:
      labels:
        app: rook-discover
        key1: value1
        key2: value2
    spec:
      affinity:
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms:
            - matchExpressions:
              - key: role
                operator: In
                values:
                - storage-node
              - key: storage
                operator: In
                values:
                - rook
                - ceph
              - key: disks
                operator: Exists
      automountServiceAccountToken: true
      containers:
      - args:
        - discover
        - --interval
        - 10m0s
        - --skip
        - (?i)dm-[0-9]+
        - --loop
        command:
        - castellan-node
        env:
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
        image: example.com/castellan:v1
        imagePullPolicy: IfNotPresent
        name: rook-discover
        resources:
          limits:
            memory: 512Mi
          requests:
            cpu: 100m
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
        - mountPath: /run/udev
          name: run-udev
          readOnly: true
      dnsPolicy: ClusterFirstWithHostNet
      enableServiceLinks: false
      hostNetwork: true
      priorityClassName: system-node-critical
      serviceAccountName: rook-ceph-osd
      tolerations:
      - effect: NoSchedule
        key: storage
        operator: Exists
      - effect: NoExecute
        key: node-role.kubernetes.io/etcd
        operator: Exists
      volumes:
      - hostPath:
          path: /run/udev
          type: DirectoryOrCreate
        name: run-udev
  updateStrategy:
    rollingUpdate:
      maxUnavailable: 100%
    type: RollingUpdate
status:
  currentNumberScheduled: 0
  desiredNumberScheduled: 0
  numberMisscheduled: 0
  numberReady: 0
