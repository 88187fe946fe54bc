package operator_test

import (
	"context"
	"errors"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	storagev1 "k8s.io/api/storage/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/conn"
	"github.com/castellan-storage/castellan/internal/ceph/mon"
	"github.com/castellan-storage/castellan/internal/cluster/identity"
	"github.com/castellan-storage/castellan/internal/endpoints"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/plugin/migrate"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
	"github.com/castellan-storage/castellan/internal/testing/childtest"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
	"github.com/castellan-storage/castellan/test/lib/operator"
	"github.com/castellan-storage/castellan/test/lib/rook"
)

var (
	radosNamespace = &cephv1.CephBlockPoolRadosNamespace{ObjectMeta: objectMeta("team"), Spec: cephv1.CephBlockPoolRadosNamespaceSpec{BlockPoolName: "replicapool"}}
	group          = &cephv1.CephFilesystemSubVolumeGroup{ObjectMeta: objectMeta("team"), Spec: cephv1.CephFilesystemSubVolumeGroupSpec{FilesystemName: "myfs"}}
	user           = &cephv1.CephClient{ObjectMeta: objectMeta("app"), Spec: cephv1.ClientSpec{Caps: map[string]string{"mon": "allow r"}}}
)

func clientProfile(id string) kit.Object { return &csiv1.ClientProfile{ObjectMeta: objectMeta(id)} }

func mgrEndpointSlice(suffix string) kit.Object {
	return &discoveryv1.EndpointSlice{ObjectMeta: objectMeta("rook-ceph-mgr-external" + suffix)}
}

// deleteAll deletes the CephCluster, the RADOS namespace and the subvolume group.
func deleteAll() kittest.Act {
	return childtest.Together(childtest.Delete(cluster()), childtest.Delete(radosNamespace), childtest.Delete(group))
}

// importedFixture returns a fixture with what Rook's import script creates, and no CephCluster yet.
func importedFixture(t testing.TB) *externalFixture {
	f := newExternalFixture(t)
	f.rook.Import()
	return f
}

// An external cluster is created, follows the provider's mons, and is deleted. kittest.Run repeats that with a crash at every
// effect.
func TestExternalLifecycle(t *testing.T) {
	kittest.Run(t, kittest.Scenario{World: func(t testing.TB) *kittest.World { return importedFixture(t).World }, Settle: settle, Acts: []kittest.Act{
		childtest.Create(cluster()),
		connected(),
		csiMons(allMons),
		contains(cluster(), "summary:3/3", "version:20.2.4", "NoProblems", "!SettingsIgnored"),

		// CSI gets a profile for the cluster, for the RADOS namespace and for the subvolume group.
		contains(clientProfile(ns), rook.ImportedNodeSecret, "provisioner-east-replicapool", "provisioner-east-myfs", "ms_mode:prefer-crc"),
		contains(clientProfile(radosNamespace.ClusterID()), "radosNamespace:team", rook.ImportedNodeSecret),
		contains(radosNamespace, "phase:Ready"),
		contains(clientProfile(group.ClusterID()), "subVolumeGroup:team", "provisioner-east-myfs", "ms_mode"),
		contains(group, "phase:Ready"),

		childtest.Step("add a mon and move another", func(ctx context.Context, f *childtest.Fixture) error {
			f.Ceph.BootMon("pve-1.example", cephtest.MonAddrs("10.0.0.4", true))
			defer f.Ceph.BootMon("b", cephtest.MonAddrs("10.0.0.5", true))
			return mon.Remove("b").Do(ctx, f.Ceph)
		}),
		csiMons("10.0.0.1:3300,10.0.0.5:3300,10.0.0.3:3300,10.0.0.4:3300"),
		connected(),

		// The deletion leaves the imported CSI Secret.
		deleteAll(),
		childtest.Gone(cluster()),
		childtest.Gone(monSecret()),
		childtest.Gone(monEndpoints()),
		childtest.Gone(clientProfile(group.ClusterID())),
		childtest.Gone(clientProfile(radosNamespace.ClusterID())),
		contains(&corev1.Secret{ObjectMeta: objectMeta(rook.ImportedNodeSecret)}),
	}})
}

// degraded expects a condition with the reason and the words, and that Degraded refers to that condition.
func degraded(condition, reason string, words ...string) kittest.Act {
	return childtest.Together(childtest.Expect(cluster(), condition, reason, words...), childtest.Expect(cluster(), "Degraded", reason, condition))
}

// Each part of the import is broken in turn, and the status must name the part.
func TestBadImport(t *testing.T) {
	f := newExternalFixture(t)
	says := func(reason string, words ...string) kittest.Act {
		return childtest.Expect(cluster(), "Connected", reason, words...)
	}

	// Nothing is imported.
	f.play(childtest.Create(cluster()), says(access.ReasonImportMissing, "Secret rook-ceph-mon"), contains(cluster(), "phase:Connecting"))

	f.rook.Import()
	const invalid = access.ReasonImportInvalid
	key := f.Ceph.Key("client.healthchecker")
	f.play(
		// The fsid is not the provider's. The right one works, even with a newline.
		setSecret("fsid", operator.FSID),
		says(invalid, "fsid in Secret rook-ceph-mon"),
		childtest.Gone(clientProfile(ns)),
		setSecret("fsid", f.Ceph.FSID()+"\n"),
		connected(),

		// The fsid changes after the cluster has connected.
		setSecret("fsid", operator.FSID),
		says(invalid, "volumes belong to "+f.Ceph.FSID()),

		// The key is malformed, and the status does not quote it. Then it is another user's.
		setSecret("fsid", f.Ceph.FSID(), "ceph-secret", "hunter2"),
		says(invalid, "ceph-secret in Secret rook-ceph-mon"),
		contains(cluster(), "!hunter2"),
		setSecret("ceph-secret", f.Ceph.Key(identity.AdminUser)),
		says(invalid, "reject the key of client.healthchecker"),

		// Without a user name, the operator looks for a Secret with its own credentials.
		setSecret("ceph-username", ""),
		says(invalid, identity.OperatorCredentials),
		childtest.Create(&corev1.Secret{ObjectMeta: objectMeta(identity.OperatorCredentials), Data: map[string][]byte{"userID": []byte("healthchecker"), "userKey": []byte(key)}}),
		connected(),

		// The list of mons is malformed. Then no mon answers, and CSI keeps the mons that it has.
		setMons("a=nowhere"),
		says(invalid, "ConfigMap rook-ceph-mon-endpoints", "mon a"),
		childtest.Together(f.cutOff(), setMons("a=127.0.0.1:1")),
		says(access.ReasonNoProvider, "127.0.0.1:1", "10.0.0.3:3300"),
		csiMons(allMons),
		f.reconnect(),
		connected(),
		contains(monEndpoints(), "!127.0.0.1"),

		// A StorageClass names a Secret that was not imported.
		childtest.Create(&storagev1.StorageClass{Name: "c", Parameters: map[string]string{"x/node-secret-name": "typo", "x/node-secret-namespace": ns}}),
		degraded(names.ConditionCSIConnected, access.ReasonImportMissing, "typo"),
	)

	// The key lacks a capability. Then the list of mons is deleted.
	f.Ceph.Inject(cephtest.Fault{Prefix: "quorum_status", Errno: syscall.EACCES})
	f.play(
		setMons("b=10.0.0.2:3300"),
		says(access.ReasonPermissions, "quorum_status"),
		childtest.Delete(monEndpoints()),
		says(access.ReasonImportMissing, "ConfigMap"),
		deleteAll(),
		childtest.Gone(cluster()),
	)
}

// Even with the admin key and the spec of a managed cluster, the operator leaves the provider alone. The fixture fails the test on
// any change to the provider and on any workload.
func TestProviderIsNeverManaged(t *testing.T) {
	askForDaemons := editSpec(`dataDirHostPath: /var/lib/rook, mon: {count: 1}, storage: {useAllNodes: true, useAllDevices: true}, removeOSDsIfOutAndSafeToRemove: true,
  cephConfig: {global: {a: b}}, disruptionManagement: {managePodBudgets: true}, security: {cephx: {daemon: {keyRotationPolicy: KeyGeneration, keyGeneration: 5}}}`)
	unsetExternal := editSpec(`external: {enable: false}, cephVersion: {image: ceph}`)
	confirmDestruction := editSpec(`cleanupPolicy: {confirmation: yes-really-destroy-data}`)
	refused := childtest.Together(childtest.Expect(cluster(), "Ready", access.ReasonExternal, "describes an external cluster"),
		childtest.Expect(cluster(), "lifecycle", access.ReasonExternal, "spec.external.enable"))

	t.Run("spec.external.enable is removed", func(t *testing.T) {
		f := importedFixture(t)
		f.play(
			childtest.Together(f.importAdmin(), setSecret("mon-secret", "a copy of the real one"), childtest.Create(cluster()), askForDaemons),
			connected(),
			childtest.Expect(cluster(), "SettingsIgnored", access.ReasonExternal, "spec.mon", "spec.storage", "spec.cephConfig"),
			unsetExternal,
			refused,
		)
	})

	t.Run("spec.external.enable is forgotten", func(t *testing.T) {
		f := importedFixture(t)
		f.play(
			childtest.Together(f.importAdmin(), childtest.Delete(radosNamespace), childtest.Delete(group), childtest.Create(cluster()), askForDaemons, unsetExternal),
			refused,
			childtest.Together(confirmDestruction, childtest.Delete(cluster())),
			childtest.Gone(cluster()),
			contains(monSecret()),
		)
	})

	t.Run("cleanup is confirmed", func(t *testing.T) {
		f := importedFixture(t)
		f.play(childtest.Together(f.importAdmin(), childtest.Create(cluster()), askForDaemons, confirmDestruction), connected(), csiMons(allMons))

		if _, err := f.Reader().Read(t.Context(), ns); err == nil {
			t.Error("a plain Reader has opened the provider")
		}
		c := must(f.Reader().ReadingProviders().Read(t.Context(), ns))
		if mon.Remove("a").Do(t.Context(), c.Ceph) == nil || c.Objects != nil || ceph.ObjectsOf(c.Ceph) != nil {
			t.Error("the connection is not read-only")
		}
		f.play(deleteAll(), childtest.Gone(cluster()))
	})
}

// The namespace has a mon's Deployment, so its cluster is a managed one. spec.external.enable is refused there, and the deletion
// keeps the cluster's Secret and list of mons.
func TestManagedClusterKeepsItsIdentity(t *testing.T) {
	d := &appsv1.Deployment{ObjectMeta: objectMeta("rook-ceph-mon-a")}
	d.Labels = map[string]string{"app": "rook-ceph-mon"}
	importedFixture(t).play(
		childtest.Together(setSecret("mon-secret", "the only copy"), childtest.Create(d), childtest.Create(cluster())),
		childtest.Expect(cluster(), "Ready", kit.ReasonInvalidSpec, "spec.external.enable", d.Name),
		deleteAll(),
		childtest.Gone(cluster()),
		contains(monSecret(), "!imported"),
		contains(monEndpoints(), "!10.0.0.2"),
	)
}

// A CephClient of an external cluster needs the admin key, a Ceph image that is no newer than the provider, and dataDirHostPath. The
// test supplies one after the other.
func TestExternalChildren(t *testing.T) {
	f := importedFixture(t)
	f.play(
		childtest.Together(childtest.Create(cluster()), childtest.Create(user)),
		childtest.Expect(user, "Ready", access.ReasonPermissions, "client.healthchecker"),
		childtest.Delete(user),
		childtest.Gone(user),

		childtest.Together(f.importAdmin(), childtest.Create(user)),
		childtest.Expect(user, "Ready", access.ReasonExternal, "spec.cephVersion.image"),
		editSpec(`cephVersion: {image: newer}`),
		degraded("CephImageAccepted", kit.ReasonInvalidSpec, "spec.dataDirHostPath"),
	)

	f.mayChange = true
	f.rook.Sim.Versions = map[string]string{"newer": "20.2.5", "older": "19.2.3"}

	// The simulation would stop the mons and mgrs of a Ceph that has no Deployments.
	f.rook.Sim.Ceph = cephtest.New(t)
	f.World.Step = f.rook.Sim.Step
	f.play(
		editSpec(`dataDirHostPath: /var/lib/rook`),
		degraded("CephImageAccepted", kit.ReasonInvalidSpec, "newer than the provider"),
		connected(),

		editSpec(`cephVersion: {image: older}`),
		contains(user, "phase:Ready"),
		contains(&corev1.Secret{ObjectMeta: objectMeta(endpoints.Secret)}, "mon_host"),

		// Deleting only the CephClient removes its user from the provider, after one minute.
		childtest.Delete(user),
	)
	f.World.Start = f.World.Env.Clock.Now().Add(time.Minute)
	f.play(
		childtest.ReconcileFor(1),
		childtest.Sent("auth rm", 1),
		childtest.Create(user),
		contains(user, "phase:Ready"),
	)

	// Deleting it together with the cluster does not.
	f.mayChange = false
	f.play(childtest.Together(deleteAll(), childtest.Delete(user)), childtest.Gone(cluster()))
}

// The operator takes over an external cluster from Rook, and then follows edits of the addresses of the provider's metrics.
func TestExternalAdoption(t *testing.T) {
	f := importedFixture(t)
	f.rook.External()

	former := &appsv1.Deployment{ObjectMeta: objectMeta("rook-ceph-operator")}
	former.Spec.Template.Spec.Containers = []corev1.Container{{Image: "rook/ceph:v1.20.6", Args: []string{"ceph", "operator"}}}
	must(0, f.Client.Create(t.Context(), former))
	if r := must(migrate.Read(t.Context(), f.Client, ns, true)).Check(); !r.Ready || !strings.Contains(r.String(), "spec.storage") {
		t.Errorf("want migrate check to pass and to name spec.storage:\n%s", r)
	}

	f.play(
		childtest.Delete(former),
		connected(),
		csiMons(allMons),
		contains(monEndpoints(), "maxMonId:2", "data:c="),
		contains(mgrEndpointSlice(""), "IPv6", "[fd00::1]", "[fd00::2]", "port:9283"),
		contains(mgrEndpointSlice("-ipv4"), "[10.0.0.9]"),
		childtest.Steady(),
	)

	// The provider says which of the mgrs serves the metrics.
	f.Ceph.Inject(cephtest.Fault{Prefix: "mgr dump", Answer: []byte(`{"services": {"prometheus": "http://[fd00::2]:9283/"}}`)})
	f.play(
		editSpec(`monitoring: {externalMgrEndpoints: [{ip: "fd00::1"}, {ip: mgr}]}`),
		contains(mgrEndpointSlice(""), "endpoints:[{addresses:[fd00::2]"),
		childtest.Gone(mgrEndpointSlice("-ipv4")),
		degraded("ExternalMetricsConfigured", kit.ReasonInvalidSpec, "externalMgrEndpoints[1].ip"),

		editSpec(`monitoring: {enabled: false}`),
		childtest.Gone(mgrEndpointSlice("")),
		childtest.Expect(cluster(), "SettingsIgnored", access.ReasonExternal, "externalMgrEndpoints"),

		deleteAll(),
		childtest.Gone(cluster()),
		childtest.Gone(monEndpoints()),
	)
}

// The first mon always offers both protocols, and the second varies. All mons in the list must get the same protocol.
func TestExternalMonAddresses(t *testing.T) {
	both := cephtest.MonAddrs("10.0.0.1", false)
	onlyV2 := cephtest.MonAddrs("fd00::2", true)
	onlyV1 := ceph.Addrs{Vec: []ceph.Addr{{Type: "v1", Addr: "10.0.0.2:7000"}}}
	for _, tt := range []struct {
		second   ceph.Addrs
		preferV2 bool
		want     string
	}{
		{second: onlyV1, preferV2: false, want: "[v2:10.0.0.1:3300,v1:10.0.0.1:6789],10.0.0.2:7000"},
		{second: onlyV1, preferV2: true, want: "[v2:10.0.0.1:3300]"},
		{second: onlyV2, preferV2: false, want: "[v2:10.0.0.1:3300],[v2:[fd00::2]:3300]"},
		{second: cephtest.MonAddrs("0.0.0.0", false), preferV2: true, want: "[v2:10.0.0.1:3300]"},
	} {
		list, _, err := endpoints.FromMonmap(mon.Map{Mons: []mon.Mon{{Name: "pve1", PublicAddrs: both}, {Name: "pve2", PublicAddrs: tt.second}}}, tt.preferV2)
		if err != nil || list.MonHost() != tt.want {
			t.Errorf("got %s, %v; want %s", list.MonHost(), err, tt.want)
		}
	}
}

// The provider of the namespace "hung" does not answer. While its reconcile waits, the cluster in rook-ceph must connect.
func TestHungProviderDelaysNoOther(t *testing.T) {
	f := importedFixture(t)
	hung := *f.rook
	hung.Cluster = cluster()
	hung.Cluster.Namespace = "hung"
	hung.Import()
	must(0, errors.Join(f.Client.Create(t.Context(), cluster()), f.Client.Create(t.Context(), hung.Cluster)))

	// asked is closed when the hung provider gets a command, which returns once answer is closed.
	r := f.Reader()
	asked := make(chan struct{})
	answer := make(chan struct{})
	r.Dial = func(name string, cfg conn.Config) ceph.Commander {
		if name == ns {
			return f.dial(name, cfg)
		}
		return ceph.Func(func(ctx context.Context, _ ceph.Target, _ ceph.Command) (ceph.Reply, error) {
			if deadline, _ := ctx.Deadline(); time.Until(deadline) > access.ProviderTimeout {
				t.Error("a hung provider can occupy a worker for too long")
			}
			close(asked)
			<-answer
			return ceph.Reply{}, &ceph.UnreachableError{Err: context.DeadlineExceeded}
		})
	}

	// The first controller is that of the cluster's lifecycle.
	lifecycle := operator.Parts{Access: r, Operator: r.Operator, Settings: r.Settings}.Drivers()[0](f.World.Env).Reconcile
	run := func(cl kit.Object) {
		must(lifecycle.Reconcile(t.Context(), reconcile.Request{NamespacedName: client.ObjectKeyFromObject(cl)}))
	}

	var waiting sync.WaitGroup
	waiting.Go(func() { run(hung.Cluster) })
	<-asked
	run(cluster())
	run(cluster())
	close(answer)
	waiting.Wait()

	for cl, reason := range map[kit.Object]string{cluster(): kit.ReasonSucceeded, hung.Cluster: access.ReasonNoProvider} {
		if err := childtest.Expect(cl, "lifecycle", reason).Do(t.Context(), f.World); err != nil {
			t.Error(err)
		}
	}
}
