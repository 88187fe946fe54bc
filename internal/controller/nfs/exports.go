package nfs

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/access/child"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/fs"
	"github.com/castellan-storage/castellan/internal/ceph/ganesha"
	"github.com/castellan-storage/castellan/internal/ceph/mgr"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kit/record"
	"github.com/castellan-storage/castellan/internal/storage/consumers"
)

const (
	// exportsRecord is the RADOS object that stores exports.owned. It is written before an export is created.
	exportsRecord = record.InOmap[map[string]int]("castellan-exports")
	// firstID is the lowest ID of an export from the spec. It is far above the IDs that the mgr assigns, which count from 1.
	// The mgr refuses to change an export's ID, so an export that someone creates at the same moment is not overwritten either.
	firstID = 50000
)

// exports is the observed state of the exports.
type exports struct {
	// owned is the content of exportsRecord: the IDs, by pseudo path, of the exports that came from the spec.
	owned   map[string]int
	modules mgr.Modules
	// existing are the exports that the mgr lists, unless listErr is set. They are read only if the spec has or had exports.
	existing []ganesha.Export
	listErr  error
	fsmap    fs.Map
	// volumes are those that mount from the servers. They are read only if an export has left the spec.
	volumes consumers.List
}

// owns reports whether an export came from the spec. One that was created by hand at the same pseudo path has another ID.
func (x *exports) owns(e ganesha.Export) bool { return e.ID != 0 && x.owned[e.Pseudo] == e.ID }

// hasExports reports whether the spec has exports, or the record shows that it had some.
func (s *state) hasExports() bool { return len(s.owned)+len(s.NFS.Spec.Exports) > 0 }

// ownedExports returns the entry of exportsRecord for this CephNFS.
func (s *state) ownedExports() record.OmapEntry[map[string]int] {
	return exportsRecord.At(ganesha.Pool, string(s.Ganesha()), "exports")
}

func observeExports(ctx context.Context, observed *state, cluster access.Cluster) (err error) {
	if observed.pool == nil {
		return nil
	}

	observed.owned, err = observed.ownedExports().Read(ctx, cluster.Objects)
	if err != nil {
		return err
	}
	observed.modules, err = mgr.RecentModules(ctx, cluster.Recent())
	if err != nil {
		return err
	}

	if !observed.hasExports() {
		return nil
	}
	mgrCanList := observed.index != nil && observed.modules.On(ganesha.Module)
	if !mgrCanList {
		return nil
	}

	// A failure to list blocks only the exports: the servers do not depend on the mgr.
	observed.existing, observed.listErr = observed.Ganesha().Exports(ctx, cluster.Ceph)
	observed.fsmap, err = fs.New(cluster.Ceph).Dump(ctx)
	return err
}

// observeMountedExports reads the volumes of the servers if an export has left the spec, because one of them may still mount it.
func (c *controller) observeMountedExports(ctx context.Context, observed *state, cluster access.Cluster) (err error) {
	desired, invalid := observed.desiredExports()
	if invalid == nil && len(observed.droppedExports(desired)) > 0 {
		observed.volumes, err = child.Consumers(c.reader, cluster).Find(ctx, observed.places()...)
	}
	return err
}

// desiredExports returns the exports of the spec, or a terminal error.
func (s *state) desiredExports() ([]ganesha.Export, error) {
	served := map[string]ganesha.Export{}
	for _, export := range s.existing {
		if s.owns(export) {
			served[export.Pseudo] = export
		}
	}
	return Exports(s.NFS, served)
}

// droppedExports returns the exports that came from the spec and are no longer desired.
func (s *state) droppedExports(desired []ganesha.Export) []ganesha.Export {
	return slices.DeleteFunc(slices.Clone(s.existing), func(e ganesha.Export) bool {
		stillDesired := slices.ContainsFunc(desired, func(d ganesha.Export) bool { return d.Pseudo == e.Pseudo })
		return stillDesired || !s.owns(e)
	})
}

// planExports makes Ceph's exports match spec.exports. Dropped exports are removed first, in a reconcile of their own.
// Then the IDs of new exports are recorded, and the exports are applied.
func (s *state) planExports(cluster access.Cluster) kit.Plan {
	modules := child.RequireModules(cluster.Object, s.modules, ganesha.Module)
	if !s.hasExports() {
		return kit.Plan{Do: modules.Do} // `ceph nfs export` and the CSI driver need the module too
	}

	desired, err := s.desiredExports()
	if err != nil {
		return child.Invalid(err)
	}
	if modules.Wait != nil {
		return modules
	}
	if s.listErr != nil {
		return kit.Plan{Wait: child.ModuleFailed(s.listErr)}
	}

	removal := s.planExportRemoval(desired)
	if len(removal.Do) > 0 {
		return removal
	}

	plan := removal // it has no action, but may wait because a removal is refused
	ids := s.assignIDs(desired)
	if !maps.Equal(ids, s.owned) {
		plan.Do = append(plan.Do, s.ownedExports().Save(ids))
	}

	var changes kit.Plan
	mgrChecksPath := pods.ServedVersion(cluster.Object, cluster.Pods.CephVersion).Major >= 20
	for i, export := range desired {
		export.ID = ids[export.Pseudo]
		changes = kit.Join(changes, s.planExport(i, export, mgrChecksPath))
	}
	if len(changes.Do) > 0 {
		changes.Do = []kit.Action{kit.Each(changes.Do)}
	}
	return kit.Join(plan, changes)
}

// planExportRemoval removes the dropped exports that no volume mounts.
func (s *state) planExportRemoval(desired []ganesha.Export) kit.Plan {
	var plan kit.Plan
	for _, export := range s.droppedExports(desired) {
		if wait := s.volumes.MountingExport(export.Pseudo).WaitToEdit("spec.exports", "remove "+export.Pseudo); wait != nil {
			plan.Await(wait)
			continue
		}

		// The mgr truncates a long index when it removes an export. That does not matter if the whole CephNFS is being deleted.
		if len(s.index) > ganesha.MaxIndexForRemoval && !s.removing() {
			message := fmt.Sprintf("spec.exports: cannot remove %s: the mgr would drop some of the other %d exports", export.Pseudo, len(s.existing)-1)
			plan.Await(child.Blocked(child.ReasonRefused, message, advice.Do("put the entry back and restrict its clients")))
			continue
		}
		plan.Do = append(plan.Do, kit.IfStillPlanned(export.Remove()))
	}
	return plan
}

// assignIDs returns the IDs, by pseudo path, of the owned exports that exist and of the desired ones.
// The result is the next value of exports.owned.
func (s *state) assignIDs(desired []ganesha.Export) map[string]int {
	ids := map[string]int{}
	inUse := sets.New[int]()
	for _, export := range s.existing {
		inUse.Insert(export.ID)
		if s.owns(export) {
			ids[export.Pseudo] = export.ID
		}
	}

	// The servers may not have dropped an export that was just removed, so every ID in the record stays reserved.
	reserved := sets.New(slices.Collect(maps.Values(s.owned))...)
	for _, export := range desired {
		if ids[export.Pseudo] != 0 {
			continue
		}
		id := freeID(s.owned[export.Pseudo], inUse, reserved)
		ids[export.Pseudo] = id
		inUse.Insert(id)
	}
	return ids
}

// freeID returns the ID for an export that does not exist. previous is the ID reserved for it, or 0.
func freeID(previous int, inUse, reserved sets.Set[int]) int {
	if previous != 0 && !inUse.Has(previous) {
		return previous
	}
	id := cmp.Or(previous, firstID)
	for inUse.Has(id) || reserved.Has(id) {
		id++
	}
	return id
}

// findExport returns the first existing export that matches.
func (x *exports) findExport(match func(ganesha.Export) bool) (ganesha.Export, bool) {
	i := slices.IndexFunc(x.existing, match)
	if i < 0 {
		return ganesha.Export{}, false
	}
	return x.existing[i], true
}

// planExport creates or updates the export with an index in spec.exports. mgrChecksPath is true if the mgr refuses a missing directory.
func (s *state) planExport(index int, desired ganesha.Export, mgrChecksPath bool) kit.Plan {
	field := ExportField(index)
	current, exists := s.findExport(func(e ganesha.Export) bool { return e.ID == desired.ID })
	other, overlaps := s.findExport(desired.Overlaps)
	if !exists && overlaps {
		return child.Conflict(field+".pseudoPath", "export %s exists and is not declared in the spec", other.Pseudo)
	}

	// This is refused here and not in Exports, so that it does not hold up the other exports.
	if desired.Access == noAccess && len(desired.Clients) == 0 {
		return child.Invalid(kit.Terminal(field+".clients", "is required without Kerberos, because every pod could otherwise use export %s as any user; "+
			"list the clients' networks, or allow everyone with clients: [{addresses: [%s]}]", desired.Pseudo, everyone))
	}

	filesystem := s.fsmap.Find(desired.FSAL.Filesystem)
	if filesystem == nil {
		return child.Invalid(child.NotFound(field+".filesystemName", "filesystem %q does not exist", desired.FSAL.Filesystem))
	}

	if exists {
		desiredWithUser := desired
		desiredWithUser.FSAL.User = current.FSAL.User // the mgr chooses it
		switch {
		case reflect.DeepEqual(current, desiredWithUser):
			return kit.Plan{}
		case current.Path != desired.Path || current.FSAL != desiredWithUser.FSAL:
			return child.Invalid(kit.Terminal(field+".path", "export %s serves %s of filesystem %s, which cannot change; remove the entry first",
				desired.Pseudo, current.Path, current.FSAL.Filesystem))
		case current.HasOwnUser():
			return child.Invalid(kit.Terminal(field, "export %s was created by an older Ceph, whose exports cannot change while they are served; "+
				"remove the entry, then add it again", desired.Pseudo))
		}
	}

	if !filesystem.MDSMap.Serving() {
		message := field + ".filesystemName: not all ranks of " + desired.FSAL.Filesystem + " are active"
		return kit.Plan{Wait: &kit.Wait{Reason: ReasonNoFilesystem, Message: message, For: 2 * time.Second}}
	}

	remedy := advice.Do("set spec.exports[%d].path to a directory that exists", index).
		Then("that of a PVC is in the attribute subvolumePath of its PersistentVolume")
	apply := child.Refusable{Change: desired.Apply(), Remedy: remedy}
	firstAttempt := s.owned[desired.Pseudo] == 0

	// ifDirectory has to mount the filesystem, which takes time. The first attempt skips that if the mgr checks the path itself.
	if firstAttempt && mgrChecksPath {
		return kit.Plan{Do: []kit.Action{apply}}
	}
	return kit.Plan{Do: []kit.Action{ifDirectory{Refusable: apply, filesystem: desired.FSAL.Filesystem, path: desired.Path}}}
}

// ifDirectory applies an export only if its directory exists. The mgr of Ceph 20.2.4 leaks two threads for each attempt
// to apply, so the operator must not wait for the directory by retrying that command.
type ifDirectory struct {
	child.Refusable
	filesystem, path string
}

// Do implements access.Action.
func (a ifDirectory) Do(ctx context.Context, c ceph.Commander) error {
	err := ceph.FilesystemsOf(c).Mount(ctx, a.filesystem, func(t ceph.Tree) error {
		_, err := t.ReadDir(a.path, 1)
		return err
	})
	if err != nil {
		return kit.Waiting(*child.Blocked(child.ReasonRefused, a.What+": "+err.Error(), a.Remedy))
	}
	return a.Refusable.Do(ctx, c)
}
