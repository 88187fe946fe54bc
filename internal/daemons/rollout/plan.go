package rollout

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/release"
)

// Requeue delays. Ceph sends no event when a daemon comes up or a check starts to pass.
const (
	pollRestart = 2 * time.Second
	pollBlocked = 15 * time.Second
)

// State is the observed state of a Group. The zero State plans nothing.
type State struct {
	// gates provides the fields withdrawn, order, health and create. See upgrade.go.
	gates
	kind names.DaemonType
	now  time.Time
	// soakTime is Group.Soak or its default.
	soakTime time.Duration

	// image is the accepted image, and version is its Ceph version.
	image   string
	version release.Version

	members []*member
	// step is the number of the latest batch that the cache shows. stale means that the API server has a later batch, so
	// that the members are out of date.
	step  int
	stale bool
	// limit is the largest size of a batch.
	limit int
	// dryRuns counts the dry runs of this reconcile. See maxDryRuns.
	dryRuns int
	// paused is the result of Paused, and noQuorum is Group.NoQuorum.
	paused, noQuorum bool
	// resume is the result of Resume.
	resume advice.Remedy
	// cannotStart is set while no new pod can get its networks or read its ceph.conf, or by Group.CannotStart.
	cannotStart *kit.Wait

	// approved is the batch that MayStop has allowed, and claim is the budget.Answer.Claim for that batch. refusal is the
	// first refusal of MayStop.
	approved []*member
	claim    []kit.Object
	refusal  *kit.Wait

	// failure is the ConfigMap that remembers a failed template. See failure.go.
	failure failure
}

// decision is a batch to restart, batches to ask MayStop about, or a wait.
type decision struct {
	batch []*member
	ask   [][]*member
	wait  *kit.Wait
}

// hasCandidates reports whether there are daemons to restart or to ask about.
func (d decision) hasCandidates() bool { return len(d.batch) > 0 || len(d.ask) > 0 }

// maxCreations limits the new Deployments of one plan, which are all in memory together.
const maxCreations = 500

// Plan returns the next step. It is pure, and the caller may modify the result.
func (s State) Plan() Result {
	next := s.next()
	result := Result{Restart: namesOf(next.batch)}
	wait := next.wait

	// The budget's claim and the failure record come before the Deployments in Apply, so that no restart is written without
	// them. The claim is only for the approved batch: a repair needs none.
	if slices.Equal(next.batch, s.approved) {
		for _, obj := range s.claim {
			result.Apply = append(result.Apply, obj.DeepCopyObject().(kit.Object))
		}
	}
	record, obsolete := s.planFailureRecord()
	result.Apply = append(record, result.Apply...)
	result.Delete = obsolete

	for _, daemon := range s.where(func(m *member) bool { return m.managed }) {
		result.Total++
		if daemon.hasDesiredTemplate() && !daemon.stoppedAndAwaited() {
			result.Done++
		}

		// The order matters: the first two cases hold back a new Deployment, which the fourth would otherwise create.
		switch {
		case daemon.missing() && s.create != nil:
			wait = cmp.Or(wait, s.create)
		case daemon.missing() && len(result.Apply) >= maxCreations:
			wait = cmp.Or(wait, &kit.Wait{Reason: ReasonRestarting, Message: "creating Deployments", For: time.Second})
		case slices.Contains(next.batch, daemon):
			// The rollout is responsible for a daemon that it stops now, and stays responsible for a daemon that an earlier
			// template has broken.
			responsible := daemon.up || s.brokenByRollout(daemon)
			result.Apply = append(result.Apply, daemon.restart(s.step+1, s.now, responsible))
		case daemon.missing(), daemon.applyInPlace, daemon.outdated && daemon.rescale:
			// These writes replace no pod template, so they wait for no batch.
			result.Apply = append(result.Apply, daemon.unchanged())
		case daemon.unchecked:
			wait = cmp.Or(wait, &kit.Wait{Reason: ReasonRestarting, Message: "updating Deployments", For: time.Second})
		}
	}

	result.Upgrading = !s.paused && s.cannotStart == nil && s.has(func(m *member) bool { return m.newImage && s.imageGate(m) == nil })
	result.InFlight = len(next.batch) > 0 || s.stale || s.has((*member).awaited) || s.has((*member).upButUnready)
	result.CanaryFailed = s.has(func(m *member) bool { return m.awaited() && m.downSinceRestart() }) && !s.templateWorks()

	wait = cmp.Or(wait, s.unmanagedWait())
	if wait != nil {
		result.Wait = s.withProgress(*wait, result.Done, result.Total)
	}
	return result
}

// withProgress returns wait with the progress of the rollout in its message.
func (s State) withProgress(wait kit.Wait, done, total int) *kit.Wait {
	progress := fmt.Sprintf("%d of %d %s daemons updated", done, total, s.kind)
	if wait.Reason == ReasonRestarting {
		wait.Message = progress + "; " + wait.Message + s.timeLeft()
	} else {
		wait.Message += "; " + progress // the obstacle comes first
	}

	if old := s.where(func(m *member) bool { return m.newImage }); len(old) > 0 {
		wait.Message += "; on another image: " + kit.Few(namesOf(old))
	}

	if untried := s.where(func(m *member) bool { return m.untried }); len(untried) > 0 {
		wait.Message += "; down before the update, and now failing with a pod template that has not worked yet: " + kit.Few(namesOf(untried)) +
			"; if that template is at fault, reverting the spec ends this"
	}
	return &wait
}

// Outdated reports whether a daemon still has to be restarted.
func (s State) Outdated(name string) bool {
	return s.has(func(m *member) bool { return m.Name == name && m.outdated })
}

// next picks the daemons to update, in this order: those that are stuck, those that an earlier template took down, those
// that run, and those that are down for another reason. The last group makes poor canaries, because an OSD with a dead disk
// never comes back. Such a daemon goes earlier only if its pod fails and no running daemon may stop.
//
// observeBatch calls next too, to learn which batches to ask MayStop about.
func (s State) next() decision {
	outdated := s.where(func(m *member) bool { return m.outdated })
	switch {
	case len(outdated) == 0:
		return decision{wait: notBackWait(s.where(func(m *member) bool { return m.stoppedAndAwaited() || m.untried }))}
	case s.paused:
		return decision{wait: &kit.Wait{Reason: ReasonPaused, Message: "the rollout is paused", Severity: cephv1.Blocked, For: pollBlocked, Remedy: s.resume}}
	case s.cannotStart != nil:
		return decision{wait: s.cannotStart}
	case s.stale:
		return decision{wait: &kit.Wait{Reason: ReasonRestarting, Message: "a restart has just begun", For: time.Second}}
	}

	// Stuck daemons go first, without a canary (see repair.go). A newer Ceph is the exception: it may convert the daemon's store
	// for good, so it reaches a stuck daemon only in the usual order.
	if stuck := filter(outdated, func(m *member) bool { return m.stuck() && !m.newerCeph && s.imageGate(m) == nil }); len(stuck) > 0 {
		return restart(s.batches(stuck)[0])
	}

	// A daemon that is not back from its restart holds the others back, because the new template may be at fault.
	awaited := s.where((*member).awaited)
	holdersOf := func(daemon *member) []*member {
		return filter(awaited, func(restarted *member) bool { return s.holdsBack(restarted, daemon) })
	}
	eligible := filter(outdated, func(daemon *member) bool { return s.imageGate(daemon) == nil && len(holdersOf(daemon)) == 0 })
	if len(eligible) == 0 {
		return decision{wait: cmp.Or(notBackWait(holdersOf(outdated[0])), s.imageGate(outdated[0]))}
	}

	// A repair concerns only daemons that are not up, so it waits for neither the soak nor the disruption budget.
	if broken := s.toRepair(eligible); len(broken) > 0 {
		return restart(s.batches(broken)[0])
	}

	if wait := s.soakWait(); wait != nil {
		return decision{wait: wait}
	}

	// This is the usual case: running daemons restart batch by batch, as the disruption budget allows.
	choice := s.nextRunning(filter(eligible, func(m *member) bool { return m.running() && !m.cordoned }))
	if choice.hasCandidates() {
		return choice
	}

	// No running daemon can restart now. A daemon whose pod fails has nothing to lose, and the template may be its fix.
	if failing := filter(eligible, (*member).failing); len(failing) > 0 {
		return restart(s.batches(failing)[0])
	}

	// Any other daemon that is down may be about to recover, so it goes last, and only gets a template that is known to
	// work, unless it is scaled down.
	onlyDownAreLeft := !slices.ContainsFunc(outdated, (*member).running)
	templateWorks := s.templateWorks()
	down := filter(eligible, func(daemon *member) bool {
		harmless := templateWorks || daemon.scaledDown
		return onlyDownAreLeft && harmless
	})
	if len(down) > 0 {
		return restart(s.batches(down)[0])
	}

	// Nothing can be updated, so the most specific obstacle is reported.
	for _, daemon := range outdated {
		choice.wait = cmp.Or(choice.wait, s.imageGate(daemon))
	}
	return decision{
		wait: cmp.Or(choice.wait, s.cordonWait(), &kit.Wait{
			Reason: ReasonDown, Message: "waiting for " + describe(eligible) + " to start", Subject: eligible[0].Name, For: pollBlocked,
			Remedy: eligible[0].remedy(),
		}),
	}
}

// toRepair returns the daemons that an earlier template took down, and that get the new template without asking MayStop.
//
// Daemons whose pod visibly fails come first. Any other daemon may be recovering from a reboot, or be in a quorum that the
// operator cannot reach, so it qualifies only if a canary is back or if it was in the latest batch.
func (s State) toRepair(eligible []*member) []*member {
	down := filter(eligible, (*member).downSinceRestart)
	if failing := filter(down, (*member).failing); len(failing) > 0 {
		return failing
	}

	// A ready mon may be part of a quorum that the operator cannot reach, so it is spared. With one or two mons there is no
	// point in that, because every restart interrupts their quorum.
	if s.noQuorum && len(s.members) > 2 {
		down = filter(down, func(m *member) bool { return !m.ready })
	}

	if s.canaryBack() {
		return down
	}
	// The latest batch is the one that the previous template may have broken. The repair of a daemon that was down already
	// does not count as a later batch.
	return filter(down, func(m *member) bool {
		return !s.has(func(other *member) bool { return other.step > m.step && !other.repaired })
	})
}

// nextRunning picks among running daemons, which need the approval of MayStop.
func (s State) nextRunning(running []*member) decision {
	if len(running) == 0 {
		return decision{}
	}

	if wait := s.recordedFailureWait(); wait != nil {
		return decision{wait: wait}
	}
	if s.noQuorum {
		return decision{wait: &kit.Wait{Reason: ReasonDown, Message: "running daemons are not restarted without quorum", For: pollBlocked}}
	}

	// Ceph still counts on a daemon that is up with an unready pod, so its answers about stopping other daemons are too optimistic.
	if unready := s.where((*member).upButUnready); len(unready) > 0 {
		// Only that daemon itself may restart now, which adds no downtime and is the only way to replace a bad probe. If
		// there are several, each must be unready after a restart by the rollout.
		mustSettleFirst := func(m *member) bool {
			if !slices.Contains(running, m) {
				return true
			}
			return len(unready) > 1 && !m.stoppedByRollout
		}
		if slices.ContainsFunc(unready, mustSettleFirst) {
			return decision{
				wait: &kit.Wait{
					Reason:  ReasonRestarting,
					Message: "waiting for the pod of " + describe(unready) + " to be ready",
					Remedy:  unready[0].remedy(),
					Subject: unready[0].Name,
					For:     pollRestart,
				},
			}
		}
		running = unready
	}

	// Both fields are empty when observeBatch runs the planner, which then returns the batches to ask about. When Plan runs
	// it, one of them holds the answer.
	switch {
	case len(s.approved) > 0:
		return restart(s.approved)
	case s.refusal != nil:
		return decision{wait: s.refusal}
	}
	return decision{ask: s.batchesToAsk(running)}
}

// batchesToAsk returns the batches to ask MayStop about, in order: the first batch, its first daemon alone, and one of the
// other batches. Unhealthy PGs then do not block the OSDs that do not serve them.
func (s State) batchesToAsk(running []*member) [][]*member {
	batches := s.batches(running)
	ask := [][]*member{batches[0]}
	if len(batches[0]) > 1 {
		ask = append(ask, batches[0][:1])
	}

	// The clock picks the other batch, so that successive polls try all of them without any stored state.
	if others := batches[1:]; len(others) > 0 {
		turn := int(max(s.now.Unix(), 0) / int64(pollBlocked/time.Second))
		ask = append(ask, others[turn%len(others)])
	}
	return ask
}

// holdsBack reports whether the candidate must wait for an awaited daemon before it gets the new template. It usually must,
// because the template may be what keeps the awaited daemon down.
func (s State) holdsBack(awaited, candidate *member) bool {
	// Without quorum, an awaited mon with a ready pod cannot be back until enough of its peers run too. If it held back a
	// failing peer, neither would ever recover.
	partOfRepair := awaited.repaired || candidate.stoppedByRollout
	if s.noQuorum && awaited.ready && candidate.failing() && partOfRepair {
		return false
	}

	// A daemon that was down before its restart says nothing about the template, whereas a running one makes a proper canary.
	if awaited.repaired && candidate.running() {
		return false
	}
	return true
}

// imageGate returns what keeps a daemon from the accepted image, or nil. The worse off the daemon is, the fewer gates apply:
//
//   - If it is down with a template from the rollout, and the image is neither a newer Ceph nor an older major release, the
//     image is a way back from a bad update. Only the gate withdrawn applies.
//   - Any other broken daemon waits for its turn, but not for Ceph's health, because it may be the cause of the error.
//   - All other daemons wait for every gate.
func (s State) imageGate(daemon *member) *kit.Wait {
	if !daemon.newImage {
		return nil
	}

	downWithOurTemplate := daemon.downSinceRestart() || (daemon.repaired && daemon.failing())
	majorDowngrade := VersionOf(daemon.Live).Major > s.version.Major
	switch {
	case downWithOurTemplate && !daemon.newerCeph && !majorDowngrade:
		return s.withdrawn
	case daemon.downSinceRestart() || daemon.failing():
		return cmp.Or(s.withdrawn, s.order)
	}
	return cmp.Or(s.withdrawn, s.order, s.health)
}

// brokenByRollout reports whether an earlier template may be why a daemon is down. That is ruled out if the template has
// been proven, or if a daemon of a later batch works.
func (s State) brokenByRollout(daemon *member) bool {
	worksAndCameLater := func(other *member) bool { return other.stoppedByRollout && other.step > daemon.step && other.back() }
	return daemon.stoppedByRollout && !daemon.templateProven && !s.has(worksAndCameLater)
}

// canaryBack reports whether any daemon has been restarted with the desired template and is back.
func (s State) canaryBack() bool { return s.has((*member).updated) }

// templateWorks reports whether any daemon works with its desired template.
func (s State) templateWorks() bool {
	return s.has(func(m *member) bool { return m.hasDesiredTemplate() && m.back() })
}

// batches returns the next batch of each failure domain. Until a canary is back, a batch has a single daemon.
func (s State) batches(list []*member) [][]*member { return perDomain(list, s.batchLimit()) }

// perDomain returns one batch for each failure domain, with the domain's first daemons up to limit.
func perDomain(list []*member, limit int) [][]*member {
	var batches [][]*member
	batchOfDomain := map[string]int{}
	for _, m := range list {
		if i, ok := batchOfDomain[m.domain]; !ok {
			batchOfDomain[m.domain] = len(batches)
			batches = append(batches, []*member{m})
		} else if len(batches[i]) < limit {
			batches[i] = append(batches[i], m)
		}
	}
	return batches
}

func (s State) batchLimit() int {
	if s.canaryBack() {
		return s.limit
	}
	return 1
}

// restart returns the decision to restart a batch, which must not be empty.
func restart(batch []*member) decision {
	wait := &kit.Wait{Reason: ReasonRestarting, Message: "restarting " + kit.Few(namesOf(batch)), Subject: batch[0].Name, For: pollRestart}
	return decision{batch: batch, wait: wait}
}

// notBackWait returns the wait for restarted daemons, or nil if there are none.
func notBackWait(awaited []*member) *kit.Wait {
	if len(awaited) == 0 {
		return nil
	}

	stuck := filter(awaited, func(m *member) bool { return m.overdue || m.problem != nil })
	if len(stuck) == 0 {
		wait := restart(awaited).wait
		if slow := filter(awaited, func(m *member) bool { return m.slow }); len(slow) > 0 {
			wait.Message = "still starting: " + kit.Few(namesOf(slow))
			wait.Subject = slow[0].Name
		}
		return wait
	}

	// The label would keep a mon from being replaced, so the update would stop again once the label is gone.
	live := stuck[0].Live
	goOn := advice.Do("to continue without the daemon, label its Deployment").
		Kubectl(live.Namespace, "label deployment %s %s=true", live.Name, names.DoNotReconcileLabel)
	if live.Labels["app"] == names.Mon.App() {
		goOn = advice.Do("if it has failed for another reason, delete its Deployment").Kubectl(live.Namespace, "delete deployment %s", live.Name)
	}

	return &kit.Wait{
		Reason: ReasonNotRecovered, Message: "not back after the update: " + describe(stuck), Subject: stuck[0].Name,
		Severity: cephv1.Blocked, For: pollBlocked,
		Remedy: stuck[0].remedy().Otherwise(advice.Do("fix or revert the spec")).And(goOn),
	}
}

// unmanagedWait reports daemons that are left alone and run another version than the accepted one.
func (s State) unmanagedWait() *kit.Wait {
	var unmanaged, retiring []string
	for _, daemon := range s.members {
		if daemon.managed || daemon.Version.IsZero() || daemon.Version.Same(s.version) {
			continue
		}

		described := fmt.Sprintf("%s (%s)", daemon.Name, daemon.Version)
		if daemon.Retiring {
			retiring = append(retiring, described)
		} else {
			unmanaged = append(unmanaged, described)
		}
	}

	// The operator has set the label of a retiring daemon itself, and would put it back if the user removed it.
	if len(retiring) > 0 && len(unmanaged) == 0 {
		return &kit.Wait{
			Reason: ReasonUnmanaged, Message: fmt.Sprintf("being replaced or removed, and so not upgraded to Ceph %s: %s", s.version, kit.Few(retiring)),
			Severity: cephv1.Blocked, For: time.Minute,
			Remedy: advice.Do("let that finish, or cancel it"),
		}
	}
	if len(unmanaged) == 0 {
		return nil
	}
	return &kit.Wait{
		Reason: ReasonUnmanaged, Message: fmt.Sprintf("not managed by the operator and not on Ceph %s: %s", s.version, kit.Few(unmanaged)),
		Severity: cephv1.Blocked, For: time.Minute,
		Remedy: advice.Do("remove the label %s if it is set, or update these daemons manually", names.DoNotReconcileLabel),
	}
}
