package why

import (
	"context"
	"fmt"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/ceph/status"
	"github.com/castellan-storage/castellan/internal/cluster/downtime"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/plugin/remote"
	statuscmd "github.com/castellan-storage/castellan/internal/plugin/status"
	"github.com/castellan-storage/castellan/internal/storage/capacity"
)

// Health is the answer about a cluster, with an exit code.
type Health struct{ Answer }

// CheckHealth implements "kubectl castellan health".
func CheckHealth(ctx context.Context, p *plugin.Plugin, w plugin.Target) (Health, error) {
	a, err := Ask(ctx, p, w, "cluster")
	return Health{a}, err
}

// Err returns the exit code 2 if there is a problem or something could not be checked.
func (h Health) Err() error {
	if h.State == Problem || h.State == Unknown {
		return plugin.CheckFailed
	}
	return nil
}

// Status implements "kubectl castellan status". It replaces what the CephCluster says about Ceph, which may be out of
// date, with Ceph's own answers, and adds the verdict of "why cluster".
func Status(ctx context.Context, p *plugin.Plugin, w plugin.Target) (statuscmd.View, error) {
	cl, err := p.Cluster(ctx, w)
	if err != nil {
		return statuscmd.View{}, err
	}

	// A cluster that has never answered, or is stopped, has no Ceph to ask.
	if cl.Status.CephStatus == nil || downtime.Paused(cl) != nil {
		return statuscmd.Read(ctx, p, w)
	}

	// Each half reads thousands of objects in a large cluster.
	var view statuscmd.View
	var reading errgroup.Group
	reading.Go(func() (err error) { view, err = statuscmd.Read(ctx, p, w); return err })

	namespace := cl.Namespace
	q := newInquiry(ctx, p, w)
	defer q.end()
	diagnosis := summary(answer(q.wholeCluster(namespace)), namespace)
	if err := reading.Wait(); err != nil || view.Cluster.Status.CephStatus == nil {
		return view, err
	}

	view.Diagnosis = diagnosis
	inCeph := q.ceph(namespace)
	if inCeph.failure != nil {
		view.SetUnknown(inCeph.failure.Message)
		return view, ctx.Err()
	}
	view.SetCeph(inCeph.status)
	for _, check := range inCeph.checks {
		if reported, ok := view.Cluster.Status.CephStatus.Details[check.Code]; ok {
			reported.Message = q.describe(namespace, check)
			view.Cluster.Status.CephStatus.Details[check.Code] = reported
		}
	}

	var usage osd.Usage
	switch {
	case q.mgr(namespace) != nil:
		view.Problems = append(view.Problems, "the capacity: only a mgr knows it, and none answers")
	case view.Cluster.Spec.IsExternal():
		m := inCeph.status.PGMap
		view.SetCapacity(capacity.Raw{Total: m.BytesTotal, Used: m.BytesUsed, Free: m.BytesAvail}, nil)
	default:
		if model, df, err := inCeph.capacity(ctx); err != nil {
			view.Problems = append(view.Problems, "the capacity: "+err.Error())
		} else {
			usage = model.Usage
			view.SetCapacity(model.Raw(), model.Pools(df))
		}
		if inCeph.osdMapAge > 0 {
			view.Problems = append(view.Problems, fmt.Sprintf("changes to pools in the last %s, because a dump of the OSD map keeps a mon busy", inCeph.osdMapAge))
		}
	}
	view.MatchDevices(inCeph.osdMap, usage)
	return view, ctx.Err()
}

// summary states the causes in an answer, one per line. It is "" if they are only warnings of Ceph, which the status lists anyway.
func summary(a Answer, namespace string) string {
	var lines []string
	if a.State == Unknown {
		lines = append(lines, "unknown: not everything could be checked")
	}
	for _, r := range a.RootCauses {
		if r.State == Problem || !r.healthCheck || r.cleared {
			lines = append(lines, plugin.OneLine(fmt.Sprintf("%s: %s: %s", a.State, r.Subject, r.Message)))
		}
	}
	if len(lines) == 0 {
		return ""
	}

	purpose := "for the remedies"
	if len(lines) > examples {
		purpose = fmt.Sprintf("for %d more, and the remedies", len(lines)-examples)
		lines = lines[:examples]
	}
	return fmt.Sprintf("%s\n%s, run kubectl castellan -n %s why cluster", strings.Join(lines, "\n"), purpose, namespace)
}

func (s *cephState) capacity(ctx context.Context) (capacity.Model, status.DF, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*remote.QuorumTimeout)
	defer cancel()
	model := capacity.Model{Map: s.osdMap, Tree: s.crushTree, Rules: s.rules}
	var df status.DF
	var g errgroup.Group
	g.Go(func() (err error) { model.Usage, err = osd.New(s.commander).DF(ctx); return err })
	g.Go(func() (err error) { df, err = status.New(s.commander).DF(ctx); return err })
	err := g.Wait()
	return model, df, err
}
