package filesystem

import (
	"context"
	"errors"
	"fmt"
	"maps"

	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access/child"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/fs"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kit/record"
)

// This file has what the package's controllers share: waits, checks that precede an action, and the records in Ceph.

func deleting(obj kit.Object) bool { return !obj.GetDeletionTimestamp().IsZero() }

// waiting returns a wait for something that is expected to happen without the user's help.
func waiting(reason, format string, args ...any) *kit.Wait {
	return &kit.Wait{Reason: reason, Message: fmt.Sprintf(format, args...), For: pollWaiting}
}

// checkFailed returns the blocking wait for a failed query about what. An err from kit.Waiting brings its remedy.
func checkFailed(what string, err error) *kit.Wait {
	cause := cephv1.Problem{Message: err.Error()}
	if known, ok := errors.AsType[*kit.WaitError](err); ok {
		cause = known.Wait.Problem
	}
	return child.Blocked(ReasonCheckFailed, "cannot check "+what+": "+cause.Message, cause.Remedy)
}

// confirmUnchanged returns a wait if the spec or the annotations of obj have changed since the plan was made: the user may
// just have asked to keep the data. into is an empty object that receives the live one.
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
	// filesystemRecord and groupRecord describe a filesystem and one of its subvolume groups.
	filesystemRecord = record.InCeph[filesystemChanges]("castellan/filesystems/<filesystem>")
	groupRecord      = record.InCeph[groupSettings]("castellan/filesystems/<filesystem>/groups/<group>")
	// standbysRecord exists if the filesystem was adopted with Rook's default of one standby per rank.
	standbysRecord = record.InCeph[bool]("castellan/filesystems/<filesystem>/standbys")
	// mirrorRecord exists once the operator has enabled or adopted mirroring.
	mirrorRecord = record.InCeph[mirrorSettings]("castellan/filesystems/<filesystem>/mirroring")
)

// filesystemChanges is what the operator has done to a filesystem.
type filesystemChanges struct {
	// ID is the filesystem's ID in Ceph. It tells the filesystem from an earlier one of the same name.
	ID int `json:"id"`
	// DataPools maps the ID of each data pool that came from the spec to a hash of its settings.
	DataPools map[int]string `json:"dataPools,omitempty"`
	// DefaultGroup is the creation time of the default subvolume group, once that has existed.
	DefaultGroup string `json:"defaultGroup,omitempty"`
	// Stopped is set before a deletion takes the filesystem offline.
	Stopped bool `json:"stopped,omitempty"`
	// Emptied maps the names of the pools to their IDs once a deletion has found the filesystem empty, which
	// cannot be checked after the filesystem is removed. EmptiedFor is the UID of the deleted CephFilesystem.
	Emptied    map[string]int `json:"emptyPools,omitempty"`
	EmptiedFor types.UID      `json:"emptyForUID,omitempty"`
}
