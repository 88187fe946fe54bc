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
