package chart

import (
	"strings"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

const (
	listedDisks = `{nodes: [{name: a, devices: [{name: sdb}]}]}`
	fromRook    = `rookDefaults: v1.20, cephImage: {tag: v19.2.3}`
)

func TestOnlySelectedDisksAreUsed(t *testing.T) {
	for _, c := range []struct{ other, storage, wantFlags string }{
		{storage: listedDisks, wantFlags: "/"},
		{storage: `{deviceFilter: sdb}`, wantFlags: "true/"},
		{storage: `{deviceFilter: sdb, nodes: [{name: a}]}`, wantFlags: "/"},
		{storage: `{deviceFilter: sdb, nodes: []}`, wantFlags: "/"},
		{storage: `{useAllDevices: true}`, wantFlags: "true/true"},
		{storage: `{useAllDevices: "false"}`, wantFlags: "/false"},
		{storage: `{storageClassDeviceSets: [{name: a, count: 3}]}`, wantFlags: "/"},
		{other: fromRook, storage: `{}`, wantFlags: "true/true"},
		{other: fromRook, storage: `{useAllNodes: false, nodes: [{name: a}]}`, wantFlags: "false/true"},
		// These are the ways to remove a default of Rook's chart.
		{other: fromRook, storage: `{useAllDevices: null}`, wantFlags: "true/"},
		{other: fromRook, storage: `{useAllDevices: ""}`, wantFlags: "true/"},
		{other: fromRook, storage: `null`, wantFlags: "/"},
	} {
		values := "{cephClusterSpec: {storage: " + c.storage + "}, " + c.other + "}"
		rendered := render(t, cluster, values, ownDisks, "--show-only=templates/cephcluster.yaml")[0]
		got := field(t, rendered, ".spec.storage.useAllNodes") + "/" + field(t, rendered, ".spec.storage.useAllDevices")
		if got != c.wantFlags {
			t.Errorf("%s: useAllNodes/useAllDevices = %s, want %s", values, got, c.wantFlags)
		}
	}
}

func TestValuesThatSelectNoDiskAreRefused(t *testing.T) {
	for _, storage := range []string{`{}`, `{useAllNodes: true}`, `{nodes: [{name: a}]}`, `{config: {encryptedDevice: "true"}}`} {
		_, err := template(t, cluster, "cephClusterSpec: {storage: "+storage+"}", ownDisks)
		wantError(t, err, "selects no disk", "rookDefaults: v1.20")
	}
}

//nolint:misspell // the misspellings are the input
func TestDangerousMisspellingsAreRefused(t *testing.T) {
	for values, key := range map[string]string{
		`cephClusterSpec: {storage: {devicefilter: sdb}}`:                                             "storage.devicefilter",
		`storage: {nodes: [{name: a}]}`:                                                               "storage",
		`cephClusterSpec: {storge: {deviceFilter: sdb}}`:                                              "storge",
		`cephClusterSpec: {storage: {encryptedDevice: true}}`:                                         "storage.encryptedDevice",
		`cephClusterSpec: {storage: {storageClassDeviceSets: [{name: a, encrypt: true}]}}`:            "encrypt",
		`cephClusterSpec: {network: {connections: {encryption: {enable: true}}}}`:                     "encryption.enable",
		`cephClusterSpec: {netwrok: {connections: {requireMsgr2: true}}}`:                             "netwrok",
		`cephClusterSpec: {kms: {tokenSecretName: a}}`:                                                "kms",
		`cephBlockPools: [{name: a, storageClass: {reclaimpolicy: Retain}}]`:                          "reclaimpolicy",
		`cephBlockPools: [{name: a, reclaimPolicy: Retain}]`:                                          "reclaimPolicy",
		`cephBlockPools: [{name: a, storageClass: {enabled: true, parameters: {encrypt: "y"}}}]`:      "encrypt",
		`cephFileSystems: [{name: a, spec: {preserveFileSystemOnDelete: true}}]`:                      "preserveFileSystemOnDelete",
		`cephBlockPoolsVolumeSnapshotClass: {deletionpolicy: Retain}`:                                 "deletionpolicy",
		`cephClusterSpec: {storag: {nodes: [{name: a}]}}`:                                             "storag",
		`cephClusterSpec: {placment: {osd: {nodeAffinity: {a: b}}}}`:                                  "placment",
		`cephClusterSpec: {network: {conections: {encription: {enabled: true}}}}`:                     "conections",
		`cephBlockPools: [{name: a, storageClass: {enabled: true, parameters: {encrpyted: "true"}}}]`: "encrpyted",
		`networkPolicy: {enable: true}`:                                                               "networkPolicy.enable",
	} {
		_, err := template(t, cluster, values)
		wantError(t, err, key+" has no effect", "keeps what runs")
	}

	// The refusal says where a key belongs, and `migrate check` finds it beforehand.
	const misplaced = `{cephBlockPools: [{name: a, storageClass: {imageFeatures: layering}}], cephFileSystems: [{name: b, spec: {storageClass: {enabled: true}}}],
  cephClusterSpec: {storage: {osdsPerDevice: 1, nodes: [{name: a, devices: [{name: sdb, deviceClass: nvme}]}]}}}`
	_, err := template(t, cluster, misplaced)
	found := blockers(migrateCheck(t, tempFile(t, misplaced)))
	for _, advice := range []string{
		"it belongs in parameters next to it", "did you mean cephFileSystems[0].storageClass?",
		"it belongs in cephClusterSpec.storage.config", "it belongs in the device's config",
	} {
		wantError(t, err, advice)
		if !strings.Contains(found, advice) {
			t.Errorf("migrate check blocks with %q, want %q", found, advice)
		}
	}
}

func TestDefaultsOfPoolsAndClasses(t *testing.T) {
	expect(t, render(t, cluster, ""), `
		CephObjectStore/ceph-objectstore .spec.dataPool {"replicated":{"size":3}}
		CephObjectStore/ceph-objectstore .spec.gateway.instances 2
		StorageClass/ceph-block .mountOptions ["discard"]
		StorageClass/ceph-filesystem .mountOptions`)

	const withoutOptions = `cephBlockPools: [{name: a, storageClass: {enabled: true, useRookDefaults: true, mountOptions: []}}]`
	expect(t, render(t, cluster, withoutOptions), "StorageClass/a .mountOptions")

	expect(t, render(t, cluster, "{"+fromRook+"}"), `
		CephObjectStore/ceph-objectstore .spec.dataPool {"erasureCoded":{"codingChunks":1,"dataChunks":2}}
		CephObjectStore/ceph-objectstore .spec.gateway.instances 1
		StorageClass/ceph-block .mountOptions
		StorageClass/ceph-block .parameters.imageFeatures layering
		StorageClass/ceph-block .parameters.csi\.storage\.k8s\.io/node-publish-secret-name`)

	// In a store of the user's, such a pool has counted as unset.
	const ownStore = `cephObjectStores: [{name: own, spec: {metadataPool: {replicated: {size: 3}}, dataPool: {failureDomain: host}}}]`
	expect(t, render(t, cluster, "{"+ownStore+", "+fromRook+"}"), `CephObjectStore/own .spec.dataPool {"failureDomain":"host"}`)
	const ownPool = `cephObjectStores: [{name: ceph-objectstore, spec: {metadataPool: {replicated: {size: 3}}, dataPool: {deviceClass: hdd}}}]`
	expect(t, render(t, cluster, "{"+ownPool+", "+fromRook+"}"), `CephObjectStore/ceph-objectstore .spec.dataPool {"deviceClass":"hdd"}`)
}

func TestIngressFollowsTheDashboardWithoutSSL(t *testing.T) {
	const values = `cephClusterSpec: {dashboard: {ssl: null}}, ingress: {dashboard: {host: {name: a.test}}}`
	expect(t, render(t, cluster, "{"+values+"}"), `
		CephCluster/rook-ceph .spec.dashboard.ssl true
		Ingress/rook-ceph-dashboard ..port.name https-dashboard`)
	expect(t, render(t, cluster, "{"+values+", "+fromRook+"}"), `
		CephCluster/rook-ceph .spec.dashboard.ssl false
		Ingress/rook-ceph-dashboard ..port.name http-dashboard`)
}

func TestOperatorIsScrapedWherePrometheusIs(t *testing.T) {
	const prometheus = "--api-versions=monitoring.coreos.com/v1/ServiceMonitor"
	expect(t, render(t, operator, "", noCRDs, prometheus), "ServiceMonitor/rook-ceph-operator .kind ServiceMonitor")
	expect(t, render(t, operator, "", noCRDs), "ServiceMonitor/rook-ceph-operator absent")
	for _, values := range []string{"monitoring: {serviceMonitor: {enabled: false}}", "operatorMetricsBindAddress: 0"} {
		expect(t, render(t, operator, values, noCRDs, prometheus), "ServiceMonitor/rook-ceph-operator absent")
	}
}

func TestEncryptionNeverGivesNodesAllSecrets(t *testing.T) {
	_, err := template(t, drivers, "drivers: {rbd: {encryption: {configMapName: {name: kms}}}}")
	wantError(t, err, "rbac.nodeSecrets")
}

// keepsDefaults checks that a cluster keeps the defaults that it was created with, under Helm and under Argo CD.
func (a api) keepsDefaults(t *testing.T) {
	const common = `operatorNamespace: castellan, cephBlockPools: [], cephFileSystems: [], cephClusterSpec: {storage: ` + listedDisks + `}, `
	stored := func() []*unstructured.Unstructured {
		return append(a.list(t, "ceph.rook.io/v1", "CephCluster"), a.list(t, "ceph.rook.io/v1", "CephObjectStore")...)
	}
	// sync does what Argo CD would do to the resource of one template.
	sync := func(file, values string) error {
		rendered := render(t, cluster, "{"+common+values+"}", ownDisks, "--namespace="+a.namespace, "--show-only=templates/"+file)[0]
		return a.Apply(t.Context(), client.ApplyConfigurationFromUnstructured(rendered), client.FieldOwner("helm"), client.ForceOwnership, client.DryRunAll)
	}
	expectOnly := func(accepted, refused, advice string) {
		t.Helper()
		for _, file := range []string{"cephcluster.yaml", "object.yaml"} {
			// The API server takes a moment to enforce a new policy.
			err := sync(file, refused)
			for deadline := time.Now().Add(30 * time.Second); err == nil && time.Now().Before(deadline); {
				err = sync(file, refused)
			}
			wantError(t, err, advice)
			must(t, sync(file, accepted))
		}
	}

	a.install(t, cluster, "{"+common+fromRook+"}", ownDisks)
	a.install(t, cluster, "{"+common+"}", ownDisks)
	expect(t, stored(), strings.ReplaceAll(`
		CephCluster/NAME .spec.storage['useAllNodes','useAllDevices'] true true
		CephObjectStore/ceph-objectstore .spec.dataPool.erasureCoded.codingChunks 1`, "NAME", a.namespace))
	expectOnly(fromRook, "", `add "rookDefaults: v1.20"`)
	a.uninstall(t, cluster)

	a.install(t, cluster, "{"+common+"}", ownDisks)
	a.install(t, cluster, "{"+common+fromRook+"}", ownDisks)
	expect(t, stored(), strings.ReplaceAll(`
		CephCluster/NAME .spec.storage['useAllNodes','useAllDevices']
		CephObjectStore/ceph-objectstore .spec.dataPool.replicated.size 3`, "NAME", a.namespace))
	expectOnly("", fromRook, "remove rookDefaults")
	a.uninstall(t, cluster)
}
