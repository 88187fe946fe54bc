package budget

import (
	"cmp"
	"context"
	"errors"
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
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/component-helpers/scheduling/corev1/nodeaffinity"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/crush"
	cephmgr "github.com/castellan-storage/castellan/internal/ceph/mgr"
	cephmon "github.com/castellan-storage/castellan/internal/ceph/mon"
	"github.com/castellan-storage/castellan/internal/ceph/nvmegw"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/ceph/pg"
	"github.com/castellan-storage/castellan/internal/cluster/former"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/kube/diagnose"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/osdkey"
)

// read reads Kubernetes' side. The order follows a stop, which shows in the PDB or the Ledger, then in
// the Deployment, then in Ceph: whichever has just dropped it, a later read has it.
func (b Budget) read(ctx context.Context, k names.DaemonType, deployments client.Reader) (*State, error) {
	s := &State{
		budget:      b,
		kind:        k,
		deployments: map[string]*appsv1.Deployment{},
		covers:      labels.Nothing(),
		locked:      sets.New[string](),
		untested:    sets.New[string](),
	}
	var err error
	if pdbOf(k) != "" && b.Cluster.Spec.DisruptionManagement.ManagePodBudgets {
		s.pdb, err = kube.Lookup[policyv1.PodDisruptionBudget](ctx, b.Live, b.key(pdbOf(k)))
		if err != nil {
			return nil, fmt.Errorf("reading PodDisruptionBudget %s: %w", pdbOf(k), err)
		}
	}
	s.ledger, err = b.readLedger(ctx, b.Live)
	if err != nil {
		return nil, err
	}
	list, err := kube.List(ctx, deployments, &appsv1.DeploymentList{}, client.InNamespace(b.Cluster.Namespace), client.MatchingLabels{"app": k.App()})
	if err != nil {
		return nil, fmt.Errorf("listing the Deployments of %s daemons: %w", k, err)
	}
	for i := range list.Items {
		s.deployments[list.Items[i].Name] = &list.Items[i]
	}
	if s.pdb != nil {
		s.readPDB()
	}
	if pattern := b.Cluster.Spec.DisruptionManagement.PGHealthyRegex; pattern != "" {
		s.healthy, _ = regexp.Compile(pattern) // the disruption controller reports an invalid one
	}
	return s, s.readKeys(ctx)
}

// readPDB compares Kubernetes' count of healthy pods with the Deployments, which learn of an eviction later.
func (s *State) readPDB() {
	if selector, err := metav1.LabelSelectorAsSelector(s.pdb.Spec.Selector); err == nil {
		s.covers = selector
	}
	s.protected = protectedBy(s.pdb)
	var ready int32
	for _, d := range s.deployments {
		if kube.RolledOut(d) && s.covers.Matches(labels.Set(d.Spec.Template.Labels)) {
			ready++
		}
	}
	status := s.pdb.Status
	counted := status.ObservedGeneration > 0
	outdated := status.ObservedGeneration < s.pdb.Generation
	mayDiffer := outdated || status.CurrentHealthy < ready
	countInDoubt := counted && mayDiffer
	s.evicting = len(status.DisruptedPods) > 0 || countInDoubt
}

// exempts reports whether no PDB covers the pod of a Deployment.
func (s *State) exempts(d *appsv1.Deployment) bool {
	pod := labels.Set(d.Spec.Template.Labels)
	return !s.covers.Matches(pod) && !s.protected.Has(pod[names.OSDIDLabel])
}

// add completes Ceph's view of a daemon with that of Kubernetes.
func (s *State) add(d daemon) {
	deployment := s.deployments[deploymentOf(d.name)]
	d.domain = cmp.Or(d.domain, d.name)
	d.skipped = deployment == nil || kube.Skipped(deployment)
	if deployment != nil {
		runsAnyway := d.up && former.HasMgrSidecar(deployment)
		d.unready = !kube.RolledOut(deployment) && !runsAnyway
		d.leaving = ptr.Deref(deployment.Spec.Replicas, 1) == 0 && deployment.Status.ReadyReplicas > 0
		neededWithoutKey := s.locked.Has(deployment.Name) && !d.recovered
		upWithUntestedKey := s.untested.Has(deployment.Name) && d.up
		d.locked = neededWithoutKey || upWithUntestedKey
		d.exempt = s.exempts(deployment)
		if since, err := time.Parse(time.RFC3339, deployment.Annotations[names.MonOutSinceAnnotation]); err == nil {
			d.longGone = d.unready && s.budget.Now.Sub(since) >= monReturnLimit
		}
	}
	if g, ok := s.ledger.byDaemon[d.name]; ok {
		d.granted = g.pending(instanceOf(deployment), s.budget.Now)
		if d.granted || d.unready {
			d.holder = g.Holder
		}
		if d.granted && g.ScaleDown {
			d.leaving = true
		}
	}
	s.daemons = append(s.daemons, d)
}

// AskMons decides a request about the mons in the monmap.
func (b Budget) AskMons(ctx context.Context, r Request) (Answer, error) {
	s, err := b.read(ctx, names.Mon, b.Live)
	if err != nil {
		return Answer{}, err
	}
	quorum, err := cephmon.New(b.Ceph).QuorumStatus(ctx)
	if err != nil {
		return Answer{}, err
	}
	for _, m := range quorum.Monmap.Mons {
		s.add(daemon{name: string(names.Mon) + "." + m.Name, up: quorum.In(m.Name)})
	}
	return s.Ask(ctx, r)
}

// AskMgrs decides a request about the mgrs with these IDs. Leave out those that cannot be expected to run.
func (b Budget) AskMgrs(ctx context.Context, ids []string, r Request) (Answer, error) {
	s, err := b.read(ctx, names.Mgr, b.Live)
	if err != nil {
		return Answer{}, err
	}
	m, err := cephmgr.New(b.Ceph).Dump(ctx)
	if err != nil {
		return Answer{}, err
	}
	for _, id := range ids {
		s.add(daemon{name: string(names.Mgr) + "." + id, up: m.Runs(id)})
	}
	return s.Ask(ctx, r)
}

// AskGateways decides a request about the NVMe-oF gateways with these Deployments. Nil means the whole group.
func (b Budget) AskGateways(ctx context.Context, group nvmegw.Group, deployments []string, r Request) (Answer, error) {
	s, err := b.read(ctx, names.NVMeOF, b.Live)
	if err != nil {
		return Answer{}, err
	}
	m, err := group.Show(ctx, b.Ceph)
	if err != nil {
		return Answer{}, err
	}
	for _, g := range m.Gateways {
		if g.Switching() {
			s.switching = g.Name
		}
		inWholeGroup := deployments == nil && m.Registered(g.Name)
		if inWholeGroup || slices.Contains(deployments, g.Name) {
			s.add(daemon{name: Gateway(g.Name), up: g.State == nvmegw.Available})
		}
	}
	return s.Ask(ctx, r)
}

// AskOSDs decides a request about OSDs. To ask about several, use OSDs.
func (b Budget) AskOSDs(ctx context.Context, r Request) (Answer, error) {
	s, err := b.OSDs(ctx)
	if err != nil {
		return Answer{}, err
	}
	return s.Ask(ctx, r)
}

// OSDs reads the state of the OSDs in the OSD map.
func (b Budget) OSDs(ctx context.Context) (*State, error) {
	s, err := b.read(ctx, names.OSD, b.Cache)
	if err != nil {
		return nil, err
	}
	if err := s.readOSDs(ctx); err != nil {
		return nil, err
	}
	return s, nil
}

func (s *State) readOSDs(ctx context.Context) error {
	if err := s.readOSDMap(ctx); err != nil {
		return err
	}
	list, err := kube.List(ctx, s.budget.Cache, &corev1.PodList{}, client.InNamespace(s.budget.Cluster.Namespace), client.MatchingLabels{"app": names.OSD.App()})
	if err != nil {
		return fmt.Errorf("listing the OSDs' pods: %w", err)
	}
	podsOf := map[string][]*corev1.Pod{}
	for i := range list.Items {
		if id, err := strconv.Atoi(list.Items[i].Labels[names.OSDIDLabel]); err == nil {
			podsOf[ceph.OSDName(id)] = append(podsOf[ceph.OSDName(id)], &list.Items[i])
		}
	}
	if err := s.readNodes(ctx, podsOf); err != nil {
		return err
	}
	// Kubernetes would count the pod of a purged OSD against the PDB forever.
	for _, name := range sets.List(sets.KeySet(podsOf).Delete(namesOf(s.daemons)...)) {
		s.daemons = append(s.daemons, daemon{name: name, domain: name, recovered: true, unready: true})
	}
	return nil
}

// readOSDMap adds the daemons in the order of osdMap.OSDs.
func (s *State) readOSDMap(ctx context.Context) error {
	var err error
	s.osdMap, err = cephosd.Recent(ctx, ceph.Recently(s.budget.Ceph))
	if err != nil {
		return fmt.Errorf("reading the OSD map: %w", err)
	}
	s.tree, err = cephosd.New(s.budget.Ceph).Tree(ctx)
	if err != nil {
		return fmt.Errorf("reading the OSD tree: %w", err)
	}
	s.rules, err = crush.New(s.budget.Ceph).Rules(ctx)
	if err != nil {
		return fmt.Errorf("reading the CRUSH rules: %w", err)
	}
	recorded := sets.New(strings.Fields(s.recoveredRecord())...)
	domains := s.tree.Buckets(cephosd.FailureDomain(s.osdMap.Pools, s.rules, s.tree))
	for _, o := range s.osdMap.OSDs {
		name := ceph.OSDName(o.ID)
		recovered := !bool(o.In) // without a PDB, nothing better is recorded
		if s.pdb != nil {
			recovered = recorded.Has(lastBoot(o))
		}
		s.add(daemon{name: name, domain: domains[name], up: bool(o.Up), out: !bool(o.In), recovered: recovered && !bool(o.Up)})
	}
	return nil
}

// lastBoot identifies an OSD until it starts again.
func lastBoot(o cephosd.OSD) string { return fmt.Sprintf("%d@%d", o.ID, o.UpFrom) }

// readNodes sets daemon.node and daemon.cordoned.
func (s *State) readNodes(ctx context.Context, podsOf map[string][]*corev1.Pod) error {
	nodes, err := kube.List(ctx, s.budget.Cache, &corev1.NodeList{})
	if err != nil {
		return fmt.Errorf("listing nodes: %w", err)
	}
	var cordoned []*corev1.Node
	byHostname := map[string]string{}
	for i := range nodes.Items {
		if n := &nodes.Items[i]; n.Spec.Unschedulable {
			cordoned = append(cordoned, n)
			byHostname[n.Labels[corev1.LabelHostname]] = n.Name
		}
	}
	// An evicted pod leaves no trace of its node. The likeliest one has lost some of its OSDs, but not all.
	left := map[string]int{}
	for _, pods := range podsOf {
		left[pods[0].Spec.NodeName]++
	}
	rank := func(n *corev1.Node) int { return cmp.Or(left[n.Name], len(podsOf)+1) }
	slices.SortFunc(cordoned, func(a, b *corev1.Node) int { return cmp.Or(rank(a)-rank(b), cmp.Compare(a.Name, b.Name)) })
	for i := range s.daemons {
		d := &s.daemons[i]
		deployment := s.deployments[deploymentOf(d.name)]
		if deployment == nil {
			continue
		}
		d.node = deployment.Spec.Template.Spec.NodeSelector[corev1.LabelHostname]
		if d.node != "" {
			d.cordoned = byHostname[d.node]
			continue
		}
		for _, p := range podsOf[d.name] {
			d.node = max(d.node, p.Spec.NodeName)
		}
		d.cordoned = cordonOfPortable(deployment, podsOf[d.name], cordoned)
	}
	return nil
}

// cordonOfPortable returns the cordoned node that a portable OSD is on or may have been evicted from,
// or "". One that fails on another node is not waiting for a drain.
func cordonOfPortable(d *appsv1.Deployment, pods []*corev1.Pod, cordoned []*corev1.Node) string {
	evicted := !kube.RolledOut(d) && diagnose.Deployment(d, nil) == "" && ptr.Deref(d.Spec.Replicas, 1) > 0
	for _, p := range pods {
		if slices.ContainsFunc(cordoned, func(n *corev1.Node) bool { return n.Name == p.Spec.NodeName }) {
			return p.Spec.NodeName
		}
		failsOnOtherNode := p.Spec.NodeName != "" && diagnose.Pod(p) != ""
		if failsOnOtherNode {
			evicted = false
		}
	}
	if !evicted {
		return ""
	}
	affinity := nodeaffinity.GetRequiredNodeAffinity(&corev1.Pod{Spec: d.Spec.Template.Spec})
	for _, n := range cordoned {
		if fits, _ := affinity.Match(n); fits {
			return n.Name
		}
	}
	return ""
}

// readKeys finds the OSDs whose encryption key is missing, or does not open their volumes.
func (s *State) readKeys(ctx context.Context) error {
	var available, untested sets.Set[string]
	for name, d := range s.deployments {
		pvc := osdkey.Needed(d.Labels)
		if pvc == "" {
			continue
		}
		if available == nil { // read once, and only if an OSD is encrypted
			var err error
			available, untested, err = s.budget.readKeyStates(ctx)
			if err != nil {
				return fmt.Errorf("reading the state of the encryption keys: %w", err)
			}
		}
		if !available.Has(pvc) {
			s.locked.Insert(name)
		} else if untested.Has(pvc) {
			s.untested.Insert(name)
		}
	}
	return nil
}

// readKeyStates returns the PVCs whose key is available, and those whose key is untested.
func (b Budget) readKeyStates(ctx context.Context) (available, untested sets.Set[string], err error) {
	available, err = osdkey.Available(ctx, b.Cache, b.Cluster.Namespace)
	if err != nil {
		return nil, nil, err
	}
	untested, err = osdkey.Untested(ctx, b.Cache, b.Cluster.Namespace, b.Now)
	return available, untested, err
}

// checkedBoots is how many of the latest OSD starts are looked for in the PG statistics. Their PGs have
// primaries all over the cluster, so earlier starts have been reported too.
const checkedBoots = 3

// readPGs reads the PG states once. If they allow a stop, it verifies that they are current.
func (s *State) readPGs(ctx context.Context) error {
	if s.pgs != nil {
		return nil
	}
	stat, err := s.readPGStat(ctx)
	if err != nil {
		return fmt.Errorf("reading the state of the PGs: %w", err)
	}
	s.pgs = &stat
	return nil
}

// readPGStat returns the summary of the PG states, and sets what follows from the PGs for each daemon.
func (s *State) readPGStat(ctx context.Context) (pg.Stat, error) {
	stat, err := pg.New(s.budget.Ceph).Stat(ctx)
	if err != nil {
		return pg.Stat{}, err
	}
	healthy := stat.Except(s.question(Request{}).isHealthy) == ""
	if healthy {
		return s.verifyHealthyPGs(ctx)
	}
	missing := where(s.daemons, daemon.missing)
	allAwaited := len(missing) > 0 && len(where(missing, daemon.awaited)) == len(missing)
	if allAwaited {
		return stat, nil // as in an ordinary drain, the failure domains of the missing OSDs decide alone
	}
	return stat, s.locateDegraded(ctx, stat)
}

// verifyHealthyPGs sets daemon.unreported and daemon.recovered, and returns a summary that is as new as those.
func (s *State) verifyHealthyPGs(ctx context.Context) (pg.Stat, error) {
	stopsErr := s.findUnreportedStops(ctx)
	startsErr := s.findUnreportedStarts(ctx)
	if err := cmp.Or(stopsErr, startsErr); err != nil {
		return pg.Stat{}, err
	}
	stat, err := pg.New(s.budget.Ceph).Stat(ctx) // the first reply may be older than what was verified
	if err != nil {
		return pg.Stat{}, err
	}
	if stat.Except(pg.Redundant) != "" {
		return stat, nil
	}
	for i, d := range s.daemons {
		if !d.up && !d.unreported {
			s.daemons[i].recovered = true
		}
	}
	return stat, nil
}

// findUnreportedStops finds the OSDs that are down while the mgr still maps PGs to them.
func (s *State) findUnreportedStops(ctx context.Context) error {
	var down []int
	for _, o := range s.osdMap.OSDs {
		if !bool(o.Up) {
			down = append(down, o.ID)
		}
	}
	if len(down) == 0 {
		return nil
	}
	answer, err := cephosd.New(s.budget.Ceph).SafeToDestroy(ctx, down...)
	for i, o := range s.osdMap.OSDs {
		s.daemons[i].unreported = s.daemons[i].unreported || slices.Contains(answer.Active, o.ID)
	}
	return err
}

// findUnreportedStarts finds the OSDs with PGs that were last reported before they started.
func (s *State) findUnreportedStarts(ctx context.Context) error {
	all := s.osdMap.OSDs
	var up []int
	for i, o := range all {
		if bool(o.Up) {
			up = append(up, i)
		}
	}
	slices.SortStableFunc(up, func(a, b int) int { return all[b].UpFrom - all[a].UpFrom })
	for _, i := range up[:min(len(up), checkedBoots)] {
		pgs, err := pg.New(s.budget.Ceph).OnOSD(ctx, all[i].ID)
		mgrHasItDown := ceph.Again(err)
		if err != nil && !mgrHasItDown {
			return err
		}
		s.daemons[i].unreported = mgrHasItDown || slices.ContainsFunc(pgs, func(p pg.PG) bool { return p.ReportedEpoch < all[i].UpFrom })
	}
	return nil
}

// okToStop asks about the requested OSDs together with those of their domain that Ceph may still count on.
func (s *State) okToStop(ctx context.Context, r Request) (cephosd.StopAnswer, error) {
	q := s.question(r)
	if len(q.asked) < len(r.Daemons) {
		return cephosd.StopAnswer{}, errors.New("the OSD map lacks one of them")
	}
	mayBeGone := func(d daemon) bool {
		evictable := r.eviction && d.exempt
		return d.stopping() || d.unreported || !d.up || evictable
	}
	var ids []int
	for _, d := range slices.Concat(q.asked, where(q.domain, mayBeGone)) {
		id, _ := strconv.Atoi(idOf(d.name))
		ids = append(ids, id)
	}
	slices.Sort(ids)
	ids = slices.Compact(ids)
	answer, err := cephosd.New(s.budget.Ceph).OkToStop(ctx, 0, ids...)
	if err != nil {
		return cephosd.StopAnswer{}, err
	}
	if !answer.OK || !s.osdMap.StretchMode.Enabled {
		return answer, nil
	}
	pgs, err := pg.New(s.budget.Ceph).Dump(ctx)
	if err != nil {
		return cephosd.StopAnswer{}, err
	}
	answer.BadInactive = lastInZone(s.tree, s.osdMap.StretchMode.BucketType, pgs, ids)
	answer.OK = len(answer.BadInactive) == 0
	return answer, nil
}
