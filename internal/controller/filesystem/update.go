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
	"github.com/castellan-storage/castellan/internal/advice"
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

// observeRollout observes the progress of an update. If a rank must move and there is no standby to take it, it adds a
// temporary daemon to observed.IDs.
func (c *controller) observeRollout(ctx context.Context, filesystem *cephv1.CephFilesystem, cluster access.Cluster, observed *state) error {
	// The daemons are ordered so that the spares are updated first.
	spares, holders := observed.byRole()
	observed.IDs = slices.Concat(spares, holders)
	observed.Note = observed.describeUpdate
	if err := observed.ObserveRollout(ctx, c.reader, cluster); err != nil {
		return err
	}
	if err := c.observeNFS(ctx, filesystem, observed); err != nil {
		return err
	}

	mdsMap := observed.fs.MDSMap
	needsSuccessor := len(spares) == 0 && len(observed.dueForRestart) > 0 && observed.mayReplaceDaemons() && len(mdsMap.In) == mdsMap.MaxMDS
	if !needsSuccessor || len(observed.IDs) != filesystem.Spec.MetadataServer.DaemonCount() {
		return nil
	}

	// Without a standby, one more daemon runs until no rank needs a successor.
	observed.growTo(filesystem, len(observed.IDs)+1)
	observed.IDs = slices.Concat(observed.byRole())
	return observed.ObserveRollout(ctx, c.reader, cluster)
}

// observeNFS sets observed.restartingNFS if a rollout is restarting an NFS server. A rank that failed over now would stay
// inactive while it waits for that server, a CephFS client, to reconnect. awaitMDSs in package nfs covers the opposite order.
func (c *controller) observeNFS(ctx context.Context, filesystem *cephv1.CephFilesystem, observed *state) error {
	if len(observed.dueForRestart) == 0 {
		return nil
	}

	list, err := kube.List(ctx, c.reader.Live, &appsv1.DeploymentList{}, client.InNamespace(filesystem.Namespace), client.MatchingLabels{"app": names.NFS.App()})
	if err != nil {
		return err
	}

	for i := range list.Items {
		server := &list.Items[i]
		// A server that stays down loses its session after five minutes, and no longer delays a failover then.
		stopped, _ := time.Parse(time.RFC3339, server.Annotations[names.RolloutStoppedAnnotation])
		if !kube.RolledOut(server) && observed.now.Sub(stopped).Abs() < rollout.StuckAfter {
			observed.restartingNFS = server.Name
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

	versionOfDaemon, err := fs.New(cluster.Ceph).Versions(ctx)
	for id, deployment := range s.Deployments {
		s.hasOtherVersion = s.hasOtherVersion || !rollout.VersionOf(deployment).Same(accepted)
		running, parseErr := release.Parse(versionOfDaemon[id])
		if parseErr == nil && s.mds[id].Up() {
			s.hasOtherVersion = s.hasOtherVersion || !running.Same(accepted)
			s.runsAcceptedVersion = s.runsAcceptedVersion || running.Same(accepted)
		}
	}
	return err
}

// mayReplaceDaemons reports whether daemons may be restarted with the ranks as they are. Ranks and their standby-replay
// daemons must not run different Ceph versions (https://docs.ceph.com/en/latest/cephfs/upgrading/), so a change of the version
// needs a filesystem that is offline, or has one rank and no standby-replay.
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

// mayStop returns nil if the daemon may be restarted now, and otherwise the reason to wait.
func (s *state) mayStop(id string) *kit.Wait {
	mdsMap := s.fs.MDSMap
	daemon := s.mds[id]
	switch {
	case !s.mayReplaceDaemons():
		return waiting(rollout.ReasonRestarting, "reducing the filesystem to one rank without standby-replay for the new Ceph version")
	case daemon.HoldsRank():
		return waiting(rollout.ReasonRestarting, "mds.%s holds rank %d of %s until an updated standby takes over", id, daemon.Rank, daemon.FS)
	case len(mdsMap.Up) > 0 && !mdsMap.Serving():
		return waiting(rollout.ReasonRestarting, "mds.%s stands by until all ranks are active", id)
	}
	return nil
}

// planUpdate plans the ranks and the next removal, restart or failover.
func (s *state) planUpdate(filesystem *cephv1.CephFilesystem, cluster access.Cluster) kit.Plan {
	rolloutStep := s.Rollout.Plan()
	server := &filesystem.Spec.MetadataServer
	ranks := int(server.ActiveCount)
	replay := server.ActiveStandby

	// While the Ceph version changes, the filesystem has one rank and no standby-replay, so that no two versions work
	// together. A rollout that waits before any daemon has the new version, for example a paused one, leaves the ranks alone.
	rolloutActive := rolloutStep.Upgrading || rolloutStep.InFlight || len(s.dueForRestart) > 0
	stalledMidUpgrade := s.runsAcceptedVersion && rolloutStep.Wait != nil
	changingVersion := s.hasOtherVersion && (rolloutActive || stalledMidUpgrade)
	if changingVersion {
		ranks = 1
		replay = false
	}

	force := cluster.Object.Spec.SkipUpgradeChecks || cluster.Object.Spec.ContinueUpgradeAfterChecksEvenIfNotHealthy
	plan := kit.Plan{Wait: rolloutStep.Wait}
	plan.Await(s.notReady(filesystem, ranks))

	// retiring is the daemon whose pod stops next, if any.
	var retiring string
	if len(rolloutStep.Restart) > 0 {
		retiring = strings.TrimPrefix(rolloutStep.Restart[0], "mds.")
	}

	// While ranks are being added, the retiring daemon may be about to receive one, so its restart is dropped from this step.
	mdsMap := s.fs.MDSMap
	standbyHasFreeRank := mdsMap.Serving() && len(mdsMap.In) < mdsMap.MaxMDS && s.mds[retiring].State == fs.Standby
	ranksAreGrowing := ranks > mdsMap.MaxMDS || standbyHasFreeRank
	if s.mds[retiring].Up() && !mdsMap.Offline() && ranksAreGrowing {
		rolloutStep.Apply = slices.DeleteFunc(rolloutStep.Apply, func(o kit.Object) bool { return o.GetName() == mdsName(retiring) })
	}

	if len(s.Deployments)+len(rolloutStep.Apply) > 0 {
		// The settings wait for the first Deployments: each takes a second, in which the pods can start.
		plan.Do = s.planRanks(filesystem, ranks, replay, force)
	}

	// Removing a surplus daemon takes precedence over a restart. Before either, Rook's cache limit for that daemon is removed
	// in a reconcile of its own, because only the old Deployment shows that the limit is Rook's.
	surplus := s.nextSurplusDaemon(filesystem)
	retiring = cmp.Or(surplus, retiring)
	if retiring != "" {
		if drop := s.dropAdoptedCacheLimit(filesystem, retiring); drop != nil {
			plan.Do = append(plan.Do, drop...)
			return plan
		}
	}
	if surplus != "" {
		var remove kit.Action = kit.Confirmed{Check: sameMap(s.fsmap.Epoch), Then: kit.Delete{Object: s.Deployments[surplus]}}
		plan.Do = slices.Insert(plan.Do, 0, remove)
		plan.Await(waiting(ReasonMDSNotReady, "removing mds.%s", surplus))
		return plan
	}
	plan.Apply = rolloutStep.Apply

	// A failover comes last: only when no other change is planned and no daemon is restarting.
	holder, canFailOver := s.nextFailover(filesystem)
	if !canFailOver {
		return plan
	}
	if s.restartingNFS != "" {
		plan.Wait = waiting(rollout.ReasonOrder, "rank %d fails over once the NFS server %s is back", holder.Rank, s.restartingNFS)
	} else if len(plan.Do) == 0 && !rolloutStep.InFlight {
		plan.Do = append(plan.Do, kit.Confirmed{Check: sameMap(s.fsmap.Epoch), Then: kit.WithEvent{
			Then:  withHealthWarningRemedy(fs.FailMDS(holder, force)),
			Event: kit.Event{Reason: ReasonFailover, Message: fmt.Sprintf("rank %d moves from mds.%s to an updated standby", holder.Rank, holder.Name)},
		}})
	}
	return plan
}

// planRanks sets the filesystem's number of ranks, standby-replay and desired number of standbys in Ceph. ranks and replay
// differ from the spec during an upgrade. force changes the ranks in spite of health warnings.
func (s *state) planRanks(filesystem *cephv1.CephFilesystem, ranks int, replay, force bool) (do []kit.Action) {
	mdsMap := s.fs.MDSMap
	if mdsMap.Offline() {
		return nil // setting max_mds would bring it back
	}

	if len(s.Deployments) == 0 {
		// A standby that is lent to another filesystem may run the wrong version for it, and is missing from its own. The
		// setting is made only before the first daemons exist, so that users can undo it. Ceph before 18.2.4 lacks it and
		// answers EINVAL.
		do = append(do, child.Refusable{Change: fs.Set(filesystem.Name, "refuse_standby_for_another_fs", true), Errno: syscall.EINVAL})
	}

	// announced adds an event that says that the spec has replaced a setting. There is none for a new
	// filesystem, or for a temporary value during an upgrade.
	announced := func(change kit.Action, fromSpec bool, setting, field string) kit.Action {
		if mdsMap.NeverServed() || !fromSpec {
			return change
		}
		return kit.WithEvent{Then: change, Event: options.Replaced(setting+" of filesystem "+filesystem.Name, "spec.metadataServer."+field)}
	}

	if mdsMap.MaxMDS != ranks {
		// Warnings do not stop a healthy set of ranks from growing: too few ranks can be their cause.
		growsHealthy := ranks > mdsMap.MaxMDS && (mdsMap.Serving() || mdsMap.NeverServed())
		change := withHealthWarningRemedy(fs.SetRanks(filesystem.Name, ranks, force || growsHealthy))
		do = append(do, announced(change, ranks == int(filesystem.Spec.MetadataServer.ActiveCount), "max_mds", "activeCount"))
	}

	// Standby-replay daemons cannot take new ranks, so standby-replay is turned on only after the ranks have grown.
	replayMustWait := replay && ranks != 1 && len(mdsMap.In) < ranks
	if mdsMap.StandbyReplay() != replay && !replayMustWait {
		change := fs.Set(filesystem.Name, "allow_standby_replay", replay)
		do = append(do, announced(change, replay == filesystem.Spec.MetadataServer.ActiveStandby, "allow_standby_replay", "activeStandby"))
	}

	if standbys := filesystem.Spec.MetadataServer.Standbys(); mdsMap.StandbyCountWanted != standbys {
		change := fs.Set(filesystem.Name, "standby_count_wanted", standbys)
		do = append(do, announced(change, true, "standby_count_wanted", "standbyCount"))
	}
	return do
}

// withHealthWarningRemedy adds a remedy to Ceph's refusal to disturb an MDS whose recovery would take long.
func withHealthWarningRemedy(change ceph.Change) kit.Action {
	return child.Refusable{Change: change, Errno: syscall.EPERM,
		Remedy: advice.Do("wait for Ceph's health warnings about the MDSs to clear").
			Then("or accept a longer pause by setting spec.continueUpgradeAfterChecksEvenIfNotHealthy on the CephCluster")}
}

// nextFailover returns an outdated daemon whose rank can move now. Ceph chooses the successor, so
// every standby that it could choose must be updated.
func (s *state) nextFailover(filesystem *cephv1.CephFilesystem) (fs.MDS, bool) {
	mdsMap := s.fs.MDSMap
	spares, _ := s.byRole()
	spares = slices.DeleteFunc(spares, func(id string) bool { return !s.mds[id].Up() })
	notUpdated := func(id string) bool {
		return s.Outdated(id) || s.Deployments[id] == nil || !kube.RolledOut(s.Deployments[id])
	}
	ranksSettled := mdsMap.Serving() && !mdsMap.Offline() && len(mdsMap.In) <= mdsMap.MaxMDS
	if !s.mayReplaceDaemons() || !ranksSettled || slices.ContainsFunc(spares, notUpdated) {
		return fs.MDS{}, false
	}

	// The rank of a daemon moves only if a spare is ready for it. With standby-replay, that is the daemon that follows the
	// rank.
	for _, id := range s.dueForRestart {
		holder := s.mds[id]
		if !holder.HoldsRank() || holder.FS != filesystem.Name {
			continue
		}

		canTakeOver := func(spare string) bool {
			next := s.mds[spare]
			if mdsMap.StandbyReplay() {
				return next.FS == filesystem.Name && next.Rank == holder.Rank
			}
			return next.State == fs.Standby
		}
		if slices.ContainsFunc(spares, canTakeOver) {
			return holder, true
		}
	}
	return fs.MDS{}, false
}
