package cluster

import (
	"context"
	"fmt"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/cluster/downtime"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/plugin"
)

// Start withdraws the request to stop, and waits until the operator has started the daemons.
func Start(ctx context.Context, p *plugin.Plugin, cluster *cephv1.CephCluster) (none plugin.Outcome, _ error) {
	if err := p.Annotate(ctx, cluster, names.StopAnnotation, func() string { return "" }); err != nil {
		return none, err
	}
	if downtime.StateOf(cluster).Phase == downtime.Running {
		return plugin.Done("the cluster is not stopped"), nil
	}

	err := p.AwaitOperator(ctx, cluster, plugin.ConditionProgress(names.ConditionStopped), func() (bool, error) {
		if downtime.Requested(cluster) {
			return false, fmt.Errorf("the annotation %s has been set again, perhaps by a GitOps tool, so the cluster stops", names.StopAnnotation)
		}
		return downtime.StateOf(cluster).Phase == downtime.Running, nil
	})

	return plugin.Outcome{Message: "all daemons were started", Notes: []string{
		"Start your applications once `kubectl castellan -n " + cluster.Namespace + " status` shows the phase Ready",
	}}, err
}
