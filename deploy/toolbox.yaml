# A pod with Ceph's tools and the administrator's key:
#
#   kubectl -n rook-ceph exec deploy/rook-ceph-tools -- ceph status
#
# Anyone who can exec into it has admin access to Ceph. castellan-node
# keeps /etc/ceph/ceph.conf and /etc/ceph/keyring in sync with the cluster.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: rook-ceph-tools
  namespace: rook-ceph
  labels:
    app: rook-ceph-tools
spec:
  replicas: 1
  selector:
    matchLabels:
      app: rook-ceph-tools
  template:
    metadata:
      labels:
        app: rook-ceph-tools
    spec:
      serviceAccountName: rook-ceph-default
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 1
      securityContext:
        runAsNonRoot: true
        runAsUser: 2016
        runAsGroup: 2016
        fsGroup: 2016
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: rook-ceph-tools
          image: ghcr.io/castellan-storage/castellan:latest
          imagePullPolicy: IfNotPresent
          command: [castellan-node, toolbox]
          workingDir: /tmp
          env:
            - {name: HOME, value: /tmp}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          resources:
            requests: {cpu: 10m, memory: 32Mi}
          volumeMounts:
            - {name: ceph-config, mountPath: /etc/ceph}
            - {name: mon-endpoint-volume, mountPath: /etc/rook, readOnly: true}
            - {name: ceph-admin-secret, mountPath: /var/lib/rook-ceph-mon, readOnly: true}
            - {name: rook-config-override, mountPath: /etc/castellan/override, readOnly: true}
            - {name: tmp, mountPath: /tmp}
      volumes:
        - name: ceph-config
          emptyDir: {medium: Memory, sizeLimit: 1Mi}
        - name: tmp
          emptyDir: {}
        - name: ceph-admin-secret
          secret:
            secretName: rook-ceph-mon
            # Without the mons' own key, which no tool needs.
            items:
              - {key: fsid, path: fsid}
              - {key: ceph-username, path: ceph-username}
              - {key: ceph-secret, path: ceph-secret}
              - {key: ceph-secret, path: secret.keyring}
        - name: mon-endpoint-volume
          configMap:
            name: rook-ceph-mon-endpoints
            items:
              - {key: data, path: mon-endpoints}
        - name: rook-config-override
          configMap:
            name: rook-config-override
            optional: true
            items:
              - {key: config, path: ceph.conf}
