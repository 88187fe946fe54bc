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
	// step is the number of the latest batch. stale means that the API server has a later one.
	step, limit, dryRuns    int
	paused, noQuorum, stale bool
	// cannotStart is set while no new pod can get its networks or read its ceph.conf.
	cannotStart *kit.Wait
	// approved is the batch that MayStop allowed with claim, and refusal its first refusal.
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
		if m.current() && !m.stoppedAndAwaited() {
			r.Done++
		}
		switch {
		case m.missing() && s.create != nil:
			wait = cmp.Or(wait, s.create)
		case m.missing() && len(r.Apply) >= maxCreations:
			wait = cmp.Or(wait, &kit.Wait{Reason: ReasonRestarting, Message: "creating Deployments", For: time.Second})
		case slices.Contains(next.batch, m):
			r.Apply = append(r.Apply, m.restart(s.step+1, s.now, m.up))
		case m.missing(), m.write, m.outdated && m.rescale:
			r.Apply = append(r.Apply, m.unchanged())
		case m.unchecked:
			wait = cmp.Or(wait, &kit.Wait{Reason: ReasonRestarting, Message: "updating Deployments", For: time.Second})
		}
	}
	r.Upgrading = !s.paused && s.cannotStart == nil && s.has(func(m *member) bool { return m.newImage && s.gate(m) == nil })
	r.InFlight = len(next.batch) > 0 || s.stale || s.has((*member).awaited) || s.has((*member).unsettled)
	r.CanaryFailed = s.has(func(m *member) bool { return m.awaited() && m.casualty() }) && !s.inService()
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

// heldWithoutQuorum returns the mons that the desired template may bring back. Only the user can tell: no mon can
// prove a template without quorum, and a broken one would keep down a mon that was about to recover.
func (s State) heldWithoutQuorum() []*member {
	return s.where(func(m *member) bool { return s.noQuorum && m.outdated && !m.ready && !m.away && s.gate(m) == nil })
}

// Outdated reports whether a daemon still has to be restarted.
func (s State) Outdated(name string) bool {
	return s.has(func(m *member) bool { return m.Name == name && m.outdated })
}

// next picks the daemons to update: casualties of an earlier template, then running daemons, then
// those that are down for another reason. The last make poor canaries, because a dead disk never
// comes back, so they go earlier only if they fail and no running daemon may stop.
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
	proven := s.proven()
	free := filter(outdated, func(m *member) bool {
		holdsIt := func(a *member) bool { return s.holds(a, m, proven) }
		return s.gate(m) == nil && !slices.ContainsFunc(awaited, holdsIt)
	})
	if len(free) == 0 {
		first := outdated[0]
		holders := filter(awaited, func(a *member) bool { return s.holds(a, first, proven) })
		return decision{wait: cmp.Or(notBackWait(holders), s.gate(first))}
	}
	if casualties := s.casualties(free); len(casualties) > 0 {
		return restart(s.batches(casualties)[0])
	}
	if w := s.soakWait(); w != nil {
		return decision{wait: w}
	}
	d := s.nextRunning(filter(free, func(m *member) bool { return m.running() && !m.cordoned }))
	if len(d.batch)+len(d.ask) > 0 {
		return d
	}
	onlyDownAreLeft := !slices.ContainsFunc(outdated, (*member).running)
	templateWorks := s.inService()
	down := filter(free, func(m *member) bool {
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
		d.wait = cmp.Or(d.wait, s.gate(m))
	}
	return decision{
		wait: cmp.Or(d.wait, s.cordonWait(), &kit.Wait{
			Reason: ReasonDown, Message: "waiting for " + describe(free) + " to start", Object: free[0].Name, For: pollBlocked,
		}),
	}
}

// casualties returns the daemons to repair without asking MayStop. One without a visible failure
// may be recovering from a reboot, or be in a quorum that the operator cannot reach, so it qualifies
// only in some cases.
func (s State) casualties(free []*member) []*member {
	all := filter(free, (*member).casualty)
	if failing := filter(all, (*member).failing); len(failing) > 0 {
		return failing
	}
	if s.noQuorum && len(s.members) > 2 { // with fewer mons, every restart interrupts the quorum
		all = filter(all, func(m *member) bool { return !m.ready })
	}
	if s.proven() {
		return all
	}
	// The latest batch is the one that the previous template may have broken.
	return filter(all, func(m *member) bool { return m.step == s.step })
}

// nextRunning picks among running daemons, which need the approval of MayStop.
func (s State) nextRunning(running []*member) decision {
	if len(running) == 0 {
		return decision{}
	}
	if w := s.failedBefore(); w != nil {
		return decision{wait: w}
	}
	if s.noQuorum {
		return decision{wait: &kit.Wait{Reason: ReasonDown, Message: "running daemons are not restarted without quorum", For: pollBlocked}}
	}
	if unsettled := s.where((*member).unsettled); len(unsettled) > 0 {
		// Restarting such a daemon itself adds no downtime, and a bad probe needs it.
		mustSettleFirst := func(m *member) bool {
			if !slices.Contains(running, m) {
				return true
			}
			return len(unsettled) > 1 && !m.stopped
		}
		if slices.ContainsFunc(unsettled, mustSettleFirst) {
			return decision{
				wait: &kit.Wait{
					Reason:  ReasonRestarting,
					Message: "waiting for the pod of " + describe(unsettled) + " to be ready",
					Object:  unsettled[0].Name,
					For:     pollRestart,
				},
			}
		}
		running = unsettled
	}
	switch {
	case len(s.approved) > 0:
		return restart(s.approved)
	case s.refusal != nil:
		return decision{wait: s.refusal}
	}
	// Fall back to one daemon, then to the other domains in rotation: unhealthy PGs must not block
	// OSDs that do not serve them.
	batches := s.batches(running)
	ask := [][]*member{batches[0]}
	if len(batches[0]) > 1 {
		ask = append(ask, batches[0][:1])
	}
	if others := batches[1:]; len(others) > 0 {
		turn := int(max(s.now.Unix(), 0) / int64(pollBlocked/time.Second))
		ask = append(ask, others[turn%len(others)])
	}
	return decision{ask: ask}
}

// holds reports whether an awaited daemon keeps the new template from m.
func (s State) holds(awaited, m *member, proven bool) bool {
	ranBefore := func(other *member) bool { return other.current() && other.ready && other.step != s.step }
	failsWithoutQuorum := s.noQuorum && m.failing()
	partOfRepair := awaited.repaired || m.stopped
	switch {
	case failsWithoutQuorum && awaited.ready && partOfRepair:
		return false // the awaited daemon cannot be up until enough of its peers are repaired too
	case failsWithoutQuorum && !m.newer && s.has(ranBefore):
		return false // as after a revert: it is down for another reason than the template, and the quorum may need m
	case awaited.repaired && awaited.overdue:
		return !proven && !m.running() // it was down before, so it says nothing about the template
	}
	return true
}

// gate returns what keeps m from the accepted image. A broken daemon may be the cause of bad
// health, and can go back to an earlier image out of turn.
func (s State) gate(m *member) *kit.Wait {
	switch {
	case !m.newImage:
		return nil
	case m.casualty() && !m.newer:
		return s.withdrawn
	case m.casualty() || m.failing():
		return cmp.Or(s.withdrawn, s.order)
	}
	return cmp.Or(s.withdrawn, s.order, s.health)
}

// proven reports whether a canary is back.
func (s State) proven() bool { return s.has((*member).updated) }

// inService reports whether any daemon works with its desired template.
func (s State) inService() bool {
	return s.has(func(m *member) bool { return m.current() && m.back() })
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
	if s.proven() {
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
