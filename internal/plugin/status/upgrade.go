package status

import (
	"context"
	"fmt"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/daemons/rollout"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/plugin/display"
)

// settled reports whether the CephCluster's own daemons match its newest spec.
func settled(c *cephv1.CephCluster) bool {
	s := c.Status
	return s.ObservedGeneration >= c.Generation && cephv1.IsConditionTrue(s.Conditions, names.ConditionReady) &&
		!cephv1.IsConditionTrue(s.Conditions, names.ConditionProgressing)
}

// daemonMetadata lists the Deployments that may be in a rollout, with only their metadata. Once the CephCluster is settled,
// it lists only the daemons of other resources, such as MDSs and gateways, because there may be thousands of OSDs.
func daemonMetadata(ctx context.Context, p *plugin.Plugin, c *cephv1.CephCluster) (all []*appsv1.Deployment, _ error) {
	var apps []string
	for _, d := range names.Daemons() {
		if d.OwnerKind != "" || !settled(c) {
			apps = append(apps, d.Type.App())
		}
	}

	selector, _ := labels.Parse("app in (" + strings.Join(apps, ",") + ")") // the apps are constants

	list := &metav1.PartialObjectMetadataList{}
	list.SetGroupVersionKind(appsv1.SchemeGroupVersion.WithKind("DeploymentList"))
	if err := p.Client.List(ctx, list, client.InNamespace(c.Namespace), client.MatchingLabelsSelector{Selector: selector}); err != nil {
		return nil, plugin.Explain(err, "listing the daemons' Deployments")
	}

	for i := range list.Items {
		all = append(all, &appsv1.Deployment{ObjectMeta: list.Items[i].ObjectMeta})
	}
	return all, nil
}

// firstPendingStage returns the first stage that is not done. There must be one.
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

func upgradeRows(stages []rollout.Stage) (rows []display.Row) {
	for _, s := range stages {
		left := "-"
		if s.Time > 0 {
			left = rollout.About(s.Time)
		}
		rows = append(rows, display.Row{Cells: []string{stageName(s), fmt.Sprintf("%d of %d", s.Done, s.Done+s.Left), left}})
	}
	return rows
}
