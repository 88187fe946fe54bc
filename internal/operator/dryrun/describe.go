package dryrun

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/api/meta"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/config"
	"github.com/castellan-storage/castellan/internal/ceph/conn"
	"github.com/castellan-storage/castellan/internal/ceph/status"
	"github.com/castellan-storage/castellan/internal/controller/osd/scan"
	"github.com/castellan-storage/castellan/internal/daemons/rollout"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/plugin/remote"
	"github.com/castellan-storage/castellan/internal/storage/pools"
)

// reconciliation is the dry run of one key of one controller. First explain runs the controller, and then describe adds
// its plan to the preview. It implements kit.Hook and kit.PlanHook.
type reconciliation struct {
	// run is shared by all reconciliations of a preview. It has the fields deps, edits and out.
	*run
	def kit.Definition
	key kit.Key

	// primary is the resource that was reconciled, or nil if the planner did not run. explain sets it and the fields below.
	primary kit.Object
	plan    kit.Plan
	// effects holds the descriptions of the plan's steps that change something. It is nil if the
	// primary resource is absent or skipped.
	effects map[string]bool
	// forecasts hold all remaining batches of the rollouts, of which the plan has only the next.
	forecasts []rollout.Forecast
	// scans are the device scans that nodes would run, which may format disks.
	scans []wire.Provision
}

// Before and After refuse every effect. A dry run executes none, so this is a second line of defense.
func (*reconciliation) Before(context.Context, kit.Effect) error       { return errWrite }
func (*reconciliation) After(context.Context, kit.Effect, error) error { return errWrite }

// Planning records the planner's inputs.
func (c *reconciliation) Planning(_ string, obj kit.Object, observed any) func() {
	c.primary = obj
	if o, ok := observed.(scan.Observed); ok {
		c.scans = scan.Outstanding(obj.(*cephv1.CephCluster), o)
	}
	return func() {}
}

// owner returns the name of the resource to which the preview attributes this plan.
func (c *reconciliation) owner() string {
	if c.primary != nil {
		return kit.Name(c.primary)
	}
	return kit.KindOf(c.def.Primary) + " " + c.key.String()
}

// explain runs the controller without executing its plan, and stores the result in c. The controller's own error goes into
// c.plan.Err, so only a panic is returned as an error.
func (c *reconciliation) explain(ctx context.Context) (err error) {
	defer recovered(&err)

	env := c.deps.Env
	env.Hook = c
	ctx = rollout.OnForecast(ctx, func(f rollout.Forecast) {
		// A later forecast for the same Deployments replaces the earlier one.
		superseded := func(earlier rollout.Forecast) bool {
			return earlier.Type == f.Type && maps.Equal(earlier.Deployments, f.Deployments)
		}
		c.forecasts = append(slices.DeleteFunc(c.forecasts, superseded), f)
	})

	// The first reconcile of some new resources only records a name in their status, and the second uses that name.
	// For such a resource, pretend that the status was written, and plan once more.
	for range 2 {
		var effects []kit.Effect
		effects, c.plan, err = c.def.Reconciler(env).(*kit.Reconciler).Explain(ctx, c.key)
		if err != nil || effects == nil {
			c.plan.Err = err
			return nil
		}

		c.effects = map[string]bool{}
		for _, e := range effects {
			c.effects[e.What] = true
		}

		edited := c.edits.get(c.def.Primary, c.key)
		isNew := edited != nil && edited.GetResourceVersion() == ""
		writesOwnStatus := c.plan.Status != nil && !c.def.Options.Report.Shared
		if !isNew || !writesOwnStatus || len(c.plan.Do) > 0 {
			break
		}
		c.edits.put(c.plan.Status)
	}
	return nil
}

// describe adds the result of explain to the preview: actions, restarts, waits, warnings and disks.
func (c *reconciliation) describe(ctx context.Context) error {
	ctx = kit.WithRequest(ctx, kit.Request{DryRunClient: c.deps.Env.Client})

	var steps kit.Each
	for _, obj := range c.plan.Create {
		steps = append(steps, kit.Create{Object: obj})
	}
	for _, obj := range c.plan.Apply {
		steps = append(steps, kit.Apply{Object: obj})
	}
	for _, obj := range c.plan.Delete {
		steps = append(steps, kit.Delete{Object: obj})
	}
	if err := c.addStep(ctx, append(steps, c.plan.Do...), nil); err != nil {
		return err
	}

	if _, invalid := kit.AsTerminal(c.plan.Err); invalid {
		note(&c.out.Refused, "%s: %v", c.owner(), c.plan.Err)
		return nil
	}

	// These waits are left out, because the preview shows their causes as restarts, disks or upgrades.
	redundantWaits := []string{rollout.ReasonRestarting, rollout.ReasonOrder, "PreparingDisks", "SpecChanged"}
	if len(c.out.Upgrades) > 0 {
		redundantWaits = append(redundantWaits, rollout.ReasonHealth)
	}

	for _, forecast := range c.forecasts {
		forecast.Owner = c.owner()
		if len(forecast.Batches) > 0 {
			restart := remote.Restart{Stage: forecast.Stage, Batches: forecast.Batches, Note: forecast.Note}
			if forecast.Obstacle != nil {
				restart.Obstacle = forecast.Obstacle.String()
				redundantWaits = append(redundantWaits, forecast.Obstacle.Reason)
			}
			c.out.Restarts = append(c.out.Restarts, restart)
			if forecast.Type == names.OSD {
				c.addFastPeering()
			}
		}

		for _, name := range slices.Sorted(maps.Keys(forecast.Deployments)) {
			if writtenWithoutRestart := forecast.Deployments[name]; writtenWithoutRestart {
				c.out.Writes = append(c.out.Writes, "update Deployment "+c.key.Namespace+"/"+name)
			}
		}
	}

	if w := c.plan.Wait; w != nil && !slices.Contains(redundantWaits, w.Reason) {
		note(&c.out.Waits, "%s: %s", c.owner(), w)
	}

	for _, next := range c.plan.Conditions {
		if next.Type == names.ConditionReady || !names.IsProblem(next.Type, next.Status) {
			continue
		}

		// A problem that the resource already reports is not a result of the edit.
		if now := meta.FindStatusCondition(kube.Conditions(c.primary), next.Type); now == nil || now.Message != next.Message {
			note(&c.out.Warnings, "%s: %s: %s", c.owner(), next.Type, next.Message)
		}
	}

	if c.plan.Err != nil {
		return c.plan.Err
	}
	return c.addDisks(ctx)
}

// addFastPeering adds the two commands around a rollout of OSDs: one shortens the mons' propose interval, and the other restores it.
func (c *reconciliation) addFastPeering() {
	for _, change := range []ceph.Change{
		config.Set("mon", rollout.ProposeInterval, rollout.FastProposeInterval, false), config.Remove("mon", rollout.ProposeInterval),
	} {
		c.out.Actions = append(c.out.Actions, remote.Action{
			Owner: c.owner(), Description: change.What, Command: change.Command.String(), If: "you have not set the option yourself",
		})
	}
}

// addStep adds an action, and those that it contains, to the preview. checks names the checks that must pass before it runs.
func (c *reconciliation) addStep(ctx context.Context, action kit.Action, checks []string) error {
	described := remote.Action{Owner: c.owner(), Description: action.String(), If: strings.Join(checks, " and ")}

	// Actions that wrap others are unwrapped, and writes to Kubernetes have their own list. Only a Ceph command, or an action
	// of a type that is not named here, reaches the end of the function.
	switch typed := action.(type) {
	case kit.Confirmed:
		return c.addStep(ctx, typed.Then, append(slices.Clip(checks), typed.Check.String()))
	case kit.WithEvent:
		if change, ok := typed.Then.(ceph.Change); ok && typed.Event.Reason == pools.ReasonDataMovement {
			if err := c.addPoolMove(ctx, change); err != nil {
				return err
			}
		}
		return c.addStep(ctx, typed.Then, checks)
	case kit.Sequence:
		return c.addStep(ctx, kit.Each(typed.Steps), checks)
	case interface{ Steps() kit.Each }:
		return c.addStep(ctx, typed.Steps(), checks)
	case kit.Each:
		for _, each := range typed {
			if err := c.addStep(ctx, each, checks); err != nil {
				return err
			}
		}
		return nil
	case kit.Create:
		return c.addWrite(ctx, typed, "create", typed.Object)
	case kit.Apply:
		return c.addWrite(ctx, typed, "update", typed.Object)
	case kit.Delete:
		return c.addWrite(ctx, typed, "delete", typed.Object)
	case pools.Create:
		return c.addStep(ctx, typed.Change, checks)
	case ceph.Change:
		described.Command = typed.Command.String()
		movesData := []string{"osd crush reweight", "osd crush set-device-class", "osd crush move", "mon enable_stretch_mode"}
		if slices.Contains(movesData, typed.Command.Prefix) {
			c.out.DataMoves = append(c.out.DataMoves, remote.DataMove{Pool: "*", Cause: typed.What})
		}
	}

	c.out.Actions = append(c.out.Actions, described)
	return nil
}

// addPoolMove adds to the preview that a change moves the data of a pool, and how much the pool stores.
func (c *reconciliation) addPoolMove(ctx context.Context, change ceph.Change) error {
	df, err := status.RecentDF(ctx, ceph.Recently(c.deps.Access.Dial(c.key.Namespace, conn.Config{})))
	move := remote.DataMove{Pool: fmt.Sprint(change.Command.Args["pool"]), Cause: change.What}
	for _, p := range df.Pools {
		if p.Name == move.Pool {
			move.StoredBytes = p.Stats.Stored
		}
	}
	c.out.DataMoves = append(c.out.DataMoves, move)
	return err
}

// addWrite adds a write to Kubernetes to the preview, unless it changes nothing or a rollout's forecast covers it.
// verb is "create", "update" or "delete". An update is shown as a creation if the object is absent, and as a restart if
// it changes a pod template.
func (c *reconciliation) addWrite(ctx context.Context, action kit.Action, verb string, obj kit.Object) error {
	if !c.effects[action.String()] {
		return nil
	}

	if verb == "update" {
		for _, f := range c.forecasts {
			if _, rolled := f.Deployments[obj.GetName()]; rolled && kit.KindOf(obj) == "Deployment" {
				return nil
			}
		}

		live, err := kube.NewLike(c.deps.Env.Client.Scheme(), obj)
		if err != nil {
			return err
		}
		after := live.DeepCopyObject().(kit.Object)
		found, err := kube.Get(ctx, c.deps.Env.Live, client.ObjectKeyFromObject(obj), live)
		switch {
		case err != nil:
			return err
		case !found:
			verb = "create"
		case templateOf(live) != nil:
			// A change of the pod template restarts the pods, so it is shown as a restart.
			if err := kit.DryRun(ctx, obj, after); err != nil {
				return err
			}
			if !equality.Semantic.DeepEqual(templateOf(live), templateOf(after)) {
				c.out.Restarts = append(c.out.Restarts, remote.Restart{Owner: c.owner(), Type: names.DaemonType(kit.Name(obj))})
				return nil
			}
		}
	}

	if verb == "create" && kit.KindOf(obj) == "PersistentVolumeClaim" {
		note(&c.out.Unforeseen, "the volumes of new PVCs are formatted once they are bound, and data moves to those that become OSDs")
	}

	// A node's earlier Job is deleted to make way for that of its new scan.
	if verb == "delete" && kit.KindOf(obj) == "Job" && len(c.scans) > 0 {
		verb = "recreate"
	}
	note(&c.out.Writes, "%s %s", verb, kit.Name(obj))
	return nil
}

func templateOf(obj kit.Object) *corev1.PodTemplateSpec {
	switch o := obj.(type) {
	case *appsv1.Deployment:
		return &o.Spec.Template
	case *appsv1.DaemonSet:
		return &o.Spec.Template
	}
	return nil
}
