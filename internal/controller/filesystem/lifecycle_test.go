package filesystem

import (
	"context"
	"fmt"
	"maps"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/auth"
	"github.com/castellan-storage/castellan/internal/ceph/config"
	"github.com/castellan-storage/castellan/internal/ceph/fs"
	"github.com/castellan-storage/castellan/internal/ceph/status"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
	"github.com/castellan-storage/castellan/internal/testing/childtest"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

// nothing is the layout of a Ceph without filesystems.
const nothing = "filesystems=0 attached=[] pools=[] users=0 active=0 replay=0 standby=0"

func named(name string) metav1.ObjectMeta { return metav1.ObjectMeta{Namespace: ns, Name: name} }

// A filesystem is created, scaled up, scaled down without a failover, and deleted without leftovers.
func TestLifecycle(t *testing.T) {
	cephFS, budget := myfs(), &policyv1.PodDisruptionBudget{ObjectMeta: named("rook-ceph-mds-myfs")}
	withCrashes(t,
		childtest.Edit(childtest.Cluster(), func(cl *cephv1.CephCluster) { cl.Spec.DisruptionManagement.ManagePodBudgets = new(true) }),
		childtest.Create(cephFS),
		ready(cephFS),
		cephHas("pools=[myfs-data0 myfs-metadata] users=2 active=1 replay=1"),
		sent("fs subvolumegroup create group_name=csi", 1),

		childtest.Edit(cephFS, servers(mdsCounts{ranks: 2, standbys: 1})),
		ready(cephFS),
		cephHas("users=3 active=2 replay=0 standby=1"),
		childtest.Verify(budget, func(b *policyv1.PodDisruptionBudget) error {
			if b.Spec.MinAvailable.IntValue() != 2 {
				return fmt.Errorf("minAvailable is %v, want 2", b.Spec.MinAvailable)
			}
			return nil
		}),

		childtest.Edit(cephFS, singleMDS),
		ready(cephFS),
		cephHas("users=1 active=1 replay=0 standby=0"),
		childtest.Gone(budget),
		sent("mds fail", 0),

		childtest.Delete(cephFS),
		childtest.Gone(cephFS),
		cephHas(nothing),
		childtest.Gone(&corev1.Secret{ObjectMeta: named("rook-ceph-mds-myfs-a-keyring")}),
	)
}

// With ten ready filesystems and groups, further reconciles write nothing, mount nothing, and share one list of Ceph's users.
func TestSteadyState(t *testing.T) {
	var create, verify acts
	for i := range 10 {
		f := myfs(singleMDS, func(f *filesystem) { f.Name = fmt.Sprint("fs", i) })
		g := tenant(func(g *group) { g.Name, g.Spec.FilesystemName = f.Name, f.Name })
		create = append(create, childtest.Create(f), childtest.Create(g))
		verify = append(verify, ready(f), ready(g))
	}
	allowMorePGs := inCeph(func(c *cephtest.Cluster) { c.SetOption("global", "mon_max_pg_per_osd", "500") })
	play(t,
		allowMorePGs,
		together(create...),
		together(verify...),
		step("reset", func(_ context.Context, f *fixture) error {
			f.Ceph.Reset()
			f.Store.ResetWrites()
			return nil
		}),
		sent("mount", 0),
		sent("auth ls", 1),
		shows(func(_ context.Context, f *fixture) string {
			return fmt.Sprintf("writes=%v mutations=%d", f.Store.Writes(), f.Ceph.Counters().Mutations)
		}, "writes=[] mutations=0"),
	)
}

// A pool's application is always cephfs, as in Rook. Another value is reported, but not refused.
func TestApplicationIsIgnored(t *testing.T) {
	cephFS := myfs(func(f *filesystem) { f.Spec.DataPools[0].Application = "rbd" })
	play(t,
		childtest.Create(cephFS),
		ready(cephFS),
		childtest.Expect(cephFS, "SettingsIgnored", "NoEffect", "spec.dataPools[0].application"),
	)
}

// Each edit is refused with the name of its field, before anything is created in Ceph.
func TestBadInput(t *testing.T) {
	erasureCoded := cephv1.NamedPoolSpec{ErasureCoded: cephv1.ErasureCodedSpec{DataChunks: 2, CodingChunks: 1}}
	for field, edit := range map[string]func(*filesystem){
		"spec.metadataPool.erasureCoded":   func(f *filesystem) { f.Spec.MetadataPool = erasureCoded },
		"spec.dataPools[0].erasureCoded":   dataPools(erasureCoded),
		"spec.dataPools[1].name":           dataPools(replicated("", 3), replicated("data0", 3)),
		"spec.dataPools[0].name":           dataPools(replicated("metadata", 3)),
		"spec.dataPools[0].failureDomain":  func(f *filesystem) { f.Spec.DataPools[0].FailureDomain = "none" },
		"spec.dataPools:":                  dataPools(),
		"spec.metadataServer.standbyCount": servers(mdsCounts{ranks: 2, standbys: 1, replay: true}),
		"metadata.name":                    func(f *filesystem) { f.Name = "1st" },
		"spec.metadataServer.resources": func(f *filesystem) {
			memory("1Gi")(f)
			f.Spec.MetadataServer.Resources.Requests = myfs(memory("2Gi")).Spec.MetadataServer.Resources.Limits
		},
	} {
		t.Run(field, func(t *testing.T) {
			cephFS := myfs(edit)
			play(t,
				childtest.Create(cephFS),
				refused(cephFS, field),
				cephHas(nothing),
				childtest.Delete(cephFS),
				childtest.Gone(cephFS),
			)
		})
	}
}

// A filesystem whose daemons never started says why, can be deleted, and can be created again with a working image.
func TestFailedCreationIsRetried(t *testing.T) {
	cephFS := myfs()
	play(t,
		accept(brokenImage, "20.2.4"),
		childtest.Create(cephFS),
		inCeph(func(c *cephtest.Cluster) {
			c.SetHealth("MDS_ALL_DOWN", status.HealthErr, "1 filesystem is offline", "fs myfs is offline")
		}),
		childtest.Expect(cephFS, "Ready", ReasonMDSNotReady, "rank 0 has no daemon", "mds.myfs-b is not up", "MDS_ALL_DOWN"),

		childtest.Delete(cephFS),
		childtest.Gone(cephFS),
		cephHas(nothing),

		accept("ceph:good", "20.2.4"),
		childtest.Create(cephFS),
		ready(cephFS),
	)
}

func TestDataPools(t *testing.T) {
	cephFS := myfs()
	first, second := replicated("", 3), replicated("", 2) // they become myfs-data0 and myfs-data1
	tenantGroup := tenant(func(g *group) { g.Spec.DataPoolName = "myfs-data1" })
	object := ceph.Object{Pool: "myfs-data1", Name: "10000000001.00000000"}
	withCrashes(t,
		childtest.Create(cephFS),
		setup(together(createPool("manual"), byHand(fs.AddDataPool("myfs", "manual")))),

		// A pool is added, and the one that was attached by hand stays.
		childtest.Edit(cephFS, dataPools(first, second)),
		ready(cephFS),
		cephHas("attached=[myfs-data0 manual myfs-data1]"),

		// Entries without names cannot move, and the default data pool cannot be removed.
		childtest.Edit(cephFS, dataPools(second, first)),
		refused(cephFS, "spec.dataPools[0].name", "described pool myfs-data1"),

		childtest.Edit(cephFS, dataPools(second)),
		refused(cephFS, "spec.dataPools[0].name"),

		childtest.Edit(cephFS, dataPools(replicated("data1", 2))),
		refused(cephFS, "default data pool myfs-data0"),

		// Entries with names can move.
		childtest.Edit(cephFS, dataPools(replicated("data1", 2), replicated("data0", 3))),
		ready(cephFS),

		// A pool is detached only once no object and no layout uses it, and is not deleted.
		together(childtest.Create(tenantGroup), putObject(object, "data")),
		childtest.Edit(cephFS, dataPools(first)),
		childtest.Expect(cephFS, "Ready", ReasonPoolInUse, "myfs-data1", "holds file data"),

		step("purge", func(ctx context.Context, f *fixture) error { return f.Ceph.RemoveObject(ctx, object) }),
		childtest.Expect(cephFS, "Ready", ReasonPoolInUse, "/volumes/tenant"),

		childtest.Delete(tenantGroup),
		ready(cephFS),
		cephHas("attached=[myfs-data0 manual] pools=[manual myfs-data0 myfs-data1 myfs-metadata]"),

		// The detached pool can be attached again.
		childtest.Edit(cephFS, dataPools(first, second)),
		ready(cephFS),
		cephHas("attached=[myfs-data0 manual myfs-data1]"),

		childtest.Edit(cephFS, func(f *filesystem) { f.Spec.MetadataPool.Name = "other" }),
		refused(cephFS, "spec.metadataPool.name"),

		childtest.Edit(cephFS, func(f *filesystem) { f.Spec.MetadataPool.Name = "" }),
		childtest.Delete(cephFS),
		childtest.Gone(cephFS),
		cephHas("pools=[manual]"),
	)
}

// A filesystem that an administrator took offline stays offline, even if its spec changes.
func TestOfflineByAdministrator(t *testing.T) {
	cephFS := myfs()
	play(t,
		childtest.Create(cephFS),
		byHand(fs.Fail("myfs")),
		childtest.Edit(cephFS, servers(mdsCounts{ranks: 2})),
		childtest.Expect(cephFS, "Ready", ReasonOffline),
		cephHas("active=0"),

		byHand(fs.Set("myfs", "joinable", true)),
		ready(cephFS),
		cephHas("active=2"),
	)
}

// formerDaemon creates a daemon with the names, selector, caps and options that Rook uses.
func formerDaemon(f *filesystem, id, cacheLimit string) kittest.Act {
	selector := map[string]string{"app": "rook-ceph-mds", "rook_cluster": ns, "ceph_daemon_id": id, "mds": id, "rook_file_system": "myfs"}
	d := &appsv1.Deployment{ObjectMeta: named("rook-ceph-mds-" + id)}
	d.Spec.Selector = &metav1.LabelSelector{MatchLabels: selector}
	d.Spec.Template.Labels = selector
	d.Labels = maps.Clone(selector)
	d.Labels["ceph-version"] = "20.2.4-0"
	d.Spec.Template.Spec.Containers = []corev1.Container{
		{Name: "mds", Image: childtest.Cluster().Spec.CephVersion.Image, Command: []string{"former"}, Resources: f.Spec.MetadataServer.Resources},
	}
	return together(
		childtest.Create(d),
		byHand(auth.Create("mds."+id, auth.Caps{"mon": "allow profile mds", "mds": "allow", "osd": "allow *"}, "")),
		byHand(config.Set("mds."+id, "mds_join_fs", "myfs", false)),
		byHand(config.Set("mds."+id, "mds_cache_memory_limit", cacheLimit, false)),
	)
}

// Rook's daemons are adopted without a restart. The first update removes the cache limit that Rook derived from the memory
// limit, and keeps the one that the user set.
func TestAdoption(t *testing.T) {
	const derivedByRook, setByUser = "1073741824", "12345678" // the first is half of the memory limit
	cephFS := myfs(memory("2Gi"))
	withCrashes(t,
		together(
			createPool("myfs-metadata"),
			createPool("myfs-data0"),
			byHand(fs.Create("myfs", "myfs-metadata", "myfs-data0")),
			formerDaemon(cephFS, "myfs-a", derivedByRook),
			formerDaemon(cephFS, "myfs-b", setByUser),
		),
		childtest.Create(cephFS),
		ready(cephFS),
		everyPod("former"),
		sent("mds fail", 0),
		sent("config rm", 0),
		sent("auth caps", 0),

		childtest.Edit(cephFS, memory("4Gi")),
		ready(cephFS),
		everyPod("--default-mds-cache-memory-limit=2147483648"),
		sent("config rm", 1),
		sent("config rm name=mds_cache_memory_limit who=mds.myfs-a", 1),
	)
}

func TestRBDSettingsAreReported(t *testing.T) {
	cephFS := myfs(func(f *filesystem) {
		f.Spec.DataPools[0].Mirroring.Enabled, f.Spec.MetadataPool.EnableRBDStats = true, true
	})
	play(t,
		childtest.Create(cephFS),
		ready(cephFS),
		childtest.Expect(cephFS, "SettingsIgnored", "Unsupported", "spec.dataPools[0].mirroring", "spec.metadataPool.enableRBDStats"),
	)
}
