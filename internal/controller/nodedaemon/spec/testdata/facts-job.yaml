apiVersion: batch/v1
kind: Job
metadata:
  annotations:
    castellan.ceph.io/image: quay.io/ceph/ceph:v20.2.5
    castellan.ceph.io/pod-settings: 021016a37a62fc9c27044cc0b421b1a4
  labels:
    app: rook-ceph-image-facts
    rook_cluster: rook-ceph
  name: rook-ceph-image-facts
  namespace: rook-ceph
  ownerReferences:
  - apiVersion: ceph.rook.io/v1
    kind: CephCluster
    name: my-cluster
    uid: "1"
spec:
  activeDeadlineSeconds: 900
  backoffLimit: 3
  template:
    metadata:
      labels:
        app: rook-ceph-image-facts
        rook_cluster: rook-ceph
    spec:
      automountServiceAccountToken: false
      containers:
      - command:
        - /castellan/castellan-node
        - image-facts
        image: quay.io/ceph/ceph:v20.2.5
        imagePullPolicy: IfNotPresent
        name: facts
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
        - mountPath: /castellan
          name: castellan-bin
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
        - mountPath: /castellan
          name: castellan-bin
      restartPolicy: Never
      serviceAccountName: rook-ceph-default
      volumes:
      - emptyDir: {}
        name: castellan-bin
status: {}
