apiVersion: batch/v1
kind: Job
metadata:
  annotations:
    castellan.ceph.io/pod-settings: 1f2cfa683489aa70b93f37384cf8388e
    castellan.ceph.io/request: 237ecb2eb3d5db5d
  labels:
    app: rook-ceph-cleanup
    castellan.ceph.io/writes-disks: n1
    rook_cluster: rook-ceph
  name: cluster-cleanup-job-n1
  namespace: rook-ceph
  ownerReferences:
  - apiVersion: ceph.rook.io/v1
    kind: CephCluster
    name: my-cluster
    uid: u
spec:
  backoffLimit: 1000
  template:
    metadata:
      labels:
        app: rook-ceph-cleanup
        castellan.ceph.io/writes-disks: n1
        rook_cluster: rook-ceph
    spec:
      automountServiceAccountToken: false
      containers:
      - command:
        - /castellan/castellan-node
        - cleanup
        - --data-dir
        - /castellan-host
        - --report
        - /castellan-report
        env:
        - name: CASTELLAN_REQUEST
          value: '{"fsid":"f2b79749-5c80-4051-8f99-2b3d36e8fb05","namespace":"rook-ceph","dataDir":"/var/lib/rook","mons":["a"],"osds":[{"id":1,"uuid":"5d358cd6-fd92-46c1-b670-f3fcd440f5b6"}],"method":"quick","source":"zero","iterations":1}'
        image: quay.io/ceph/ceph:v20.2.4
        name: host-cleanup
        resources: {}
        securityContext:
          privileged: true
          runAsUser: 0
        terminationMessagePath: /castellan-report
        terminationMessagePolicy: FallbackToLogsOnError
        volumeMounts:
        - mountPath: /castellan
          name: castellan-bin
          readOnly: true
        - mountPath: /castellan-host
          name: data-dir
        - mountPath: /dev
          name: devices
        - mountPath: /run/udev
          name: run-udev
          readOnly: true
        - mountPath: /run/lock/lvm
          name: lvm-locks
      enableServiceLinks: false
      hostIPC: true
      initContainers:
      - command:
        - castellan-node
        - copy
        - /castellan
        image: castellan:test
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
      nodeSelector:
        kubernetes.io/hostname: n1
      restartPolicy: OnFailure
      serviceAccountName: rook-ceph-osd
      tolerations:
      - effect: NoSchedule
        key: node.kubernetes.io/unschedulable
        operator: Exists
      - key: cleanup
        operator: Exists
      - key: storage
        operator: Exists
      volumes:
      - emptyDir: {}
        name: castellan-bin
      - hostPath:
          path: /run/lock/lvm
          type: DirectoryOrCreate
        name: lvm-locks
      - hostPath:
          path: /var/lib/rook
          type: DirectoryOrCreate
        name: data-dir
      - hostPath:
          path: /dev
        name: devices
      - hostPath:
          path: /run/udev
          type: DirectoryOrCreate
        name: run-udev
status: {}
