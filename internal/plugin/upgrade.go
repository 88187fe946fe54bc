package plugin

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/daemons/rollout"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
)

// settled reports whether the CephCluster's own daemons match its newest spec.
func settled(c *cephv1.CephCluster) bool {
	s := c.Status
	return s.ObservedGeneration >= c.Generation && cephv1.IsConditionTrue(s.Conditions, names.ConditionReady) &&
		!cephv1.IsConditionTrue(s.Conditions, names.ConditionProgressing)
}

// daemonMetadata lists the Deployments that may be in a rollout, with only their metadata. Once the
// cluster is settled, that leaves out its own daemons, of which there may be thousands.
func (p *Plugin) daemonMetadata(ctx context.Context, c *cephv1.CephCluster) (all []*appsv1.Deployment, _ error) {
	var apps []string
	for _, d := range names.Daemons() {
		if d.OwnerKind != "" || !settled(c) {
			apps = append(apps, d.Type.App())
		}
	}
	selector, err := labels.Parse("app in (" + strings.Join(apps, ",") + ")")
	if err != nil {
		return nil, err
	}
	list := &metav1.PartialObjectMetadataList{}
	list.SetGroupVersionKind(appsv1.SchemeGroupVersion.WithKind("DeploymentList"))
	if err := p.Client.List(ctx, list, client.InNamespace(c.Namespace), client.MatchingLabelsSelector{Selector: selector}); err != nil {
		return nil, Explain(err, "listing the daemons' Deployments")
	}
	for i := range list.Items {
		all = append(all, &appsv1.Deployment{ObjectMeta: list.Items[i].ObjectMeta})
	}
	return all, nil
}

// firstPendingStage returns the first stage that is not done.
func firstPendingStage(stages []rollout.Stage) rollout.Stage {
	return stages[slices.IndexFunc(stages, func(s rollout.Stage) bool { return s.Left > 0 })]
}

// upgradeLine summarizes the stages of an upgrade, one of which is not done.
func upgradeLine(stages []rollout.Stage) (progress, left string) {
	daemons := 0
	for _, s := range stages {
		daemons += s.Left
	}
	s := firstPendingStage(stages)
	progress = fmt.Sprintf("%s at %d of %d, %d daemon(s) to go", stageName(s), s.Done, s.Done+s.Left, daemons)
	return progress, rollout.About(rollout.TimeLeft(stages)) + " left"
}

func stageName(s rollout.Stage) string { return strings.TrimSpace(string(s.Type) + " " + s.Owner) }

func upgradeRows(stages []rollout.Stage) (rows [][]string) {
	for _, s := range stages {
		left := "-"
		if s.Time > 0 {
			left = rollout.About(s.Time)
		}
		rows = append(rows, []string{stageName(s), fmt.Sprintf("%d of %d", s.Done, s.Done+s.Left), left})
	}
	return rows
}

// rolloutProgress polls a cluster's rollouts once. It also returns the number of Deployments that it read.
func (p *Plugin) rolloutProgress(ctx context.Context, key client.ObjectKey) (Progress, int, error) {
	c := &cephv1.CephCluster{}
	if err := p.Client.Get(ctx, key, c); err != nil {
		return Progress{}, 0, Explain(err, "reading the CephCluster "+key.String())
	}
	all, err := p.daemonMetadata(ctx, c)
	if err != nil {
		return Progress{}, 0, err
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
		return Progress{Line: progress + ", " + left + detail, Key: progress + detail}, len(all), nil
	}
	switch {
	case settled(c) && len(restarted) == 0:
		return Progress{Done: true}, len(all), nil
	case settled(c):
		detail = "waiting for the rollout of " + kit.Few(restarted) + " to end"
	case c.Status.ObservedGeneration < c.Generation && cephv1.IsConditionTrue(c.Status.Conditions, names.ConditionReady):
		detail = "the newest spec is not in effect yet"
	}
	return Progress{Line: detail, Key: detail}, len(all), nil
}

// WatchRollouts prints progress until the cluster matches its spec and no daemon is being restarted.
// It outlasts an outage of the API server, and fails if it is interrupted, the first poll fails or the cluster is gone.
func (p *Plugin) WatchRollouts(ctx context.Context, w Target) error {
	c, err := p.Cluster(ctx, w)
	if err != nil {
		return err
	}
	s := &screen{out: p.Out, terminal: p.Terminal, width: p.Width}
	for first := true; ; first = false {
		v, read, err := p.rolloutProgress(ctx, client.ObjectKeyFromObject(c))
		switch {
		case v.Done, err != nil && first, apierrors.IsNotFound(err):
			return cmp.Or(s.end(""), err)
		case err != nil:
			v = Progress{Line: "status unavailable: " + err.Error(), Key: "unseen"}
		}
		if ctx.Err() == nil {
			if err := s.show(v); err != nil {
				return err
			}
		}
		select {
		case <-ctx.Done():
			return cmp.Or(s.end(""), fmt.Errorf("stopped watching, and the operator continues: %w", context.Cause(ctx)))
		case <-time.After(cmp.Or(p.PollInterval, 2*time.Second+time.Duration(read)*10*time.Millisecond)):
		}
	}
}
