package filesystem

import (
	"context"
	"fmt"
	"testing"

	"k8s.io/apimachinery/pkg/api/resource"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/testing/childtest"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

// tenant returns the subvolume group "tenant" of myfs, changed by edits.
func tenant(edits ...func(*group)) *group {
	g := &group{ObjectMeta: named("tenant"), Spec: cephv1.CephFilesystemSubVolumeGroupSpec{FilesystemName: "myfs"}}
	for _, edit := range edits {
		edit(g)
	}
	return g
}

func withQuota(q string) func(*group) {
	return func(g *group) { g.Spec.Quota = new(resource.MustParse(q)) }
}

// statusInfoHas expects all words in the group's status.info.
func statusInfoHas(g *group, words ...string) kittest.Act {
	return shows(func(ctx context.Context, f *fixture) string {
		var stored group
		err := f.Client.Get(ctx, client.ObjectKeyFromObject(g), &stored)
		return fmt.Sprint(stored.Status.Info, err)
	}, words...)
}

// groupHas expects all words in Ceph's description of the group "tenant": its settings, its mode in octal and its pins.
func groupHas(words ...string) kittest.Act {
	return shows(func(ctx context.Context, f *fixture) string {
		have, err := groupOf(tenant()).Info(ctx, f.Ceph)
		if have == nil {
			return fmt.Sprint("absent ", err)
		}
		return fmt.Sprintf("%+v %o %v", *have, have.Mode, f.Ceph.Pins("myfs", "/volumes/tenant"))
	}, words...)
}

// twoPools creates myfs with the data pools myfs-data0 and myfs-fast.
func twoPools() kittest.Act {
	return setup(childtest.Create(myfs(singleMDS, dataPools(replicated("", 3), replicated("fast", 3)))))
}

func TestGroupLifecycle(t *testing.T) {
	tenantGroup := tenant(withQuota("1G"))
	profile := &csiv1.ClientProfile{ObjectMeta: named(tenantGroup.ClusterID())}
	withCrashes(t,
		twoPools(),
		childtest.Create(tenantGroup),
		ready(tenantGroup),
		groupHas("Quota:1000000000 ", "distributed:1"),
		statusInfoHas(tenantGroup, "clusterID:"+tenantGroup.ClusterID(), "pinning:distributed=1"),
		childtest.Verify(profile, func(p *csiv1.ClientProfile) error {
			if p.Spec.CephFs.SubVolumeGroup != "tenant" {
				return fmt.Errorf("the profile has %+v, want the group tenant", p.Spec.CephFs)
			}
			return nil
		}),

		write("/volumes/tenant/v/data"),
		statusInfoHas(tenantGroup, "bytesUsed:4194304"),

		// A quota below the usage is refused.
		childtest.Edit(tenantGroup, withQuota("1M")),
		refused(tenantGroup, "spec.quota", "4.0 MiB"),
		groupHas("Quota:1000000000 "),

		childtest.Edit(tenantGroup, withQuota("5M")),
		ready(tenantGroup),
		groupHas("Quota:5000000 "),

		// Settings that leave the spec are reset, and so is the previous pin.
		childtest.Edit(tenantGroup, func(g *group) { g.Spec.Quota, g.Spec.Pinning.Export, g.Spec.DataPoolName = nil, new(0), "myfs-fast" }),
		groupHas("Quota:0 ", "myfs-fast", "distributed:0 export:0"),

		childtest.Edit(tenantGroup, func(g *group) { g.Spec.DataPoolName = "" }),
		groupHas("myfs-data0"),

		childtest.Edit(tenantGroup, func(g *group) { g.Spec.Name = "renamed" }),
		refused(tenantGroup, "spec.name"),

		childtest.Edit(tenantGroup, func(g *group) { g.Spec.Name = "" }),

		// A subvolume blocks the deletion.
		childtest.Delete(tenantGroup),
		deletionBlocked(tenantGroup, "subvolume v"),

		remove("/volumes/tenant/v"),
		childtest.Gone(tenantGroup),
		childtest.Gone(profile),
		groupHas("absent <nil>"),
	)
}

// A group that was created by hand keeps each setting that the spec does not have.
func TestGroupKeepsManualSettings(t *testing.T) {
	tenantGroup := tenant()
	play(t,
		twoPools(),
		byHand(ceph.Change{To: ceph.ToMgr, Command: ceph.Cmd("fs subvolumegroup create",
			"vol_name", "myfs", "group_name", "tenant", "uid", 7, "gid", 8, "mode", "2750", "size", 4096, "pool_layout", "myfs-fast")}),
		childtest.Create(tenantGroup),
		ready(tenantGroup),
		groupHas("Quota:4096 ", "myfs-fast UID:7 GID:8", "42750"),

		childtest.Edit(tenantGroup, func(g *group) { g.Spec.DataPoolName = "myfs-data0" }),
		groupHas("Quota:4096 ", "myfs-data0 UID:7 GID:8", "42750"),
	)
}

func TestGroupBadInput(t *testing.T) {
	orphan := tenant(func(g *group) { g.Spec.FilesystemName = "none" })
	list := acts{
		twoPools(),
		childtest.Create(orphan),
		childtest.Expect(orphan, "Ready", ReasonNotFound, "spec.filesystemName"),
		childtest.Delete(orphan),
	}

	// Each edit is refused with the name of its field, and creates no group.
	for field, edit := range map[string]func(*group){
		"spec.quota":     withQuota("-1G"),
		"spec.pinning":   func(g *group) { g.Spec.Pinning.Export, g.Spec.Pinning.Distributed = new(0), new(1) },
		"spec.clusterID": func(g *group) { g.Spec.ClusterID = ns },
		"spec.name":      func(g *group) { g.Spec.Name = "_deleting" },
	} {
		tenantGroup := tenant(edit)
		list = append(list,
			childtest.Create(tenantGroup),
			refused(tenantGroup, field),
			groupHas("absent"),
			childtest.Delete(tenantGroup),
			childtest.Gone(tenantGroup),
		)
	}

	// The pool's full name is myfs-fast.
	unknownPool := tenant(func(g *group) { g.Spec.DataPoolName = "fast" })
	play(t, append(list,
		childtest.Create(unknownPool),
		childtest.Expect(unknownPool, "Ready", "ReferenceNotFound", "spec.dataPoolName"),
		groupHas("absent"),
	)...)
}

// The older object decides the settings. When it is deleted, the other takes over, and the group stays in Ceph.
func TestTwoObjectsForOneGroup(t *testing.T) {
	tenantGroup, twin := tenant(), tenant(withQuota("1G"), func(g *group) { g.Name, g.Spec.Name = "twin", "tenant" })
	play(t,
		twoPools(),
		childtest.Create(tenantGroup),
		childtest.Create(twin),
		ready(tenantGroup),
		refused(twin, "already defined"),
		groupHas("Quota:0 "),

		childtest.Delete(tenantGroup),
		childtest.Gone(tenantGroup),
		ready(twin),
		groupHas("Quota:1000000000 "),
		sent("fs subvolumegroup rm", 0),
	)
}

// A forced deletion waits for the PersistentVolume, and then removes the subvolume with its snapshot and its CSI journal
// entry.
func TestForcedDeletionOfDefaultGroup(t *testing.T) {
	const volume = "/volumes/csi/csi-vol-00000000-0000-0000-0000-000000000001"
	entry := ceph.Object{Pool: "myfs-metadata", Namespace: "csi", Name: "csi.volume.00000000-0000-0000-0000-000000000001"}
	tenantGroup := tenant(func(g *group) {
		g.Spec.Name, g.Annotations = "csi", map[string]string{names.ForceDeletionAnnotation: "true"}
	})
	withCrashes(t,
		twoPools(),
		childtest.Create(tenantGroup),
		setup(together(write(volume+"/.snap/s/data"), putObject(entry, "entry"), childtest.Create(pv(ns)))),
		childtest.Delete(tenantGroup),
		deletionBlocked(tenantGroup, "pv-rook-ceph"),
		sent("fs subvolume snapshot rm", 0),

		childtest.Delete(pv(ns)),
		childtest.Gone(tenantGroup),
		shows(func(ctx context.Context, f *fixture) string {
			left, err := groupOf(tenantGroup).Subvolumes(ctx, f.Ceph)
			_, entryErr := f.Ceph.ReadObject(ctx, entry, 10)
			return fmt.Sprintf("subvolumes=%v err=%v entryRemoved=%v", left, err, ceph.NotFound(entryErr))
		}, "subvolumes=[] err=<nil> entryRemoved=true"),
	)
}

// A volume that was restored from another site has that site's clusterID, which a ClientProfileMapping maps to the group. It
// blocks the deletion whether it appears before or during it.
func TestMappedVolumeBlocksForcedGroupDeletion(t *testing.T) {
	tenantGroup := tenant(func(g *group) { g.Annotations = map[string]string{names.ForceDeletionAnnotation: "true"} })
	mapping := &csiv1.ClientProfileMapping{ObjectMeta: named("dr"), Spec: csiv1.ClientProfileMappingSpec{
		Mappings: []csiv1.MappingsSpec{{LocalClientProfile: tenantGroup.ClusterID(), RemoteClientProfile: "there"}},
	}}
	volume := childtest.Create(pv("there"))
	for name, appears := range map[string]kittest.Act{"before": volume, "during": before(t, "fs subvolume snapshot ls", volume)} {
		t.Run(name, func(t *testing.T) {
			play(t,
				twoPools(),
				childtest.Create(tenantGroup),
				write("/volumes/tenant/v/data"),
				childtest.Create(mapping),
				appears,
				childtest.Delete(tenantGroup),
				deletionBlocked(tenantGroup, "pv-there"),
				sent("fs subvolume rm", 0),
			)
		})
	}
}
