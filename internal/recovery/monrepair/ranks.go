package monrepair

import (
	"context"
	"encoding/binary"
	"fmt"
	"maps"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph/fs"
	"github.com/castellan-storage/castellan/internal/kube/cli"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/wire"
)

// Ceph's procedure for a lost mon store recovers a filesystem with only MDS rank 0. This file finds the other ranks that the
// filesystem had, and puts them back before any MDS starts.

// readRanks counts a filesystem's active and stopped ranks in its metadata pool, which unlike a backup cannot be outdated. Each
// rank that has ever been active has an object mdsN_inotable there. Rank 0 is always active.
func (r *Repair) readRanks(ctx context.Context, metadata string) (wire.Ranks, error) {
	ranks := wire.Ranks{Active: 1}
	for rank := 1; ; rank++ {
		_, found, err := r.rados(ctx, metadata, "stat", fmt.Sprintf("mds%d_inotable", rank))
		if err != nil {
			return ranks, err
		}
		if !found {
			return ranks, nil
		}

		empty, err := r.journalEmpty(ctx, metadata, rank)
		if err != nil {
			return ranks, err
		}

		// Ceph stops the highest rank first, so the active ranks come before the stopped ones. Anything else is left to an expert.
		switch {
		case empty:
			ranks.Stopped++
		case ranks.Stopped > 0:
			return ranks, unsafeRecovery(fmt.Sprintf("MDS rank %d has a journal although a lower rank has stopped", rank))
		default:
			ranks.Active++
		}
	}
}

// journalEmpty reports whether a rank has stopped. Its journal then has at most one tiny event, whereas that of an
// active rank always begins with the map of its subtrees.
func (r *Repair) journalEmpty(ctx context.Context, metadata string, rank int) (bool, error) {
	const tiny = 128 // bytes

	// The journal of a rank is the file with the inode 0x200+rank. Object 0 has its header, and the others have its events.
	object := func(n uint64) string { return fmt.Sprintf("%x.%08x", 0x200+rank, n) }
	var header struct {
		// The header begins with its encoding's versions and length, and a magic string. Trimmed, Expired and To are byte offsets
		// in the journal, and the live events lie between Expired and To. The file layout follows.
		_                       [6 + 4 + len("ceph fs volume v011")]byte
		Trimmed, Expired, _, To uint64
		_, Stripes, ObjectSize  uint32
	}

	data, _, err := r.rados(ctx, metadata, "get", object(0), "-")
	if err != nil {
		return false, err
	}

	_, err = binary.Decode(data, binary.LittleEndian, &header)
	size := uint64(header.ObjectSize)
	knownLayout := header.Stripes == 1 && size > 0
	offsetsInOrder := header.Trimmed <= header.Expired && header.Expired <= header.To
	if err != nil || !knownLayout || !offsetsInOrder {
		return false, unsafeRecovery(fmt.Sprintf("the journal of MDS rank %d is missing or has an unknown format", rank))
	}

	if header.To-header.Expired > tiny {
		return false, nil
	}

	// The header is written later than the events. So the journal is empty only if its last object has no bytes beyond To.
	data, _, err = r.rados(ctx, metadata, "get", object(header.To/size), "-")
	return uint64(len(data)) <= header.To%size, err
}

// restoreRanks restarts the mon with a complete map of the filesystems; see monstore.Mon.SetRanks.
func (r *Repair) restoreRanks(ctx context.Context) error {
	if len(r.Filesystems) == 0 {
		return nil
	}
	if err := r.callInKeptMon(ctx, "ranks", nil); err != nil {
		return err
	}
	if err := r.startMon(ctx); err != nil {
		return err
	}

	current, err := fs.New(r.ceph).Dump(ctx)
	if err != nil {
		return err
	}

	for name, want := range r.Filesystems {
		// Ceph's own procedure has already given such a filesystem its only rank.
		if want.Ranks == (wire.Ranks{Active: 1}) {
			continue
		}

		got := current.Find(name)
		if got == nil || len(got.MDSMap.In) != want.Active || len(got.MDSMap.Stopped) != want.Stopped {
			return fmt.Errorf("filesystem %s has not got its %d active and %d stopped ranks", name, want.Active, want.Stopped)
		}

		// Every MDS has this feature, and Ceph adds it only to a filesystem with one rank.
		if _, err := r.ToolOutput(ctx, r.Namespace, "ceph", "fs", "compat", name, "add_incompat", "7", "mds uses inline data"); err != nil {
			return err
		}
	}
	return nil
}

// startFilesystems lets the MDSs join the recovered filesystems.
func (r *Repair) startFilesystems(ctx context.Context) error {
	for name := range r.Filesystems {
		if err := fs.Set(name, "joinable", true).Do(ctx, r.ceph); err != nil {
			return err
		}
	}
	return nil
}

// pauseFilesystems keeps the operator from starting filesystems that an aborted rebuild has left without their ranks.
func (r *Repair) pauseFilesystems(ctx context.Context) error {
	for _, name := range slices.Sorted(maps.Keys(r.Filesystems)) {
		// Ceph's own procedure recovers rank 0, so a filesystem that never had another rank is complete.
		if r.Filesystems[name].Ranks == (wire.Ranks{Active: 1}) {
			continue
		}

		r.Notes.Add("Filesystem %s lacks MDS ranks, and STARTING IT WOULD DAMAGE IT. Its CephFilesystem has the label %s: keep it, and get expert help.",
			name, names.DoNotReconcileLabel)
		if err := cli.Edit(ctx, r.Client, &cephv1.CephFilesystem{ObjectMeta: r.Meta(name)}, func(f *cephv1.CephFilesystem) error {
			metav1.SetMetaDataLabel(&f.ObjectMeta, names.DoNotReconcileLabel, "true")
			return nil
		}); client.IgnoreNotFound(err) != nil {
			return err
		}
	}
	return nil
}
