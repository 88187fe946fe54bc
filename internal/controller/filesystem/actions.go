package filesystem

import (
	"context"
	"fmt"
	"maps"

	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/access/child"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/fs"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kit/record"
)

func deleting(obj kit.Object) bool { return !obj.GetDeletionTimestamp().IsZero() }

func waiting(reason, format string, args ...any) *kit.Wait {
	return &kit.Wait{Reason: reason, Message: fmt.Sprintf(format, args...), For: pollWaiting}
}

func checkFailed(what string, err error) *kit.Wait {
	return child.Blocked(ReasonCheckFailed, fmt.Sprintf("cannot check %s: %v", what, err), "")
}

// confirmUnchanged returns a wait if the plan was made from a stale copy of obj. The newer one may ask to
// keep the data.
func confirmUnchanged(ctx context.Context, live client.Reader, obj, into kit.Object) (*kit.Wait, error) {
	if err := live.Get(ctx, client.ObjectKeyFromObject(obj), into); err != nil {
		return nil, err
	}

	sameSpec := into.GetUID() == obj.GetUID() && into.GetGeneration() == obj.GetGeneration()
	if !sameSpec || !maps.Equal(into.GetAnnotations(), obj.GetAnnotations()) {
		return waiting(ReasonCheckFailed, "%s has just changed", kit.Name(obj)), nil
	}
	return nil, nil
}

// sameMap is the check that the FS map still has this epoch, so no daemon has changed its role.
type sameMap int

func (sameMap) String() string { return "the FS map is unchanged" }

func (epoch sameMap) Confirm(ctx context.Context, commander ceph.Commander) (*kit.Wait, error) {
	fsmap, err := fs.New(commander).Dump(ctx)
	if err != nil {
		return nil, err
	}
	if fsmap.Epoch == int(epoch) {
		return nil, nil
	}
	return waiting(ReasonMDSNotReady, "the FS map has just changed"), nil
}

// The records are kept in Ceph so that they outlive the object of a preserved filesystem.
const (
	filesystemRecord = record.InCeph[filesystemChanges]("castellan/filesystems/<filesystem>")
	groupRecord      = record.InCeph[groupSettings]("castellan/filesystems/<filesystem>/groups/<group>")
	standbysRecord   = record.InCeph[bool]("castellan/filesystems/<filesystem>/standbys")
	mirrorRecord     = record.InCeph[mirrorSettings]("castellan/filesystems/<filesystem>/mirroring")
)

// filesystemChanges is what the operator has done to a filesystem.
type filesystemChanges struct {
	// ID is the filesystem's ID.
	ID int `json:"id"`
	// DataPools maps the ID of each data pool that came from the spec to a hash of its settings.
	DataPools map[int]string `json:"dataPools,omitempty"`
	// Stopped is set before a deletion takes the filesystem offline.
	Stopped bool `json:"stopped,omitempty"`
	// Emptied maps the names of the pools to their IDs once a deletion has found the filesystem empty, which
	// cannot be checked after the filesystem is removed. EmptiedFor is the UID of the deleted CephFilesystem.
	Emptied    map[string]int `json:"emptyPools,omitempty"`
	EmptiedFor types.UID      `json:"emptyForUID,omitempty"`
}
