package child

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
)

// This file settles which object gets a name in Ceph when several objects ask for it.

// ReasonConflict is the reason of the wait for a name that something else uses.
const ReasonConflict = "NameConflict"

// Precedes reports whether a wins a name that b also wants. aHolds and bHolds say whether each already has the name in Ceph.
// An object that has the name wins, and otherwise the older one.
func Precedes(a, b kit.Object, aHolds, bHolds bool) bool {
	if aHolds != bHolds {
		return aHolds
	}
	return cmp.Or(a.GetCreationTimestamp().Compare(b.GetCreationTimestamp().Time),
		cmp.Compare(a.GetName(), b.GetName()), cmp.Compare(a.GetNamespace(), b.GetNamespace())) < 0
}

// Rival returns the name of the oldest object of obj's kind in its namespace, or "" if that is obj.
// It is for kinds of which a cluster can have only one.
func Rival(ctx context.Context, from client.Reader, obj kit.Object) (name string, err error) {
	all, err := kube.Objects(ctx, from, scheme(), obj, client.InNamespace(obj.GetNamespace()))

	oldest := obj
	for _, other := range all {
		if Precedes(other, oldest, false, false) { // neither holds a name, so age decides
			oldest = other
			name = other.GetName()
		}
	}
	return name, err
}

// Conflict returns the plan of an object that cannot have the name in field. It is retried, since
// the name may become free.
func Conflict(field, format string, args ...any) kit.Plan {
	return kit.Plan{Wait: &kit.Wait{
		Reason: ReasonConflict, Severity: cephv1.Blocked, Refused: true, For: 10 * time.Second,
		Message: field + ": " + fmt.Sprintf(format, args...),
	}}
}

// Record returns a plan that only writes status, and reconciles again at once. It is for an intent that must be stored before
// Ceph is changed. next is the message that tells the user what follows.
func Record(status kit.Object, next string) kit.Plan {
	return kit.Plan{Status: status, Wait: &kit.Wait{Reason: string(cephv1.ReconcileStarted), Message: next, For: 20 * time.Millisecond}}
}
