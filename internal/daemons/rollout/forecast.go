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
	// Deployments has an entry for each existing Deployment: whether it is written without a restart.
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

func (s State) forecast(ctx context.Context, g Group) error {
	notify, ok := ctx.Value(forecastKey{}).(func(Forecast))
	if !ok {
		return nil
	}
	f := Forecast{Stage: Stage{Type: g.Type}, Deployments: map[string]bool{}}
	for _, m := range s.where(func(m *member) bool { return m.Live != nil }) {
		f.Deployments[m.Live.Name] = m.applyInPlace || m.unchecked || m.rescale
	}
	left := s.where(func(m *member) bool { return m.outdated && !m.scaledDown })
	if len(left) == 0 {
		notify(f)
		return nil
	}
	if err := s.observeDomains(ctx, g); err != nil {
		return err
	}
	f.Left = len(left)
	f.NewImage = s.has(func(m *member) bool { return m.newImage })
	running := filter(left, (*member).running)
	turns := 0
	for _, batch := range s.allBatches(left) {
		f.Batches = append(f.Batches, namesOf(batch))
		turns += int(replicas(batch[0].Live))
	}
	if g.Note != nil {
		f.Note = g.Note()
	}
	f.Obstacle = cmp.Or(s.cordonWait(), firstRefusal(ctx, g, running), s.unmanagedWait())
	each, _ := s.history().pace()
	f.Time = each * time.Duration(turns)
	if each == 0 {
		f.Time = estimateFromStartTime(g.Type, startTime(ctx, g.Cache, g.Cluster, g.Type), g.soakTime(), turns, !s.canaryBack())
	}
	notify(f)
	return nil
}

// firstRefusal asks the budget about the first daemon, whether or not it is the group's turn. The
// MayStop of other types than the core ones also makes their controller prepare for the restart.
func firstRefusal(ctx context.Context, g Group, running []*member) *kit.Wait {
	if len(running) == 0 || g.MayStop == nil || g.NoQuorum || !g.Type.Row().Core {
		return nil
	}
	answer, err := g.askToStop(ctx, running[:1])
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
		latest := map[string]int{} // by domain
		for _, m := range filter(left, func(m *member) bool { return m.running() == running }) {
			limit := s.limit
			i, ok := latest[m.domain]
			if ok && i == 0 {
				limit = s.batchLimit()
			}
			if ok && len(all[i]) < limit {
				all[i] = append(all[i], m)
			} else {
				latest[m.domain] = len(all)
				all = append(all, []*member{m})
			}
		}
	}
	return all
}
