package filesystem

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"syscall"
	"time"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/access/child"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/fs"
	"github.com/castellan-storage/castellan/internal/ceph/pool"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/storage/consumers"
	"github.com/castellan-storage/castellan/internal/storage/pools"
)

// desiredPools returns the metadata pool followed by the data pools, or nil if the spec has none.
func desiredPools(filesystem *cephv1.CephFilesystem) []pools.Desired {
	if !filesystem.HasPools() {
		return nil
	}

	all := []pools.Desired{{
		Name:        filesystem.MetadataPoolName(),
		Field:       "spec.metadataPool",
		Application: fs.Application,
		Spec:        filesystem.Spec.MetadataPool.PoolSpec,

		DefaultMinPGs: 16, // set by `fs new`
	}}
	for i, name := range filesystem.DataPoolNames() {
		field := fmt.Sprintf("spec.dataPools[%d]", i)
		all = append(all, pools.Desired{Name: name, Field: field, Application: fs.Application, Spec: filesystem.Spec.DataPools[i].PoolSpec})
	}
	for i := range all {
		all[i].FixedApplication = true
	}
	return all
}

// poolName returns the name of the pool with an ID, or "".
func (s *state) poolName(id int) string {
	name, _ := s.pools.NameOf(id)
	return name
}

// attached reports whether p is the filesystem's metadata pool or one of its data pools in Ceph.
func (s *state) attached(p pool.Detail) bool {
	return s.fs != nil && (p.ID == s.fs.MDSMap.MetadataPool || slices.Contains(s.fs.MDSMap.DataPools, p.ID))
}

// otherUser returns another application or filesystem that a pool is tagged for, or "".
func otherUser(filesystem *cephv1.CephFilesystem, detail pool.Detail) string {
	for _, app := range slices.Sorted(maps.Keys(detail.Applications)) {
		if app != fs.Application {
			return "application " + app
		}

		// Ceph tags a CephFS pool with data=FILESYSTEM or metadata=FILESYSTEM. A pool with neither tag has no other user.
		if name := cmp.Or(detail.Applications[app]["data"], detail.Applications[app]["metadata"], filesystem.Name); name != filesystem.Name {
			return "filesystem " + name
		}
	}
	return ""
}

// validatePools checks what CephFS requires beyond a valid pool.
func (s *state) validatePools(filesystem *cephv1.CephFilesystem, desired []pools.Desired) error {
	definedBy := map[string]string{} // the spec field of each pool name so far
	for i, want := range desired {
		have, exists := s.pools.Pool(want.Name)
		objects, _ := s.pools.Stored(have.ID)
		mustBeReplicated := i < 2 && s.fs == nil // the metadata pool and the first data pool of a new filesystem
		taggedForCephFS := len(have.Applications[fs.Application]) > 0
		mayBeReattached := s.fs != nil && taggedForCephFS // a detached data pool keeps its tag

		if definedBy[want.Name] != "" {
			return kit.Terminal(want.Field+".name", "pool %s is already defined by %s", want.Name, definedBy[want.Name])
		}
		definedBy[want.Name] = want.Field

		switch {
		case exists && s.attached(have):
			continue // the remaining cases apply only to a pool that has yet to be attached
		case mustBeReplicated && want.Spec.IsErasureCoded():
			return kit.Terminal(want.Field+".erasureCoded",
				"the metadata pool and the first data pool must be replicated; add an erasure coded pool as a further data pool")
		case otherUser(filesystem, have) != "":
			return kit.Terminal(want.Field+".name", "pool %s belongs to %s", want.Name, otherUser(filesystem, have))
		case exists && objects > 0 && !mayBeReattached:
			return &kit.TerminalError{
				Field:   want.Field + ".name",
				Message: "pool " + want.Name + " already holds data",
				Remedy:  advice.Do("choose another name, or recover its filesystem").Guide("operations/lost-storage.md#get-it-back"),
			}
		}
	}
	return nil
}

// validateEdit refuses edits that would replace the metadata pool or the default (first) data pool, or apply one pool's
// settings to another. desired is the result of desiredPools.
func (s *state) validateEdit(filesystem *cephv1.CephFilesystem, desired []pools.Desired) error {
	if name := s.poolName(s.fs.MDSMap.MetadataPool); name != desired[0].Name {
		return kit.Terminal("spec.metadataPool.name", "the metadata pool is %s and cannot become %s; check the name and spec.preservePoolNames",
			name, desired[0].Name)
	}

	hashes := map[string]string{}
	for _, want := range desired[1:] {
		hashes[want.Name] = settingsHash(want)
	}
	if name := s.poolName(s.fs.MDSMap.DataPools[0]); hashes[name] == "" {
		return kit.Terminal("spec.dataPools", "the default data pool %s cannot be removed or renamed; check the names and spec.preservePoolNames", name)
	}

	// An entry without a name is named after its position (data0, data1, ...), so moving it would apply its settings to
	// another pool. An entry has moved if its settings are those recorded for an attached pool that no longer has them in the
	// spec.
	for i, want := range desired[1:] {
		hasName := filesystem.Spec.DataPools[i].Name != ""
		settingsUnchanged := s.record.DataPools[s.pools.Pools[want.Name].ID] == hashes[want.Name]
		if hasName || settingsUnchanged {
			continue
		}

		for _, id := range s.fs.MDSMap.DataPools {
			attachedName := s.poolName(id)
			hadTheseSettings := s.record.DataPools[id] == hashes[want.Name]
			keepsTheseSettings := hashes[attachedName] == hashes[want.Name]
			if hadTheseSettings && !keepsTheseSettings {
				return kit.Terminal(want.Field+".name",
					"this entry described pool %s, but its position now makes it %s; name the pools before reordering or removing them",
					attachedName, want.Name)
			}
		}
	}
	return nil
}

// settingsHash returns a short hash of a pool's settings, without its name.
func settingsHash(d pools.Desired) string {
	raw, _ := json.Marshal(d.Spec) // it was decoded from JSON
	return fmt.Sprintf("%.8x", sha256.Sum256(raw))
}

// planCreation creates the pools and then the filesystem. Daemons come later: until their
// filesystem exists, Ceph would give them to any other.
func (s *state) planCreation(filesystem *cephv1.CephFilesystem) kit.Plan {
	desired := desiredPools(filesystem)
	invalid := cmp.Or(s.validatePools(filesystem, desired), validateServer(filesystem))
	if desired == nil {
		invalid = kit.Terminal("spec.dataPools", "is empty, which requires that filesystem %s exists in Ceph", filesystem.Name)
	}

	switch {
	case invalid != nil && s.lossWait != nil:
		// Accepting the loss would not help yet, as when the old pools still hold the files.
		wait := *s.lossWait
		wait.Problem = wait.Because(&cephv1.Problem{Message: invalid.Error(), Remedy: recoverRemedy})
		return kit.Plan{Wait: &wait}
	case invalid != nil:
		return child.Invalid(invalid)
	case s.lossWait != nil:
		return kit.Plan{Wait: s.lossWait}
	}

	plan := s.pools.Plan(desired...)
	if plan.Err != nil || plan.Wait != nil {
		return plan
	}
	if len(plan.Do) == 0 {
		plan.Do = append(plan.Do, child.Refusable{
			Change: fs.Create(filesystem.Name, desired[0].Name, desired[1].Name),
			Errno:  syscall.EINVAL,
			Remedy: advice.Do("check spec.metadataPool and spec.dataPools[0]"),
		})
	}
	plan.Wait = waiting(ReasonCreating, "creating filesystem %s and its pools", filesystem.Name)
	return plan
}

// planPools updates the pools of an existing filesystem, attaches the data pools that were added to the spec, and detaches
// those that were removed from it. Pools that were attached by hand are left alone. Nothing is detached unless daemonsSettled,
// which means that the daemons need no attention.
func (s *state) planPools(filesystem *cephv1.CephFilesystem, daemonsSettled bool) kit.Plan {
	desired := desiredPools(filesystem)
	if desired == nil {
		return kit.Plan{Do: s.saveRunning(filesystem, nil)}
	}
	if s.lossWait != nil {
		return kit.Plan{Do: s.saveRunning(filesystem, s.record.DataPools), Wait: s.lossWait}
	}

	plan := s.pools.Plan(desired...)
	if err := cmp.Or(s.validatePools(filesystem, desired), s.validateEdit(filesystem, desired), plan.Err); err != nil {
		plan = child.Invalid(err)
	}

	// Pools are attached and detached only once all of them exist and match the spec.
	if plan.Pending() {
		plan.Do = append(s.saveRunning(filesystem, s.record.DataPools), plan.Do...)
		return plan
	}

	// managed becomes the record's DataPools.
	managed := map[int]string{}
	for _, want := range desired[1:] {
		have := s.pools.Pools[want.Name]
		managed[have.ID] = settingsHash(want)
		if s.attached(have) {
			continue
		}

		// A pool that was detached earlier still has its tag, which would make attaching it fail.
		if have.Applications[fs.Application]["data"] != "" {
			plan.Do = append(plan.Do, kit.Confirmed{Check: sameMap(s.fsmap.Epoch), Then: fs.UntagDataPool(want.Name)})
		}
		remedy := advice.Do("check the entry of pool %s in spec.dataPools", want.Name)
		plan.Do = append(plan.Do, child.Refusable{Change: fs.AddDataPool(filesystem.Name, want.Name), Errno: syscall.EINVAL, Remedy: remedy})
	}

	for _, id := range s.fs.MDSMap.DataPools {
		removedFromSpec := s.record.DataPools[id] != "" && managed[id] == ""
		if !removedFromSpec {
			continue
		}

		managed[id] = s.record.DataPools[id] // it stays in the record until it is detached
		if daemonsSettled {
			name := s.poolName(id)
			detach := kit.WithEvent{
				Then:  fs.RemoveDataPool(filesystem.Name, name),
				Event: kit.Event{Reason: ReasonDetached, Message: "pool " + name + " is no longer part of the filesystem; it was not deleted"},
			}

			// The pool is released first, because no later reconcile looks at a detached pool.
			for _, action := range append(s.pools.ReleasePool(name), detach) {
				plan.Do = append(plan.Do, kit.Confirmed{Check: dataPoolUnused(name), Then: action})
			}
		}
	}

	plan.Do = append(s.saveRunning(filesystem, managed), plan.Do...)
	return plan
}

// saveRunning writes the record of a filesystem that is in service: it has dataPools, and none of the fields that a deletion
// sets.
func (s *state) saveRunning(f *cephv1.CephFilesystem, dataPools map[int]string) []kit.Action {
	return filesystemRecord.Of(f.Name).Update(s.records, filesystemChanges{ID: s.fs.ID, DataPools: dataPools, DefaultGroup: s.record.DefaultGroup})
}

// dataPoolUnused is the check that no file uses a data pool or will be created in it.
type dataPoolUnused string

func (p dataPoolUnused) String() string { return "no file uses pool " + string(p) }

// confirmDetach is the check dataPoolUnused. It returns a wait if the pool has consumers or objects, or if a layout names it.
func (c *controller) confirmDetach(ctx context.Context, filesystem *cephv1.CephFilesystem, cluster access.Cluster, name string) (*kit.Wait, error) {
	users, err := child.Consumers(c.reader, cluster).Find(ctx, consumers.Pool(name))
	if err != nil {
		return nil, err
	}
	if wait := users.WaitToEdit("spec.dataPools", "remove pool "+name); wait != nil {
		wait.Reason = ReasonPoolInUse
		return wait, nil
	}

	why := "it holds file data"
	remedy := advice.Do("put the pool back in the list, or move or delete the files")
	empty, err := poolIsEmpty(ctx, cluster, name)
	if err != nil {
		return nil, err
	}
	if empty {
		// Empty files and directories have no objects, but their layouts still point to the pool.
		path, err := fs.FindLayout(ctx, ceph.FilesystemsOf(cluster.Ceph), filesystem.Name, name)
		switch {
		case errors.Is(err, fs.ErrTooLarge):
			why = "there are too many files to check their layouts"
			remedy = advice.Do("if no layout names the pool, detach it").Plugin(filesystem.Namespace, "ceph fs rm_data_pool %s %s", filesystem.Name, name)
		case err != nil:
			return nil, err
		case path == "":
			return nil, nil // nothing uses the pool
		default:
			why = "the layout of " + path + " uses it"
		}
	}

	inUse := child.Blocked(ReasonPoolInUse, fmt.Sprintf("spec.dataPools: cannot remove pool %s: %s", name, why), remedy)
	inUse.For = time.Minute // the search puts load on the MDS
	return inUse, nil
}

func poolIsEmpty(ctx context.Context, cluster access.Cluster, name string) (bool, error) {
	objects, err := cluster.Objects.ListObjects(ctx, name, 1, func(string) bool { return false })
	if err != nil {
		return false, err
	}
	return len(objects) == 0, nil
}
