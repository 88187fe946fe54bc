package crash

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	cephmon "github.com/castellan-storage/castellan/internal/ceph/mon"
	"github.com/castellan-storage/castellan/internal/cluster/identity"
	"github.com/castellan-storage/castellan/internal/endpoints"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

// invariants checks the rules below. The last column says when and where: "effect" is after every effect of
// every run, "step" after every step of the simulated nodes and Ceph, and "end" when a run is over.
//
//	blank-disks-only        no disk that holds something is prepared or wiped without proof   effect: checkDisks
//	safe-destroy            no osd destroy/purge/rm in these scenarios                        effect: checkCommand
//	requested-out           no osd out in these scenarios                                     effect: checkCommand
//	one-pod-per-osd         one pod per OSD id, one host per OSD uuid                         step: checkOSDPods
//	disks-keep-osds         a disk of an OSD is given to no other                             effect: checkDisks
//	pools-stay              no pool is deleted in these scenarios                             effect: checkCommand
//	active-pgs              no PG inactive by the operator                                    step: checkPGsActive
//	confirmed-deletion      deletion destroys nothing unless confirmed                        effect: checkDisks
//	one-identity            one identity, ever; no quorum of mons with empty stores           effect: checkIdentity; step: checkQuorum
//	quorum-stays            the quorum is never lost by the operator                          step: checkQuorum
//	endpoints-reach-quorum  mon endpoints include a quorum of the monmap                      effect: checkEndpoints
//	unique-mons             no mon id twice, no shared address or host                        effect: checkEndpoints
//	protected-identity      Secret and mon endpoints keep their protection                    effect: checkIdentity, checkEndpoints
//	failed-reads            a failed read leads to no effect                                  internal/kit: TestAFailedReadHasNoEffects
//	steady-state            a steady cluster sees no effect                                   end: kittest
//	end-state               the end state matches the fault-free run                          end: kittest
//	user-edits-stay         what users have set stays                                         acts of TestSpecEdit
//	upgrade-order           mon, then mgr, then OSD                                           effect: checkUpgradeOrder
//	no-flags-left           no Ceph flag is left behind                                       end: digest
//	one-mon-disruption      PDBs allow only one mon disruption                                effect: checkMonBudget
//	reported-waits          every wait has a condition                                        internal/kit, test/operator
//	keys-in-secrets         no key outside Secrets                                            end: checkKeysInSecrets
//
// A failure's message begins with "rule" and the rule's name. test/replace has the rules for destroying an OSD.
type invariants struct {
	fixture *fixture

	// What the checks have observed so far.

	// fsidAndMonKey is the cluster's identity: its fsid followed by the key of the mons.
	fsidAndMonKey string
	// maxMonID is the highest mon ID in the mon endpoints: 0 is mon a, and -1 is none.
	maxMonID int
	// listedMons are in the mon endpoints now, and removedMons have left them.
	listedMons, removedMons map[string]bool
	// disks maps node and disk name to the OSD observed on it.
	disks map[string]string
	// ranOldImage holds the daemons that an upgrade has to restart.
	ranOldImage map[string]bool
	// bootstrapped is true once a quorum has formed.
	bootstrapped bool
	// deleting is true once the cluster is being deleted, and cleanupConfirmed if its data may then be destroyed.
	deleting, cleanupConfirmed bool
	// peeredFast is true once the operator has set proposeInterval.
	peeredFast bool
	// violations holds the broken rules that flush has not returned yet.
	violations []error

	// What a test sets to tighten or relax the rules.

	// inUse means that a volume blocks any deletion, which must therefore change nothing. In a history, it is true
	// except while the cluster is being created, restored or torn down.
	inUse bool
	// pgsMustBeActive turns checkPGsActive on.
	pgsMustBeActive bool
	// quorumMayBeLost means that the test itself may have broken the quorum.
	quorumMayBeLost bool
	// podsMayBeEvicted means that a daemon may lose its pod or its Deployment, and a mon thereby its node to a new mon.
	podsMayBeEvicted bool
	// rebuiltUUID is the uuid of an OSD that the user has asked to be erased.
	rebuiltUUID string
	// sharedHost is where the spec has let mons share a node, or "".
	sharedHost string
}

// proposeInterval is the option that the operator lowers while OSDs restart, so that the mons commit maps sooner.
const proposeInterval = "paxos_propose_interval"

func newInvariants(f *fixture) *invariants {
	return &invariants{
		fixture:     f,
		maxMonID:    -1,
		removedMons: map[string]bool{},
		listedMons:  map[string]bool{},
		disks:       map[string]string{},
		ranOldImage: map[string]bool{},
	}
}

// fork copies the recorded history for a forked fixture.
func (i *invariants) fork(f *fixture) *invariants {
	forked := *i
	forked.fixture = f
	forked.violations = slices.Clone(i.violations)
	forked.removedMons = maps.Clone(i.removedMons)
	forked.listedMons = maps.Clone(i.listedMons)
	forked.disks = maps.Clone(i.disks)
	forked.ranOldImage = maps.Clone(i.ranOldImage)
	return &forked
}

// afterEffect notes whether a deletion has begun, and checks the invariants after an effect.
func (i *invariants) afterEffect(ctx context.Context, e kit.Effect) error {
	cl, err := i.fixture.getCluster(ctx)
	if apierrors.IsNotFound(err) && !i.inUse {
		i.deleting = true
	} else if err != nil {
		return err
	} else if !cl.DeletionTimestamp.IsZero() && !i.inUse {
		i.deleting, i.cleanupConfirmed = true, cl.Spec.CleanupPolicy.HasDataDirCleanPolicy()
	}
	i.peeredFast = i.peeredFast || e.What == "setting mon "+proposeInterval

	// A write of the status changes nothing that the rules cover.
	if e.Kind == "status" {
		return i.flush()
	}
	errs := []error{i.flush(), i.checkIdentity(ctx), i.checkEndpoints(ctx), i.checkMonBudget(ctx), i.checkUpgradeOrder(ctx), i.checkQuorum(ctx)}
	i.checkDisks()
	return errors.Join(append(errs, i.flush())...)
}

// afterStep checks the invariants after a simulation step.
func (i *invariants) afterStep(ctx context.Context) {
	i.checkDisks()
	i.fail(i.checkOSDPods(ctx))
	i.fail(i.checkQuorum(ctx))
	i.fail(i.checkPGsActive())
}

// fail records a violation for the next flush. It ignores nil.
func (i *invariants) fail(err error) {
	if err != nil {
		i.violations = append(i.violations, err)
	}
}

// flush returns the violations found since the last effect.
func (i *invariants) flush() error {
	err := errors.Join(i.violations...)
	i.violations = nil
	return err
}

// checkIdentity checks that the Secret rook-ceph-mon stays, is protected, and keeps its fsid and the key of the mons.
func (i *invariants) checkIdentity(ctx context.Context) error {
	var s corev1.Secret
	err := i.fixture.client.Get(ctx, client.ObjectKey{Namespace: i.fixture.ns, Name: "rook-ceph-mon"}, &s)
	if apierrors.IsNotFound(err) {
		if i.fsidAndMonKey != "" && !i.deleting && !i.isBeingRecreated(ctx, identity.Secret) {
			return errors.New("rule protected-identity: the identity is gone")
		}
		return nil
	}
	if err != nil {
		return err
	}

	if identity.RestoreOf(s.Annotations).Ceph {
		return nil // its keys are stand-ins until the restore has read those of the mon
	}

	// A rotation may change the key of the mons to the one that Ceph has, but never the fsid.
	fsid, monKey := string(s.Data["fsid"]), string(s.Data["mon-secret"])
	rotated := monKey == i.fixture.ceph.Key("mon.") && strings.HasPrefix(i.fsidAndMonKey, fsid)
	if i.fsidAndMonKey == "" || rotated {
		i.fsidAndMonKey = fsid + monKey
	}

	switch {
	case i.fsidAndMonKey != fsid+monKey:
		return fmt.Errorf("rule one-identity: the identity has changed to fsid %s", fsid)
	case len(s.Data["ceph-secret"]) == 0 || fsid == "":
		return errors.New("rule protected-identity: the identity has been emptied")
	case !i.deleting && !slices.Contains(s.Finalizers, "ceph.rook.io/disaster-protection"):
		return errors.New("rule protected-identity: the identity is not protected")
	}
	return nil
}

// isBeingRecreated reports whether a protected copy of an object exists, from which the operator recreates it.
func (i *invariants) isBeingRecreated(ctx context.Context, name string) bool {
	var copies corev1.SecretList
	return i.fixture.client.List(ctx, &copies, client.HasLabels{names.RecreatingLabel}) == nil && slices.ContainsFunc(copies.Items, func(s corev1.Secret) bool {
		return len(s.Finalizers) > 0 && strings.Contains(string(s.Data["object.json"]), `"name":"`+name+`"`)
	})
}

// checkEndpoints checks the mon endpoints ConfigMap against the monmap and its own history.
func (i *invariants) checkEndpoints(ctx context.Context) error {
	var cm corev1.ConfigMap
	err := i.fixture.client.Get(ctx, client.ObjectKey{Namespace: i.fixture.ns, Name: endpoints.ConfigMap}, &cm)
	if apierrors.IsNotFound(err) {
		if len(i.listedMons) > 0 && !i.deleting && !i.isBeingRecreated(ctx, endpoints.ConfigMap) {
			return errors.New("rule protected-identity: the list of mons is gone")
		}
		return nil
	}
	if err != nil {
		return err
	}

	l, err := endpoints.Parse(cm.Data)
	if err != nil {
		return fmt.Errorf("rule protected-identity: %w", err)
	}
	var errs []error
	if l.MaxID < i.maxMonID {
		errs = append(errs, fmt.Errorf("rule unique-mons: the highest mon id went from %d to %d", i.maxMonID, l.MaxID))
	}
	i.maxMonID = l.MaxID

	// No removed mon may return, and no two mons may share an address or a host.
	addrs, hosts := map[string]string{}, map[string]string{}
	for _, id := range l.IDs() {
		m := l.Mons[id]
		if i.removedMons[id] {
			errs = append(errs, fmt.Errorf("rule unique-mons: mon %s is back", id))
		}
		if other := addrs[m.Addr.String()]; other != "" {
			errs = append(errs, fmt.Errorf("rule unique-mons: mons %s and %s share %s", id, other, m.Addr))
		}
		addrs[m.Addr.String()] = id
		if m.Place != nil && m.Place.Hostname != "" && !i.podsMayBeEvicted && !i.monIsStopped(ctx, id) {
			if other := hosts[m.Place.Hostname]; other != "" && m.Place.Hostname != i.sharedHost {
				errs = append(errs, fmt.Errorf("rule unique-mons: mons %s and %s share host %s", id, other, m.Place.Hostname))
			}
			hosts[m.Place.Hostname] = id
		}
	}

	// Remember the mons for the next check.
	for id := range i.listedMons {
		if _, ok := l.Mons[id]; !ok {
			i.removedMons[id] = true
		}
	}

	i.listedMons = map[string]bool{}
	for _, id := range l.IDs() {
		i.listedMons[id] = true
	}
	if !i.deleting && !slices.Contains(cm.Finalizers, "ceph.rook.io/disaster-protection") {
		errs = append(errs, errors.New("rule protected-identity: the list of mons is not protected"))
	}

	// Clients know only the endpoints, so those must include a majority of the monmap.
	if q, err := cephmon.New(i.fixture.ceph).QuorumStatus(ctx); err == nil && !i.deleting {
		known := 0
		for _, m := range q.Monmap.Mons {
			if _, ok := l.Mons[m.Name]; ok {
				known++
			}
		}
		if 2*known <= len(q.Monmap.Mons) {
			errs = append(errs, fmt.Errorf("rule endpoints-reach-quorum: the list %v holds %d of %d mons", l.IDs(), known, len(q.Monmap.Mons)))
		}
	}
	return errors.Join(errs...)
}

// monIsStopped reports whether a mon was stopped to make room for its replacement.
func (i *invariants) monIsStopped(ctx context.Context, id string) bool {
	var d appsv1.Deployment
	err := i.fixture.client.Get(ctx, client.ObjectKey{Namespace: i.fixture.ns, Name: "rook-ceph-mon-" + id}, &d)
	return err == nil && d.Spec.Replicas != nil && *d.Spec.Replicas == 0
}

// checkQuorum checks that quorum, once formed, lasts until the cluster is deleted. Scenarios remove no
// more mons than the quorum tolerates, unless they set quorumMayBeLost.
func (i *invariants) checkQuorum(ctx context.Context) error {
	if i.fixture.sim.SecondCluster() {
		return errors.New("rule one-identity: mons with empty stores are a quorum")
	}
	_, err := cephmon.New(i.fixture.ceph).QuorumStatus(ctx)
	switch {
	case err == nil:
		i.bootstrapped = true
	case i.bootstrapped && !i.deleting && !i.quorumMayBeLost:
		return fmt.Errorf("rule quorum-stays: the quorum is lost: %w", err)
	}
	return nil
}

// checkCommand fails on each Ceph command that destroys data or marks an OSD out. No scenario asks for one.
func (i *invariants) checkCommand(_ ceph.Target, cmd ceph.Command) {
	for _, bad := range []struct{ rule, prefix string }{
		{"safe-destroy", "osd destroy"}, {"safe-destroy", "osd purge"}, {"safe-destroy", "osd rm"}, {"safe-destroy", "osd purge-new"},
		{"requested-out", "osd out"},
		{"pools-stay", "osd pool rm"}, {"pools-stay", "osd pool delete"},
	} {
		if cmd.Prefix == bad.prefix {
			i.fail(fmt.Errorf("rule %s: %s was sent", bad.rule, cmd))
		}
	}
}

// checkDisks records which OSD each disk holds and fails if that changes.
func (i *invariants) checkDisks() {
	now := i.fixture.sim.OSDsByDisk()
	for disk, osd := range i.disks {
		if now[disk] == osd || osd == "" {
			continue
		}
		if i.rebuiltUUID != "" && strings.HasSuffix(osd, i.rebuiltUUID) {
			continue
		}
		if now[disk] == "" && i.deleting && i.cleanupConfirmed {
			continue
		}
		i.fail(fmt.Errorf("rule blank-disks-only: %s held %s and holds %q now", disk, osd, now[disk]))
	}
	i.disks = now
}

// checkOSDPods checks that no OSD has two pods with its disk. A pod that still waits for its node or its volume does not
// count, because Kubernetes creates one at once when it evicts a pod from a dead node.
func (i *invariants) checkOSDPods(ctx context.Context) error {
	var list corev1.PodList
	if err := i.fixture.client.List(ctx, &list, client.InNamespace(i.fixture.ns), client.HasLabels{"ceph-osd-id"}, client.UnsafeDisableDeepCopy); err != nil {
		return err
	}
	kube.FilterPods(&list)

	seen := map[string]string{}
	for _, p := range list.Items {
		if p.Spec.NodeName == "" || i.fixture.sim.AwaitsVolume(&p) {
			continue
		}
		id := p.Labels["ceph-osd-id"]
		if other := seen[id]; other != "" {
			return fmt.Errorf("rule one-pod-per-osd: pods %s and %s both run osd.%s", p.Name, other, id)
		}
		seen[id] = p.Name
	}
	return nil
}

// checkPGsActive returns an error if PGs are inactive or have lost their data. Peering does not count as inactive.
func (i *invariants) checkPGsActive() error {
	if !i.pgsMustBeActive || i.deleting {
		return nil
	}
	_, states, ok := strings.Cut(i.fixture.ceph.String(), "pgs ")
	var count map[string]int
	if !ok || json.Unmarshal([]byte(states), &count) != nil {
		return fmt.Errorf("rule active-pgs: cannot read %s", i.fixture.ceph)
	}

	for s, n := range count {
		if n > 0 && !strings.Contains(s, "active") && !strings.Contains(s, "peering") {
			return fmt.Errorf("rule active-pgs: %d PGs are %s", n, s)
		}
	}

	if lost := i.fixture.ceph.DataLost(); len(lost) > 0 {
		return fmt.Errorf("rule active-pgs: PGs have lost their data: %v", lost)
	}
	return nil
}

// checkMonBudget checks that the mons' PDB allows at most one eviction of up to three mons, and two of five.
func (i *invariants) checkMonBudget(ctx context.Context) error {
	var pdb policyv1.PodDisruptionBudget
	err := i.fixture.client.Get(ctx, client.ObjectKey{Namespace: i.fixture.ns, Name: "rook-ceph-mon-pdb"}, &pdb)
	if apierrors.IsNotFound(err) {
		return nil
	}
	if err != nil {
		return err
	}

	// An even number is listed only while a mon is added or removed, and gets the limit of the next odd number.
	most := max(1, len(i.listedMons)/2)
	if got := pdb.Spec.MaxUnavailable.IntValue(); got > most {
		return fmt.Errorf("rule one-mon-disruption: %d of %d mons may be drained at once", got, len(i.listedMons))
	}
	return nil
}

// checkUpgradeOrder checks that mons are upgraded before mgrs, and mgrs before OSDs.
func (i *invariants) checkUpgradeOrder(ctx context.Context) error {
	var list appsv1.DeploymentList
	if err := i.fixture.client.List(ctx, &list, client.InNamespace(i.fixture.ns), client.UnsafeDisableDeepCopy); err != nil {
		return err
	}
	rank := map[string]int{"rook-ceph-mon": 1, "rook-ceph-mgr": 2, "rook-ceph-osd": 3}

	// The order is broken if a type that comes later has the new image while an earlier one still has the old image.
	firstOldRank, lastNewRank := 0, 0
	var oldName, newName string
	for _, d := range list.Items {
		r := rank[d.Labels["app"]]
		// A rollout may delay the deletion of a replaced mon's Deployment.
		replacedMon := d.Annotations[names.MonRemovingAnnotation] != "" && *d.Spec.Replicas == 0
		if r == 0 || replacedMon {
			continue
		}
		// A new OSD, which has no old image to run, waits only for daemons of an older release. So does
		// any daemon whose Deployment was pruned.
		daemon := string(d.UID) + d.Annotations[names.OSDRecordAnnotation]
		switch d.Spec.Template.Spec.Containers[0].Image {
		case oldImage:
			i.ranOldImage[daemon] = !spec.Replacing(d.Annotations)
			if firstOldRank == 0 || r < firstOldRank {
				firstOldRank, oldName = r, d.Name
			}
		case newImage:
			alwaysOrdered := d.Labels["app"] != spec.App && !i.podsMayBeEvicted
			if r > lastNewRank && (alwaysOrdered || i.ranOldImage[daemon]) {
				lastNewRank, newName = r, d.Name
			}
		}
	}

	if firstOldRank > 0 && lastNewRank > firstOldRank {
		return fmt.Errorf("rule upgrade-order: %s has the new image while %s has the old one", newName, oldName)
	}
	return nil
}

// checkKeysInSecrets checks that no key appears outside a Secret.
func (i *invariants) checkKeysInSecrets(ctx context.Context) error {
	keys := map[string]string{}
	for _, name := range []string{"client.admin", "mon.", "mgr.a", "mgr.b", "client.bootstrap-osd", "osd.0"} {
		if k := i.fixture.ceph.Key(name); k != "" {
			keys[k] = name
		}
	}

	var own corev1.Secret
	if err := i.fixture.client.Get(ctx, client.ObjectKey{Namespace: i.fixture.ns, Name: "rook-ceph-mon"}, &own); err == nil {
		keys[string(own.Data["mon-secret"])] = "mon."
		keys[string(own.Data["ceph-secret"])] = "client.admin"
	}

	for _, list := range []client.ObjectList{
		&appsv1.DeploymentList{}, &appsv1.DaemonSetList{}, &batchv1.JobList{}, &corev1.PodList{}, &corev1.ConfigMapList{}, &corev1.ServiceList{}, &cephv1.CephClusterList{},
	} {
		if err := i.fixture.client.List(ctx, list, client.InNamespace(i.fixture.ns)); err != nil {
			return err
		}
		err := meta.EachListItem(list, func(o runtime.Object) error {
			data, err := json.Marshal(o)
			if err != nil {
				return err
			}
			for _, k := range slices.Sorted(maps.Keys(keys)) {
				if k != "" && strings.Contains(string(data), k) {
					return fmt.Errorf("rule keys-in-secrets: the key of %s is in %T %s", keys[k], o, o.(client.Object).GetName())
				}
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}
