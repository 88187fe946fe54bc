package rollout

import (
	"context"
	"slices"

	"github.com/castellan-storage/castellan/internal/names"
)

// Forecast is the rest of a group's rollout, provided that MayStop allows every batch and every daemon
// comes back.
type Forecast struct {
	Type names.DaemonType
	// Batches holds the names of the daemons that restart together, in order.
	Batches [][]string
	// Deployments has an entry for each existing Deployment: whether it is written without a restart.
	Deployments map[string]bool
}

type forecastKey struct{}

// OnForecast returns a context in which Observe also passes its group's Forecast to notify. It is for
// dry runs, since a plan holds only the next batch.
func OnForecast(ctx context.Context, notify func(Forecast)) context.Context {
	return context.WithValue(ctx, forecastKey{}, notify)
}

func (s State) forecast(ctx context.Context, g Group) error {
	notify, ok := ctx.Value(forecastKey{}).(func(Forecast))
	if !ok {
		return nil
	}
	f := Forecast{Type: g.Type, Deployments: map[string]bool{}}
	for _, m := range s.where(func(m *member) bool { return m.Live != nil }) {
		f.Deployments[m.Live.Name] = m.write || m.unchecked || m.rescale
	}
	left := s.where(func(m *member) bool { return m.outdated && !m.scaledDown })
	if len(left) > 0 {
		if err := s.observeDomains(ctx, g); err != nil {
			return err
		}
	}
	left = append(filter(left, (*member).running), filter(left, func(m *member) bool { return !m.running() })...)
	for limit := s.batchLimit(); len(left) > 0; limit = s.limit {
		batch := filter(left, func(m *member) bool { return m.domain == left[0].domain && m.running() == left[0].running() })
		batch = batch[:min(len(batch), limit)]
		f.Batches = append(f.Batches, namesOf(batch))
		left = slices.DeleteFunc(left, func(m *member) bool { return slices.Contains(batch, m) })
	}
	notify(f)
	return nil
}
