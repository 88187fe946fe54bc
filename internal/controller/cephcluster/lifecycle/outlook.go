package lifecycle

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/daemons/rollout"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/release"
)

// Outlook is how the controller would judge a new image now.
type Outlook struct {
	// Unused means that the cluster is external and runs no daemons, so that its image has no effect.
	Unused bool
	// Refusal is set if the image would not be accepted.
	Refusal  error
	Warnings []string
	// Health describes the result of the health check. It is "" for an external cluster.
	Health string
	// NoReturn says from when the change cannot be reverted, or is "" if it always can.
	NoReturn string
}

// Assume plans as if the version Job had found v in the desired image. It is for dry runs.
func (c *Controller) Assume(ctx context.Context, cl *cephv1.CephCluster, v release.Version) (o Outlook, _ error) {
	observed, err := c.Observe(ctx, cl)
	if err != nil {
		return o, err
	}
	observed.JobOutput = "ceph version " + v.String()
	if cl.Spec.IsExternal() {
		o.Unused = !runsDaemons(observed.Stored)
		if c := planImage(cl, observed).Conditions[0]; c.Status == metav1.ConditionFalse {
			o.Refusal = errors.New(c.Message)
		}
		return o, nil
	}
	var p kit.Plan
	planVersion(cl, observed, &p)
	o.Refusal = p.Err
	o.Health = "passes with " + observed.Health.Status
	for _, e := range p.Events {
		if e.Warning {
			o.Warnings = append(o.Warnings, e.Message)
		}
	}
	if cl.Spec.SkipUpgradeChecks {
		o.Health = "not checked, because of spec.skipUpgradeChecks"
	} else if w := cmp.Or(p.Wait, rollout.HealthGate(names.Mon, observed.Health)); w != nil {
		o.Health = w.String()
	}
	if from := observed.Running.Oldest(names.Mon); !from.IsZero() && !from.CanFollow(v) {
		o.NoReturn = fmt.Sprintf("the restart of the last mon; after that, Ceph %s is refused", from)
	}
	return o, nil
}
