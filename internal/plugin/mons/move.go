// Package mons implements "kubectl castellan mons move". The repairs of the mons are in recovery/monrepair.
package mons

import (
	"context"
	"fmt"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/daemons/rollout"
	"github.com/castellan-storage/castellan/internal/kube"
	monspec "github.com/castellan-storage/castellan/internal/mon/spec"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/plugin"
)

// Move asks the operator to replace a mon, and waits until it has.
func Move(ctx context.Context, p *plugin.Plugin, cluster *cephv1.CephCluster, id string) (none plugin.Outcome, _ error) {
	deployment, err := readMon(ctx, p, cluster.Namespace, id)
	if err != nil {
		return none, err
	}

	switch {
	case kube.Skipped(deployment):
		return none, fmt.Errorf("the operator leaves mon %s alone: end its maintenance, or remove the label %s from its Deployment", id, names.DoNotReconcileLabel)
	case rollout.Paused(cluster):
		return none, fmt.Errorf("no mon moves while the CephCluster has the annotation %s", names.PauseRolloutAnnotation)
	}

	if err := RequestMove(ctx, p, deployment, true); err != nil {
		return none, err
	}
	p.Progress("The request stays until the move ends or fails. To withdraw it, run `kubectl castellan -n %s mons move cancel %s`", cluster.Namespace, id)

	key := client.ObjectKeyFromObject(deployment)
	err = p.AwaitOperator(ctx, cluster, plugin.ComponentProgress(names.ComponentMon), func() (bool, error) {
		deployment, err := kube.Lookup[appsv1.Deployment](ctx, p.Client, key)
		if err != nil {
			return false, plugin.Explain(err, "reading the Deployment of mon "+id)
		}
		if deployment != nil && deployment.Annotations[names.MoveMonAnnotation] == "" {
			return false, fmt.Errorf("mon %s stays: its successor has failed, or the request was cancelled "+
				"(see the event MonMoveFailed in `kubectl -n %s describe cephcluster`; to try again, repeat this command)", id, cluster.Namespace)
		}

		// The move is complete when the old mon's Deployment is gone and the mons are in order again.
		return deployment == nil && cluster.Status.Components[names.ComponentMon].State == cephv1.ComponentReady, nil
	})

	notes := []string{"Update the clients outside Kubernetes that have the mons' addresses in their configuration"}
	return plugin.Outcome{Message: "mon " + id + " has been replaced", Notes: notes}, err
}

// CancelMove withdraws the request to move a mon.
func CancelMove(ctx context.Context, p *plugin.Plugin, cluster *cephv1.CephCluster, id string) (none plugin.Outcome, _ error) {
	d, err := readMon(ctx, p, cluster.Namespace, id)
	if err != nil {
		return none, err
	}
	if d.Annotations[names.MonRemovingAnnotation] != "" {
		return none, fmt.Errorf("mon %s is already being removed", id)
	}

	return plugin.Done("the request to move mon %s is withdrawn", id), RequestMove(ctx, p, d, false)
}

// readMon returns the Deployment of a mon.
func readMon(ctx context.Context, p *plugin.Plugin, namespace, id string) (*appsv1.Deployment, error) {
	key := client.ObjectKey{Namespace: namespace, Name: monspec.Name(id)}
	d, err := kube.Lookup[appsv1.Deployment](ctx, p.Client, key)
	if err != nil {
		return nil, plugin.Explain(err, "reading the Deployment of mon "+id)
	}
	if d == nil {
		return nil, fmt.Errorf("there is no mon %s in namespace %s (no Deployment %s)", id, namespace, key.Name)
	}
	return d, nil
}

// RequestMove sets the annotation on a mon's Deployment that asks the operator to replace the mon. If move is false, it removes it.
func RequestMove(ctx context.Context, p *plugin.Plugin, d *appsv1.Deployment, move bool) error {
	before := d.DeepCopy()
	delete(d.Annotations, names.MoveMonAnnotation)
	if move {
		metav1.SetMetaDataAnnotation(&d.ObjectMeta, names.MoveMonAnnotation, "true")
	}
	err := p.Client.Patch(ctx, d, client.MergeFrom(before))
	return plugin.Explain(err, "annotating Deployment "+d.Name)
}
