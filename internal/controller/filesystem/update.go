package filesystem

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/access/child"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/fs"
	"github.com/castellan-storage/castellan/internal/cluster/options"
	"github.com/castellan-storage/castellan/internal/daemons/rollout"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/release"
)

// An update never restarts a daemon that holds a rank. The rollout restarts the standbys; each rank
// then fails over once to an updated standby, which turns its old holder into a standby.

func (c *controller) observeRollout(ctx context.Context, f *cephv1.CephFilesystem, cluster access.Cluster, s *state) error {
	spares, holders := s.byRole()
	s.IDs = slices.Concat(spares, holders)
	s.Note = s.describeUpdate
	if err := s.ObserveRollout(ctx, c.reader, cluster); err != nil {
		return err
	}
	if err := c.observeNFS(ctx, f, s); err != nil {
		return err
	}
	m := s.fs.MDSMap
	needsSuccessor := len(spares) == 0 && len(s.dueForRestart) > 0 && s.mayReplaceDaemons() && len(m.In) == m.MaxMDS
	if !needsSuccessor || len(s.IDs) != f.Spec.MetadataServer.DaemonCount() {
		return nil
	}
	// Without a standby, one more daemon runs until no rank needs a successor.
	s.growTo(f, len(s.IDs)+1)
	s.IDs = slices.Concat(s.byRole())
	return s.ObserveRollout(ctx, c.reader, cluster)
}

// observeNFS looks for an NFS server that a rollout is restarting. A rank that failed over now would wait for
// that server's session: see awaitMDSs in package nfs.
func (c *controller) observeNFS(ctx context.Context, f *cephv1.CephFilesystem, s *state) error {
	if len(s.dueForRestart) == 0 {
		return nil
	}
	list, err := kube.List(ctx, c.reader.Live, &appsv1.DeploymentList{}, client.InNamespace(f.Namespace), client.MatchingLabels{"app": names.NFS.App()})
	if err != nil {
		return err
	}
	for i := range list.Items {
		d := &list.Items[i]
		// A server that stays down loses its session after five minutes.
		stopped, _ := time.Parse(time.RFC3339, d.Annotations[names.RolloutStoppedAnnotation])
		if !kube.RolledOut(d) && s.now.Sub(stopped).Abs() < rollout.StuckAfter {
			s.restartingNFS = d.Name
		}
	}
	return nil
}

// readVersions sets hasOtherVersion and runsAcceptedVersion. It considers both pod templates and processes:
// an old daemon is briefly missing from the map after a failover, and keeps running briefly after its template has changed.
func (s *state) readVersions(ctx context.Context, cluster access.Cluster) error {
	accepted, err := release.ParseLabel(cluster.Pods.CephVersion)
	if err != nil {
		return err
	}
	lines, err := fs.New(cluster.Ceph).Versions(ctx)
	for id, dep := range s.Deployments {
		s.hasOtherVersion = s.hasOtherVersion || !rollout.VersionOf(dep).Same(accepted)
		if running, err := release.Parse(lines[id]); err == nil && s.mds[id].Up() {
			s.hasOtherVersion = s.hasOtherVersion || !running.Same(accepted)
			s.runsAcceptedVersion = s.runsAcceptedVersion || running.Same(accepted)
		}
	}
	return err
}

// mayReplaceDaemons reports whether the ranks allow an update. Ranks and their standby-replay daemons must not run
// different Ceph versions (https://docs.ceph.com/en/latest/cephfs/upgrading/).
func (s *state) mayReplaceDaemons() bool {
	m := s.fs.MDSMap
	singleRankWithoutReplay := m.MaxMDS == 1 && len(m.In) <= 1 && !m.StandbyReplay()
	return !s.hasOtherVersion || m.Offline() || singleRankWithoutReplay
}

// describeUpdate describes the update to kubectl castellan plan.
func (s *state) describeUpdate() string {
	if !s.mayReplaceDaemons() {
		return "the filesystem has one rank and no standby-replay meanwhile; that rank fails over once"
	}
	return "each rank fails over once, to an updated standby"
}

func (s *state) mayStop(id string) *kit.Wait {
	m := s.fs.MDSMap
	switch d := s.mds[id]; {
	case !s.mayReplaceDaemons():
		return waiting(rollout.ReasonRestarting, "reducing the filesystem to one rank without standby-replay for the new Ceph version")
	case d.HoldsRank():
		return waiting(rollout.ReasonRestarting, "mds.%s holds rank %d of %s until an updated standby takes over", id, d.Rank, d.FS)
	case len(m.Up) > 0 && !m.Serving():
		return waiting(rollout.ReasonRestarting, "mds.%s stands by until all ranks are active", id)
	}
	return nil
}

// planUpdate plans the ranks and the next removal, restart or failover.
func (s *state) planUpdate(f *cephv1.CephFilesystem, cluster access.Cluster) kit.Plan {
	r := s.Rollout.Plan()
	mds := &f.Spec.MetadataServer
	ranks := int(mds.ActiveCount)
	replay := mds.ActiveStandby
	rolloutActive := r.Upgrading || r.InFlight || len(s.dueForRestart) > 0
	waitingHalfway := s.runsAcceptedVersion && r.Wait != nil
	changingVersion := s.hasOtherVersion && (rolloutActive || waitingHalfway)
	if changingVersion {
		ranks = 1
		replay = false
	}
	force := cluster.Object.Spec.SkipUpgradeChecks || cluster.Object.Spec.ContinueUpgradeAfterChecksEvenIfNotHealthy
	p := kit.Plan{Wait: r.Wait}
	p.Await(s.notReady(f, ranks))
	var retiring string
	if len(r.Restart) > 0 {
		retiring = strings.TrimPrefix(r.Restart[0], "mds.")
	}
	// A standby may be about to receive a rank, so none stops while ranks are being added.
	m := s.fs.MDSMap
	standbyHasFreeRank := m.Serving() && len(m.In) < m.MaxMDS && s.mds[retiring].State == fs.Standby
	ranksAreGrowing := ranks > m.MaxMDS || standbyHasFreeRank
	if s.mds[retiring].Up() && !m.Offline() && ranksAreGrowing {
		r.Apply = slices.DeleteFunc(r.Apply, func(o kit.Object) bool { return o.GetName() == mdsName(retiring) })
	}
	if len(s.Deployments)+len(r.Apply) > 0 { // each setting takes a second, in which the first pods can start
		p.Do = s.planRanks(f, ranks, replay, force)
	}
	surplus := s.nextSurplusDaemon(f)
	retiring = cmp.Or(surplus, retiring)
	if retiring != "" {
		if drop := s.dropAdoptedCacheLimit(f, retiring); drop != nil {
			p.Do = append(p.Do, drop...)
			return p
		}
	}
	if surplus != "" {
		p.Do = slices.Insert(p.Do, 0, kit.Action(kit.Confirmed{Check: sameMap(s.fsmap.Epoch), Then: kit.Delete{Object: s.Deployments[surplus]}}))
		p.Await(waiting(ReasonMDSNotReady, "removing mds.%s", surplus))
		return p
	}
	p.Apply = r.Apply
	d, canFailOver := s.nextFailover(f)
	if !canFailOver {
		return p
	}
	if s.restartingNFS != "" {
		p.Wait = waiting(rollout.ReasonOrder, "rank %d fails over once the NFS server %s is back", d.Rank, s.restartingNFS)
	} else if len(p.Do) == 0 && !r.InFlight {
		p.Do = append(p.Do, kit.Confirmed{Check: sameMap(s.fsmap.Epoch), Then: kit.WithEvent{
			Then:  withHealthWarningHint(fs.FailMDS(d, force)),
			Event: kit.Event{Reason: ReasonFailover, Message: fmt.Sprintf("rank %d moves from mds.%s to an updated standby", d.Rank, d.Name)},
		}})
	}
	return p
}

func (s *state) planRanks(f *cephv1.CephFilesystem, ranks int, replay, force bool) (do []kit.Action) {
	m := s.fs.MDSMap
	if m.Offline() {
		return nil // setting max_mds would bring it back
	}
	if len(s.Deployments) == 0 {
		// Only with the first daemons, so that users can undo it. The standbys of others may run
		// another version, and are missed there. Ceph before 18.2.4 lacks the setting.
		do = append(do, child.Refusable{Change: fs.Set(f.Name, "refuse_standby_for_another_fs", true), Errno: syscall.EINVAL})
	}
	// announced adds an event that says that the spec has replaced a setting. There is none for a new
	// filesystem, or for a temporary value during an upgrade.
	announced := func(change kit.Action, fromSpec bool, setting, field string) kit.Action {
		if m.NeverServed() || !fromSpec {
			return change
		}
		return kit.WithEvent{Then: change, Event: options.Replaced(setting+" of filesystem "+f.Name, "spec.metadataServer."+field)}
	}
	if m.MaxMDS != ranks {
		// Warnings do not stop a healthy set of ranks from growing: too few ranks can be their cause.
		growsHealthy := ranks > m.MaxMDS && (m.Serving() || m.NeverServed())
		change := withHealthWarningHint(fs.SetRanks(f.Name, ranks, force || growsHealthy))
		do = append(do, announced(change, ranks == int(f.Spec.MetadataServer.ActiveCount), "max_mds", "activeCount"))
	}
	// Standby-replay daemons cannot take new ranks, so standby-replay is turned on only after the ranks have grown.
	replayMustWait := replay && ranks != 1 && len(m.In) < ranks
	if m.StandbyReplay() != replay && !replayMustWait {
		change := fs.Set(f.Name, "allow_standby_replay", replay)
		do = append(do, announced(change, replay == f.Spec.MetadataServer.ActiveStandby, "allow_standby_replay", "activeStandby"))
	}
	if standbys := f.Spec.MetadataServer.Standbys(); m.StandbyCountWanted != standbys {
		change := fs.Set(f.Name, "standby_count_wanted", standbys)
		do = append(do, announced(change, true, "standby_count_wanted", "standbyCount"))
	}
	return do
}

// withHealthWarningHint adds a remedy to Ceph's refusal to disturb an MDS whose recovery would take long.
func withHealthWarningHint(change ceph.Change) kit.Action {
	return child.Refusable{Change: change, Errno: syscall.EPERM,
		Hint: "wait for the MDS warnings in `ceph health detail` to clear, " +
			"or accept a longer pause by setting spec.continueUpgradeAfterChecksEvenIfNotHealthy on the CephCluster"}
}

// nextFailover returns an outdated daemon whose rank can move now. Ceph chooses the successor, so
// every standby that it could choose must be updated.
func (s *state) nextFailover(f *cephv1.CephFilesystem) (fs.MDS, bool) {
	m := s.fs.MDSMap
	spares, _ := s.byRole()
	spares = slices.DeleteFunc(spares, func(id string) bool { return !s.mds[id].Up() })
	unfit := func(id string) bool {
		return s.Outdated(id) || s.Deployments[id] == nil || !kube.RolledOut(s.Deployments[id])
	}
	if !s.mayReplaceDaemons() || !m.Serving() || m.Offline() || len(m.In) > m.MaxMDS || slices.ContainsFunc(spares, unfit) {
		return fs.MDS{}, false
	}
	for _, id := range s.dueForRestart {
		holder := s.mds[id]
		if !holder.HoldsRank() || holder.FS != f.Name {
			continue
		}
		canTakeOver := func(spare string) bool {
			next := s.mds[spare]
			if m.StandbyReplay() {
				return next.FS == f.Name && next.Rank == holder.Rank
			}
			return next.State == fs.Standby
		}
		if slices.ContainsFunc(spares, canTakeOver) {
			return holder, true
		}
	}
	return fs.MDS{}, false
}
