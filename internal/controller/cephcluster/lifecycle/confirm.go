package lifecycle

import (
	"context"
	"fmt"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/budget"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
)

// Confirm implements kit.Confirmer. It runs the live checks that precede the steps of a deletion or retention.
func (c *Controller) Confirm(ctx context.Context, cl *cephv1.CephCluster, check kit.Check) (*kit.Wait, error) {
	switch check := check.(type) {
	case CleanupConfirmed:
		return c.confirmCleanup(ctx, cl)
	case NoRetainedObjectDeleted:
		return c.confirmNoRetainedObjectDeleted(ctx, cl)
	case KeysOpenOSDs:
		return c.confirmKeysOpenOSDs(ctx, cl)
	case MonPVCSpare:
		return c.confirmMonPVCSpare(ctx, cl, check)
	case NamespaceTerminating:
		return confirmNamespaceTerminating(ctx, check)
	default:
		return nil, fmt.Errorf("%s: no such check", check)
	}
}

// confirmKeysOpenOSDs returns a wait if the data is to be kept, but an encrypted OSD might not open its volume again
// because its key is missing or untested. Such an OSD's data is readable only until the teardown stops the OSD.
func (c *Controller) confirmKeysOpenOSDs(ctx context.Context, cl *cephv1.CephCluster) (*kit.Wait, error) {
	if destroys(cl) || cl.Spec.IsExternal() {
		return nil, nil
	}

	// A broken cluster must stay deletable, so only keys that are known to be in doubt hold up the teardown. If the cluster
	// cannot be opened (a stopped one, for example) or Ceph is unreachable, the teardown proceeds.
	cluster, err := c.Open(ctx, cl)
	if err != nil {
		return nil, nil //nolint:nilerr // see above
	}
	inDoubt, err := c.Budget(ctx, cluster).KeysInDoubt(ctx)
	if ceph.Unreachable(err) {
		return nil, nil
	}
	return budget.KeysLost(inDoubt), err
}

// confirmCleanup returns a wait unless the live CephCluster is being deleted with spec.cleanupPolicy.confirmation set.
func (c *Controller) confirmCleanup(ctx context.Context, cl *cephv1.CephCluster) (*kit.Wait, error) {
	var live cephv1.CephCluster
	found, err := kube.Get(ctx, c.Live, client.ObjectKeyFromObject(cl), &live)
	if err != nil {
		return nil, err
	}

	// The plan may come from a cached CephCluster. Since then, the user may have withdrawn the confirmation, or replaced
	// the CephCluster with one of the same name.
	beingDeleted := found && live.UID == cl.UID && !live.DeletionTimestamp.IsZero()
	if !beingDeleted || !live.Spec.CleanupPolicy.HasDataDirCleanPolicy() {
		return &kit.Wait{Reason: "CleanupNotConfirmed", Message: "spec.cleanupPolicy.confirmation is not set any more", For: time.Second}, nil
	}
	return nil, nil
}

// confirmNoRetainedObjectDeleted returns a wait if a retained object was deleted on its own, not with its namespace.
// It plans the teardown, which has a NamespaceTerminating check for each such object. They share the namespace,
// so the first check decides.
func (c *Controller) confirmNoRetainedObjectDeleted(ctx context.Context, cl *cephv1.CephCluster) (*kit.Wait, error) {
	observed, err := c.observeDeletion(ctx, cl)
	if err != nil {
		return nil, err
	}

	for _, action := range c.Teardown(cl, observed).Do {
		guarded, _ := action.(kit.Confirmed)
		if check, ok := guarded.Check.(NamespaceTerminating); ok {
			return confirmNamespaceTerminating(ctx, check)
		}
	}
	return nil, nil
}
