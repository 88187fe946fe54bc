package shutdown

import (
	"context"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/daemons/rollout"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

// slowStart is how long after its stop an OSD that is still starting gets noout. Ceph would mark it out after ten
// minutes, and begin a backfill.
const slowStart = time.Minute

// inRollout reports whether an unfinished rollout has stopped the daemon of a Deployment.
func inRollout(obj client.Object) bool {
	return rollout.Stopped(obj.(*appsv1.Deployment))
}

// findSlowStarts returns the OSDs that a rollout has restarted and that are slow to start, keyed like "osd.3". restarting means
// that some restarted OSD, slow or not, is not back yet.
func (c *Maintenance) findSlowStarts(
	ctx context.Context, cl *cephv1.CephCluster, osds []appsv1.Deployment,
) (slow map[string]nooutHold, restarting bool, _ error) {
	slow = map[string]nooutHold{}
	for i := range osds {
		deployment := &osds[i]
		id, err := spec.IDOf(deployment)
		if err != nil || !rollout.Stopped(deployment) || kube.RolledOut(deployment) {
			continue
		}
		restarting = true

		ofOSD := client.MatchingLabels{"app": spec.App, names.OSDIDLabel: deployment.Labels[names.OSDIDLabel]}
		pods, err := kube.List(ctx, c.Cache, &corev1.PodList{}, client.InNamespace(cl.Namespace), ofOSD)
		if err != nil {
			return nil, false, err
		}
		if rollout.StartupDuration(deployment, pods.Items, kit.Now(ctx)) < slowStart {
			continue
		}

		// The pod of a lost node keeps its last status, and only seems to be starting. Its OSD gets no flag.
		node, err := kube.Lookup[corev1.Node](ctx, c.Cache, client.ObjectKey{Name: pods.Items[0].Spec.NodeName})
		if err != nil {
			return nil, false, err
		}
		if kube.NodeReady(node) {
			slow[ceph.OSDName(id)] = nooutHold{}
		}
	}
	return slow, restarting, nil
}
