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

const nothing = "filesystems=0 attached=[] pools=[] users=0 active=0 replay=0 standby=0"

func named(name string) metav1.ObjectMeta { return metav1.ObjectMeta{Namespace: ns, Name: name} }

func TestLifecycle(t *testing.T) {
	f, budget := myfs(), &policyv1.PodDisruptionBudget{ObjectMeta: named("rook-ceph-mds-myfs")}
	withCrashes(t,
		childtest.Edit(childtest.Cluster(), func(cl *cephv1.CephCluster) { cl.Spec.DisruptionManagement.ManagePodBudgets = true }),
		childtest.Create(f), ready(f), cephHas("pools=[myfs-data0 myfs-metadata] users=2 active=1 replay=1"), sent("fs subvolumegroup create group_name=csi", 1),
		childtest.Edit(f, servers(2, 1, false)), ready(f), cephHas("users=3 active=2 replay=0 standby=1"),
		childtest.Verify(budget, func(b *policyv1.PodDisruptionBudget) error {
			if b.Spec.MinAvailable.IntValue() != 2 {
				return fmt.Errorf("minAvailable is %v", b.Spec.MinAvailable)
			}
			return nil
		}),
		childtest.Edit(f, servers(1, 0, false)), ready(f), cephHas("users=1 active=1 replay=0 standby=0"), childtest.Gone(budget), sent("mds fail", 0),
		childtest.Delete(f), childtest.Gone(f), cephHas(nothing), childtest.Gone(&corev1.Secret{ObjectMeta: named("rook-ceph-mds-myfs-a-keyring")}),
	)
}

func TestSteadyState(t *testing.T) {
	var create, verify acts
	for i := range 10 {
		f := myfs(servers(1, 0, false), func(f *filesystem) { f.Name = fmt.Sprint("fs", i) })
		g := tenant(func(g *group) { g.Name, g.Spec.FilesystemName = f.Name, f.Name })
		create, verify = append(create, childtest.Create(f), childtest.Create(g)), append(verify, ready(f), ready(g))
	}
	allowMorePGs := inCeph(func(c *cephtest.Cluster) { c.SetOption("global", "mon_max_pg_per_osd", "500") })
	play(t, allowMorePGs, together(create...), together(verify...),
		step("reset", func(_ context.Context, f *fixture) error {
			f.Ceph.Reset()
			f.Store.ResetWrites()
			return nil
		}),
		sent("mount", 0), sent("auth ls", 1),
		shows(func(_ context.Context, f *fixture) string {
			return fmt.Sprint(f.Store.Writes(), f.Ceph.Counters().Mutations)
		}, "[] 0"),
	)
}

// Rook overrides the field.
func TestApplicationIsIgnored(t *testing.T) {
	f := myfs(func(f *filesystem) { f.Spec.DataPools[0].Application = "rbd" })
	play(t, childtest.Create(f), ready(f), childtest.Expect(f, "SettingsIgnored", "NoEffect", "spec.dataPools[0].application"))
}

func TestBadInput(t *testing.T) {
	ec := cephv1.NamedPoolSpec{PoolSpec: cephv1.PoolSpec{ErasureCoded: cephv1.ErasureCodedSpec{DataChunks: 2, CodingChunks: 1}}}
	for field, edit := range map[string]func(*filesystem){
		"spec.metadataPool.erasureCoded":   func(f *filesystem) { f.Spec.MetadataPool = ec },
		"spec.dataPools[0].erasureCoded":   dataPools(ec),
		"spec.dataPools[1].name":           dataPools(replicated("", 3), replicated("data0", 3)),
		"spec.dataPools[0].name":           dataPools(replicated("metadata", 3)),
		"spec.dataPools[0].failureDomain":  func(f *filesystem) { f.Spec.DataPools[0].FailureDomain = "none" },
		"spec.dataPools:":                  dataPools(),
		"spec.metadataServer.standbyCount": servers(2, 1, true),
		"metadata.name":                    func(f *filesystem) { f.Name = "1st" },
		"spec.metadataServer.resources": func(f *filesystem) {
			memory("1Gi")(f)
			f.Spec.MetadataServer.Resources.Requests = myfs(memory("2Gi")).Spec.MetadataServer.Resources.Limits
		},
	} {
		t.Run(field, func(t *testing.T) {
			f := myfs(edit)
			play(t, childtest.Create(f), refused(f, field), cephHas(nothing), childtest.Delete(f), childtest.Gone(f))
		})
	}
}

func TestFailedCreationIsRetried(t *testing.T) {
	f := myfs()
	play(t, accept(brokenImage, "20.2.4"), childtest.Create(f),
		inCeph(func(c *cephtest.Cluster) {
			c.SetHealth("MDS_ALL_DOWN", status.HealthErr, "1 filesystem is offline", "fs myfs is offline")
		}),
		childtest.Expect(f, "Ready", ReasonMDSNotReady, "rank 0 has no daemon", "mds.myfs-b is not up", "MDS_ALL_DOWN"),
		childtest.Delete(f), childtest.Gone(f), cephHas(nothing),
		accept("ceph:good", "20.2.4"), childtest.Create(f), ready(f),
	)
}

func TestDataPools(t *testing.T) {
	f, first, second := myfs(), replicated("", 3), replicated("", 2)
	g := tenant(func(g *group) { g.Spec.DataPoolName = "myfs-data1" })
	object := ceph.Object{Pool: "myfs-data1", Name: "10000000001.00000000"}
	withCrashes(t, childtest.Create(f), setup(together(createPool("manual"), byHand(fs.AddDataPool("myfs", "manual")))),
		childtest.Edit(f, dataPools(first, second)), ready(f), cephHas("attached=[myfs-data0 manual myfs-data1]"),
		childtest.Edit(f, dataPools(second, first)), refused(f, "spec.dataPools[0].name", "described pool myfs-data1"),
		childtest.Edit(f, dataPools(second)), refused(f, "spec.dataPools[0].name"),
		childtest.Edit(f, dataPools(replicated("data1", 2))), refused(f, "default data pool myfs-data0"),
		childtest.Edit(f, dataPools(replicated("data1", 2), replicated("data0", 3))), ready(f),
		together(childtest.Create(g), putObject(object, "data")),
		childtest.Edit(f, dataPools(first)), childtest.Expect(f, "Ready", ReasonPoolInUse, "myfs-data1", "holds file data"),
		step("purge", func(ctx context.Context, f *fixture) error { return f.Ceph.RemoveObject(ctx, object) }),
		childtest.Expect(f, "Ready", ReasonPoolInUse, "/volumes/tenant"),
		childtest.Delete(g), ready(f), cephHas("attached=[myfs-data0 manual] pools=[manual myfs-data0 myfs-data1 myfs-metadata]"),
		childtest.Edit(f, dataPools(first, second)), ready(f), cephHas("attached=[myfs-data0 manual myfs-data1]"),
		childtest.Edit(f, func(f *filesystem) { f.Spec.MetadataPool.Name = "other" }), refused(f, "spec.metadataPool.name"),
		childtest.Edit(f, func(f *filesystem) { f.Spec.MetadataPool.Name = "" }),
		childtest.Delete(f), childtest.Gone(f), cephHas("pools=[manual]"),
	)
}

func TestOfflineByAdministrator(t *testing.T) {
	f := myfs()
	play(t, childtest.Create(f), byHand(fs.Fail("myfs")), childtest.Edit(f, servers(2, 0, false)),
		childtest.Expect(f, "Ready", ReasonOffline), cephHas("active=0"),
		byHand(fs.Set("myfs", "joinable", true)), ready(f), cephHas("active=2"),
	)
}

// formerDaemon creates a daemon with the names, selector, caps and options that Rook uses.
func formerDaemon(f *filesystem, id, cacheLimit string) kittest.Act {
	selector := map[string]string{"app": "rook-ceph-mds", "rook_cluster": ns, "ceph_daemon_id": id, "mds": id, "rook_file_system": "myfs"}
	d := &appsv1.Deployment{ObjectMeta: named("rook-ceph-mds-" + id)}
	d.Labels, d.Spec.Template.Labels, d.Spec.Selector = maps.Clone(selector), selector, &metav1.LabelSelector{MatchLabels: selector}
	d.Labels["ceph-version"] = "20.2.4-0"
	d.Spec.Template.Spec.Containers = []corev1.Container{
		{Name: "mds", Image: childtest.Cluster().Spec.CephVersion.Image, Command: []string{"former"}, Resources: f.Spec.MetadataServer.Resources},
	}
	return together(childtest.Create(d), byHand(auth.Create("mds."+id, auth.Caps{"mon": "allow profile mds", "mds": "allow", "osd": "allow *"}, "")),
		byHand(config.Set("mds."+id, "mds_join_fs", "myfs", false)), byHand(config.Set("mds."+id, "mds_cache_memory_limit", cacheLimit, false)))
}

func TestAdoption(t *testing.T) {
	f := myfs(memory("2Gi"))
	withCrashes(t,
		together(createPool("myfs-metadata"), createPool("myfs-data0"), byHand(fs.Create("myfs", "myfs-metadata", "myfs-data0")),
			formerDaemon(f, "myfs-a", "1073741824"), formerDaemon(f, "myfs-b", "12345678")),
		childtest.Create(f), ready(f), everyPod("former"), sent("mds fail", 0), sent("config rm", 0), sent("auth caps", 0),
		childtest.Edit(f, memory("4Gi")), ready(f), everyPod("--default-mds-cache-memory-limit=2147483648"),
		sent("config rm", 1), sent("config rm name=mds_cache_memory_limit who=mds.myfs-a", 1),
	)
}

func TestRBDSettingsAreReported(t *testing.T) {
	f := myfs(func(f *filesystem) {
		f.Spec.DataPools[0].Mirroring.Enabled, f.Spec.MetadataPool.EnableRBDStats = true, true
	})
	play(t, childtest.Create(f), ready(f),
		childtest.Expect(f, "SettingsIgnored", "Unsupported", "spec.dataPools[0].mirroring", "spec.metadataPool.enableRBDStats"))
}
