// Package disruption makes node drains follow the disruption budget. It keeps the OSDs'
// PodDisruptionBudget (PDB) as package budget decides, sets noout on the draining failure domain, and
// reports who holds the budget and who waits for it.
//
// The disruption budget is the permission to stop daemons, which rollouts, replacements and drains share. The PDB is called
// open while it allows the eviction of any one OSD, and closed otherwise.
//
// The package never evicts or stops a pod. A noout flag is recorded in the rook-ceph-pdbstatemap ConfigMap before it is set.
package disruption

import (
	"context"
	"fmt"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/predicate"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/budget"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
)

// Names of objects and keys, which must stay compatible with Rook.
const (
	App      = "rook-ceph-osd"
	StateMap = "rook-ceph-pdbstatemap"

	// The keys of StateMap hold the fields of type drain. Despite its name, keySince holds a point in time.
	keyDomain = "draining-failure-domain"
	keySince  = "draining-failure-domain-duration"
	keyNoOut  = "set-no-out"
)

// cephTimeout limits all queries of a reconcile together, and allows for a slow mgr. Package budget limits each one.
const cephTimeout = 90 * time.Second

// Controller reconciles the OSDs' PDB of CephClusters.
type Controller struct{ access.Reader }

// Options returns the controller's options for kit.Register.
func Options() kit.Options {
	toAll := kube.ToAll(&cephv1.CephClusterList{})
	hasKeyState := predicate.NewPredicateFuncs(func(o client.Object) bool { return o.GetLabels()[names.KeyStateLabel] != "" })
	return kit.Options{
		Name:      "disruption",
		Gate:      gate,
		AdoptFrom: pods.FormerOperators(),
		Report:    kit.ComponentReport(names.ComponentDisruption),
		Owns:      []kit.Object{&policyv1.PodDisruptionBudget{}, &corev1.ConfigMap{}},
		Watches: []kit.Watch{
			{Object: &appsv1.Deployment{}, When: readyChanged(), Map: kube.OnlyApp(App, toAll)},
			{Object: &corev1.Node{}, When: cordonChanged(), Map: toAll},
			{Object: &corev1.Secret{}, When: hasKeyState, Map: toAll},
		},
	}
}

// gate skips a cluster that has not been bootstrapped, without reporting a wait. Otherwise access.WhileRunning decides.
func gate(obj kit.Object) *kit.Plan {
	if cl, ok := obj.(*cephv1.CephCluster); ok && !pods.Bootstrapped(cl) {
		return &kit.Plan{}
	}
	return access.WhileRunning(obj)
}

// readyChanged ignores the updates of a Deployment that do not change whether it is rolled out.
func readyChanged() predicate.Predicate {
	return predicate.Funcs{UpdateFunc: func(e event.UpdateEvent) bool {
		before, okBefore := e.ObjectOld.(*appsv1.Deployment)
		after, okAfter := e.ObjectNew.(*appsv1.Deployment)
		return !okBefore || !okAfter || kube.RolledOut(before) != kube.RolledOut(after)
	}}
}

// cordonChanged matches a node that is cordoned, uncordoned or deleted.
func cordonChanged() predicate.Predicate {
	return predicate.Funcs{
		CreateFunc: func(event.CreateEvent) bool { return false },
		UpdateFunc: func(e event.UpdateEvent) bool {
			before, okBefore := e.ObjectOld.(*corev1.Node)
			after, okAfter := e.ObjectNew.(*corev1.Node)
			return !okBefore || !okAfter || before.Spec.Unschedulable != after.Spec.Unschedulable
		},
	}
}

// Observed is the input to Plan.
type Observed struct {
	Now time.Time
	// Holders describes the operations that hold a grant, that is, the budget's permission to stop daemons.
	Holders []string
	// Ledger is the stored list of grants, without those that have ended. It is empty if that list needs no write.
	Ledger []kit.Object
	// ManagesPDBs is managePodBudgets, or the cluster's default for it.
	ManagesPDBs bool
	// Evictions is what a drain may do now. It is zero if the cluster has no OSDs, or has neither a PDB to manage nor a drain.
	Evictions budget.Evictions
	// PDBs identifies the existing PDBs of OSDs that the cluster owns.
	PDBs []metav1.ObjectMeta
	// PDBUnwritable means that an apply of budget.OSDPDB would be skipped: it has the do-not-reconcile label, or is being deleted.
	PDBUnwritable bool
	// Drain is the content of StateMap, which exists if HasStateMap is set.
	Drain       drain
	HasStateMap bool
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

	observed.ManagesPDBs = cluster.ManagesPodBudgets()

	clusterBudget := c.Budget(ctx, cluster)
	grants, err := clusterBudget.Grants(ctx)
	if err != nil {
		return Observed{}, err
	}
	observed.Holders = grants.Holders()
	observed.Ledger = clusterBudget.DesiredLedger(grants)

	if err := c.readPDBsAndDrain(ctx, cl, &observed); err != nil {
		return Observed{}, err
	}

	// If the PDBs are no longer managed, Ceph is still read while a drain is recorded, so that its noout flag can be removed.
	draining := observed.Drain.Domain != ""
	if !observed.ManagesPDBs && !draining {
		return observed, nil
	}

	osds, err := kube.List(ctx, c.Cache, &appsv1.DeploymentList{}, client.InNamespace(cl.Namespace), client.MatchingLabels{"app": App}, client.Limit(1))
	if err != nil {
		return observed, err
	}
	if len(osds.Items) == 0 {
		return observed, nil
	}

	ctx, cancel := context.WithTimeout(ctx, cephTimeout)
	defer cancel()

	// StaysOpen is a cheap check for a healthy cluster. It does not read the noout flags, which a recorded drain needs.
	var staysOpen bool
	observed.Evictions.Plan, staysOpen = clusterBudget.StaysOpen(ctx)
	if !staysOpen || draining {
		observed.Evictions = clusterBudget.Evictions(ctx)
	}
	return observed, nil
}

// readPDBsAndDrain reads the PDBs and the drain state live: a previous operator's objects are not cached, and its
// drain must not be missed.
func (c *Controller) readPDBsAndDrain(ctx context.Context, cl *cephv1.CephCluster, observed *Observed) error {
	budgets, err := kit.Unwatched(ctx, "budgets", func() (*policyv1.PodDisruptionBudgetList, error) {
		return kube.List(ctx, c.Live, &policyv1.PodDisruptionBudgetList{}, client.InNamespace(cl.Namespace))
	})
	if err != nil {
		return fmt.Errorf("listing disruption budgets: %w", err)
	}
	for _, pdb := range budgets.Items {
		if pdb.Name == budget.OSDPDB {
			observed.PDBUnwritable = kube.Skipped(&pdb) || pdb.DeletionTimestamp != nil
		}
		owned := names.OwnedBy(&pdb, "CephCluster", cl)
		if owned && (pdb.Name == App || strings.HasPrefix(pdb.Name, App+"-")) {
			observed.PDBs = append(observed.PDBs, metav1.ObjectMeta{Namespace: pdb.Namespace, Name: pdb.Name, UID: pdb.UID})
		}
	}

	stateMap, err := kit.Unwatched(ctx, StateMap, func() (*corev1.ConfigMap, error) {
		return kube.Lookup[corev1.ConfigMap](ctx, c.Live, types.NamespacedName{Namespace: cl.Namespace, Name: StateMap})
	})
	if err != nil {
		return fmt.Errorf("reading the drain state: %w", err)
	}
	if stateMap != nil {
		observed.HasStateMap = true
		observed.Drain = parseDrain(stateMap.Data, observed.Now)
	}
	return nil
}
