package filesystem

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"syscall"

	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/access/child"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/fs"
	"github.com/castellan-storage/castellan/internal/ceph/journal"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/storage/consumers"
)

// purgeBatch limits the subvolumes that one reconcile of a forced deletion works on.
const purgeBatch = 100

// groupContents is what uses a group and what it holds. It is observed only during a deletion.
type groupContents struct {
	consumers  consumers.List
	subvolumes []string
	// mirrored are the mirrored directories in or above a group that has subvolumes.
	mirrored []string
	// snapshots and incomplete are keyed by subvolume, and cover the next purgeBatch subvolumes of a forced deletion.
	// snapshots has the names of a subvolume's snapshots, and incomplete is true for a clone that has not finished.
	snapshots  map[string][]string
	incomplete map[string]bool
}

// readContents fills observed.groupContents for a group that is being deleted.
func (c *groupController) readContents(ctx context.Context, obj *group, cluster access.Cluster, observed *groupState) (err error) {
	observed.consumers, err = child.Consumers(c.reader, cluster).Find(ctx, observed.exclusivePlaces(obj)...)
	if err != nil {
		return err
	}

	if observed.info == nil {
		return nil // Ceph has no such group
	}
	observed.subvolumes, err = groupOf(obj).Subvolumes(ctx, cluster.Ceph)
	if err != nil {
		return err
	}

	if observed.parent != nil && len(observed.subvolumes) > 0 && len(observed.fs.Peers()) > 0 {
		all, err := fs.StoredDirectories(ctx, cluster.Objects, observed.parent.MetadataPoolName())
		if err != nil {
			return err
		}
		observed.mirrored = slices.DeleteFunc(all, func(dir string) bool { return !fs.Nested(dir, "/volumes/"+obj.GroupName()) })
	}

	if !child.Forced(obj) || len(observed.consumers) > 0 {
		return nil // no subvolume is deleted
	}

	observed.snapshots = map[string][]string{}
	observed.incomplete = map[string]bool{}
	for _, name := range observed.subvolumes[:min(len(observed.subvolumes), purgeBatch)] {
		// Ceph answers EAGAIN for a clone that is incomplete. That is no failure: purge cancels the clone.
		observed.snapshots[name], err = groupOf(obj).Snapshots(ctx, cluster.Ceph, name)
		observed.incomplete[name] = ceph.Again(err)
		if err != nil && !ceph.Again(err) {
			return err
		}
	}
	return nil
}

// removesProfile reports whether the ClientProfile is deleted with this object, which is so if nothing else shares it.
func (s *groupState) removesProfile() bool {
	return s.profile != nil && s.profile.Spec.Rbd == nil && !s.sharesClusterID
}

// exclusivePlaces returns the places whose consumers block the deletion: the group and its ClientProfile, each only if no
// other object provides it too.
func (s *groupState) exclusivePlaces(obj *group) (places []consumers.Place) {
	if s.twin == nil {
		places = append(places, consumers.Group(obj.Spec.FilesystemName, obj.GroupName()))
	}
	if s.removesProfile() {
		places = append(places, consumers.Profile(obj.ClusterID()))
	}
	return places
}

// Teardown implements child.Controller. It removes the group from Ceph and then its ClientProfile. Subvolumes block the
// deletion unless it is forced, and consumers block it in any case.
func (*groupController) Teardown(obj *group, _ access.Cluster, observed groupState) kit.Plan {
	// After an edit of the name or the clusterID, the spec would lead to another group or profile than the one that was
	// created.
	if err := validateIdentity(obj); err != nil {
		return kit.Plan{Err: err}
	}

	// An object whose clusterID belongs to something else is refused, so neither the profile nor the group is its to delete.
	if observed.clusterIDTaken(obj) {
		return kit.Plan{}
	}

	// The group stays in Ceph if its filesystem is preserved or has no CephFilesystem, or if another object defines it too. A
	// filesystem that is missing or has never served has no group to remove.
	parentPreserved := observed.parent != nil && deleting(observed.parent) && observed.parent.PreservedOnDelete()
	preserved := observed.parent == nil || parentPreserved
	leavesCephAlone := preserved || observed.twin != nil || observed.fs == nil || observed.fs.MDSMap.NeverServed()

	blockers := observed.consumers.Blockers()
	if !leavesCephAlone && !child.Forced(obj) {
		blockers.Add(subvolumeBlocker(observed.subvolumes, observed.consumers))
	}

	// A snapshot that is deleted here is deleted at the peer too, so not even force removes mirrored subvolumes.
	if !leavesCephAlone && len(observed.mirrored) > 0 {
		const stopMirroring = "remove the mirrored directories from spec.mirroring of the CephFilesystem"
		blockers = blockers.KeptBy(stopMirroring + peerLosesData)
		blockers.Add(kit.Blocker{Kind: "mirrored directory", Names: observed.mirrored, Remedy: advice.Do(stopMirroring), Empty: true})
	}
	plan := kit.Plan{Wait: blockers.Wait(advice.Do("delete them, and the snapshots of the volumes"))}

	// The subvolumes are listed only while the filesystem serves. Until then, an empty list does not mean an empty group.
	if !leavesCephAlone && !observed.fs.MDSMap.Serving() {
		plan.Await(notServing(obj))
	}
	if plan.Wait != nil {
		return plan
	}

	// Each destructive action checks for consumers again, because a volume may have been created since they were observed.
	ifUnused := func(a kit.Action) kit.Action {
		return kit.Confirmed{Check: groupUnused(observed.exclusivePlaces(obj)), Then: a}
	}

	if !leavesCephAlone {
		// Only a forced deletion gets here with subvolumes.
		if len(observed.subvolumes) > 0 {
			plan.Do = []kit.Action{ifUnused(observed.purge(obj))}
			plan.Wait = waiting(kit.ReasonHasDependents, "deleting %d subvolumes", len(observed.subvolumes))
			return plan
		}

		// Ceph refuses to remove a group that holds other files or snapshots. The profile stays until the removal has succeeded.
		if observed.removesGroup(obj) {
			remedy := advice.Do("delete the files and snapshots in /volumes/%s", obj.GroupName())
			remove := child.Refusable{Change: groupOf(obj).Remove(), Errno: syscall.ENOTEMPTY, Remedy: remedy}
			return kit.Plan{Do: append([]kit.Action{ifUnused(remove)}, recordOf(obj).RemoveAll(observed.records)...)}
		}

		plan.Do = recordOf(obj).RemoveAll(observed.records)
	}

	if observed.removesProfile() {
		plan.Do = append(plan.Do, ifUnused(kit.Delete{Object: observed.profile}))
	}
	return plan
}

// removesGroup reports whether Ceph has a group to remove. The filesystem's controller creates the default group again as soon
// as it is gone. To avoid an endless loop, that group is removed only if it is still the one in this object's record.
func (s *groupState) removesGroup(g *group) bool {
	if s.info == nil {
		return false
	}
	return g.GroupName() != defaultGroup || s.record.Created == s.info.Created
}

// purge returns the actions that delete the next batch of subvolumes. A subvolume with snapshots loses those first, and is
// deleted in a later reconcile.
func (s *groupState) purge(obj *group) kit.Each {
	var each kit.Each
	add := func(a kit.Action) { each = append(each, a) }
	cephGroup := groupOf(obj)

	for _, name := range slices.Sorted(maps.Keys(s.snapshots)) {
		if s.incomplete[name] {
			add(child.Refusable{Change: cephGroup.CancelClone(name), Errno: syscall.EINVAL})
		}

		// Ceph refuses to remove a subvolume that has snapshots.
		for _, snapshot := range s.snapshots[name] {
			add(cephGroup.RemoveSnapshot(name, snapshot))
		}
		if len(s.snapshots[name]) > 0 {
			continue
		}

		// The CSI journal entry goes first, because only the subvolume's name leads to it.
		if entry, ok := journal.VolumeEntry(journal.Location{Pool: s.poolNames.MetadataPool, Namespace: journalNamespace(obj)}, name); ok {
			add(removeObject(entry))
		}
		add(cephGroup.RemoveSubvolume(name))
	}
	return each
}

// removeObject removes a RADOS object if it exists.
type removeObject ceph.Object

func (o removeObject) String() string { return "removing object " + o.Name + " from pool " + o.Pool }

func (o removeObject) Do(ctx context.Context, c ceph.Commander) error {
	return ceph.IgnoreNotFound(ceph.ObjectsOf(c).RemoveObject(ctx, ceph.Object(o)))
}

// groupUnused is the check that the places have no consumers and that the object is unchanged. A forced
// deletion therefore stops when its annotation is removed.
type groupUnused []consumers.Place

func (groupUnused) String() string { return "nothing uses the group" }

func (c *groupController) Confirm(ctx context.Context, obj *group, cluster access.Cluster, check kit.Check) (*kit.Wait, error) {
	places, ok := check.(groupUnused)
	if !ok {
		return nil, fmt.Errorf("unknown check %T", check)
	}

	if wait, err := confirmUnchanged(ctx, c.reader.Live, obj, c.New()); wait != nil || err != nil {
		return wait, err
	}

	found, err := child.Consumers(c.reader, cluster).Find(ctx, places...)
	return found.Wait(), err
}
