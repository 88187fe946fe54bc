package nfs

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/access/child"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/auth"
	"github.com/castellan-storage/castellan/internal/ceph/ganesha"
	"github.com/castellan-storage/castellan/internal/ceph/mgr"
	"github.com/castellan-storage/castellan/internal/daemons/rollout"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/storage/volumes"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
	"github.com/castellan-storage/castellan/internal/testing/childtest"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

var (
	serviceA = &corev1.Service{ObjectMeta: named(serverA)}
	configA  = &corev1.ConfigMap{ObjectMeta: named(serverA)}
)

// A CephNFS gets another export, another port and fewer servers, and is deleted, with a crash at every effect.
func TestLifecycle(t *testing.T) {
	const serverB = "rook-ceph-nfs-my-b"
	n := myNFS(active(2), exporting("/a"))
	kittest.Run(t, scenario(
		childtest.Create(n), ready(n), cephHas("members=[my.a my.b]", "exports=[/a:50000:RW[]]"), childtest.Steady(),
		childtest.Edit(n, exporting("/b")), cephHas("exports=[/b:50001:RW[]]"),
		childtest.Edit(n, func(n *nfs) { n.Spec.Server.Port = 12049 }), ready(n),
		// The probes write the port 12049 as its two bytes, 47.17.
		childtest.Runs(serverB, "127.0.0.1.47.17"), has(serviceA, "Port:12049"), has(configA, "NFS_Port = 12049", `nodeid = "my.a"`),
		childtest.Edit(n, active(1)), ready(n), cephHas("members=[my.a] users=[-ganesha.my.a]"),
		childtest.Gone(&corev1.Service{ObjectMeta: named(serverB)}), childtest.Gone(&corev1.Secret{ObjectMeta: named(serverB + "-keyring")}),
		childtest.Delete(n), childtest.Gone(n), cephHas(nothingInCeph), childtest.Gone(configA),
	))
}

// A volume mounts a directory of the export /a from server b. Neither that server nor that export is removed while it exists.
func TestEditsWaitForVolumes(t *testing.T) {
	pv := &corev1.PersistentVolume{}
	pv.Name = "photos"
	pv.Spec.NFS = &corev1.NFSVolumeSource{Server: "rook-ceph-nfs-my-b." + ns + ".svc", Path: "/a/2026"}
	n := myNFS(active(2), exporting("/a", "/ab"))

	play(t,
		childtest.Create(n),
		childtest.Create(pv),
		childtest.Edit(n, active(1)),
		childtest.Expect(n, "Ready", "InUse", "spec.server.active", "photos"),
		cephHas("members=[my.a my.b]"),

		childtest.Edit(n, active(2)),
		ready(n),

		childtest.Edit(n, func(n *nfs) { n.Spec.Exports = nil }),
		childtest.Expect(n, "Ready", "InUse", "spec.exports", "photos"),
		cephHas("exports=[/a:50000:RW[]]"),

		childtest.Delete(pv),
		ready(n),
		cephHas("exports=[]"),
	)
}

// The image "broken" never becomes ready. Server b keeps its image and its port until the spec is repaired.
func TestBadUpdateStopsAtTheFirstServer(t *testing.T) {
	const serverB = "rook-ceph-nfs-my-b"
	n := myNFS(active(2))
	play(t,
		childtest.Create(n),
		childtest.Edit(n, func(n *nfs) { n.Spec.Server.Image, n.Spec.Server.Port = "broken", 12049 }),
		childtest.Expect(n, "Ready", rollout.ReasonRestarting, serverA),
		childtest.Runs(serverA, "broken"),
		childtest.Runs(serverB, "quay.io"),
		has(&corev1.Service{ObjectMeta: named(serverB)}, "Port:2049"),
		has(&corev1.ConfigMap{ObjectMeta: named(serverB)}, "NFS_Port = 2049"),

		childtest.Edit(n, func(n *nfs) { n.Spec.Server.Image = "ganesha:9" }),
		ready(n),
		childtest.Runs(serverB, "ganesha:9"),
	)
}

func TestNoRestartWhileAnotherServerIsDown(t *testing.T) {
	n, serverB := myNFS(active(2)), &appsv1.Deployment{ObjectMeta: named("rook-ceph-nfs-my-b")}
	// setImageOfB changes server b behind the operator's back, and labels it so that the operator does not undo that.
	setImageOfB := func(image string) kittest.Act {
		return childtest.Edit(serverB, func(d *appsv1.Deployment) {
			d.Labels[names.DoNotReconcileLabel], d.Spec.Template.Spec.Containers[0].Image = "true", image
		})
	}
	play(t,
		childtest.Create(n),
		setImageOfB("broken"),
		childtest.Edit(n, func(n *nfs) { n.Spec.Server.Image = "ganesha:9" }),
		has(n, "while server b is down"),
		childtest.Runs(serverA, "quay.io"),

		setImageOfB("repaired"),
		childtest.Runs(serverA, "ganesha:9"),
	)
}

// A server's update waits while an MDS has the old Ceph version, and then while the rollout has that MDS stopped.
func TestNoRestartWhileMDSsAreUpdated(t *testing.T) {
	n := myNFS()
	mds := childtest.FormerDeployment("mds", "mds", map[string]string{"app": names.MDS.App(), names.FilesystemLabel: "myfs"})
	mds.Labels[names.CephVersionLabel] = "18.2.7-0"
	reportsTheWait := has(n, "once the MDSs of filesystem myfs are updated")
	keepsItsImage := childtest.Runs(serverA, "quay.io")

	play(t,
		childtest.Create(n),
		childtest.Create(mds),
		childtest.Edit(n, func(n *nfs) { n.Spec.Server.Image = "ganesha:9" }),
		reportsTheWait,
		keepsItsImage,

		childtest.Edit(mds, func(d *appsv1.Deployment) {
			d.Labels[names.CephVersionLabel] = childtest.Cluster().Status.CephVersion.Version
			d.Annotations = map[string]string{names.RolloutStoppedAnnotation: "2026-01-01T00:00:00Z"}
		}),
		reportsTheWait,
		keepsItsImage,

		childtest.Edit(mds, func(d *appsv1.Deployment) { d.Annotations = nil }),
		childtest.Runs(serverA, "ganesha:9"),
	)
}

// Server a is upgraded from Ceph 18, and keeps use_old_uuid through a later edit. Server b, which began with Ceph 20, never gets it.
func TestUpgradedServerKeepsItsSessionIDs(t *testing.T) {
	n, configB := myNFS(active(2)), &corev1.ConfigMap{ObjectMeta: named("rook-ceph-nfs-my-b")}
	play(t,
		childtest.Create(n),
		childtest.Edit(&appsv1.Deployment{ObjectMeta: named(serverA)}, func(d *appsv1.Deployment) { d.Labels[names.CephVersionLabel] = "18.2.7-0" }),
		ready(n),

		childtest.Edit(n, func(n *nfs) { n.Spec.Server.Port = 12049 }),
		ready(n),
		has(&corev1.ConfigMap{ObjectMeta: named(serverA)}, "use_old_uuid", "12049"),
		childtest.Verify(configB, func(configB *corev1.ConfigMap) error {
			if strings.Contains(configB.Data["config"], "use_old_uuid") {
				return errors.New("a server that began with Ceph 20 changes its session IDs")
			}
			return nil
		}),
	)
}

func TestLeftoverGraceMemberIsRemoved(t *testing.T) {
	n := myNFS()
	play(t,
		childtest.Create(n),
		childtest.ByHand(myCluster.AddMember("my.c")),
		ready(n),
		cephHas("members=[my.a]"),
	)
}

// Exports from the spec live beside those that were created by hand, which are never changed or removed.
func TestExports(t *testing.T) {
	n, theirs := myNFS(), manualExport(firstID, "/theirs")
	kittest.Run(t, scenario(
		childtest.Create(n),
		childtest.ByHand(theirs.Apply()),
		childtest.Edit(n, exporting("/theirs", "/a", "/b")),
		childtest.Expect(n, "Ready", child.ReasonConflict, "spec.exports[0].pseudoPath"),

		childtest.Edit(n, exporting("/b")),
		ready(n),
		cephHas("exports=[/b:50003:RW[] /theirs:50000:manual[]]"),

		childtest.Edit(n, func(n *nfs) {
			n.Spec.Exports[0].Clients = []cephv1.NFSExportClients{{Addresses: []string{"::1"}, Access: "RO"}}
		}),
		cephHas("/b:50003:none[{[::1] RO none}]"),

		// An export that replaces a declared one is not the spec's.
		childtest.Together(childtest.ByHand(manualExport(1, "/b").Remove()), childtest.ByHand(manualExport(1, "/b").Apply())),
		childtest.Edit(n, exporting()),
		ready(n),
		cephHas("exports=[/b:1:manual[] /theirs:50000:manual[]]"),
	))
}

// Ceph 18 cannot change an export while it is served, and its mgr does not check that an export's directory exists.
func TestExportsOnCeph18(t *testing.T) {
	n, f := myNFS(exporting("/a")), childtest.New(t, Define).RunRelease(t, "18.2.7")
	worldOf(t, f)
	f.Play(t,
		childtest.Create(n),
		ready(n),

		childtest.Edit(n, func(n *nfs) { n.Spec.Exports[0].Access = "RO" }),
		childtest.Expect(n, "Ready", kit.ReasonInvalidSpec, "spec.exports[0]", "add it again"),
		cephHas("/a:50000:RW"),
	)
	missing := childtest.Together(childtest.Edit(n, func(n *nfs) { exporting("/b")(n); n.Spec.Exports[0].Path = "/none" }), childtest.ReconcileFor(6))
	missing.ReadOnly = true // the refusal is retried
	f.Play(t,
		missing,
		childtest.Expect(n, "Ready", child.ReasonRefused, "spec.exports[0].path"),
		cephHas("exports=[]"),

		childtest.Edit(n, exporting()),
		ready(n),
	)
}

func TestRemovalThatWouldTruncateTheIndexIsRefused(t *testing.T) {
	n := myNFS(exporting("/a"))
	play(t,
		childtest.Create(n),
		childtest.ByHand(myCluster.Write(myCluster.Index(), make([]byte, ganesha.MaxIndexForRemoval+1))),
		childtest.Edit(n, exporting()),
		childtest.Expect(n, "Ready", child.ReasonRefused, "cannot remove /a"),
		childtest.Sent("nfs export rm", 0),
	)
}

// Volumes, an export that was created by hand, and a failed query each block the deletion, and the server keeps running
// meanwhile. The volume of another cluster does not block it, and the user of the CephNFS "my.x" outlives it.
func TestDeletionIsBlocked(t *testing.T) {
	n, theirs := myNFS(exporting("/a")), manualExport(1, "/theirs")
	pv := func(name string, source corev1.PersistentVolumeSource) *corev1.PersistentVolume {
		return &corev1.PersistentVolume{Name: name, Spec: corev1.PersistentVolumeSpec{PersistentVolumeSource: source}}
	}
	csi := func(clusterID string) *corev1.PersistentVolume {
		return pv("csi-"+clusterID, corev1.PersistentVolumeSource{CSI: &corev1.CSIPersistentVolumeSource{
			Driver: volumes.NFS, VolumeAttributes: map[string]string{"clusterID": clusterID, "nfsCluster": "my"},
		}})
	}
	plain := pv("plain", corev1.PersistentVolumeSource{NFS: &corev1.NFSVolumeSource{Server: serverA + ".rook-ceph.svc"}})
	user := func(name, namespace string) kittest.Act {
		return childtest.ByHand(auth.Create(name, auth.Caps{"osd": "allow rw pool=.nfs namespace=" + namespace + ", allow rw tag cephfs data=myfs"}, ""))
	}
	var heal func()
	play(t,
		childtest.Create(n),
		childtest.ByHand(theirs.Apply()),
		user("client.nfs.my.1", "my"),
		user("client.nfs.my.x.1", "my.x"),
		childtest.Create(csi(ns)),
		childtest.Create(csi("elsewhere")),
		childtest.Create(plain),
		childtest.Delete(n),
		childtest.Expect(n, "DeletionIsBlocked", kit.ReasonHasDependents, "PersistentVolume csi-rook-ceph, PersistentVolume plain",
			"export /theirs", "kubectl castellan -n rook-ceph ceph nfs export rm my /theirs"),

		childtest.Delete(&appsv1.Deployment{ObjectMeta: named(serverA)}),
		childtest.Runs(serverA),
		cephHas("/a:"),

		childtest.Delete(csi(ns)),
		childtest.Delete(plain),
		childtest.Together(
			childtest.Step("fail", func(_ context.Context, f *fixture) error {
				heal = f.Ceph.Inject(cephtest.Fault{Prefix: "rados list", Errno: syscall.EIO})
				return nil
			}),
			childtest.ReconcileFor(3), childtest.Expect(n, "DeletionIsBlocked", kit.ReasonFailed), childtest.Runs(serverA),
			childtest.Step("heal", func(context.Context, *fixture) error { heal(); return nil })),
		childtest.ByHand(theirs.Remove()),
		childtest.Gone(n),
		cephHas("members=[] users=[.my.x.1] objects=[]"),
	)
}

// Each edit is refused with a message that contains the key of its case. The server is never restarted, and the export never changed.
func TestBadInputLeavesTheServersAlone(t *testing.T) {
	export := func(edit func(*cephv1.NFSExport)) func(*nfs) { return func(n *nfs) { edit(&n.Spec.Exports[0]) } }
	keytab := func(source *cephv1.ConfigFileVolumeSource) func(*nfs) {
		return kerberos(cephv1.KerberosSpec{KeytabFile: cephv1.KerberosKeytabFile{VolumeSource: source}})
	}
	n := myNFS(exporting("/a"))
	list := []kittest.Act{childtest.Create(&corev1.Secret{ObjectMeta: named("empty")}), childtest.Create(n)}
	for message, edit := range map[string]func(*nfs){
		"spec.server.active":                     active(-1),
		"spec.server.logLevel":                   func(n *nfs) { n.Spec.Server.LogLevel = "NIV_LOUD" },
		"spec.server.port":                       func(n *nfs) { n.Spec.Server.Port = 9587 },
		"kerberos.principalName":                 kerberos(cephv1.KerberosSpec{PrincipalName: `nfs"; }`}),
		"kerberos.domainName":                    kerberos(cephv1.KerberosSpec{DomainName: "a\n"}),
		`keytabFile.volumeSource: Secret "none"`: keytab(fromSecret("none")),
		"provides no file krb5.keytab":           keytab(fromSecret("empty")),
		"keytabFile.volumeSource: is empty":      keytab(&cephv1.ConfigFileVolumeSource{}),
		"spec.security.sssd.sidecar":             func(n *nfs) { n.Spec.Security = &cephv1.NFSSecuritySpec{SSSD: &cephv1.SSSDSpec{}} },
		"spec.exports[1].pseudoPath: /a ":        exporting("/a", "/a/"),
		"spec.exports[1].pseudoPath: /a/b":       exporting("/a", "/a/b"),
		"spec.exports[0].pseudoPath":             exporting(`/a"`),
		"spec.exports[0].path: must":             export(func(e *cephv1.NFSExport) { e.Path = "/a\n%include x" }),
		"spec.exports[0].path: export":           export(func(e *cephv1.NFSExport) { e.Path = "/other" }),
		"spec.exports[0].filesystemName":         export(func(e *cephv1.NFSExport) { e.FilesystemName = "none" }),
		"spec.exports[0].sectype":                export(func(e *cephv1.NFSExport) { e.SecType = []string{"krb5p"} }),
		"spec.exports[0].clients[0].addresses":   export(func(e *cephv1.NFSExport) { e.Clients = []cephv1.NFSExportClients{{Addresses: []string{"*; x"}}} }),
	} {
		reason := kit.ReasonInvalidSpec
		if strings.Contains(message, `Secret "none"`) || strings.Contains(message, "no file") || strings.HasSuffix(message, "filesystemName") {
			reason = "ReferenceNotFound"
		}
		list = append(list, childtest.Edit(n, func(n *nfs) { n.Spec = myNFS(exporting("/a"), edit).Spec }), childtest.Expect(n, "Ready", reason, message))
	}
	play(t, append(list, childtest.Sent("nfs export rm", 0), childtest.Sent("nfs export apply", 1),
		childtest.Verify(&appsv1.Deployment{ObjectMeta: named(serverA)}, func(d *appsv1.Deployment) error {
			if d.Generation != 1 {
				return fmt.Errorf("the generation is %d, want 1", d.Generation)
			}
			return nil
		}),
		childtest.Delete(n), childtest.Gone(n), cephHas(nothingInCeph))...)
}

func TestBadName(t *testing.T) {
	for _, name := range []string{strings.Repeat("n", 54), "a.b"} {
		n := myNFS(func(n *nfs) { n.Name = name })
		play(t,
			childtest.Create(n),
			childtest.Expect(n, "Ready", kit.ReasonInvalidSpec, "metadata.name"),

			childtest.Delete(n),
			childtest.Gone(n),
		)
	}
}

// The CephNFS waits in turn for its pool, for the mgr module nfs, and for the directory of its first export.
func TestPrerequisites(t *testing.T) {
	n := myNFS(exporting("/late", "/a"), func(n *nfs) { n.Spec.RADOS.Pool, n.Spec.Exports[0].Path = "old", "/late" }) //nolint:staticcheck // the deprecated field is reported
	declared := &cephv1.CephBlockPool{ObjectMeta: named("builtin-nfs")}
	declared.Spec.Name = ganesha.Pool
	module := func(enabled bool) kittest.Act {
		return childtest.Edit(childtest.Cluster(), func(cl *cephv1.CephCluster) { cl.Spec.Mgr.Modules = []cephv1.Module{{Name: "nfs", Enabled: enabled}} })
	}
	play(t, module(false), childtest.ByHand(mgr.DisableModule("nfs")), childtest.Create(declared), childtest.Create(n),
		childtest.Expect(n, "Ready", ReasonNoPool, "builtin-nfs"), childtest.Expect(n, names.ConditionSettingsIgnored, "NoEffect", "spec.rados"),
		childtest.ByHand(createPool(ganesha.Pool)), childtest.Expect(n, "Ready", child.ReasonModule, "spec.mgr.modules"), childtest.Runs(serverA),
		childtest.Together(
			module(true),
			childtest.ReconcileFor(4),
			childtest.Expect(n, "Ready", child.ReasonRefused, "spec.exports[0].path"),
			cephHas("/a:"),

			childtest.Step("mkdir", func(_ context.Context, f *fixture) error { f.Ceph.WriteFile("myfs", "/late/file", 1); return nil }),
		),
		ready(n), cephHas("/late:"),
		childtest.Shows(func(_ context.Context, f *fixture) string {
			attempts := slices.DeleteFunc(f.Ceph.Commands(), func(c cephtest.Sent) bool { return !strings.HasPrefix(c.Command, "nfs export apply") })
			return fmt.Sprintf("<%d attempts>", len(attempts))
		}, "<3 attempts>"), // one for each export, and only one that was refused
	)
}

// A server that begins on the host network has a headless Service. Once it has had a cluster IP, it keeps that.
func TestHostNetwork(t *testing.T) {
	host := func(on bool) func(*nfs) { return func(n *nfs) { n.Spec.Server.HostNetwork = &on } }
	n := myNFS(host(true))
	play(t,
		childtest.Create(n),
		childtest.Runs(serverA, "HostNetwork:true"),
		has(serviceA, "ClusterIP:None"),
		has(configA, `Server_Scope = "rook-ceph-my_NFS-Ganesha"`, `Server_Owner = "rook-ceph-my.a"`),

		childtest.Edit(n, host(false)),
		ready(n),
		childtest.Runs(serverA, "HostNetwork:false"),

		childtest.Edit(n, host(true)),
		ready(n),
		childtest.Verify(serviceA, func(s *corev1.Service) error {
			if headless(s) {
				return errors.New("the Service has lost its address")
			}
			return nil
		}),
	)
}

func TestSecurity(t *testing.T) {
	files := fromSecret("files")
	n := myNFS(kerberos(cephv1.KerberosSpec{
		DomainName: "example.com", KeytabFile: cephv1.KerberosKeytabFile{VolumeSource: files}, ConfigFiles: cephv1.KerberosConfigFiles{VolumeSource: files},
	}))
	n.Spec.Security.SSSD = &cephv1.SSSDSpec{Sidecar: &cephv1.SSSDSidecar{
		Image: "sssd:1", DebugLevel: 6, SSSDConfigFile: &cephv1.SSSDSidecarConfigFile{VolumeSource: files},
		AdditionalFiles: cephv1.AdditionalVolumeMounts{{SubPath: "ca", VolumeSource: files}},
	}}
	play(t,
		childtest.Create(&corev1.Secret{ObjectMeta: named("files"), Data: map[string][]byte{"krb5.keytab": {1}, "sssd.conf": {1}}}),
		childtest.Create(n),
		ready(n),
		has(configA, `PrincipalName = "nfs"`, "Domain = example.com", "passwd: files sss", "includedir /etc/krb5.conf.rook/", quietKerberos),
		childtest.Runs(serverA, "Hostname:rook-ceph-my", "/etc/krb5.keytab", "/etc/idmapd.conf", "/etc/sssd/sssd.conf", "/etc/sssd/rook-additional/ca", "--debug-level=6"),
	)
}

// A pod is deleted by force only if it is terminating and its node is unreachable.
func TestPodOfALostNodeIsDeleted(t *testing.T) {
	n, node := myNFS(), &corev1.Node{Name: "n0"}
	pod := &corev1.Pod{ObjectMeta: named("evicted"), Spec: corev1.PodSpec{NodeName: node.Name}}
	pod.Labels, pod.Finalizers = map[string]string{"app": App, names.NFSLabel: "my", IDLabel: "a"}, []string{"example.com/kubelet"}
	// expectForcedDeletions gives the node the condition Ready, and expects count actions a day later.
	expectForcedDeletions := func(count int, ready corev1.ConditionStatus) kittest.Act {
		return childtest.Step("observe", func(ctx context.Context, f *fixture) error {
			ctx = kit.WithRequest(ctx, kit.Request{Now: kittest.Epoch().AddDate(0, 0, 1)})
			s, stored := state{NFS: n}, node.DeepCopy()
			err := f.Client.Create(ctx, stored)
			stored.Status.Conditions = []corev1.NodeCondition{{Type: corev1.NodeReady, Status: ready}}
			err = errors.Join(err, f.Client.Status().Update(ctx, stored))
			err = errors.Join(err, (&controller{reader: f.Reader()}).observeLostPods(ctx, &s, access.Cluster{}), f.Client.Delete(ctx, stored))
			if len(s.lost.Plan().Do) != count {
				return fmt.Errorf("with Ready=%s, the plan is %v, want %d actions", ready, s.lost.Plan(), count)
			}
			return err
		})
	}
	const reachable, unreachable = corev1.ConditionTrue, corev1.ConditionUnknown
	play(t, childtest.Together(
		childtest.Create(pod),
		expectForcedDeletions(0, unreachable),
		childtest.Delete(pod),
		expectForcedDeletions(0, reachable),
		expectForcedDeletions(1, unreachable),
	))
}

// Ceph and the Deployment are as Rook leaves them, and adopting them only records the pool and gives it the nodelete flag.
// Later edits of the Kerberos settings go to Rook's RADOS object, and leave the index alone.
func TestAdoption(t *testing.T) {
	n := myNFS(kerberos(cephv1.KerberosSpec{}))
	objectHas := func(name, want string) kittest.Act {
		return childtest.Shows(func(ctx context.Context, f *fixture) string {
			data, err := myCluster.Read(ctx, f.Ceph, name)
			return fmt.Sprintf("[%s] %v", data, err)
		}, want)
	}
	const index = "%url \"rados://.nfs/my/kerberos\"\n\n"
	var former []kittest.Act
	for _, change := range []access.Action{
		createPool(ganesha.Pool), ceph.Change{Command: ceph.Cmd("osd pool application enable", "pool", ganesha.Pool, "app", "nfs")},
		myCluster.Write(myCluster.Index(), []byte(index)), myCluster.Write("kerberos", []byte("NFS_KRB5 { PrincipalName = nfs ; }")), myCluster.CreateGrace(), myCluster.AddMember("my.a"), manualExport(1, "/theirs").Apply(),
		auth.Create("client.nfs-ganesha.my.a", auth.Caps{"mon": "allow r", "osd": "allow rw pool=.nfs namespace=my"}, ""),
	} {
		former = append(former, childtest.ByHand(change))
	}
	kittest.Run(t, scenario(
		childtest.Together(former...),
		childtest.Create(childtest.FormerDeployment(serverA, "nfs-ganesha",
			map[string]string{"app": "rook-ceph-nfs", "rook_cluster": ns, "nfs": "my-a", "ceph_daemon_id": "my-a", "ceph_nfs": "my", "instance": "a"})),
		childtest.Step("reset", func(_ context.Context, f *fixture) error { f.Ceph.Reset(); return nil }),
		childtest.Create(n),
		ready(n),
		childtest.Runs(serverA, "former"),
		childtest.Shows(func(_ context.Context, f *fixture) string { return fmt.Sprintf("%+v", f.Ceph.Counters()) }, "Mutations:2"),

		childtest.Edit(n, kerberos(cephv1.KerberosSpec{PrincipalName: "files"})),
		ready(n),
		childtest.Runs(serverA, "castellan-node nfs run"),
		objectHas("kerberos", `"files"`),

		childtest.Edit(n, func(n *nfs) { n.Spec.Security = nil }),
		objectHas("kerberos", "[]"),
		objectHas(myCluster.Index(), "["+index+"]"),
	))
}
