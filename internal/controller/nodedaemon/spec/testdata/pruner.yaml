apiVersion: batch/v1
kind: CronJob
metadata:
  labels:
    app: rook-ceph-crashcollector
    rook_cluster: rook-ceph
  name: rook-ceph-crashcollector-pruner
  namespace: rook-ceph
  ownerReferences:
  - apiVersion: ceph.rook.io/v1
    kind: CephCluster
    name: my-cluster
    uid: "1"
spec:
  concurrencyPolicy: Forbid
  failedJobsHistoryLimit: 1
  jobTemplate:
    metadata: {}
    spec:
      activeDeadlineSeconds: 600
      backoffLimit: 2
      template:
        metadata:
          labels:
            app: rook-ceph-crashcollector
            rook_cluster: rook-ceph
            team: storage
        spec:
          automountServiceAccountToken: false
          containers:
          - args:
            - -n
            - client.crash
            - crash
            - prune
            - "30"
            command:
            - ceph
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
            name: ceph-crash-pruner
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
            - mountPath: /etc/ceph/crash-collector-keyring-store
              name: keyring
              readOnly: true
          enableServiceLinks: false
          priorityClassName: system-node-critical
          restartPolicy: Never
          serviceAccountName: rook-ceph-default
          tolerations:
          - key: storage
            operator: Exists
          - key: more
            operator: Exists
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
          - name: keyring
            secret:
              defaultMode: 292
              secretName: rook-ceph-crash-collector-keyring
  schedule: 0 0 * * *
  startingDeadlineSeconds: 60
  successfulJobsHistoryLimit: 1
status: {}
