package crash

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/daemons/rollout"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/plugin/why"
	"github.com/castellan-storage/castellan/internal/storage/loss"
	"github.com/castellan-storage/castellan/test/lib/follow"
)

// This file has the user who follows the advice of status at the end of a history. That user does nothing unasked.
//
// Many steps have a condition, such as "if the disk has failed". The user knows the simulated world, and takes the first step whose
// condition holds there. The reason and the commands of a cause choose the action, and its text never does.

const (
	reasonOSDMoveHeld   = "MoveHeld"
	reasonMonMoveFailed = "MonMoveFailed"
)

// user returns that user.
func (s *simulation) user() *follow.User {
	user := &follow.User{
		Client: withVolumes{s.client, s.ns}, Namespace: s.ns, Ceph: s.ceph, Now: s.operator.Now, Wait: s.waitAndHeal, Logf: s.logf,
		Healthy: s.finished, Accepts: s.accepts, Faults: s.faultsLeft(),
	}

	user.Otherwise = func(a follow.Advice) error {
		hand := s.handFor(a.Finding)
		if hand == nil {
			s.logf("  no step applies, so the user waits")
			return nil
		}

		// A spare disk from the shelf may be a further fault.
		spares := s.swaps.count
		err := hand(a)
		user.Faults += s.swaps.count - spares
		return err
	}
	return user
}

// withVolumes adds the PersistentVolumes of the daemons' PVCs, which the simulated nodes bind without creating an object.
type withVolumes struct {
	client.Client
	namespace string
}

func (c withVolumes) Get(ctx context.Context, key client.ObjectKey, obj client.Object, opts ...client.GetOption) error {
	pv, isPV := obj.(*corev1.PersistentVolume)
	pvc := client.ObjectKey{Namespace: c.namespace, Name: strings.TrimPrefix(key.Name, "pv-")}
	if !isPV || c.Client.Get(ctx, pvc, &corev1.PersistentVolumeClaim{}) != nil {
		return c.Client.Get(ctx, key, obj, opts...)
	}
	*pv = corev1.PersistentVolume{Name: key.Name, Status: corev1.PersistentVolumeStatus{Phase: corev1.VolumeBound}}
	return nil
}

// faultsLeft counts what may need steps of its own.
func (s *simulation) faultsLeft() int {
	due := slices.DeleteFunc(s.osds(), func(o osd) bool { return !s.lostDisk(o) && len(spec.Requests(o.Annotations)) == 0 })
	return 1 + len(due)
}

// waitAndHeal lets d pass. It first ends the faults that can end only once Ceph, or the OSD of a moved disk, runs.
func (s *simulation) waitAndHeal(d time.Duration) error {
	s.shrinkWidePool()
	return errors.Join(s.returnDisk(), s.wait(d), s.idle())
}

// finished returns an error unless the cluster is healthy, and no request to replace or remove an OSD is left.
func (s *simulation) finished() error {
	if len(s.cancellable()) > 0 {
		return errors.New("a request is left")
	}
	return s.healthy()
}

// accepts selects the causes that the user reads past.
func (s *simulation) accepts(cause why.Finding) bool {
	o, aboutOSD := s.subjectOf(cause)

	switch {
	case slices.Contains([]string{kit.ReasonHasDependents, "InvalidRetention", "EndOfLife"}, cause.Reason):
		return true // finishDeletion and endClaims deal with the first two, and an old release is a shape of the cluster
	case s.handFor(cause) != nil:
		return false
	case cause.Reason == follow.Diagnosed && aboutOSD && slices.Contains(s.ceph.RunningOSDs(), o.id):
		return true // the fake Ceph's clock is ahead of the operator's here, so an OSD that has restarted seems to flap
	case strings.Contains(fmt.Sprint(cause.Subject, cause.Affects), "PersistentVolumeClaim "+appNamespace+"/"):
		return true // the simulation has no CSI driver, so nothing binds the applications' PVCs, and their volumes name no Secrets
	case s.git != nil && (cause.Reason == loss.Reason || s.finished() == nil):
		return true // endGit reverts the mistakes in Git, and has rules of its own
	case slices.ContainsFunc(commandsOf(cause), isConsent):
		return true // the step itself says to wait for clean PGs and for the previous disk
	}

	// A warning such as a recent restart or a nearly full disk holds nothing up. If it does, the cluster does not get healthy.
	return cause.State == why.Warning
}

func commandsOf(cause why.Finding) []string { return follow.Advice{Finding: cause}.Commands() }

func isConsent(command string) bool { return strings.HasSuffix(command, " --one-copy-fewer") }

var (
	osdInSubject = regexp.MustCompile(`^osd\.(\d+)\b`)
	// osdCommand matches the verb and the first OSD of a command that makes or cancels a request.
	osdCommand = regexp.MustCompile(`^kubectl castellan .*?\bosd (replace|remove|replace cancel|remove cancel) (\d+)`)
	// endsOwnHold matches the commands that end what the user has begun: a stop, a maintenance, or a flag of Ceph.
	endsOwnHold = regexp.MustCompile(`^kubectl castellan .*?\b(cluster start|node maintenance stop|ceph osd unset (noup|norecover))\b`)
)

func (s *simulation) findOSD(id string) (osd, bool) {
	for _, o := range s.osds() {
		if strconv.Itoa(o.id) == id {
			return o, true
		}
	}
	return osd{}, false
}

// subjectOf returns the OSD that a cause is about. A swapped disk is reported for the whole cluster, so its remedy tells.
func (s *simulation) subjectOf(cause why.Finding) (osd, bool) {
	if match := osdInSubject.FindStringSubmatch(cause.Subject); match != nil {
		return s.findOSD(match[1])
	}

	cl, _ := s.getCluster(s.ctx)
	for _, o := range s.osds() {
		remedy := diskProblem(cl, o.id).Remedy
		if len(remedy) > 0 && slices.Equal(remedy, cause.Steps) {
			return o, true
		}
	}
	return osd{}, false
}

// handFor returns what the user does about a cause, or nil if none of its steps applies.
func (s *simulation) handFor(cause why.Finding) follow.Hand {
	if len(cause.Steps) == 0 {
		return nil
	}
	if hand := s.handForDisk(cause); hand != nil {
		return hand
	}
	for _, command := range commandsOf(cause) {
		if hand := s.handForCommand(command); hand != nil {
			return hand
		}
	}

	if cause.Reason == "HeldByFinalizer" && s.git != nil {
		return func(follow.Advice) error { return s.recreateMonPVCs() }
	}

	// Each of these records its excuse. The operator must cope with everything else by itself.
	hasCommand := len(commandsOf(cause)) > 0
	stopsBackfill := strings.HasSuffix(cause.Subject, "FULL") && s.anyPG("toofull")
	lacksRoom := stopsBackfill || cause.Reason == reasonOSDMoveHeld || cause.Reason == spec.InsufficientCapacity
	switch {
	case cause.Reason == "DataAtRisk" && len(s.lostDisks()) > 1:
		return s.lowerMinSize
	case cause.Reason == "OSDIDTaken":
		return s.runForgottenOSD
	case (cause.Reason == "MonUnschedulable" || cause.Reason == reasonMonMoveFailed) && hasCommand:
		return s.moveMon
	case cause.Reason == rollout.ReasonNotRecovered && hasCommand:
		return s.vouchForUpdate
	case lacksRoom && s.mayDeleteData():
		return s.deleteData
	}
	return nil
}

// handForDisk returns the work on a disk that a cause asks for, or nil.
func (s *simulation) handForDisk(cause why.Finding) follow.Hand {
	o, found := s.subjectOf(cause)
	if !found {
		return nil
	}
	problem := cephv1.Problem{Reason: cause.Reason, Message: cause.Message, Remedy: cause.Steps}
	node, inserted := s.newDiskOf(o)
	_, asksForRequest := argumentOf(problem, "replace")

	switch {
	case cause.Reason == spec.AwaitingSwap && inserted == nil:
		return func(follow.Advice) error { return s.swapAsAdvised(o) }
	case inserted == nil, cause.Reason == reasonAwaitingRequest && asksForRequest:
		return nil
	case slices.Contains(newDiskReasons, cause.Reason), cause.Reason == spec.AwaitingSwap && s.looksDead(inserted):
		return func(follow.Advice) error { return s.handleNewDisk(problem, o, node, inserted) }
	}
	return nil
}

// swapAsAdvised exchanges the disk that the status asks for.
func (s *simulation) swapAsAdvised(o osd) error {
	if !s.isOffered(o) {
		return fmt.Errorf("rule harmless-advice: osd.%d runs, or its disk is not ready for the swap", o.id)
	}
	if err := s.swapDiskOf(o); err != nil {
		return err
	}

	// The operator cannot tell this disk from the dead one, so it is right to ask for a blank disk again.
	if _, inserted := s.newDiskOf(o); inserted != nil && s.looksDead(inserted) {
		return errors.Join(s.wait(15*time.Minute), s.followDiskAdvice())
	}
	return nil
}

// handForCommand returns the Hand that runs a command, or nil if its condition does not hold, or if it only reads.
func (s *simulation) handForCommand(command string) follow.Hand {
	run := func(a follow.Advice) error { return a.Run(command) }
	if endsOwnHold.MatchString(command) {
		return run
	}

	match := osdCommand.FindStringSubmatch(command)
	if match == nil {
		return nil
	}
	o, found := s.findOSD(match[2])
	switch {
	case !found, strings.HasSuffix(command, " --accept-loss"):
		return nil // no history loses a last copy
	case isConsent(command) && !s.mayConsent(o):
		return nil
	case strings.HasSuffix(match[1], "cancel"):
		if !s.mayStayBlocked(o) {
			return nil
		}
		return func(a follow.Advice) error {
			s.excused(requestWithdrawn)
			s.cancelled[o.uuid] = true
			return run(a)
		}
	case !s.lostDisk(o) && len(spec.Requests(o.Annotations)) == 0:
		return nil // its disk works, and the user has never wanted it out
	}

	return func(a follow.Advice) error {
		if a.Reason == reasonAwaitingRequest && s.swapSuffices(o) {
			return fmt.Errorf("rule replacement-ends: the swap of osd.%d needs a command despite replaceSwappedDisks", o.id)
		}
		return run(a)
	}
}

// mayStayBlocked reports whether an OSD's request may lack room for a drain, or is refused. The replacement of a lost disk, or one
// that may run with one copy fewer, needs no room and must end by itself.
func (s *simulation) mayStayBlocked(o osd) bool {
	needsNoRoom := s.lostDisk(o) || o.mayLoseACopy()
	return !needsNoRoom || o.Annotations[names.ReplaceRefusedAnnotation] != ""
}

// mayDeleteData reports whether the cluster may be too full. The replacement of a disk must not need room.
func (s *simulation) mayDeleteData() bool {
	replacing := func(o osd) bool { return s.lostDisk(o) || o.mayLoseACopy() || spec.Replacing(o.Annotations) }
	return s.shape.has(wellFilled) && !slices.ContainsFunc(s.osds(), replacing) && !s.excuses[dataDeleted]
}

func (s *simulation) deleteData(follow.Advice) error {
	s.logf("delete half of the data, as advised")
	s.excused(dataDeleted)
	s.volumeBytes /= 2
	s.ceph.PutData("p", 100000, s.volumeBytes)
	return nil
}

// runForgottenOSD ends a replacement that has forgotten its new OSD.
func (s *simulation) runForgottenOSD(a follow.Advice) error {
	if !s.excused(forgottenOSD.when(s.etcdRestored)) {
		return errors.New("only a restore of etcd may make a replacement forget its new OSD")
	}
	return follow.FirstCommand(a)
}

// moveMon tries a failed move again, or gives up a crashing mon. The spec is sound, so the user skips the steps that correct it.
func (s *simulation) moveMon(a follow.Advice) error {
	s.excused(monMovedByHand)
	return follow.FirstCommand(a)
}

// vouchForUpdate lets an update go on whose first daemon has died by itself. The remedy's last command does that. If it sets the
// label do-not-reconcile, the user removes that once the update has ended.
func (s *simulation) vouchForUpdate(a follow.Advice) error {
	s.excused(updateVouchedFor)
	err := errors.Join(follow.LastCommand(a), s.wait(15*time.Minute), s.idle())

	var daemons appsv1.DeploymentList
	err = errors.Join(err, s.client.List(s.ctx, &daemons, client.HasLabels{names.DoNotReconcileLabel}))
	for _, d := range daemons.Items {
		if !spec.Replacing(d.Annotations) {
			err = errors.Join(err, a.Run(fmt.Sprintf("kubectl -n %s label deployment %s %s-", s.ns, d.Name, names.DoNotReconcileLabel)))
		}
	}
	return err
}

// test/remedies checks the same for an install, a rollout and a replacement.
func TestHealthyRestoreIsCalm(t *testing.T) {
	s := storyOf(t, shape{Nodes: 3, OSDs: "raw", Pool: "size 3"})
	user := s.user()
	checked := 0
	s.afterRound = func() error {
		if _, err := s.getCluster(s.ctx); err != nil {
			return client.IgnoreNotFound(err)
		}

		checked++
		status, err := user.Status(s.ctx)
		return cmp.Or(err, status.Calm())
	}

	s.must(s.restoreLatestBackup(0))
	if checked == 0 {
		t.Error("the status was never checked")
	}
}
