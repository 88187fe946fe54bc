package shutdown

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/predicate"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/cluster/downtime"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kit/record"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	osdspec "github.com/castellan-storage/castellan/internal/osd/spec"
)

// maintenanceRecord is where Maintenance records the flags that it has set.
const maintenanceRecord = record.InCeph[cephChanges]("castellan/node-maintenance")

// Maintenance sets noout on the OSDs of the nodes in maintenance. It stops no daemon; a drain does that, within the disruption
// budget. It flags each OSD and not the host, because the host's flag belongs to the disruption controller and expires.
//
// So that only one controller owns the flags of single OSDs, it also flags the OSDs that are slow to start after an update
// (slowstart.go), and those that a replacement stops without a drain (replaced.go).
type Maintenance struct{ access.Reader }

// MaintenanceOptions returns the controller's options for kit.Register.
func MaintenanceOptions() kit.Options {
	toClusters := kube.OnlyApp(osdspec.App, kube.ToAll(&cephv1.CephClusterList{}))
	return kit.Options{
		Name:   "node-maintenance",
		Gate:   whileRunning(names.ConditionNodeMaintenance),
		When:   access.When(),
		Report: kit.SharedReport(names.ConditionNodeMaintenance),
		Watches: []kit.Watch{{
			Object: &appsv1.Deployment{},
			When:   predicate.And(kube.SpecChanged(), predicate.NewPredicateFuncs(inRollout)),
			Map:    toClusters,
		}, {
			Object: &appsv1.Deployment{},
			When:   predicate.And(kube.Changed(), predicate.NewPredicateFuncs(inReplacement)),
			Map:    toClusters,
		}},
	}
}

// MaintenanceState is the input to Maintenance.Plan.
type MaintenanceState struct {
	Now time.Time
	// Ceph is nil if it could not be read. That is an error only while a node is in maintenance.
	Ceph *cephState
	// OSDs holds the OSDs that need noout, keyed like "osd.3": those pinned to a node in maintenance, those slow to start,
	// and those that are replaced in place.
	OSDs map[string]nooutHold
	// Restarting means that a rollout waits for an OSD.
	Restarting bool
}

// New implements kit.Controller.
func (*Maintenance) New() *cephv1.CephCluster { return &cephv1.CephCluster{} }

// Observe implements kit.Controller.
func (c *Maintenance) Observe(ctx context.Context, cl *cephv1.CephCluster) (MaintenanceState, error) {
	list, err := kube.List(ctx, c.Cache, &appsv1.DeploymentList{}, client.InNamespace(cl.Namespace), client.MatchingLabels{"app": osdspec.App})
	if err != nil {
		return MaintenanceState{}, err
	}

	slow, restarting, err := c.findSlowStarts(ctx, cl, list.Items)
	if err != nil {
		return MaintenanceState{}, err
	}
	observed := MaintenanceState{Now: kit.Now(ctx), OSDs: slow, Restarting: restarting}

	nodes := downtime.Nodes(cl)
	replacing := slices.DeleteFunc(slices.Clone(list.Items), func(d appsv1.Deployment) bool { return !inReplacement(&d) })
	needsOSDs := len(nodes)+len(slow)+len(replacing) > 0
	observed.Ceph, err = c.readCeph(ctx, cl, needsOSDs)
	if err == nil {
		for _, name := range observed.Ceph.undrainedOSDs(replacing) {
			observed.OSDs[name] = nooutHold{}
		}
	}

	if len(nodes) == 0 {
		return observed, nil // other conditions report a cluster that does not answer
	}
	if err != nil {
		return observed, fmt.Errorf("cannot keep the OSDs of %s in: %w", kit.Few(nodes), err)
	}

	// An OSD's Deployment is pinned by the hostname label, which may differ from the name of the node.
	nodeByHostname := map[string]string{}
	for _, name := range nodes {
		node, err := kube.Lookup[corev1.Node](ctx, c.Cache, client.ObjectKey{Name: name})
		if err != nil {
			return observed, err
		}
		hostname := name
		if node != nil {
			hostname = cmp.Or(node.Labels[corev1.LabelHostname], name)
		}
		nodeByHostname[hostname] = name
	}

	// Keep the recorded flags: a node that is being reinstalled may have no Node, and so no hostname label to find its OSDs by.
	for name, hold := range observed.Ceph.Changes.NoOut {
		if slices.Contains(nodes, hold.Node) {
			observed.OSDs[name] = nooutHold{Node: hold.Node}
		}
	}

	for i := range list.Items {
		node := nodeByHostname[list.Items[i].Spec.Template.Spec.NodeSelector[corev1.LabelHostname]]
		id, err := osdspec.IDOf(&list.Items[i])
		if err == nil && node != "" {
			observed.OSDs[ceph.OSDName(id)] = nooutHold{Node: node}
		}
	}
	return observed, nil
}

func (c *Maintenance) readCeph(ctx context.Context, cl *cephv1.CephCluster, needsOSDs bool) (*cephState, error) {
	cluster, err := c.Open(ctx, cl)
	if err != nil {
		return nil, err
	}
	state, err := readCephState(ctx, cluster, maintenanceRecord, needsOSDs)
	if err != nil {
		return nil, err
	}
	return &state, nil
}

// Plan implements kit.Controller.
func (*Maintenance) Plan(cl *cephv1.CephCluster, observed MaintenanceState) kit.Plan {
	plan := withoutCondition(names.ConditionNodeMaintenance)
	nodes := downtime.Nodes(cl)
	if observed.Ceph == nil {
		plan.Next = pollIdle
		return plan
	}

	// The record is saved before the flags are set, so that no flag is forgotten after a crash.
	flags := observed.Ceph.planFlags(cl, observed.OSDs, observed.Now)
	plan.Do = append(observed.Ceph.save(maintenanceRecord, cephChanges{NoOut: flags.Holds}), flags.Do...)
	plan.Wait = flags.Wait
	// No event tells the controller that a restarted or flagged OSD is up again, so it polls.
	if observed.Restarting || len(flags.Holds) > 0 {
		plan.Next = pollIdle
	}

	// The condition is only about nodes: those in maintenance, and those whose flags are still recorded.
	forNode := func(h nooutHold) bool { return h.Node != "" }
	if len(nodes) == 0 && !slices.ContainsFunc(slices.Collect(maps.Values(observed.Ceph.Changes.NoOut)), forNode) {
		return plan // the rollout and the replacements report their OSDs
	}

	ending := len(nodes) == 0 && plan.Wait != nil
	if len(plan.Do) > 0 || ending {
		plan.Conditions = nil // kit reports the wait or a failure
	} else if len(nodes) > 0 {
		plan.Next = pollIdle
		plan.Conditions[0] = kit.Reporting(names.ConditionNodeMaintenance, observed.describeNodes(cl.Namespace, nodes)...)
	}
	return plan
}

// describeNodes says what the maintenance of each node means, and how to end it.
func (s MaintenanceState) describeNodes(namespace string, nodes []string) (problems []cephv1.Problem) {
	osdsOfNode := map[string][]string{}
	for _, name := range slices.Sorted(maps.Keys(s.OSDs)) {
		node := s.OSDs[name].Node
		osdsOfNode[node] = append(osdsOfNode[node], name)
	}

	for _, node := range nodes {
		problems = append(problems, cephv1.Problem{
			Reason: "InMaintenance", Severity: cephv1.Warning, Subject: "node/" + node,
			Message: fmt.Sprintf("the mons of %s are not replaced, and noout is set on %s", node, cmp.Or(kit.Few(osdsOfNode[node]), "no OSD")),
			Remedy:  advice.Do("when the work is done, end the maintenance").Plugin(namespace, "node maintenance stop %s", node),
		})
	}
	return problems
}

// Teardown implements kit.Controller. It undoes nothing: if the cluster's data is retained, the next CephCluster finds the record in Ceph.
func (*Maintenance) Teardown(*cephv1.CephCluster, MaintenanceState) kit.Plan { return kit.Plan{} }
