package lifecycle

import (
	"context"
	"fmt"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/cluster/osdkey"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
)

// Writer is the part of the API client that Releaser needs.
type Writer interface {
	Create(ctx context.Context, obj client.Object, opts ...client.CreateOption) error
	osdkey.Writer
}

// Releaser extends Controller with the write access needed to execute Retain.
type Releaser struct {
	*Controller
	Write Writer
}

// Confirm implements kit.Confirmer. It re-reads the cleanup confirmation live before any
// destructive action.
func (r Releaser) Confirm(ctx context.Context, cl *cephv1.CephCluster, check kit.Check) (*kit.Wait, error) {
	switch check := check.(type) {
	case Confirmed:
	case Restorable:
		return r.confirmRestorable(ctx, cl)
	case NamespaceActive:
		return nil, r.probeNamespace(ctx, check.Name)
	case NamespaceTerminating:
		return r.confirmNamespaceTerminating(ctx, check)
	default:
		return nil, fmt.Errorf("%s: no such check", check)
	}
	var live cephv1.CephCluster
	found, err := kube.Get(ctx, r.Live, client.ObjectKeyFromObject(cl), &live)
	if err != nil {
		return nil, err
	}
	if !found || live.UID != cl.UID || live.DeletionTimestamp.IsZero() || !live.Spec.CleanupPolicy.HasDataDirCleanPolicy() {
		return &kit.Wait{Reason: "CleanupNotConfirmed", Message: "spec.cleanupPolicy.confirmation is not set any more", For: time.Second}, nil
	}
	return nil, nil
}

// confirmRestorable runs the checks that the first step of the teardown would.
func (r Releaser) confirmRestorable(ctx context.Context, cl *cephv1.CephCluster) (*kit.Wait, error) {
	observed, err := r.observeDeletion(ctx, cl)
	if err != nil {
		return nil, err
	}
	for _, action := range r.Teardown(cl, observed).Do {
		guarded, _ := action.(kit.Confirmed)
		if check, ok := guarded.Check.(NamespaceTerminating); ok {
			return r.confirmNamespaceTerminating(ctx, check)
		}
	}
	return nil, nil
}

// Do implements kit.Doer.
func (r Releaser) Do(ctx context.Context, cl *cephv1.CephCluster, action kit.Action) error {
	if _, ok := action.(StartTeardown); ok {
		before := cl.DeepCopy()
		metav1.SetMetaDataAnnotation(&cl.ObjectMeta, names.TeardownAnnotation, string(cl.UID))
		return r.Write.Patch(ctx, cl, client.MergeFromWithOptions(before, client.MergeFromWithOptimisticLock{}))
	}
	if m, ok := action.(markImported); ok {
		return m.do(ctx, r.Write)
	}
	if d, ok := action.(osdkey.Discard); ok {
		return d.Send(ctx, r.Write)
	}
	h, ok := action.(Retain)
	if !ok {
		return fmt.Errorf("%s: no such action", action)
	}
	return r.retain(ctx, h)
}
