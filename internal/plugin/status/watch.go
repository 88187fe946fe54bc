package status

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/daemons/rollout"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/plugin"
)

// poll is the state of the rollouts at one moment.
type poll struct {
	// Line includes the time left. Key changes only when the state does.
	Line, Key string
	Done      bool
}

// rolloutProgress polls a cluster's rollouts once. It also returns the number of Deployments that it read.
func rolloutProgress(ctx context.Context, p *plugin.Plugin, key client.ObjectKey) (poll, int, error) {
	c := &cephv1.CephCluster{}
	if err := p.Client.Get(ctx, key, c); err != nil {
		return poll{}, 0, plugin.Explain(err, "reading the CephCluster "+key.String())
	}
	all, err := daemonMetadata(ctx, p, c)
	if err != nil {
		return poll{}, 0, err
	}
	var restarted []string
	for _, d := range all {
		if rollout.Stopped(d) && !kube.Skipped(d) {
			restarted = append(restarted, d.Name)
		}
	}
	detail := cmp.Or(c.Status.Message, "waiting for the operator")
	if stages := rollout.Upgrade(ctx, p.Client, c, all, p.Now()); stages != nil {
		detail = "; " + detail
		if settled(c) {
			kind := strings.ToLower(firstPendingStage(stages).Type.Row().OwnerKind)
			detail = "; if this lasts, run kubectl castellan -n " + c.Namespace + " why " + kind + "/NAME"
		}
		progress, left := upgradeLine(stages)
		return poll{Line: progress + ", " + left + detail, Key: progress + detail}, len(all), nil
	}
	switch {
	case settled(c) && len(restarted) == 0:
		return poll{Done: true}, len(all), nil
	case settled(c):
		detail = "waiting for the rollout of " + kit.Few(restarted) + " to end"
	case c.Status.ObservedGeneration < c.Generation && cephv1.IsConditionTrue(c.Status.Conditions, names.ConditionReady):
		detail = "the newest spec is not in effect yet"
	}
	return poll{Line: detail, Key: detail}, len(all), nil
}

// Watch prints progress until the cluster matches its spec and no daemon is being restarted.
// It outlasts an outage of the API server, and fails if it is interrupted, the first poll fails or the cluster is gone.
func Watch(ctx context.Context, p *plugin.Plugin, w plugin.Target) error {
	c, err := p.Cluster(ctx, w)
	if err != nil {
		return err
	}
	s := p.NewScreen()
	for first := true; ; first = false {
		v, read, err := rolloutProgress(ctx, p, client.ObjectKeyFromObject(c))
		switch {
		case v.Done, err != nil && first, apierrors.IsNotFound(err):
			return cmp.Or(s.End(""), err)
		case err != nil:
			v = poll{Line: "status unavailable: " + err.Error(), Key: "unseen"}
		}
		if ctx.Err() == nil {
			if err := s.Show(v.Line, v.Key); err != nil {
				return err
			}
		}
		select {
		case <-ctx.Done():
			return cmp.Or(s.End(""), fmt.Errorf("stopped watching, and the operator continues: %w", context.Cause(ctx)))
		case <-time.After(cmp.Or(p.PollInterval, 2*time.Second+time.Duration(read)*10*time.Millisecond)):
		}
	}
}
