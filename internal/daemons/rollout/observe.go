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

	"github.com/castellan-storage/castellan/internal/budget"
	"github.com/castellan-storage/castellan/internal/cluster/former"
	"github.com/castellan-storage/castellan/internal/cluster/network"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/kube/diagnose"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/release"
)

const (
	// maxDryRuns limits the running daemons whose writes are previewed in one reconcile.
	maxDryRuns = 50
	// queryTimeout limits the queries that precede a restart, and allows for a slow mgr.
	queryTimeout = time.Minute
)

// Observe gathers the input of State.Plan. In steady state it makes no request. Call it last in a
// controller's Observe, so that MayStop is answered immediately before the restart.
func Observe(ctx context.Context, g Group) (State, error) {
	if g.Type.Row().Type == "" {
		return State{}, fmt.Errorf("daemon type %q has no row in package names", g.Type)
	}
	s := State{kind: g.Type, now: kit.Now(ctx), limit: max(g.Limit, 1), noQuorum: g.NoQuorum, paused: Paused(g.Cluster)}
	s.soakTime = g.soakTime()
	s.cannotStart = network.Detached(g.Cluster)
	if v := g.Cluster.Status.CephVersion; v != nil {
		s.image = v.Image
		s.version, _ = release.ParseLabel(v.Version)
	}
	for _, d := range g.Daemons {
		m := s.newMember(d, g.NodeImage)
		s.step = max(s.step, m.step)
		if err := s.compareWithDesired(ctx, m); err != nil {
			return State{}, err
		}
		s.members = append(s.members, m)
	}
	if err := s.observeFailure(ctx, g); err != nil {
		return State{}, err
	}
	if !s.has(func(m *member) bool { return m.outdated || m.restarted() || m.missing() }) {
		return s, s.forecast(ctx, g)
	}
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	// The order matters: each observer may use what the earlier ones have set, and observeBatch runs the planner.
	observers := []func(context.Context, Group) error{
		s.observeDaemons, s.observeEvicted, s.observeSoak, s.observeIsolated, s.observeAwayMons, s.observeCordons,
		s.observeOverride, s.observeGates, s.observeInterimImages, s.observeCompletion, s.observeBatch, s.observeProof,
	}
	for _, observe := range observers {
		if err := observe(ctx, g); err != nil {
			return State{}, fmt.Errorf("rolling out %s daemons: %w", g.Type, err)
		}
	}
	return s, s.forecast(ctx, g)
}

func (s *State) newMember(d Daemon, nodeImage string) *member {
	m := &member{Daemon: d, domain: d.Name, nodeImage: nodeImage}
	hasDesired := d.Desired != nil || d.Recipe != nil
	skipped := d.Live != nil && kube.Skipped(d.Live)
	m.managed = hasDesired && !skipped
	if d.Live == nil {
		return m
	}
	m.step, _ = strconv.Atoi(d.Live.Labels[names.RolloutStepLabel])
	m.ready = kube.RolledOut(d.Live)
	m.scaledDown = replicas(d.Live) == 0
	m.up = m.ready
	if !m.managed {
		if m.ready {
			m.Version = cmp.Or(m.Version, VersionOf(d.Live))
		}
		return m
	}
	stopped := d.Live.Annotations[names.RolloutStoppedAnnotation]
	repaired := d.Live.Annotations[names.RolloutRepairedAnnotation]
	m.stoppedByRollout = stopped != ""
	m.repaired = repaired != ""
	m.templateProven = d.Live.Annotations[names.RolloutProvenAnnotation] != ""
	// A time that is malformed or from a clock that was ahead must not prolong a wait.
	at, _ := time.Parse(time.RFC3339, cmp.Or(stopped, repaired))
	m.overdue = s.now.Sub(at) >= StuckAfter || at.Sub(s.now) > time.Minute
	return m
}

// observeDaemons reads which daemons are up, and why the others are not.
func (s *State) observeDaemons(ctx context.Context, g Group) error {
	involved := s.where(func(m *member) bool { return m.outdated || m.restarted() })
	if len(involved) == 0 {
		return nil
	}
	if g.Up != nil {
		up, err := g.Up(ctx)
		if err != nil {
			return err
		}
		for _, m := range s.members {
			m.up = up[m.Name]
			if m.up && former.HasMgrSidecar(m.Live) {
				m.ready = true
			}
		}
	}
	unready := filter(involved, func(m *member) bool { return !m.ready && !m.scaledDown })
	if len(unready) == 0 {
		return nil
	}
	if err := s.diagnoseAll(ctx, g.Cache, unready); err != nil {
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
// problem, away, failedNode and starting.
func (s *State) diagnoseAll(ctx context.Context, cache client.Reader, unready []*member) error {
	podsOf, err := listPods(ctx, cache, unready)
	if err != nil {
		return err
	}
	// Both maps are keyed by host. A daemon that is not pinned has the host "".
	available := map[string]bool{"": true}
	cordoned := map[string]bool{}
	for _, m := range unready {
		host := m.desiredDeployment().Spec.Template.Spec.NodeSelector[corev1.LabelHostname]
		if _, known := available[host]; !known {
			nodes, err := kube.List(ctx, cache, &corev1.NodeList{}, client.MatchingLabels{corev1.LabelHostname: host})
			if err != nil {
				return err
			}
			available[host] = slices.ContainsFunc(nodes.Items, func(n corev1.Node) bool { return kube.NodeReady(&n) && !n.Spec.Unschedulable })
			cordoned[host] = slices.ContainsFunc(nodes.Items, func(n corev1.Node) bool { return n.Spec.Unschedulable })
		}
		m.problem = diagnose.Deployment(m.Live, podsOf[m])
		if !available[host] {
			m.away = true
			m.problem = "node " + host + " is cordoned or not ready"
		}
		portable := host == "" && s.kind == names.OSD
		if attachedTo := volumeNode(podsOf[m]); portable && attachedTo != "" {
			host = attachedTo
			node, err := kube.Lookup[corev1.Node](ctx, cache, client.ObjectKey{Name: host})
			if err != nil {
				return err
			}
			m.away = node == nil || !kube.NodeReady(node)
			cordoned[host] = node != nil && node.Spec.Unschedulable
		}
		if m.away && !cordoned[host] {
			m.failedNode = host
		}
		m.awaitsProbe = !m.away && awaitsStartupProbe(m.Live, podsOf[m])
		m.starting = !m.away && StartupDuration(m.Live, podsOf[m], s.now) > 0
		if m.starting {
			m.slow = m.overdue
			m.overdue = false
		}
	}
	return nil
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

// observeCompletion prepares the removal of the restart records once no daemon is outdated. A
// record stays if removing it would cause another restart.
func (s *State) observeCompletion(ctx context.Context, _ Group) error {
	if s.has(func(m *member) bool { return m.outdated || m.unchecked }) {
		return nil
	}
	// While a stopped OSD is not back, the working OSDs keep their records, which show that the template is not at fault.
	keepEvidence := s.kind == names.OSD && s.has(func(m *member) bool { return m.stoppedByRollout && !m.back() && !m.scaledDown })
	for _, m := range s.where((*member).restarted) {
		works := m.back() && !keepEvidence
		done := works || m.scaledDown || m.excused()
		if !done || s.dryRuns >= maxDryRuns {
			continue
		}
		d := m.newInPlaceUpdate()
		copyKeys(&d.Labels, nil, names.RolloutStepLabel)
		copyKeys(&d.Annotations, nil, stateAnnotations...)
		if err := s.writeUnlessRestarts(ctx, m, d); err != nil {
			return err
		}
	}
	return nil
}

// writeUnlessRestarts makes d the daemon's next write, if a dry run shows that it keeps the pods.
func (s *State) writeUnlessRestarts(ctx context.Context, m *member, d *appsv1.Deployment) error {
	restarts, err := s.wouldRestart(ctx, d, m.Live)
	if err != nil {
		return err
	}
	if restarts {
		return nil
	}
	m.inPlaceUpdate = d
	m.applyInPlace = true
	return nil
}

// observeBatch asks MayStop about the planner's candidates and verifies that the cache has seen
// the previous restart.
func (s *State) observeBatch(ctx context.Context, g Group) error {
	if !s.next().hasCandidates() {
		return nil
	}
	if err := s.observeDomains(ctx, g); err != nil {
		return err
	}
	if err := s.observeLaterBatch(ctx, g); err != nil {
		return err
	}
	for _, batch := range s.next().ask {
		answer, err := g.askToStop(ctx, batch)
		if err != nil {
			// No answer is a refusal, so that broken daemons can still be repaired.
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

// observeLaterBatch sets stale if the API server has a restart of one of the daemons that the cache has not seen.
func (s *State) observeLaterBatch(ctx context.Context, g Group) error {
	later, err := labels.Parse(fmt.Sprintf("%s>%d", names.RolloutStepLabel, s.step))
	if err != nil {
		return err
	}
	list, err := kube.List(ctx, g.Live, &appsv1.DeploymentList{}, client.InNamespace(g.Cluster.Namespace), client.MatchingLabelsSelector{Selector: later})
	if err != nil {
		return err
	}
	for i := range list.Items {
		if s.has(func(m *member) bool { return m.Live != nil && m.Live.Name == list.Items[i].Name }) {
			s.stale = true
			break
		}
	}
	return nil
}

// askToStop asks MayStop about a batch. A group without one allows every restart.
func (g Group) askToStop(ctx context.Context, batch []*member) (budget.Answer, error) {
	if g.MayStop == nil {
		return budget.Answer{}, nil
	}
	return g.MayStop(ctx, budget.Request{Holder: Holder, Daemons: namesOf(batch), AcceptOutage: true, YieldToDrains: true})
}

func (s *State) observeDomains(ctx context.Context, g Group) error {
	if g.Domains == nil {
		return nil
	}
	domains, err := g.Domains(ctx)
	if err != nil {
		return err
	}
	for _, m := range s.members {
		m.domain = cmp.Or(domains[m.Name], m.Name)
	}
	return nil
}

func unanswered(what string, err error) *kit.Wait {
	return &kit.Wait{Reason: budget.ReasonCheckFailed, Message: fmt.Sprintf("cannot check %s: %v", what, err), For: pollRestart}
}
