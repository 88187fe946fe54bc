package budget

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/crush"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/cluster/former"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
)

// This file builds the State from Kubernetes and from the OSD map.

// readKubernetes returns a State without daemons. The caller then reads Ceph, and adds them with addDaemon.
//
// The order of the reads matters. A stop is first recorded in the PDB or the Ledger, then shows in the
// daemon's Deployment, and last in Ceph. An earlier source drops the stop only once a later one shows it.
// Reading the sources in that same order therefore finds every stop in at least one of them.
func (b Budget) readKubernetes(ctx context.Context, kind names.DaemonType, deploymentReader client.Reader) (*State, error) {
	state := &State{
		budget:      b,
		kind:        kind,
		pdbSelector: labels.Nothing(),
		keyMissing:  sets.New[string](),
		keyUntested: sets.New[string](),
	}

	var err error
	if pdbOf(kind) != "" && !b.Unguarded {
		state.pdb, err = kube.Lookup[policyv1.PodDisruptionBudget](ctx, b.Live, b.key(pdbOf(kind)))
		if err != nil {
			return nil, fmt.Errorf("reading PodDisruptionBudget %s: %w", pdbOf(kind), err)
		}
	}

	state.grants, err = b.readLedger(ctx, b.Live)
	if err != nil {
		return nil, err
	}

	list, err := kube.List(ctx, deploymentReader, &appsv1.DeploymentList{}, client.InNamespace(b.Cluster.Namespace), client.MatchingLabels{"app": kind.App()})
	if err != nil {
		return nil, fmt.Errorf("listing the Deployments of %s daemons: %w", kind, err)
	}
	state.deployments = kube.ByName(list.Items)

	if state.pdb != nil {
		state.interpretPDB()
	}
	if pattern := b.Cluster.Spec.DisruptionManagement.PGHealthyRegex; pattern != "" {
		state.healthyRegex, _ = regexp.Compile(pattern) // the disruption controller reports an invalid one
	}
	return state, nil
}

// interpretPDB sets pdbSelector, turn and evictionInFlight from the PDB and the Deployments.
func (s *State) interpretPDB() {
	if selector, err := metav1.LabelSelectorAsSelector(s.pdb.Spec.Selector); err == nil {
		s.pdbSelector = selector
	}
	s.turn = turnOf(s.pdb)
	s.evictionInFlight = len(s.pdb.Status.DisruptedPods) > 0 || s.pdbCountInDoubt()
}

// pdbCountInDoubt reports whether the PDB's count of healthy pods may hide an eviction. The PDB's status
// shows an eviction before the Deployments do, so a count below that of the ready Deployments means that a
// pod is going. A count for an earlier spec of the PDB cannot be compared, and so cannot rule that out.
func (s *State) pdbCountInDoubt() bool {
	status := s.pdb.Status
	everCounted := status.ObservedGeneration > 0
	if !everCounted {
		return false
	}

	var ready int32
	for _, d := range s.deployments {
		if kube.RolledOut(d) && !s.exempts(d) {
			ready++
		}
	}
	outdated := status.ObservedGeneration < s.pdb.Generation
	return outdated || status.CurrentHealthy < ready
}

// exempts reports whether the PDB leaves out the pod of a Deployment.
func (s *State) exempts(d *appsv1.Deployment) bool {
	return !s.pdbSelector.Matches(labels.Set(d.Spec.Template.Labels))
}

// addDaemon appends a daemon to s.daemons. added holds Ceph's view, to which addDaemon adds what the Deployment and the Ledger say.
func (s *State) addDaemon(added daemon) {
	deployment := s.deployments[deploymentOf(added.name)]
	added.domain = cmp.Or(added.domain, added.name)
	added.unmanaged = deployment == nil || kube.Skipped(deployment)

	if deployment != nil {
		// Rook's sidecar can keep the pod of a working mgr unready, so only Ceph's view of that mgr counts.
		runsAnyway := added.up && former.HasMgrSidecar(deployment)
		added.unready = !kube.RolledOut(deployment) && !runsAnyway
		added.scalingDown = ptr.Deref(deployment.Spec.Replicas, 1) == 0 && deployment.Status.ReadyReplicas > 0

		// A missing key matters as long as Ceph needs the data of the OSD. An untested key matters only while the OSD is up.
		neededWithoutKey := s.keyMissing.Has(deployment.Name) && !added.recovered
		upWithUntestedKey := s.keyUntested.Has(deployment.Name) && added.up
		added.keyInDoubt = neededWithoutKey || upWithUntestedKey

		added.outsidePDB = s.exempts(deployment)
		if since, err := time.Parse(time.RFC3339, deployment.Annotations[names.MonOutSinceAnnotation]); err == nil {
			added.longGone = added.unready && s.budget.Now.Sub(since) >= monReturnLimit
		}
	}

	if granted, ok := s.grants.byDaemon[added.name]; ok {
		added.stopPending = granted.pending(deployment, s.budget.Now)
		if added.stopPending || added.unready {
			added.holder = granted.Holder
		}
		if added.stopPending && granted.ScaleDown {
			added.scalingDown = true
		}
	}

	s.daemons = append(s.daemons, added)
}

// OSDs reads the state of the OSDs in the OSD map.
func (b Budget) OSDs(ctx context.Context) (*State, error) {
	state, err := b.readKubernetes(ctx, names.OSD, b.Cache)
	if err != nil {
		return nil, err
	}
	if err := state.readOSDs(ctx); err != nil {
		return nil, err
	}
	return state, nil
}

// readOSDs fills s.daemons: first the OSDs of the OSD map, then the purged OSDs that still have a pod.
func (s *State) readOSDs(ctx context.Context) error {
	if err := s.readKeys(ctx); err != nil {
		return err
	}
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

	// A pod whose OSD is not in the OSD map is added as fully stopped, so that the PDB leaves it out.
	// Kubernetes would otherwise count it against the PDB forever.
	purged := sets.KeySet(podsOf).Delete(namesOf(s.daemons)...)
	for _, name := range sets.List(purged) {
		s.daemons = append(s.daemons, daemon{name: name, domain: name, recovered: true, unready: true})
	}
	return nil
}

// readOSDMap reads the OSD map, the tree and the CRUSH rules, and adds one daemon for each OSD.
// Other functions rely on s.daemons[i] being the daemon of s.osdMap.OSDs[i].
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

	recoveredBoots := sets.New(strings.Fields(s.recoveredRecord())...)
	domains := s.tree.Buckets(cephosd.FailureDomain(s.osdMap.Pools, s.rules, s.tree))
	for _, osd := range s.osdMap.OSDs {
		name := ceph.OSDName(osd.ID)
		s.addDaemon(daemon{name: name, domain: domains[name], up: bool(osd.Up), out: !bool(osd.In), recovered: s.knownRecovered(osd, recoveredBoots)})
	}
	return nil
}

// knownRecovered reports whether an OSD counts as recovered before the PGs are read. recoveredBoots holds the
// lastBoot values that the PDB records. readPGs may find more recovered OSDs.
func (s *State) knownRecovered(osd cephosd.OSD, recoveredBoots sets.Set[string]) bool {
	if osd.Up {
		return false
	}
	if s.pdb == nil {
		return !bool(osd.In) // there is no record, so being out has to stand in for the recovery
	}
	return recoveredBoots.Has(lastBoot(osd))
}

// lastBoot identifies an OSD together with its last start, so that a record about the OSD lapses when the OSD starts again.
func lastBoot(o cephosd.OSD) string { return fmt.Sprintf("%d@%d", o.ID, o.UpFrom) }
