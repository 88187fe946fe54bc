# Every feature of the drivers chart.
operatorConfig:
  name: other-config
  namespace: operator
  labels: {team: storage}
  annotations: {note: "1"}
  log: {verbosity: 2}
  driverSpecDefaults:
    log: {verbosity: 5, rotation: {periodicity: hourly, maxLogSize: 500Mi, maxFiles: 3, logHostPath: /var/log/csi}}
    imageSet: {name: images}
    clusterName: east
    deployCsiAddons: true
    snapshotPolicy: volumeGroupSnapshot
    grpcTimeout: 60
    enableFencing: true
    fsGroupPolicy: ReadWriteOnceWithFSType
    leaderElection: {leaseDuration: 60, renewDeadline: 40, retryPeriod: 10}
    liveness: {metricsPort: 9090}
    controllerPlugin:
      replicas: 3
      resources: {plugin: {requests: {cpu: 100m, memory: 128Mi}, limits: {memory: 1Gi}}}
      deploymentStrategy: {type: RollingUpdate, rollingUpdate: {maxSurge: 25%, maxUnavailable: 1}}
    nodePlugin:
      kubeletDirPath: /var/lib/k0s/kubelet
      tolerations: [{operator: Exists}]
      updateStrategy: {type: RollingUpdate, rollingUpdate: {maxUnavailable: 10%}}
      affinity: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [{matchExpressions: [{key: storage, operator: Exists}]}]}}}
drivers:
  rbd:
    name: storage.rbd.csi.ceph.com
    annotations: {addons.csi.ceph.io/volume-condition: "true"}
    generateOMapInfo: true
    encryption: {configMapName: {name: kms}}
    nodePlugin: {topology: {domainLabels: [topology.kubernetes.io/zone]}}
    controllerPlugin:
      volumes:
        - volume: {name: tls-key, secret: {secretName: snapshot-metadata}}
          mount: {name: tls-key, mountPath: /tmp/certificates, readOnly: true}
  cephfs:
    name: storage.cephfs.csi.ceph.com
    cephFsClientType: autodetect
    kernelMountOptions: {noatime: "", ms_mode: secure}
    deployCsiAddons: false
  nfs: {enabled: true, name: storage.nfs.csi.ceph.com, snapshotPolicy: none}
  nvmeof: {enabled: true, name: storage.nvmeof.csi.ceph.com, attachRequired: true}
cephConnections:
  - {name: east, monitors: ["10.0.0.1:3300"], rbdMirrorDaemonCount: 2}
clientProfiles:
  - name: east
    labels: {site: east}
    spec:
      cephConnectionRef: {name: east}
      rbd: {cephCsiSecrets: {controllerPublishSecret: {name: rbd, namespace: ceph-secrets}}}
clientProfileMappings:
  - {name: old, mappings: [{localClientProfile: gone, remoteClientProfile: east, blockPoolIdMapping: [["1", "4"]]}]}
clientProfileReplications:
  - {name: east-to-west, localClientProfile: east, remoteClientProfile: west, rbd: {poolMapping: [{name: replicapool, remoteID: "5"}]}}
imagePullSecrets: [pull, {name: pull-too}]
rbac:
  nodeSecrets: [vault]
  secretNamespaces: [more-secrets]
  kmsTenants: {namespaces: [tenant]}
