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

func (c *controller) observeRollout(ctx context.Context, filesystem *cephv1.CephFilesystem, cluster access.Cluster, observed *state) error {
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

// observeNFS looks for an NFS server that a rollout is restarting. A rank that failed over now would wait for
// that server's session: see awaitMDSs in package nfs.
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
		// A server that stays down loses its session after five minutes.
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

	lines, err := fs.New(cluster.Ceph).Versions(ctx)
	for id, deployment := range s.Deployments {
		s.hasOtherVersion = s.hasOtherVersion || !rollout.VersionOf(deployment).Same(accepted)
		running, parseErr := release.Parse(lines[id])
		if parseErr == nil && s.mds[id].Up() {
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
	step := s.Rollout.Plan()
	mds := &filesystem.Spec.MetadataServer
	ranks := int(mds.ActiveCount)
	replay := mds.ActiveStandby

	// While the Ceph version changes, the filesystem has one rank and no standby-replay: see mayReplaceDaemons.
	rolloutActive := step.Upgrading || step.InFlight || len(s.dueForRestart) > 0
	waitingHalfway := s.runsAcceptedVersion && step.Wait != nil
	changingVersion := s.hasOtherVersion && (rolloutActive || waitingHalfway)
	if changingVersion {
		ranks = 1
		replay = false
	}

	force := cluster.Object.Spec.SkipUpgradeChecks || cluster.Object.Spec.ContinueUpgradeAfterChecksEvenIfNotHealthy
	plan := kit.Plan{Wait: step.Wait}
	plan.Await(s.notReady(filesystem, ranks))

	var retiring string
	if len(step.Restart) > 0 {
		retiring = strings.TrimPrefix(step.Restart[0], "mds.")
	}

	// A standby may be about to receive a rank, so none stops while ranks are being added.
	mdsMap := s.fs.MDSMap
	standbyHasFreeRank := mdsMap.Serving() && len(mdsMap.In) < mdsMap.MaxMDS && s.mds[retiring].State == fs.Standby
	ranksAreGrowing := ranks > mdsMap.MaxMDS || standbyHasFreeRank
	if s.mds[retiring].Up() && !mdsMap.Offline() && ranksAreGrowing {
		step.Apply = slices.DeleteFunc(step.Apply, func(o kit.Object) bool { return o.GetName() == mdsName(retiring) })
	}

	if len(s.Deployments)+len(step.Apply) > 0 { // each setting takes a second, in which the first pods can start
		plan.Do = s.planRanks(filesystem, ranks, replay, force)
	}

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
	plan.Apply = step.Apply

	holder, canFailOver := s.nextFailover(filesystem)
	if !canFailOver {
		return plan
	}
	if s.restartingNFS != "" {
		plan.Wait = waiting(rollout.ReasonOrder, "rank %d fails over once the NFS server %s is back", holder.Rank, s.restartingNFS)
	} else if len(plan.Do) == 0 && !step.InFlight {
		plan.Do = append(plan.Do, kit.Confirmed{Check: sameMap(s.fsmap.Epoch), Then: kit.WithEvent{
			Then:  withHealthWarningHint(fs.FailMDS(holder, force)),
			Event: kit.Event{Reason: ReasonFailover, Message: fmt.Sprintf("rank %d moves from mds.%s to an updated standby", holder.Rank, holder.Name)},
		}})
	}
	return plan
}

func (s *state) planRanks(filesystem *cephv1.CephFilesystem, ranks int, replay, force bool) (do []kit.Action) {
	mdsMap := s.fs.MDSMap
	if mdsMap.Offline() {
		return nil // setting max_mds would bring it back
	}

	if len(s.Deployments) == 0 {
		// Only with the first daemons, so that users can undo it. The standbys of others may run
		// another version, and are missed there. Ceph before 18.2.4 lacks the setting.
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
		change := withHealthWarningHint(fs.SetRanks(filesystem.Name, ranks, force || growsHealthy))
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

// withHealthWarningHint adds a remedy to Ceph's refusal to disturb an MDS whose recovery would take long.
func withHealthWarningHint(change ceph.Change) kit.Action {
	return child.Refusable{Change: change, Errno: syscall.EPERM,
		Hint: "wait for the MDS warnings in `ceph health detail` to clear, " +
			"or accept a longer pause by setting spec.continueUpgradeAfterChecksEvenIfNotHealthy on the CephCluster"}
}

// nextFailover returns an outdated daemon whose rank can move now. Ceph chooses the successor, so
// every standby that it could choose must be updated.
func (s *state) nextFailover(filesystem *cephv1.CephFilesystem) (fs.MDS, bool) {
	mdsMap := s.fs.MDSMap
	spares, _ := s.byRole()
	spares = slices.DeleteFunc(spares, func(id string) bool { return !s.mds[id].Up() })
	unfit := func(id string) bool {
		return s.Outdated(id) || s.Deployments[id] == nil || !kube.RolledOut(s.Deployments[id])
	}
	ranksSettled := mdsMap.Serving() && !mdsMap.Offline() && len(mdsMap.In) <= mdsMap.MaxMDS
	if !s.mayReplaceDaemons() || !ranksSettled || slices.ContainsFunc(spares, unfit) {
		return fs.MDS{}, false
	}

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
