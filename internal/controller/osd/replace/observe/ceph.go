package observe

import (
	"cmp"
	"context"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/budget"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/config"
	"github.com/castellan-storage/castellan/internal/ceph/crush"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/ceph/pg"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/plan"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/view"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/storage/capacity"
)

// stuckAfter is how long clean PGs may remain on an out OSD before the drain counts as stalled.
// They do so briefly after every `osd out`.
const stuckAfter = time.Minute

// mayLeaveLeftovers reports whether the operation may leave an empty CRUSH bucket or stale options in Ceph. That is true of
// a removal, and of an OSD on PVCs that has been purged or has moved to new PVCs.
func (s *facts) mayLeaveLeftovers() bool {
	switch {
	case s.Saved == nil:
		return false
	case s.Operation == spec.Remove:
		return true
	case s.Saved.Record.Volumes == nil:
		return false
	}
	return !s.Exists || s.Saved.Replaced != ""
}

// queryCeph runs the Ceph queries that the next step may depend on.
func (s *facts) queryCeph(ctx context.Context, live client.Reader, cl *cephv1.CephCluster, snapshot *view.View, deployment *appsv1.Deployment) error {
	ctx, cancel := context.WithTimeout(ctx, view.CephTimeout)
	defer cancel()

	// A failed read must not look as if nothing were left to clean up, so it pauses the operation as if Ceph were unreachable.
	if s.mayLeaveLeftovers() {
		if err := s.readRemoval(ctx, cl, snapshot); err != nil {
			s.CephAnswered = false
			s.Unreachable = err.Error()
			return nil
		}
	}

	if s.Saved != nil && s.Saved.Replaced == "" {
		s.readMinSize(ctx, snapshot)
	}

	// The cases follow the phases of plan.Next, and each reads only what its phase needs.
	intact := s.Saved != nil && s.Exists && !s.Destroyed && s.UUID == s.Saved.UUID
	switch {
	case s.Saved == nil && s.Requested && !s.InProgress && !s.ReadyForSwap:
		return s.readNewRequest(ctx, live, cl, snapshot, deployment)
	case s.Saved == nil:
		return nil
	case s.Saved.Replaced != "":
		s.readDesiredWeight(ctx, snapshot)
		return nil
	case intact:
		s.readKeys(ctx, snapshot, s.Remaining())
		s.readIntactOSD(ctx, cl, snapshot)
		return nil
	}

	// The old OSD is gone. Ceph is asked only if the id may have to be purged, or reclaimed from a failed attempt.
	mayBePurged := s.Abandon == plan.ConfirmedAbandon || s.New || s.Operation == spec.Remove
	if s.Exists && mayBePurged {
		s.readSafety(ctx, snapshot)
	}
	if s.Destroyed && s.Abandon == plan.ConfirmedAbandon {
		s.readRoomForPurge(ctx, snapshot)
	}
	return nil
}

// readRoomForPurge sets NoRoom if the data that the purge of a destroyed OSD moves would not fit on the other OSDs.
func (s *facts) readRoomForPurge(ctx context.Context, snapshot *view.View) {
	model, err := snapshot.Capacity(ctx)
	if err != nil {
		s.NoRoom = "cannot read the free capacity from Ceph: " + err.Error()
		return
	}
	s.NoRoom = messageOf(model.FitsBelowNearfull([]int{s.ID}))
}

// readIntactOSD queries Ceph about an accepted request whose OSD still has its old disk.
func (s *facts) readIntactOSD(ctx context.Context, cl *cephv1.CephCluster, snapshot *view.View) {
	s.readConsent(snapshot, s.Remaining())
	s.readLiveness(ctx, cl, snapshot, s.Remaining(), s.Saved.Node, s.Saved.PartToPull())

	if s.Saved.InPlace {
		s.readInPlace(ctx, snapshot)
	} else {
		s.readDrain(ctx, snapshot)
	}
	s.refuseUnusableConsent(cl, snapshot)
}

// readRemoval reads what a removal depends on: the published forecast, the CRUSH weight, and what the OSD
// leaves behind in Ceph. An OSD that has moved to new PVCs can leave an empty CRUSH bucket too.
func (s *facts) readRemoval(ctx context.Context, cl *cephv1.CephCluster, snapshot *view.View) error {
	if storage := cl.Status.CephStorage; storage != nil {
		s.ForecastPublished = slices.ContainsFunc(storage.Replacements, func(r cephv1.OSDReplacement) bool { return r.ID == s.ID && r.Forecast != nil })
	}

	tree, err := cephosd.New(snapshot.Cluster.Ceph).Tree(ctx)
	if err != nil {
		return err
	}
	node, _ := tree.OSD(s.ID)
	s.CrushWeight = node.CrushWeight

	// Only a bucket that held this OSD is removed, and not even that if a CRUSH rule refers to it.
	for _, bucket := range tree.Nodes {
		heldOSD := s.Saved.Before.Location[bucket.Type] == bucket.Name
		if len(bucket.Children) > 0 || bucket.Type == "root" || !heldOSD {
			continue
		}

		rules, err := crush.New(snapshot.Cluster.Ceph).Rules(ctx)
		if err != nil {
			return err
		}
		s.EmptyBucket = bucket.Name
		if rulesUseBucket(rules, bucket.Name) {
			s.EmptyBucket = ""
		}
	}

	// The options of the id are stale only once it has left the OSD map. If it has been reused, they belong to the new
	// OSD.
	if s.Exists {
		return nil
	}
	return s.readStaleOption(ctx, cl, snapshot)
}

// rulesUseBucket reports whether a CRUSH rule names the bucket, or its shadow bucket for a device class.
func rulesUseBucket(rules []crush.Rule, bucket string) bool {
	for _, rule := range rules {
		for _, step := range rule.Steps {
			if name, _, _ := strings.Cut(step.ItemName, "~"); name == bucket {
				return true
			}
		}
	}
	return false
}

// readStaleOption finds an option that Ceph has kept for the purged id, such as the IOPS that mClock
// measured on the old disk. Sections that the spec names belong to the user, and are skipped.
func (s *facts) readStaleOption(ctx context.Context, cl *cephv1.CephCluster, snapshot *view.View) error {
	options, err := config.New(snapshot.Cluster.Ceph).Dump(ctx)
	for _, option := range options {
		who := option.Who()
		inSpec := cl.Spec.CephConfig[who] != nil || cl.Spec.CephConfigFromSecret[who] != nil
		if option.Section == ceph.OSDName(s.ID) && !inSpec {
			s.StaleWho = who
			s.StaleOption = option.Name
		}
	}
	return err
}

// readDrain reads whether the drain of the OSD may start and, once the OSD is out, whether the drain is finished, would
// overfill another OSD, or has stalled.
func (s *facts) readDrain(ctx context.Context, snapshot *view.View) {
	s.OSDsUp = len(snapshot.OSDMap.IDsWhere(func(osd cephosd.OSD) bool { return bool(osd.Up) }))

	// The capacity decides whether the drain may start, so it is not read again once the drain is under way.
	if s.In || s.Saved.Drain == nil {
		model, err := snapshot.Capacity(ctx)
		if err != nil {
			s.QueueReason = "cannot read the free capacity from Ceph: " + err.Error()
			return
		}
		s.readUsage(ctx, snapshot, model)
		if s.In {
			stale := pg.New(snapshot.Cluster.Ceph).WhyStale(ctx)
			s.QueueReason = cmp.Or(snapshot.QueueReason(model, s.Saved, s.Remaining()), stale)

			// PGs are stale for a few seconds after their primary has gone down. readRoom would give up the drain for that.
			if stale != "" && snapshot.Now.Sub(s.Saved.Accepted) < time.Minute {
				return
			}
		}
		s.readRoom(model)
	}

	// A drain that was ended for lack of room keeps that reason, whatever the estimate says.
	if drain := s.Saved.Drain; drain != nil && drain.NoRoom != "" {
		s.NoRoom = drain.NoRoom
	}

	// The rest concerns a drain that is under way.
	if s.In {
		return
	}

	s.readSafety(ctx, snapshot)
	if s.Safety == plan.Safe {
		s.askToStopDrainedOSD(ctx, snapshot)
		return
	}

	// A drain that overfills another OSD is ended only if this operation has marked the OSD out. An OSD that was out before
	// the request stays out.
	ownDrain := s.Saved.Before.In && s.Saved.Drain != nil
	if s.Up && ownDrain && s.NoRoom == "" {
		s.NoRoom = snapshot.Overfilled(ctx, s.Remaining())
	}

	// Without the PG states, the drain simply goes on.
	stat, err := pg.New(snapshot.Cluster.Ceph).Stat(ctx)
	if err != nil {
		return
	}

	// If no data moves, the OSDs may have missed the map that began the drain. They get it long before the drain is overdue.
	if view.Settled(stat) {
		shareOSDMap(ctx, snapshot)
	}

	overdue := s.Saved.Drain != nil && snapshot.Now.Sub(s.Saved.Drain.Since) > stuckAfter
	s.DrainStalled = overdue && s.stalled(stat)
	s.LacksData = stat.LacksData()
}

// shareOSDMap has one OSD fetch the latest OSD map for all. That OSD is in, so it is not the one whose disk may be failing.
func shareOSDMap(ctx context.Context, snapshot *view.View) {
	serving := snapshot.OSDMap.IDsWhere(func(osd cephosd.OSD) bool { return bool(osd.Up && osd.In) })
	if len(serving) == 0 {
		return
	}

	// An OSD can be hung although it is up, so the choice changes from poll to poll. A failure must not hold up the drain,
	// which almost never needs this help.
	id := serving[rand.IntN(len(serving))]
	if err := cephosd.New(snapshot.Cluster.Ceph).CatchUp(ctx, id); err != nil {
		log.FromContext(ctx).V(1).Info("cannot make an OSD fetch the latest OSD map", "osd", id, "error", err)
	}
}

// stalled reports whether waiting will not make an OSD that is out safe to destroy.
func (s *facts) stalled(stat pg.Stat) bool {
	// If all PGs are clean, Ceph is about to report the stopped OSD as safe to destroy.
	if s.Replicas == 0 && stat.AllClean() {
		return false
	}

	// The data of a dead device is recovered from other copies. The wait is over once Ceph has recovered what it can, or
	// lacks the room to finish.
	if s.Operation == spec.Replace && s.Liveness != plan.MayWork {
		return view.Settled(stat) || view.LacksRoom(stat)
	}

	// If all PGs are clean although the OSD still holds some, CRUSH has found no other place for them.
	tooFull := view.Settled(stat) && view.LacksRoom(stat)
	nowhereToGo := (s.Up && stat.AllClean()) || tooFull
	return s.Safety == plan.Unsafe && nowhereToGo
}

// askToStopDrainedOSD asks the disruption budget whether a running OSD may stop. Call it only after safe-to-destroy
// has passed, which shows that the PG statistics are newer than `osd out`. An OSD that is down needs no
// budget: for it, safe-to-destroy already requires clean PGs.
func (s *facts) askToStopDrainedOSD(ctx context.Context, snapshot *view.View) {
	if s.Up && s.Replicas > 0 {
		s.askBudget(ctx, snapshot, budget.Request{Daemons: []string{ceph.OSDName(s.ID)}, Permanent: true})
	}
}

// askBudget asks the disruption budget whether the daemons of request may stop. It sets StopRefused if not, and saves the
// claim that the stop has to apply.
func (s *facts) askBudget(ctx context.Context, snapshot *view.View, request budget.Request) {
	// A recheck does not ask again. Claiming the budget has just changed the PodDisruptionBudget, and the
	// budget would refuse until Kubernetes has processed that change.
	if snapshot.Recheck {
		return
	}

	name := ceph.OSDName(s.ID)
	request.Holder = "the " + s.Operation.Noun() + " of " + name
	request.ScaleDown = true
	answer, err := snapshot.Budget.AskOSDs(ctx, request)
	if err != nil {
		answer.Refusal = budget.Unanswered(name, err)
	}

	s.claim = answer.Claim
	if answer.Refusal != nil {
		s.StopRefused = &answer.Refusal.Problem
	}
}

// readDesiredWeight sets DesiredWeight or WeightProblem from the CRUSH weight and size of the new OSD, once it is up and in.
func (s *facts) readDesiredWeight(ctx context.Context, snapshot *view.View) {
	if !s.Exists || s.Destroyed || !s.Up || !s.In {
		return
	}

	osds := cephosd.New(snapshot.Cluster.Ceph)
	tree, err := osds.Tree(ctx)
	if err != nil {
		s.WeightProblem = err.Error()
		return
	}
	usage, err := osds.DF(ctx)
	if err != nil {
		s.WeightProblem = err.Error()
		return
	}

	node, inTree := tree.OSD(s.ID)
	bytes := usageOf(usage, s.ID).KB * 1024
	if bytes == 0 {
		bytes = s.bootSize(ctx, osds)
	}
	if !inTree || bytes == 0 {
		s.WeightProblem = "its size has not been reported yet"
		return
	}

	// Once a trial has begun, the weight may differ from what the size suggests.
	weight, differs := s.Saved.Weight(node.CrushWeight, bytes)
	if differs && s.Saved.Trial == nil {
		s.DesiredWeight = weight
	} else if s.Saved.Shrinks(bytes) {
		s.readWeightTrial(ctx, snapshot, node.CrushWeight, bytes)
	}
}

// bootSize returns the size that the OSD reported at boot, or 0 if a separate database also counts
// towards its size. It is available 5 s (mgr_stats_period) before the first usage report.
func (s *facts) bootSize(ctx context.Context, osds cephosd.Client) int64 {
	list, err := osds.Metadata(ctx)
	if err != nil {
		return 0 // fall back to the usage report
	}

	for _, metadata := range list {
		if metadata.ID != s.ID || metadata.DedicatedDB != "0" {
			continue
		}
		if size, err := strconv.ParseInt(metadata.BdevSize, 10, 64); err == nil {
			return size
		}
	}
	return 0
}

// readUsage reads the OSD's usage. Ceph reports none for an out OSD, so its PGs are counted instead.
func (s *facts) readUsage(ctx context.Context, snapshot *view.View, model capacity.Model) {
	s.UsageKnown = true
	usage := usageOf(model.Usage, s.ID)
	s.PGs = usage.PGs
	s.Bytes = usage.KBUsedData * 1024

	if s.PGs == 0 && s.Up {
		pgs, err := pg.New(snapshot.Cluster.Ceph).OnOSD(ctx, s.ID)
		s.UsageKnown = err == nil
		s.PGs = len(pgs)
	}
}

// readSafety runs safe-to-destroy for the OSD and its remaining siblings. On failure the result stays
// Unknown.
func (s *facts) readSafety(ctx context.Context, snapshot *view.View) {
	answer, err := cephosd.New(snapshot.Cluster.Ceph).Safety(ctx, s.ID)
	switch {
	case err != nil:
		s.SafetyWhy = err.Error()
	case answer.Exists && answer.Safe:
		s.Safety = plan.Safe
	default:
		s.Safety = plan.Unsafe
		s.SafetyWhy = answer.Why
	}

	if osd, ok := snapshot.OSDMap.Find(s.ID); ok && s.Safety == plan.Unsafe {
		s.NoData = view.NoData(osd, s.Saved.LastBoot, answer)
	}
	if remaining := s.Remaining(); len(remaining) > 1 && s.Safety == plan.Safe {
		s.readSetSafety(ctx, snapshot, remaining)
	}
}

// readSetSafety checks all remaining OSDs of a set in one query: each may be safe to destroy alone
// while together they hold the last copies.
func (s *facts) readSetSafety(ctx context.Context, snapshot *view.View, ids []int) {
	answer, err := cephosd.New(snapshot.Cluster.Ceph).SafeToDestroy(ctx, ids...)
	for i := range s.Siblings {
		sibling := &s.Siblings[i]
		switch {
		case err != nil:
			sibling.Safe = plan.Unknown
		case answer.IsSafe(sibling.ID):
			sibling.Safe = plan.Safe
		default:
			sibling.Safe = plan.Unsafe
		}
	}

	if err == nil && !answer.IsSafe(s.ID) {
		s.Safety = plan.Unsafe
		s.SafetyWhy = "it is not safe together with the others of its set"
	}
}

// messageOf returns the message of a problem, or "" for nil.
func messageOf(problem *cephv1.Problem) string { return ptr.Deref(problem, cephv1.Problem{}).Message }

// usageOf returns what "ceph osd df" says about one OSD, or zeros if it does not list the OSD.
func usageOf(usage cephosd.Usage, id int) cephosd.NodeUsage {
	for _, node := range usage.Nodes {
		if node.ID == id {
			return node
		}
	}
	return cephosd.NodeUsage{}
}
