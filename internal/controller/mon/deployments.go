package mon

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/controller/mon/plan"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/mon/spec"
	"github.com/castellan-storage/castellan/internal/names"
)

// readDeploymentsAndServices reads Deployments and Services.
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

// readDeployments reads the mons' Deployments.
func (c *Controller) readDeployments(ctx context.Context, cl *cephv1.CephCluster, from client.Reader, observed *Observed) error {
	deps, err := kube.List(ctx, from, &appsv1.DeploymentList{}, client.InNamespace(cl.Namespace), client.MatchingLabels{"app": spec.App})
	if err != nil {
		return fmt.Errorf("listing the mons' Deployments: %w", err)
	}
	for i := range deps.Items {
		d := &deps.Items[i]
		id, ok := strings.CutPrefix(d.Name, spec.App+"-")
		if !ok || d.Labels["mon"] != id {
			// A copy, such as that of `kubectl rook-ceph maintenance`, may be using the mon's store.
			if original := d.Labels["mon"]; kube.Skipped(d) && observed.State.Mons[original].Listed {
				observed.updateMon(original, func(m *plan.Mon) { m.Skipped = true })
			}
			continue
		}
		observed.Deployments[id] = d
		observed.updateMon(id, func(m *plan.Mon) {
			m.Deployed = true
			m.Created = d.CreationTimestamp.Time
			m.Skipped = m.Skipped || kube.Skipped(d)
			m.Stopped = d.Spec.Replicas != nil && *d.Spec.Replicas == 0
			m.MoveRequested = d.Annotations[names.MoveMonAnnotation] == "true"
			m.SharedNode = d.Spec.Template.Spec.NodeName
			m.Leaving = d.Annotations[names.MonRemovingAnnotation] != ""
			m.OutSince = annotationTime(d, names.MonOutSinceAnnotation, observed.Now)
			m.VacatedAt = annotationTime(d, names.MonStoppedForFailoverAnnotation, observed.Now)
		})
	}
	return nil
}

// maxClockSkew is the tolerated clock skew relative to the previous operator instance.
const maxClockSkew = time.Minute

// annotationTime parses a timestamp annotation. An invalid or future time is treated as unset and
// gets rewritten, so it can delay a failover but never hasten or prevent it.
func annotationTime(d *appsv1.Deployment, annotation string, now time.Time) time.Time {
	v := d.Annotations[annotation]
	if v == "" {
		return time.Time{}
	}
	t, err := time.Parse(time.RFC3339, v)
	if err != nil || t.After(now.Add(maxClockSkew)) {
		return time.Time{}
	}
	return t
}
