package lifecycle

import (
	"context"
	"fmt"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
)

// Confirm implements kit.Confirmer. It re-reads the cleanup confirmation live before any
// destructive action.
func (c *Controller) Confirm(ctx context.Context, cl *cephv1.CephCluster, check kit.Check) (*kit.Wait, error) {
	switch check := check.(type) {
	case Confirmed:
		return c.confirmCleanup(ctx, cl)
	case Restorable:
		return c.confirmRestorable(ctx, cl)
	case NamespaceActive:
		return nil, probeNamespace(ctx, check.Name)
	case NamespaceTerminating:
		return confirmNamespaceTerminating(ctx, check)
	default:
		return nil, fmt.Errorf("%s: no such check", check)
	}
}

// confirmCleanup returns a wait unless the live CephCluster is being deleted with spec.cleanupPolicy.confirmation set.
func (c *Controller) confirmCleanup(ctx context.Context, cl *cephv1.CephCluster) (*kit.Wait, error) {
	var live cephv1.CephCluster
	found, err := kube.Get(ctx, c.Live, client.ObjectKeyFromObject(cl), &live)
	if err != nil {
		return nil, err
	}
	if !found || live.UID != cl.UID || live.DeletionTimestamp.IsZero() || !live.Spec.CleanupPolicy.HasDataDirCleanPolicy() {
		return &kit.Wait{Reason: "CleanupNotConfirmed", Message: "spec.cleanupPolicy.confirmation is not set any more", For: time.Second}, nil
	}
	return nil, nil
}

// confirmRestorable runs the checks that the first step of the teardown would.
func (c *Controller) confirmRestorable(ctx context.Context, cl *cephv1.CephCluster) (*kit.Wait, error) {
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

// Do implements kit.Doer for Retain.
func (c *Controller) Do(ctx context.Context, _ *cephv1.CephCluster, action kit.Action) error {
	return c.retain(ctx, action.(Retain))
}
