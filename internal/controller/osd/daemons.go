package osd

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/ceph"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/controller/osd/plan"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/view"
	"github.com/castellan-storage/castellan/internal/daemons/rollout"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/deviceset"
	"github.com/castellan-storage/castellan/internal/osd/inventory"
	"github.com/castellan-storage/castellan/internal/osd/osdkey"
	"github.com/castellan-storage/castellan/internal/osd/reports"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/podspec"
)

// Daemons manages the Deployments of the OSDs that nodes report.
type Daemons struct{ access.Reader }

// DaemonOptions returns the daemon controller's options for kit.Register.
func DaemonOptions() kit.Options {
	toAll := kube.ToAll(&cephv1.CephClusterList{})
	return kit.Options{
		Name: "osd", Gate: access.AwaitBootstrap,
		Report: kit.ComponentReport(names.ComponentOSD), When: access.When(), AdoptFrom: pods.FormerOperators(),
		Owns: []kit.Object{&appsv1.Deployment{}, &corev1.Secret{}}, OwnsNamed: access.Named(spec.App + "-"),
		Watches: []kit.Watch{
			{Object: &corev1.ConfigMap{}, Map: kube.OnlyApp("rook-ceph-osd", toAll), When: kube.Changed()},
			{Object: &corev1.Node{}, Map: toAll, When: NodeChanged()},
			deviceset.Watch(toAll),
			access.WatchKeys(&cephv1.CephClusterList{}),
		},
	}
}

// DaemonObserved is the input to the daemon controller's plan. Maps with int keys are indexed by OSD ID.
type DaemonObserved struct {
	// The first group of fields is read from Kubernetes.

	Now     time.Time
	Cluster podspec.Cluster
	// HostLabel is the label that spec.storage.nodes refers to; "" means kubernetes.io/hostname.
	HostLabel string
	// Soak is the operator setting RolloutSoak.
	Soak time.Duration
	// Objects adds the fields Deployments, Nodes, Reports (the results of device scans) and Sets (the PVCs of device sets).
	inventory.Objects
	// Unlockable holds the data PVCs whose encryption key works (see osdkey.Available).
	Unlockable sets.Set[string]

	// The second group is read from Ceph.

	// Map and Tree are empty in a cluster without OSDs, where Ceph is not asked.
	Map  cephosd.Map
	Tree cephosd.Tree
	// Unreachable is why the OSD map could not be read. If it is set, the groups below are incomplete.
	Unreachable error

	// The third group describes each OSD.

	// OSDs has a row for each OSD, with its reported disks, its Deployment and its state in Ceph.
	OSDs inventory.Rows
	// Decisions says for each OSD whether its Deployment is created, kept, rebuilt or left alone.
	Decisions []plan.Decision
	// LeftoverPods has the names of pods that have outlived their OSD's Deployment, and leftoverPodNodes the nodes of those pods.
	LeftoverPods     map[int]string
	leftoverPodNodes map[int]string
	// Stranded are OSDs that need a new pod to start again.
	Stranded []Stranded
	// DownPods holds the pods of the OSDs that are down, and VolumeFailures why such a pod cannot get its volume.
	DownPods       map[int][]corev1.Pod
	VolumeFailures map[int]string
	// KeptDown has a problem for each OSD that the flag noup keeps down.
	KeptDown map[int]*cephv1.Problem
	// InMaintenance holds the stopped OSDs whose store is open for a repair.
	InMaintenance sets.Set[int]
	// NeededDisks are the disks of purged OSDs that would give the pools a host which they lack. If there are any, AllDataServed says
	// whether Ceph has all data without them.
	NeededDisks   map[int]reports.Record
	AllDataServed bool
	// KeyRejected is the set of OSDs that are down because they cannot log in.
	KeyRejected map[int]bool
	// Keys refers to the keyring Secret of each OSD whose key on disk may be outdated. Keyrings is the plan for those Secrets.
	Keys     map[int]spec.Keys
	Keyrings kit.Plan

	// The last group holds the desired Deployments and their rollout.

	Desired map[int]*rollout.Recipe
	// Problems describes the reports that could not be read and the Deployments that could not be built.
	Problems []string
	// Warnings name the topology labels that new Deployments leave out.
	Warnings []string
	// Moves are the OSDs that are to join another CRUSH host. MovesHeld is why they keep their old hosts for now, or "".
	Moves     []move
	MovesHeld string
	// SplitNodes are the nodes that have OSDs of several CRUSH hosts.
	SplitNodes []splitNode
	Rollout    rollout.State
	// OverriddenRefusal is an ok-to-stop refusal that the spec overrides, or "".
	OverriddenRefusal string
}

// New implements kit.Controller.
func (*Daemons) New() *cephv1.CephCluster { return &cephv1.CephCluster{} }

// Observe implements kit.Controller. Each step adds to observed, and uses what the earlier ones have set.
func (c *Daemons) Observe(ctx context.Context, cl *cephv1.CephCluster) (DaemonObserved, error) {
	observed := DaemonObserved{Now: kit.Now(ctx), Desired: map[int]*rollout.Recipe{}}

	cluster, err := c.Open(ctx, cl)
	if err != nil {
		return DaemonObserved{}, err
	}
	if wait := cluster.Blocked(); wait != nil {
		return DaemonObserved{}, kit.Waiting(*wait)
	}

	observed.Cluster = cluster.Pods
	observed.HostLabel = cluster.Settings.HostnameLabel
	observed.Objects, err = inventory.Read(ctx, c.Cache, cl.Namespace)
	if err != nil {
		return DaemonObserved{}, err
	}

	// The rows are built before Ceph is asked, because they show whether the cluster has any OSD.
	c.joinRows(&observed)
	if len(observed.OSDs) == 0 && !hadOSDs(cl) {
		return observed, nil // no need to query Ceph
	}

	// An unreachable Ceph is no error. Plan reports it as a wait.
	observed.Map, observed.Unreachable = cephosd.Recent(ctx, cluster.Recent())
	if observed.Unreachable != nil {
		return observed, nil
	}
	observed.OSDs.AddCeph(observed.Map)

	if err := c.readUncachedDeployments(ctx, cl, &observed); err != nil {
		return DaemonObserved{}, err
	}

	observed.Decisions = plan.Decide(observed.OSDs)
	if err := c.findLeftoverPods(ctx, cl, &observed); err != nil {
		return DaemonObserved{}, err
	}

	if err := c.inspectPodsOfDownOSDs(ctx, cl, &observed); err != nil {
		return DaemonObserved{}, err
	}

	observed.Tree, err = readTree(ctx, cluster.Ceph)
	if err != nil {
		return DaemonObserved{}, err
	}

	observed.KeptDown = view.KeptDown(cl.Namespace, observed.Map, observed.Tree)
	observed.findNeededDisks(ctx, cluster.Ceph)
	c.readVolumeFailures(ctx, &observed)
	if err := c.findMaintenances(ctx, cl.Namespace, &observed); err != nil {
		return DaemonObserved{}, err
	}

	observed.Unlockable, err = osdkey.Available(ctx, c.Cache, cl.Namespace)
	if err != nil {
		return DaemonObserved{}, err
	}
	if err := c.planKeyrings(ctx, cl, cluster, &observed); err != nil {
		return DaemonObserved{}, err
	}

	observed.buildDesired(cl)
	observed.holdMovesWithoutRoom(ctx, cluster)

	observed.Soak = cluster.Settings.RolloutSoak
	err = c.observeRollout(ctx, cl, cluster, &observed)
	return observed, err
}

// hadOSDs reports whether the status, as either operator writes it, counts any OSD.
func hadOSDs(cl *cephv1.CephCluster) bool {
	status := &cl.Status
	inOurStatus := status.OSD != nil && status.OSD.Total > 0
	inRookStatus := status.CephStorage != nil && len(status.CephStorage.OSD.StoreType) > 0
	return inOurStatus || inRookStatus
}

// joinRows builds observed.OSDs from scratch, out of the Kubernetes objects and, once it has been read, the OSD map.
// It resets observed.Problems to the reports that cannot be read, so that a second call does not list them twice.
func (c *Daemons) joinRows(observed *DaemonObserved) {
	rows, unreadable := c.Inventory.Join(observed.Objects, observed.Cluster.FSID)
	rows.AddCeph(observed.Map)
	observed.OSDs = rows

	observed.Problems = nil
	for _, err := range unreadable {
		observed.Problems = append(observed.Problems, err.Error())
	}
}

// readUncachedDeployments adds to observed the Deployments that the cache lacks: it may be stale, and it omits those
// created by another operator. Only OSDs that have run before or would be started now are looked up live.
func (c *Daemons) readUncachedDeployments(ctx context.Context, cl *cephv1.CephCluster, observed *DaemonObserved) error {
	var ids []string
	for _, id := range observed.OSDs.IDs() {
		osd := observed.OSDs[id]
		hasDisk := slices.ContainsFunc(osd.Disks, func(r reports.Record) bool { return r.UUID == osd.Ceph.UUID })
		mayRun := osd.Ceph.Booted || hasDisk
		if mayRun && !osd.Workload.Exists() {
			ids = append(ids, strconv.Itoa(id))
		}
	}

	cached := len(observed.Deployments)
	err := selectOSDs(ids, func(selected client.ListOption) error {
		found, err := inventory.Deployments(ctx, c.Live, cl.Namespace, selected)
		maps.Copy(observed.Deployments, found)
		return err
	})

	// The rows were built without the Deployments that have just been found.
	if len(observed.Deployments) > cached {
		c.joinRows(observed)
	}
	return err
}

// idsPerList limits the length of a label selector.
const idsPerList = 250

// selectOSDs calls list with selectors that together match the objects of the given OSDs.
func selectOSDs(ids []string, list func(client.ListOption) error) error {
	for chunk := range slices.Chunk(ids, idsPerList) {
		selector, err := labels.Parse(fmt.Sprintf("app=%s,%s in (%s)", spec.App, names.OSDIDLabel, strings.Join(chunk, ",")))
		if err != nil {
			return err
		}
		if err := list(client.MatchingLabelsSelector{Selector: selector}); err != nil {
			return err
		}
	}
	return nil
}

// findLeftoverPods uses a live read to find pods that outlived their Deployment. While such a pod exists,
// the OSD may still be running on an unreachable node or on the disk's previous node.
//
// An OSD with the action Rebuild is not looked up. Its Deployment still exists, and the strategy Recreate makes
// Kubernetes stop the old pod before it starts the new one.
func (c *Daemons) findLeftoverPods(ctx context.Context, cl *cephv1.CephCluster, observed *DaemonObserved) error {
	var ids []string
	for _, d := range observed.Decisions {
		if d.Action == plan.Create && observed.Deployments[d.ID] == nil {
			ids = append(ids, strconv.Itoa(d.ID))
		}
	}

	observed.LeftoverPods = map[int]string{}
	observed.leftoverPodNodes = map[int]string{}
	return selectOSDs(ids, func(selected client.ListOption) error {
		list, err := kube.List(ctx, c.Live, &corev1.PodList{}, client.InNamespace(cl.Namespace), selected)
		if err != nil {
			return err
		}

		for _, pod := range list.Items {
			if id, err := strconv.Atoi(pod.Labels[names.OSDIDLabel]); err == nil {
				observed.LeftoverPods[id] = pod.Name
				observed.leftoverPodNodes[id] = pod.Spec.NodeName
			}
		}
		return nil
	})
}

// currentDeployment returns the Deployment of an OSD. It is nil for an OSD that is rebuilt, whose Deployment is for the old disk.
func (s *DaemonObserved) currentDeployment(decision plan.Decision) *appsv1.Deployment {
	if decision.Action == plan.Rebuild {
		return nil
	}
	return s.Deployments[decision.ID]
}

// Plan implements kit.Controller.
func (c *Daemons) Plan(cl *cephv1.CephCluster, observed DaemonObserved) kit.Plan {
	if observed.Unreachable != nil {
		return kit.Plan{Wait: &kit.Wait{Reason: "MonsNotReady", Message: "OSDs wait for the mons: " + observed.Unreachable.Error(), For: time.Second}}
	}

	result := kit.Plan{Next: observed.nextCheck(cl), Conditions: []kit.Condition{upCondition(cl, observed), mismatchCondition(observed)}}
	problems := slices.Clone(observed.Problems)
	for _, decision := range observed.Decisions {
		switch decision.Action {
		case plan.Create, plan.Rebuild:
			if observed.LeftoverPods[decision.ID] != "" {
				result.Await(observed.awaitLeftoverPod(cl.Namespace, decision.ID))
				continue
			}
			if decision.Action == plan.Rebuild {
				result.Events = append(result.Events, kit.Event{Reason: "OSDRebuilt", Message: decision.Why})
			}
		case plan.Conflict:
			problems = append(problems, decision.Why)
		}
	}

	if len(observed.Warnings) > 0 {
		result.Events = append(result.Events, kit.Event{Warning: true, Reason: "TopologyLabelIgnored", Message: kit.FewOf(observed.Warnings, "; ")})
	}

	replaceStranded(observed, &result)
	if result.Wait == nil {
		result.Wait = awaitFirstBoot(observed)
	}
	if len(problems) > 0 {
		result.Await(&kit.Wait{Reason: "OSDProblem", Message: kit.FewOf(problems, "; "), Severity: cephv1.Blocked, For: time.Minute})
	}

	// All Deployments, new ones included, are written by the rollout.
	addRollout(observed, &result)
	return kit.Join(observed.Keyrings, result)
}

// awaitLeftoverPod returns the wait of an OSD that has a leftover pod. It only informs the user: the OSD gets no
// Deployment because rolloutDaemons leaves it out.
func (s *DaemonObserved) awaitLeftoverPod(namespace string, id int) *kit.Wait {
	osd := ceph.OSDName(id)
	pod := s.LeftoverPods[id]
	wait := &kit.Wait{
		Reason: "OldPodExists", Subject: osd, For: 2 * time.Second,
		Message: fmt.Sprintf("%s is not started: its pod %s on node %s still exists, and an OSD must not run twice", osd, pod, s.leftoverPodNodes[id]),
		Remedy: advice.Do("start the pod's node").
			Then("only if that is switched off for good, delete the pod").Kubectl(namespace, "delete pod %s --force", pod),
	}

	// Only the node's kubelet ends a pod, so waiting does not help while the node is away.
	if !kube.NodeReady(s.Nodes[s.leftoverPodNodes[id]]) {
		wait.Severity = cephv1.Blocked
	}
	return wait
}

// awaitFirstBoot returns a wait for OSDs that have never been up. OSDs that went down later are reported
// in the OSDsUp condition and do not reset the cluster's phase.
func awaitFirstBoot(observed DaemonObserved) *kit.Wait {
	neverUp, _ := osdsNotUp(observed)
	if len(neverUp) == 0 {
		return nil
	}

	wait := &kit.Wait{Reason: "OSDsNotUp", Message: "waiting for " + osdNames(neverUp) + " to come up", Subject: ceph.OSDName(neverUp[0]), For: 2 * time.Second}
	for _, id := range neverUp {
		if why := observed.whyNotReconciled(id); why != "" {
			wait.Message += "; " + why
		}
	}
	if noUp := observed.KeptDown[neverUp[0]]; noUp != nil {
		wait.Problem = wait.Because(noUp)
		wait.Severity = cephv1.Blocked
	}
	return wait
}

// whyNotReconciled explains that the do-not-reconcile label prevents an OSD from starting, or returns "".
// Replacements set this label too; if their annotations were removed manually, nothing else would
// report the blocker.
func (s *DaemonObserved) whyNotReconciled(id int) string {
	workload := s.OSDs[id].Workload
	inCeph := s.OSDs[id].Ceph
	if !workload.Skipped {
		return ""
	}

	why := fmt.Sprintf("%s is not reconciled because its Deployment has the label %s", ceph.OSDName(id), names.DoNotReconcileLabel)
	if workload.Record.UUID != "" && workload.Record.UUID != inCeph.UUID {
		why += fmt.Sprintf(", and is for uuid %s, which is %s now: remove the label to rebuild the Deployment for the new disk", workload.Record.UUID, inCeph.UUID)
	}
	return why
}

// osdsNotUp returns the OSDs that should be up but are not, split into those that never booted and
// those that went down.
func osdsNotUp(observed DaemonObserved) (neverUp, down []int) {
	for _, decision := range observed.Decisions {
		inCeph := observed.OSDs[decision.ID].Ceph
		workload := observed.OSDs[decision.ID].Workload
		mayBeDown := decision.Action == plan.Ignore || decision.Action == plan.Conflict || workload.Replacing || workload.Stopped
		if mayBeDown || !inCeph.Down() {
			continue
		}

		if inCeph.Booted {
			down = append(down, decision.ID)
		} else {
			neverUp = append(neverUp, decision.ID)
		}
	}
	return neverUp, down
}

func osdNames(ids []int) string { return kit.Few(spec.OSDNames(ids)) }

// Teardown implements kit.Controller. Deployments are deleted with the CephCluster.
func (*Daemons) Teardown(*cephv1.CephCluster, DaemonObserved) kit.Plan { return kit.Plan{} }
