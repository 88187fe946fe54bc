package budget

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/util/sets"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/ceph"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/ceph/pg"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/osdkey"
)

// This file holds the decision: a list of checks for each type of daemon, of which any one can refuse. Nothing here reads
// Kubernetes or Ceph.

// question is a Request together with the State, and with the daemons sorted by their relation to the request.
type question struct {
	// State supplies what was read, such as q.daemons (all daemons of the type), q.pdb, q.pgs and q.osdMap.
	*State
	// Request supplies what the caller wants, such as q.Daemons (the requested names), q.Permanent and q.eviction.
	Request

	// asked holds the daemons that the request names.
	asked []daemon
	// sameDomain holds every daemon in the failure domains of the asked daemons, including those.
	sameDomain []daemon
	// elsewhere holds the daemons of all other failure domains. For a request that names no daemon, that is every daemon.
	elsewhere []daemon

	// okToStop is Ceph's answer about the OSDs. It is nil until Ceph has been asked, and the checks that need it pass until then.
	okToStop *cephosd.StopAnswer
}

// check returns why the daemons must not stop, or nil.
type check func(question) *kit.Wait

// checksOf returns the checks for a request. All of them must pass, so their order only decides which refusal the user sees.
func checksOf(kind names.DaemonType, request Request) []check {
	switch {
	case kind == names.Mon:
		return []check{noStopElsewhere, noEvictionElsewhere, otherMonsInQuorum, majorityRemains}
	case kind == names.Mgr:
		return []check{noStopElsewhere, anotherMgrRuns}
	case kind == names.NVMeOF:
		return []check{anotherPathRemains, noPathSwitches, noStopElsewhere}
	case request.IgnorePGs:
		// Whatever the PGs' state, a stop must not overlap with a stop, an eviction or a drain in another failure domain.
		return []check{keysOpenVolumes, noStopElsewhere, noEvictionElsewhere, noDrainElsewhere}
	}
	return []check{
		keysOpenVolumes, noStopElsewhere, noEvictionElsewhere, noDrainElsewhere,
		bothZonesServe, cleanIfRequired, redundancyRestored, statisticsCurrent, pgsStayActive, noRecoveryFromOutage,
	}
}

// decide returns the first refusal, or nil. A request without daemons asks whether any single daemon may stop, whichever it
// is. That is the question behind an open PDB.
func (s *State) decide(request Request, okToStop *cephosd.StopAnswer) *kit.Wait {
	q := s.question(request)
	q.okToStop = okToStop
	if q.servesNothing() {
		return nil
	}

	for _, check := range checksOf(s.kind, request) {
		if wait := check(q); wait != nil {
			wait.For = Poll
			if len(request.Daemons) > 0 {
				wait.Message = "cannot stop " + kit.Few(request.Daemons) + ": " + wait.Message
			}
			return wait
		}
	}
	return nil
}

// question sorts the daemons by their relation to a request.
func (s *State) question(request Request) question {
	asked := sets.New(request.Daemons...)
	q := question{State: s, Request: request, asked: where(s.daemons, func(d daemon) bool { return asked.Has(d.name) })}

	// A request is for one failure domain, so its first daemon names that domain. Only a drained node can span several domains.
	domains := domainsOf(q.asked[:min(len(q.asked), 1)])
	if request.eviction {
		domains = domainsOf(q.asked)
	}

	for _, d := range s.daemons {
		if domains.Has(d.domain) {
			q.sameDomain = append(q.sameDomain, d)
		} else {
			q.elsewhere = append(q.elsewhere, d)
		}
	}
	return q
}

// candidates returns the daemons that the request may stop: all of them if it names none.
func (q question) candidates() []daemon {
	if len(q.Daemons) == 0 {
		return q.daemons
	}
	return q.asked
}

// servesNothing reports whether the requested daemons are out of service already, so that no check applies.
//
// A mon or OSD that is down but has a ready pod does not qualify, because it may be back at any moment. A gateway that is
// not AVAILABLE does qualify, because it may need the restart in order to serve at all.
func (q question) servesNothing() bool {
	if q.kind == names.NVMeOF {
		return !slices.ContainsFunc(q.asked, isUp)
	}

	harmless := func(d daemon) bool {
		// Unlike fullyStopped, this ignores an OSD's encryption key, because the OSD will never start again.
		stoppedForGood := q.Permanent && !d.up && d.unready
		return d.fullyStopped() || stoppedForGood
	}
	return allOf(q.asked, harmless)
}

// noStopElsewhere refuses while a daemon of another failure domain is stopping and Ceph has not noticed. Ceph's answers
// still count on that daemon, so they cannot be trusted.
func noStopElsewhere(q question) *kit.Wait {
	stopping := where(q.elsewhere, daemon.stopping)
	if len(stopping) == 0 {
		return nil
	}

	first := stopping[0]
	if first.stopPending {
		return &kit.Wait{Reason: ReasonHeld, Subject: first.name, Message: first.holder + " is about to stop " + first.name}
	}
	return &kit.Wait{Reason: ReasonHeld, Subject: first.name, Message: "Ceph still counts on " + describe(stopping) + ", whose pod is not ready"}
}

// noEvictionElsewhere refuses while Kubernetes could evict a daemon of another failure domain, or may just have done so.
func noEvictionElsewhere(q question) *kit.Wait {
	if q.pdb == nil {
		return nil
	}

	wait := &kit.Wait{Reason: ReasonHeld, Subject: "PodDisruptionBudget " + q.pdb.Name}
	exempt := where(q.elsewhere, func(d daemon) bool {
		// An OSD that is exempt only because its node has the offer (turns.go) does not keep the PDB from being opened, which is
		// what a request without daemons asks. Opening the PDB ends that exemption in the same write.
		exemptionEnds := len(q.Daemons) == 0 && q.offered(d)
		return d.outsidePDB && d.up && !exemptionEnds
	})

	switch {
	case foreignEdit(q.pdb) != "":
		wait.Message = wait.Subject + " has " + foreignEdit(q.pdb) + ", so the operator cannot hold back evictions"
		wait.Remedy = advice.Do("remove it")
		wait.Severity = cephv1.Blocked
	case len(exempt) > 0:
		wait.Message = wait.Subject + " allows the eviction of " + describe(exempt)
	case q.evictionInFlight && !q.eviction:
		wait.Message = wait.Subject + " has just changed, or allowed an eviction"
	default:
		return nil
	}
	return wait
}

// keysOpenVolumes refuses to stop an encrypted OSD whose key is missing or untested, because it might not start again.
// That does not matter for a permanent stop.
func keysOpenVolumes(q question) *kit.Wait {
	inDoubt := where(q.candidates(), func(d daemon) bool { return d.keyInDoubt })
	if len(inDoubt) == 0 || q.Permanent {
		return nil
	}
	return &kit.Wait{
		Reason: ReasonKey, Subject: inDoubt[0].name, Severity: cephv1.Blocked,
		Message: describe(inDoubt) + " could not start again: " + osdkey.Unavailable,
	}
}

// noDrainElsewhere refuses while a drain keeps OSDs of another failure domain down. It makes an exception only if the PGs
// were read, and show that those which lack copies do not depend on the requested OSDs.
func noDrainElsewhere(q question) *kit.Wait {
	drained := where(q.elsewhere, func(d daemon) bool { return d.missing() && d.cordonedNode != "" })
	harmless := !q.IgnorePGs && q.degradedPGsUnaffected()
	if len(drained) == 0 || harmless {
		return nil
	}

	node := drained[0].cordonedNode
	return &kit.Wait{
		Reason: ReasonHeld, Subject: "node/" + node, Message: fmt.Sprintf("the drain of node %s has stopped %s", node, kit.Few(namesOf(drained))),
		Remedy: uncordon(node),
	}
}

func uncordon(node string) advice.Remedy {
	return advice.Do("uncordon %s when its maintenance is over", node).Command("kubectl uncordon %s", node)
}

// bothZonesServe refuses in degraded stretch mode. Ceph then lowers min_size to 1, so ok-to-stop would agree.
func bothZonesServe(q question) *kit.Wait {
	if q.osdMap.StretchMode.Degraded == 0 {
		return nil
	}
	return &kit.Wait{Reason: ReasonZoneLost, Message: "writes would go to a single replica until both zones have recovered"}
}

// cleanIfRequired waits for clean PGs if the request asks for that, or is permanent. A permanent stop cannot rely on
// safe-to-destroy alone: Ceph calls an OSD that is out safe as soon as no PG maps to it, but PGs that recover from their
// logs may not have copied its objects by then.
func cleanIfRequired(q question) *kit.Wait {
	unclean := q.pgs.Except(pg.Clean)
	required := q.Permanent || q.RequireClean
	if unclean == "" || !required {
		return nil
	}

	if short := q.shortages(nil); len(short) > 0 {
		return q.neverClean(ReasonNotClean, short)
	}

	wait := &kit.Wait{Reason: ReasonNotClean, Message: "not all PGs are active and clean (" + unclean + ")"}
	if q.RequireClean && !q.ScaleDown { // a replacement requires clean PGs whatever the spec says
		wait.Message += ", which spec.upgradeOSDRequiresHealthyPGs demands"
	}
	return wait
}

// noRecoveryFromOutage waits while a recovery is making inactive PGs active again, because ok-to-stop ignores the OSDs that
// these PGs are recovering to. It passes until ok-to-stop has been asked, so that Ceph's own refusal, which names the pools,
// comes first.
func noRecoveryFromOutage(q question) *kit.Wait {
	inactive := q.pgs.Except(func(state string) bool { return !pg.AwaitsRecovery(state) })
	if inactive == "" || q.degradedPGsUnaffected() || q.okToStop == nil {
		return nil
	}
	return &kit.Wait{Reason: ReasonOSD, Message: "inactive PGs wait for a recovery (" + inactive + ")"}
}

// redundancyRestored lets no further failure domain lose an OSD while PGs lack copies. If a single domain has an OSD down,
// more of its OSDs may stop, because Ceph keeps the other copies of their PGs in other domains.
func redundancyRestored(q question) *kit.Wait {
	down := where(q.elsewhere, daemon.missing)
	onlyThisDomainDown := len(down) == 0 && slices.ContainsFunc(q.sameDomain, daemon.missing)

	// An open PDB, which a request without daemons asks for, allows an eviction without ok-to-stop. So the PDB stays closed
	// while an OSD is missing and PGs lack copies, even if the user's pgHealthyRegex calls those PGs healthy.
	unsafeToOpenPDB := len(q.Daemons) == 0 && len(down) > 0 && q.pgs.Except(pg.Redundant) != ""
	restored := q.pgsHealthy() && !unsafeToOpenPDB
	if restored || onlyThisDomainDown || q.degradedPGsUnaffected() {
		return nil
	}

	// The stop is refused. The rest only chooses the explanation: OSDs that are down, too few failure domains, or a recovery.
	states := cmp.Or(q.pgs.Except(pg.Redundant), q.pgs.Except(q.isHealthy))
	wait := &kit.Wait{Reason: ReasonOSD, Message: "PGs are not healthy (" + states + ")"}
	if len(down) > 0 {
		return q.awaitOSDs(wait, down)
	}
	if short := q.blockingShortages(); len(short) > 0 {
		return q.neverClean(ReasonOSD, short)
	}

	// A recovery ends by itself, so only PGs that cannot recover get a remedy.
	if q.anyPGState(func(p pg.PG) bool { return p.Has("backfill_toofull") || p.Has("recovery_toofull") }) {
		wait.Remedy = advice.Do("add OSDs or delete data: the recovery has stopped because an OSD is too full")
	}
	return wait
}

// anyPGState reports whether the PG summary has a state that matches. match gets PGs that have only a State.
func (q question) anyPGState(match func(pg.PG) bool) bool {
	return slices.ContainsFunc(q.pgs.ByState, func(c pg.Count) bool { return match(pg.PG{State: c.Name}) })
}

// awaitOSDs adds to wait, a refusal for unhealthy PGs, which OSDs are down and what the user can do about that.
// down must not be empty.
func (q question) awaitOSDs(wait *kit.Wait, down []daemon) *kit.Wait {
	first := down[0]
	wait.Subject = first.name
	wait.Message += " while Ceph has " + describe(down) + " down"

	// Without a spare failure domain, marking the OSDs out recovers nothing, and only their return ends the wait.
	if short := q.shortages(down); len(short) > 0 {
		wait.Message += fmt.Sprintf(", and no other %s can take the copies of pool %q", short[0].domainType, short[0].pool.Name)
	}

	// Normally Ceph marks a down OSD out after a while and restores its copies, which ends the wait. The cases name what
	// keeps the OSD down or in. The first that applies is reported.
	namespace := q.budget.Cluster.Namespace
	switch node := first.maintainedNode; {
	case first.cordonedNode != "":
		wait.Remedy = uncordon(first.cordonedNode)
	case first.out:
		// The OSD is out already, so neither a maintenance nor noout delays the recovery.
	case node != "":
		wait.Message += "; node " + node + " is in maintenance, so Ceph waits for " + first.name
		wait.Remedy = advice.Do("when the maintenance is over, end it").Plugin(namespace, "node maintenance stop %s", node)
	case slices.Contains(q.osdMap.FlagsSet, "noout"):
		wait.Message += "; the flag noout is set, so Ceph waits for " + first.name
		wait.Remedy = advice.Do("if the flag is no longer needed, clear it").Plugin(namespace, "ceph osd unset noout")
	}
	return wait
}

// degradedPGsUnaffected reports whether the PGs that lack copies are known not to depend on the requested OSDs.
func (q question) degradedPGsUnaffected() bool {
	// There is no such exception for a drain if the user has set pgHealthyRegex, which then decides. Nor is there one while
	// Ceph waits for an OSD of another failure domain to return.
	userDecides := q.eviction && q.healthyRegex != nil
	if !q.degradedLocated || userDecides || slices.ContainsFunc(q.elsewhere, daemon.awaited) {
		return false
	}
	return !slices.ContainsFunc(q.candidates(), func(d daemon) bool { return d.neededByDegraded })
}

// statisticsCurrent refuses while the PG statistics miss a start or stop in another failure domain. OSDs report
// their PGs only every five seconds.
func statisticsCurrent(q question) *kit.Wait {
	unreported := where(q.elsewhere, hasOutdatedStats)
	if len(unreported) == 0 {
		return nil
	}
	return &kit.Wait{
		Reason: ReasonOSD, Subject: unreported[0].name,
		Remedy:  advice.Do("restart the active mgr").Plugin(q.budget.Cluster.Namespace, "ceph mgr fail"),
		Message: "Ceph's PG statistics are older than the last start or stop of " + describe(unreported),
	}
}

// pgsStayActive refuses if ok-to-stop does. The exception is a drain or rollout that only affects pools whose min_size
// equals their size, for which no waiting would help.
func pgsStayActive(q question) *kit.Wait {
	if q.okToStop == nil || q.okToStop.OK {
		return nil
	}
	inactive := slices.Concat(q.okToStop.BadInactive, q.okToStop.BadAlready, q.okToStop.Unknown)
	if len(inactive) == 0 {
		return &kit.Wait{Reason: ReasonOSD, Message: "ok-to-stop refuses without naming a PG"}
	}

	if avoidable := slices.DeleteFunc(slices.Clone(inactive), q.toleratesNoFailure); len(avoidable) > 0 {
		return q.wouldBeInactive(avoidable)
	}

	// The remaining pools pause whenever one of their OSDs stops, so they would hold every drain and rollout
	// forever. Both bring the OSD back with its data. A replacement does not, and stays refused.
	if q.eviction || q.AcceptOutage {
		return nil
	}
	pools := q.describePools(inactive)
	return &kit.Wait{
		Reason: ReasonOSD, Severity: cephv1.Blocked,
		Message: "PGs of " + pools + " would be inactive, because its min_size equals its size",
		Remedy:  advice.Do("give that pool more copies than its min_size, with replicated.size or parameters.min_size"),
	}
}

// wouldBeInactive returns the refusal for PGs whose pools are meant to stay active without one failure domain.
func (q question) wouldBeInactive(pgIDs []string) *kit.Wait {
	pools := q.describePools(pgIDs)
	wait := &kit.Wait{Reason: ReasonOSD, Message: "PGs of " + pools + " would be inactive"}

	// A drain stops all OSDs of a node together. If Ceph refuses that although every PG is clean, no recovery will change it.
	nodeHasSeveralCopies := q.eviction && len(q.asked) > 1 && q.pgs.AllClean()
	if nodeHasSeveralCopies || len(domainsOf(q.asked)) > 1 {
		wait.Remedy = advice.Do("if that pool keeps several copies on one node, give it a larger failureDomain")
	}
	if nodeHasSeveralCopies {
		wait.Severity = cephv1.Blocked
	}
	return wait
}

func (q question) pgsHealthy() bool { return q.pgs.Except(q.isHealthy) == "" }

// isHealthy reports whether a PG state allows a stop. For an eviction, pgHealthyRegex replaces the default of
// full redundancy. For other stops, it can only accept further states.
func (q question) isHealthy(state string) bool {
	if q.healthyRegex == nil {
		return pg.Redundant(state)
	}
	if q.eviction {
		return q.healthyRegex.MatchString(state)
	}
	return q.healthyRegex.MatchString(state) || pg.Redundant(state)
}

// lastInZone returns the PGs that would lose their last running replica in a zone if the OSDs with these IDs stopped.
// In stretch mode such a PG becomes inactive, but ok-to-stop only counts replicas.
func lastInZone(tree cephosd.Tree, zoneType int, pgs []pg.PG, ids []int) []string {
	var zoneOf map[string]string
	if i := slices.IndexFunc(tree.Nodes, func(n cephosd.Node) bool { return n.TypeID == zoneType }); i >= 0 {
		zoneOf = tree.Buckets(tree.Nodes[i].Type)
	}

	staysUp := map[int]bool{}
	for _, n := range tree.Nodes {
		staysUp[n.ID] = n.Status == "up" && !slices.Contains(ids, n.ID)
	}

	var inactive []string
	for _, placementGroup := range pgs {
		stopsLastReplica := func(id int) bool {
			staysInZone := func(other int) bool { return staysUp[other] && zoneOf[ceph.OSDName(other)] == zoneOf[ceph.OSDName(id)] }
			return slices.Contains(ids, id) && !slices.ContainsFunc(placementGroup.Acting, staysInZone)
		}
		if slices.ContainsFunc(placementGroup.Acting, stopsLastReplica) {
			inactive = append(inactive, placementGroup.ID)
		}
	}
	return inactive
}

// monReturnLimit is how long other stops wait for a mon that is out of quorum. It is longer than a default failover takes,
// so a mon that is still missing then has found no node to run on.
const monReturnLimit = 30 * time.Minute

// otherMonsInQuorum waits for the other mons to be in quorum, except for those that the operator cannot bring back. The
// removal of a mon does not wait for them, and is limited only by majorityRemains.
func otherMonsInQuorum(q question) *kit.Wait {
	out := where(q.elsewhere, func(d daemon) bool { return !d.up && !d.unmanaged && !d.longGone })
	if len(out) == 0 || q.Permanent {
		return nil
	}
	return &kit.Wait{Reason: ReasonMon, Subject: out[0].name, Message: describe(out) + " is not in quorum"}
}

// majorityRemains refuses a stop that would break the quorum. A mon that is removed also shrinks the monmap, and with it the
// majority.
func majorityRemains(q question) *kit.Wait {
	members := len(q.daemons)
	left := len(where(q.elsewhere, isUp))
	if q.Permanent {
		members -= len(q.asked)
	}

	// One or two mons lose their quorum with every restart, so waiting would only block their updates for good.
	tinyCluster := len(q.daemons) < 3
	outageAccepted := q.AcceptOutage && tinyCluster
	if 2*left > members || outageAccepted {
		return nil
	}
	return &kit.Wait{Reason: ReasonMon, Message: fmt.Sprintf("only %d of %d mons would be left, which is no quorum", left, members)}
}

// allOthersDown reports whether there are other daemons, and none of them is up.
func (q question) allOthersDown() bool {
	return allOf(q.elsewhere, func(d daemon) bool { return !d.up })
}

// anotherMgrRuns refuses to stop the last mgr that runs. A cluster with a single mgr has to accept the outage.
func anotherMgrRuns(q question) *kit.Wait {
	if !q.allOthersDown() {
		return nil
	}
	return &kit.Wait{Reason: ReasonMgr, Subject: q.elsewhere[0].name, Message: describe(q.elsewhere) + " is not running"}
}

// anotherPathRemains refuses to stop the last AVAILABLE gateways. A group with no other gateway has to accept the outage.
func anotherPathRemains(q question) *kit.Wait {
	if !q.allOthersDown() {
		return nil
	}
	return LastPath("")
}

// LastPath returns the refusal to stop the last NVMe-oF gateways that serve. prefix begins its message.
func LastPath(prefix string) *kit.Wait {
	return &kit.Wait{
		Reason: ReasonLastPath, Message: prefix + "no other gateway is AVAILABLE, so I/O would stop",
		Remedy: advice.Do("repair the other gateways, and give each a listener"), Severity: cephv1.Blocked, For: 5 * time.Second,
	}
}

// noPathSwitches waits until no gateway of the group is in a failover or failback.
func noPathSwitches(q question) *kit.Wait {
	if q.switchingGateway == "" || len(q.elsewhere) == 0 {
		return nil
	}
	return &kit.Wait{Reason: ReasonSwitching, Message: "waiting for the failover or failback of " + q.switchingGateway}
}
