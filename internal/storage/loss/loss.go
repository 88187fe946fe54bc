// Package loss reports storage that a resource has had in Ceph, and that is gone. An empty replacement would make the resource
// Ready and hide the loss, so none is created until the user accepts the loss with names.AcceptLossAnnotation.
//
// Only a record or a status proves that storage has existed. A PersistentVolume does not, because it may be applied before its pool.
package loss

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
)

// Reason is that of the condition Ready of a resource that has lost storage.
const Reason = "StorageLost"

// Loss is one pool, RADOS namespace, filesystem or subvolume group that is gone.
type Loss struct {
	// Message says what has happened: "pool vms (ID 2) was deleted in Ceph".
	Message string
	// ID is the entry of the annotation that accepts the loss. The replacement gets another ID, so an annotation that is left
	// in place accepts no later loss.
	ID string
	// Undo says how to get the data back, or is empty if there is no way.
	Undo advice.Remedy
}

// List holds the losses of one resource.
type List []Loss

// Wait returns the report of the losses, or nil if obj has accepted all of them. affected names the claims and resources that
// have used the storage.
func (l List) Wait(obj kit.Object, affected kit.Blockers) *kit.Wait {
	accepted := strings.Split(obj.GetAnnotations()[names.AcceptLossAnnotation], ",")
	first := slices.IndexFunc(l, func(lost Loss) bool { return !slices.Contains(accepted, lost.ID) })
	if first < 0 {
		return nil
	}

	// The command replaces the annotation, so it repeats the losses that have been accepted.
	var messages, ids []string
	for _, lost := range l {
		messages = append(messages, lost.Message)
		ids = append(ids, lost.ID)
	}

	message := kit.FewOf(messages, "; ")
	if len(affected) > 0 {
		message += fmt.Sprintf("; this affects %s", affected)
	}

	accept := advice.Do("give up the data, and continue with empty storage").
		Kubectl(obj.GetNamespace(), "annotate --overwrite %s %s %s=%s "+names.FieldManagerFlag,
			strings.ToLower(kit.KindOf(obj)), obj.GetName(), names.AcceptLossAnnotation, advice.List(slices.Compact(ids), ","))
	return &kit.Wait{Reason: Reason, Severity: cephv1.Outage, Message: message, Remedy: l[first].Undo.Otherwise(accept), For: 10 * time.Second}
}

// InfoInstance is the key of status.info that shows that a RADOS namespace or subvolume group has existed. Ceph gives them no ID.
const InfoInstance = "instance"

// Instance returns the value of InfoInstance for a namespace or group that exists. poolID is the ID of its pool, or of its
// filesystem's metadata pool. The value depends on the annotation, so that the replacement for an accepted loss gets another.
func Instance(obj kit.Object, poolID int) string {
	return fmt.Sprintf("%d-%.8s", poolID, names.Hash(obj.GetAnnotations()[names.AcceptLossAnnotation]))
}

// RecordedInstance returns InfoInstance of a resource's status.info, or "" if its namespace or group has never existed. wasReady
// means that an earlier operator may have made the resource Ready without recording one. poolID is 0 if the pool is missing.
func RecordedInstance(info map[string]string, wasReady bool, poolID int) string {
	if info[InfoInstance] == "" && wasReady && poolID != 0 {
		return strconv.Itoa(poolID) + "-0"
	}
	return info[InfoInstance]
}

// OfInstance returns the loss of a namespace or group that Ceph does not have. what names it, and instance is its InfoInstance.
// There is no loss if it has never been in the pool with that ID: the loss of an earlier pool is reported by the pool's resource.
func OfInstance(what, instance string, poolID int) List {
	if !strings.HasPrefix(instance, strconv.Itoa(poolID)+"-") {
		return nil
	}
	return List{{Message: what + " was deleted in Ceph", ID: instance}}
}
