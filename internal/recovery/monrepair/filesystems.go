package monrepair

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/fs"
	"github.com/castellan-storage/castellan/internal/ceph/pool"
	"github.com/castellan-storage/castellan/internal/csi/handle"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/storage/volumes"
)

// filesystem is the saved description of a filesystem that a rebuild recovers.
type filesystem struct {
	ID int64 `json:"id"`
	wire.Ranks
	// DataPools holds names by ID.
	DataPools map[int]string `json:"dataPools"`
}

// unsafeRecovery is an error that says why a filesystem cannot be recovered safely. The rebuild notes it, and goes on without that
// filesystem.
type unsafeRecovery string

// Error implements error.
func (u unsafeRecovery) Error() string { return string(u) }

// recoverFilesystems follows "Recovering the file system after catastrophic Monitor store loss" in
// Ceph's documentation. The pools still name their filesystem, because tags are in the OSD map.
func (r *Repair) recoverFilesystems(ctx context.Context) error {
	var resources cephv1.CephFilesystemList
	pools, err := pool.New(r.ceph).List(ctx)
	if err != nil {
		return err
	}

	fsIDs, err := r.filesystemIDs(ctx)
	if err != nil {
		return err
	}

	if err := r.Client.List(ctx, &resources, client.InNamespace(r.Namespace)); err != nil {
		return err
	}

	// The pools are put in their order of creation, from which the IDs of filesystems and their default data pools are derived.
	slices.SortFunc(pools, func(a, b pool.Detail) int { return a.ID - b.ID })

	// Only a filesystem that has a CephFilesystem or is in the backup is recovered. The ID in the volumes' handles takes
	// precedence over the backup's, because the volumes cannot be mounted with another.
	recoverable := map[string]bool{}
	for _, resource := range resources.Items {
		recoverable[resource.Name] = true
	}
	if r.Backup != nil {
		for _, saved := range r.Backup.FSMap.Filesystems {
			// The backup may have an earlier filesystem of the same name. Pool IDs are never reused, so the metadata pool tells
			// them apart.
			if slices.ContainsFunc(pools, func(p pool.Detail) bool { return p.ID == saved.MDSMap.MetadataPool }) {
				name := saved.MDSMap.FSName
				fsIDs[name] = cmp.Or(fsIDs[name], int64(saved.ID))
				recoverable[name] = true
			}
		}
	}

	for _, metadata := range pools {
		name := metadata.Applications[fs.Application]["metadata"]
		if name == "" {
			continue
		}

		// Neither a volume nor the backup has the ID. It is guessed, since Ceph numbers filesystems in their order of creation.
		if fsIDs[name] == 0 {
			fsIDs[name] = lowestFreeID(slices.Collect(maps.Values(fsIDs)))
		}

		if recoverable[name] {
			data := slices.DeleteFunc(slices.Clone(pools), func(p pool.Detail) bool { return p.Applications[fs.Application]["data"] != name })
			err = r.recoverFilesystem(ctx, name, fsIDs[name], metadata.Name, data)
		} else {
			err = unsafeRecovery("it has no CephFilesystem")
		}

		// A filesystem that cannot be recovered safely does not keep the others, or the rest of the cluster, from starting.
		if why, ok := errors.AsType[unsafeRecovery](err); ok {
			r.Notes.Add("Filesystem %s (fscid %d) was NOT recovered, because %s. "+
				"Its pools are untouched; see Ceph's guide to CephFS after a mon store loss.", name, fsIDs[name], why)
		} else if err != nil {
			return fmt.Errorf("recovering filesystem %s: %w", name, err)
		}
	}
	return nil
}

func lowestFreeID(taken []int64) int64 {
	id := int64(1)
	for slices.Contains(taken, id) {
		id++
	}
	return id
}

// filesystemIDs returns the ID of each filesystem, by name, as the handle of its newest PersistentVolume has it.
func (r *Repair) filesystemIDs(ctx context.Context) (map[string]int64, error) {
	ids := map[string]int64{}
	newest := map[string]time.Time{}
	own, err := r.ClusterIDs(ctx, r.Namespace)
	if err != nil {
		return nil, err
	}

	err = volumes.Each(ctx, r.Client, func(pv *corev1.PersistentVolume) {
		volume, _ := volumes.Of(pv)
		name := volume.Attributes["fsName"]
		if name == "" || !own.Has(volume.ClusterID) {
			return
		}

		if pv.CreationTimestamp.Time.Before(newest[name]) {
			return // it may belong to an earlier filesystem of that name
		}
		if parsed, err := handle.Parse(pv.Spec.CSI.VolumeHandle); err == nil {
			ids[name] = parsed.Pool // for CephFS, this part of a handle is the filesystem's ID
			newest[name] = pv.CreationTimestamp.Time
		}
	})
	return ids, err
}

// rados runs a rados command that reads an object. found is false if the object does not exist. It retries after any other error,
// because the pool's PGs may still be peering.
func (r *Repair) rados(ctx context.Context, pool string, args ...string) (out []byte, found bool, _ error) {
	err := r.Await(ctx, func(ctx context.Context) (_ string, err error) {
		out, err = r.ToolOutput(ctx, r.Namespace, append([]string{"rados", "--rados-osd-op-timeout=15", "--pool", pool}, args...)...)
		found = err == nil
		if found || r.ToolNotFound(err) {
			return "", nil
		}
		return fmt.Sprintf("pool %s: %v", pool, err), nil
	})
	return out, found, err
}

// checkFilesystem returns an unsafeRecovery unless the root directory confirms that data[0], the oldest data pool, is the default
// data pool. The filesystem is created again with that pool as its default.
func (r *Repair) checkFilesystem(ctx context.Context, metadata string, data []pool.Detail) error {
	const poolOffset = 18 // in the root directory's file_layout_t
	layout, _, err := r.rados(ctx, metadata, "getxattr", "1.00000000", "layout")
	if err != nil {
		return err
	}

	hasLayout := len(layout) >= poolOffset+8
	usesOldestPool := hasLayout && len(data) > 0 && binary.LittleEndian.Uint64(layout[poolOffset:]) == uint64(data[0].ID)
	if !usesOldestPool {
		return unsafeRecovery("its root directory is missing or does not use its oldest data pool, so the default data pool is uncertain")
	}
	return nil
}

// recoverFilesystem creates a filesystem again from its pools, without letting an MDS join. data has its data pools, the oldest
// first.
func (r *Repair) recoverFilesystem(ctx context.Context, name string, id int64, metadata string, data []pool.Detail) error {
	// The data pools are found by their tags, and attaching a pool requires removing its tag. So the pools are saved before any
	// change, or an interrupted run could lose one.
	recovered, begun := r.Filesystems[name]
	if !begun {
		recovered = filesystem{ID: id, DataPools: map[int]string{}}
		for _, p := range data {
			recovered.DataPools[p.ID] = p.Name
		}

		if err := r.checkFilesystem(ctx, metadata, data); err != nil {
			return err
		}
		ranks, err := r.readRanks(ctx, metadata)
		if err != nil {
			return err
		}
		recovered.Ranks = ranks

		if r.Filesystems == nil {
			r.Filesystems = map[string]filesystem{}
		}
		r.Filesystems[name] = recovered
		if err := r.checkpoint(ctx); err != nil {
			return err
		}
	}

	// An interrupted run may have created the filesystem and attached some of its pools.
	current, err := fs.New(r.ceph).Dump(ctx)
	if err != nil {
		return err
	}
	var changes []ceph.Change
	attached := []int{data[0].ID}
	if existing := current.Find(name); existing != nil {
		attached = existing.MDSMap.DataPools
	} else {
		changes = append(changes, fs.Recover(name, metadata, data[0].Name, recovered.ID))
	}

	for poolID, poolName := range recovered.DataPools {
		if !slices.Contains(attached, poolID) {
			changes = append(changes, fs.UntagDataPool(poolName), fs.AddDataPool(name, poolName))
		}
	}

	for _, change := range changes {
		r.Progress("  %s", change)
		if err := change.Do(ctx, r.ceph); err != nil {
			return err
		}
	}
	return nil
}
