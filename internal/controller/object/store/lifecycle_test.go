package store

import (
	"context"
	"fmt"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access/child"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/auth"
	"github.com/castellan-storage/castellan/internal/ceph/config"
	"github.com/castellan-storage/castellan/internal/ceph/pool"
	"github.com/castellan-storage/castellan/internal/ceph/rgw"
	"github.com/castellan-storage/castellan/internal/controller/object/store/spec"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/objectstore"
	"github.com/castellan-storage/castellan/internal/testing/childtest"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
	"github.com/castellan-storage/castellan/internal/testing/rgwtest"
)

func TestLifecycleDedicatedPools(t *testing.T) {
	store := newStore("my-store", dedicated+`, defaultRealm: true, gateway: {instances: 2, rgwConfig: {rgw_max_put_size: 1G}}, protocols: {swift: {accountInUrl: true}}`)
	bucket := ceph.Object{Pool: "my-store.rgw.meta", Namespace: "root", Name: "photos"}
	lifecycle(t,
		childtest.Edit(childtest.Cluster(), func(c *cephv1.CephCluster) { c.Spec.DisruptionManagement.ManagePodBudgets = new(true) }),
		childtest.Create(store),
		childtest.Expect(store, "Ready", ready),
		shows(commits, "[1]"),
		shows(objectsOf(rgw.RootPool), "default.realm"),
		shows(inventory, "pool my-store.rgw.otp", entity+" rgw_max_put_size", "rgw_swift_account_in_url=true", "PodDisruptionBudget", "!default.rgw"),
		shows(stored(store), `"endpoint":"http://rook-ceph-rgw-my-store.rook-ceph.svc:80"`, `"replicas":2`, `"keyGeneration":1`,
			"app=rook-ceph-rgw,ceph_daemon_id=my-store,rgw=my-store,rook_cluster=rook-ceph,rook_object_store=my-store"),

		// A new spec removes the options that came from the old one, but not one that was set by hand.
		changeCeph(config.Set(entity, "rgw_bucket_quota_ttl", "7", false)),
		setStoreSpec(store, dedicated+`, gateway: {port: 81}`),
		childtest.Expect(store, "Ready", ready),
		shows(commits, "[2]"),
		shows(committedGroup, "svc:81", "!svc:80"),
		shows(inventory, "!rgw_max_put_size", "!rgw_swift_account_in_url", "!PodDisruptionBudget", "rgw_bucket_quota_ttl=7"),

		// A bucket blocks the deletion, and the gateways are kept running meanwhile.
		write(bucket),
		childtest.Delete(store),
		childtest.Expect(store, blocked, kit.ReasonHasDependents, "bucket photos"),
		childtest.Delete(gateways()),
		shows(inventory, "Deployment rook-ceph-rgw", "pool my-store.rgw.buckets.data"),
		changeCeph(rgw.Remove{bucket}),
		childtest.Gone(store),
		shows(inventory, "!.rgw.", "!my-store"),
	)
}

// The first fixture runs the default Ceph, for comparison. On Ceph 18, the zone group lacks notification_v2, and cipherSuites
// is reported as ignored.
func TestStoreOnCeph18(t *testing.T) {
	store := newStore("my-store", dedicated+`, security: {cipherSuites: [TLS_AES_128_GCM_SHA256]}`)
	newFixture(t).play(
		childtest.Create(store),
		shows(committedGroup, "notification_v2"),
		shows(stored(store), "!SettingsIgnored"),
	)
	f := newFixture(t)
	f.cephBackend = rgwtest.Cluster{Cluster: f.RunRelease(t, "18.2.7").Ceph, T: t}
	f.Ceph.SetOption("global", "mon_allow_pool_size_one", "true")
	f.play(
		childtest.Create(store),
		childtest.Expect(store, "Ready", ready),
		shows(committedGroup, "resharding", "!notification_v2"),
		shows(stored(store), "cipherSuites has no effect"),
	)
}

func TestCipherSuitesNeedAPointRelease(t *testing.T) {
	for version, ignored := range map[string]bool{"19.2.4-0": true, "19.2.5-0": false, "20.2.2-0": true, "20.2.3-0": false} {
		var observed state
		observed.Store = newStore("my-store", dedicated+`, security: {cipherSuites: [TLS_AES_128_GCM_SHA256]}`)
		observed.Cluster.CephVersion = version
		if got := observed.advisories()[0].Message; strings.Contains(got, "cipherSuites") != ignored {
			t.Errorf("%s: SettingsIgnored says %q, want it to name cipherSuites: %t", version, got, ignored)
		}
	}
}

func TestLifecycleSharedPools(t *testing.T) {
	layout := func(placements string) string {
		return `sharedPools: {metadataPoolName: meta, dataPoolName: data, poolPlacements: [` + placements + `]}`
	}
	const fast = `{name: fast, default: true, metadataPoolName: meta, dataPoolName: data, storageClasses: [{name: COLD, dataPoolName: data}]}`
	store := newStore("my-store", layout(""))
	other := newStore("other", layout(fast))
	cold := ceph.Object{Pool: "data", Namespace: "my-store.COLD", Name: "tail"}
	lifecycle(t,
		// The store waits for its shared pools, and creates none of its own.
		childtest.Create(store),
		childtest.Expect(store, "Ready", ReasonNoPool, "spec.sharedPools.dataPoolName", "pool data"),
		shows(inventory, "!.rgw."),
		createPools("meta", "data"),
		childtest.Expect(store, "Ready", ready),
		shows(inventory, "!my-store.rgw"),
		shows(zoneOf, "meta:my-store.meta.root", "data:my-store.buckets.data", `"inline_data":true`, "!my-store.rgw"),

		// A placement is added.
		setStoreSpec(store, layout(fast)),
		childtest.Expect(store, "Ready", ready),
		shows(commits, "[2]"),
		shows(committedGroup, `"default_placement":"fast"`, `["COLD","STANDARD"]`),
		shows(zoneOf, "data:my-store.fast.data", "data:my-store.buckets.data"),

		// The placement cannot change its pool, and can be dropped only once it is empty.
		setStoreSpec(store, layout(strings.Replace(fast, "dataPoolName: data", "dataPoolName: meta", 1))),
		childtest.Expect(store, "Ready", kit.ReasonInvalidSpec, "placement fast"),
		write(cold),
		setStoreSpec(store, layout("")),
		childtest.Expect(store, "Ready", kit.ReasonInvalidSpec, "data:my-store.COLD"),
		shows(commits, "[2]"),
		changeCeph(rgw.Remove{cold}),
		childtest.Expect(store, "Ready", ready),
		shows(committedGroup, "!fast"),

		// A deletion removes only the store's own namespaces, and none with preservePoolsOnDelete.
		childtest.Create(other),
		childtest.Expect(other, "Ready", ready),
		childtest.Delete(store),
		childtest.Gone(store),
		shows(objectsOf("meta"), "!my-store", "other.meta.users.uid"),
		shows(objectsOf(rgw.RootPool), "!my-store", "other"),
		setStoreSpec(other, layout(fast)+", preservePoolsOnDelete: true"),
		childtest.Delete(other),
		childtest.Gone(other),
		shows(objectsOf("meta"), "other.meta.users.uid"),
		shows(objectsOf(rgw.RootPool), "!Name"),
		deletePool("meta"),
		deletePool("data"),
		deletePool(rgw.RootPool),
	)
}

// A store as Rook leaves it is adopted without a commit or a restart. Its realm's endpoint and its admin's caps are outdated,
// because Rook never updates them. The caps are completed.
func TestLifecycleAdoption(t *testing.T) {
	store := newStore("my-store", dedicated)
	realm := site("my-store")
	old := gateways()
	old.Spec = appsv1.DeploymentSpec{Replicas: new(int32(1)), Selector: &metav1.LabelSelector{MatchLabels: spec.Selector(store)}, Template: corev1.PodTemplateSpec{
		ObjectMeta: metav1.ObjectMeta{Labels: spec.Selector(store)},
		Spec:       corev1.PodSpec{Containers: []corev1.Container{{Name: "rgw", Image: childtest.Cluster().Spec.CephVersion.Image, Command: []string{"radosgw"}}}},
	}}
	metadata, data := cephv1.PoolNames(store.Name)
	lifecycle(t,
		createPools(append(metadata, data, rgw.RootPool)...),
		childtest.Create(old),
		changeCeph(realm.Command("realm create"), realm.Command("zonegroup create", "--master", "--endpoints=http://127.0.0.1:1"),
			realm.Command("zone create", "--master", "--endpoints=http://127.0.0.1:1"), realm.Command("period update", "--commit"),
			realm.Command("user create", "--uid="+objectstore.AdminUser, "--display-name=x", "--caps=users=*"), auth.Create(entity, spec.User(store).Caps, "")),
		childtest.Create(store),
		childtest.Expect(store, "Ready", ready),
		shows(commits, "[1]"),
		shows(func(_ context.Context, f *fixture) any { return f.template() }, "!castellan", "!annotations"),
		shows(func(ctx context.Context, f *fixture) any { return must(realm.User(ctx, f, objectstore.AdminUser)) }, "accounts"),
		setStoreSpec(store, dedicated+`, gateway: {opsLogSidecar: {}}`),
		shows(stored(old), "ops-log"),
		shows(commits, "[1]"),
		childtest.Delete(store),
		childtest.Gone(store),
		shows(inventory, "!.rgw."),
	)
}

// running returns a fixture with the ready store "my-store", which has dedicated pools. fields are added to its spec, and begin
// with a comma. before is played first.
func running(t *testing.T, fields string, before ...kittest.Act) (*fixture, *cephv1.CephObjectStore) {
	t.Helper()
	f := newFixture(t)
	store := newStore("my-store", dedicated+fields)
	f.play(append(before, childtest.Create(store), childtest.Expect(store, "Ready", ready))...)
	return f, store
}

func TestSteadyStateAndReadiness(t *testing.T) {
	f, store := running(t, "")

	// A restarted operator changes nothing, and runs no subprocess.
	f.runs = nil
	f.World.Check = func(_ context.Context, e kit.Effect) error { return fmt.Errorf("effect in steady state: %v", e) }
	f.play(reconcileAgain())
	if len(f.runs) > 0 {
		t.Errorf("a restarted operator ran %v, want no radosgw-admin command", f.runs)
	}

	// When the gateways reject the operator's key, its deleted user is created again.
	f.World.Check = nil
	f.errorCode = "InvalidAccessKeyId"
	f.play(
		changeCeph(site(store.Name).Command("user rm", "--uid="+objectstore.AdminUser)),
		childtest.Expect(store, "Ready", ReasonGatewayError, f.errorCode),
		shows(objectsOf("my-store.rgw.meta"), objectstore.AdminUser),
	)

	// Neither the number of instances nor an option that applies at run time changes the pod template.
	f.errorCode = ""
	before := f.template()
	f.play(
		setStoreSpec(store, dedicated+`, gateway: {instances: 0, rgwConfig: {debug_rgw: "5"}}`),
		childtest.Expect(store, "Ready", ready),
	)
	if f.template() != before {
		t.Error("scaling or a run-time option replaced the pods")
	}
}

// A single gateway is stopped only after its replacement is ready. The exception is on the host network, when the replacement
// finds no node.
func TestSingleGatewayWaitsForItsSuccessor(t *testing.T) {
	for hostNetwork, wantWithoutNode := range map[bool]string{false: `"maxUnavailable":0`, true: `"maxUnavailable":1`} {
		f, _ := running(t, fmt.Sprintf(", gateway: {hostNetwork: %t}", hostNetwork))
		template := stored(gateways())(t.Context(), f).(*appsv1.Deployment).Spec.Template
		successor := &corev1.Pod{ObjectMeta: named("successor"), Spec: template.Spec}
		successor.Labels = template.Labels
		successor.Annotations = template.Annotations
		before := f.template()
		f.play(
			childtest.Create(successor),
			shows(stored(gateways()), `"maxUnavailable":0`, "await-idle"),
			do("find no node", func(ctx context.Context, f *fixture) error {
				pod := stored(successor)(ctx, f).(*corev1.Pod)
				pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodScheduled, Status: corev1.ConditionFalse, Reason: corev1.PodReasonUnschedulable}}
				return f.Client.Status().Update(ctx, pod)
			}),
			shows(stored(gateways()), wantWithoutNode),
		)
		if f.template() != before {
			t.Error("the strategy replaced the pods")
		}
	}
}

// A valid change of a user's Secret restarts the gateways, and a broken or deleted Secret does not. During a rollout, the
// operator trusts every certificate that a pod may still have.
func TestSecretChanges(t *testing.T) {
	f, store := running(t, `, gateway: {securePort: 443, sslCertificateRef: tls, rgwConfigFromSecret: {rgw_sts_key: {name: sts, key: k}}}`,
		childtest.Create(newCertificate()), childtest.Create(newSecret("sts", "k", "canary1")))
	trustedCertificates := func(ctx context.Context, f *fixture) any {
		data := stored(newSecret(objectstore.SecretName(store.Name)))(ctx, f).(*corev1.Secret).Data
		return strings.Count(objectstore.ParseConnection(data).Trust, "BEGIN")
	}
	const restartsPods, keepsPods = true, false
	step := func(restarts bool, acts ...kittest.Act) {
		t.Helper()
		before := f.template()
		f.play(acts...)
		if got := f.template() != before; got != restarts {
			t.Errorf("the gateways restarted = %v, want %v", got, restarts)
		}
	}
	step(keepsPods, replace(newSecret("tls", "cert", "broken")), childtest.Expect(store, "Ready", kit.ReasonInvalidSpec, "sslCertificateRef"))
	f.stuck = true
	step(restartsPods, replace(newCertificate()), shows(trustedCertificates, "2"))
	step(restartsPods, replace(newCertificate()), shows(trustedCertificates, "3")) // a stuck rollout can be corrected
	f.stuck = false
	step(keepsPods, reconcileAgain(), childtest.Expect(store, "Ready", ready), shows(trustedCertificates, "1"))
	step(restartsPods, replace(newSecret("sts", "k", "canary2")), shows(stored(gateways()), "!canary"))
	step(keepsPods, childtest.Delete(newSecret("sts")), childtest.Expect(store, "Ready", "ReferenceNotFound", "rgwConfigFromSecret[rgw_sts_key]"),
		shows(inventory, "rgw_sts_key=canary2"), shows(commits, "[1]"))
}

// The table maps a word that the status must have to a store that must be refused.
func TestBadInputCreatesNothing(t *testing.T) {
	for field, store := range map[string]*cephv1.CephObjectStore{
		"metadata.name":                  newStore(strings.Repeat("x", 39), dedicated),
		"no dots":                        newStore("a.b", dedicated),
		"spec.zone.name":                 newStore("s", `zone: {name: z}`),
		"spec.gateway.port: 80800":       newStore("s", dedicated+`, gateway: {port: 80800}`),
		"spec.gateway.securePort":        newStore("s", dedicated+`, gateway: {securePort: 443}`),
		"spec.gateway.sslCertificateRef": newStore("s", dedicated+`, gateway: {securePort: 443, sslCertificateRef: none}`),
		"spec.gateway.caBundleRef":       newStore("s", dedicated+`, gateway: {caBundleRef: none}`),
		"[0].subPath":                    newStore("s", dedicated+`, gateway: {additionalVolumeMounts: [{subPath: ../etc, volumeSource: {emptyDir: {}}}]}`),
		"spec.hosting.dnsNames[0]":       newStore("s", dedicated+`, hosting: {dnsNames: ["*.example.net"]}`),
		"keystone.serviceUserSecretName": newStore("s", dedicated+`, auth: {keystone: {serviceUserSecretName: none}}`),
		"VAULT_SECRET_ENGINE: must be":   newStore("s", dedicated+`, security: {s3: {connectionDetails: {VAULT_SECRET_ENGINE: kv}}}`),
		"spec.security.ciphers":          newStore("s", dedicated+`, security: {ciphers: ["a port=1"]}`),
		"spec.dataPool.erasureCoded":     newStore("s", `metadataPool: `+onePool+`, dataPool: {erasureCoded: {dataChunks: 8, codingChunks: 3}}`),
		"advertiseEndpoint.dnsName":      newStore("s", dedicated+`, hosting: {advertiseEndpoint: {dnsName: "https://s3", port: 80}}`),
		"cannot hold metadata":           newStore("s", `dataPool: `+onePool+`, metadataPool: {erasureCoded: {dataChunks: 2, codingChunks: 1}}`),
		"also define":                    newStore("s", dedicated+`, sharedPools: {metadataPoolName: m, dataPoolName: d}`),
		"ReferenceNotFound":              newStore("s", dedicated+`, gateway: {securePort: 443, sslCertificateRef: later}`),
		"spec.dataPool: pool s.rgw":      newStore("s", `metadataPool: `+onePool),
		"poolPlacements[1].default":      newStore("s", `sharedPools: {poolPlacements: [{name: a, default: true}, {name: b, default: true}]}`),
	} {
		t.Run(field, func(t *testing.T) {
			newFixture(t).play(
				childtest.Create(store),
				shows(stored(store), field, `!"phase":"Ready"`),
				shows(inventory, "!.rgw.root", "!.rgw.meta", "!Deployment", "!Service"),
				childtest.Delete(store),
				childtest.Gone(store),
				shows(inventory, "!.rgw.", "!-rgw-"),
			)
		})
	}
}

// One store uses nearly every setting, with all credentials in the Secret "all". They must reach the pod or the config
// database, the passwords ("canary") must reach neither, and all must go when the spec drops them.
func TestGatewaySettings(t *testing.T) {
	const vault = `KMS_PROVIDER: vault, VAULT_ADDR: "https://vault", VAULT_SECRET_ENGINE: `
	certificate := newCertificate().Data
	f, store := running(t, `, hosting: {advertiseEndpoint: {dnsName: s3.example.net, port: 443, useTls: true}}, protocols: {swift: {urlPrefix: /}},
		auth: {keystone: {url: "https://keystone/identity/v3/", acceptedRoles: [a, b], serviceUserSecretName: all, revocationInterval: 5}},
		security: {sslOptions: {tlsv1_1: true}, ciphers: [A, B], kms: {tokenSecretName: all, connectionDetails: {`+vault+`kv, VAULT_BACKEND_PATH: rgw}},
			s3: {connectionDetails: {`+vault+`transit, VAULT_AUTH_METHOD: agent, VAULT_CACERT: all}}},
		gateway: {port: 80, securePort: 443, sslCertificateRef: all, caBundleRef: all, hostNetwork: true, readAffinity: {type: localize},
			rgwCommandFlags: {debug_rgw: "9"}, additionalVolumeMounts: [{subPath: ldap, volumeSource: {secret: {secretName: all}}}]}`,
		childtest.Create(newSecret("all", "cert", string(certificate["tls.key"])+string(certificate["tls.crt"]), "cabundle", string(certificate["tls.crt"]),
			"token", "canary", "OS_PASSWORD", "canary", "OS_USERNAME", "u", "OS_PROJECT_NAME", "p", "OS_USER_DOMAIN_NAME", "d")))
	f.play(
		shows(stored(gateways()), "!canary", "beast tcp_nodelay=1 port=80 ssl_port=443", "ssl_options=no_sslv2:no_sslv3:no_tlsv1 ssl_ciphers=A:B", "CURL_CA_BUNDLE",
			"--rgw-enable-apis=swift,", "127.0.0.1:80/info", "--rgw-dns-name=s3.example.net,", ".svc.cluster.local", "--rgw-crypt-vault-prefix=/v1/rgw/data",
			"--rgw-crypt-sse-s3-vault-ssl-cacert", "!sse-s3-vault-token", "read-policy=localize", `"--debug-rgw=9"]`, "/var/rgw/ldap", "requiredDuringScheduling"),
		shows(inventory, "rgw_keystone_accepted_roles=a,b", "rgw_keystone_url=https://keystone/identity", "!identity/v3", "!canary"),
		shows(stored(store), `"endpoint":"https://s3.example.net:443"`),
		childtest.Expect(store, names.ConditionSettingsIgnored, "NoEffect", "revocationInterval"),
		setStoreSpec(store, dedicated),
		shows(inventory, "!keystone", "!-files-"),
		shows(stored(store), "!"+names.ConditionSettingsIgnored),
	)
}

func TestStoresShareRootPoolAndDashboard(t *testing.T) {
	f, store := running(t, "", childtest.Edit(childtest.Cluster(), func(c *cephv1.CephCluster) { c.Spec.Dashboard.Enabled = true }))
	safer := newStore("safer", strings.ReplaceAll(dedicated, "size: 1", "size: 3"))
	rootSize := func(ctx context.Context, f *fixture) any {
		return must(pool.Recent(ctx, ceph.Recently(f))).Pools[rgw.RootPool].Size
	}
	guest := newStore("guest", `sharedPools: {metadataPoolName: p, dataPoolName: p}`)
	namesake := newStore("my-store-a-1", dedicated)
	f.play(
		// A store whose cephx user would inherit the options of "my-store" is refused.
		childtest.Create(namesake),
		childtest.Expect(namesake, "Ready", child.ReasonConflict, "my-store"),
		childtest.Delete(namesake),

		// A store in a shared pool with three replicas raises the size of the root pool.
		shows(rootSize, "1"),
		createPools("p"),
		childtest.Create(guest),
		shows(rootSize, "3"),
		childtest.Delete(guest),
	)

	// Each store has its own entry in the dashboard's settings. The root pool keeps its size when the safer store goes.
	f.play(
		childtest.Create(safer),
		shows(rootSize, "3"),
		shows(inventory, "my-store-dashboard-admin", "safer-dashboard-admin"),
		setStoreSpec(store, dedicated+`, gateway: {dashboardEnabled: false}`),
		shows(inventory, "!my-store-dashboard-admin", "safer-dashboard-admin"),
		shows(objectsOf("my-store.rgw.meta"), "!"+objectstore.DashboardUser),
		childtest.Delete(safer),
		shows(inventory, "!safer", "!RGW_API", "pool .rgw.root"),
		shows(rootSize, "3"),
		childtest.Expect(store, "Ready", ready),
	)
}

// An external store needs only the Secret with the admin's keys. The fixture has no Ceph backend, so any use of it would fail.
func TestExternalStore(t *testing.T) {
	f := newFixture(t)
	store := newStore("external", `gateway: {securePort: 443, externalRgwEndpoints: [{hostname: a.example.net}, {ip: "::1"}]}`)
	f.cephBackend = nil
	f.play(
		childtest.Edit(childtest.Cluster(), func(c *cephv1.CephCluster) { c.Spec.External.Enable = true }),
		childtest.Create(store),
		childtest.Expect(store, "Ready", "ReferenceNotFound", objectstore.AdminUser),
		childtest.Create(newSecret(objectstore.AdminUser, "accessKey", "a", "secretKey", "b")),
		childtest.Expect(store, "Ready", ready),
		shows(stored(store), "https://[::1]:443"),
		shows(func(ctx context.Context, f *fixture) any {
			return must((&objectstore.Opener{Cache: f.Client, Live: f.Client}).Open(ctx, client.ObjectKeyFromObject(store))).URL
		}, "https://a.example.net:443"),
		childtest.Delete(store),
		childtest.Gone(store),
		childtest.Gone(newSecret(objectstore.SecretName(store.Name))),
	)
}

// A rejected option is retried forever, so the test runs two reconciles by hand instead of waiting for the controller to become
// idle.
func TestRejectedOptionCreatesNoPool(t *testing.T) {
	f := newFixture(t)
	store := newStore("s", dedicated+`, gateway: {rgwConfig: {rgw_typo: x}}`)
	once := do("reconcile", func(ctx context.Context, f *fixture) error {
		_, err := f.World.Drivers[0](f.World.Env).Reconcile.Reconcile(ctx, reconcile.Request{NamespacedName: client.ObjectKeyFromObject(store)})
		return err
	})
	for _, act := range []kittest.Act{
		childtest.Create(store),
		once,
		once,
		shows(stored(store), "rgwConfig[rgw_typo]: unrecognized"),
		shows(inventory, "!pool s.rgw"),
		childtest.Delete(store),
	} {
		if err := act.Do(t.Context(), f.World); err != nil {
			t.Fatal(err)
		}
	}
	f.play(
		reconcileAgain(),
		childtest.Gone(store),
		shows(inventory, "!rgw."),
	)
}

// The store changes from HTTP to HTTPS. Until the rollout ends, the Service keeps its HTTP port, and the operator keeps using
// it.
func TestOldPortsStayDuringRollout(t *testing.T) {
	f, store := running(t, "", childtest.Create(newCertificate()))
	service := stored(&corev1.Service{ObjectMeta: named(store.ServiceName())})
	url := func(ctx context.Context, f *fixture) any {
		return objectstore.ParseConnection(stored(newSecret(objectstore.SecretName(store.Name)))(ctx, f).(*corev1.Secret).Data).URL
	}
	f.stuck = true
	f.play(
		setStoreSpec(store, dedicated+`, gateway: {securePort: 443, sslCertificateRef: tls}`),
		shows(service, `"targetPort":"http"`),
		shows(url, "http://"),
	)
	f.stuck = false
	f.play(
		reconcileAgain(),
		shows(service, `!"targetPort":"http"`, `"targetPort":"https"`),
		shows(url, "https://"),
	)
}
