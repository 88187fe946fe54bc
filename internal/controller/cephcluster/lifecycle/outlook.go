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
	Refusal error
	// Warnings are the warning events that accepting the image would cause.
	Warnings []string
	// Health describes the result of the health check. It is "" for an external cluster.
	Health string
	// NoReturn describes the step after which the change cannot be reverted, or is "" if it always can.
	NoReturn string
}

// Assume plans as if the version Job had found version in the desired image. It is for dry runs.
func (c *Controller) Assume(ctx context.Context, cl *cephv1.CephCluster, version release.Version) (outlook Outlook, _ error) {
	observed, err := c.Observe(ctx, cl)
	if err != nil {
		return outlook, err
	}

	observed.JobOutput = "ceph version " + version.String()

	if cl.Spec.IsExternal() {
		outlook.Unused = !runsDaemons(observed.Stored)
		imageAccepted := planImage(cl, observed).Conditions[0]
		if imageAccepted.Status == metav1.ConditionFalse {
			outlook.Refusal = errors.New(imageAccepted.Message)
		}
		return outlook, nil
	}

	var plan kit.Plan
	planVersion(cl, observed, &plan)
	outlook.Refusal = plan.Err

	outlook.Health = "passes with " + observed.Health.Status
	for _, event := range plan.Events {
		if event.Warning {
			outlook.Warnings = append(outlook.Warnings, event.Message)
		}
	}

	if cl.Spec.SkipUpgradeChecks {
		outlook.Health = "not checked, because of spec.skipUpgradeChecks"
	} else if wait := cmp.Or(plan.Wait, rollout.HealthGate(names.Mon, observed.Health)); wait != nil {
		outlook.Health = wait.String()
	}

	// The change has a point of no return if the current version could not start on the stores that the new one leaves.
	if from := observed.Running.Oldest(names.Mon); !from.IsZero() && !from.CanFollow(version) {
		outlook.NoReturn = fmt.Sprintf("the restart of the last mon; after that, Ceph %s is refused", from)
	}
	return outlook, nil
}
