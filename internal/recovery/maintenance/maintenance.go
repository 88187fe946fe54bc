// Package maintenance stops mons and OSDs, keeps the operator away from them, and gives each an idle pod with its store.
//
// That "maintenance pod" belongs to a copy of the daemon's Deployment. A daemon is "paused" while its own Deployment is scaled
// to zero and has the label that keeps the operator away.
//
// Start and Stop are the plugin's commands. The repair of the mons and the restore use the functions in daemons.go.
package maintenance

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/client-go/util/retry"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/budget"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/kube/cli"
	monspec "github.com/castellan-storage/castellan/internal/mon/spec"
	osdspec "github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/recovery"
)

// Options holds the flags of maintenance start.
type Options struct {
	// Image replaces the daemon's image in the maintenance pod. Confirm is the word that was given with --confirm.
	Image, Confirm string
	// SkipInit leaves out the init containers, for a store that they cannot activate.
	SkipInit bool
}

// Daemons returns the names of the mons' and OSDs' Deployments.
func Daemons(ctx context.Context, c recovery.Cluster) ([]string, error) {
	all, err := c.Daemons(ctx, monspec.App, osdspec.App)
	return recovery.DeploymentNames(all), err
}

// maintained is a mon or OSD. copied is its maintenance Deployment, or nil.
type maintained struct {
	recovery.Cluster
	daemon, copied *appsv1.Deployment
}

// find reads a mon or OSD by the name of its Deployment, or by one such as osd.3. It fails during a repair of the mons, and if the
// user lacks the permissions for a maintenance.
func find(ctx context.Context, cluster recovery.Cluster, name string) (maintained, error) {
	target := maintained{Cluster: cluster}
	all, err := target.Daemons(ctx, monspec.App, osdspec.App)
	if err != nil {
		return target, err
	}

	if err := recovery.NoRepair(target.Object); err != nil {
		return target, err
	}

	deployment := "rook-ceph-" + strings.NewReplacer("rook-ceph-", "", copySuffix, "", ".", "-").Replace(name)
	i := slices.Index(recovery.DeploymentNames(all), deployment)
	if i < 0 {
		return target, fmt.Errorf("there is no mon or OSD %q in namespace %s; there are %s",
			name, target.Namespace, cmp.Or(kit.Few(recovery.DeploymentNames(all)), "none"))
	}
	target.daemon = all[i]

	target.copied, err = kube.Lookup[appsv1.Deployment](ctx, cluster.Client, target.Key(target.daemon.Name+copySuffix))
	if err != nil {
		return target, err
	}
	return target, cluster.Require(ctx, target.Namespace, "create,patch,delete deployments.apps", "list pods")
}

// Start replaces a daemon's pod with one that has its store and runs nothing. Stopping a
// running daemon needs a confirmation unless the disruption budget allows it.
func Start(ctx context.Context, cluster recovery.Cluster, name string, opt Options) (none cli.Outcome, _ error) {
	target, err := find(ctx, cluster, name)
	if err != nil {
		return none, err
	}

	daemon := target.daemon
	// The replacement stops and starts this Deployment itself, and may destroy the OSD.
	if osdspec.Replacing(daemon.Annotations) {
		return none, fmt.Errorf("%s is being replaced or removed: finish or cancel that first", name)
	}

	// A refusal of the budget is not final, because maintenance may be the only way to repair a degraded cluster.
	if err := target.claimBudget(ctx); err != nil {
		if err := cluster.Confirm(fmt.Sprintf("stopping %s may interrupt I/O (%v)", name, err), "yes-really-stop", opt.Confirm); err != nil {
			return none, err
		}
	}

	adjust := func(_ *appsv1.Deployment, pod *corev1.PodSpec) {
		pod.Containers[0].Image = cmp.Or(opt.Image, pod.Containers[0].Image)
		if opt.SkipInit {
			pod.InitContainers = nil
		}
	}

	cluster.Progress("Stopping %s", daemon.Name)
	if err := Pause(ctx, cluster, daemon); err != nil {
		return none, err
	}

	if target.needsNewPod(opt) {
		if err := StopPods(ctx, cluster, daemon); err != nil {
			return none, err
		}
	}

	pods, err := StartPods(ctx, cluster, adjust, daemon)
	if err != nil {
		return none, fmt.Errorf("%w; run this again, with --skip-init if the store cannot be activated, or run `maintenance stop %s`", err, name)
	}

	return cli.Outcome{Message: daemon.Name + " is in maintenance", Notes: []string{
		fmt.Sprintf("Enter it with `kubectl -n %s exec -it %s -- bash`", target.Namespace, pods[daemon.Name].Name),
		fmt.Sprintf("End it with `kubectl castellan -n %s maintenance stop %s`", target.Namespace, daemon.Name),
	}}, nil
}

// needsNewPod reports whether any earlier maintenance pod must go first. Somebody may be working in it, so
// only an explicit flag replaces it.
func (m maintained) needsNewPod(opt Options) bool {
	if m.copied == nil {
		return true
	}
	pod := m.copied.Spec.Template.Spec
	dropsInit := opt.SkipInit && len(pod.InitContainers) > 0
	changesImage := opt.Image != "" && opt.Image != pod.Containers[0].Image
	return dropsInit || changesImage
}

// claimBudget takes the disruption budget for a daemon that is not stopped, or returns why it cannot.
func (m maintained) claimBudget(ctx context.Context) error {
	if recovery.Stopped(m.daemon) {
		return nil
	}

	commander, disconnect, err := m.Connect(ctx, m.Namespace)
	if err != nil {
		return m.errorIfReady(err)
	}
	defer disconnect()

	ctx, cancel := context.WithTimeout(ctx, recovery.QuorumTimeout)
	defer cancel()

	// The operator may take the budget at the same moment. The question is then asked again, since the answer may have changed.
	lostRace := func(err error) bool { return apierrors.IsConflict(err) || apierrors.IsAlreadyExists(err) }
	return retry.OnError(retry.DefaultBackoff, lostRace, func() error {
		disruptions := budget.Budget{Cluster: m.Object, Cache: m.Client, Live: m.Client, Ceph: commander, Now: m.Now()}
		ask := disruptions.AskOSDs
		name := ceph.OSDName(recovery.OSDID(m.daemon))
		if id, isMon := strings.CutPrefix(m.daemon.Name, monspec.App+"-"); isMon {
			ask = disruptions.AskMons
			name = "mon." + id
		}

		answer, err := ask(ctx, budget.Request{Holder: "the maintenance of " + name, Daemons: []string{name}, ScaleDown: true})
		if err != nil {
			return m.errorIfReady(err)
		}
		if answer.Refusal != nil {
			return errors.New(answer.Refusal.Message)
		}

		for _, obj := range answer.Claim {
			if err := m.apply(ctx, obj); err != nil {
				return err
			}
		}
		return nil
	})
}

// apply writes an object that records the claim on the disruption budget. The operator writes that object too and adds an owner to
// it, so the live object's owners are kept.
func (m maintained) apply(ctx context.Context, obj kit.Object) error {
	desired, err := kube.ToApply(m.Client.Scheme(), obj)
	if err != nil {
		return err
	}

	live := desired.DeepCopy()
	if _, err := kube.Get(ctx, m.Client, client.ObjectKeyFromObject(obj), live); err != nil {
		return err
	}
	desired.SetResourceVersion(obj.GetResourceVersion())
	desired.SetOwnerReferences(live.GetOwnerReferences())
	return kube.ServerSideApply(ctx, m.Client, desired)
}

// errorIfReady returns err, an error from asking Ceph, only if the daemon has a ready pod. Otherwise the maintenance goes ahead
// without a confirmation: a broken daemon in a cluster that does not answer is what maintenance is for.
func (m maintained) errorIfReady(err error) error {
	if m.daemon.Status.ReadyReplicas == 0 {
		return nil
	}
	return err
}

// Stop removes a maintenance pod, also one of Rook's plugin, and then starts the daemon.
func Stop(ctx context.Context, cluster recovery.Cluster, name string) (none cli.Outcome, _ error) {
	target, err := find(ctx, cluster, name)
	if err != nil {
		return none, err
	}
	if target.copied == nil && !IsPaused(target.daemon) {
		return cli.Done("%s is not in maintenance", target.daemon.Name), nil
	}

	// Rook's plugin labels only the copy. The daemon is paused first, so that the operator cannot start it beside the maintenance pod.
	if err := Pause(ctx, cluster, target.daemon); err != nil {
		return none, err
	}
	return cli.Done("%s is starting", target.daemon.Name), Resume(ctx, cluster, All, target.daemon)
}
