package mon

import (
	"context"
	"net/netip"
	"time"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	cephmon "github.com/castellan-storage/castellan/internal/ceph/mon"
	"github.com/castellan-storage/castellan/internal/controller/mon/plan"
	"github.com/castellan-storage/castellan/internal/kit"
)

// readQuorum reads the quorum status. Unreachable mons are input to the plan, not a reconcile error.
func (c *Controller) readQuorum(ctx context.Context, _ *cephv1.CephCluster, observed *Observed) error {
	if !observed.Stored.HasMons() || len(observed.Deployments) == 0 {
		return nil
	}

	quorum, err := cephmon.New(observed.Stored.Ceph).QuorumStatus(ctx)
	// Memo computes its value again whenever its input, err == nil, changes. So since is when the mons began or ceased to answer.
	// A restart of the operator forgets this time, which only delays the steps that depend on it.
	since, _ := kit.Memo(ctx, "when the mons began or ceased to answer", err == nil, func() (time.Time, error) { return observed.Now, nil })
	if err != nil {
		observed.State.Unreachable = err.Error()
		observed.State.UnreachableFor = observed.Now.Sub(since)
		return nil
	}

	observed.State.Quorum = true
	observed.Monmap = quorum.Monmap
	if quorum.Monmap.StretchMode {
		observed.State.Tiebreaker = quorum.Monmap.TiebreakerMon
	}
	observed.takeExternalFromMonmap(quorum)

	for _, member := range quorum.Monmap.Mons {
		observed.updateMon(member.Name, func(mon *plan.Mon) {
			mon.InMap = true
			mon.InQuorum = quorum.In(member.Name)
			mon.MapAddr = mapAddr(member.PublicAddrs)
		})
	}

	var publishedAsOut []string
	for _, id := range observed.Stored.List.IDs() {
		mon := observed.State.Mons[id]
		if mon.InQuorum {
			continue
		}
		observed.OutOfQuorum++

		// A mon is published as out of quorum only after a while, so that a brief restart does not notify every client.
		// A mon in maintenance gets no OutSince, but restore-quorum must know that its store is outdated.
		stoppedByUser := mon.Skipped && mon.Stopped
		outForLong := !mon.OutSince.IsZero() && observed.Now.Sub(mon.OutSince) >= observed.State.Spec.CheckInterval
		if stoppedByUser || mon.Maintenance || outForLong {
			publishedAsOut = append(publishedAsOut, id)
		}
	}
	observed.State.List = observed.State.List.WithOutOfQuorum(publishedAsOut)
	return nil
}

// mapAddr converts a monmap address to endpoint form: port 6789 if msgr1 is served, else 3300.
func mapAddr(addrs ceph.Addrs) netip.AddrPort {
	for _, proto := range []string{"v1", "v2"} {
		if addr, err := netip.ParseAddrPort(addrs.Of(proto)); err == nil {
			return addr
		}
	}
	return netip.AddrPort{}
}
