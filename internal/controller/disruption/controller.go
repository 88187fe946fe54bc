// Package disruption keeps data available during node drains. It manages the OSDs'
// PodDisruptionBudget (PDB) and sets noout on the draining failure domain.
//
// It never evicts or stops a pod. Package plan makes the decisions. Drain state is persisted in
// the rook-ceph-pdbstatemap ConfigMap before it is acted on.
package disruption

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/component-helpers/scheduling/corev1/nodeaffinity"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/predicate"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/crush"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/ceph/status"
	"github.com/castellan-storage/castellan/internal/cluster/access"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/controller/disruption/plan"
	"github.com/castellan-storage/castellan/internal/diagnose"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
)

// Condition is false during a drain. It has no Ready suffix, so it does not affect the cluster's
// phase.
const Condition = "DisruptionBudgetsAtRest"

// Names of objects and keys, part of the compatibility contract.
const (
	App      = "rook-ceph-osd"
	StateMap = "rook-ceph-pdbstatemap"

	keyDomain    = "draining-failure-domain"
	keySince     = "draining-failure-domain-duration"
	keyNoOut     = "set-no-out"
	keyRecovered = "recovered-osds"
)

// idLabel holds the OSD ID on Deployments and pods.
const idLabel = "ceph-osd-id"

// healthy is the default pgHealthyRegex: the PG states in which all replicas are present.
const healthy = `^active\+clean(\+(scrubbing|deep|snaptrim|snaptrim_wait|remapped))*$`

// Controller reconciles the OSD PDBs of CephClusters.
type Controller struct{ access.Reader }

// Options returns the controller's options for kit.Register.
func Options() kit.Options {
	toAll := kube.ToAll(&cephv1.CephClusterList{})
	return kit.Options{
		Name: "disruption", Gate: access.IfBootstrapped, AdoptFrom: pods.FormerOperators(),
		Report: kit.Report{Ready: Condition, Shared: true},
		Owns:   []kit.Object{&policyv1.PodDisruptionBudget{}, &corev1.ConfigMap{}},
		Watches: []kit.Watch{
			{Object: &appsv1.Deployment{}, When: readyChanged(), Map: kube.OnlyApp(App, toAll)},
			{Object: &corev1.Node{}, When: cordonChanged(), Map: toAll},
		},
	}
}

// readyChanged matches changes to a Deployment's ready replicas.
func readyChanged() predicate.Predicate {
	return predicate.Funcs{UpdateFunc: func(e event.UpdateEvent) bool {
		a, okA := e.ObjectOld.(*appsv1.Deployment)
		b, okB := e.ObjectNew.(*appsv1.Deployment)
		return !okA || !okB || a.Status.ReadyReplicas != b.Status.ReadyReplicas || noPod(a) != noPod(b)
	}}
}

// noPod reports whether a Deployment is scaled to 0 or its pod is denied.
func noPod(d *appsv1.Deployment) bool {
	return d.Spec.Replicas != nil && *d.Spec.Replicas == 0 || diagnose.Deployment(d, nil) != ""
}

func cordonChanged() predicate.Predicate {
	return predicate.Funcs{
		CreateFunc: func(event.CreateEvent) bool { return false },
		UpdateFunc: func(e event.UpdateEvent) bool {
			a, okA := e.ObjectOld.(*corev1.Node)
			b, okB := e.ObjectNew.(*corev1.Node)
			return !okA || !okB || a.Spec.Unschedulable != b.Spec.Unschedulable
		},
	}
}

// Observed is the input to Plan.
type Observed struct {
	State plan.State
	// Unreachable is the reason a Ceph query failed, or "".
	Unreachable string
	// Type is the pools' failure domain type, "host" by default.
	Type string
	// Budgets names the existing managed PDBs. HasStateMap reports whether StateMap exists.
	Budgets     []string
	HasStateMap bool
}

// New implements kit.Controller.
func (*Controller) New() *cephv1.CephCluster { return &cephv1.CephCluster{} }

// Observe implements kit.Controller.
func (c *Controller) Observe(ctx context.Context, cl *cephv1.CephCluster) (Observed, error) {
	observed := Observed{Type: "host", State: plan.State{Now: kit.Now(ctx), Timeout: cl.Spec.DisruptionManagement.EffectiveOSDMaintenanceTimeout()}}
	if err := c.objects(ctx, cl, &observed); err != nil {
		return Observed{}, err
	}
	if observed.State.Drain.Domain == "" && !slices.ContainsFunc(observed.State.OSDs, func(o plan.OSD) bool { return o.Down }) {
		return observed, nil // no need to query Ceph
	}
	cluster, err := c.Open(ctx, cl)
	if err != nil {
		return Observed{}, err
	}
	if err := observeCeph(ctx, cl, cluster.Ceph, &observed); err != nil {
		observed.Unreachable, observed.State.Reachable = err.Error(), false
	}
	return observed, nil
}

// objects reads OSDs, nodes, PDBs and the drain state. The last two are read live: a previous
// operator's objects are not cached, and its drain must not be missed.
func (c *Controller) objects(ctx context.Context, cl *cephv1.CephCluster, observed *Observed) error {
	nodes, err := kube.List(ctx, c.Cache, &corev1.NodeList{})
	if err != nil {
		return fmt.Errorf("listing nodes: %w", err)
	}
	cordoned := map[string]bool{}
	for _, n := range nodes.Items {
		cordoned[n.Labels[corev1.LabelHostname]] = n.Spec.Unschedulable
	}
	deps, err := kube.List(ctx, c.Cache, &appsv1.DeploymentList{}, client.InNamespace(cl.Namespace), client.MatchingLabels{"app": App})
	if err != nil {
		return fmt.Errorf("listing the OSDs' Deployments: %w", err)
	}
	for _, d := range deps.Items {
		id, err := strconv.Atoi(d.Labels[idLabel])
		if err != nil {
			continue // a user's copy of an OSD
		}
		o := plan.OSD{ID: id, Down: d.Status.ReadyReplicas < 1, NoPod: noPod(&d), Cordoned: cordoned[d.Spec.Template.Spec.NodeSelector[corev1.LabelHostname]]}
		if o.Down && !o.NoPod && d.Labels["portable"] == "true" {
			if o.Cordoned, err = c.evicted(ctx, &d, nodes.Items); err != nil {
				return err
			}
		}
		observed.State.OSDs = append(observed.State.OSDs, o)
	}
	slices.SortFunc(observed.State.OSDs, func(a, b plan.OSD) int { return a.ID - b.ID })
	budgets, err := kit.Unwatched(ctx, "budgets", func() (*policyv1.PodDisruptionBudgetList, error) {
		return kube.List(ctx, c.Live, &policyv1.PodDisruptionBudgetList{}, client.InNamespace(cl.Namespace))
	})
	if err != nil {
		return fmt.Errorf("listing disruption budgets: %w", err)
	}
	for _, b := range budgets.Items {
		owned := slices.ContainsFunc(b.OwnerReferences, func(r metav1.OwnerReference) bool { return r.UID == cl.UID })
		if owned && (b.Name == App || strings.HasPrefix(b.Name, App+"-")) {
			observed.Budgets = append(observed.Budgets, b.Name)
		}
	}
	cm, err := kit.Unwatched(ctx, StateMap, func() (*corev1.ConfigMap, error) {
		return kube.Lookup[corev1.ConfigMap](ctx, c.Live, types.NamespacedName{Namespace: cl.Namespace, Name: StateMap})
	})
	if err != nil {
		return fmt.Errorf("reading the drain state: %w", err)
	}
	if cm != nil {
		observed.HasStateMap = true
		observed.State.Drain = parseDrain(cm.Data, observed.State.Now)
		for text := range strings.SplitSeq(cm.Data[keyRecovered], ",") {
			if id, err := strconv.Atoi(text); err == nil {
				observed.State.Recovered = append(observed.State.Recovered, id)
			}
		}
	}
	return nil
}

// evicted reports whether a portable OSD that is down may have been evicted: a node that it can run on
// is cordoned, and it is not failing on another.
func (c *Controller) evicted(ctx context.Context, d *appsv1.Deployment, nodes []corev1.Node) (bool, error) {
	affinity, cordoned := nodeaffinity.GetRequiredNodeAffinity(&corev1.Pod{Spec: d.Spec.Template.Spec}), sets.New[string]()
	for i := range nodes {
		if ok, _ := affinity.Match(&nodes[i]); ok && nodes[i].Spec.Unschedulable {
			cordoned.Insert(nodes[i].Name)
		}
	}
	list, err := kube.List(ctx, c.Cache, &corev1.PodList{}, client.InNamespace(d.Namespace), client.MatchingLabels{"app": App, idLabel: d.Labels[idLabel]})
	failing := slices.ContainsFunc(list.Items, func(p corev1.Pod) bool {
		return p.Spec.NodeName != "" && !cordoned.Has(p.Spec.NodeName) && diagnose.Pod(&p) != ""
	})
	return len(cordoned) > 0 && !failing, err
}

// parseDrain decodes the drain state. An invalid start time is treated as now.
func parseDrain(data map[string]string, now time.Time) plan.Drain {
	d := plan.Drain{Domain: data[keyDomain], NoOut: data[keyNoOut] == "true"}
	if d.Domain == "" {
		return plan.Drain{}
	}
	var err error
	if d.Since, err = time.Parse(time.RFC3339, data[keySince]); err != nil {
		d.Since = now.UTC().Truncate(time.Second)
	}
	return d
}

// observeCeph reads each OSD's failure domain, the PG states and the noout flags.
func observeCeph(ctx context.Context, cl *cephv1.CephCluster, commander ceph.Commander, observed *Observed) error {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	good, err := regexp.Compile(pattern(cl))
	if err != nil {
		return err // Plan reports the invalid field
	}
	osds := cephosd.New(commander)
	m, err := osds.Dump(ctx)
	if err != nil {
		return fmt.Errorf("reading the OSD map: %w", err)
	}
	tree, err := osds.Tree(ctx)
	if err != nil {
		return fmt.Errorf("reading the OSD tree: %w", err)
	}
	rules, err := crush.New(commander).Rules(ctx)
	if err != nil {
		return fmt.Errorf("reading the CRUSH rules: %w", err)
	}
	st, err := status.New(commander).Status(ctx)
	if err != nil {
		return fmt.Errorf("reading the state of the PGs: %w", err)
	}
	observed.Type = cephosd.FailureDomain(m.Pools, rules, tree)
	observed.State.NoOut = flagged(m, observed.Type)
	domains := tree.Buckets(observed.Type)
	for i, o := range observed.State.OSDs {
		observed.State.OSDs[i].Domain = domains[ceph.OSDName(o.ID)]
	}
	observed.State.Unclean, observed.State.Clean = st.PGMap.Except(good.MatchString)
	for i, o := range observed.State.OSDs {
		if o.Down {
			entry, _ := m.Find(o.ID)
			observed.State.OSDs[i].Out = !bool(entry.Up || entry.In)
		}
	}
	observed.State.Reachable = true
	return nil
}

// pattern returns the regular expression for healthy PG states.
func pattern(cl *cephv1.CephCluster) string {
	if p := cl.Spec.DisruptionManagement.PGHealthyRegex; p != "" {
		return p
	}
	return healthy
}

// flagged returns which CRUSH buckets have noout set.
func flagged(m cephosd.Map, domain string) map[string]bool {
	out := map[string]bool{}
	for name, flags := range m.CrushNodeFlags {
		out[name] = slices.Contains(flags, "noout")
	}
	if domain == "osd" {
		for _, o := range m.OSDs {
			out[ceph.OSDName(o.ID)] = o.Is("noout")
		}
	}
	return out
}
