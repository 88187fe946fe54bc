package migrate

import (
	"errors"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/plugin/migrate"
	"github.com/castellan-storage/castellan/internal/testing/testlevel"
)

// report returns the result of the check, without the advice against Ceph 20.2.4, which most fixtures run.
func (f *fixture) report() migrate.Report {
	r := must(migrate.Read(f.T.Context(), f.Client, "default", false)).Check()
	r.Unsupported = slices.DeleteFunc(r.Unsupported, func(f migrate.Finding) bool { return f.Unchanged && strings.Contains(f.Message, "403 to S3 uploads") })
	return r
}

func TestCheck(t *testing.T) {
	f := installed(t)
	f.store.ResetWrites()
	if r := f.report(); !r.Ready || len(r.Unsupported)+len(r.Unfinished) > 0 || len(r.Restarts) != 2 || len(f.store.Writes()) > 0 {
		t.Fatalf("a healthy cluster:\n%s\nwrites: %v", r, f.store.Writes())
	}
	patch := func(obj client.Object, fields string) func() { return func() { f.patch(obj, fields) } }
	create := func(obj client.Object) func() { return func() { f.check(f.Client.Create(t.Context(), obj)) } }
	respec := func(fields string) func() {
		return func() {
			f.patch(cluster(), "spec: {"+fields+"}")
			f.patch(cluster(), "status: {observedGeneration: 2}")
		}
	}
	pool, driver, second := &cephv1.CephBlockPool{ObjectMeta: meta("replicapool")}, &csiv1.Driver{ObjectMeta: meta("rbd.csi.ceph.com")}, cluster()
	driver.Namespace, second.Namespace = "tenant", "second"
	const released = "annotations: {meta.helm.sh/release-name: storage}"
	for _, tt := range []struct {
		change func()
		ready  bool
		want   string
	}{
		{respec(`network: {provider: multus, selectors: {public: net}}`), true, "useOperatorHostNetwork"},
		{respec(`network: {provider: multus, selectors: {public: "a,b"}}`), false, "spec.network.selectors.public"},
		{respec(`network: {dualStack: true}`), true, "spec.network.dualStack"},
		{func() {
			respec(`network: {dualStack: true}`)()
			f.patch(configMap("rook-ceph-mon-endpoints"), `data: {data: "a=[fd00::1]:6789,b=[fd00::2]:6789,c=[fd00::3]:6789"}`)
		}, false, "spec.network.ipFamily: it cannot be IPv4"},
		{respec(`external: {enable: true}`), false, "spec.external.enable"},
		{respec(`storage: {storageClassDeviceSets: [{name: s}]}`), false, "spec.storage.storageClassDeviceSets"},
		{respec(`storage: {storageClassDeviceSets: [{name: s, encrypted: true}]}, security: {kms: {connectionDetails: {KMS_PROVIDER: vault}}}`), false, "VAULT_ADDR: is required"},
		{respec(`storage: {config: {storeType: bluestore-rdr}}`), true, "spec.storage.config[storeType]"},
		{respec(`mgr: {modules: [{name: rook, enabled: true}]}`), true, "mgrs that ran it respawn once; remove the entry\nCould not read"},
		{respec(`security: {cephx: {daemon: {keyRotationPolicy: KeyGeneration, keyGeneration: 2}}}`), false, "admin, mgr, osd"},
		{respec(`storage: {migration: {confirmation: yes-really-migrate-osds}}`), false, "spec.storage.migration.confirmation"},
		{respec(`security: {cephx: {csi: {keyType: aes256k}}}`), false, "new mounts fail"},
		{respec(`mon: {count: 5}`), false, "lists 3 mons"},
		{patch(cluster(), `status: {version: {version: 18.2.7-0}}`), true, "Ceph 18.2.7 is old"},
		{patch(cluster(), `status: {version: {version: 19.2.1-0}}`), true, "Ceph 19.2.1 loses the data"},
		{patch(cluster(), `status: {version: {version: 17.2.7-0}}`), false, "spec.cephVersion.image"},
		{patch(cluster(), `status: {ceph: {versions: {overall: {old: 1, new: 2}}}}`), false, "2 Ceph versions"},
		{patch(cluster(), `status: {ceph: {health: HEALTH_WARN, details: {OSD_NEARFULL: {}}}}`), true, "OSD_NEARFULL"},
		{patch(cluster(), `status: {phase: Progressing, message: "a\nb"}`), false, "(a b)"},
		{patch(pool, `spec: {deviceClass: ssd}`), false, "replicapool: Rook has not finished applying generation 2"},
		{func() {
			store := &cephv1.CephObjectStore{ObjectMeta: meta("my-store")}
			f.patch(store, `spec: {gateway: {instances: 2}}`)
			f.patch(store, `status: {phase: Progressing, observedGeneration: null}`)
		}, false, "my-store: its phase is Progressing"},
		{patch(&cephv1.CephBlockPoolRadosNamespace{ObjectMeta: meta("tenant")}, `status: {phase: Progressing}`), false, "tenant: its phase is Progressing"},
		{patch(&cephv1.CephObjectRealm{ObjectMeta: meta("world")}, `status: {phase: Reconciling}`), false, "world: its phase is Reconciling"},
		{patch(&cephv1.CephObjectStoreUser{ObjectMeta: meta("my-user")}, `status: {phase: ReconcileFailed}`), true, "my-user: its phase is ReconcileFailed"},
		{patch(pool, `status: {phase: null, observedGeneration: null}`), true, "replicapool: Rook has not reconciled it"},
		{patch(configMap("rook-ceph-operator-config"), `data: {ROOK_CEPH_MON_RUN_AS_ROOT: "true"}`), true, "ROOK_CEPH_MON_RUN_AS_ROOT"},
		{patch(configMap("rook-ceph-operator-config"), `data: {ROOK_CEPH_COMMANDS_TIMEOUT_SECONDS: "120"}`), true, "the maximum is 60"},
		{patch(daemon("operator"), "metadata: {labels: {helm.sh/chart: rook-ceph}}"), true, "Set scaleDownOperator: true"},
		{func() { f.check(f.Client.Delete(t.Context(), pool)) }, false, "replicapool: it is being deleted"},
		{create(&corev1.Secret{ObjectMeta: meta("rook-ceph-admin-rotator-keyring")}), false, "admin key"},
		{create(&corev1.ConfigMap{ObjectMeta: meta("osd-migration-config"), Data: map[string]string{"osdID": "7"}}), false, "osd.7 is being migrated"},
		{create(&corev1.ConfigMap{ObjectMeta: meta("osd-migration-config"), Data: map[string]string{"osdID": "1"}}), true, "warnings: none"},
		{patch(configMap("rook-ceph-pdbstatemap"), `data: {draining-failure-domain: node2, set-no-out: "true"}`), false, `"node2" is being drained`},
		{patch(daemon("osd-1"), `metadata: {annotations: {osd.rook.io/replace-in-progress: "true"}}`), false, "osd-1: its disk is being replaced"},
		{patch(daemon("osd-1"), `metadata: {labels: {ceph.rook.io/do-not-reconcile: "true"}}`), false, "osd-1: it has the label"},
		{patch(daemon("mds-myfs-b"), `spec: {replicas: 0}`), false, "myfs-b: it is scaled to 0"},
		{patch(&batchv1.Job{ObjectMeta: meta("rook-ceph-osd-prepare-node1")}, `status: {conditions: null}`), false, "may be creating an OSD"},
		{create(daemon("osd-0-maintenance")), false, "is in maintenance"},
		{create(daemon("mon-d-canary")), false, "a mon is being placed"},
		{patch(configMap("rook-ceph-operator-config"), `data: {ROOK_TYPO: x}`), true, "ROOK_TYPO"},
		{func() {
			fs := &cephv1.CephFilesystem{ObjectMeta: meta("myfs")}
			f.patch(fs, `spec: {mirroring: {enabled: true, snapshotRetention: [{duration: h 24}]}}`)
			f.patch(fs, "status: {observedGeneration: 2}")
		}, true, "delete older snapshots"},
		{patch(&cephv1.CephNVMeOFGateway{ObjectMeta: meta("gw")}, `spec: {ports: {monitorPort: 1}}`), false, "spec.ports.monitorPort"},
		{patch(&cephv1.CephObjectStore{ObjectMeta: meta("my-store")}, `spec: {security: {keyRotation: {enabled: true}}}`), false, "spec.security.keyRotation"},
		{patch(pool, `spec: {mirroring: {enabled: true, peers: {secretNames: [a, b]}}}`), false, "spec.mirroring.peers.secretNames"},
		{patch(&cephv1.CephBucketNotification{ObjectMeta: meta("uploads")}, `spec: {filter: {tagFilters: [{name: a}]}}`), true, "fewer events"},
		{patch(daemon("operator"), "metadata: {"+released+"}"), true, "helm -n rook-ceph upgrade storage"},
		{patch(daemon("operator"), "metadata: {"+released+", labels: {helm.toolkit.fluxcd.io/name: a, helm.toolkit.fluxcd.io/namespace: b}}"), true, "existing HelmRelease"},
		{patch(daemon("operator"), "metadata: {labels: {kustomize.toolkit.fluxcd.io/name: a}}"), true, "Suspend Flux"},
		{func() {
			f.patch(daemon("operator"), "metadata: {"+released+"}")
			f.patch(cluster(), "metadata: {"+released+"}")
		}, true, "umbrella chart"},
		{create(driver), true, "create clusterrolebinding"},
		{create(second), false, "second/rook-ceph: Secret rook-ceph-mon is missing"},
	} {
		f.Client = f.store.Fork().Client()
		tt.change()
		if r := f.report(); r.Ready != tt.ready || r.Ready == (len(r.Next) == 0) || !strings.Contains(r.String(), tt.want) {
			t.Errorf("want ready=%v and %q:\n%s", tt.ready, tt.want, r)
		}
	}
	for _, unreadable := range []string{"Secret", "Deployment", "CephBlockPool"} {
		failure := errors.New("unavailable")
		c := f.store.Failing(func(_, kind string, _ types.NamespacedName) error { return map[string]error{unreadable: failure}[kind] })
		if _, err := migrate.Read(t.Context(), c, ns, true); !errors.Is(err, failure) {
			t.Errorf("a failed read of %s: %v", unreadable, err)
		}
	}
}

func TestValues(t *testing.T) {
	f := installed(t)
	f.patch(configMap("rook-ceph-operator-config"), `data: {ROOK_ENFORCE_HOST_NETWORK: "true", ROOK_OBC_PROVISIONER_NAME_PREFIX: mine}`)
	unrelated, driver := &appsv1.Deployment{ObjectMeta: meta("ceph-csi-operator-controller-manager")}, &csiv1.Driver{ObjectMeta: meta("rbd.csi.ceph.com")}
	unrelated.Namespace, driver.Namespace = "external", "external"
	unrelated.Spec.Template.Spec.Containers = []corev1.Container{{Name: "manager"}}
	f.check(errors.Join(f.Client.Create(t.Context(), unrelated), f.Client.Create(t.Context(), driver)))

	values := must(migrate.Read(t.Context(), f.Client, ns, true)).Values()
	delete(values, "migration")
	delete(values, "enableCOSI")
	f.equal("values", map[string]any{"enforceHostNetwork": true, "obcProvisionerNamePrefix": "mine", "enableOBCWatchOperatorNamespace": true}, values)
	f.equal("operators to replace", 2, len(f.report().Operators))
}

// One workload of each kind differs from its spec. The check names exactly those that then restart.
func TestCheckPredictsRestarts(t *testing.T) {
	testlevel.Slow(t)
	f, changed := installed(t), map[string]bool{}
	workloads := f.workloads()
	for _, d := range list(f, &appsv1.Deployment{}) {
		if app := d.Spec.Template.Labels["app"]; workloads[d.Name] != "" && !changed[app] && !strings.HasSuffix(app, "-ctrlplugin") { // a Driver follows its pods
			changed[app], d.Spec.Template.Spec.Containers[0].Resources.Limits = true, corev1.ResourceList{"memory": resource.MustParse("9Gi")}
			f.check(f.Client.Update(t.Context(), d))
			f.Settle()
		}
	}
	f.patch(configMap("rook-csi-operator-image-set-configmap"), `data: {registrar: "mirror/registrar:v1"}`)
	var predicted []string
	for _, r := range f.report().Restarts {
		kind, name, _ := strings.Cut(r.Object, " "+ns+"/")
		if predicted = append(predicted, name); kind == "Deployment" && (len(r.Pods) != 1 || !strings.Contains(r.Message, "resource")) && name != "rook-ceph-mgr-b" {
			t.Errorf("%+v", r)
		}
	}
	slices.Sort(predicted)
	workloads = f.workloads()
	f.reconcile()
	f.equal("predictions", len(changed)+2, len(predicted))
	f.equal("restarted", strings.ReplaceAll(strings.Join(predicted, " "), "rook-ceph-", ""), f.restarted(workloads))
}
