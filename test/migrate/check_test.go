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

// report returns the result of "migrate check", without the advice against Ceph 20.2.4, which most fixtures run.
func (f *fixture) report() migrate.Report {
	r := must(migrate.Read(f.T.Context(), f.Client, "default", false)).Check()
	r.Unsupported = slices.DeleteFunc(r.Unsupported, func(f migrate.Finding) bool { return f.Unchanged && strings.Contains(f.Message, "403 to S3 uploads") })
	return r
}

// Each case changes one thing in a copy of a healthy Rook cluster. The check must then print a text, and either pass or block.
func TestCheck(t *testing.T) {
	f := withEveryKind(t)
	f.store.ResetWrites()
	if r := f.report(); !r.Ready || len(r.Unsupported)+len(r.Unfinished) > 0 || len(r.Restarts) != 2 || len(f.store.Writes()) > 0 {
		t.Fatalf("want a healthy cluster to pass, with two restarts and no write:\n%s\nwrites: %v", r, f.store.Writes())
	}

	patch := func(obj client.Object, fields string) func() { return func() { f.patch(obj, fields) } }
	create := func(obj client.Object) func() { return func() { f.check(f.Client.Create(t.Context(), obj)) } }

	// respec edits the cluster's spec, and marks the edit as applied by Rook.
	respec := func(fields string) func() {
		return func() {
			f.patch(cluster(), "spec: {"+fields+"}")
			f.patch(cluster(), "status: {observedGeneration: 2}")
		}
	}

	pool := &cephv1.CephBlockPool{ObjectMeta: meta("replicapool")}
	driver := &csiv1.Driver{ObjectMeta: meta("rbd.csi.ceph.com")}
	second := cluster()
	driver.Namespace = "tenant"
	second.Namespace = "second"
	const released = "annotations: {meta.helm.sh/release-name: storage}"

	for _, tt := range []struct {
		change func()
		// ready is whether the check passes, and want is a part of its output.
		ready bool
		want  string
	}{
		{change: respec(`network: {provider: multus, selectors: {public: net}}`), ready: true, want: "useOperatorHostNetwork"},
		{change: respec(`network: {provider: multus, selectors: {public: "a,b"}}`), ready: false, want: "spec.network.selectors.public"},
		{change: respec(`network: {dualStack: true}`), ready: true, want: "spec.network.dualStack"},
		{
			change: func() {
				respec(`network: {dualStack: true}`)()
				f.patch(configMap("rook-ceph-mon-endpoints"), `data: {data: "a=[fd00::1]:6789,b=[fd00::2]:6789,c=[fd00::3]:6789"}`)
			},
			ready: false,
			want:  "spec.network.ipFamily: it cannot be IPv4",
		},
		{change: respec(`external: {enable: true}`), ready: false, want: "spec.external.enable"},
		{change: respec(`storage: {storageClassDeviceSets: [{name: s}]}`), ready: false, want: "spec.storage.storageClassDeviceSets"},
		{
			change: respec(`storage: {storageClassDeviceSets: [{name: s, encrypted: true}]}, security: {kms: {connectionDetails: {KMS_PROVIDER: vault}}}`),
			ready:  false,
			want:   "VAULT_ADDR: is required",
		},
		{change: respec(`storage: {config: {storeType: bluestore-rdr}}`), ready: true, want: "spec.storage.config[storeType]"},
		{
			change: respec(`mgr: {modules: [{name: rook, enabled: true}]}`),
			ready:  true,
			want:   "mgrs that ran it respawn once; remove the entry\nCould not read",
		},
		{
			change: respec(`security: {cephx: {daemon: {keyRotationPolicy: KeyGeneration, keyGeneration: 2}}}`),
			ready:  false,
			want:   "admin, mgr, osd",
		},
		{
			change: respec(`storage: {migration: {confirmation: yes-really-migrate-osds}}`),
			ready:  false,
			want:   "spec.storage.migration.confirmation",
		},
		{change: respec(`security: {cephx: {csi: {keyType: aes256k}}}`), ready: false, want: "new mounts fail"},
		{change: respec(`mon: {count: 5}`), ready: false, want: "lists 3 mons"},
		{change: patch(cluster(), `status: {version: {version: 18.2.7-0}}`), ready: true, want: "Ceph 18.2.7 is old"},
		{change: patch(cluster(), `status: {version: {version: 19.2.1-0}}`), ready: true, want: "Ceph 19.2.1 loses the data"},
		{change: patch(cluster(), `status: {version: {version: 17.2.7-0}}`), ready: false, want: "spec.cephVersion.image"},
		{change: patch(cluster(), `status: {ceph: {versions: {overall: {old: 1, new: 2}}}}`), ready: false, want: "2 Ceph versions"},
		{change: patch(cluster(), `status: {ceph: {health: HEALTH_WARN, details: {OSD_NEARFULL: {}}}}`), ready: true, want: "OSD_NEARFULL"},
		{change: patch(cluster(), `status: {phase: Progressing, message: "a\nb"}`), ready: false, want: "(a b)"},
		{change: patch(pool, `spec: {deviceClass: ssd}`), ready: false, want: "replicapool: Rook has not finished applying generation 2"},
		{
			change: func() {
				store := &cephv1.CephObjectStore{ObjectMeta: meta("my-store")}
				f.patch(store, `spec: {gateway: {instances: 2}}`)
				f.patch(store, `status: {phase: Progressing, observedGeneration: null}`)
			},
			ready: false,
			want:  "my-store: its phase is Progressing",
		},
		{
			change: patch(&cephv1.CephBlockPoolRadosNamespace{ObjectMeta: meta("tenant")}, `status: {phase: Progressing}`),
			ready:  false,
			want:   "tenant: its phase is Progressing",
		},
		{
			change: patch(&cephv1.CephObjectRealm{ObjectMeta: meta("world")}, `status: {phase: Reconciling}`),
			ready:  false,
			want:   "world: its phase is Reconciling",
		},
		{
			change: patch(&cephv1.CephObjectStoreUser{ObjectMeta: meta("my-user")}, `status: {phase: ReconcileFailed}`),
			ready:  true,
			want:   "my-user: its phase is ReconcileFailed",
		},
		{change: patch(pool, `status: {phase: null, observedGeneration: null}`), ready: true, want: "replicapool: Rook has not reconciled it"},
		{
			change: patch(configMap("rook-ceph-operator-config"), `data: {ROOK_CEPH_MON_RUN_AS_ROOT: "true"}`),
			ready:  true,
			want:   "ROOK_CEPH_MON_RUN_AS_ROOT",
		},
		{
			change: patch(configMap("rook-ceph-operator-config"), `data: {ROOK_CEPH_COMMANDS_TIMEOUT_SECONDS: "120"}`),
			ready:  true,
			want:   "the maximum is 60",
		},
		{change: patch(daemon("operator"), "metadata: {labels: {helm.sh/chart: rook-ceph}}"), ready: true, want: "Set scaleDownOperator: true"},
		{change: func() { f.check(f.Client.Delete(t.Context(), pool)) }, ready: false, want: "replicapool: it is being deleted"},
		{change: create(&corev1.Secret{ObjectMeta: meta("rook-ceph-admin-rotator-keyring")}), ready: false, want: "admin key"},
		{
			change: create(&corev1.ConfigMap{ObjectMeta: meta("osd-migration-config"), Data: map[string]string{"osdID": "7"}}),
			ready:  false,
			want:   "osd.7 is being migrated",
		},
		{
			change: create(&corev1.ConfigMap{ObjectMeta: meta("osd-migration-config"), Data: map[string]string{"osdID": "1"}}),
			ready:  true,
			want:   "warnings: none",
		},
		{
			change: patch(configMap("rook-ceph-pdbstatemap"), `data: {draining-failure-domain: node2, set-no-out: "true"}`),
			ready:  false,
			want:   `"node2" is being drained`,
		},
		{
			change: patch(daemon("osd-1"), `metadata: {annotations: {osd.rook.io/replace-in-progress: "true"}}`),
			ready:  false,
			want:   "osd-1: its disk is being replaced",
		},
		{
			change: patch(daemon("osd-1"), `metadata: {labels: {ceph.rook.io/do-not-reconcile: "true"}}`),
			ready:  false,
			want:   "osd-1: it has the label",
		},
		{change: patch(daemon("mds-myfs-b"), `spec: {replicas: 0}`), ready: false, want: "myfs-b: it is scaled to 0"},
		{
			change: patch(&batchv1.Job{ObjectMeta: meta("rook-ceph-osd-prepare-node1")}, `status: {conditions: null}`),
			ready:  false,
			want:   "may be creating an OSD",
		},
		{change: create(daemon("osd-0-maintenance")), ready: false, want: "is in maintenance"},
		{change: create(daemon("mon-d-canary")), ready: false, want: "a mon is being placed"},
		{change: patch(configMap("rook-ceph-operator-config"), `data: {ROOK_TYPO: x}`), ready: true, want: "ROOK_TYPO"},
		{
			change: func() {
				fs := &cephv1.CephFilesystem{ObjectMeta: meta("myfs")}
				f.patch(fs, `spec: {mirroring: {enabled: true, snapshotRetention: [{duration: h 24}]}}`)
				f.patch(fs, "status: {observedGeneration: 2}")
			},
			ready: true,
			want:  "delete older snapshots",
		},
		{
			change: patch(&cephv1.CephNVMeOFGateway{ObjectMeta: meta("gw")}, `spec: {ports: {monitorPort: 1}}`),
			ready:  false,
			want:   "spec.ports.monitorPort",
		},
		{
			change: patch(&cephv1.CephObjectStore{ObjectMeta: meta("my-store")}, `spec: {security: {keyRotation: {enabled: true}}}`),
			ready:  false,
			want:   "spec.security.keyRotation",
		},
		{
			change: patch(pool, `spec: {mirroring: {enabled: true, peers: {secretNames: [a, b]}}}`),
			ready:  false,
			want:   "spec.mirroring.peers.secretNames",
		},
		{
			change: patch(&cephv1.CephBucketNotification{ObjectMeta: meta("uploads")}, `spec: {filter: {tagFilters: [{name: a}]}}`),
			ready:  true,
			want:   "fewer events",
		},
		{change: patch(daemon("operator"), "metadata: {"+released+"}"), ready: true, want: "helm -n rook-ceph upgrade storage"},
		{
			change: patch(daemon("operator"), "metadata: {"+released+", labels: {helm.toolkit.fluxcd.io/name: a, helm.toolkit.fluxcd.io/namespace: b}}"),
			ready:  true,
			want:   "existing HelmRelease",
		},
		{change: patch(daemon("operator"), "metadata: {labels: {kustomize.toolkit.fluxcd.io/name: a}}"), ready: true, want: "Suspend Flux"},
		{
			change: func() {
				f.patch(daemon("operator"), "metadata: {"+released+"}")
				f.patch(cluster(), "metadata: {"+released+"}")
			},
			ready: true,
			want:  "umbrella chart",
		},
		{change: create(driver), ready: true, want: "create clusterrolebinding"},
		{change: create(second), ready: false, want: "second/rook-ceph: Secret rook-ceph-mon is missing"},
	} {
		f.useFreshCopy()
		tt.change()

		// The commands for the switch are printed only if the check passes.
		r := f.report()
		hasCommands := len(r.Next) > 0
		if r.Ready != tt.ready || hasCommands != r.Ready || !strings.Contains(r.String(), tt.want) {
			t.Errorf("want ready=%v and %q:\n%s", tt.ready, tt.want, r)
		}
	}

	// What cannot be read is an error, and does not count as absent.
	for _, unreadable := range []string{"Secret", "Deployment", "CephBlockPool"} {
		failure := errors.New("unavailable")
		c := f.store.Failing(func(_, kind string, _ types.NamespacedName) error { return map[string]error{unreadable: failure}[kind] })
		if _, err := migrate.Read(t.Context(), c, ns, true); !errors.Is(err, failure) {
			t.Errorf("with unreadable %s the error is %v, want %v", unreadable, err, failure)
		}
	}
}

// "migrate values" turns Rook's settings into values of the chart. A ceph-csi-operator in another namespace adds nothing to them,
// and is not to be replaced.
func TestValues(t *testing.T) {
	f := withEveryKind(t)
	f.patch(configMap("rook-ceph-operator-config"), `data: {ROOK_ENFORCE_HOST_NETWORK: "true", ROOK_OBC_PROVISIONER_NAME_PREFIX: mine}`)
	unrelated := &appsv1.Deployment{ObjectMeta: meta("ceph-csi-operator-controller-manager")}
	driver := &csiv1.Driver{ObjectMeta: meta("rbd.csi.ceph.com")}
	unrelated.Namespace = "external"
	driver.Namespace = "external"
	unrelated.Spec.Template.Spec.Containers = []corev1.Container{{Name: "manager"}}
	f.check(errors.Join(f.Client.Create(t.Context(), unrelated), f.Client.Create(t.Context(), driver)))

	values := f.installation().Values()
	delete(values, "migration")
	delete(values, "enableCOSI")
	f.equal("values", map[string]any{"enforceHostNetwork": true, "obcProvisionerNamePrefix": "mine", "enableOBCWatchOperatorNamespace": true}, values)
	f.equal("operators to replace", 2, len(f.report().Operators))
}

// One workload of each kind differs from its spec. The check names exactly those that then restart.
func TestCheckPredictsRestarts(t *testing.T) {
	testlevel.Slow(t)
	f := withEveryKind(t)
	changed := map[string]bool{}
	workloads := f.workloads()
	for _, d := range f.list(&appsv1.Deployment{}) {
		// A CSI controller is left out, because adoption changes its Driver to match its pods.
		if app := d.Spec.Template.Labels["app"]; workloads[d.Name] != "" && !changed[app] && !strings.HasSuffix(app, "-ctrlplugin") {
			changed[app] = true
			d.Spec.Template.Spec.Containers[0].Resources.Limits = corev1.ResourceList{"memory": resource.MustParse("9Gi")}
			f.check(f.Client.Update(t.Context(), d))
			f.Settle()
		}
	}

	f.patch(configMap("rook-csi-operator-image-set-configmap"), `data: {registrar: "mirror/registrar:v1"}`)

	var predicted []string
	for _, r := range f.report().Restarts {
		kind, name, _ := strings.Cut(r.Object, " "+ns+"/")
		predicted = append(predicted, name)
		if kind == "Deployment" && (len(r.Pods) != 1 || !strings.Contains(r.Message, "resource")) && name != "rook-ceph-mgr-b" {
			t.Errorf("restart = %+v, want one pod, and the resources as the reason", r)
		}
	}
	slices.Sort(predicted)

	workloads = f.workloads()
	f.reconcile()
	f.equal("predictions", len(changed)+2, len(predicted))
	f.equal("restarted", strings.ReplaceAll(strings.Join(predicted, " "), "rook-ceph-", ""), f.restarted(workloads))
}
