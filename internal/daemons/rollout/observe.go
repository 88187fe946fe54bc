package rollout

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/budget"
	"github.com/castellan-storage/castellan/internal/cluster/former"
	"github.com/castellan-storage/castellan/internal/cluster/network"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/kube/diagnose"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/release"
)

// This file builds the State: it compares each Deployment with the desired one, finds out why daemons are down, and asks
// the disruption budget about the next batch. Nothing here writes to the cluster. Writes are only tried in dry runs.

const (
	// maxDryRuns limits the running daemons whose writes are previewed in one reconcile.
	maxDryRuns = 50
	// queryTimeout limits the queries that precede a restart, and allows for a slow mgr.
	queryTimeout = time.Minute
)

// Observe gathers the input of State.Plan. In steady state it makes no request. Call it last in a
// controller's Observe, so that MayStop is answered immediately before the restart.
func Observe(ctx context.Context, group Group) (State, error) {
	if group.Type.Row().Type == "" {
		return State{}, fmt.Errorf("daemon type %q has no row in package names", group.Type)
	}

	state := State{kind: group.Type, now: kit.Now(ctx), limit: max(group.Limit, 1), noQuorum: group.NoQuorum, paused: Paused(group.Cluster)}
	state.resume = Resume(group.Cluster)
	state.soakTime = group.soakTime()
	state.cannotStart = cmp.Or(network.Detached(group.Cluster), group.CannotStart)
	if v := group.Cluster.Status.CephVersion; v != nil {
		state.image = v.Image
		state.version, _ = release.ParseLabel(v.Version)
	}

	for _, d := range group.Daemons {
		daemon := state.newMember(d, group.NodeImage)
		state.step = max(state.step, daemon.step)
		if err := state.compareWithDesired(ctx, daemon); err != nil {
			return State{}, err
		}
		state.members = append(state.members, daemon)
	}

	if err := state.observeFailure(ctx, group); err != nil {
		return State{}, err
	}

	// In steady state the observation ends here, before anything that queries Ceph.
	if !state.has(func(m *member) bool { return m.outdated || m.restarted() || m.missing() }) {
		return state, state.forecast(ctx, group)
	}

	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()

	// The order matters: each observer may use what the earlier ones have set, and observeBatch runs the planner.
	observers := []func(context.Context, Group) error{
		state.observeDaemons, state.observeEvicted, state.observeSoak, state.observeIsolated, state.observeAwayMons, state.observeCordons,
		state.observeOverride, state.observeGates, state.observeInterimImages, state.observeRepairs, state.observeCompletion, state.observeBatch,
		state.observeProof,
	}
	for _, observe := range observers {
		if err := observe(ctx, group); err != nil {
			return State{}, fmt.Errorf("rolling out %s daemons: %w", group.Type, err)
		}
	}
	return state, state.forecast(ctx, group)
}

// newMember returns what a daemon's own Deployment shows: whether it is managed and ready, and its restart record.
func (s *State) newMember(given Daemon, nodeImage string) *member {
	daemon := &member{Daemon: given, domain: given.Name, nodeImage: nodeImage}
	hasDesired := given.Desired != nil || given.Recipe != nil
	skipped := given.Live != nil && kube.Skipped(given.Live)
	daemon.managed = hasDesired && !skipped
	if given.Live == nil {
		return daemon
	}

	daemon.step, _ = strconv.Atoi(given.Live.Labels[names.RolloutStepLabel])
	daemon.ready = kube.RolledOut(given.Live)
	daemon.scaledDown = replicas(given.Live) == 0
	// Readiness stands in for Ceph's view until observeDaemons has asked Group.Up.
	daemon.up = daemon.ready

	// Of a daemon that is left alone, only the version that it runs matters. unmanagedWait reports an old one.
	if !daemon.managed {
		if daemon.ready {
			daemon.Version = cmp.Or(daemon.Version, VersionOf(given.Live))
		}
		return daemon
	}

	stopped := given.Live.Annotations[names.RolloutStoppedAnnotation]
	repaired := given.Live.Annotations[names.RolloutRepairedAnnotation]
	daemon.stoppedByRollout = stopped != ""
	daemon.repaired = repaired != ""
	daemon.templateProven = given.Live.Annotations[names.RolloutProvenAnnotation] != ""

	// A time that is malformed, or that comes from a clock which was ahead, counts as overdue so that it cannot prolong a wait.
	restartedAt, _ := time.Parse(time.RFC3339, cmp.Or(stopped, repaired))
	daemon.overdue = s.now.Sub(restartedAt) >= StuckAfter || restartedAt.Sub(s.now) > time.Minute
	return daemon
}

// observeDaemons reads which daemons are up, and why the others are not.
func (s *State) observeDaemons(ctx context.Context, group Group) error {
	involved := s.where(func(m *member) bool { return m.outdated || m.restarted() })
	if len(involved) == 0 {
		return nil
	}

	if group.Up != nil {
		up, err := group.Up(ctx)
		if err != nil {
			return err
		}
		for _, daemon := range s.members {
			daemon.up = up[daemon.Name]
			// Rook's sidecar can keep the pod of a working mgr unready, so only Ceph's view counts.
			if daemon.up && former.HasMgrSidecar(daemon.Live) {
				daemon.ready = true
			}
		}
	}

	unready := filter(involved, func(m *member) bool { return !m.ready && !m.scaledDown })
	if len(unready) == 0 {
		return nil
	}
	if err := s.diagnoseAll(ctx, group.Cache, unready); err != nil {
		return fmt.Errorf("diagnosing %s: %w", kit.Few(namesOf(unready)), err)
	}
	return nil
}

// listPods returns the pods of each of the daemons, of which there must be at least one.
func listPods(ctx context.Context, cache client.Reader, daemons []*member) (map[*member][]corev1.Pod, error) {
	index := selectorsOf(daemons)
	list, err := kube.List(ctx, cache, &corev1.PodList{}, client.InNamespace(daemons[0].Live.Namespace), client.MatchingLabels(index.common))
	if err != nil {
		return nil, err
	}

	podsOf := map[*member][]corev1.Pod{}
	for i := range list.Items {
		for _, m := range index.selecting(&list.Items[i]) {
			podsOf[m] = append(podsOf[m], list.Items[i])
		}
	}
	return podsOf, nil
}

// diagnoseAll distinguishes failing pods from starting ones and from unavailable nodes. It sets each daemon's
// problem, away, justFailed, moved, failedNode and starting.
func (s *State) diagnoseAll(ctx context.Context, cache client.Reader, unready []*member) error {
	podsOf, err := listPods(ctx, cache, unready)
	if err != nil {
		return err
	}

	// The maps are keyed by host, and look each host up once. A daemon that is not pinned has the host "".
	available := map[string]bool{"": true}
	cordoned := map[string]bool{}
	justBooted := map[string]bool{}
	for _, daemon := range unready {
		host := daemon.desiredDeployment().Spec.Template.Spec.NodeSelector[corev1.LabelHostname]
		if _, known := available[host]; !known {
			nodes, err := kube.List(ctx, cache, &corev1.NodeList{}, client.MatchingLabels{corev1.LabelHostname: host})
			if err != nil {
				return err
			}
			available[host] = slices.ContainsFunc(nodes.Items, func(n corev1.Node) bool { return kube.NodeReady(&n) && !n.Spec.Unschedulable })
			cordoned[host] = slices.ContainsFunc(nodes.Items, func(n corev1.Node) bool { return n.Spec.Unschedulable })
			justBooted[host] = slices.ContainsFunc(nodes.Items, s.becameReadyRecently)
		}

		daemon.problem = diagnose.Deployment(daemon.Live, podsOf[daemon])
		if !available[host] {
			daemon.away = true
			daemon.problem = &cephv1.Problem{Message: "node " + host + " is cordoned or not ready"}
		}

		// A pod outlives the reboot of its node, and the time for which the node was down is no failure of the daemon.
		daemon.justFailed = justBooted[host] || slices.ContainsFunc(podsOf[daemon], s.changedRecently)

		// The desired template of an OSD names another host once its disk has been found there.
		liveHost := daemon.Live.Spec.Template.Spec.NodeSelector[corev1.LabelHostname]
		daemon.moved = s.kind == names.OSD && host != "" && liveHost != "" && host != liveHost

		// A portable OSD (one on a PVC that may move between nodes) is not pinned. But it cannot start elsewhere while its volume
		// is still attached to a node that is down, so that node counts as its host.
		portable := host == "" && s.kind == names.OSD
		if attachedTo := volumeNode(podsOf[daemon]); portable && attachedTo != "" {
			host = attachedTo
			node, err := kube.Lookup[corev1.Node](ctx, cache, client.ObjectKey{Name: host})
			if err != nil {
				return err
			}
			daemon.away = !kube.NodeReady(node)
			cordoned[host] = node != nil && node.Spec.Unschedulable
		}

		// Waiting for a failed node to which the old template binds the pod would only pile up pods there, because
		// Kubernetes replaces each pod that it evicts.
		stranded, err := mustLeaveFailedNode(ctx, cache, daemon)
		if err != nil {
			return err
		}
		if stranded {
			daemon.moved = true
			daemon.away = false
			daemon.problem = &cephv1.Problem{Message: "its pod is bound to a node that is not ready"}
		}

		// A cordon shows that a person has taken the node away, so the node does not count as failed.
		if daemon.away && !cordoned[host] {
			daemon.failedNode = host
		}

		// A daemon that is still starting after StuckAfter is only slow, until startLimit has passed too.
		daemon.starting = !daemon.away && StartupDuration(daemon.Live, podsOf[daemon], s.now) > 0
		if daemon.starting {
			daemon.slow = daemon.overdue
			daemon.overdue = false
		}
	}
	return nil
}

// mustLeaveFailedNode reports whether a daemon's pod is bound, without the scheduler, to a node that is not ready or gone,
// and the desired template ends that.
func mustLeaveFailedNode(ctx context.Context, cache client.Reader, daemon *member) (bool, error) {
	boundTo := daemon.Live.Spec.Template.Spec.NodeName
	if boundTo == "" || !daemon.outdated || daemon.desiredDeployment().Spec.Template.Spec.NodeName == boundTo {
		return false, nil
	}

	node, err := kube.Lookup[corev1.Node](ctx, cache, client.ObjectKey{Name: boundTo})
	if err != nil {
		return false, err
	}
	return !kube.NodeReady(node), nil
}

// changedRecently reports whether a pod was created, or its readiness has changed, less than StuckAfter ago.
func (s *State) changedRecently(pod corev1.Pod) bool {
	return s.now.Sub(readinessUnchangedSince(&pod, pod.CreationTimestamp.Time)) < StuckAfter
}

// becameReadyRecently reports whether a node's readiness has changed less than StuckAfter ago.
func (s *State) becameReadyRecently(node corev1.Node) bool {
	status, since := kube.NodeReadiness(&node)
	return status != "" && s.now.Sub(since) < StuckAfter
}

// readinessUnchangedSince returns the later of start and the pod's last change of readiness.
func readinessUnchangedSince(pod *corev1.Pod, start time.Time) time.Time {
	if changed := kube.PodCondition(pod, corev1.PodReady).LastTransitionTime.Time; changed.After(start) {
		return changed
	}
	return start
}

// volumeNode returns the node that has the volume of a portable OSD, or "". An evicted pod keeps the volume
// until the pod is gone.
func volumeNode(pods []corev1.Pod) string {
	if len(pods) == 1 {
		return pods[0].Spec.NodeName
	}
	for i := range pods {
		if pods[i].DeletionTimestamp != nil {
			return pods[i].Spec.NodeName
		}
	}
	return ""
}

// observeCompletion prepares the removal of the restart records once no daemon is outdated. A record stays if the write that
// removes it would cause another restart, as it can with an admission webhook.
func (s *State) observeCompletion(ctx context.Context, _ Group) error {
	if s.has(func(m *member) bool { return m.outdated || m.unchecked }) {
		return nil
	}

	// While a stopped OSD is not back, the working OSDs keep their records, which show that the template is not at fault.
	keepEvidence := s.kind == names.OSD && s.has(func(m *member) bool { return m.stoppedByRollout && !m.back() && !m.scaledDown })
	for _, daemon := range s.where((*member).restarted) {
		works := daemon.back() && !keepEvidence
		done := works || daemon.scaledDown || daemon.excused()
		if !done {
			continue
		}
		if err := s.removeRecord(ctx, daemon); err != nil {
			return err
		}
	}
	return nil
}

// removeRecord prepares the removal of a daemon's restart record, unless this reconcile has used up its dry runs.
func (s *State) removeRecord(ctx context.Context, daemon *member) error {
	if s.dryRuns >= maxDryRuns {
		return nil
	}

	update := daemon.unchanged()
	// Copying keys from nil deletes them.
	copyKeys(&update.Labels, nil, names.RolloutStepLabel)
	copyKeys(&update.Annotations, nil, stateAnnotations...)
	return s.writeUnlessRestarts(ctx, daemon, update)
}

// writeUnlessRestarts leaves update for Plan to apply, if a dry run shows that it keeps the daemon's pods.
func (s *State) writeUnlessRestarts(ctx context.Context, daemon *member, update *appsv1.Deployment) error {
	restarts, err := s.wouldRestart(ctx, update, daemon.Live)
	if err != nil {
		return err
	}
	if restarts {
		return nil
	}

	daemon.inPlaceUpdate = update
	daemon.applyInPlace = true
	return nil
}

// observeBatch asks MayStop about the batches that the planner proposes, until one is approved. It sets approved and claim,
// and refusal.
func (s *State) observeBatch(ctx context.Context, group Group) error {
	if !s.next().hasCandidates() {
		return nil
	}

	// The domains shape the batches, and a stale cache rules all of them out, so the planner runs again after these reads.
	if err := s.observeDomains(ctx, group); err != nil {
		return err
	}
	if err := s.observeLaterBatch(ctx, group); err != nil {
		return err
	}

	for _, batch := range s.next().ask {
		answer, err := group.askToStop(ctx, batch)
		if err != nil {
			// A failed query counts as a refusal and not as an error, so that broken daemons can still be repaired.
			s.refusal = budget.Unanswered(kit.Few(namesOf(batch)), err)
			break
		}
		if answer.Refusal == nil {
			s.approved = batch
			s.claim = answer.Claim
			break
		}
		s.refusal = cmp.Or(s.refusal, answer.Refusal)
	}
	return nil
}

// observeLaterBatch sets stale if the API server has a restart of one of the daemons that the cache has not seen. That
// daemon would otherwise look as if it still ran, and a second batch could be stopped beside it.
func (s *State) observeLaterBatch(ctx context.Context, group Group) error {
	// Each restart labels the Deployment with the number of its batch. s.step is the highest number in the cache.
	later, err := labels.Parse(fmt.Sprintf("%s>%d", names.RolloutStepLabel, s.step))
	if err != nil {
		return err
	}
	list, err := kube.List(ctx, group.Live, &appsv1.DeploymentList{}, client.InNamespace(group.Cluster.Namespace), client.MatchingLabelsSelector{Selector: later})
	if err != nil {
		return err
	}

	// The other groups in the namespace number their batches with the same label.
	s.stale = slices.ContainsFunc(list.Items, func(restarted appsv1.Deployment) bool {
		return s.has(func(m *member) bool { return m.Live != nil && m.Live.Name == restarted.Name })
	})
	return nil
}

// askToStop asks MayStop about a batch. A group without one allows every restart.
func (g Group) askToStop(ctx context.Context, batch []*member) (budget.Answer, error) {
	if g.MayStop == nil {
		return budget.Answer{}, nil
	}
	return g.MayStop(ctx, budget.Request{Holder: Holder, Daemons: namesOf(batch), AcceptOutage: true, YieldToDrains: true})
}

// observeDomains sets the failure domain of each daemon.
func (s *State) observeDomains(ctx context.Context, group Group) error {
	if group.Domains == nil {
		return nil
	}

	domains, err := group.Domains(ctx)
	if err != nil {
		return err
	}
	for _, m := range s.members {
		m.domain = cmp.Or(domains[m.Name], m.Name)
	}
	return nil
}

// unanswered returns the wait for a check that could not be made.
func unanswered(what string, err error) *kit.Wait {
	return &kit.Wait{Reason: budget.ReasonCheckFailed, Message: fmt.Sprintf("cannot check %s: %v", what, err), For: pollRestart}
}
