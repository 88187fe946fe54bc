package operator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/cluster/former"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/state"
)

// errConflict restarts the manager when a former operator starts or stops, or another replica has migrated the state. A former
// operator is one that Castellan replaces: Rook or ceph-csi-operator.
var errConflict = errors.New("a former operator has started or stopped, or the state's version has changed")

// conflictPollInterval is how often to look for former operators.
const conflictPollInterval = 5 * time.Second

// conflict returns a message that names the running operators which manage the same objects as the
// listed controllers, or "" if there is none.
func (p *process) conflict(ctx context.Context, watched scope, list []entry) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()

	hasRights := func(o former.Operator) (bool, error) { return p.hasRights(ctx, watched, o) }
	found, err := former.FindIf(ctx, p.live, p.operator.Namespace, hasRights)
	if err != nil {
		return "", err
	}

	// If Castellan was installed with Rook's manifest, it has Rook's arguments and finds itself. Only its image tells it apart.
	found = slices.DeleteFunc(found, func(o former.Operator) bool { return o.Image == cmp.Or(p.operator.FullImage, p.operator.Image) })

	var running []string
	for _, product := range []former.Product{former.Rook, former.CSI} {
		namespaces := watched.namespaces
		if product == former.CSI {
			namespaces = watched.withCSI()
		}

		i := slices.IndexFunc(found, func(o former.Operator) bool { return o.Product == product && o.Running && o.Watches(namespaces) })

		// A former operator is in the way only if one of the listed controllers does the same work.
		replacesProduct := func(e entry) bool { return isCSI(e) == (product == former.CSI) }
		if i >= 0 && slices.ContainsFunc(list, replacesProduct) {
			running = append(running, found[i].String())
		}
	}

	if len(running) == 0 {
		return "", nil
	}
	return "Castellan changes nothing while another operator runs: " +
		strings.Join(running, ", ") + ". Scale its Deployment to 0 and wait until its pod is gone", nil
}

// refusals holds the clusters that cannot be adopted.
type refusals struct {
	// byNamespace holds the reason for each cluster.
	byNamespace map[string]string
	// standByReason, if set, says why no controller may run at all. That happens if a cluster is refused before Castellan runs
	// anything. Castellan then adopts no other cluster either, nor the CSI drivers that they share, so that Rook can come back
	// for all of them.
	standByReason string
}

// unadoptable finds the managed clusters that only Rook can run.
func (p *process) unadoptable(ctx context.Context, watched scope) (refused refusals, err error) {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()

	if len(watched.namespaces) == 0 {
		watched, err = namespacesInUse(ctx, p.live)
		if err != nil {
			return refused, err
		}
	}

	refused.byNamespace = map[string]string{}
	for _, namespace := range watched.namespaces {
		why, err := former.Unadoptable(ctx, p.live, namespace)
		if err != nil && !apierrors.IsForbidden(err) { // without permissions, nothing in the namespace is adopted anyway
			return refused, err
		}
		if why != "" {
			refused.byNamespace[namespace] = fmt.Sprintf("Castellan cannot adopt the mon Deployments in namespace %s. Go back to Rook: %s", namespace, why)
			refused.standByReason = refused.byNamespace[namespace]
		}
	}
	if refused.standByReason == "" {
		return refused, nil
	}

	// Castellan stands by only if it owns no Deployment yet.
	for _, namespace := range watched.namespaces {
		own, err := kube.List(ctx, p.live, &appsv1.DeploymentList{}, client.InNamespace(namespace), client.HasLabels{names.OwnedLabel}, client.Limit(1))
		if err != nil && !apierrors.IsForbidden(err) {
			return refused, fmt.Errorf("listing the Deployments in namespace %s: %w", namespace, err)
		}
		if len(own.Items) > 0 {
			refused.standByReason = ""
			break
		}
	}
	return refused, nil
}

// gate returns a kit.Options.Gate that blocks the objects in refused namespaces. next, which may be nil, gets the others.
func (r refusals) gate(next func(kit.Object) *kit.Plan) func(kit.Object) *kit.Plan {
	return func(obj kit.Object) *kit.Plan {
		if why := r.byNamespace[obj.GetNamespace()]; why != "" {
			return &kit.Plan{Wait: &kit.Wait{Reason: reasonUnadoptable, Message: why, Severity: cephv1.Blocked}}
		}
		if next == nil {
			return nil
		}
		return next(obj)
	}
}

// hasRights reports whether a former operator has the RBAC permissions to act in a managed namespace. Without this check,
// any tenant could stop Castellan by naming a Deployment like a former operator's.
func (p *process) hasRights(ctx context.Context, watched scope, operator former.Operator) (_ bool, err error) {
	if len(watched.namespaces) == 0 {
		watched, err = namespacesInUse(ctx, p.live, p.operator.Namespace)
		if err != nil {
			return false, err
		}
	}
	return operator.HasRights(ctx, p.live, watched.withCSI())
}

// controllersAllowedToRun returns the controllers to run, in one of three situations:
//
//   - If a former operator runs or must come back, or the state needs a later release, the operator stands by. It then runs
//     only the conflict controllers, which report that.
//   - If a cluster cannot be adopted while Castellan already runs others, the controllers in list run too, but skip its namespace.
//   - Otherwise, the conflict controllers and all of list run.
//
// It also starts a goroutine that polls until ctx is done, and calls changed once this decision is out of date.
func (p *process) controllersAllowedToRun(
	ctx context.Context, watched scope, stamp state.Stamp, list []entry, changed func(),
) (run []entry, standsBy bool, _ error) {
	conflict, err := p.conflict(ctx, watched, list)
	if err != nil {
		return nil, false, err
	}

	var refused refusals
	if slices.ContainsFunc(list, func(e entry) bool { return !isCSI(e) }) {
		refused, err = p.unadoptable(ctx, watched)
		if err != nil {
			return nil, false, err
		}
	}

	// A cluster that cannot be adopted comes first, because stopping the former operator would not help then.
	problem := cephv1.Problem{Reason: reasonFormerOperator, Message: conflict}
	if refused.standByReason != "" {
		problem = cephv1.Problem{Reason: reasonUnadoptable, Message: refused.standByReason}
	} else if err := state.Current().CheckReadable(stamp); err != nil {
		problem = cephv1.Problem{
			Reason:  reasonNewerState,
			Message: "the operator changes nothing, and the daemons keep running: " + err.Error(),
			Remedy:  advice.Do("install that release of the operator again").Guide("operations/upgrading.md#go-back-to-an-earlier-release"),
		}
	}

	poll := onceOutdated(conflictPollInterval, changed, func(ctx context.Context) bool {
		// Only existing refusals are checked again. A new one arises only if Rook runs, which restarts the manager anyway.
		if len(refused.byNamespace) > 0 {
			if now, err := p.unadoptable(ctx, watched); err == nil && !maps.Equal(now.byNamespace, refused.byNamespace) {
				return true
			}
		}

		if now, err := state.Read(ctx, p.live, p.operator.Namespace); err == nil && now != stamp {
			return true
		}

		now, err := p.conflict(ctx, watched, list)
		if err != nil && ctx.Err() == nil {
			p.log.Error(err, "looking for former operators")
		}
		return err == nil && now != conflict
	})

	// The manager would start the poll only after the caches have synced.
	go func() { _ = poll(ctx) }() // it returns no error

	// The conflict controllers also run if there is no conflict, to remove the condition.
	for _, kind := range []string{"CephCluster", "Driver"} {
		if i := slices.IndexFunc(list, func(e entry) bool { return kit.KindOf(e.Primary) == kind }); i >= 0 {
			def := defineConflict(list[i].Primary, problem)
			run = append(run, entry{def.Options.Name, list[i].group, def})
		}
	}

	if problem.Message != "" {
		p.log.Error(errors.New(problem.Message), "standing by")
		return run, true, nil
	}

	for _, e := range list {
		if !isCSI(e) {
			e.Options.Gate = refused.gate(e.Options.Gate)
		}
		run = append(run, e)
	}
	return run, false, nil
}

// The reasons of names.ConditionOperatorConflict.
const (
	// reasonFormerOperator means that Rook or ceph-csi-operator still runs.
	reasonFormerOperator = "FormerOperatorRunning"
	// reasonUnadoptable means that the cluster's release of Rook or Ceph cannot be adopted.
	reasonUnadoptable = "Unadoptable"
	// reasonNewerState means that a later release has stored state that this one would misread.
	reasonNewerState = "NewerState"
)

// defineConflict returns the conflictController for the objects of one kind. A problem without a message removes the condition.
func defineConflict(kind kit.Object, problem cephv1.Problem) kit.Definition {
	return kit.Define(conflictController{kind, problem}, kit.Options{
		Name: "conflict-" + strings.ToLower(kit.KindOf(kind)), Concurrency: 1, Report: kit.Report{None: true},
	})
}

// conflictController reports that Castellan stands by because another operator is running, or must run first.
// It is the only controller that runs then, and it writes nothing but its condition.
type conflictController struct {
	kind    kit.Object
	problem cephv1.Problem
}

// New implements kit.Controller.
func (c conflictController) New() kit.Object { return c.kind.DeepCopyObject().(kit.Object) }

// Observe implements kit.Controller.
func (conflictController) Observe(context.Context, kit.Object) (struct{}, error) {
	return struct{}{}, nil
}

// Plan implements kit.Controller.
func (c conflictController) Plan(kit.Object, struct{}) kit.Plan {
	if c.problem.Message == "" {
		return kit.Plan{Conditions: []kit.Condition{{Type: names.ConditionOperatorConflict}}}
	}
	return kit.Plan{
		Conditions: []kit.Condition{kit.Reporting(names.ConditionOperatorConflict, c.problem)},
		// The other operator may drop the condition, so it is restored periodically.
		Wait: &kit.Wait{Reason: c.problem.Reason, Message: c.problem.Message, Severity: cephv1.Blocked, For: 30 * time.Second},
	}
}

// Teardown implements kit.Controller.
func (c conflictController) Teardown(obj kit.Object, s struct{}) kit.Plan { return c.Plan(obj, s) }
