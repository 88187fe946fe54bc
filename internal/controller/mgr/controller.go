// Package mgr manages a cluster's mgrs: their Ceph users, Deployments, Services, role label and
// modules.
//
// It must not block other work: an unavailable module gets its own condition, and mgrs wait for
// mons only as the upgrade order requires.
package mgr

import (
	"context"
	"fmt"
	"io"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/ceph/config"
	cephmgr "github.com/castellan-storage/castellan/internal/ceph/mgr"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/cluster/certificate"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/controller/mgr/spec"
	"github.com/castellan-storage/castellan/internal/daemons"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/podspec"
)

// Controller runs the mgrs of CephClusters.
type Controller struct {
	access.Reader
	// Random generates the dashboard password. Nil means crypto/rand.
	Random io.Reader

	passwords passwords
}

// Options returns the controller's options for kit.Register.
func Options() kit.Options {
	return kit.Options{
		Name:      "mgr",
		Gate:      access.AwaitBootstrap,
		Report:    kit.ComponentReport(names.ComponentMgr),
		When:      access.When(),
		AdoptFrom: pods.FormerOperators(),
		Owns:      []kit.Object{&appsv1.Deployment{}, &corev1.Service{}, &corev1.Secret{}, &policyv1.PodDisruptionBudget{}},
		OwnsNamed: access.Named(spec.App, spec.App+"-", PasswordSecret),
		// Only pod labels matter here; readiness comes from the Deployment and Ceph.
		Watches: []kit.Watch{
			{Object: &corev1.Pod{}, When: kube.SpecChanged(), Map: kube.OnlyApp(spec.App, kube.ToAll(&cephv1.CephClusterList{}))},
			access.WatchKeys(&cephv1.CephClusterList{}),
		},
	}
}

// Observed is the input to Plan.
type Observed struct {
	Now     time.Time
	Cluster podspec.Cluster
	// ManagesPDB is managePodBudgets, or the cluster's default for it.
	ManagesPDB bool
	// Ready means that Ceph has answered. Otherwise Unreachable is the error, and nothing was read from Ceph.
	Ready       bool
	Unreachable string

	// Stat names the active mgr. Its field Available is also false if that mgr has stopped unnoticed by the mons.
	Stat    cephmgr.Stat
	Modules cephmgr.Modules
	// Config is Ceph's configuration database.
	Config    []config.Option
	Dashboard Dashboard
	// Supplied is the dashboard certificate that the user supplies.
	Supplied SuppliedCertificate
	// Mgrs has the mgrs' Deployments and pods. LostPods are those pods that are stuck on an unreachable node.
	Mgrs     daemons.State
	LostPods daemons.LostPods
	// OldestClient is Ceph's require_min_compat_client. It is read only for the read balancer.
	OldestClient string
}

// New implements kit.Controller.
func (*Controller) New() *cephv1.CephCluster { return &cephv1.CephCluster{} }

// Observe implements kit.Controller.
func (c *Controller) Observe(ctx context.Context, cl *cephv1.CephCluster) (Observed, error) {
	observed := Observed{Now: kit.Now(ctx)}
	cluster, err := c.Open(ctx, cl)
	if err != nil {
		return Observed{}, err
	}
	observed.Cluster = cluster.Pods
	observed.ManagesPDB = cluster.ManagesPodBudgets()

	if err := c.readOrGeneratePassword(ctx, cl, &observed); err != nil {
		return Observed{}, err
	}
	err = c.readCephAndMgrs(ctx, cl, cluster, &observed)
	return observed, err
}

// readCephAndMgrs reads the active mgr, modules and settings, and then the mgrs. Unreachable mons are not a
// reconcile error.
func (c *Controller) readCephAndMgrs(ctx context.Context, cl *cephv1.CephCluster, cluster access.Cluster, observed *Observed) error {
	keys, err := c.DaemonKeys(ctx, cl, cluster.Recent())
	if err != nil {
		observed.Unreachable = err.Error()
		return nil
	}

	mgrClient := cephmgr.New(cluster.Ceph)
	if observed.Stat, err = mgrClient.Stat(ctx); err != nil {
		return fmt.Errorf("querying the active mgr: %w", err)
	}
	if observed.Modules, err = mgrClient.Modules(ctx); err != nil {
		return fmt.Errorf("querying the mgr modules: %w", err)
	}
	if observed.Config, err = config.Recent(ctx, cluster.Recent()); err != nil {
		return fmt.Errorf("reading Ceph's settings: %w", err)
	}

	if observed.Dashboard.KeepsHTTP, err = c.keepsHTTP(ctx, cl, observed.Config); err != nil {
		return fmt.Errorf("reading the dashboard's Service: %w", err)
	}
	cl = observed.Dashboard.withKeptProtocol(cl)

	if balancesReads(cl) {
		osds, err := cephosd.Recent(ctx, cluster.Recent())
		if err != nil {
			return fmt.Errorf("reading the OSD map: %w", err)
		}
		observed.OldestClient = osds.RequireMinCompatClient
	}
	if observed.Supplied, err = c.observeCertificate(ctx, cl, cluster.Pods.CephVersion, config.New(cluster.Ceph)); err != nil {
		return err
	}
	observed.Ready = true

	if err := c.observeMgrs(ctx, cl, cluster, keys, observed); err != nil {
		return err
	}

	// The mons may still list a stopped mgr as active. Treat it as unavailable, because a command to it would block until the timeout.
	if mustHandOver(*observed) {
		observed.Stat.Available = false
	}
	if err := c.observeDashboard(ctx, cl, mgrClient, observed); err != nil {
		return err
	}
	return observed.Mgrs.ObserveRollout(ctx, c.Reader, cluster)
}

// Plan implements kit.Controller.
func (c *Controller) Plan(cl *cephv1.CephCluster, observed Observed) kit.Plan {
	if !observed.Ready {
		return kit.Plan{Wait: &kit.Wait{Reason: "MonsNotReady", Message: "mgrs wait for the mons: " + observed.Unreachable, For: time.Second}}
	}

	cl = observed.Dashboard.withKeptProtocol(cl)
	plan := kit.Join(kit.Plan{Next: 15 * time.Second}, planMgrs(cl, observed), certificate.Plan(observed.Now, observed.Supplied.dates))

	dash := spec.DashboardOf(cl.Spec.Dashboard)
	metricsPort := spec.MetricsPort(cl.Spec.Monitoring)
	for _, service := range spec.Services(observed.Cluster, metricsPort, dash, podspec.UserOf(&cl.Spec, cephv1.KeyDashboard, "")) {
		plan.Apply = append(plan.Apply, service)
	}
	if metricsPort == 0 {
		plan.Delete = append(plan.Delete, &corev1.Service{Name: spec.App, Namespace: cl.Namespace})
	}
	if dash == nil {
		plan.Delete = append(plan.Delete, &corev1.Service{Name: spec.App + "-dashboard", Namespace: cl.Namespace})
	}

	planBudget(cl, observed, &plan)
	plan.Conditions = append(plan.Conditions, unschedulableCondition(observed, cl.Spec.Mgr.EffectiveCount()))
	planRoleLabels(observed, &plan)
	planModules(cl, observed, &plan)

	if plan.Wait == nil && !observed.Stat.Available {
		plan.Await(&kit.Wait{Reason: "MgrNotAvailable", Message: "no mgr is active yet", For: time.Second})
	}
	return plan
}

// planBudget applies the PodDisruptionBudget that keeps one of several mgrs running during a drain, or deletes it.
func planBudget(cl *cephv1.CephCluster, observed Observed, plan *kit.Plan) {
	pdb := spec.Budget(observed.Cluster, cl.Spec.Mgr.EffectiveCount())
	if pdb != nil && observed.ManagesPDB {
		plan.Apply = append(plan.Apply, pdb)
		return
	}
	plan.Delete = append(plan.Delete, &policyv1.PodDisruptionBudget{Name: spec.App + "-pdb", Namespace: cl.Namespace})
}

// planRoleLabels labels each mgr pod as active or standby. The Services select the active one by that label.
func planRoleLabels(observed Observed, plan *kit.Plan) {
	for _, pod := range observed.Mgrs.AllPods() {
		if pod.DeletionTimestamp != nil {
			continue
		}

		role := "standby"
		if pod.Labels["mgr"] == observed.Stat.Active && observed.Stat.Active != "" {
			role = "active"
		}
		if pod.Labels[names.MgrRoleLabel] != role {
			plan.Do = append(plan.Do, setRoleLabel(&pod, role))
		}
	}
}

// Teardown implements kit.Controller. All objects are garbage-collected with the CephCluster.
func (*Controller) Teardown(*cephv1.CephCluster, Observed) kit.Plan { return kit.Plan{} }
