package crash

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/component-helpers/scheduling/corev1/nodeaffinity"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/cluster/downtime"
	"github.com/castellan-storage/castellan/internal/daemons/rollout"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/test/lib/sim"
)

const (
	// quorumLimit and returnLimit are the time limits of the rules quorum-returns and daemons-return.
	quorumLimit = 15 * time.Minute
	returnLimit = 20 * time.Minute
	// longestRound is the most that one round counts towards them, because the operator does not run while a history skips time.
	longestRound = 65 * time.Second
	// theQuorum is the key of the rule quorum-returns in returns.overdue.
	theQuorum = "quorum"
)

// returns is the state of two rules that hold in every round of every history:
//
//	quorum-returns  if the intact mons on live nodes are a majority of the monmap, a quorum forms
//	daemons-return  a mon or OSD whose node and disk work is running again within 20 minutes
//
// Both leave out a daemon that a person has stopped. They ask the fake Ceph and the simulated nodes, and they ignore
// taints, replicas and other mons' pods, because that is how the operator can keep a daemon down.
type returns struct {
	// checked is the time of the last check.
	checked time.Time
	// overdue holds for how long each daemon ("mon.a"), and theQuorum, could have been back.
	overdue map[string]time.Duration
	// known holds the latest Deployment of each daemon, which may have been deleted since.
	known map[string]*appsv1.Deployment
	// scaledByHand holds the daemons whose Deployment went to zero without the operator.
	scaledByHand map[string]bool
	// effects counts the operator's effects until the last check.
	effects int
}

// awaitsReturn reports whether the clock of the quorum or of a daemon is running.
func (s *simulation) awaitsReturn() bool { return len(s.returns.overdue) > 0 }

// checkReturns is a part of each round. It advances the clocks in returns.overdue, and checks them against their limits.
func (s *simulation) checkReturns() error {
	r := &s.returns
	elapsed := min(s.operator.Now().Sub(r.checked), longestRound)
	before := r.overdue
	r.checked, r.overdue = s.operator.Now(), map[string]time.Duration{}
	if !s.inv.inUse { // the cluster is being created or deleted
		r.known = nil
		return nil
	}

	if err := s.rememberDaemons(); err != nil {
		return err
	}
	due, err := s.dueToReturn()
	for _, name := range due {
		r.overdue[name] = 0
		if since, waited := before[name]; waited {
			r.overdue[name] = since + elapsed
		}
	}

	if r.overdue[theQuorum] > quorumLimit {
		return fmt.Errorf("rule quorum-returns: no quorum forms although enough mons are intact; mons %v of %v run, and %v could\n%s",
			s.ceph.RunningMons(), s.ceph.Mons(), due, s.conditions())
	}
	for _, name := range due {
		if r.overdue[name] <= returnLimit {
			continue
		}
		kind, _, _ := strings.Cut(name, ".")
		stall := fmt.Errorf("rule daemons-return: %s does not run although its node and disk work; for %v\n%s", name, r.overdue[name], s.conditions())
		if defect := s.judgeStall(kind, stall); defect != nil {
			return defect
		}
		r.overdue[name] = 0
	}
	return err
}

func replicasOf(d *appsv1.Deployment) int32 { return ptr.Deref(d.Spec.Replicas, 1) }

// rememberDaemons updates returns.known and returns.scaledByHand.
func (s *simulation) rememberDaemons() error {
	r := &s.returns
	if r.known == nil {
		r.known, r.scaledByHand = map[string]*appsv1.Deployment{}, map[string]bool{}
	}

	var list appsv1.DeploymentList
	if err := s.client.List(s.ctx, &list, client.UnsafeDisableDeepCopy); err != nil {
		return err
	}

	effects := s.operator.Effects()
	latest := effects[min(r.effects, len(effects)):]
	r.effects = len(effects)
	for i := range list.Items {
		d := &list.Items[i]
		kind, id := strings.TrimPrefix(d.Labels["app"], "rook-ceph-"), d.Spec.Template.Labels["ceph_daemon_id"]
		if kind != "mon" && kind != "osd" || d.Name != "rook-ceph-"+kind+"-"+id {
			continue
		}
		name := kind + "." + id
		if was := r.known[name]; replicasOf(d) > 0 {
			delete(r.scaledByHand, name)
		} else if was != nil && replicasOf(was) > 0 {
			r.scaledByHand[name] = !slices.ContainsFunc(latest, func(e kit.Effect) bool { return strings.Contains(e.What, d.Name) })
		}
		r.known[name] = d
	}
	return nil
}

// dueToReturn lists the daemons that are down without a reason. It adds theQuorum if there is none, although those mons would make one.
func (s *simulation) dueToReturn() (due []string, _ error) {
	members, runningMons, runningOSDs := s.ceph.Mons(), s.ceph.RunningMons(), s.ceph.RunningOSDs()
	hasQuorum := 2*len(runningMons) > len(members)
	down := slices.DeleteFunc(slices.Sorted(maps.Keys(s.returns.known)), func(name string) bool {
		kind, id, _ := strings.Cut(name, ".")
		if kind == "mon" {
			return !slices.Contains(members, id) || slices.Contains(runningMons, id) || s.sim.HasLostStore(id)
		}
		number, _ := strconv.Atoi(id)
		return slices.Contains(runningOSDs, number)
	})
	if len(down) == 0 {
		return nil, nil
	}

	var pods corev1.PodList
	var nodes corev1.NodeList
	cl, err := s.getCluster(s.ctx)
	if err = errors.Join(err, s.client.List(s.ctx, &pods, client.UnsafeDisableDeepCopy), s.client.List(s.ctx, &nodes, client.UnsafeDisableDeepCopy)); err != nil {
		return nil, err
	}

	kube.FilterPods(&pods)
	o := outage{simulation: s, cluster: cl, pods: pods.Items, allNodes: nodes.Items, monNodes: map[string]bool{}}
	for _, id := range members {
		if node := o.nodeOf("mon." + id); node != "" {
			o.monNodes[node] = true
		}
	}

	possibleMons := len(runningMons)
	for _, name := range down {
		if o.stoppedByPerson(name) || !o.couldRun(name) || o.isBooting(name, hasQuorum) {
			continue
		}
		due = append(due, name)
		if strings.HasPrefix(name, "mon.") {
			possibleMons++
		}
	}

	if !hasQuorum && 2*possibleMons > len(members) {
		due = append(due, theQuorum)
	}
	return due, nil
}

// outage is the state of a cluster in which a daemon is down.
type outage struct {
	*simulation
	cluster  *cephv1.CephCluster
	pods     []corev1.Pod
	allNodes []corev1.Node
	// monNodes holds the nodes that mons in the monmap have, or that couldRun has promised to them.
	monNodes map[string]bool
}

func (o outage) podsOf(daemon string) (pods []*corev1.Pod) {
	for i := range o.pods {
		if p := &o.pods[i]; podDaemon(p) == daemon && p.Labels[names.MonCanaryLabel] == "" && p.Spec.NodeName != "" {
			pods = append(pods, p)
		}
	}
	return pods
}

// nodeOf returns the node that a daemon is pinned to or that has its volume, or "" if it is free to move.
func (o outage) nodeOf(daemon string) string {
	if d := o.returns.known[daemon]; d != nil && d.Spec.Template.Spec.NodeSelector[corev1.LabelHostname] != "" {
		return d.Spec.Template.Spec.NodeSelector[corev1.LabelHostname]
	}
	for _, p := range o.podsOf(daemon) {
		if !o.sim.AwaitsVolume(p) {
			return p.Spec.NodeName
		}
	}
	return ""
}

// stoppedByPerson reports whether a user wants a daemon stopped, or has broken it. couldRun checks for cordons and maintenance.
func (o outage) stoppedByPerson(daemon string) bool {
	d := o.returns.known[daemon]
	kind, _, _ := strings.Cut(daemon, ".")
	operatorIsPaused := o.cluster.Annotations[names.MonRepairAnnotation] != "" || o.cluster.Spec.CleanupPolicy.Confirmation != ""
	if downtime.Requested(o.cluster) || operatorIsPaused {
		return true
	}

	specIsBroken := o.cluster.Spec.Annotations[cephv1.KeyType(kind)][sim.BrokenAnnotation] != ""
	awaitsRevert := !specIsBroken && d.Spec.Template.Annotations[sim.BrokenAnnotation] != ""
	revertIsHeld := awaitsRevert && rollout.Paused(o.cluster)
	if spec.Replacing(d.Annotations) { // its label do-not-reconcile is the operator's
		id, _ := spec.IDOf(d)
		return specIsBroken || revertIsHeld || o.mayStayStopped(id)
	}
	return specIsBroken || revertIsHeld || kube.Skipped(d) || o.returns.scaledByHand[daemon]
}

// couldRun reports whether a daemon's disk works, and a node that it can use is alive and is not cordoned or in maintenance.
// For a mon it reserves that node in monNodes, so that no two mons count on the same one.
func (o outage) couldRun(daemon string) bool {
	template := o.returns.known[daemon].Spec.Template
	pod := &corev1.Pod{ObjectMeta: template.ObjectMeta, Spec: template.Spec}
	pod.Annotations = nil // a broken edit that is no longer in the spec is no excuse
	own, isMon := o.nodeOf(daemon), strings.HasPrefix(daemon, "mon.")

	for _, n := range o.allNodes {
		usable := n.Name == own
		if own == "" {
			selected, _ := nodeaffinity.GetRequiredNodeAffinity(pod).Match(&n)
			usable = selected && (!isMon || !o.monNodes[n.Name])
		}
		heldByPerson := n.Spec.Unschedulable || slices.Contains(downtime.Nodes(o.cluster), n.Name)
		pod.Spec.NodeName = n.Name
		if usable && !heldByPerson && o.sim.CanRun(pod) {
			o.monNodes[n.Name] = o.monNodes[n.Name] || isMon
			return true
		}
	}
	return false
}

// isBooting reports whether a daemon's process runs, and is in a slow start or is an OSD that waits for the mons.
func (o outage) isBooting(daemon string, hasQuorum bool) bool {
	waitsForMons := !hasQuorum && strings.HasPrefix(daemon, "osd.")
	// The Deployment of an OSD is built from Ceph's map, so one that a person has deleted or broken waits for the mons too.
	broken := o.returns.known[daemon].Spec.Template.Annotations[sim.BrokenAnnotation] != ""
	err := o.client.Get(o.ctx, client.ObjectKeyFromObject(o.returns.known[daemon]), &appsv1.Deployment{})
	if waitsForMons && o.excused(noQuorum.when(broken || apierrors.IsNotFound(err))) {
		return true
	}
	return slices.ContainsFunc(o.podsOf(daemon), func(p *corev1.Pod) bool { return o.sim.CanRun(p) && (waitsForMons || o.sim.Starting(p)) })
}
