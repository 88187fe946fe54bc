package crash

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/component-helpers/scheduling/corev1/nodeaffinity"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/crush"
	cephmon "github.com/castellan-storage/castellan/internal/ceph/mon"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/daemons/rollout"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/test/lib/sim"
)

const (
	// stallLimit is how long a task may wait although it is possible. It exceeds the longest chain of timeouts: a
	// drain's noout, Ceph marking OSDs out, and a mon failover.
	stallLimit = 90 * time.Minute
	// drainStallLimit applies to a drain while no other node lacks a daemon, so that none of those timeouts matters.
	drainStallLimit = 20 * time.Minute
	// maxProgressRounds ends an operator that keeps busy without finishing.
	maxProgressRounds = 1500
)

// A task is unfinished work that the operator owes: a drain, the update of one daemon, a change of the mons, or a replacement.
type task struct {
	// what is the message for a stall, and begins with "rule NAME:". It also identifies the task: a new text counts as progress.
	what string
	// excuse says why it may wait. Without one, it must advance within limit.
	excuse excuse
	limit  time.Duration
}

// possible reports whether Ceph and the nodes allow the task now.
func (t task) possible() bool { return t.excuse == "" }

// expectProgress checks that the operator finishes its tasks while the faults last. The user only swaps disks and gives the
// consent to one copy fewer. The rules are:
//
//	drain-ends        a drain ends if ok-to-stop accepts the node and a quorum remains
//	update-ends       an update reaches every daemon that can run and that Ceph can spare
//	mons-converge     the mons reach their count, placement, volumes and network if enough nodes exist
//	replacement-ends  a replacement or removal ends if its data has somewhere to go, and a replacement also if Ceph can do without the disk
//
// The rules ask the fake Ceph and the nodes, never the disruption budget or a condition.
func (s *simulation) expectProgress(int) error {
	s.logf("expect progress")
	if err := s.endHolds(); err != nil {
		return err
	}

	var before []task
	var clocks taskClocks
	advanced := s.operator.Now()
	for rounds := range maxProgressRounds {
		busy, err := s.step()
		if err != nil {
			return err
		}

		// Survey the cluster when it is quiet, or every 40th round if it never is, and only once the requests succeed again.
		surveyIsDue := !busy || rounds%40 == 39
		requestsFail := s.round <= max(s.apiErrorsUntil, s.cephErrorsUntil)
		if !surveyIsDue || requestsFail {
			continue
		}
		if err := errors.Join(s.swap(0), s.consentAgain()); err != nil {
			return err
		}
		v, err := s.survey()
		if err != nil {
			return err
		}
		tasks := v.tasks()
		starting := slices.ContainsFunc(v.pods, s.sim.Starting)
		if overdue := clocks.update(s.operator.Now(), tasks, starting); overdue != nil {
			return s.judgeStall(overdue.subject(), fmt.Errorf("%v; PGs %v\n%s", overdue, s.pgStates(), s.conditions()))
		}
		if len(tasks) == 0 {
			return nil
		}

		// No clock is overdue. So if nothing has changed for stallLimit, the remaining tasks are excused.
		if starting || !slices.Equal(tasks, before) {
			before = tasks
			advanced = s.operator.Now()
		}
		stalled := s.operator.Now().Sub(advanced)
		if stalled > stallLimit {
			s.logf("  not possible: %v", tasks)
			for _, t := range tasks {
				s.excused(t.excuse)
			}
			return nil
		}

		if starting {
			s.skip(slowStart / 3)
		} else {
			s.skip(min(15*time.Second+stalled, 15*time.Minute))
		}
	}
	return fmt.Errorf("rule tasks-end: the tasks keep changing and do not end: %v\n%s", before, s.conditions())
}

// partWay runs until at most pick percent of the current tasks are left, or none has advanced for a minute.
func (s *simulation) partWay(pick int) error {
	const maxRounds = 12 // one minute
	v, err := s.survey()
	if err != nil {
		return err
	}

	left := v.tasks()
	goal := len(left) * pick / 100
	for rounds := 0; len(left) > goal && rounds < maxRounds; rounds++ {
		if _, err := s.step(); err != nil {
			return err
		}
		if v, err = s.survey(); err != nil {
			return err
		}
		now := v.tasks()
		count := len(left)
		left = slices.DeleteFunc(left, func(t task) bool { return !slices.ContainsFunc(now, func(n task) bool { return n.what == t.what }) })
		if len(left) < count {
			rounds = 0
		}
	}
	return nil
}

// endHolds ends a stop of the cluster and reverts broken edits, because those may hold any task. It also leaves at most one dead
// node, two drains and a minority of crashed mons.
func (s *simulation) endHolds() error {
	s.repairMons()
	for len(s.deadNodes) > 1 {
		s.boot(sorted(s.deadNodes)[0])
	}
	for len(s.draining) > 2 {
		if err := s.uncordon(sorted(s.draining)[0]); err != nil {
			return err
		}
	}
	return errors.Join(s.start(), s.revert(0))
}

// A survey is the true state of the cluster at one moment, from the fake Ceph and the simulated nodes. The tasks follow from it.
type survey struct {
	*simulation
	cluster *cephv1.CephCluster
	// inQuorum is empty without a quorum. monCount is the size of the monmap.
	inQuorum []string
	monCount int
	osdMap   cephosd.Map
	// pods are those of daemons that have a node and are not terminating.
	pods []*corev1.Pod
	// evicted are the pods of daemons that stay terminating on a dead node.
	evicted []*corev1.Pod
	// deadCanary holds the types of daemons whose canary, the only one that has the update so far, has died for another reason.
	// Nobody can tell that from a bad update.
	deadCanary map[string]bool
}

// survey clears the flags noup and norecover, and then takes a survey.
func (s *simulation) survey() (survey, error) {
	// The user can clear Ceph's flags only once it has a quorum.
	flagErr := s.changeFlags("osd unset", "noup", "norecover")
	var pods corev1.PodList
	cl, err := s.getCluster(s.ctx)
	if err = errors.Join(err, flagErr, s.client.List(s.ctx, &pods, client.UnsafeDisableDeepCopy)); err != nil {
		return survey{}, err
	}

	v := survey{simulation: s, cluster: cl}
	for i := range pods.Items {
		p := &pods.Items[i]
		isDaemon := daemonApp.MatchString(p.Labels["app"]) && p.Labels[names.MonCanaryLabel] == ""
		switch {
		case !isDaemon || p.Spec.NodeName == "" || kube.PodEnded(p):
		case p.DeletionTimestamp == nil:
			v.pods = append(v.pods, p)
		case s.deadNodes[p.Spec.NodeName]:
			v.evicted = append(v.evicted, p)
		}
	}

	if v.deadCanary, err = v.findDeadCanaries(); err != nil {
		return v, err
	}
	if quorum, quorumErr := cephmon.New(s.ceph).QuorumStatus(s.ctx); quorumErr == nil {
		v.inQuorum = quorum.Names
		v.monCount = len(quorum.Monmap.Mons)
		v.osdMap, err = cephosd.New(s.ceph).Dump(s.ctx)
	}
	return v, err
}

// findDeadCanaries computes survey.deadCanary.
func (v survey) findDeadCanaries() (map[string]bool, error) {
	var list appsv1.DeploymentList
	err := v.client.List(v.ctx, &list, client.UnsafeDisableDeepCopy)
	// A key rotation is an update of its own.
	groupOf := func(pod metav1.ObjectMeta) string { return pod.Labels["app"] + pod.Annotations[spec.CephxAnnotation] }
	// updated holds the IDs of the daemons that a rollout has restarted with the newest edit, by group.
	updated := map[string][]string{}
	// sameEdits narrows updated to the daemons that also have the same image and network.
	sameEdits := map[string][]string{}
	editsOf := func(pod corev1.PodSpec) string { return fmt.Sprint(pod.Containers[0].Image, pod.HostNetwork) }
	for i := range list.Items {
		d := &list.Items[i]
		// A daemon that was restarted for an earlier change says nothing about the newest edit.
		daemonType := cephv1.KeyType(strings.TrimPrefix(d.Labels["app"], "rook-ceph-"))
		hasNewestEdit := d.Spec.Template.Annotations[editAnnotation] == v.cluster.Spec.Annotations[daemonType][editAnnotation]
		if d.Annotations[names.RolloutStoppedAnnotation] != "" && hasNewestEdit {
			group := groupOf(d.Spec.Template.ObjectMeta)
			updated[group] = append(updated[group], d.Spec.Template.Labels["ceph_daemon_id"])

			// In the same way, a daemon that still has the old image or network says nothing about the new one.
			group += editsOf(d.Spec.Template.Spec)
			sameEdits[group] = append(sameEdits[group], d.Spec.Template.Labels["ceph_daemon_id"])
		}
	}

	dead := map[string]bool{}
	for _, p := range v.pods {
		diedByItself := !v.sim.CanRun(p) && !v.deadNodes[p.Spec.NodeName] && p.Annotations[sim.BrokenAnnotation] == ""
		isAlone := slices.Equal(sameEdits[groupOf(p.ObjectMeta)+editsOf(p.Spec)], []string{podID(p)})
		if diedByItself && isAlone {
			dead[podType(p)] = true
		}
	}

	// A template can also take a node down. The operator suspects that if a node dies with all OSDs that have the template.
	for node := range v.deadNodes {
		var lost []string
		for _, o := range v.osds() {
			if spec.HostOf(o.Deployment) == node {
				lost = append(lost, strconv.Itoa(o.id))
			}
		}
		for group, ids := range updated {
			elsewhere := slices.ContainsFunc(ids, func(id string) bool { return !slices.Contains(lost, id) })
			if strings.HasPrefix(group, spec.App) && len(ids) > 1 && !elsewhere {
				dead["osd"] = true
			}
		}
	}
	return dead, err
}

func (v survey) tasks() []task {
	if len(v.inQuorum) == 0 {
		return []task{{what: "there is no quorum", excuse: noQuorum}} // the rule quorum-returns demands one as soon as it is possible
	}
	return slices.Concat(v.drainTasks(), v.updateTasks(), v.monTasks(), v.replacementTasks())
}

func podType(p *corev1.Pod) string   { return strings.TrimPrefix(p.Labels["app"], "rook-ceph-") }
func podID(p *corev1.Pod) string     { return p.Labels["ceph_daemon_id"] }
func podDaemon(p *corev1.Pod) string { return podType(p) + "." + podID(p) }

func (v survey) podsWhere(keep func(*corev1.Pod) bool) []*corev1.Pod {
	return slices.DeleteFunc(slices.Clone(v.pods), func(p *corev1.Pod) bool { return !keep(p) })
}

func (v survey) isMonInQuorum(p *corev1.Pod) bool {
	return podType(p) == "mon" && slices.Contains(v.inQuorum, podID(p))
}

func (v survey) isCrashingMon(p *corev1.Pod) bool { return podType(p) == "mon" && !v.sim.CanRun(p) }

// takesPods reports whether a new pod could start on a node.
func (v survey) takesPods(node string) bool { return !v.deadNodes[node] && !v.unschedulable[node] }

// whyNeeded returns the excuse for not stopping the pods. There is none if a quorum remains without them, ok-to-stop accepts their
// OSDs, and neither offline PGs nor a maintenance stand in the way.
func (v survey) whyNeeded(pods ...*corev1.Pod) excuse {
	mons := len(v.inQuorum)
	var osds []int
	for _, p := range pods {
		if v.isMonInQuorum(p) {
			mons--
		}
		if id, err := strconv.Atoi(podID(p)); err == nil && podType(p) == "osd" {
			osds = append(osds, id)
		}
	}

	if 2*mons <= v.monCount {
		return cannotSpare
	}
	if len(osds) == 0 {
		return ""
	}

	// ok-to-stop passes over a PG that is offline on other OSDs, but that PG needs its OSDs back before any other stops.
	offline := v.anyPG("stale") || v.anyPG("down")
	answer, err := cephosd.New(v.ceph).OkToStop(v.ctx, 0, osds...)
	return cmp.Or(cannotSpare.when(err != nil || !answer.OK), dataOffline.when(offline), inMaintenance.when(v.maintenanceHolds(pods[0].Spec.NodeName)))
}

// anyPG reports whether the state of any PG contains part.
func (s *simulation) anyPG(part string) bool {
	for state := range s.pgStates() {
		if strings.Contains(state, part) {
			return true
		}
	}
	return false
}

// maintenanceHolds reports whether PGs lack copies because the user keeps the stopped OSDs of another failure domain
// in, and the status says so. That domain is then the one that may be down.
func (v survey) maintenanceHolds(node string) bool {
	awaited := v.cluster.Annotations[names.NodeMaintenanceAnnotation]
	otherDomain := awaited != node || v.shape.has(mixedDomains) && strings.Contains(v.conditions(), "node maintenance stop "+node)
	if awaited == "" || !otherDomain || !v.anyPG("undersized") {
		return false
	}
	return slices.ContainsFunc(v.osdMap.OSDs, func(o cephosd.OSD) bool {
		keptIn := !bool(o.Up) && bool(o.In) && o.Is("noout")
		return keptIn && slices.ContainsFunc(v.osds(), func(d osd) bool { return d.id == o.ID && spec.HostOf(d.Deployment) == awaited })
	})
}

// drainTasks has a task for each draining node that still has a daemon.
func (v survey) drainTasks() (tasks []task) {
	for _, node := range sorted(v.draining) {
		left := v.podsWhere(func(p *corev1.Pod) bool { return p.Spec.NodeName == node })
		var daemons []string
		for _, p := range left {
			// Without managePodBudgets, the mons and OSDs must not even wait for Ceph.
			if v.shape.has(noBudgets) && slices.Contains([]string{"mon", "osd"}, podType(p)) {
				tasks = append(tasks, task{what: "rule drain-ends: a drain waits although budgets are off: " + podDaemon(p), limit: drainStallLimit})
			}
			daemons = append(daemons, podDaemon(p))
		}
		if len(left) == 0 {
			continue
		}
		drain := task{what: fmt.Sprintf("rule drain-ends: a drain does not end: %s still has %v", node, daemons), limit: drainStallLimit}
		// The last mgr, MDS or gateway needs somewhere to go.
		drain.excuse = cmp.Or(v.whyNeeded(left...), nodeTakesNoPods.when(!slices.ContainsFunc(v.nodes(), v.takesPods)))
		if v.awaitsTimeout(node) {
			drain.limit = stallLimit
		}
		tasks = append(tasks, drain)
	}
	return tasks
}

// awaitsTimeout reports whether a daemon of another node may be down, and not yet be marked out or failed over.
func (v survey) awaitsTimeout(node string) bool {
	otherCordons := len(v.unschedulable) > 1
	return otherCordons || slices.ContainsFunc(slices.Concat(v.pods, v.evicted), func(p *corev1.Pod) bool {
		out := slices.ContainsFunc(v.osdMap.OSDs, func(o cephosd.OSD) bool { return fmt.Sprint("osd.", o.ID) == podDaemon(p) && !bool(o.In) })
		return p.Spec.NodeName != node && !v.sim.CanRun(p) && !out
	})
}

// upgradeRank orders the types of daemons as Ceph's upgrade notes do.
var upgradeRank = map[string]int{"mon": 0, "mgr": 1, "osd": 2, "mds": 3, "rgw": 3}

// updateTasks has a task for each daemon with a broken template, and for each that can run and has an old image or edit.
func (v survey) updateTasks() (tasks []task) {
	oldImage := func(p *corev1.Pod) bool { return p.Spec.Containers[0].Image != v.cluster.Spec.CephVersion.Image }
	leaving := map[string]bool{}
	for _, o := range v.osds() {
		leaving[fmt.Sprint("osd.", o.id)] = spec.Replacing(o.Annotations)
	}

	isDue := func(p *corev1.Pod) bool {
		broken := p.Annotations[sim.BrokenAnnotation] != ""
		oldEdit := p.Annotations[editAnnotation] != v.cluster.Spec.Annotations[cephv1.KeyType(podType(p))][editAnnotation]
		outdated := v.sim.CanRun(p) && (oldImage(p) || oldEdit)
		return (broken || outdated) && !leaving[podDaemon(p)]
	}

	for _, p := range v.podsWhere(isDue) {
		earlierTypeIsOld := oldImage(p) && slices.ContainsFunc(v.pods, func(o *corev1.Pod) bool {
			return upgradeRank[podType(o)] < upgradeRank[podType(p)] && oldImage(o) && v.sim.CanRun(o)
		})
		followsDeadCanary := false
		for kind, rank := range upgradeRank {
			comesFirst := kind == podType(p) || oldImage(p) && rank < upgradeRank[podType(p)]
			followsDeadCanary = followsDeadCanary || comesFirst && v.deadCanary[kind]
		}

		// The repair of a broken OSD stops nothing, and may end the outage.
		needed := v.whyNeeded(p)
		if needed == dataOffline && !v.sim.CanRun(p) {
			needed = ""
		}

		// The excuses that nobody would dispute come first, so that the others are counted only where they decide.
		isMon := podType(p) == "mon"
		why := cmp.Or(
			nodeTakesNoPods.when(!v.takesPods(p.Spec.NodeName) || v.otherMgrHasNoNode(p)),
			upgradeOrder.when(earlierTypeIsOld),
			needed,
			inMaintenance.when(isMon && v.awaitsMon()),
			// A mon could not start again on a node that its placement excludes. The rule mons-converge demands its move.
			nodeTakesNoPods.when(isMon && p.Spec.NodeName == nodeWithoutMons(v.cluster)),
			// Ceph needs every mon upgraded first, and the rule mons-converge demands the missing one.
			monMissing.when(!isMon && oldImage(p) && len(v.inQuorum) < v.monCount),
			osdFull.when(oldImage(p) && v.anyOSDFull()),
			deadCanary.when(followsDeadCanary),
		)
		// A broken OSD is repaired without asking Ceph, and so belongs to no batch.
		if why == "" && podType(p) == "osd" && v.sim.CanRun(p) {
			why = sameBatch.when(slices.ContainsFunc(v.pods, func(o *corev1.Pod) bool {
				return o != p && podType(o) == "osd" && isDue(o) && v.sim.CanRun(o) && v.sameDomain(o, p) && v.whyNeeded(o) == cannotSpare
			}))
		}
		tasks = append(tasks, task{what: fmt.Sprintf("rule update-ends: an update does not reach each %s: %s is outdated", podType(p), podDaemon(p)), excuse: why, limit: stallLimit})
	}
	return tasks
}

// sameDomain reports whether two OSDs are in one failure domain of the cluster's pools.
func (v survey) sameDomain(a, b *corev1.Pod) bool {
	if v.shape.has(mixedDomains) {
		return false
	}
	if v.shape.has(inZones) {
		const zone = "topology-location-zone"
		return a.Labels[zone] == b.Labels[zone]
	}
	return a.Spec.NodeName == b.Spec.NodeName
}

// otherMgrHasNoNode reports whether p is the only mgr that has a node, and the status asks for an uncordon. Each mgr
// needs a node of its own.
func (v survey) otherMgrHasNoNode(p *corev1.Pod) bool {
	if podType(p) != "mgr" {
		return false
	}
	usable := slices.DeleteFunc(v.nodes(), func(node string) bool { return !v.takesPods(node) })
	advised := len(v.unschedulable) == 0 || strings.Contains(reportOf(v.cluster, names.ComponentMgr), "uncordon")
	return len(usable) < v.cluster.Spec.Mgr.Count && advised
}

// awaitsMon reports whether a mon is out of quorum on the node in maintenance, and so is neither updated nor replaced.
func (v survey) awaitsMon() bool {
	awaited := v.cluster.Annotations[names.NodeMaintenanceAnnotation]
	return awaited != "" && slices.ContainsFunc(slices.Concat(v.pods, v.evicted), func(p *corev1.Pod) bool {
		return podType(p) == "mon" && p.Spec.NodeName == awaited && !v.isMonInQuorum(p)
	})
}

// monTasks demands the mons' count and placement, and after those their volumes and network.
func (v survey) monTasks() []task {
	excluded := nodeWithoutMons(v.cluster)
	hosts := map[string]bool{}
	for _, p := range slices.Concat(v.pods, v.evicted) { // an evicted mon runs on if only its kubelet has died
		if v.isMonInQuorum(p) {
			hosts[p.Spec.NodeName] = true
		}
	}

	count := v.cluster.Spec.Mon.Count
	usable := slices.DeleteFunc(v.nodes(), func(node string) bool { return node == excluded || !hosts[node] && !v.takesPods(node) })

	// With the right count and placement, only the volumes and the network may be left to change.
	if len(hosts) == count && v.monCount == count && !hosts[excluded] {
		return v.moveTasks(usable)
	}
	if len(hosts) == count && v.monCount == count && v.excused(moveGivenUp.when(v.moveMayHaveFailed())) {
		return nil
	}

	if usesHostNetwork(v.cluster) { // a mon that crashes keeps the ports and the address of its node
		for _, p := range v.podsWhere(v.isCrashingMon) {
			usable = slices.DeleteFunc(usable, func(node string) bool { return node == p.Spec.NodeName && p.Spec.HostNetwork })
		}
	}

	// Maintenance is the user's request to wait for a node's mon.
	awaited := v.cluster.Annotations[names.NodeMaintenanceAnnotation]
	held := awaited != "" && !hosts[awaited] && len(v.inQuorum) < v.monCount
	what := fmt.Sprintf("rule mons-converge: the mons do not reach their count and placement: %v of %d are in quorum on %v, want %d on %v",
		v.inQuorum, v.monCount, sorted(hosts), count, usable)
	why := cmp.Or(noNodeForMon.when(len(usable) < count), inMaintenance.when(held), deadCanary.when(v.deadCanary["mon"]))
	return []task{{what: what, excuse: why, limit: stallLimit}}
}

// replacementTasks has a task for each OSD that is being replaced or removed, or should be.
func (v survey) replacementTasks() (tasks []task) {
	for _, o := range v.osds() {
		requested := cmp.Or(o.Annotations[names.ReplaceAnnotation], o.Annotations[names.RemoveAnnotation]) != ""
		requested = requested || v.pulledDisks[o.uuid] && v.swapSuffices(o)
		expired := strings.Contains(o.Annotations[names.ReplaceRefusedAnnotation], "RequestTooOld")
		if !spec.Replacing(o.Annotations) && (!requested || expired) {
			continue
		}
		// A restore of etcd can make a replacement forget the OSD that it has prepared. A person must then vouch for that OSD.
		current, found := v.osdMap.Find(o.id)
		if v.excused(forgottenOSD.when(v.etcdRestored && found && current.UUID != o.uuid && !current.Is("destroyed"))) {
			continue
		}
		nodeWorks := v.takesPods(spec.HostOf(o.Deployment))
		if v.shape.has(portable) {
			nodeWorks = v.canMove(o)
		}

		awaited := v.cluster.Annotations[names.NodeMaintenanceAnnotation]
		hostInMaintenance := awaited != "" && awaited == spec.HostOf(o.Deployment)

		var why excuse
		switch {
		case !nodeWorks:
			why = nodeTakesNoPods
		case hostInMaintenance && v.replacementSays(o, "is not known to be dead: node"):
			why = inMaintenance
		case !v.canReplaceInPlace(o):
			refusedForWidePool := v.widePoolUndersized && v.replacementSays(o, "pool "+widePool)
			why = cmp.Or(dataOffline.when(v.anyPG("stale")), nowhereToDrain.when(!v.canEmpty(o)), poolTooWide.when(refusedForWidePool))
		case v.isDeadCanary(o) && !o.mayLoseACopy():
			// The disk may be intact, so its copy is given up only with the consent that the status asks for.
			why = deadCanary.when(!v.canEmpty(o) && v.replacementSays(o, "--one-copy-fewer"))
		}
		tasks = append(tasks, task{what: fmt.Sprintf("rule replacement-ends: a replacement or removal does not end: osd.%d", o.id), excuse: why, limit: stallLimit})
	}
	return tasks
}

// replacementSays reports whether the refusal or the status of an OSD's replacement or removal contains a text.
func (v survey) replacementSays(o osd, text string) bool {
	said := o.Annotations[names.ReplaceRefusedAnnotation]
	if storage := v.cluster.Status.CephStorage; storage != nil {
		for _, r := range storage.Replacements {
			if r.ID == o.id {
				said += r.WaitingFor
			}
		}
	}
	return strings.Contains(said, text)
}

// isDeadCanary reports whether an OSD has lost its disk, and is the only one that an unfinished update has restarted or repaired.
func (v survey) isDeadCanary(o osd) bool {
	// No update makes a serial number disappear.
	if v.pulledDisks[o.uuid] && !v.shape.has(noSerials) && !v.shape.has(slotSerials) && !v.shape.onPVCs() {
		return false
	}

	restarted := slices.DeleteFunc(v.osds(), func(other osd) bool { return !other.updateIsUnfinished() })
	return v.lostDisk(o) && len(restarted) == 1 && restarted[0].id == o.id
}

// updateIsUnfinished reports whether a rollout has restarted or repaired the OSD, and its Deployment still records that.
func (o osd) updateIsUnfinished() bool {
	return rollout.Stopped(o.Deployment) || rollout.Repaired(o.Deployment)
}

// canMove reports whether the pod of a portable OSD can end, and a node of its zone takes a new one.
func (v survey) canMove(o osd) bool {
	var nodes corev1.NodeList
	var pods corev1.PodList // unlike v.pods, also the terminating ones
	if err := errors.Join(v.client.List(v.ctx, &nodes), v.client.List(v.ctx, &pods, client.MatchingLabels{names.OSDIDLabel: strconv.Itoa(o.id)})); err != nil {
		v.t.Fatal(err)
	}

	stuck := slices.ContainsFunc(pods.Items, func(p corev1.Pod) bool { return v.deadNodes[p.Spec.NodeName] && !kube.PodEnded(&p) })
	affinity := nodeaffinity.GetRequiredNodeAffinity(&corev1.Pod{Spec: o.Spec.Template.Spec})
	return !stuck && slices.ContainsFunc(nodes.Items, func(n corev1.Node) bool {
		fits, _ := affinity.Match(&n)
		return fits && v.takesPods(n.Name)
	})
}

// canEmpty tries on a copy of Ceph whether an OSD becomes safe to destroy once it is out and stopped, and no other
// becomes nearfull.
func (v survey) canEmpty(o osd) bool {
	const recoveryTicks = 60
	id := o.id
	trial := v.ceph.Fork(v.t)
	if cephosd.Out(id).Do(v.ctx, trial) != nil {
		return false
	}
	// A removed OSD also leaves the CRUSH map, which gives its data other places.
	if o.Annotations[names.RemoveAnnotation] != "" && crush.Reweight(ceph.OSDName(id), 0).Do(v.ctx, trial) != nil {
		return false
	}
	trial.Tick(recoveryTicks)

	// Once it stops, another OSD that is being drained could take its PGs over, but not in the failure domain that they lack.
	usage, err := cephosd.New(trial).DF(v.ctx)
	stillServes := func(n cephosd.NodeUsage) bool { return n.ID == id && n.Status == "up" && n.PGs > 0 }
	nearfull := func(n cephosd.NodeUsage) bool { return n.Utilization > 100*v.osdMap.NearfullRatio }
	if err != nil || slices.ContainsFunc(usage.Nodes, stillServes) || slices.ContainsFunc(usage.Nodes, nearfull) {
		return false
	}

	if v.anyPG("toofull") || strings.Contains(trial.String(), "toofull") {
		return false // Ceph calls no stopped OSD safe to destroy until those PGs get room
	}
	trial.StopOSD(id)
	trial.Tick(2)
	answer, err := cephosd.New(trial).SafeToDestroy(v.ctx, id)
	return err == nil && slices.Contains(answer.Safe, id)
}
