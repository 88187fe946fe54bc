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
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/auth"
	"github.com/castellan-storage/castellan/internal/ceph/config"
	cephmgr "github.com/castellan-storage/castellan/internal/ceph/mgr"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/cluster/access"
	"github.com/castellan-storage/castellan/internal/cluster/keyring"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/controller/mgr/spec"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/podspec"
	"github.com/castellan-storage/castellan/internal/rollout"
)

// Controller runs the mgrs of CephClusters.
type Controller struct {
	access.Reader
	// Write labels pods and force-deletes those stuck on unreachable nodes.
	Write interface {
		Patch(ctx context.Context, obj client.Object, patch client.Patch, opts ...client.PatchOption) error
		Delete(ctx context.Context, obj client.Object, opts ...client.DeleteOption) error
	}
	// Random generates the dashboard password. Nil means crypto/rand.
	Random io.Reader

	passwords passwords
}

// Options returns the controller's options for kit.Register.
func Options() kit.Options {
	return kit.Options{
		Name: "mgr", Gate: access.AwaitBootstrap,
		Report: kit.SharedReport(names.ConditionMgrReady), When: access.When(), AdoptFrom: pods.FormerOperators(),
		Owns:      []kit.Object{&appsv1.Deployment{}, &corev1.Service{}, &corev1.Secret{}, &policyv1.PodDisruptionBudget{}},
		OwnsNamed: access.Named(spec.App, spec.App+"-", PasswordSecret),
		// Only pod labels matter here; readiness comes from the Deployment and Ceph.
		Watches: []kit.Watch{{Object: &corev1.Pod{}, When: kube.SpecChanged(), Map: kube.OnlyApp(spec.App, kube.ToAll(&cephv1.CephClusterList{}))}, access.WatchKeys(&cephv1.CephClusterList{})},
	}
}

// Observed is the input to Plan.
type Observed struct {
	Now         time.Time
	Cluster     podspec.Cluster
	Ready       bool // Ceph has answered
	Unreachable string
	Users       []auth.Entity
	Stat        cephmgr.Stat
	Modules     cephmgr.Modules
	Config      []config.Option
	Dashboard   Dashboard
	Live        map[string]*appsv1.Deployment
	Keys        map[string]string // version of each mgr's key Secret
	Pods        []corev1.Pod
	StuckPods   []ForceDelete
	Rollout     rollout.State
	// OldestClient is Ceph's require_min_compat_client. It is read only for the read balancer.
	OldestClient string
}

// New implements kit.Controller.
func (*Controller) New() *cephv1.CephCluster { return &cephv1.CephCluster{} }

// Observe implements kit.Controller.
func (c *Controller) Observe(ctx context.Context, cl *cephv1.CephCluster) (Observed, error) {
	observed := Observed{Now: kit.Now(ctx), Live: map[string]*appsv1.Deployment{}, Keys: map[string]string{}}
	cluster, err := c.Open(ctx, cl)
	if err != nil {
		return Observed{}, err
	}
	observed.Cluster = cluster.Pods
	if err := c.objects(ctx, cl, &observed); err != nil {
		return Observed{}, err
	}
	return observed, c.ceph(ctx, cl, cluster.Ceph, &observed)
}

// objects reads the mgrs' objects.
func (c *Controller) objects(ctx context.Context, cl *cephv1.CephCluster, observed *Observed) error {
	match := []client.ListOption{client.InNamespace(cl.Namespace), client.MatchingLabels{"app": spec.App}}
	if err := deployments(ctx, c.Cache, observed, match); err != nil {
		return err
	}
	for i := range cl.Spec.Mgr.EffectiveCount() {
		if observed.Live[spec.ID(i)] != nil {
			continue
		}
		// Read live before starting a mgr: the cache may be stale and omits Deployments created by
		// others.
		if err := deployments(ctx, c.Live, observed, match); err != nil {
			return err
		}
		break
	}
	list, err := kube.List(ctx, c.Cache, &corev1.PodList{}, match...)
	if err != nil {
		return fmt.Errorf("listing the mgrs' pods: %w", err)
	}
	observed.Pods = list.Items
	if err := c.findStuckPods(ctx, observed); err != nil {
		return err
	}
	for i := range cl.Spec.Mgr.EffectiveCount() {
		user := spec.User(spec.ID(i))
		var s corev1.Secret
		found, err := kube.Get(ctx, c.Cache, types.NamespacedName{Namespace: cl.Namespace, Name: user.Secret}, &s)
		if err != nil {
			return fmt.Errorf("reading the key of %s: %w", user.Entity, err)
		}
		if found {
			observed.Keys[spec.ID(i)] = keyring.Version(&s)
		}
	}
	return c.password(ctx, cl, observed)
}

// deployments reads the mgrs' Deployments.
func deployments(ctx context.Context, from client.Reader, observed *Observed, match []client.ListOption) error {
	deps, err := kube.List(ctx, from, &appsv1.DeploymentList{}, match...)
	if err != nil {
		return fmt.Errorf("listing the mgrs' Deployments: %w", err)
	}
	for i := range deps.Items {
		d := &deps.Items[i]
		if id := d.Labels["mgr"]; d.Name == spec.Name(id) {
			observed.Live[id] = d
		}
	}
	return nil
}

// ceph reads users, the active mgr, modules and settings. Unreachable mons are not a reconcile
// error.
func (c *Controller) ceph(ctx context.Context, cl *cephv1.CephCluster, commander ceph.Commander, observed *Observed) error {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	keys, err := c.DaemonKeys(ctx, cl, ceph.Recently(commander))
	if observed.Users = keys.Entities; err != nil {
		observed.Unreachable = err.Error()
		return nil
	}
	m := cephmgr.New(commander)
	if observed.Stat, err = m.Stat(ctx); err != nil {
		return fmt.Errorf("querying the active mgr: %w", err)
	}
	if observed.Modules, err = m.Modules(ctx); err != nil {
		return fmt.Errorf("querying the mgr modules: %w", err)
	}
	if observed.Config, err = config.Recent(ctx, ceph.Recently(commander)); err != nil {
		return fmt.Errorf("reading Ceph's settings: %w", err)
	}
	if balancesReads(cl) {
		osds, err := cephosd.New(commander).Dump(ctx)
		if err != nil {
			return fmt.Errorf("reading the OSD map: %w", err)
		}
		observed.OldestClient = osds.RequireMinCompatClient
	}
	observed.Ready = true
	if err := c.observeDashboard(ctx, cl, m, observed); err != nil {
		return err
	}
	observed.Rollout, err = rollout.Observe(ctx, c.group(cl, commander, *observed))
	return err
}

// Plan implements kit.Controller.
func (c *Controller) Plan(cl *cephv1.CephCluster, observed Observed) kit.Plan {
	if !observed.Ready {
		return kit.Plan{Wait: &kit.Wait{Reason: "MonsNotReady", Message: "mgrs wait for the mons: " + observed.Unreachable, For: time.Second}}
	}
	p := kit.Plan{Next: 15 * time.Second}
	var users []keyring.User
	for i := range cl.Spec.Mgr.EffectiveCount() {
		users = append(users, spec.User(spec.ID(i)))
	}
	p.Apply, p.Do = keyring.Plan(observed.Cluster, observed.Users, users)
	daemons(cl, observed, &p)
	dash, port := spec.DashboardOf(cl.Spec.Dashboard), spec.MetricsPort(cl.Spec.Monitoring)
	for _, s := range spec.Services(observed.Cluster, port, dash) {
		p.Apply = append(p.Apply, s)
	}
	if port == 0 {
		p.Delete = append(p.Delete, &corev1.Service{ObjectMeta: metav1.ObjectMeta{Name: spec.App, Namespace: cl.Namespace}})
	}
	if dash == nil {
		p.Delete = append(p.Delete, &corev1.Service{ObjectMeta: metav1.ObjectMeta{Name: spec.App + "-dashboard", Namespace: cl.Namespace}})
	}
	if b := spec.Budget(observed.Cluster, cl.Spec.Mgr.EffectiveCount()); b != nil {
		p.Apply = append(p.Apply, b)
	} else {
		p.Delete = append(p.Delete, &policyv1.PodDisruptionBudget{ObjectMeta: metav1.ObjectMeta{Name: spec.App + "-pdb", Namespace: cl.Namespace}})
	}
	for _, g := range observed.StuckPods {
		p.Do = append(p.Do, g)
	}
	p.Conditions = append(p.Conditions, unschedulableCondition(observed, cl.Spec.Mgr.EffectiveCount()))
	roles(observed, &p)
	modules(cl, observed, &p)
	if p.Wait == nil && !observed.Stat.Available {
		p.Await(&kit.Wait{Reason: "MgrNotAvailable", Message: "no mgr is active yet", For: time.Second})
	}
	return p
}

// standbyAfter is the longest a standby waits for a new cluster to become ready: enough for a
// small machine, yet short if the first mgr cannot start.
const standbyAfter = 90 * time.Second

// deferStandby reports whether standbys should wait. A cluster that has never been ready needs no
// failover, and loading mgr Python modules takes several CPU seconds from the starting OSDs.
func deferStandby(cl *cephv1.CephCluster, observed Observed) bool {
	if cl.Status.ObservedGeneration > 0 && cl.Status.Phase == cephv1.ConditionReady {
		return false
	}
	first := observed.Live[spec.ID(0)]
	return first == nil || observed.Now.Sub(first.CreationTimestamp.Time) < standbyAfter
}

// daemons adds the rollout to p and deletes surplus mgrs.
func daemons(cl *cephv1.CephCluster, observed Observed, p *kit.Plan) {
	roll, count := observed.Rollout.Plan(), cl.Spec.Mgr.EffectiveCount()
	p.Apply = append(p.Apply, roll.Apply...)
	p.Await(roll.Wait)
	if len(observed.Live) < count && deferStandby(cl, observed) {
		p.Next = time.Second
	}
	for id, d := range observed.Live {
		if !isDesired(id, count) && !kube.Skipped(d) {
			p.Delete = append(p.Delete, &appsv1.Deployment{ObjectMeta: metav1.ObjectMeta{Name: d.Name, Namespace: d.Namespace, UID: d.UID}})
			p.Delete = append(p.Delete, &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Name: spec.User(id).Secret, Namespace: d.Namespace}})
		}
	}
}

func isDesired(id string, count int) bool {
	for i := range count {
		if spec.ID(i) == id {
			return true
		}
	}
	return false
}

// roles labels each mgr pod as active or standby.
func roles(observed Observed, p *kit.Plan) {
	for _, pod := range observed.Pods {
		if pod.DeletionTimestamp != nil {
			continue
		}
		role := "standby"
		if pod.Labels["mgr"] == observed.Stat.Active && observed.Stat.Active != "" {
			role = "active"
		}
		if pod.Labels[names.MgrRoleLabel] != role {
			p.Do = append(p.Do, label(&pod, role))
		}
	}
}

// Teardown implements kit.Controller. All objects are garbage-collected with the CephCluster.
func (*Controller) Teardown(*cephv1.CephCluster, Observed) kit.Plan { return kit.Plan{} }
