package filesystem

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"syscall"

	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/journal"
	"github.com/castellan-storage/castellan/internal/cluster/access"
	"github.com/castellan-storage/castellan/internal/cluster/child"
	"github.com/castellan-storage/castellan/internal/cluster/volumes"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
)

// purgeBatch limits the subvolumes that one reconcile of a forced deletion works on.
const purgeBatch = 100

// groupContents is observed only during a deletion.
type groupContents struct {
	pvs, subvolumes []string
	// snapshots and incomplete (clones) describe the next subvolumes of a forced deletion.
	snapshots  map[string][]string
	incomplete map[string]bool
}

func (c *groupController) readContents(ctx context.Context, g *group, cluster access.Cluster, s *groupState) (err error) {
	if s.pvs, err = c.volumesOf(ctx, g); err != nil || s.info == nil {
		return err
	}
	if s.subvolumes, err = groupOf(g).Subvolumes(ctx, cluster.Ceph); err != nil || !child.Forced(g) || len(s.pvs) > 0 {
		return err
	}
	s.snapshots, s.incomplete = map[string][]string{}, map[string]bool{}
	for _, name := range s.subvolumes[:min(len(s.subvolumes), purgeBatch)] {
		s.snapshots[name], err = groupOf(g).Snapshots(ctx, cluster.Ceph, name)
		if s.incomplete[name] = ceph.Again(err); err != nil && !ceph.Again(err) {
			return err
		}
	}
	return nil
}

// volumesOf returns the PersistentVolumes that reach the group through any ClientProfile or by path.
func (c *groupController) volumesOf(ctx context.Context, g *group) ([]string, error) {
	profiles, err := kube.List(ctx, c.reader.Live, &csiv1.ClientProfileList{}, client.InNamespace(c.reader.Operator.Namespace))
	if err != nil && !meta.IsNoMatchError(err) {
		return nil, err
	}
	groupByID := map[string]string{g.ClusterID(): g.GroupName(), g.Namespace: defaultGroup}
	for i := range profiles.Items {
		if p := &profiles.Items[i]; p.Spec.CephConnectionRef.Name == g.Namespace {
			groupByID[p.Name] = cmp.Or(ptr.Deref(p.Spec.CephFs, csiv1.CephFsConfigSpec{}).SubVolumeGroup, defaultGroup)
		}
	}
	return volumes.Using(ctx, c.reader.Live, func(v volumes.Volume) bool {
		name, ours := groupByID[v.ClusterID]
		path := cmp.Or(v.Attributes["rootPath"], v.Attributes["subvolumePath"])
		return v.ClusterID == g.ClusterID() || ours && v.Attributes["fsName"] == g.Spec.FilesystemName &&
			(name == g.GroupName() || strings.HasPrefix(path+"/", "/volumes/"+g.GroupName()+"/"))
	})
}

func (*groupController) Teardown(g *group, _ access.Cluster, s groupState) kit.Plan {
	if err := validateIdentity(g); err != nil {
		return kit.Plan{Err: err}
	}
	if s.foreignProfile(g) {
		return kit.Plan{}
	}
	var p kit.Plan
	preserved := s.parent == nil || deleting(s.parent) && s.parent.PreservedOnDelete()
	switch {
	case preserved || s.twin != nil || s.fs == nil || s.fs.MDSMap.NeverServed():
	case !s.fs.MDSMap.Serving():
		return kit.Plan{Wait: notServing(g)}
	case len(s.pvs) > 0 || len(s.subvolumes) > 0 && !child.Forced(g):
		var found child.Blockers
		found.Add("PersistentVolumes", s.pvs)
		found.Add("subvolumes", s.subvolumes)
		return kit.Plan{Wait: found.Wait("delete the volumes and their snapshots")}
	case len(s.subvolumes) > 0:
		return s.planPurge(g)
	case s.info != nil && (g.GroupName() != defaultGroup || s.record.Created == s.info.Created):
		// The filesystem recreates the default group. Only the one with our settings is removed.
		return kit.Plan{Do: append([]kit.Action{child.Refusable{Change: groupOf(g).Remove(), Errno: syscall.ENOTEMPTY, Hint: "delete the files and snapshots in /volumes/" + g.GroupName()}},
			removeRecords(s.records, recordName(g))...)}
	default:
		p.Do = removeRecords(s.records, recordName(g))
	}
	if s.profile != nil && s.profile.Spec.Rbd == nil && !s.sharedID && len(s.pvs) == 0 {
		p.Delete = append(p.Delete, s.profile)
	}
	return p
}

// planPurge deletes snapshots first and their subvolumes in a later reconcile.
func (s *groupState) planPurge(g *group) kit.Plan {
	var each kit.Each
	add := func(a kit.Action) { each = append(each, kit.Confirmed{Check: noVolumes{}, Then: a}) }
	at := groupOf(g)
	for _, name := range slices.Sorted(maps.Keys(s.snapshots)) {
		if s.incomplete[name] {
			add(child.Refusable{Change: at.CancelClone(name), Errno: syscall.EINVAL})
		}
		for _, snapshot := range s.snapshots[name] {
			add(at.RemoveSnapshot(name, snapshot))
		}
		if len(s.snapshots[name]) > 0 {
			continue
		}
		if entry, ok := journal.VolumeEntry(journal.Location{Pool: s.poolNames.MetadataPool, Namespace: journalNamespace(g)}, name); ok {
			add(removeObject(entry))
		}
		add(at.RemoveSubvolume(name))
	}
	return kit.Plan{Do: []kit.Action{each}, Wait: waiting(kit.ReasonHasDependents, "deleting %d subvolumes", len(s.subvolumes))}
}

// removeObject removes a RADOS object if it exists.
type removeObject ceph.Object

func (o removeObject) String() string { return "removing object " + o.Name + " from pool " + o.Pool }

func (o removeObject) Do(ctx context.Context, c ceph.Commander) error {
	if err := ceph.ObjectsOf(c).RemoveObject(ctx, ceph.Object(o)); !ceph.NotFound(err) {
		return err
	}
	return nil
}

// noVolumes is the check that the deletion is still forced and no PersistentVolume uses the group.
type noVolumes struct{}

func (noVolumes) String() string { return "no PersistentVolume uses the group" }

func (c *groupController) Confirm(ctx context.Context, g *group, _ access.Cluster, _ kit.Check) (*kit.Wait, error) {
	if w, err := unchanged(ctx, c.reader.Live, g, c.New()); w != nil || err != nil {
		return w, err
	}
	var found child.Blockers
	pvs, err := c.volumesOf(ctx, g)
	found.Add("PersistentVolumes", pvs)
	return found.Wait("delete them"), err
}
