package filesystem

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"

	"k8s.io/apimachinery/pkg/util/sets"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/access/child"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/auth"
	"github.com/castellan-storage/castellan/internal/ceph/fs"
	"github.com/castellan-storage/castellan/internal/ceph/pool"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/storage/consumers"
)

// This file deletes a CephFilesystem. The steps are: find what blocks the deletion, stop the filesystem, remove it from Ceph,
// and delete its daemons, its pools and its records. A preserved filesystem keeps its data and its pools.

const (
	setPreserve = "set spec.preserveFilesystemOnDelete to keep the data in Ceph"

	// peerLosesData follows the step that ends the mirroring. Until then, a deletion here is repeated at the peer.
	peerLosesData = ", or the other site loses their data too"
)

// fileObject matches the names of the RADOS objects of files: "<inode>.<block>".
var fileObject = regexp.MustCompile(`^[0-9a-f]+\.[0-9a-f]{8,}$`)

// observeDeletion sets observed.blocker and, once the filesystem is gone from Ceph, observed.disposablePools.
func (c *controller) observeDeletion(ctx context.Context, filesystem *cephv1.CephFilesystem, cluster access.Cluster, observed *state) {
	if cluster.External() {
		observed.blocker = c.externalBlocker(ctx, filesystem, cluster, observed)
		return
	}
	if observed.fs != nil {
		observed.blocker = c.deletionBlocker(ctx, filesystem, cluster)
		return
	}
	if filesystem.PreservedOnDelete() {
		return
	}

	// The record adds the pools that were found empty with the filesystem, in case the spec has dropped them since.
	poolNames := sets.KeySet(observed.record.Emptied).Insert(filesystem.MetadataPoolName()).Insert(filesystem.DataPoolNames()...)
	users, err := child.Consumers(c.reader, cluster).Find(ctx, consumers.Pools(sets.List(poolNames)...)...)
	if err != nil {
		observed.blocker = checkFailed("whether the pools are in use", err)
		return
	}

	for _, name := range sets.List(poolNames) {
		// A pool that something else uses is kept. It does not block the deletion, because the filesystem is gone already.
		have, exists := observed.pools.Pool(name)
		hasConsumers := exists && users.Use(consumers.Pool(name))
		if otherUser(filesystem, have) != "" || hasConsumers {
			continue
		}

		// A pool that was not found empty with its filesystem is left from a failed creation, or belongs to a
		// filesystem that awaits recovery. It is deleted only if it has no objects.
		disposable := !exists || observed.wasFoundEmpty(filesystem, have)
		if !disposable {
			disposable, err = poolIsEmpty(ctx, cluster, name)
			if err != nil {
				observed.blocker = checkFailed("pool "+name, err)
				observed.blocker.Remedy = advice.Do(setPreserve)
				return
			}
		}
		if disposable {
			observed.disposablePools = append(observed.disposablePools, name)
		}
	}
}

// wasFoundEmpty reports whether p belonged to the filesystem when the deletion of f found the filesystem empty.
func (s *state) wasFoundEmpty(f *cephv1.CephFilesystem, p pool.Detail) bool {
	// The name alone proves nothing: the pool may have been created again, or the record left by an earlier CephFilesystem.
	id, ok := s.record.Emptied[p.Name]
	return ok && id == p.ID && s.record.EmptiedFor == f.UID
}

// deletionBlocker queries live state and returns what blocks the deletion of an existing filesystem,
// or nil. A failed query blocks.
func (c *controller) deletionBlocker(ctx context.Context, filesystem *cephv1.CephFilesystem, cluster access.Cluster) *kit.Wait {
	// The consumers of the filesystem block even if it is preserved, because its daemons stop. Those of its pools matter only
	// if the pools are deleted.
	places := []consumers.Place{consumers.Filesystem(filesystem.Name)}
	if !filesystem.PreservedOnDelete() {
		places = append(places, consumers.Pools(append(filesystem.DataPoolNames(), filesystem.MetadataPoolName())...)...)
	}
	users, findErr := child.Consumers(c.reader, cluster).Find(ctx, places...)
	found := users.Blockers()

	current, err := fs.New(cluster.Ceph).Get(ctx, filesystem.Name)
	if !filesystem.PreservedOnDelete() && err == nil {
		var data kit.Blockers
		err = findData(ctx, filesystem, cluster, current.MDSMap, users, &data)
		for _, blocker := range data {
			blocker.Keep = setPreserve + ", or copy it out"
			blocker.Remedy = advice.Do("delete them only if you do not preserve the filesystem")
			found = append(found, blocker)
		}

		if peers := current.PeerNames(); len(peers) > 0 {
			const removePeer = "remove the peer from spec.mirroring and wait until it is no longer listed here"
			peer := kit.Blocker{Kind: "mirroring peer", Names: peers, Remedy: advice.Do(removePeer), Empty: true}
			found = append(kit.Blockers{peer}, found.KeptBy(removePeer+peerLosesData)...)
		}
	}
	if err == nil {
		err = findClients(ctx, filesystem, cluster, current.MDSMap, &found)
	}

	return withCheckFailure(found.Wait(kit.DeleteThem), errors.Join(findErr, err))
}

// withCheckFailure adds err, the failure of a query for a deletion's blockers, to the wait for those that were found.
// Either may be nil.
func withCheckFailure(found *kit.Wait, err error) *kit.Wait {
	report := kit.Plan{Wait: found}
	if err != nil {
		failed := checkFailed("whether the filesystem is in use", err)
		failed.BlocksDeletion = true // makes kit keep the daemons running meanwhile
		report.Await(failed)
	}
	return report.Wait
}

// findClients adds to found the clients that have the filesystem mounted, which would hang without the daemons.
func findClients(ctx context.Context, filesystem *cephv1.CephFilesystem, cluster access.Cluster, mdsMap fs.MDSMap, found *kit.Blockers) error {
	stopped := mdsMap.Offline() && len(mdsMap.Up) == 0
	switch {
	case mdsMap.NeverServed() || stopped:
		return nil
	case !mdsMap.Serving():
		return kit.Waiting(kit.Wait{Message: "not all ranks are active", Remedy: advice.Do("repair the daemons").
			Then("or, to remove them anyway").Plugin(filesystem.Namespace, "ceph fs fail %s", filesystem.Name)})
	}

	clients, err := fs.Clients(ctx, ceph.FilesystemsOf(cluster.Ceph), filesystem.Name)
	var names []string
	for _, c := range clients {
		names = append(names, c.Name)
	}
	found.Add(kit.Blocker{Kind: "mounted", Names: names, Remedy: advice.Do("stop the clients"), Empty: true})
	return err
}

// subvolumeBlocker returns subvolumes as a blocker of a deletion. The subvolumes of PVCs have UUIDs for names, which tell the
// user nothing, so they are only counted if the message names PVCs as well.
func subvolumeBlocker(subvolumes []string, users consumers.List) kit.Blocker {
	if len(subvolumes) > 0 && users.HasPVC() {
		return kit.Blocker{Names: []string{fmt.Sprintf("%d subvolume(s)", len(subvolumes))}}
	}
	return kit.Blocker{Kind: "subvolume", Names: subvolumes}
}

// findData adds the filesystem's subvolumes, snapshots and files to found or, if it has none, other objects in its data pools.
func findData(
	ctx context.Context, filesystem *cephv1.CephFilesystem, cluster access.Cluster, mdsMap fs.MDSMap, users consumers.List, found *kit.Blockers,
) error {
	// A filesystem that has never served has no files, so every object in its data pools was stored by something else.
	if mdsMap.NeverServed() {
		return findObjects(ctx, filesystem, cluster, found, func(string) bool { return false })
	}

	// The files can be listed only through active ranks, and a filesystem that cannot be inspected must not count as empty.
	if !mdsMap.Serving() {
		return kit.Waiting(kit.Wait{Message: "not all ranks are active", Remedy: advice.Do("repair the daemons, or " + setPreserve)})
	}

	contents, err := fs.Inspect(ctx, ceph.FilesystemsOf(cluster.Ceph), filesystem.Name)
	found.Add(subvolumeBlocker(contents.Subvolumes, users))
	found.Add(kit.Blocker{Kind: "snapshot", Names: contents.Snapshots})
	found.Add(kit.Blocker{Kind: "file", Names: contents.Files})
	if err != nil {
		return err
	}
	if len(contents.Subvolumes)+len(contents.Snapshots)+len(contents.Files) > 0 {
		return nil // the search below would list the objects of every file
	}

	// The objects of deleted files may not be purged yet.
	return findObjects(ctx, filesystem, cluster, found, fileObject.MatchString)
}

// findObjects adds to found each data pool that holds a RADOS object whose name skip does not match. Such an object was stored
// in the pool directly, for example by RBD.
func findObjects(ctx context.Context, filesystem *cephv1.CephFilesystem, cluster access.Cluster, found *kit.Blockers, skip func(string) bool) error {
	for _, name := range filesystem.DataPoolNames() {
		objects, err := cluster.Objects.ListObjects(ctx, name, 1, skip)
		if ceph.IgnoreNotFound(err) != nil {
			return err
		}
		if len(objects) > 0 {
			*found = append(*found, kit.Blocker{Kind: fmt.Sprintf("RADOS objects in pool %s, such as %s", name, objects[0].Name)})
		}
	}
	return nil
}

// Teardown implements child.Controller. Once nothing blocks the deletion, it stops the filesystem and removes it from Ceph,
// and then deletes the daemons and the pools. A preserved filesystem is only stopped, and loses only its daemons. That of an
// external cluster is not even stopped, because the provider may have daemons for it.
func (*controller) Teardown(filesystem *cephv1.CephFilesystem, cluster access.Cluster, observed state) kit.Plan {
	switch {
	// Nothing was created for an invalid name.
	case !validName(filesystem.Name):
		return kit.Plan{}
	case observed.blocker != nil:
		return kit.Plan{Wait: observed.blocker}
	}

	// The filesystem is stopped before its daemons are deleted, because the last check for data and clients needs them.
	if observed.fs != nil && !cluster.External() {
		preservedAndOffline := filesystem.PreservedOnDelete() && observed.fs.MDSMap.Offline()
		if !preservedAndOffline {
			return observed.planStop(filesystem)
		}
	}

	observed.IDs = nil // no daemon is desired any more
	plan := observed.planLeftovers()
	for _, id := range slices.Sorted(maps.Keys(observed.Deployments)) {
		plan.Do = append(plan.Do, observed.dropAdoptedCacheLimit(filesystem, id)...)
		plan.Do = append(plan.Do, kit.Delete{Object: observed.Deployments[id]})
	}
	plan.Delete = append(plan.Delete, mdsBudget(cluster.Pods, filesystem), tokenSecret(filesystem))

	// The pools that stay are no longer managed. Those of a preserved filesystem all stay with it.
	for _, desired := range desiredPools(filesystem) {
		isOwn := otherUser(filesystem, observed.pools.Pools[desired.Name]) == ""
		if isOwn && !slices.Contains(observed.disposablePools, desired.Name) {
			plan.Do = append(plan.Do, observed.pools.ReleasePool(desired.Name)...)
		}
	}
	if observed.fs == nil && !cluster.External() {
		plan.Do = append(plan.Do, observed.deletePools(filesystem)...)
	}
	return plan
}

// planWhileBlocked keeps the daemons running while the deletion is blocked.
func (s *state) planWhileBlocked(filesystem *cephv1.CephFilesystem, cluster access.Cluster) kit.Plan {
	// An interrupted removal has left the filesystem offline. Consumers need it online, and so does the check for data.
	if s.mustRejoin(cluster) {
		if !filesystem.PreservedOnDelete() || s.blocker.Reason == kit.ReasonHasDependents {
			return rejoin(filesystem)
		}
	}

	plan := s.planDaemons(filesystem, cluster)
	if plan.Wait != nil {
		plan.Wait = new(*plan.Wait)
		plan.Wait.For = max(plan.Wait.For, pollWaiting) // poll no faster, because every check for blockers mounts the filesystem
	}

	// A filesystem that is online can get new files, so the record must no longer say that it is stopped or was found empty.
	if !s.fs.MDSMap.Offline() {
		plan.Do = append(s.saveRunning(filesystem, s.record.DataPools), plan.Do...)
	}
	return plan
}

// planStop takes the filesystem offline and, unless it is preserved, removes it.
func (s *state) planStop(filesystem *cephv1.CephFilesystem) kit.Plan {
	next := filesystemChanges{ID: s.fs.ID, DataPools: s.record.DataPools, Stopped: true}
	stop := kit.Sequence{What: "stopping filesystem " + filesystem.Name, Steps: []kit.Action{fs.Fail(filesystem.Name)}}

	if !filesystem.PreservedOnDelete() {
		// Once the filesystem is removed, nothing can tell whether its pools held files, so the record keeps that result. A pool
		// of the spec that is not attached was not covered by the check.
		next.Emptied = map[string]int{}
		next.EmptiedFor = filesystem.UID
		for _, d := range desiredPools(filesystem) {
			if have, exists := s.pools.Pool(d.Name); exists && s.attached(have) {
				next.Emptied[d.Name] = have.ID
			}
		}

		stop.What = "stopping and removing filesystem " + filesystem.Name
		stop.Steps = append(stop.Steps, fs.Remove(filesystem.Name))
	}

	// The record is saved first, so that after a crash the next reconcile knows who stopped the filesystem. The blockers are
	// checked once more from live state just before the stop, which is the last moment at which the ranks can answer.
	return kit.Plan{Do: append(filesystemRecord.Of(filesystem.Name).Update(s.records, next), kit.IfStillPlanned(stop))}
}

// deletePools deletes the disposable pools. Once none is left, it removes the mirroring user and the records.
func (s *state) deletePools(filesystem *cephv1.CephFilesystem) (do []kit.Action) {
	for _, name := range s.disposablePools {
		for _, action := range s.pools.Delete(name) {
			// Only the deletion of the pool itself destroys data. Once it is gone, the actions remove its rules, profile and
			// record.
			if have, exists := s.pools.Pool(name); exists {
				action = kit.Confirmed{Check: poolDisposable{Name: name, ID: have.ID, Emptied: s.wasFoundEmpty(filesystem, have)}, Then: action}
			}
			do = append(do, action)
		}
	}
	if len(do) > 0 {
		return do
	}

	// The records go last, because they are the only evidence that the remaining pools may be deleted.
	if mirrorRecord.Of(filesystem.Name).In(s.records) {
		do = append(do, auth.Remove(tokenUser(filesystem).Entity))
	}
	return append(do, filesystemRecord.Of(filesystem.Name).RemoveAll(s.records)...)
}

// poolDisposable is the check that a pool is still the same one, has no consumers and, unless its
// filesystem was found empty, no objects. Ceph itself refuses to delete a pool of an existing filesystem.
type poolDisposable struct {
	Name string
	ID   int
	// Emptied means that the filesystem was found empty before its removal, so the pool's remaining objects may be deleted.
	Emptied bool
}

func (p poolDisposable) String() string { return "pool " + p.Name + " holds no data" }

func (p poolDisposable) confirm(ctx context.Context, resolver consumers.Resolver, cluster access.Cluster) (*kit.Wait, error) {
	users, err := resolver.Find(ctx, consumers.Pool(p.Name))
	if err != nil || len(users) > 0 {
		return users.Wait(), err
	}

	// Ceph deletes a pool by name, so the name must still belong to the pool that was observed.
	live, err := pool.New(cluster.Ceph).Dump(ctx)
	if err != nil {
		return nil, err
	}
	changed := waiting(ReasonCheckFailed, "pool %s has just changed", p.Name)
	if live.Pools[p.Name].ID != p.ID {
		return changed, nil
	}

	// The pools of an empty filesystem still hold its metadata, and the objects of deleted files that were not purged.
	if p.Emptied {
		return nil, nil
	}

	empty, err := poolIsEmpty(ctx, cluster, p.Name)
	if err != nil {
		return nil, err
	}
	if !empty {
		return changed, nil
	}
	return nil, nil
}
