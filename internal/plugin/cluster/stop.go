// Package cluster implements "kubectl castellan cluster stop", "cluster start" and "destroy-cluster".
package cluster

import (
	"context"
	"fmt"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/budget"
	"github.com/castellan-storage/castellan/internal/cluster/downtime"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/recovery"
)

// Stop asks the operator to stop all daemons, and waits until it has. The request is an annotation of the CephCluster.
// Without force, Stop sets it only once no pod uses a volume. An interrupted command would otherwise leave a request
// behind that stops the cluster days later, when the last such pod ends.
func Stop(ctx context.Context, p *plugin.Plugin, cluster *cephv1.CephCluster, force bool) (none plugin.Outcome, _ error) {
	p.WarnOfKeys(cluster)

	// A stop that was forced earlier stays forced. A stop that has already begun does not wait for pods again.
	request := downtime.Stop
	if force || cluster.Annotations[names.StopAnnotation] == downtime.Force {
		request = downtime.Force
	} else if downtime.StateOf(cluster).Phase != downtime.Stopping {
		p.Progress("Clients of S3, NFS and RBD that have no PVC are not detected. Stop them first.")
		if err := p.Await(ctx, func(ctx context.Context) (string, error) { return podsWithVolumes(ctx, p, cluster) }); err != nil {
			return none, fmt.Errorf("%w; nothing was changed", err)
		}
	}

	if err := p.Annotate(ctx, cluster, names.StopAnnotation, func() string { return request }); err != nil {
		return none, err
	}

	err := p.AwaitOperator(ctx, cluster, plugin.ConditionProgress(names.ConditionStopped), func() (bool, error) {
		if !downtime.Requested(cluster) {
			return false, fmt.Errorf("the annotation %s has been removed, perhaps by a GitOps tool, so the cluster starts again", names.StopAnnotation)
		}

		// The operator refuses a stop that is not forced while an encryption key is unavailable.
		stopped := plugin.ConditionOf(cluster, names.ConditionStopped)
		if request == downtime.Stop && stopped.Reason == budget.ReasonKey {
			return false, withdrawStop(ctx, p, cluster, stopped.Message)
		}

		return downtime.StateOf(cluster).Phase == downtime.Stopping && cephv1.IsConditionTrue(cluster.Status.Conditions, names.ConditionStopped), nil
	})
	if err != nil && downtime.Requested(cluster) {
		err = fmt.Errorf("%w; the stop continues unless you run `kubectl castellan -n %s cluster start`", err, cluster.Namespace)
	}
	return plugin.Done("%s", plugin.ConditionOf(cluster, names.ConditionStopped).Message), err
}

// withdrawStop takes back a request that the operator refuses, and returns the refusal as an error. The cluster would
// otherwise stop whenever the cause ends.
func withdrawStop(ctx context.Context, p *plugin.Plugin, c *cephv1.CephCluster, refusal string) error {
	if err := p.Annotate(ctx, c, names.StopAnnotation, func() string { return "" }); err != nil {
		return err
	}
	return fmt.Errorf("the request was withdrawn, and nothing has stopped; %s", refusal)
}

// podsWithVolumes describes the pods that run, or may be about to, with a volume of the cluster. It returns "" if there are none.
func podsWithVolumes(ctx context.Context, p *plugin.Plugin, c *cephv1.CephCluster) (string, error) {
	resolver, err := p.Consumers(ctx, c.Namespace)
	if err != nil {
		return "", err
	}

	byVolume, err := resolver.Claims(ctx)
	if err != nil {
		return "", plugin.Explain(err, "finding the cluster's volumes")
	}

	claims := sets.New(slices.Collect(maps.Values(byVolume))...)
	namespaces := sets.New[string]()
	for claim := range claims {
		namespaces.Insert(claim.Namespace)
	}

	// A pod can use only the PVCs of its own namespace. A volume that has never had a PVC has none.
	var users []string
	for namespace := range namespaces.Delete("") {
		err := kube.Each(ctx, p.Client, &corev1.PodList{}, func(pod *corev1.Pod) {
			if pod.Spec.NodeName != "" && claims.HasAny(plugin.PVCsOf(pod)...) {
				users = append(users, pod.Namespace+"/"+pod.Name)
			}
		}, client.InNamespace(namespace))
		if err != nil {
			return "", plugin.Explain(err, "listing the pods of namespace "+namespace)
		}
	}

	slices.Sort(users)
	return recovery.Pending("you to stop the pods that use volumes", users), nil
}
