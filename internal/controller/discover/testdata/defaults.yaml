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
    spec:
      automountServiceAccountToken: true
      containers:
      - args:
        - discover
        - --interval
        - 1h0m0s
        - --skip
        - (?i)dm-[0-9]+,(?i)rbd[0-9]+,(?i)nbd[0-9]+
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
        resources: {}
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
      enableServiceLinks: false
      serviceAccountName: rook-ceph-osd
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
