# A cluster whose mons and OSDs keep their data on PersistentVolumeClaims, for
# clouds and for storage that other systems provide.
apiVersion: ceph.rook.io/v1
kind: CephCluster
metadata:
  name: rook-ceph
  namespace: rook-ceph
  annotations:   # neither Flux nor Argo CD may prune it
    kustomize.toolkit.fluxcd.io/prune: disabled
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
spec:
  cephVersion:
    image: quay.io/ceph/ceph:v20.2.5
  # Logs and crash dumps are still kept on the nodes.
  dataDirHostPath: /var/lib/rook
  mon:
    count: 3
    # One PVC per mon. Without it mons use dataDirHostPath.
    volumeClaimTemplate:
      spec:
        storageClassName: fast
        resources:
          requests:
            storage: 20Gi
  mgr:
    count: 2
  dashboard:
    enabled: true
    ssl: true
  disruptionManagement:
    managePodBudgets: true

  # docs:start storage
  storage:
    storageClassDeviceSets:
      - name: set1
        # The number of OSDs, spread over zones and nodes. Lowering it drains
        # and removes OSDs, and deletes their PVCs.
        count: 3
        # The volume can be attached to another node, and the OSD with it. Pools
        # must then be spread over zones: portable OSDs can share a node.
        portable: true
        # LUKS; the keys are stored as configured in spec.security.kms.
        encrypted: true
        tuneFastDeviceClass: true
        resources:
          requests: {cpu: "1", memory: 4Gi}
          limits: {memory: 4Gi}
        volumeClaimTemplates:
          - metadata:
              # data is required; metadata and wal are optional.
              name: data
              annotations:
                crushDeviceClass: ssd
            spec:
              storageClassName: fast
              volumeMode: Block
              accessModes: [ReadWriteOnce]
              resources:
                requests:
                  # May grow later if the class allows it.
                  storage: 500Gi
  # docs:end storage

  # docs:start rotation
  security:
    keyRotation:
      enabled: true
      schedule: "@weekly"
  # docs:end rotation
    # Keys of encrypted OSDs in Vault. Without kms they are in Secrets.
    # docs:start kms
    kms:
      connectionDetails:
        KMS_PROVIDER: vault
        VAULT_ADDR: https://vault.example.net:8200
        VAULT_BACKEND_PATH: rook
        VAULT_AUTH_METHOD: kubernetes
        VAULT_AUTH_KUBERNETES_ROLE: rook-ceph
    # docs:end kms
