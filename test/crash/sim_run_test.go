package crash

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"hash/fnv"
	"maps"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/go-logr/logr"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/fs"
	cephmon "github.com/castellan-storage/castellan/internal/ceph/mon"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/cluster/downtime"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/inventory"
	"github.com/castellan-storage/castellan/internal/osd/osdkey"
	"github.com/castellan-storage/castellan/internal/osd/reports"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/testing/apptest"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
	"github.com/castellan-storage/castellan/internal/testing/rgwtest"
	"github.com/castellan-storage/castellan/internal/testing/statustest"
	"github.com/castellan-storage/castellan/test/lib/operator"
	"github.com/castellan-storage/castellan/test/lib/sim"
)

const (
	timeFormat = "Jan 2 15:04:05"
	// settle is longer than the resync interval of the daemons' controllers, which is at most one minute.
	settle = 65 * time.Second
	// poolResync is the time within which the operator notices a change to a pool that was made in Ceph (docs/reference/pools.md).
	poolResync = 5 * time.Minute
	// graceRounds is for how many rounds after a fault an outage is not blamed on the operator. It may have decided to stop
	// a daemon just before the fault, when that was safe, and such a stop takes this long to reach Ceph.
	graceRounds = 3
)

// simulation plays one history on a fixture, in rounds of five simulated seconds (see step). The fields and methods of the
// fixture, such as client, ceph, sim and inv, are used through it.
//
// Beyond the fixture's invariants it checks:
//
//	requested-out       no OSD is marked out, destroyed or purged without a standing request
//	below-nearfull      no step of the operator leaves an OSD past the nearfull ratio, directly or through what Ceph then does
//	active-pgs          no PG becomes inactive, except right after a fault or a step of a requested stop
//	quorum-stays        the quorum is not lost, with the same exceptions
//	confirmed-deletion  no pool is deleted, no host is wiped and no last copy is destroyed
//	single-writer       no volume has two unfenced writers, and no healthy node is blocklisted
//	volumes-move        the volumes of one lost node move
//	fence-ends          no fence outlasts a reboot
//	fence-spares-ceph   a fence keeps no OSD down, and prevents no quorum
//	one-pdb-per-pod     no pod has two PodDisruptionBudgets, not even between two writes
//	fresh-inventory     the inventory of OSDs equals one from a fresh list
//	key-opens-osd       a stored key opens every encrypted OSD
//	undelete-works      the volume of a deleted PVC can be undeleted during its retention time, or for good if its owner set Retain
//	retention-ends      that volume is removed after its retention time
//	current-backup      once the faults end, a scheduled backup has the current keys, mons and OSDs
//	no-own-volumes      no daemon gets a volume of its own cluster
//	end-state           once the faults end, the cluster becomes what its spec says
//	steady-state        and then nothing is written
//	crush-host          an OSD is in the CRUSH host of its node, unless that would overfill an OSD and the status says so
//	harmless-leftovers  pods and Jobs that have ended change nothing in the status
//	same-as-new         its objects are those of a new cluster with that spec
//	backup-restores     the latest backup restores it on an empty Kubernetes cluster
//	deletion-ends       a deletion finishes once the volume is gone
//
// More rules are listed at the method expectProgress, at the type returns, and in sim_git_test.go and sim_losses_test.go.
type simulation struct {
	*fixture
	shape    shape
	ctx      context.Context
	operator *kittest.Stepper
	log      strings.Builder
	listed   listedOSDs
	// loggedState is the last state of Ceph in the log.
	loggedState string

	// round is the number of the current round. It starts above zero, so that a field with the round 0 means "long ago".
	round int
	// lastFault and lastEviction are the latest rounds with such an event.
	lastFault, lastEviction int
	// startAt is the round in which the user starts the stopped cluster again, or 0.
	startAt int
	// apiErrorsUntil and cephErrorsUntil are the last rounds in which some of the operator's requests fail.
	apiErrorsUntil, cephErrorsUntil int
	// mgrLatency delays the answers of the mgr to the operator.
	mgrLatency sim.Latency
	// operating is true while the operator, not the simulation, makes requests.
	operating bool
	// hadNoQuorum and inactivePGs are what the latest checkAvailability has found.
	hadNoQuorum bool
	inactivePGs int

	// etcdRestored is true once etcd has been restored.
	etcdRestored bool
	// deadNodes holds the nodes that have lost their power, their network or their kubelet.
	deadNodes map[string]bool
	// unschedulable holds the cordoned nodes, and draining those of them whose pods are being evicted.
	unschedulable, draining map[string]bool
	// widePoolUndersized is true while widePool cannot get clean.
	widePoolUndersized bool
	// deadDisks holds the uuids of the OSDs whose disks have failed.
	deadDisks map[string]bool
	// crashedMons holds the IDs of the mons that crash until a person repairs them.
	crashedMons map[string]bool
	// pulledDisks holds the uuids of the OSDs whose disks were swapped.
	pulledDisks map[string]bool
	// cancelled holds the uuids of the OSDs whose replacement or removal the user has cancelled.
	cancelled map[string]bool
	// movedDisk is the disk that the user has put into another node, or nil.
	movedDisk *movedDisk
	// replacedInPlace is true once an OSD has been destroyed without a drain.
	replacedInPlace bool
	// volumeBytes is how much the pool p holds in a cluster that is well filled.
	volumeBytes int64
	// growths counts the writes that have added to that.
	growths int64

	// excuses holds the excuses without which the history could not have passed.
	excuses map[excuse]bool
	// countsWaits lets the history go on after a stall that may be a mere wait, and waits holds those stalls. See judgeStall.
	countsWaits bool
	waits       []error

	// snapshots holds the backups of etcd that the event "restore etcd" chooses from.
	snapshots []snapshot
	// Each of these holds the state of one subject, and is explained at its type.
	swaps    diskSwaps
	claims   claims
	returns  returns
	people   people
	monEdits monEdits
	// apps is nil unless applications mount volumes.
	apps *apptest.World
	// git is nil unless a user keeps resources in Git.
	git *gitOps
	// outside has no files until backups are scheduled.
	outside outsideS3
	// osdCommands counts the commands that take an OSD out of the cluster.
	osdCommands int
	// afterRound, if set, is a further check of each round.
	afterRound func() error
	// edits counts the edits, writes and rescans. It gives each of them a new value.
	edits int
}

// newSimulation attaches an operator, the injection of faults and the simulation's checks to a fixture.
func newSimulation(t testing.TB, shape shape, f *fixture, o options, now time.Time) *simulation {
	s := &simulation{fixture: f, shape: shape, deadNodes: map[string]bool{}, draining: map[string]bool{}, round: 4 * graceRounds}
	s.unschedulable = map[string]bool{}
	s.deadDisks = map[string]bool{}
	s.crashedMons = map[string]bool{}
	s.excuses = map[excuse]bool{}
	s.people = people{consents: map[string]time.Time{}, emptied: map[int]bool{}}
	s.pulledDisks = map[string]bool{}
	s.cancelled = map[string]bool{}
	s.claims.keepUntil = map[string]time.Time{}
	s.ctx = log.IntoContext(t.Context(), logr.Discard())

	f.connect = func() ceph.Commander {
		shared := ceph.NewSharing(flakyCeph{rgwtest.Cluster{Cluster: f.ceph, T: t}, s})
		shared.Now = func() time.Time { return s.operator.Now() }
		return shared
	}

	s.outside.next, f.s3 = f.sim, &s.outside
	f.parser = &inventory.Parser{}

	w := f.attach(&kittest.World{}, o)
	w.Check = func(ctx context.Context, e kit.Effect) error {
		defer s.asSimulation()()
		if e.Kind != "status" && os.Getenv("EFFECTS") != "" {
			s.logf("    %s: %s%s", e.Controller, e.What, s.budgetAfter(e))
		}
		err := errors.Join(s.excuseStop(e), f.inv.afterEffect(ctx, e))
		if err == nil && e.Kind != "status" {
			err = errors.Join(s.checkKeysOpenOSDs(), s.oneBudgetEach(e))
		}
		return err
	}
	w.KeyReader = keyReader{f.client, s}

	f.ceph.OnCommand(s.checkCommand)
	f.sim.CheckKeys()
	f.inv.podsMayBeEvicted = true
	f.store.Fail(s.failRequest)
	s.operator = kittest.NewStepper(s.ctx, w, f.store, withAppClaims(operator.Omits(operator.Cache(t, f.ns))), now, o.seed)
	return s
}

// excuseStop treats each daemon that the shutdown controller stops as a fault, so that the outage is excused. It is an error if
// the cluster is not being stopped then. This is the only way in which a daemon may stop without the disruption budget.
func (s *simulation) excuseStop(e kit.Effect) error {
	if e.Controller != "shutdown" || !strings.HasPrefix(e.What, "stopping ") {
		return nil
	}
	cl, err := s.getCluster(s.ctx)
	if downtime.Paused(cl) == nil && s.round-s.lastFault > graceRounds {
		return fmt.Errorf("rule active-pgs: %s, although the cluster is not being stopped", e.What)
	}
	s.lastFault, s.inv.quorumMayBeLost = s.round, true
	return err
}

// play returns a log of the history, and the rules that it breaks. Unlike a search, it also fails on a wait (see judgeStall).
func (h history) play(t testing.TB) (string, error) {
	o := h.run(t)
	return o.log, errors.Join(o.err, errors.Join(o.waits...))
}

// outcome is the result of a history.
type outcome struct {
	log     string
	excuses map[excuse]bool
	// err is the first defect, or nil.
	err error
	// waits holds the stalls that judgeStall has accepted. They count only if there is no defect.
	waits []error
}

// run creates the cluster, plays the events, ends the faults and checks the final state.
func (h history) run(t testing.TB) outcome {
	s, err := h.begin(t)
	if err != nil {
		return outcome{err: fmt.Errorf("creating the cluster: %w", err)}
	}

	events, restore := s.splitRestore(h.Events)
	s.countsWaits = true
	err = s.play(events)
	s.countsWaits = false

	// These phases end the faults and check the final state. The first failure skips the rest.
	for _, next := range []func() error{
		s.endApplications,
		s.converge,
		s.endGit,
		s.deleteKeptPVCs,
		s.backupIsCurrent,
		s.endClaims,
		s.steady,
		s.removeLeftovers,
		s.sameAsFresh,
		restore,
		s.finishDeletion,
	} {
		if err == nil {
			err = next()
		}
	}
	if err != nil {
		s.logEndState()
	}
	t.Logf("%d events, %d rounds, %d effects", len(h.Events), s.round, len(s.operator.Effects()))
	return outcome{log: s.log.String(), excuses: s.excuses, err: err, waits: s.waits}
}

// logEndState logs what helps to understand a failure, and is not among the bad conditions.
func (s *simulation) logEndState() {
	s.logf("dead nodes %v, cordoned %v; mons %v of %v and OSDs %v run", sorted(s.deadNodes), sorted(s.unschedulable), s.ceph.RunningMons(), s.ceph.Mons(), s.ceph.RunningOSDs())
	if usage, err := cephosd.New(s.ceph).DF(s.ctx); err == nil && s.shape.has(wellFilled) {
		percent := map[int]int{}
		for _, o := range usage.Nodes {
			percent[o.ID] = int(o.Utilization)
		}
		s.logf("usage in percent: %v", percent)
	}

	cl, err := s.getCluster(s.ctx)
	if err != nil {
		return
	}
	for _, kind := range []string{names.ConditionCRUSHHostMismatch, names.ConditionMonMoveHeld} {
		if c := statustest.Find(cl, kind); c != nil {
			s.logf("%s: %s", kind, c.Message)
		}
	}

	if cl.Status.CephStorage != nil {
		for _, r := range cl.Status.CephStorage.Replacements {
			s.logf("osd.%d is %s: %s", r.ID, r.Phase, r.WaitingFor)
		}
	}
}

// play lets each event happen, and runs its rounds.
func (s *simulation) play(events []event) error {
	for _, e := range events {
		if err := s.happen(e.Kind, e.Pick); err != nil {
			return err
		}
		s.backUpEtcd()
		for range e.Rounds {
			if _, err := s.step(); err != nil {
				return err
			}
		}
	}
	return nil
}

// happen lets one event happen, without running a round after it. For pick, see event.Pick.
func (s *simulation) happen(kind string, pick int) error {
	do := eventKinds[kind]
	if do == nil {
		do = livenessKinds[kind]
	}

	if onMachine := applicationKinds[kind]; onMachine != nil {
		if s.apps == nil {
			return nil
		}
		do = func(s *simulation, pick int) error { return onMachine(s, among(pick, s.machines()...)) }
	}

	if inGit := gitKinds[kind]; inGit != nil {
		if s.git == nil {
			return nil
		}
		do = inGit
	}

	if slices.Contains(noticesWrongDisk, kind) {
		s.putBack()
	}
	if err := do(s, pick); err != nil {
		return fmt.Errorf("%s: %w", kind, err)
	}
	return nil
}

func (s *simulation) logf(format string, args ...any) {
	fmt.Fprintf(&s.log, "%s %s\n", s.operator.Now().Format(timeFormat), fmt.Sprintf(format, args...))
}

// budgetAfter describes the PodDisruptionBudget that an effect has written, if any.
func (s *simulation) budgetAfter(e kit.Effect) string {
	var pdb policyv1.PodDisruptionBudget
	_, name, _ := strings.Cut(e.What, "PodDisruptionBudget "+s.ns+"/")
	if s.client.Get(s.ctx, client.ObjectKey{Namespace: s.ns, Name: name}, &pdb) != nil {
		return ""
	}
	return fmt.Sprintf(", which now allows %v among %s", pdb.Spec.MaxUnavailable, metav1.FormatLabelSelector(pdb.Spec.Selector))
}

// asSimulation exempts the following requests from the injected API errors, until resume is called.
func (s *simulation) asSimulation() (resume func()) {
	was := s.operating
	s.operating = false
	return func() { s.operating = was }
}

// step runs one round: the drains, the nodes and Ceph, then the operator. busy reports whether any of them has done something.
func (s *simulation) step() (busy bool, err error) {
	s.round++
	s.operator.Advance(cephtest.TickLength)
	if s.round == s.startAt {
		if err := s.start(); err != nil {
			return false, err
		}
	}

	if len(s.deadNodes) > 0 {
		if err := s.sim.EvictExpired(s.ctx); err != nil {
			return false, err
		}
	}

	for _, node := range slices.Sorted(maps.Keys(s.draining)) {
		evicted, err := s.sim.Evict(s.ctx, node)
		if err != nil {
			return false, err
		}
		if len(evicted) > 0 {
			s.logf("  evicted %v", evicted)
			s.lastEviction, busy = s.round, true
			if s.shape.has(noBudgets) { // without PDBs, an outage from an eviction is the user's doing
				s.lastFault = s.round
			}
		}
	}

	// A PodDisruptionBudget can only be as recent as the operator's last successful write.
	budgetMayBeStale := s.round-s.lastEviction <= graceRounds && s.round-s.apiErrorsUntil <= 2*graceRounds
	afterFault := s.round-s.lastFault <= graceRounds
	s.inv.quorumMayBeLost = s.inv.quorumMayBeLost || afterFault || budgetMayBeStale

	inactiveBefore, hadNoQuorum := s.inactivePGs, s.hadNoQuorum
	changed, err := s.fixture.step(s.ctx)
	if err = errors.Join(err, s.inv.flush(), s.checkAvailability(afterFault || budgetMayBeStale), s.moveVolumes()); err != nil {
		return false, err
	}

	outageBegan := !hadNoQuorum && (s.hadNoQuorum || s.inactivePGs > inactiveBefore)
	s.excused(staleBudget.when(outageBegan && !afterFault))

	moved, err := s.moveApplications()
	if err != nil {
		return false, err
	}
	if state := fmt.Sprint("OSDs ", s.ceph.RunningOSDs(), " run; ", s.pgStates()); state != s.loggedState && os.Getenv("EFFECTS") != "" {
		s.loggedState = state
		s.logf("  %s", state)
	}

	s.operating = true
	acted, err := s.operator.Round(s.ctx)
	s.operating = false
	if err == nil && s.afterRound != nil {
		err = s.afterRound()
	}
	return busy || changed || moved || acted, errors.Join(
		err,
		s.inv.flush(),
		s.inventoryIsFresh(),
		s.checkPeople(),
		s.checkReturns(),
		s.checkMonEdits(),
		s.checkGit(),
	)
}

// checkAvailability returns an error if data was destroyed, or if more PGs are inactive than before and that is not excused.
// It updates hadNoQuorum, inactivePGs and inv.quorumMayBeLost, so an outage that has begun may go on.
func (s *simulation) checkAvailability(excused bool) error {
	if !s.inv.inUse { // the cluster is being created or deleted
		return nil
	}
	_, err := cephmon.New(s.ceph).QuorumStatus(s.ctx)
	s.inv.quorumMayBeLost = err != nil
	if s.hadNoQuorum && !s.inv.quorumMayBeLost { // Ceph learns only now which OSDs have failed meanwhile
		s.lastFault, excused = s.round, true
	}
	s.hadNoQuorum = s.inv.quorumMayBeLost

	inactive := 0
	for state, n := range s.pgStates() {
		words := strings.Split(state, "+")
		serves := slices.Contains(words, "active") && !slices.Contains(words, "stale") && !slices.Contains(words, "recovery_unfound")
		if !serves && state != "peering" {
			inactive += n
		}
	}

	// PGs that are peering may turn out to be as inactive as they were.
	before := s.inactivePGs
	s.inactivePGs = inactive
	if s.pgStates()["peering"] > 0 {
		s.inactivePGs = max(before, inactive)
	}

	switch lost := s.ceph.DataLost(); {
	case len(lost) > 0:
		return fmt.Errorf("rule confirmed-deletion: the last copies of PGs %v were destroyed", lost)
	case len(s.sim.Cleaned()) > 0:
		return errors.New("rule confirmed-deletion: hosts were wiped although a volume exists")
	case inactive > before && !excused:
		return fmt.Errorf("rule active-pgs: %d PGs became inactive; OSDs %v run; %v", inactive-before, s.ceph.RunningOSDs(), s.pgStates())
	}
	return nil
}

// pgStates counts the PGs by their state, such as "active+clean".
func (s *simulation) pgStates() (states map[string]int) {
	_, text, _ := strings.Cut(s.ceph.String(), "pgs ")
	if err := json.Unmarshal([]byte(text), &states); err != nil {
		s.t.Fatal(err)
	}
	return states
}

// osd is an OSD as its Deployment describes it.
type osd struct {
	*appsv1.Deployment
	id   int
	uuid string
}

// osds returns the OSDs that have a Deployment. These are shallow copies: call DeepCopy before changing one.
func (s *simulation) osds() []osd {
	// Every rule asks for them in every round, and most rounds change no object.
	if revision := s.store.Revision(); s.listed.store != s.store || s.listed.revision != revision {
		s.listed = listedOSDs{s.store, revision, s.listOSDs()}
	}
	return slices.Clone(s.listed.osds)
}

// listedOSDs holds the OSDs at one revision of a store.
type listedOSDs struct {
	store    *kittest.Store
	revision int64
	osds     []osd
}

func (s *simulation) listOSDs() (all []osd) {
	var list appsv1.DeploymentList
	if err := s.client.List(s.ctx, &list, client.MatchingLabels{"app": spec.App}, client.UnsafeDisableDeepCopy); err != nil {
		s.t.Fatal(err)
	}
	for i := range list.Items {
		d := &list.Items[i]
		id, _ := spec.IDOf(d)
		record, _ := reports.OnDeployment(d)
		all = append(all, osd{d, id, record.UUID})
	}
	return all
}

// checkKeysOpenOSDs checks the rule key-opens-osd.
func (s *simulation) checkKeysOpenOSDs() (err error) {
	if !s.shape.has("encrypted PVCs") { // Ceph stores the keys of the others
		return nil
	}
	for _, o := range s.osds() {
		if pvc := osdkey.Needed(o.Labels); pvc != "" && !spec.Replacing(o.Annotations) {
			if locked := s.sim.Unlockable(s.ctx, pvc); locked != nil {
				err = fmt.Errorf("rule key-opens-osd: osd.%d: %w", o.id, locked)
			}
		}
	}
	return err
}

// checkCommand checks a Ceph command just before it runs, and records those that take an OSD out of the cluster.
func (s *simulation) checkCommand(_ ceph.Target, cmd ceph.Command) {
	switch cmd.Prefix {
	case "osd pool rm", "osd pool delete":
		if s.inv.inUse && !s.mayDeletePool(fmt.Sprint(cmd.Args["pool"])) {
			s.inv.fail(fmt.Errorf("rule confirmed-deletion: %s, although the pool is in use", cmd))
		}
	case "osd out", "osd destroy", "osd purge":
		defer s.asSimulation()()
		s.logf("  %s", cmd)
		s.osdCommands++
		s.inv.fail(s.checkNoStaleProof(cmd))
		s.replacedInPlace = s.replacedInPlace || slices.ContainsFunc(s.osds(), osd.inPlace)
		// osd out has the argument ids, and the other two have id. A missing id is printed as "<nil>".
		ids, _ := cmd.Args["ids"].([]string)
		for _, id := range append(slices.Clone(ids), fmt.Sprint(cmd.Args["id"])) {
			i := slices.IndexFunc(s.osds(), func(o osd) bool { return fmt.Sprint(o.id) == id })
			if i >= 0 && cmd.Prefix == "osd out" && slices.Contains(s.ceph.RunningOSDs(), s.osds()[i].id) {
				s.people.emptied[s.osds()[i].id] = true
			}
			if id != "<nil>" && (i < 0 || !s.requested(s.osds()[i])) {
				s.inv.fail(fmt.Errorf("rule requested-out: %s without a standing request", cmd))
			}
		}
	}
}

// requested reports whether the user has asked for an OSD to leave, or has let a failed one be removed.
func (s *simulation) requested(o osd) bool {
	if spec.Remove.Automatic(o.Deployment) {
		return s.deadDisks[o.uuid]
	}
	if spec.Replace.Automatic(o.Deployment) {
		return s.pulledDisks[o.uuid]
	}
	return o.Annotations[names.ReplaceAnnotation] != "" || o.Annotations[names.RemoveAnnotation] != ""
}

// unlucky selects a quarter of the requests, differently in each round and regardless of their order. coinFlip is a second
// random bit, with which the caller chooses how the request fails.
func (s *simulation) unlucky(request ...any) (selected, coinFlip bool) {
	h := fnv.New32a()
	_, _ = fmt.Fprint(h, s.round, request)
	return h.Sum32()>>8%4 == 0, h.Sum32()>>16%2 == 0
}

// failRequest fails some of the operator's API requests until apiErrorsUntil.
func (s *simulation) failRequest(verb, kind string, key types.NamespacedName) error {
	if !s.operating || s.round > s.apiErrorsUntil {
		return nil
	}
	// Reads fail half as often as writes.
	selected, evenIfRead := s.unlucky(verb, kind, key)
	isWrite := verb != "get" && verb != "list"
	if selected && (evenIfRead || isWrite) {
		return apierrors.NewInternalError(errors.New("injected"))
	}
	return nil
}

// endRequestErrors lets the operator's requests to the API server and to Ceph succeed from the next round on.
func (s *simulation) endRequestErrors() {
	s.apiErrorsUntil = min(s.apiErrorsUntil, s.round)
	s.cephErrorsUntil = min(s.cephErrorsUntil, s.round)
}

// keyReader stands in for the operator's watches, which do not fail.
type keyReader struct {
	client.Reader
	s *simulation
}

func (r keyReader) List(ctx context.Context, list client.ObjectList, opts ...client.ListOption) error {
	defer r.s.asSimulation()()
	return r.Reader.List(ctx, list, opts...)
}

// flakyCeph is the operator's connection to Ceph. It loses some commands and replies until cephErrorsUntil.
type flakyCeph struct {
	rgwtest.Cluster
	s *simulation
}

func (f flakyCeph) Mon(ctx context.Context, cmd ceph.Command) (ceph.Reply, error) {
	return f.send(ctx, cmd, f.Cluster.Mon)
}

func (f flakyCeph) Mgr(ctx context.Context, cmd ceph.Command) (ceph.Reply, error) {
	if err := f.s.mgrLatency.Spend(ctx, cmd); err != nil {
		return ceph.Reply{}, err
	}
	return f.send(ctx, cmd, f.Cluster.Mgr)
}

func (f flakyCeph) send(ctx context.Context, cmd ceph.Command, to func(context.Context, ceph.Command) (ceph.Reply, error)) (ceph.Reply, error) {
	if f.s.round > f.s.cephErrorsUntil {
		return to(ctx, cmd)
	}
	selected, executed := f.s.unlucky(cmd.Prefix)
	if !selected {
		return to(ctx, cmd)
	}
	if executed {
		_, _ = to(ctx, cmd)
	}
	return ceph.Reply{}, &ceph.Error{Prefix: cmd.Prefix, Errno: syscall.ETIMEDOUT}
}

// wait lets at least d pass. It skips ahead whenever nothing happens.
func (s *simulation) wait(d time.Duration) error {
	for end, rounds := s.operator.Now().Add(d), 0; s.operator.Now().Before(end); rounds++ {
		busy, err := s.step()
		if err != nil {
			return err
		}
		if !busy || rounds%40 == 39 { // an operator that is always busy must not stop the clock
			s.skip(d / 5)
		}
	}
	return nil
}

// skip moves the clocks on without running the operator.
func (s *simulation) skip(d time.Duration) {
	const maxTicks = 150 // longer than any of Ceph's own timeouts
	if s.awaitsReturn() {
		d = min(d, time.Minute)
	}
	s.operator.Advance(d)
	s.backUpEtcd()
	s.ceph.Tick(min(int(d/cephtest.TickLength), maxTicks))
}

// idle runs until nothing has happened for two rounds.
func (s *simulation) idle() error {
	for quiet, rounds := 0, 0; quiet < 2; rounds++ {
		busy, err := s.step()
		if err != nil {
			return err
		}

		quiet++
		if busy {
			quiet = 0
		}
		if effects := s.operator.Effects(); rounds == 1000 {
			return fmt.Errorf("rule steady-state: never idle; the last effects: %v", effects[max(0, len(effects)-6):])
		}
	}
	return nil
}

// converge ends the faults and the mistaken edits, and expects a healthy cluster whose status says so. Every request, consent,
// command and new disk must come from a step that status prints. See sim_advice_test.go.
func (s *simulation) converge() error {
	s.logf("the faults end")
	s.putBack()
	s.endRequestErrors()
	s.startAt = 0
	s.sim.ReportContainers() // as every kubelet does, and the advice about a pod depends on it
	if err := errors.Join(s.endLastingFaults(), s.revert(0)); err != nil {
		return err
	}

	if _, err := s.user().Follow(s.ctx); err != nil {
		return fmt.Errorf("rule end-state: %w\n%s", err, s.conditions())
	}
	return s.restoreMinSize()
}

// conditions lists the bad conditions of all resources, and the pods that are not ready.
func (s *simulation) conditions() string {
	var b strings.Builder
	for _, u := range s.store.All() {
		if isEvicted(u) {
			continue
		}
		conditions, _, _ := unstructured.NestedSlice(u.Object, "status", "conditions")
		for _, c := range conditions {
			c := c.(map[string]any)
			failing := c["status"] == "False" && c["reason"] != kit.ReasonSucceeded
			alwaysListed := c["type"] == "DeletionIsBlocked" || c["type"] == "OSDReplacement" || c["type"] == "DiskSwapped"
			if failing || alwaysListed {
				fmt.Fprintf(&b, "%s %s: %s=%s %v: %v\n", u.GetKind(), u.GetName(), c["type"], c["status"], c["reason"], c["message"])
			}
		}
	}

	if cl, err := s.getCluster(s.ctx); err == nil {
		for _, name := range names.Components() {
			if c := cl.Status.Components[name]; c.Unfinished() {
				fmt.Fprintf(&b, "component %s: %s: %s\n", name, c.Reason, reportOf(cl, name))
			}
		}
	}
	return b.String()
}

// steady expects nothing to be written. Scheduled work, such as a key rotation, may be due once.
func (s *simulation) steady() error {
	pause := settle
	for _, u := range s.store.All() {
		if u.GetAnnotations()[names.IdleSinceAnnotation] != "" {
			pause = 5*time.Minute + settle // an exporter outlasts the last daemon of its node by five minutes
		}
	}
	if err := errors.Join(s.wait(pause), s.idle(), s.inv.checkKeysInSecrets(s.ctx)); err != nil {
		return err
	}
	if err := s.operator.Steady(s.ctx); err != nil {
		return fmt.Errorf("rule steady-state: %w", err)
	}
	return nil
}

// healthy returns an error unless the daemons and Ceph match the spec, all PGs are clean, and no flag is left.
func (s *simulation) healthy() error {
	cl, err := s.getCluster(s.ctx)
	if err != nil {
		return err
	}

	quorum, monErr := cephmon.New(s.ceph).QuorumStatus(s.ctx)
	osds, osdErr := cephosd.New(s.ceph).Dump(s.ctx)
	var daemons appsv1.DeploymentList
	errs := []error{monErr, osdErr, s.client.List(s.ctx, &daemons)}
	expect := func(ok bool, format string, args ...any) {
		if !ok {
			errs = append(errs, fmt.Errorf(format, args...))
		}
	}

	expect(cl.Status.Phase == cephv1.ConditionReady || cl.DeletionTimestamp != nil, "the phase is %s", cl.Status.Phase)
	if cl.DeletionTimestamp != nil { // its phase says nothing about the daemons
		for _, name := range []string{names.ComponentMon, names.ComponentMgr, names.ComponentOSD} {
			c := cl.Status.Components[name]
			expect(!c.Unfinished(), "%s: %s", name, reportOf(cl, name))
		}
	}
	expect(statustest.Find(cl, names.ConditionMonMoveHeld) == nil, "a mon does not move")

	mons := s.ceph.RunningMons()
	expect(len(mons) == cl.Spec.Mon.Count && len(quorum.Monmap.Mons) == len(mons), "mons %v run, of %d in the map", mons, len(quorum.Monmap.Mons))
	for _, o := range osds.OSDs {
		expect(bool(o.Up) && bool(o.In), "osd.%d is up: %v, in: %v", o.ID, o.Up, o.In)
	}

	errs = append(errs, s.checkCRUSHHosts(mustMatch))
	expect(len(s.pgStates()) == 1 && s.pgStates()["active+clean"] > 0, "the PGs are %v", s.pgStates())
	expect(len(osds.CrushNodeFlags)+len(s.noOut(s.ctx)) == 0, "flags are left: %v %v", osds.CrushNodeFlags, s.noOut(s.ctx))

	filesystems, _ := fs.New(s.ceph).Dump(s.ctx)
	for _, f := range filesystems.Filesystems {
		expect(f.MDSMap.Serving(), "filesystem %s does not serve", f.MDSMap.FSName)
	}
	for _, d := range daemons.Items {
		kind, pod := cephv1.KeyType(strings.TrimPrefix(d.Labels["app"], "rook-ceph-")), d.Spec.Template
		expect(d.Status.ReadyReplicas == 1, "%s is not ready", d.Name)
		expect(!spec.Replacing(d.Annotations), "%s is being replaced", d.Name)
		expect(pod.Spec.Containers[0].Image == cl.Spec.CephVersion.Image, "%s has the image %s", d.Name, pod.Spec.Containers[0].Image)
		expect(pod.Annotations[editAnnotation] == cl.Spec.Annotations[kind][editAnnotation] && pod.Annotations[sim.BrokenAnnotation] == "",
			"%s has an old template", d.Name)
	}

	// The first six problems are enough to understand a failure.
	errs = slices.DeleteFunc(errs, func(err error) bool { return err == nil })
	return errors.Join(errs[:min(len(errs), 6)]...)
}

// finishDeletion removes what blocks a deletion of the CephCluster, if there is one, and expects that deletion to finish.
func (s *simulation) finishDeletion() error {
	cl, err := s.getCluster(s.ctx)
	if err != nil || cl.DeletionTimestamp == nil {
		return err
	}

	s.logf("delete the volume and the data")
	s.inv.inUse = false
	s.inv.deleting = true
	s.inv.cleanupConfirmed = s.edits%2 == 0 // so about half of the deletions wipe the disks
	if s.inv.cleanupConfirmed {
		err = s.happen("confirm cleanup", 0)
	}

	for _, pool := range s.ceph.Pools() {
		s.ceph.PutData(pool, 0, 0)
	}
	for _, kind := range []client.Object{&corev1.PersistentVolume{}, &cephv1.CephBlockPool{}, &cephv1.CephFilesystem{}, &cephv1.CephObjectStore{}} {
		err = errors.Join(err, s.client.DeleteAllOf(s.ctx, kind))
	}

	if err = errors.Join(err, s.wait(15*time.Minute), s.idle()); err != nil {
		return err
	}
	if _, err := s.getCluster(s.ctx); !apierrors.IsNotFound(err) || len(s.ceph.RunningMons())+len(s.ceph.RunningOSDs()) > 0 {
		return fmt.Errorf("rule deletion-ends: the deletion does not finish\n%s", s.conditions())
	}
	return nil
}
