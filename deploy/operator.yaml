# The operator. Apply deploy/crds and common.yaml first.
#
# Settings. A change takes effect at once, without a restart; a key that is not set
# has the default shown. A key or value that cannot be used is named in the log.
apiVersion: v1
kind: ConfigMap
metadata:
  name: rook-ceph-operator-config
  namespace: rook-ceph
data:
  # TRACE, DEBUG, INFO, WARNING or ERROR.
  ROOK_LOG_LEVEL: "INFO"
  # Work in the operator's own namespace only. With "false" the operator works in all
  # namespaces where its roles allow it (see docs/guides/operator.md), else in those that
  # WATCH_NAMESPACE of its Deployment names.
  ROOK_CURRENT_NAMESPACE_ONLY: "true"
  # Timeout for one Ceph command, in seconds.
  # ROOK_CEPH_COMMANDS_TIMEOUT_SECONDS: "15"
  # Put the pods of every cluster on the host's network.
  # ROOK_ENFORCE_HOST_NETWORK: "false"
  # Make containers with host paths privileged, as OpenShift and SELinux need it.
  # ROOK_HOSTPATH_REQUIRES_PRIVILEGED: "false"
  # Let OSDs be created on loop devices, for tests.
  # ROOK_CEPH_ALLOW_LOOP_DEVICES: "false"
  # Discover new disks with a DaemonSet, and prepare them when they are plugged in.
  # ROOK_ENABLE_DISCOVERY_DAEMON: "false"
  # ROOK_DISCOVER_DEVICES_INTERVAL: "60m"
  # ROOK_DISABLE_DEVICE_HOTPLUG: "false"
  # Old ReplicaSets that are kept for each Deployment; unset: Kubernetes' default.
  # ROOK_REVISION_HISTORY_LIMIT: "3"
  # Seconds until a pod without local data leaves an unreachable node.
  # ROOK_UNREACHABLE_NODE_TOLERATION_SECONDS: "5"
  # The node label that holds a host's name; unset: kubernetes.io/hostname.
  # ROOK_CUSTOM_HOSTNAME_LABEL: "example.com/hostname"
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: rook-ceph-operator
  namespace: rook-ceph
  labels:
    app: rook-ceph-operator
    operator: rook
    storage-backend: ceph
spec:
  # One replica is the leader; any others are standbys.
  replicas: 1
  revisionHistoryLimit: 3
  strategy:
    # The new pod fills its caches before the old one ends, and takes the lease over.
    type: RollingUpdate
    rollingUpdate:
      maxSurge: 1
      maxUnavailable: 0
  selector:
    matchLabels:
      app: rook-ceph-operator
  template:
    metadata:
      labels:
        app: rook-ceph-operator
    spec:
      serviceAccountName: rook-ceph-system
      enableServiceLinks: false
      terminationGracePeriodSeconds: 30
      tolerations:
        # Leave an unreachable node soon.
        - key: node.kubernetes.io/unreachable
          operator: Exists
          effect: NoExecute
          tolerationSeconds: 5
      securityContext:
        runAsNonRoot: true
        runAsUser: 167
        runAsGroup: 167
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: rook-ceph-operator
          image: ghcr.io/castellan-storage/castellan:latest
          imagePullPolicy: IfNotPresent
          command: [castellan, operator]
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: POD_UID
              valueFrom: {fieldRef: {fieldPath: metadata.uid}}
            - name: POD_NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            # Collect garbage more often as memory use approaches the container's limit.
            - name: GOMEMLIMIT
              valueFrom: {resourceFieldRef: {resource: limits.memory, divisor: "1"}}
            # Further namespaces to work in, separated by commas.
            # - name: WATCH_NAMESPACE
            #   value: rook-ceph-2
            # Name prefix of the CSI drivers' service accounts.
            - name: CSI_SERVICE_ACCOUNT_PREFIX
              value: ceph-csi-operator-
          ports:
            - {name: health, containerPort: 8081, protocol: TCP}
            - {name: metrics, containerPort: 8443, protocol: TCP}
          livenessProbe:
            httpGet: {path: /healthz, port: health}
            periodSeconds: 10
            failureThreshold: 3
          readinessProbe:
            httpGet: {path: /readyz, port: health}
            periodSeconds: 2
          resources:
            requests: {cpu: 50m, memory: 64Mi}
            limits: {memory: 512Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
---
# Metrics, served over TLS to clients allowed to get /metrics (castellan-metrics-reader).
apiVersion: v1
kind: Service
metadata:
  name: rook-ceph-operator-metrics
  namespace: rook-ceph
  labels:
    app: rook-ceph-operator
spec:
  selector:
    app: rook-ceph-operator
  ports:
    - {name: https-metrics, port: 8443, targetPort: metrics, protocol: TCP}
