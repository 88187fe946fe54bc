package filesystem

import (
	"context"
	"errors"
	"strings"
	"syscall"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/fs"
	"github.com/castellan-storage/castellan/internal/storage/loss"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
	"github.com/castellan-storage/castellan/internal/testing/childtest"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

// intact is the layout of a running myfs with a single MDS.
const intact = "filesystems=1 attached=[myfs-data0] pools=[myfs-data0 myfs-metadata] users=1 active=1"

// mounted sets the clients that have myfs mounted.
func mounted(clients ...string) kittest.Act {
	return inCeph(func(c *cephtest.Cluster) { c.SetClients("myfs", clients...) })
}

// Each blocker alone keeps the filesystem running. The key is the text that names it in the condition.
func TestDeletionBlockers(t *testing.T) {
	cephFS := myfs(singleMDS)
	export := `EXPORT { FSAL { name = "CEPH"; filesystem = "myfs"; } pseudo = "/share"; }`
	for want, blocker := range map[string]kittest.Act{
		"subvolume /volumes/csi/v":                write("/volumes/csi/v/data"),
		"subvolume /volumes/_nogroup/v":           write("/volumes/_nogroup/v/data"),
		"snapshot /.snap/monday":                  write("/.snap/monday/data"),
		"file /home":                              write("/home/user/data"),
		"file /volumes/csi/notes":                 write("/volumes/csi/notes"),
		"PersistentVolume pv-rook-ceph":           together(childtest.Create(pv(ns)), childtest.Create(pv("elsewhere"))),
		"SubVolumeGroup rook-ceph/tenant":         childtest.Create(tenant()),
		"NFS export nfs:/share":                   together(createPool(".nfs"), putObject(ceph.Object{Pool: ".nfs", Namespace: "nfs", Name: "export-1"}, export)),
		"in pool myfs-data0, such as rbd_data.1a": putObject(ceph.Object{Pool: "myfs-data0", Name: "rbd_data.1a"}, "data"),
		"mounted client.1":                        mounted("client.1 on n1"),
	} {
		t.Run(want, func(t *testing.T) {
			play(t,
				childtest.Create(cephFS),
				blocker,
				childtest.Delete(cephFS),
				deletionBlocked(cephFS, want),
				cephHas(intact),
				sent("fs fail", 0),
			)
		})
	}
}

func TestFailedQueryBlocksDeletion(t *testing.T) {
	cephFS := myfs(singleMDS)
	fault := func(prefix string, errno syscall.Errno) kittest.Act {
		return inCeph(func(c *cephtest.Cluster) { c.Inject(cephtest.Fault{Prefix: prefix, Errno: errno}) })
	}
	for name, failure := range map[string]kittest.Act{
		"mount":  fault("mount", syscall.ENOENT),
		"fs get": fault("fs get", syscall.ENOENT),
		"no MDS": inCeph(func(c *cephtest.Cluster) { c.StopMDS("myfs-a") }),
		"PersistentVolumes": step("fail", func(_ context.Context, f *fixture) error {
			f.Store.Fail(func(_, kind string, _ types.NamespacedName) error {
				if strings.HasPrefix(kind, "PersistentVolume") {
					return errors.New("injected")
				}
				return nil
			})
			return nil
		}),
	} {
		t.Run(name, func(t *testing.T) {
			play(t,
				childtest.Create(cephFS),
				failure,
				childtest.Delete(cephFS),
				childtest.Expect(cephFS, "DeletionIsBlocked", ReasonCheckFailed),
				sent("fs fail", 0),
			)
		})
	}
}

// before runs an act when Ceph first receives a command.
func before(t *testing.T, prefix string, a kittest.Act) kittest.Act {
	return step("hook", func(ctx context.Context, f *fixture) error {
		f.Ceph.OnCommand(func(_ ceph.Target, cmd ceph.Command) {
			if cmd.Prefix == prefix {
				f.Ceph.OnCommand(nil)
				if err := a.Do(ctx, f.World); err != nil {
					t.Error(err)
				}
			}
		})
		return nil
	})
}

// Something changes after the deletion has found no blocker. "config-key set" saves the record, just before the last check.
func TestDeletionChecksAgain(t *testing.T) {
	cephFS := myfs(singleMDS)
	t.Run("late file", func(t *testing.T) {
		play(t,
			childtest.Create(cephFS),
			before(t, "config-key set", write("/late")),
			childtest.Delete(cephFS),
			deletionBlocked(cephFS, "/late"),
			sent("fs fail", 0),
		)
	})
	t.Run("late preserve", func(t *testing.T) {
		play(t,
			childtest.Create(cephFS),
			before(t, "config-key set", childtest.Edit(cephFS, preserve)),
			childtest.Delete(cephFS),
			childtest.Gone(cephFS),
			cephHas("filesystems=1"),
		)
	})
	t.Run("interrupted", func(t *testing.T) {
		play(t,
			childtest.Create(cephFS),
			before(t, "fs rm", write("/late")),
			inCeph(func(c *cephtest.Cluster) { c.Inject(cephtest.Fault{Prefix: "fs rm", Errno: syscall.EIO, Times: 1}) }),
			childtest.Delete(cephFS),
			deletionBlocked(cephFS, "/late"),
			cephHas(intact),
		)
	})
}

// A file blocks the deletion, while the daemons still get their update. Objects in the metadata pool do not block it.
func TestBlockedDeletionKeepsDaemonsUpdated(t *testing.T) {
	cephFS := myfs()
	play(t,
		childtest.Create(cephFS),
		write("/data"),
		childtest.Delete(cephFS),
		childtest.Edit(cephFS, memory("1Gi")),
		everyPod("limit=536870912"),
		deletionBlocked(cephFS, "/data"),

		putObject(ceph.Object{Pool: "myfs-metadata", Name: "mds0_inotable"}, "metadata"),
		remove("/data"),
		childtest.Gone(cephFS),
		cephHas(nothing),
	)
}

// A preserved filesystem and its group wait for their volume and their client. Created again, they have the same data.
func TestPreserveAndRecreate(t *testing.T) {
	cephFS, tenantGroup := myfs(preserve), tenant()
	withCrashes(t,
		together(childtest.Create(cephFS), childtest.Create(tenantGroup)),
		setup(together(write("/volumes/tenant/v/data"), childtest.Create(pv(tenantGroup.ClusterID())), mounted("client.1 on n1"))),
		together(childtest.Delete(tenantGroup), childtest.Delete(cephFS)),
		deletionBlocked(tenantGroup, pv(tenantGroup.ClusterID()).Name),
		deletionBlocked(cephFS, "SubVolumeGroup rook-ceph/tenant", pv(tenantGroup.ClusterID()).Name, "client.1 on n1"),

		childtest.Delete(pv(tenantGroup.ClusterID())),
		childtest.Gone(tenantGroup),
		deletionBlocked(cephFS, "client.1 on n1"),
		cephHas("active=1"),

		mounted(),
		childtest.Gone(cephFS),
		cephHas("filesystems=1", "pools=[myfs-data0 myfs-metadata] users=0 active=0 replay=0 standby=0"),

		together(childtest.Create(cephFS), childtest.Create(tenantGroup)),
		ready(cephFS),
		ready(tenantGroup),
		statusInfoHas(tenantGroup, "bytesUsed:4194304"),
		sent("fs new", 1),
	)
}

// A preserved filesystem loses its daemons, so a volume blocks its deletion too, however late the volume appears.
func TestConsumersBlockAPreservedFilesystem(t *testing.T) {
	cephFS := myfs(singleMDS, preserve)
	t.Run("unmounted volume", func(t *testing.T) {
		play(t,
			childtest.Create(cephFS),
			childtest.Create(pv(ns)),
			childtest.Delete(cephFS),
			deletionBlocked(cephFS, "pv-rook-ceph"),
			cephHas(intact),
			sent("fs fail", 0),

			childtest.Delete(pv(ns)),
			childtest.Gone(cephFS),
			cephHas("filesystems=1"),
		)
	})
	t.Run("the advice keeps the files of a PVC", func(t *testing.T) {
		bound := pv(ns)
		bound.Spec.ClaimRef = &corev1.ObjectReference{Namespace: "shop", Name: "files", UID: "1"}
		play(t,
			childtest.Create(cephFS),
			childtest.Create(bound),
			childtest.Delete(cephFS),
			deletionBlocked(cephFS, "PVC shop/files", "reclaim policy Retain"),
		)
	})
	t.Run("before the last check", func(t *testing.T) {
		play(t,
			childtest.Create(cephFS),
			before(t, "config-key set", childtest.Create(pv(ns))),
			childtest.Delete(cephFS),
			deletionBlocked(cephFS, "pv-rook-ceph"),
			sent("fs fail", 0),
		)
	})
	t.Run("after the last check", func(t *testing.T) {
		play(t,
			childtest.Create(cephFS),
			before(t, "fs fail", childtest.Create(pv(ns))),
			childtest.Delete(cephFS),
			deletionBlocked(cephFS, "pv-rook-ceph"),
			cephHas(intact),
		)
	})
}

// A data pool that an object store or a volume uses is neither deleted nor detached.
func TestConsumersOfDataPools(t *testing.T) {
	cephFS := myfs(singleMDS, dataPools(replicated("", 3), replicated("fast", 3)))
	store := &cephv1.CephObjectStore{ObjectMeta: named("s3")}
	store.Spec.SharedPools.DataPoolName = "myfs-fast"
	t.Run("deletion", func(t *testing.T) {
		play(t,
			childtest.Create(cephFS),
			childtest.Create(store),
			write("/home"),
			mounted("client.1 on n1"),
			childtest.Delete(cephFS),
			deletionBlocked(cephFS, "CephObjectStore rook-ceph/s3", "file /home", "client.1 on n1"),
		)
	})
	t.Run("late consumer", func(t *testing.T) {
		play(t,
			childtest.Create(cephFS),
			before(t, "osd pool rm", childtest.Create(store)),
			childtest.Delete(cephFS),
			childtest.Gone(cephFS),
			cephHas("pools=[myfs-fast]"),
		)
	})
	t.Run("removal from the spec", func(t *testing.T) {
		volume := pv(ns)
		volume.Spec.CSI.VolumeAttributes["pool"] = "myfs-fast"
		play(t,
			childtest.Create(cephFS),
			childtest.Create(volume),
			childtest.Edit(cephFS, dataPools(replicated("", 3))),
			childtest.Expect(cephFS, "Ready", ReasonPoolInUse, "pv-rook-ceph"),
			sent("fs rm_data_pool", 0),
		)
	})
}

// The deprecated preservePoolsOnDelete preserves the filesystem, and so does an empty list of data pools.
func TestImpliedPreservation(t *testing.T) {
	cephFS := myfs(singleMDS)
	deprecated := func(f *filesystem) { f.Spec.PreservePoolsOnDelete = true } //nolint:staticcheck // the field must keep working
	for _, edit := range []func(*filesystem){deprecated, dataPools()} {
		play(t,
			childtest.Create(cephFS),
			childtest.Edit(cephFS, edit),
			ready(cephFS),
			childtest.Delete(cephFS),
			childtest.Gone(cephFS),
			cephHas("filesystems=1"),
		)
	}
}

// A pool that has the name in the spec, but holds something else, is refused and survives the deletion.
func TestPoolsOfOthersAreKept(t *testing.T) {
	cephFS := myfs(singleMDS)
	t.Run("block pool", func(t *testing.T) {
		play(t,
			createPool("myfs-data0"),
			byHand(ceph.Change{Command: ceph.Cmd("osd pool application enable", "pool", "myfs-data0", "app", "rbd")}),
			childtest.Create(cephFS),
			refused(cephFS, "spec.dataPools[0].name", "rbd"),

			childtest.Delete(cephFS),
			childtest.Gone(cephFS),
			cephHas("pools=[myfs-data0]"),
		)
	})
	t.Run("filesystem under recovery", func(t *testing.T) {
		play(t,
			childtest.Create(cephFS),
			together(
				putObject(ceph.Object{Pool: "myfs-metadata", Name: "1.00000000"}, "root"),
				inCeph(func(c *cephtest.Cluster) { c.PutData("myfs-metadata", 1, 4) }),
				byHand(fs.Fail("myfs")),
				byHand(fs.Remove("myfs")),
			),
			childtest.Expect(cephFS, "Ready", loss.Reason, "filesystem myfs was removed", "already holds data", "lost-storage.md#get-it-back"),
			childtest.Delete(cephFS),
			childtest.Gone(cephFS),
			cephHas("myfs-metadata"),
		)
	})
}
