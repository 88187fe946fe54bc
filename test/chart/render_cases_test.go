package chart

import (
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

// renderCase is a chart with its inputs, and what the rendered objects must contain.
type renderCase struct {
	chart string
	// values is YAML.
	values string
	// flags are further arguments for Helm, separated by spaces.
	flags string
	// want has the format of expect.
	want string
}

func (c renderCase) render(t *testing.T) []*unstructured.Unstructured {
	t.Helper()
	return render(t, c.chart, c.values, strings.Fields(c.flags)...)
}

// renderCases are checked by TestRender. acceptsAll also sends their objects to a real API server.
var renderCases = map[string]renderCase{
	"a user's operator": {
		chart:  operator,
		values: "crds: {enabled: false, csi: false}",
		flags:  ownImage + " --values=" + userValues[operator],
		want: `
		Deployment/rook-ceph-operator ..image registry.example/castellan:v1
		Deployment/rook-ceph-operator .spec.template.metadata.annotations {"reloader.stakater.com/auto":"true"}
		Deployment/rook-ceph-operator ..resources {"requests":{"cpu":"100m","memory":"128Mi"}}
		Deployment/rook-ceph-operator ..containers[0].securityContext['runAsUser','fsGroup'] 2016
		ConfigMap/rook-ceph-operator-config .data['ROOK_ENABLE_DISCOVERY_DAEMON','ROOK_CEPH_COMMANDS_TIMEOUT_SECONDS'] true 30
		ConfigMap/rook-csi-operator-image-set-configmap .data.plugin quay.io/cephcsi/cephcsi:v3.18.1`,
	},
	"a user's cluster": {
		chart: cluster,
		flags: "--values=" + userValues[cluster],
		want: `
		CephCluster/rook-ceph .spec.cephVersion.image quay.io/ceph/ceph:v19.2.3
		CephCluster/rook-ceph .spec.mgr {"allowMultiplePerNode":false,"count":2,"modules":[{"enabled":true,"name":"pg_autoscaler"}]}
		CephCluster/rook-ceph .spec.placement {"all":{"tolerations":[{"key":"storage","operator":"Exists"}]}}
		CephCluster/rook-ceph .spec.cephConfig.global {"bdev_enable_discard":"true","osd_max_backfills":"2","osd_memory_target":"4294967296"}
		CephCluster/rook-ceph .spec.storage {"nodes":[{"devices":[{"name":"/dev/disk/by-id/nvme-a"}],"name":"one"}],"useAllDevices":false,"useAllNodes":false}
		CephFilesystem/shared .spec.metadataServer {"activeCount":1,"resources":{"requests":{"cpu":"50m"}}}
		CephObjectStore/s3 .spec['gateway','healthCheck'] {"port":80} {}
		StorageClass/ceph-block .parameters {"clusterID":"rook-ceph","csi.storage.k8s.io/fstype":"xfs","imageFormat":"2","pool":"ceph-blockpool"}
		StorageClass/shared absent
		Deployment/rook-ceph-tools ..image rook/ceph:v1.10.0
		Ingress/rook-ceph-dashboard .spec.rules[0].http.paths[0].path /ceph
		Ingress/s3 .spec.rules[0].host`,
	},
	"a user's drivers": {
		chart: drivers,
		flags: "--values=" + userValues[drivers],
		want: `
		OperatorConfig/ceph-csi-operator-config .spec.driverSpecDefaults['grpcTimeout','kubeletDirPath','nodePlugin'] 60
		Driver/rook-ceph.rbd.csi.ceph.com .spec.controllerPlugin['replicas','labels'] 1 {"tier":"1"}
		ClientProfileReplication/a .spec.rbd {"poolMapping":[{"name":"p","remoteID":"5"}]}
		ClusterRole/rook-ceph-test-secrets-cr absent`,
	},
	// An upgrade with --reuse-values replaces the chart's defaults with those of the original chart, so keys that only our
	// chart has are missing. The nulls in the next two cases simulate that.
	"operator without its defaults": {
		chart:  operator,
		values: `{image: {pullPolicy: null}, replicas: null, healthPort: null, csi: null, enableBucketClaims: null, crds: {csi: null}}`,
		want: `
		Deployment/rook-ceph-operator .spec.replicas 1
		Deployment/rook-ceph-operator ..args[1:] --health-bind-address=:8081 --metrics-bind-address=:8443
		ClusterRole/rook-ceph-object-bucket .kind ClusterRole
		CustomResourceDefinition/drivers.csi.ceph.io .spec.names.kind Driver`,
	},
	"drivers without their defaults": {
		chart:  drivers,
		values: `{rbac: null, operatorConfig: null, drivers: {rbd: {name: ""}}}`,
		want: `
		Role/rbd-csi-ceph-com-nodeplugin-r .kind Role
		OperatorConfig/ceph-csi-operator-config .kind OperatorConfig`,
	},
	"operator with all values": {
		chart: operator,
		flags: "--values=testdata/operator-values.yaml " + noCRDs + " " + openShift,
		want: `
		Deployment/rook-ceph-operator .spec['replicas','revisionHistoryLimit'] 0 0
		Deployment/rook-ceph-operator .spec.template.metadata {"annotations":{"note":"1"},"labels":{"app":"rook-ceph-operator","team":"a"}}
		Deployment/rook-ceph-operator .spec.template.spec['hostNetwork','priorityClassName','nodeSelector'] true high {"role":"storage"}
		Deployment/rook-ceph-operator ..tolerations[*].key node.kubernetes.io/unreachable storage
		Deployment/rook-ceph-operator ..image registry.example:5000/castellan:v0.2.0
		Deployment/rook-ceph-operator ..args[2:] --metrics-bind-address=:8080 --metrics-secure=false
		Deployment/rook-ceph-operator ..resources {"requests":{"cpu":1,"memory":"128Mi"}}
		ConfigMap/rook-ceph-operator-config .data['ROOK_REVISION_HISTORY_LIMIT','ROOK_DELETE_UNUSED_CRUSH_RULES','ROOK_HOSTPATH_REQUIRES_PRIVILEGED'] 0 false true
		ConfigMap/rook-ceph-operator-config .data['DISCOVER_AGENT_POD_LABELS','DISCOVER_TOLERATIONS'] a=b,c=d - operator: Exists
		ConfigMap/rook-csi-operator-image-set-configmap .data['plugin','resizer'] quay.io/cephcsi/cephcsi:v3.18.0
		ServiceAccount/rook-ceph-osd .imagePullSecrets[*].name pull
		ServiceMonitor/csi-metrics .metadata.labels.operator mine
		ClusterRole/rook-ceph-obc-view ..verbs[*] get list watch
		SecurityContextConstraints/rook-ceph .allowHostNetwork true`,
	},
	"operator without RBAC and CSI": {
		chart:  operator,
		values: `{rbacEnable: false, crds: {enabled: false}, csi: {installCsiOperator: false}}`,
		want: `
		ClusterRole/rook-ceph-global absent
		CustomResourceDefinition/drivers.csi.ceph.io absent
		RoleBinding/rook-ceph-osd .roleRef.name rook-ceph-osd
		Deployment/rook-ceph-operator ..serviceAccountName default
		Deployment/rook-ceph-operator ..args[-1] --controllers=ceph`,
	},
	"crds.enabled does not cover CSI": {
		chart:  operator,
		values: `{crds: {enabled: false}, watchNamespaces: [second], enableBucketClaims: false}`,
		want: `
		CustomResourceDefinition/cephclusters.ceph.rook.io absent
		CustomResourceDefinition/drivers.csi.ceph.io .metadata.annotations.helm\.sh/resource-policy keep
		ClusterRole/rook-ceph-object-bucket absent
		RoleBinding/castellan .metadata.namespace second
		Deployment/rook-ceph-operator ..env[?(@.name=="WATCH_NAMESPACE")].value second`,
	},
	"image with tag and digest": {
		chart:  operator,
		values: `csi: {cephcsi: {repository: "cephcsi:v3@sha256", tag: abc}}`,
		flags:  noCRDs,
		want: `
		ConfigMap/rook-csi-operator-image-set-configmap .data.plugin cephcsi:v3@sha256:abc`,
	},
	"without undelete": {
		chart: operator,
		flags: noCRDs,
		want:  `ClusterRole/castellan-undelete absent`,
	},
	"with undelete": {
		chart:  operator,
		values: "enableUndelete: true",
		flags:  noCRDs,
		want: `
		ClusterRole/castellan-undelete .rules[0].verbs ["get","watch","patch"]
		ValidatingAdmissionPolicy/castellan-volume-retention .spec.failurePolicy Fail`,
	},
	"without node fencing": {
		chart: operator,
		flags: noCRDs,
		want:  `ClusterRole/castellan-node-fencing absent`,
	},
	"with node fencing": {
		chart:  operator,
		values: "enableNodeFencing: true",
		flags:  noCRDs,
		want: `
		ClusterRole/castellan-node-fencing .rules[0].verbs ["patch"]
		ValidatingAdmissionPolicy/castellan-node-fencing .spec.failurePolicy Fail`,
	},
	"without COSI": {
		chart: operator,
		flags: noCRDs,
		want:  `ClusterRole/objectstorage-provisioner-role absent`,
	},
	"COSI is detected": {
		chart: operator,
		flags: noCRDs + " --api-versions=objectstorage.k8s.io/v1alpha1",
		want: `
		ClusterRoleBinding/objectstorage-provisioner-role-binding .subjects[0].name objectstorage-provisioner`,
	},
	"COSI is turned off": {
		chart:  operator,
		values: `enableCOSI: false`,
		flags:  noCRDs + " --api-versions=objectstorage.k8s.io/v1alpha1",
		want:   `ClusterRole/objectstorage-provisioner-role absent`,
	},
	"cluster defaults": {
		chart: cluster,
		want: `
		CephCluster/rook-ceph .spec.cephVersion.image quay.io/ceph/ceph:v20.2.5
		CephCluster/rook-ceph .metadata.annotations.castellan\.ceph\.io/default-image quay.io/ceph/ceph:v20.2.5
		CephCluster/rook-ceph ..requireMsgr2 false
		CephFilesystemSubVolumeGroup/ceph-filesystem-csi .spec {"filesystemName":"ceph-filesystem","name":"csi","pinning":{"distributed":1}}
		StorageClass/ceph-block .parameters.csi\.storage\.k8s\.io/node-stage-secret-namespace rook-ceph
		StorageClass/ceph-block .parameters.csi\.storage\.k8s\.io/node-publish-secret-name rook-csi-rbd-node
		StorageClass/ceph-block .parameters.csi\.storage\.k8s\.io/controller-modify-secret-name rook-csi-rbd-provisioner
		StorageClass/ceph-block .parameters.imageFeatures layering,exclusive-lock
		StorageClass/ceph-filesystem .parameters.pool ceph-filesystem-data0
		StorageClass/ceph-bucket .provisioner rook-ceph.ceph.rook.io/bucket
		NetworkPolicy/castellan-daemons absent
		ServiceAccount/rook-ceph-osd absent`,
	},
	"image features": {
		chart: cluster,
		values: `
blockImageFeatures: layering,exclusive-lock
cephECBlockPools:
  - {name: ec, spec: &pools {metadataPool: {replicated: {size: 3}}, dataPool: {erasureCoded: {dataChunks: 2, codingChunks: 1}}}, storageClass: {name: ec}}
  - {name: own, spec: *pools, parameters: {imageFeatures: layering}, storageClass: {name: own}}`,
		want: `
		StorageClass/ceph-block .parameters.imageFeatures layering,exclusive-lock
		StorageClass/ec .parameters.imageFeatures layering,exclusive-lock
		StorageClass/own .parameters.imageFeatures layering`,
	},
	"network policy": {
		chart: cluster,
		values: `
operatorNamespace: operators
cephClusterSpec: {network: {provider: host, addressRanges: {public: [10.2.0.0/16]}}}
ingress: {dashboard: {host: {name: ceph.example}}}
networkPolicy: {enabled: true, nodeCIDRs: [10.1.0.0/16], clients: [{ipBlock: {cidr: 10.3.0.0/16}}]}`,
		want: `
		NetworkPolicy/castellan-daemons .spec.ingress[0].from[0]..values[*] rook-ceph operators
		NetworkPolicy/castellan-daemons .spec.ingress[0]..cidr 10.1.0.0/16 10.2.0.0/16 10.3.0.0/16
		NetworkPolicy/castellan-daemons .spec.ingress[1].ports[*].port http-metrics 9587
		NetworkPolicy/castellan-daemons .spec.ingress[2] {"ports":[{"port":"dashboard","protocol":"TCP"}]}`,
	},
	"network policy without monitoring": {
		chart:  cluster,
		values: `networkPolicy: {enabled: true, nodeCIDRs: [10.1.0.0/16], monitoring: []}`,
		want: `
		NetworkPolicy/castellan-daemons .spec.ingress[*].ports`,
	},
	"cluster with all values": {
		chart: cluster,
		flags: "--values=testdata/cluster-values.yaml " + openShift,
		want: `
		CephCluster/main .metadata.annotations.note 1
		CephCluster/main .metadata.annotations.helm\.sh/resource-policy keep
		CephCluster/main .metadata.annotations.kustomize\.toolkit\.fluxcd\.io/prune disabled
		CephCluster/main .metadata.annotations.argocd\.argoproj\.io/sync-options Prune=false,Delete=false
		CephCluster/main .spec.cephVersion {"allowUnsupported":true,"image":"registry.example:5000/ceph:v19.2.3","imagePullPolicy":"Always"}
		CephCluster/main .spec.monitoring['metricsDisabled','port'] true 9284
		CephCluster/main .spec.storage {"nodes":[{"devices":[{"name":"sdb"}],"name":"a"}],"useAllDevices":false}
		ConfigMap/rook-config-override .data.config [global]\na = b\n
		RoleBinding/rook-ceph-cluster-mgmt .subjects[0].namespace operators
		RoleBinding/rook-ceph-cluster-mgmt .metadata.annotations.helm\.sh/resource-policy keep
		Deployment/rook-ceph-tools ..containers[0].image registry.example:5000/ceph:v19.2.4
		RoleBinding/rook-csi-provisioner-secrets .subjects[0]['name','namespace'] east-rbd-csi-ceph-com-ctrlplugin-sa operators
		Deployment/rook-ceph-tools ..hostNetwork true
		StorageClass/fast ['provisioner','allowVolumeExpansion','reclaimPolicy'] east.rbd.csi.ceph.com false Retain
		StorageClass/fast .metadata.labels.tier fast
		StorageClass/fast .parameters {"clusterID":"rook-ceph-x","objectSize":"4194304","pool":"fast"}
		CephBlockPool/ec .metadata.annotations.prune disabled
		CephBlockPool/ec-metadata .metadata.annotations.prune disabled
		StorageClass/ec .provisioner west.rbd.csi.ceph.com
		StorageClass/ec .parameters['pool','dataPool','mapOptions'] ec-metadata ec lock_on_read
		StorageClass/fs .allowVolumeExpansion false
		StorageClass/fs .parameters.pool fs-big
		CephObjectRealm/realm .spec {}
		CephObjectStoreUser/alice .spec.store s3
		VolumeSnapshotClass/ceph-filesystem .metadata.annotations.* true
		VolumeSnapshotClass/ceph-block ['driver','deletionPolicy'] east.rbd.csi.ceph.com Retain
		Ingress/main-dashboard ..port.name http-dashboard
		HTTPRoute/main-dashboard ..port 7000
		Ingress/s3 ..service {"name":"rook-ceph-rgw-s3","port":{"number":443}}
		HTTPRoute/s3 ..port 80
		SecurityContextConstraints/rook-cluster-rook-ceph .allowHostPorts true
		PrometheusRule/prometheus-ceph-rules .metadata.labels {"prometheus":"rook-prometheus","role":"mine"}
		PrometheusRule/prometheus-ceph-rules ..rules[?(@.alert=="CephPGImbalance")]
		PrometheusRule/prometheus-ceph-rules ..rules[?(@.alert=="CephOSDDown")]['for','labels'] 1h {"cluster":"rook-ceph","namespace":"rook-ceph","oid":"1.3.6.1.4.1.50495.1.2.1.4.2","severity":"critical","type":"ceph_default"}`,
	},
	"plain metrics": {
		chart:  operator,
		values: `{operatorMetricsBindAddress: ":8080", monitoring: {serviceMonitor: {enabled: true, labels: {release: mine}}}}`,
		want: `
		ServiceMonitor/rook-ceph-operator .spec.endpoints [{"interval":"30s","port":"http-metrics"}]
		ServiceMonitor/rook-ceph-operator .metadata.labels.release mine
		Secret/castellan-metrics-scraper absent`,
	},
	"external cluster": {
		chart:  cluster,
		values: `{cephClusterSpec: {external: {enable: true}}, cephBlockPools: {}, cephFileSystems: {}, cephObjectStores: {}, monitoring: {createPrometheusRules: true}}`,
		want: `
		CephBlockPool/ceph-blockpool absent
		PrometheusRule/prometheus-ceph-rules .spec.groups[*].name volumes`,
	},
	"external values": {
		chart: cluster,
		flags: "--values=" + cluster + "/values-external.yaml",
		want: `
		StorageClass/ceph-block absent
		CephCluster/rook-ceph .spec['external','mon','mgr','storage','dashboard','security'] {"enable":true}`,
	},
	"from Rook 1.18": {
		chart:  cluster,
		values: `{rookDefaults: v1.18, cephClusterSpec: {cephVersion: {image: "ceph@sha256:1"}}, toolbox: {enabled: true}}`,
		want: `
		CephCluster/rook-ceph .spec.cephVersion.image ceph@sha256:1
		CephCluster/rook-ceph .metadata.annotations.castellan\.ceph\.io/default-image
		Deployment/rook-ceph-tools ..containers[0].image ceph@sha256:1
		Deployment/rook-ceph-tools ..tolerationSeconds 5
		StorageClass/ceph-block .parameters.csi\.storage\.k8s\.io/node-publish-secret-name
		StorageClass/ceph-block .parameters.csi\.storage\.k8s\.io/controller-publish-secret-name rook-csi-rbd-provisioner`,
	},
	"from Rook 1.21": {
		chart:  cluster,
		values: `{rookDefaults: v1.21, cephImage: {tag: v20.2.4}}`,
		want: `
		CephCluster/rook-ceph ..requireMsgr2 true
		StorageClass/ceph-block .parameters.csi\.storage\.k8s\.io/node-publish-secret-name rook-csi-rbd-node
		StorageClass/ceph-block .parameters.csi\.storage\.k8s\.io/controller-modify-secret-name rook-csi-rbd-provisioner
		StorageClass/ceph-filesystem .parameters.csi\.storage\.k8s\.io/node-publish-secret-name`,
	},
	"from Rook 1.17": {
		chart: cluster,
		values: `{rookDefaults: v1.17, cephImage: {tag: v19.2.2},
  toolbox: {enabled: true, tolerations: [{key: node.kubernetes.io/unreachable, effect: NoExecute, tolerationSeconds: 60}]}}`,
		want: `
		Deployment/rook-ceph-tools ..tolerationSeconds 60
		StorageClass/ceph-block .parameters.csi\.storage\.k8s\.io/controller-publish-secret-name`,
	},
	"drivers for Rook": {
		chart: drivers,
		flags: "--values=" + drivers + "/values-rook.yaml",
		want: `
		Driver/rook-ceph.rbd.csi.ceph.com .spec.snapshotPolicy
		Driver/rook-ceph.nfs.csi.ceph.com absent
		OperatorConfig/ceph-csi-operator-config ..rotation {"maxFiles":7,"maxLogSize":"10G","periodicity":"daily"}
		Role/rook-ceph-rbd-csi-ceph-com-nodeplugin-r .rules[?(@.resources[0]=="secrets")].resourceNames[*] rook-csi-rbd-node`,
	},
	"a driver that is only configured": {
		chart:  drivers,
		values: `drivers: {nfs: {name: rook-ceph.nfs.csi.ceph.com}, nvmeof: {labels: {}}}`,
		want: `
		Driver/rook-ceph.nfs.csi.ceph.com .kind Driver
		Driver/nvmeof.csi.ceph.com absent`,
	},
	"without CSI resources": {
		chart:  operator,
		values: `csi: {createCsiOperatorResources: false}`,
		flags:  noCRDs,
		want: `
		ConfigMap/rook-ceph-operator-config .data.ROOK_CREATE_CSI_OPERATOR_RESOURCES false`,
	},
	"drivers with all values": {
		chart: drivers,
		flags: "--values=testdata/drivers-values.yaml " + snapshots,
		want: `
		Driver/storage.cephfs.csi.ceph.com .spec.kernelMountOptions {"ms_mode":"secure","noatime":""}
		Driver/storage.nvmeof.csi.ceph.com .spec.snapshotPolicy none
		OperatorConfig/other-config .metadata.namespace operator
		ClientProfileMapping/old ..blockPoolIdMapping [["1","4"]]
		ClientProfileReplication/east-to-west ..remoteID 5
		ServiceAccount/storage-rbd-csi-ceph-com-ctrlplugin-sa .imagePullSecrets[*].name pull pull-too
		Role/storage-rbd-csi-ceph-com-nodeplugin-r ..resourceNames[*] rook-csi-rbd-node vault
		Role/storage-cephfs-csi-ceph-com-nodeplugin-secrets-r ..resourceNames[*] rook-csi-cephfs-node vault`,
	},
	"drivers without RBAC": {
		chart:  drivers,
		values: `{rbac: {create: false}, operatorConfig: {create: false}, drivers: {rbd: {controllerPlugin: {serviceAccountName: mine}}}}`,
		want: `
		Driver/rbd.csi.ceph.com .spec.controllerPlugin.serviceAccountName mine
		OperatorConfig/ceph-csi-operator-config absent
		ClusterRole/rbd-csi-ceph-com-nodeplugin-cr absent`,
	},
	"drivers with ceph-csi-operator's keys": {
		chart: drivers,
		values: `
openshift: {enabled: true, sccClusterRoleName: scc-user}
operatorConfig: {driverSpecDefaults: {imageSet: {name: ""}, encryption: {configMapRef: {name: ""}}, log: {rotation: {logHostPath: ""}}}}
drivers:
  rbd: {encryption: {configMapRef: {name: kms}}, log: {rotation: {enabled: false}}, attachRequired: false}
  cephfs: {log: {verbosity: 3}, nodePlugin: {topology: {domainLabels: []}}}
cephConnections: [{name: "", monitors: []}, {name: east, monitors: ["10.0.0.1:3300"], crushLocationLabels: [zone]}]
clientProfiles: [{name: east, cephConnection: {name: east}, rbd: {radosNamespace: ""}}]
rbac: {nodeSecrets: [vault]}`,
		want: `
		OperatorConfig/ceph-csi-operator-config .spec.driverSpecDefaults['imageSet','encryption']
		Driver/rbd.csi.ceph.com .spec['log','encryption','attachRequired'] {"verbosity":0} {"configMapName":{"name":"kms"}} false
		Driver/cephfs.csi.ceph.com .spec.log {"rotation":{"maxFiles":7,"maxLogSize":"10G","periodicity":"daily"},"verbosity":3}
		CephConnection/east .spec.readAffinity.crushLocationLabels[*] zone
		ClientProfile/east .spec {"cephConnectionRef":{"name":"east"},"rbd":{}}
		RoleBinding/rbd-csi-ceph-com-scc-user .roleRef.name scc-user
		Role/rbd-csi-ceph-com-nodeplugin-r ..resourceNames[*] rook-csi-rbd-node vault`,
	},
}
