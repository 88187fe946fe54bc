package crash

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/daemons/rollout"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/plugin/why"
	"github.com/castellan-storage/castellan/internal/storage/loss"
	"github.com/castellan-storage/castellan/test/lib/follow"
)

// This file has the user who follows the advice of status at the end of a history.

const (
	reasonOSDMoveHeld   = "MoveHeld"
	reasonMonMoveFailed = "MonMoveFailed"
)

// user returns that user. The routine work goes on while the user waits.
func (s *simulation) user() *follow.User {
	return &follow.User{
		Client: s.client, Namespace: s.ns, Ceph: s.ceph, Now: s.operator.Now, Wait: s.workFor, Logf: s.logf,
		Hands: s.hands(), Otherwise: s.withoutExcuse, Healthy: s.finished, Accepts: s.accepts,
		Faults: 1 + len(s.cancellable()),
	}
}

// finished returns an error unless the cluster is healthy, and no request to replace or remove an OSD is left.
func (s *simulation) finished() error {
	if len(s.cancellable()) > 0 {
		return errors.New("a request is left")
	}
	return s.healthy()
}

// accepts selects the causes that the user leaves alone.
func (s *simulation) accepts(cause why.Finding) bool {
	isSubject := func(id int) bool { return strings.HasPrefix(cause.Subject, ceph.OSDName(id)+" ") }

	switch {
	case slices.Contains([]string{kit.ReasonHasDependents, "InvalidRetention", "EndOfLife"}, cause.Reason):
		return true // finishDeletion and endClaims deal with the first two, and an old release is a shape of the cluster
	case cause.Reason == follow.Diagnosed && slices.ContainsFunc(s.ceph.RunningOSDs(), isSubject):
		return true // the fake Ceph's clock is ahead of the operator's here, so an OSD that has restarted seems to flap
	case strings.HasPrefix(cause.Subject, "PersistentVolumeClaim "+appNamespace+"/"):
		return true // no simulated controller binds the applications' PVCs
	case s.git != nil:
		return cause.Reason == loss.Reason || s.finished() == nil // endGit reverts the mistakes in Git, and has rules of its own
	}

	// The warnings of a healthy cluster, such as an old release or a recent restart, are not the history's to end.
	return cause.State == why.Warning && s.finished() == nil
}

// hands has the reasons for which a history may need a person. Each Hand records its excuse.
func (s *simulation) hands() map[string]follow.Hand {
	routine := func(follow.Advice) error { return s.workFor(0) }
	return map[string]follow.Hand{
		"AwaitingSwap":         routine,
		reasonNewDiskAmbiguous: routine,
		reasonDiskTooSmall:     routine,
		reasonDiskCheckFailed:  routine,
		reasonPrepareFailed:    routine,

		"DataAtRisk":               func(follow.Advice) error { return s.lowerMinSize() },
		"OSDIDTaken":               s.runForgottenOSD,
		reasonOSDMoveHeld:          s.deleteData,
		"MonUnschedulable":         s.moveMon,
		reasonMonMoveFailed:        s.moveMon,
		rollout.ReasonNotRecovered: s.vouchForUpdate,
	}
}

// withoutExcuse is the Hand for any other reason. The user withdraws the requests that may stay blocked, and makes room in a full
// cluster. The operator must cope with everything else by itself.
func (s *simulation) withoutExcuse(a follow.Advice) error {
	switch {
	case slices.ContainsFunc(s.cancellable(), s.mayStayBlocked):
		return s.withdrawRequests()
	case s.anyPG("toofull"):
		return s.deleteData(a)
	}
	return errors.New("no excuse covers this step by a person")
}

// mayStayBlocked reports whether an OSD's request may lack room for a drain, or is refused. The replacement of a lost disk, or one
// that may run with one copy fewer, needs no room and must end by itself.
func (s *simulation) mayStayBlocked(o osd) bool {
	needsNoRoom := s.lostDisk(o) || o.mayLoseACopy()
	return !needsNoRoom || o.Annotations[names.ReplaceRefusedAnnotation] != ""
}

func (s *simulation) withdrawRequests() (err error) {
	for _, o := range s.cancellable() {
		if s.mayStayBlocked(o) {
			s.excused(requestWithdrawn)
			err = errors.Join(err, s.cancel(o))
		}
	}
	return err
}

// deleteData makes room in a cluster that is too full. The replacement of a disk must not need that.
func (s *simulation) deleteData(follow.Advice) error {
	replacing := func(o osd) bool { return s.lostDisk(o) || o.mayLoseACopy() || spec.Replacing(o.Annotations) }
	if !s.shape.has(wellFilled) || slices.ContainsFunc(s.osds(), replacing) {
		return errors.New("only a well filled cluster without a replacement may need its data deleted")
	}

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
