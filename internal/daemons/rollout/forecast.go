package rollout

import (
	"cmp"
	"context"
	"time"

	"github.com/castellan-storage/castellan/internal/budget"
	"github.com/castellan-storage/castellan/internal/kit"
)

// Forecast is the rest of a group's rollout, provided that MayStop allows every batch and every daemon
// comes back.
type Forecast struct {
	Stage
	// Batches holds the names of the daemons that restart together, in order.
	Batches [][]string
	// Note is from Group.Note. Obstacle is what would hold the group up if it were its turn now, or nil.
	Note     string
	Obstacle *kit.Wait
	// Deployments has an entry for each existing Deployment, by name. It is true if the Deployment is written without a restart.
	Deployments map[string]bool
}

type forecastKey struct{}

// OnForecast returns a context in which Observe also passes its group's Forecast to notify. It is for
// dry runs, since a plan holds only the next batch.
func OnForecast(ctx context.Context, notify func(Forecast)) context.Context {
	return context.WithValue(ctx, forecastKey{}, notify)
}

// Forecasting reports whether ctx comes from OnForecast.
func Forecasting(ctx context.Context) bool { return ctx.Value(forecastKey{}) != nil }

// forecast passes the group's Forecast to the function from OnForecast. It does nothing if ctx has no such function.
func (s State) forecast(ctx context.Context, group Group) error {
	notify, ok := ctx.Value(forecastKey{}).(func(Forecast))
	if !ok {
		return nil
	}

	result := Forecast{Type: group.Type, Deployments: map[string]bool{}}
	for _, m := range s.where(func(m *member) bool { return m.Live != nil }) {
		result.Deployments[m.Live.Name] = m.applyInPlace || m.unchecked || m.rescale
	}

	left := s.where(func(m *member) bool { return m.outdated && !m.scaledDown })
	if len(left) == 0 {
		notify(result)
		return nil
	}

	if err := s.observeDomains(ctx, group); err != nil {
		return err
	}
	result.Left = len(left)
	result.NewImage = s.has(func(m *member) bool { return m.newImage })

	running := filter(left, (*member).running)

	// The replicas of a Deployment are assumed to restart one after another, so each replica takes a turn.
	turns := 0
	for _, batch := range s.allBatches(left) {
		result.Batches = append(result.Batches, namesOf(batch))
		turns += int(replicas(batch[0].Live))
	}

	if group.Note != nil {
		result.Note = group.Note()
	}
	result.Obstacle = cmp.Or(s.cordonWait(), firstRefusal(ctx, group, running), s.unmanagedWait())

	perBatch, _ := s.history().pace()
	result.Time = perBatch * time.Duration(turns)
	if perBatch == 0 {
		result.Time = estimateFromStartTime(group.Type, startTime(ctx, group.Cache, group.Cluster, group.Type), group.soakTime(), turns, !s.canaryBack())
	}
	notify(result)
	return nil
}

// firstRefusal asks the budget about the first daemon, whether or not it is the group's turn. It asks only for the core
// types, because the MayStop of any other type also makes its controller prepare for the restart.
func firstRefusal(ctx context.Context, group Group, running []*member) *kit.Wait {
	if len(running) == 0 || group.MayStop == nil || group.NoQuorum || !group.Type.Row().Core {
		return nil
	}

	answer, err := group.askToStop(ctx, running[:1])
	if err != nil {
		return budget.Unanswered(running[0].Name, err)
	}
	if w := answer.Refusal; w != nil && budget.Refused(w.Reason) {
		return w
	}
	return nil
}

// allBatches returns the batches in which the daemons restart, in order: those that run come first.
func (s State) allBatches(left []*member) [][]*member {
	var all [][]*member
	for _, running := range []bool{true, false} {
		lastBatchOfDomain := map[string]int{}
		for _, daemon := range filter(left, func(m *member) bool { return m.running() == running }) {
			last, domainHasBatch := lastBatchOfDomain[daemon.domain]

			// The very first batch is the canary and takes no second daemon, unless a canary is back already.
			limit := s.limit
			if domainHasBatch && last == 0 {
				limit = s.batchLimit()
			}

			if domainHasBatch && len(all[last]) < limit {
				all[last] = append(all[last], daemon)
			} else {
				lastBatchOfDomain[daemon.domain] = len(all)
				all = append(all, []*member{daemon})
			}
		}
	}
	return all
}
