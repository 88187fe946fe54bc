package filesystem

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"syscall"

	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/fs"
	"github.com/castellan-storage/castellan/internal/cluster/access"
	"github.com/castellan-storage/castellan/internal/kit"
)

func deleting(obj kit.Object) bool { return !obj.GetDeletionTimestamp().IsZero() }

func waiting(reason, format string, args ...any) *kit.Wait {
	return &kit.Wait{Reason: reason, Message: fmt.Sprintf(format, args...), For: pollWaiting}
}

func blocked(reason, message, hint string) *kit.Wait {
	return &kit.Wait{Reason: reason, Message: message, Hint: hint, Blocked: true, For: pollBlocked}
}

func checkFailed(what string, err error) *kit.Wait {
	return blocked(ReasonCheckFailed, fmt.Sprintf("cannot check %s: %v", what, err), "")
}

// invalid reports a spec error as a wait. A terminal error would end the polling, but these errors
// depend on the state of Ceph, and the daemons still need attention.
func invalid(err error) kit.Plan {
	return kit.Plan{Wait: blocked(kit.ReasonInvalidSpec, err.Error(), ""), Phase: string(cephv1.ConditionFailure)}
}

// blockers collects what prevents a removal, by kind.
type blockers []string

func (b *blockers) add(kind string, names []string) {
	if len(names) > 0 {
		*b = append(*b, fmt.Sprintf("%s (%d): %s", kind, len(names), kit.Few(names)))
	}
}

func (b blockers) wait(hint string) *kit.Wait {
	if len(b) == 0 {
		return nil
	}
	return blocked(kit.ReasonHasDependents, "deletion is blocked by "+strings.Join(b, "; "), hint)
}

// unchanged returns a wait if the plan was made from a stale copy of obj. The newer one may ask to
// keep the data.
func unchanged(ctx context.Context, live client.Reader, obj, into kit.Object) (*kit.Wait, error) {
	if err := live.Get(ctx, client.ObjectKeyFromObject(obj), into); err != nil {
		return nil, err
	}
	if into.GetUID() != obj.GetUID() || into.GetGeneration() != obj.GetGeneration() || !maps.Equal(into.GetAnnotations(), obj.GetAnnotations()) {
		return waiting(ReasonCheckFailed, "%s has just changed", kit.Name(obj)), nil
	}
	return nil, nil
}

// refusable is a change that Ceph may refuse with Errno until the user acts on Hint. Without a hint,
// the refusal means that there is nothing to do.
type refusable struct {
	ceph.Change
	Errno syscall.Errno
	Hint  string
}

func (r refusable) Do(ctx context.Context, c ceph.Commander) error {
	switch err := r.Change.Do(ctx, c); {
	case ceph.Errno(err) != r.Errno:
		return err
	case r.Hint != "":
		return kit.Waiting(*blocked(ReasonRefused, r.What+": "+err.Error(), r.Hint))
	}
	return nil
}

// sameMap is the check that the FS map still has this epoch, so no daemon has changed its role.
type sameMap int

func (sameMap) String() string { return "the FS map is unchanged" }

func (epoch sameMap) Confirm(ctx context.Context, c ceph.Commander) (*kit.Wait, error) {
	if m, err := fs.New(c).Dump(ctx); err != nil || m.Epoch == int(epoch) {
		return nil, err
	}
	return waiting(ReasonMDSNotReady, "the FS map has just changed"), nil
}

// recordPrefix, followed by "<filesystem>" or "<filesystem>/<group>", is the config key of a record.
// Records are kept in Ceph so that they outlive the object of a preserved filesystem.
const recordPrefix = "castellan/filesystems/"

// record is what the operator has done to a filesystem.
type record struct {
	// ID is the filesystem's ID.
	ID int `json:"id"`
	// DataPools maps the ID of each data pool that came from the spec to a hash of its settings.
	DataPools map[int]string `json:"dataPools,omitempty"`
	// Stopped is set before a deletion takes the filesystem offline.
	Stopped bool `json:"stopped,omitempty"`
	// Emptied maps the names of the pools to their IDs once the deletion of the object EmptiedFor has
	// found the filesystem empty. After its removal that can no longer be checked.
	Emptied    map[string]int `json:"emptied,omitempty"`
	EmptiedFor types.UID      `json:"emptiedFor,omitempty"`
}

// readRecords returns all records by config key, and decodes the named one if it exists.
func readRecords(ctx context.Context, cluster access.Cluster, name string, into any) (map[string]string, error) {
	all, err := ceph.RecentMonJSON[map[string]string](ctx, cluster.Recent(), ceph.Query("config-key dump", "key", recordPrefix))
	if raw, ok := all[recordPrefix+name]; ok {
		if err := json.Unmarshal([]byte(raw), into); err != nil {
			return nil, fmt.Errorf("reading config key %s: %w", recordPrefix+name, err)
		}
	}
	return all, err
}

// saveRecord returns the action that stores a record, or none if it is stored already.
func saveRecord(all map[string]string, name string, value any) []kit.Action {
	raw, _ := json.Marshal(value) // strings and numbers always encode
	if all[recordPrefix+name] == string(raw) {
		return nil
	}
	return []kit.Action{ceph.Change{What: "recording the state of " + name, Command: ceph.Cmd("config-key set", "key", recordPrefix+name).WithIn(raw)}}
}

// removeRecords returns the actions that remove a record and those below it.
func removeRecords(all map[string]string, name string) (do []kit.Action) {
	for _, key := range slices.Sorted(maps.Keys(all)) {
		if strings.HasPrefix(key+"/", recordPrefix+name+"/") {
			do = append(do, ceph.Change{What: "removing config key " + key, Command: ceph.Cmd("config-key rm", "key", key)})
		}
	}
	return do
}
