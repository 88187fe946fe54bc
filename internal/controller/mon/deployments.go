package mon

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/controller/mon/plan"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/mon/spec"
	"github.com/castellan-storage/castellan/internal/names"
)

// readDeploymentsAndServices reads the mons' Deployments and Services from the cache, and live where a stale answer would do harm.
func (c *Controller) readDeploymentsAndServices(ctx context.Context, cl *cephv1.CephCluster, observed *Observed) error {
	if err := c.readDeployments(ctx, cl, c.Cache, observed); err != nil {
		return err
	}

	// Read live before bootstrapping or starting a mon: the cache may be stale and omits
	// Deployments created by others.
	ids := observed.Stored.List.IDs()
	mayNeedStart := func(id string) bool { return observed.Deployments[id] == nil || observed.State.Mons[id].Stopped }
	if len(ids) == 0 || slices.ContainsFunc(ids, mayNeedStart) {
		if err := c.readDeployments(ctx, cl, c.Live, observed); err != nil {
			return err
		}
	}

	return c.readServices(ctx, cl, observed)
}

// readDeployments adds the mons' Deployments to observed, with the state that their labels and annotations hold.
func (c *Controller) readDeployments(ctx context.Context, cl *cephv1.CephCluster, from client.Reader, observed *Observed) error {
	list, err := kube.List(ctx, from, &appsv1.DeploymentList{}, client.InNamespace(cl.Namespace), client.MatchingLabels{"app": spec.App})
	if err != nil {
		return fmt.Errorf("listing the mons' Deployments: %w", err)
	}

	for i := range list.Items {
		deployment := &list.Items[i]
		id, ok := strings.CutPrefix(deployment.Name, spec.App+"-")
		if !ok || deployment.Labels["mon"] != id {
			// A copy, such as the one that `kubectl rook-ceph maintenance` makes, may be using the mon's store.
			if original := deployment.Labels["mon"]; kube.Skipped(deployment) && observed.State.Mons[original].Listed {
				observed.updateMon(original, func(m *plan.Mon) { m.Skipped = true })
			}
			continue
		}

		observed.Deployments[id] = deployment
		observed.updateMon(id, func(m *plan.Mon) {
			m.Deployed = true
			m.Created = deployment.CreationTimestamp.Time
			m.Skipped = m.Skipped || kube.Skipped(deployment)
			m.Stopped = ptr.Deref(deployment.Spec.Replicas, 1) == 0
			m.MoveRequested = deployment.Annotations[names.MoveMonAnnotation] == "true"
			m.SharedNode = deployment.Spec.Template.Spec.NodeName
			m.Leaving = deployment.Annotations[names.MonRemovingAnnotation] != ""
			m.OutSince = annotationTime(deployment, names.MonOutSinceAnnotation, observed.Now)
			m.VacatedAt = annotationTime(deployment, names.MonStoppedForFailoverAnnotation, observed.Now)
		})
	}
	return nil
}

// maxClockSkew is the tolerated clock skew relative to the previous operator instance.
const maxClockSkew = time.Minute

// annotationTime parses a timestamp annotation. An invalid or future time is treated as unset and
// gets rewritten, so it can delay a failover but never hasten or prevent it.
func annotationTime(deployment *appsv1.Deployment, annotation string, now time.Time) time.Time {
	parsed, err := time.Parse(time.RFC3339, deployment.Annotations[annotation])
	if err != nil || parsed.After(now.Add(maxClockSkew)) {
		return time.Time{}
	}
	return parsed
}
