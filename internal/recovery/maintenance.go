package recovery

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

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/budget"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/kube/cli"
	monspec "github.com/castellan-storage/castellan/internal/mon/spec"
	"github.com/castellan-storage/castellan/internal/names"
	osdspec "github.com/castellan-storage/castellan/internal/osd/spec"
)

// Maintenance holds the flags of maintenance start.
type Maintenance struct {
	Image, Confirm string
	SkipInit       bool
}

// Daemons returns the names of the mons' and OSDs' Deployments.
func Daemons(ctx context.Context, env Env) ([]string, error) {
	c, err := open(ctx, env)
	if err != nil {
		return nil, err
	}
	all, err := c.daemons(ctx, monspec.App, osdspec.App)
	return deploymentNames(all), err
}

func deploymentNames(daemons []*appsv1.Deployment) (list []string) {
	for _, d := range daemons {
		list = append(list, d.Name)
	}
	return list
}

// maintained is a mon or OSD. copied is its maintenance Deployment, or nil.
type maintained struct {
	cluster
	daemon, copied *appsv1.Deployment
}

// find accepts the name of a Deployment, or one such as osd.3.
func find(ctx context.Context, env Env, name string) (m maintained, err error) {
	if m.cluster, err = open(ctx, env); err != nil {
		return m, err
	}

	all, err := m.daemons(ctx, monspec.App, osdspec.App)
	if err != nil {
		return m, err
	}

	if err := NoRepair(m.object); err != nil {
		return m, err
	}

	deployment := "rook-ceph-" + strings.NewReplacer("rook-ceph-", "", copySuffix, "", ".", "-").Replace(name)
	i := slices.Index(deploymentNames(all), deployment)
	if i < 0 {
		return m, fmt.Errorf("there is no mon or OSD %q in namespace %s; there are %s", name, m.namespace, cmp.Or(kit.Few(deploymentNames(all)), "none"))
	}
	m.daemon = all[i]

	m.copied, err = kube.Lookup[appsv1.Deployment](ctx, env.Client, m.key(m.daemon.Name+copySuffix))
	if err != nil {
		return m, err
	}
	return m, env.Require(ctx, m.namespace, "create,patch,delete deployments.apps", "list pods")
}

// NoRepair fails while a repair of the mons is unfinished.
func NoRepair(c *cephv1.CephCluster) error {
	if command := c.Annotations[names.MonRepairAnnotation]; command != "" {
		return fmt.Errorf("the repair `mons %s` is unfinished: run it again, or run `mons abort`", command)
	}
	return nil
}

// StartMaintenance replaces a daemon's pod with one that has its store and runs nothing. Stopping a
// running daemon needs a confirmation unless the disruption budget allows it.
func StartMaintenance(ctx context.Context, env Env, name string, opt Maintenance) (none cli.Outcome, _ error) {
	m, err := find(ctx, env, name)
	if err != nil {
		return none, err
	}

	d := m.daemon
	// The replacement stops and starts this Deployment itself, and may destroy the OSD.
	if osdspec.Replacing(d.Annotations) {
		return none, fmt.Errorf("%s is being replaced or removed: finish or cancel that first", name)
	}

	// A refusal of the budget is not final, because maintenance may be the only way to repair a degraded cluster.
	if err := m.claimBudget(ctx); err != nil {
		if err := env.Confirm(fmt.Sprintf("stopping %s may interrupt I/O (%v)", name, err), "yes-really-stop", opt.Confirm); err != nil {
			return none, err
		}
	}

	adjust := func(_ *appsv1.Deployment, pod *corev1.PodSpec) {
		pod.Containers[0].Image = cmp.Or(opt.Image, pod.Containers[0].Image)
		if opt.SkipInit {
			pod.InitContainers = nil
		}
	}

	env.Progress("Stopping %s", d.Name)
	if err := m.pauseDaemons(ctx, d); err != nil {
		return none, err
	}

	if m.needsNewPod(opt) {
		if err := m.deleteMaintenanceCopies(ctx, d); err != nil {
			return none, err
		}
		if err := m.awaitPodsGone(ctx, copySuffix, d); err != nil {
			return none, err
		}
	}

	pods, err := m.startMaintenancePods(ctx, adjust, d)
	if err != nil {
		return none, fmt.Errorf("%w; run this again, with --skip-init if the store cannot be activated, or run `maintenance stop %s`", err, name)
	}

	return cli.Outcome{Message: d.Name + " is in maintenance", Notes: []string{
		fmt.Sprintf("Enter it with kubectl -n %s exec -it %s -- bash", m.namespace, pods[d.Name].Name),
		fmt.Sprintf("End it with kubectl castellan -n %s maintenance stop %s", m.namespace, d.Name),
	}}, nil
}

// needsNewPod reports whether any earlier maintenance pod must go first. Somebody may be working in it, so
// only an explicit flag replaces it.
func (m maintained) needsNewPod(opt Maintenance) bool {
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
	if stopped(m.daemon) {
		return nil
	}

	commander, disconnect, err := m.Connect(ctx, m.namespace)
	if err != nil {
		return m.unlessUnready(err)
	}
	defer disconnect()

	ctx, cancel := context.WithTimeout(ctx, quorumTimeout)
	defer cancel()

	// The operator may take the budget at the same moment. The question is then asked again, since the answer may have changed.
	lostRace := func(err error) bool { return apierrors.IsConflict(err) || apierrors.IsAlreadyExists(err) }
	return retry.OnError(retry.DefaultBackoff, lostRace, func() error {
		b := budget.Budget{Cluster: m.object, Cache: m.Client, Live: m.Client, Ceph: commander, Now: m.Now()}
		ask := b.AskOSDs
		name := ceph.OSDName(osdID(m.daemon))
		if id, isMon := strings.CutPrefix(m.daemon.Name, monspec.App+"-"); isMon {
			ask = b.AskMons
			name = "mon." + id
		}

		answer, err := ask(ctx, budget.Request{Holder: "the maintenance of " + name, Daemons: []string{name}, ScaleDown: true})
		if err != nil {
			return m.unlessUnready(err)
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

// apply writes an object of the operator. It keeps the owners, to which the operator adds an anchor.
func (m maintained) apply(ctx context.Context, obj kit.Object) error {
	u, err := kube.ToApply(m.Client.Scheme(), obj)
	if err != nil {
		return err
	}

	live := u.DeepCopy()
	if _, err := kube.Get(ctx, m.Client, client.ObjectKeyFromObject(obj), live); err != nil {
		return err
	}
	u.SetResourceVersion(obj.GetResourceVersion())
	u.SetOwnerReferences(live.GetOwnerReferences())
	return kube.ServerSideApply(ctx, m.Client, u)
}

// unlessUnready drops the error of asking Ceph if the daemon has no ready pod either. A cluster that does
// not answer is what maintenance is for.
func (m maintained) unlessUnready(err error) error {
	if m.daemon.Status.ReadyReplicas == 0 {
		return nil
	}
	return err
}

// osdID returns -1 for a Deployment that is not an OSD's.
func osdID(d *appsv1.Deployment) int {
	id, err := osdspec.IDOf(d)
	if err != nil {
		return -1
	}
	return id
}

// StopMaintenance removes a maintenance pod, also one of Rook's plugin, and then starts the daemon.
func StopMaintenance(ctx context.Context, env Env, name string) (none cli.Outcome, _ error) {
	m, err := find(ctx, env, name)
	if err != nil {
		return none, err
	}
	if m.copied == nil && !isPaused(m.daemon) {
		return cli.Done("%s is not in maintenance", m.daemon.Name), nil
	}

	// Rook's plugin labels only the copy. The daemon is paused first, so that the operator cannot start it beside the maintenance pod.
	if err := m.pauseDaemons(ctx, m.daemon); err != nil {
		return none, err
	}
	return cli.Done("%s is starting", m.daemon.Name), m.resumeDaemons(ctx, always, m.daemon)
}
