package osd

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/ceph/pg"
	cephstatus "github.com/castellan-storage/castellan/internal/ceph/status"
	"github.com/castellan-storage/castellan/internal/controller/osd/plan"
	"github.com/castellan-storage/castellan/internal/controller/osd/spec"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/release"
)

// reasonNotOkToStop is the condition reason while the next OSDs cannot stop. okToStopInterval is
// how often the check is repeated.
const (
	reasonNotOkToStop = "OSDNotOkToStop"
	okToStopInterval  = 15 * time.Second
)

// observeUpdate queries Ceph for the preconditions of updating the next OSDs.
func (c *Daemons) observeUpdate(ctx context.Context, cl *cephv1.CephCluster, commander ceph.Commander, observed *DaemonObserved) error {
	if !observed.State.MapRead {
		return nil
	}
	if len(observed.Outdated) == 0 && !observed.starts() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	if err := observed.gates(ctx, cl, commander); err != nil {
		return err
	}
	if len(observed.Roll.Next) == 0 || observed.Gate != "" || cl.Spec.SkipUpgradeChecks {
		return nil
	}
	if cl.Spec.UpgradeOSDRequiresHealthyPGs {
		now, err := cephstatus.New(commander).Status(ctx)
		if err != nil {
			return fmt.Errorf("checking whether all PGs are clean: %w", err)
		}
		if bad, all := now.PGMap.Except(pg.Clean); !all {
			observed.Unclean = cmp.Or(bad, "some have not been reported yet")
			return nil
		}
	}
	return observed.mayStop(ctx, commander, cl.Spec.Storage.EffectiveOSDMaxUpdatesInParallel())
}

// mayStop runs ok-to-stop for the next host's OSDs and lets Ceph add CRUSH neighbours up to limit,
// so a whole rack can restart at once if racks are the failure domain. If that fails, it tries the
// first OSD alone, then the OSDs of one other host, rotating between reconciles. Unhealthy PGs
// therefore do not block OSDs that do not serve them.
func (s *DaemonObserved) mayStop(ctx context.Context, commander ceph.Commander, limit int) error {
	sets := [][]int{s.Roll.Next}
	if len(s.Roll.Next) > 1 {
		sets = append(sets, s.Roll.Next[:1])
	}
	own := len(sets)
	if n := len(s.Roll.Others); n > 0 {
		sets = append(sets, s.Roll.Others[int(s.Now.Unix()/int64(okToStopInterval/time.Second))%n])
	}
	for i, set := range sets {
		answer, err := cephosd.New(commander).OkToStop(ctx, limit, set...)
		if err != nil {
			return fmt.Errorf("checking whether %s may stop: %w", names(set), err)
		}
		if answer.OK {
			s.Roll.Next, s.Stop = s.Roll.With(set, answer.OSDs), &answer
			return nil
		}
		if i < own {
			s.Stop = &answer // report the result for the first host in the queue
		}
	}
	s.Roll.Next = s.Roll.Next[:1]
	return nil
}

// changesImage reports whether OSD id's Deployment has an image other than the accepted one.
func (s *DaemonObserved) changesImage(id int) bool {
	live := s.Live[id]
	return live != nil && image(live) != s.Cluster.CephImage
}

// gates records which daemons must be upgraded before OSDs can run the accepted version.
func (s *DaemonObserved) gates(ctx context.Context, cl *cephv1.CephCluster, commander ceph.Commander) error {
	if cl.Spec.SkipUpgradeChecks || !s.starts() && !slices.ContainsFunc(s.Outdated, s.changesImage) {
		return nil
	}
	r, err := commander.Mon(ctx, ceph.Query("versions"))
	if err != nil {
		return fmt.Errorf("querying daemon versions: %w", err)
	}
	running, err := release.ParseRunning(r.Out)
	if err != nil {
		return fmt.Errorf("reading the versions of the daemons: %w", err)
	}
	target, err := release.ParseLabel(cl.Status.CephVersion.Version)
	if err != nil {
		return fmt.Errorf("reading the accepted Ceph version: %w", err)
	}
	g := release.MayStart(release.OSD, target, running)
	if g.Open {
		return nil
	}
	if slices.ContainsFunc(s.Outdated, s.changesImage) {
		s.Gate = g.Message(release.OSD, target)
	}
	// A first OSD does not wait for a mgr to run, only for old daemons to be gone.
	if slices.ContainsFunc(g.Blockers, func(b release.Blocker) bool { return b.Count > 0 }) {
		s.StartGate = g.Message(release.OSD, target)
	}
	return nil
}

// roll updates the next batch of OSDs if they are ok to stop.
func roll(cl *cephv1.CephCluster, observed DaemonObserved, p *kit.Plan) {
	if observed.Roll.Left == 0 {
		return
	}
	left := left(observed.Roll)
	switch {
	case observed.Gate != "":
		p.Await(&kit.Wait{Reason: "UpgradeOrder", Message: observed.Gate + "; " + left, For: 10 * time.Second})
	case len(observed.Roll.Restarting) > 0:
		p.Await(&kit.Wait{Reason: "OSDsRestarting", Message: names(observed.Roll.Restarting) + " are restarting; " + left, Object: names(observed.Roll.Restarting), For: 5 * time.Second})
	case len(observed.Roll.Next) == 0 && len(observed.Roll.Stuck) > 0:
		p.Await(&kit.Wait{
			Reason: "OSDDownAfterUpdate", Message: fmt.Sprintf("%s did not come up again within %v after the update; %s", names(observed.Roll.Stuck), plan.StuckAfter, left),
			Object: names(observed.Roll.Stuck), Hint: "check the pod's events and log, or set spec.skipUpgradeChecks to continue without it", Blocked: true, For: time.Minute,
		})
	case len(observed.Roll.Next) == 0:
	case observed.Unclean != "":
		p.Await(&kit.Wait{
			Reason: "PGsNotClean", Message: "not all PGs are active and clean (" + observed.Unclean + "); " + left,
			Hint: "spec.upgradeOSDRequiresHealthyPGs is set", For: okToStopInterval,
		})
	case observed.Stop != nil && !observed.Stop.OK && !continueAfterTimeout(cl, observed.Now):
		p.Await(&kit.Wait{
			Reason: reasonNotOkToStop, Message: fmt.Sprintf("%s is not ok to stop: %s; %s", names(observed.Roll.Next), badPGs(*observed.Stop), left),
			Object: names(observed.Roll.Next), For: okToStopInterval,
		})
	default:
		checked := !cl.Spec.SkipUpgradeChecks && (observed.Stop == nil || observed.Stop.OK)
		if !checked && observed.Stop != nil {
			p.Events = append(p.Events, kit.Event{Warning: true, Reason: "OSDUpdatedUnchecked", Message: fmt.Sprintf(
				"%s restarts though it was not ok to stop for %v: %s; spec.continueUpgradeAfterChecksEvenIfNotHealthy is set", names(observed.Roll.Next), cl.Spec.EffectiveOSDWait(), badPGs(*observed.Stop))})
		}
		set := make([]kit.Object, 0, len(observed.Roll.Next))
		for _, id := range observed.Roll.Next {
			d := observed.Desired[id].DeepCopy()
			d.Annotations[spec.UpdatedAnnotation] = observed.Now.UTC().Format(time.RFC3339)
			set = append(set, d)
		}
		for _, obj := range set {
			var do kit.Action = kit.Apply{Object: obj}
			if checked {
				do = kit.Confirmed{Check: OkToStop{IDs: observed.Roll.Next}, Then: do}
			}
			p.Do = append(p.Do, do)
		}
		p.Await(&kit.Wait{Reason: "OSDsUpdating", Message: names(observed.Roll.Next) + " restart with a new specification; " + left, Object: names(observed.Roll.Next), For: 5 * time.Second})
	}
}

// left describes how many OSDs remain to be updated and which are next.
func left(r plan.Rolling) string {
	msg := fmt.Sprintf("%d OSDs are left to update", r.Left)
	next := slices.DeleteFunc(slices.Clone(r.Queue), func(id int) bool { return slices.Contains(r.Next, id) })
	if len(next) > 0 {
		msg += ", next " + names(next[:min(len(next), 5)])
	}
	return msg
}

// continueAfterTimeout reports whether ok-to-stop has failed for the configured timeout and the
// spec allows the update to continue anyway. The elapsed time comes from the OSDReady condition.
func continueAfterTimeout(cl *cephv1.CephCluster, now time.Time) bool {
	c := cephv1.FindCondition(cl.Status.Conditions, "OSDReady")
	return cl.Spec.ContinueUpgradeAfterChecksEvenIfNotHealthy && c != nil && string(c.Reason) == reasonNotOkToStop &&
		!c.LastTransitionTime.IsZero() && now.Sub(c.LastTransitionTime.Time) >= cl.Spec.EffectiveOSDWait()
}

// OkToStop is the check that a set of OSDs may stop together.
type OkToStop struct{ IDs []int }

// String implements kit.Check.
func (o OkToStop) String() string { return names(o.IDs) + " are ok to stop" }

// Confirm implements kit.Confirmer. It runs a live ok-to-stop check for the whole batch.
func (c *Daemons) Confirm(ctx context.Context, cl *cephv1.CephCluster, check kit.Check) (*kit.Wait, error) {
	o, ok := check.(OkToStop)
	if !ok {
		return nil, fmt.Errorf("checking whether %s: no such check", check)
	}
	commander, err := c.Ceph(ctx, cl.Namespace, fmt.Sprintf("checking whether %s", o))
	if err != nil {
		return nil, err
	}
	answer, err := cephosd.New(commander).OkToStop(ctx, 0, o.IDs...)
	if err != nil {
		return nil, fmt.Errorf("checking whether %s: %w", o, err)
	}
	if !answer.OK {
		return &kit.Wait{Reason: reasonNotOkToStop, Message: names(o.IDs) + " are not ok to stop: " + badPGs(answer), For: okToStopInterval}, nil
	}
	return nil, nil
}
