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
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
	"github.com/castellan-storage/castellan/internal/testing/childtest"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

const intact = "filesystems=1 attached=[myfs-data0] pools=[myfs-data0 myfs-metadata] users=1 active=1"

func mounted(clients ...string) kittest.Act {
	return inCeph(func(c *cephtest.Cluster) { c.SetClients("myfs", clients...) })
}

func TestDeletionBlockers(t *testing.T) {
	f := myfs(servers(1, 0, false))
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
			play(t, childtest.Create(f), blocker, childtest.Delete(f), held(f, want), cephHas(intact), sent("fs fail", 0))
		})
	}
}

func TestFailedQueryBlocksDeletion(t *testing.T) {
	f := myfs(servers(1, 0, false))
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
			play(t, childtest.Create(f), failure, childtest.Delete(f), childtest.Expect(f, "DeletionIsBlocked", ReasonCheckFailed), sent("fs fail", 0))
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

func TestDeletionChecksAgain(t *testing.T) {
	f := myfs(servers(1, 0, false))
	t.Run("late file", func(t *testing.T) {
		play(t, childtest.Create(f), before(t, "config-key set", write("/late")), childtest.Delete(f), held(f, "/late"), sent("fs fail", 0))
	})
	t.Run("late preserve", func(t *testing.T) {
		play(t, childtest.Create(f), before(t, "config-key set", childtest.Edit(f, preserve)), childtest.Delete(f), childtest.Gone(f), cephHas("filesystems=1"))
	})
	t.Run("interrupted", func(t *testing.T) {
		play(t, childtest.Create(f), before(t, "fs rm", write("/late")),
			inCeph(func(c *cephtest.Cluster) { c.Inject(cephtest.Fault{Prefix: "fs rm", Errno: syscall.EIO, Times: 1}) }),
			childtest.Delete(f), held(f, "/late"), cephHas(intact))
	})
}

func TestBlockedDeletionKeepsDaemonsUpdated(t *testing.T) {
	f := myfs()
	play(t, childtest.Create(f), write("/data"), childtest.Delete(f), childtest.Edit(f, memory("1Gi")), everyPod("limit=536870912"), held(f, "/data"),
		putObject(ceph.Object{Pool: "myfs-metadata", Name: "mds0_inotable"}, "metadata"),
		remove("/data"), childtest.Gone(f), cephHas(nothing))
}

func TestPreserveAndRecreate(t *testing.T) {
	f, g := myfs(preserve), tenant()
	withCrashes(t, together(childtest.Create(f), childtest.Create(g)),
		setup(together(write("/volumes/tenant/v/data"), childtest.Create(pv(g.ClusterID())), mounted("client.1 on n1"))),
		together(childtest.Delete(g), childtest.Delete(f)), held(g, pv(g.ClusterID()).Name),
		held(f, "SubVolumeGroup rook-ceph/tenant", pv(g.ClusterID()).Name, "client.1 on n1"),
		childtest.Delete(pv(g.ClusterID())), childtest.Gone(g), held(f, "client.1 on n1"), cephHas("active=1"),
		mounted(), childtest.Gone(f), cephHas("filesystems=1", "pools=[myfs-data0 myfs-metadata] users=0 active=0 replay=0 standby=0"),
		together(childtest.Create(f), childtest.Create(g)), ready(f), ready(g), info(g, "bytesUsed:4194304"), sent("fs new", 1),
	)
}

func TestConsumersBlockAPreservedFilesystem(t *testing.T) {
	f := myfs(servers(1, 0, false), preserve)
	t.Run("unmounted volume", func(t *testing.T) {
		play(t, childtest.Create(f), childtest.Create(pv(ns)), childtest.Delete(f), held(f, "pv-rook-ceph"), cephHas(intact), sent("fs fail", 0),
			childtest.Delete(pv(ns)), childtest.Gone(f), cephHas("filesystems=1"))
	})
	t.Run("the advice keeps the files of a PVC", func(t *testing.T) {
		bound := pv(ns)
		bound.Spec.ClaimRef = &corev1.ObjectReference{Namespace: "shop", Name: "files", UID: "1"}
		play(t, childtest.Create(f), childtest.Create(bound), childtest.Delete(f), held(f, "PVC shop/files", "reclaim policy Retain"))
	})
	t.Run("before the last check", func(t *testing.T) {
		play(t, childtest.Create(f), before(t, "config-key set", childtest.Create(pv(ns))),
			childtest.Delete(f), held(f, "pv-rook-ceph"), sent("fs fail", 0))
	})
	t.Run("after the last check", func(t *testing.T) {
		play(t, childtest.Create(f), before(t, "fs fail", childtest.Create(pv(ns))), childtest.Delete(f), held(f, "pv-rook-ceph"), cephHas(intact))
	})
}

func TestConsumersOfDataPools(t *testing.T) {
	f := myfs(servers(1, 0, false), dataPools(replicated("", 3), replicated("fast", 3)))
	store := &cephv1.CephObjectStore{ObjectMeta: named("s3")}
	store.Spec.SharedPools.DataPoolName = "myfs-fast"
	t.Run("deletion", func(t *testing.T) {
		play(t, childtest.Create(f), childtest.Create(store), write("/home"), mounted("client.1 on n1"), childtest.Delete(f),
			held(f, "CephObjectStore rook-ceph/s3", "file /home", "client.1 on n1"))
	})
	t.Run("late consumer", func(t *testing.T) {
		play(t, childtest.Create(f), before(t, "osd pool rm", childtest.Create(store)),
			childtest.Delete(f), childtest.Gone(f), cephHas("pools=[myfs-fast]"))
	})
	t.Run("removal from the spec", func(t *testing.T) {
		volume := pv(ns)
		volume.Spec.CSI.VolumeAttributes["pool"] = "myfs-fast"
		play(t, childtest.Create(f), childtest.Create(volume), childtest.Edit(f, dataPools(replicated("", 3))),
			childtest.Expect(f, "Ready", ReasonPoolInUse, "pv-rook-ceph"), sent("fs rm_data_pool", 0))
	})
}

func TestImpliedPreservation(t *testing.T) {
	f := myfs(servers(1, 0, false))
	deprecated := func(f *filesystem) { f.Spec.PreservePoolsOnDelete = true } //nolint:staticcheck // the field must keep working
	for _, edit := range []func(*filesystem){deprecated, dataPools()} {
		play(t, childtest.Create(f), childtest.Edit(f, edit), ready(f), childtest.Delete(f), childtest.Gone(f), cephHas("filesystems=1"))
	}
}

func TestPoolsOfOthersAreKept(t *testing.T) {
	f := myfs(servers(1, 0, false))
	t.Run("block pool", func(t *testing.T) {
		play(t, createPool("myfs-data0"), byHand(ceph.Change{Command: ceph.Cmd("osd pool application enable", "pool", "myfs-data0", "app", "rbd")}),
			childtest.Create(f), refused(f, "spec.dataPools[0].name", "rbd"), childtest.Delete(f), childtest.Gone(f), cephHas("pools=[myfs-data0]"))
	})
	t.Run("filesystem under recovery", func(t *testing.T) {
		play(t, childtest.Create(f), together(
			putObject(ceph.Object{Pool: "myfs-metadata", Name: "1.00000000"}, "root"), inCeph(func(c *cephtest.Cluster) { c.PutData("myfs-metadata", 1, 4) }),
			byHand(fs.Fail("myfs")), byHand(fs.Remove("myfs"))),
			refused(f, "--recover"), childtest.Delete(f), childtest.Gone(f), cephHas("myfs-metadata"))
	})
}
