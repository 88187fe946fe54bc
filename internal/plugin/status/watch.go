package status

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/daemons/rollout"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/plugin/display"
)

// poll is the state of the rollouts at one moment.
type poll struct {
	// done means that the cluster matches its spec, and that no daemon is being restarted.
	done bool
	// progress and timeLeft are set during an upgrade.
	progress, timeLeft string
	// state says what the operator is doing or waiting for. remedy is what the user can do about that.
	state  string
	remedy advice.Remedy
	// deployments is the number of Deployments that were read. The interval between polls grows with it.
	deployments int
}

// pollRollouts reads the state of a cluster's rollouts once.
func pollRollouts(ctx context.Context, p *plugin.Plugin, key client.ObjectKey) (poll, error) {
	cluster := &cephv1.CephCluster{}
	if err := p.Client.Get(ctx, key, cluster); err != nil {
		return poll{}, plugin.Explain(err, "reading the CephCluster "+key.String())
	}
	all, err := daemonMetadata(ctx, p, cluster)
	if err != nil {
		return poll{}, err
	}

	var restarting []string
	for _, d := range all {
		if rollout.Stopped(d) && !kube.Skipped(d) {
			restarting = append(restarting, d.Name)
		}
	}

	result := poll{state: cmp.Or(cluster.Status.Message, "waiting for the operator"), deployments: len(all)}
	if problem, found := mainProblem(cluster); found {
		result.state = problem.Statement()
		if !plugin.InProgress(problem, p.Now()) {
			result.remedy = problem.Remedy
		}
	}

	stages := rollout.Upgrade(ctx, p.Client, cluster, all, p.Now())
	if stages != nil {
		result.progress, result.timeLeft = upgradeLine(stages)
	}

	// The order of the cases matters. A settled CephCluster is not enough to be done, because the daemons of other
	// resources, such as a CephFilesystem, may still be upgraded or restarted.
	switch {
	// An upgrade is under way, and only the daemons of another resource are left.
	case stages != nil && settled(cluster):
		kind := strings.ToLower(firstPendingStage(stages).Type.Row().OwnerKind)
		result.state = "waiting for the daemons of a " + kind
	case stages != nil:
		// An upgrade is under way. The state stays the CephCluster's message, which names the daemon or the obstacle.
	case settled(cluster) && len(restarting) == 0:
		result.done = true
	case settled(cluster):
		result.state = "waiting for the rollout of " + kit.Few(restarting) + " to end"
	case cluster.Status.ObservedGeneration < cluster.Generation && cephv1.IsConditionTrue(cluster.Status.Conditions, names.ConditionReady):
		result.state = "the newest spec is not in effect yet"
	}
	return result, nil
}

// mainProblem returns the problem that keeps a cluster from being ready, or else the first that degrades it or is work in progress.
func mainProblem(cluster *cephv1.CephCluster) (cephv1.Problem, bool) {
	// A summary has the reason of its first problem, which is stored under the component or condition that reports it.
	problems := kube.Problems(cluster)
	for _, summary := range []cephv1.ConditionType{names.ConditionReady, names.ConditionDegraded, names.ConditionProgressing} {
		reason := string(plugin.ConditionOf(cluster, summary).Reason)
		if i := slices.IndexFunc(problems, func(p cephv1.Problem) bool { return p.Reason == reason }); i >= 0 {
			return problems[i], true
		}
	}
	return cephv1.Problem{}, false
}

// show writes the state if it has changed, and updates the line of progress.
func (v poll) show(log *display.Log) {
	if log.Changed("state", v.state+v.remedy.String()) {
		page := log.Page()
		page.Text(v.state)
		plugin.WriteRemedy(page, v.remedy)
	}

	if v.progress != "" {
		log.Progress(v.progress+", "+v.timeLeft, v.progress)
	}
}

// Watch prints progress until the cluster matches its spec and no daemon is being restarted.
// It outlasts an outage of the API server, and fails if it is interrupted, the first poll fails or the cluster is gone.
func Watch(ctx context.Context, p *plugin.Plugin, target plugin.Target) error {
	c, err := p.Cluster(ctx, target)
	if err != nil {
		return err
	}

	log := display.NewLog(p.Out)
	for first := true; ; first = false {
		latest, err := pollRollouts(ctx, p, client.ObjectKeyFromObject(c))
		switch {
		case latest.done, err != nil && first, apierrors.IsNotFound(err):
			return cmp.Or(log.End(), err)
		case err != nil:
			latest = poll{state: "status unavailable: " + err.Error()}
		}

		if ctx.Err() == nil {
			latest.show(log)
		}
		if err := log.Err(); err != nil {
			return err
		}

		// A large cluster is polled less often.
		interval := cmp.Or(p.PollInterval, 2*time.Second+time.Duration(latest.deployments)*10*time.Millisecond)
		select {
		case <-ctx.Done():
			return cmp.Or(log.End(), plugin.StoppedWatching(ctx))
		case <-time.After(interval):
		}
	}
}
