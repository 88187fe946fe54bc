package rollout

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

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
	gates
	kind names.DaemonType
	now  time.Time
	// soakTime is Group.Soak or its default.
	soakTime time.Duration
	// image and version are the accepted ones.
	image   string
	version release.Version
	members []*member
	// step is the number of the latest batch in the cache. stale means that the API server has a later batch.
	step  int
	stale bool
	// limit is the largest size of a batch.
	limit int
	// dryRuns counts the dry runs of this reconcile. See maxDryRuns.
	dryRuns          int
	paused, noQuorum bool
	// cannotStart is set while no new pod can get its networks or read its ceph.conf.
	cannotStart *kit.Wait
	// approved is the batch that MayStop allowed, and claim the budget.Answer.Claim for it. refusal is MayStop's first refusal.
	approved []*member
	claim    []kit.Object
	refusal  *kit.Wait
	failure  failure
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
	r := Result{Restart: namesOf(next.batch)}
	wait := next.wait
	if slices.Equal(next.batch, s.approved) {
		for _, obj := range s.claim {
			r.Apply = append(r.Apply, obj.DeepCopyObject().(kit.Object))
		}
	}
	record, obsolete := s.planFailureRecord()
	r.Apply = append(record, r.Apply...)
	r.Delete = obsolete
	for _, m := range s.where(func(m *member) bool { return m.managed }) {
		r.Total++
		if m.hasDesiredTemplate() && !m.stoppedAndAwaited() {
			r.Done++
		}
		switch {
		case m.missing() && s.create != nil:
			wait = cmp.Or(wait, s.create)
		case m.missing() && len(r.Apply) >= maxCreations:
			wait = cmp.Or(wait, &kit.Wait{Reason: ReasonRestarting, Message: "creating Deployments", For: time.Second})
		case slices.Contains(next.batch, m):
			r.Apply = append(r.Apply, m.restart(s.step+1, s.now, m.up || s.brokenByRollout(m)))
		case m.missing(), m.applyInPlace, m.outdated && m.rescale:
			r.Apply = append(r.Apply, m.unchanged())
		case m.unchecked:
			wait = cmp.Or(wait, &kit.Wait{Reason: ReasonRestarting, Message: "updating Deployments", For: time.Second})
		}
	}
	r.Upgrading = !s.paused && s.cannotStart == nil && s.has(func(m *member) bool { return m.newImage && s.imageGate(m) == nil })
	r.InFlight = len(next.batch) > 0 || s.stale || s.has((*member).awaited) || s.has((*member).upButUnready)
	r.CanaryFailed = s.has(func(m *member) bool { return m.awaited() && m.downSinceRestart() }) && !s.templateWorks()
	wait = cmp.Or(wait, s.unmanagedWait())
	if wait != nil {
		r.Wait = s.withProgress(*wait, r.Done, r.Total)
	}
	return r
}

// withProgress returns w with the progress of the rollout in its message.
func (s State) withProgress(w kit.Wait, done, total int) *kit.Wait {
	progress := fmt.Sprintf("%d of %d %s daemons updated", done, total, s.kind)
	if w.Reason == ReasonRestarting {
		w.Message = progress + "; " + w.Message + s.timeLeft()
	} else {
		w.Message += "; " + progress // the obstacle comes first
	}
	if old := s.where(func(m *member) bool { return m.newImage }); len(old) > 0 {
		w.Message += "; on another image: " + kit.Few(namesOf(old))
	}
	waitsForDaemon := w.Reason == ReasonDown || w.Reason == ReasonNotRecovered
	if held := s.heldWithoutQuorum(); len(held) > 0 && waitsForDaemon {
		w.Message += "; if the spec is now correct and an earlier one keeps mons from starting, delete the Deployments of " +
			strings.Join(namesOf(held), ", ") + " to recreate them with their stores"
	}
	return &w
}

// heldWithoutQuorum returns the down mons that the desired template may bring back. Only the user can tell: without
// quorum no mon can prove a template, and a broken template would keep down a mon that was about to recover.
func (s State) heldWithoutQuorum() []*member {
	return s.where(func(m *member) bool { return s.noQuorum && m.outdated && !m.ready && !m.away && s.imageGate(m) == nil })
}

// Outdated reports whether a daemon still has to be restarted.
func (s State) Outdated(name string) bool {
	return s.has(func(m *member) bool { return m.Name == name && m.outdated })
}

// next picks the daemons to update, in this order: those that an earlier template took down, those that run, and
// those that are down for another reason. The last make poor canaries, because a dead disk never comes back.
// They go earlier only if their pod fails and no running daemon may stop.
func (s State) next() decision {
	outdated := s.where(func(m *member) bool { return m.outdated })
	switch {
	case len(outdated) == 0:
		return decision{wait: notBackWait(s.where((*member).stoppedAndAwaited))}
	case s.paused:
		return decision{wait: &kit.Wait{Reason: ReasonPaused, Message: "the rollout is paused", Blocked: true, For: pollBlocked,
			Hint: "remove the annotation " + names.PauseRolloutAnnotation + " from the CephCluster to resume"}}
	case s.cannotStart != nil:
		return decision{wait: s.cannotStart}
	case s.stale:
		return decision{wait: &kit.Wait{Reason: ReasonRestarting, Message: "a restart has just begun", For: time.Second}}
	}
	awaited := s.where((*member).awaited)
	templateWorks := s.templateWorks()
	eligible := filter(outdated, func(m *member) bool {
		holdsThisBack := func(a *member) bool { return s.holdsBack(a, m, templateWorks) }
		return s.imageGate(m) == nil && !slices.ContainsFunc(awaited, holdsThisBack)
	})
	if len(eligible) == 0 {
		first := outdated[0]
		holders := filter(awaited, func(a *member) bool { return s.holdsBack(a, first, templateWorks) })
		return decision{wait: cmp.Or(notBackWait(holders), s.imageGate(first))}
	}
	if broken := s.toRepair(eligible); len(broken) > 0 {
		return restart(s.batches(broken)[0])
	}
	if w := s.soakWait(); w != nil {
		return decision{wait: w}
	}
	d := s.nextRunning(filter(eligible, func(m *member) bool { return m.running() && !m.cordoned }))
	if d.hasCandidates() {
		return d
	}
	onlyDownAreLeft := !slices.ContainsFunc(outdated, (*member).running)
	down := filter(eligible, func(m *member) bool {
		if m.failing() {
			return true
		}
		harmless := templateWorks || m.scaledDown
		return onlyDownAreLeft && harmless
	})
	if len(down) > 0 {
		return restart(s.batches(down)[0])
	}
	for _, m := range outdated {
		d.wait = cmp.Or(d.wait, s.imageGate(m))
	}
	return decision{
		wait: cmp.Or(d.wait, s.cordonWait(), &kit.Wait{
			Reason: ReasonDown, Message: "waiting for " + describe(eligible) + " to start", Object: eligible[0].Name, For: pollBlocked,
		}),
	}
}

// toRepair returns the daemons that an earlier template took down, and that get the new one without asking MayStop.
// Those whose pod visibly fails come first. Any other may be recovering from a reboot, or be in a quorum that
// the operator cannot reach, so it qualifies only if a canary is back or it was in the latest batch.
func (s State) toRepair(eligible []*member) []*member {
	down := filter(eligible, (*member).downSinceRestart)
	if failing := filter(down, (*member).failing); len(failing) > 0 {
		return failing
	}
	if s.noQuorum && len(s.members) > 2 { // with fewer mons, every restart interrupts the quorum
		down = filter(down, func(m *member) bool { return !m.ready })
	}
	if s.canaryBack() {
		return down
	}
	// The latest batch is the one that the previous template may have broken.
	return filter(down, func(m *member) bool { return m.step == s.step })
}

// nextRunning picks among running daemons, which need the approval of MayStop.
func (s State) nextRunning(running []*member) decision {
	if len(running) == 0 {
		return decision{}
	}
	if w := s.recordedFailureWait(); w != nil {
		return decision{wait: w}
	}
	if s.noQuorum {
		return decision{wait: &kit.Wait{Reason: ReasonDown, Message: "running daemons are not restarted without quorum", For: pollBlocked}}
	}
	if unready := s.where((*member).upButUnready); len(unready) > 0 {
		// Only such a daemon itself may restart now. That adds no downtime, and is the only way to replace a bad probe.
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
					Object:  unready[0].Name,
					For:     pollRestart,
				},
			}
		}
		running = unready
	}
	switch {
	case len(s.approved) > 0:
		return restart(s.approved)
	case s.refusal != nil:
		return decision{wait: s.refusal}
	}
	return decision{ask: s.batchesToAsk(running)}
}

// batchesToAsk returns the batches to ask MayStop about, in order: the first batch, its first daemon alone, and one
// of the other batches in rotation. Unhealthy PGs then do not block the OSDs that do not serve them.
func (s State) batchesToAsk(running []*member) [][]*member {
	batches := s.batches(running)
	ask := [][]*member{batches[0]}
	if len(batches[0]) > 1 {
		ask = append(ask, batches[0][:1])
	}
	if others := batches[1:]; len(others) > 0 {
		turn := int(max(s.now.Unix(), 0) / int64(pollBlocked/time.Second))
		ask = append(ask, others[turn%len(others)])
	}
	return ask
}

// holdsBack reports whether m must wait for an awaited daemon before it gets the new template.
func (s State) holdsBack(awaited, m *member, templateWorks bool) bool {
	ranBefore := func(other *member) bool { return other.hasDesiredTemplate() && other.ready && other.step != s.step }
	failsWithoutQuorum := s.noQuorum && m.failing()
	partOfRepair := awaited.repaired || m.stoppedByRollout
	takesLongToStart := awaited.awaitsProbe && (awaited.overdue || awaited.slow)
	switch {
	case failsWithoutQuorum && awaited.ready && partOfRepair:
		return false // the awaited daemon cannot be up until enough of its peers are repaired too
	case failsWithoutQuorum && !m.newerCeph && s.has(ranBefore):
		return false // as after a revert: the template is not why the awaited daemon is down, and the quorum may need m
	case failsWithoutQuorum && !m.newerCeph && awaited.overdue && partOfRepair:
		return false // the awaited daemon may be down for another reason, and m has nothing to lose
	case m.downSinceRestart() && m.failing() && !m.newerCeph && awaited.overdue:
		return false // an earlier template has taken m down, so it has nothing to lose either
	case m.failing() && !m.newerCeph && takesLongToStart:
		return false // nothing speaks against the template, and a start can take hours
	case awaited.repaired && awaited.overdue:
		return !templateWorks && !m.running() // the awaited daemon was down before, so it says nothing about the template
	}
	return true
}

// imageGate returns what keeps m from the accepted image, or nil. A broken daemon does not wait for health, because
// it may be the cause. A daemon that the rollout took down may also go back to an earlier image out of turn.
func (s State) imageGate(m *member) *kit.Wait {
	switch {
	case !m.newImage:
		return nil
	case m.downSinceRestart() && !m.newerCeph:
		return s.withdrawn
	case m.downSinceRestart() || m.failing():
		return cmp.Or(s.withdrawn, s.order)
	}
	return cmp.Or(s.withdrawn, s.order, s.health)
}

// brokenByRollout reports whether an earlier template may be why m is down. It is not if a daemon of a later batch works.
func (s State) brokenByRollout(m *member) bool {
	worksAndCameLater := func(other *member) bool { return other.stoppedByRollout && other.step > m.step && other.back() }
	return m.stoppedByRollout && !m.templateProven && !s.has(worksAndCameLater)
}

// canaryBack reports whether any daemon has been restarted with the desired template and is back.
func (s State) canaryBack() bool { return s.has((*member).updated) }

// templateWorks reports whether any daemon works with its desired template.
func (s State) templateWorks() bool {
	return s.has(func(m *member) bool { return m.hasDesiredTemplate() && m.back() })
}

// batches returns one batch per failure domain, of a single daemon until a canary is back.
func (s State) batches(list []*member) [][]*member { return perDomain(list, s.batchLimit()) }

func perDomain(list []*member, limit int) [][]*member {
	var out [][]*member
	index := map[string]int{}
	for _, m := range list {
		if i, ok := index[m.domain]; !ok {
			index[m.domain] = len(out)
			out = append(out, []*member{m})
		} else if len(out[i]) < limit {
			out[i] = append(out[i], m)
		}
	}
	return out
}

func (s State) batchLimit() int {
	if s.canaryBack() {
		return s.limit
	}
	return 1
}

func restart(batch []*member) decision {
	wait := &kit.Wait{Reason: ReasonRestarting, Message: "restarting " + kit.Few(namesOf(batch)), Object: batch[0].Name, For: pollRestart}
	return decision{batch: batch, wait: wait}
}

// notBackWait returns the wait for restarted daemons, or nil if there are none.
func notBackWait(awaited []*member) *kit.Wait {
	if len(awaited) == 0 {
		return nil
	}
	stuck := filter(awaited, func(m *member) bool { return m.overdue || m.problem != "" })
	if len(stuck) == 0 {
		w := restart(awaited).wait
		if slow := filter(awaited, func(m *member) bool { return m.slow }); len(slow) > 0 {
			w.Message = "still starting: " + kit.Few(namesOf(slow))
			w.Object = slow[0].Name
		}
		return w
	}
	return &kit.Wait{
		Reason: ReasonNotRecovered, Message: "not back after the update: " + describe(stuck), Object: stuck[0].Name, Blocked: true, For: pollBlocked,
		Hint: "fix or revert the spec; to continue without the daemon, label its Deployment ceph.rook.io/do-not-reconcile",
	}
}

// unmanagedWait reports daemons that are left alone and run another version than the accepted one.
func (s State) unmanagedWait() *kit.Wait {
	var list []string
	for _, m := range s.members {
		if !m.managed && !m.Version.IsZero() && !m.Version.Same(s.version) {
			list = append(list, fmt.Sprintf("%s (%s)", m.Name, m.Version))
		}
	}
	if len(list) == 0 {
		return nil
	}
	return &kit.Wait{
		Reason: ReasonUnmanaged, Message: fmt.Sprintf("not managed by the operator and not on Ceph %s: %s", s.version, kit.Few(list)),
		Blocked: true, For: time.Minute,
		Hint: "remove the label ceph.rook.io/do-not-reconcile if it is set, or update these daemons manually",
	}
}
