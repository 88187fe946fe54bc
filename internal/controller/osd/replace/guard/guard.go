// Package guard guards the steps of a replacement that could lose data. kit.IfStillPlanned catches
// stale reads, but repeats the planner's mistakes. A guard therefore reads the API server and Ceph
// itself, immediately before its step, and uses nothing that the reconcile has observed.
//
// Anything unknown results in an error or a wait.
package guard

import (
	"context"
	"errors"
	"fmt"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/ceph"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/plan"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

// check returns nil if a requirement is met, a kit.Waiting if it is not, or the error of a read.
type check func(context.Context, *live) error

// checksOf returns the requirements of a step in the order of their evaluation. Ceph is asked last, so that its answer
// is as fresh as possible when the step runs.
func checksOf(step plan.Kind) []check {
	switch step {
	// Destroy and purge.
	case plan.Destroy:
		return []check{sameState, requested, siblingsStopped, stopped, cryptClosed, attemptChecked, osdIs(intact, out, down), safeWithSet}
	case plan.PurgeDrained, plan.RecordDrained: // RecordDrained is what later permits DeletePVC
		return []check{sameState, requested, siblingsStopped, stopped, osdIs(intact, out, down), safeWithSet}
	case plan.ForceDestroy:
		return []check{sameState, requested, inPlace, siblingsStopped, stopped, cryptClosed, newDiskThere, attemptChecked, deadOrConfirmed, dataElsewhereOrGivenUp}
	case plan.Reclaim:
		return []check{sameState, noPrepareJob, stopped, osdIs(theNewOne, neverRan, down), safeOrEmpty}
	case plan.Purge:
		return []check{sameState, purgeConfirmed, stopped, osdIs(destroyed, down), safeOrEmpty}

	// Pull, overwrite or delete what held the data.
	case plan.MarkReadyForSwap:
		return []check{sameState, siblingsDestroyed, noScan, stopped, osdIs(vacant)}
	case plan.DiscardNewPVC: // while the old OSD has the id, no OSD can have been created on the new PVCs
		return []check{sameState, inPlace, osdIs(intact)}
	case plan.StartPrepareJob:
		return []check{sameState, stopped, osdIs(vacant)}
	case plan.StartRebuildJob:
		return []check{sameState, onSameDisk, noScan, stopped, osdIs(vacant, uuidGone)}
	case plan.StartVerifyJob:
		return []check{sameState, stopped, osdIs(recreated)}
	case plan.StartZapJob:
		return []check{sameState, wipeRequested, stopped, osdIs(uuidGone)}
	case plan.DeletePVC:
		return []check{sameState, pvcsDisposable, stopped, osdIs(uuidGone)}

	// These steps have requirements that the planner does not check.
	case plan.ReleasePVC, plan.CompleteRemoval:
		return []check{osdIs(uuidGone)}
	case plan.SetCrushWeight, plan.SetOverrideWeight:
		return []check{osdIs(theNewOne)}
	case plan.Release:
		return []check{noSecondPod, noNewPVC}
	}
	return nil
}

// Guarded reports whether a step has a Guard.
func Guarded(step plan.Kind) bool { return len(checksOf(step)) > 0 }

// Guard is the kit.Check of a step. Its fields say what the step was planned for.
type Guard struct {
	// For is the step that is guarded.
	For       plan.Kind
	Operation spec.Operation
	ID        int
	// UUID is the uuid of the old OSD, and NewUUID is the uuid of the OSD that was created with its id.
	UUID, NewUUID string
	// Namespace, Name and UID identify the Deployment.
	Namespace, Name string
	UID             types.UID
	// Encrypted is true if the OSD may have open dm-crypt mappings.
	Encrypted bool
	// Set is the OSD's replacement set, or nil. Node is the OSD's node.
	Set  *plan.Set
	Node string
	// Job is the UID of the observed prepare Job, or "".
	Job types.UID
}

// String implements kit.Check.
func (g Guard) String() string {
	return fmt.Sprintf("osd.%d (%s) is ready for step %s", g.ID, g.UUID, g.For)
}

// live is a Guard together with what its checks have read so far. sameDeployment sets deployment, and readOSDMap sets ceph and osdMap.
type live struct {
	Guard
	access     access.Reader
	cluster    *cephv1.CephCluster
	deployment *appsv1.Deployment
	ceph       ceph.Commander
	osdMap     cephosd.Map
}

// Confirm evaluates the guard. A non-nil wait names the unmet requirement.
func (g Guard) Confirm(ctx context.Context, reader access.Reader, cl *cephv1.CephCluster) (*kit.Wait, error) {
	if !Guarded(g.For) {
		return nil, fmt.Errorf("step %s has no guard", g.For)
	}

	// sameDeployment runs first, because it reads the Deployment that the other checks use.
	target := &live{Guard: g, access: reader, cluster: cl}
	for _, check := range append([]check{sameDeployment}, checksOf(g.For)...) {
		err := check(ctx, target)
		if unmet, ok := errors.AsType[*kit.WaitError](err); ok {
			return &unmet.Wait, nil
		}
		if err != nil {
			return nil, err
		}
	}

	return nil, nil
}

// unmet returns the wait of a check whose requirement does not hold.
func unmet(format string, args ...any) error {
	return kit.Waiting(kit.Wait{Reason: "Changed", Message: fmt.Sprintf(format, args...), For: time.Second})
}

// lookup reads an object of the OSD's namespace from the API server.
func (l *live) lookup[T any, P interface {
	*T
	client.Object
}](ctx context.Context, name string) (P, error) {
	return kube.Lookup[T, P](ctx, l.access.Live, client.ObjectKey{Namespace: l.Namespace, Name: name})
}
