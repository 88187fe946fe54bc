package stretch

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/util/sets"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/ceph/crush"
	cephmon "github.com/castellan-storage/castellan/internal/ceph/mon"
	"github.com/castellan-storage/castellan/internal/ceph/pool"
	"github.com/castellan-storage/castellan/internal/cluster/zones"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/release"
	"github.com/castellan-storage/castellan/internal/storage/pools"
)

// The controller polls, because Ceph sends no event when its maps change.
const (
	pollWaiting = 3 * time.Second
	pollSteady  = 30 * time.Second
)

// Plan implements kit.Controller. It creates the CRUSH rule, then turns stretch mode on, and from then on only reports problems.
//
// Each check in this file returns its problem as a wait, or nil. cmp.Or picks the first problem of a list of checks.
func (*Controller) Plan(cl *cephv1.CephCluster, observed Observed) kit.Plan {
	plan := kit.Plan{Next: pollSteady, Conditions: []kit.Condition{{Type: names.ConditionStretchDegraded}}}
	dataZones := observed.dataZones()
	badTopology := cmp.Or(observed.outsideDataZones(), observed.tooFewDomains(dataZones))
	_, hasRule := observed.stretchRule()

	// A rebuild of the mons keeps stretch mode only in the OSD map, so both maps are checked.
	enabled := observed.OSDMap.StretchMode.Enabled && observed.Quorum.Monmap.StretchMode

	switch {
	case !hasRule && badTopology == nil && observed.monsMissing() == nil:
		// The rule is created only once mons and OSDs are in place, so that a wrong subFailureDomain can be corrected until then.
		plan.Do = []kit.Action{pools.AddRule{Rule: observed.newRule(crushRoot(cl))}}
	case enabled:
		// The most urgent problem is reported. A host in the wrong zone comes before the shortage that it leaves in its own.
		problem := cmp.Or(
			observed.outage(dataZones),
			observed.outsideDataZones(),
			observed.zoneMismatch(),
			observed.tooFewDomains(dataZones),
			observed.unprotectedPool(),
			observed.externalMon(cl),
			observed.quorumNeedsOneZone(),
			observed.otherElectionStrategy(),
			observed.unbalanced(dataZones, weightTolerance),
			observed.ruleDiffers(),
		)
		if problem != nil {
			plan.Conditions[0] = kit.Reporting(names.ConditionStretchDegraded, problem.Problems()...)
		}
	default:
		// Stretch mode is turned on once nothing stands in its way. Older releases of Ceph demand equal weights for that.
		tolerance := 0.0
		if observed.Version.Has(release.StretchWeightTolerance) {
			tolerance = weightTolerance
		}
		plan.Wait = cmp.Or(
			observed.externalMon(cl),
			observed.monsMissing(),
			badTopology,
			zoneDown(dataZones),
			observed.unbalanced(dataZones, tolerance),
			observed.poolBlocker(),
		)
		if plan.Wait != nil {
			plan.Wait.Message = "stretch mode is not on yet: " + plan.Wait.Message
		} else {
			plan.Do = []kit.Action{observed.nextEnableAction()}
		}
	}
	return plan
}

// zoneDown reports a data zone without an OSD that is up. In stretch mode, every PG needs an OSD in each data zone.
func zoneDown(dataZones []dataZone) *kit.Wait {
	for _, z := range dataZones {
		if z.up == 0 {
			return withRemedy("start or replace its OSDs", waiting("ZoneLost", "no OSD of zone %s is up, so turning it on would block I/O", z.name))
		}
	}
	return nil
}

// nextEnableAction returns the next of the two changes that turn stretch mode on. Each starts an election.
func (s Observed) nextEnableAction() kit.Action {
	if s.Quorum.Monmap.ElectionStrategy != cephmon.StrategyConnectivity {
		return cephmon.ElectByConnectivity()
	}
	tiebreaker := s.monsInQuorum(s.Arbiter)[0]
	return kit.WithEvent{Then: cephmon.EnableStretchMode(tiebreaker, zones.Rule, s.Type),
		Event: kit.Event{Reason: "StretchModeEnabled", Message: "stretch mode is on, with mon " + tiebreaker + " as tiebreaker"}}
}

func waiting(reason, format string, args ...any) *kit.Wait {
	return &kit.Wait{Reason: reason, Message: fmt.Sprintf(format, args...), For: pollWaiting}
}

// withRemedy adds to a wait what a person can do if the wait does not end by itself.
func withRemedy(remedy advice.Text, wait *kit.Wait) *kit.Wait {
	wait.Remedy = advice.Do(remedy)
	return wait
}

func blocked(reason, message string, remedy advice.Remedy) *kit.Wait {
	return &kit.Wait{Reason: reason, Severity: cephv1.Blocked, Message: message, Remedy: remedy, For: 15 * time.Second}
}

// ioBlocked reports that OSDs are down without which no PG is active.
func ioBlocked(message string, remedy advice.Remedy) *kit.Wait {
	return &kit.Wait{Reason: "ZoneOSDsDown", Severity: cephv1.Outage, Message: message, Remedy: remedy}
}

// monsInQuorum returns the mons of a zone that are in quorum.
func (s Observed) monsInQuorum(zone string) []string {
	return s.Quorum.InBucket(s.Type, zones.Bucket(zone))
}

// monsMissing reports mons that are not ready for stretch mode: all must be in quorum, one in the arbiter zone, and the same
// number in each data zone.
func (s Observed) monsMissing() *kit.Wait {
	first := len(s.monsInQuorum(s.Data[0]))
	second := len(s.monsInQuorum(s.Data[1]))
	arbiters := len(s.monsInQuorum(s.Arbiter))
	all := len(s.Quorum.Monmap.Mons)
	if first > 0 && first == second && arbiters == 1 && first+second+arbiters == all {
		return nil
	}
	return waiting("WaitingForMons",
		"of %d mons, the quorum has %d in %s, %d in %s and %d in %s; it needs all, one in the arbiter zone and the rest evenly in the data zones",
		all, first, s.Data[0], second, s.Data[1], arbiters, s.Arbiter)
}

// externalMon reports a mon of spec.mon.externalMonIDs that has joined. The mon controller neither
// removes it nor counts it towards a zone.
func (s Observed) externalMon(cl *cephv1.CephCluster) *kit.Wait {
	for _, id := range cl.Spec.Mon.ExternalMonIDs {
		if _, joined := s.Quorum.Monmap.Find(id); joined {
			return blocked("ExternalMon",
				"spec.mon.externalMonIDs: a stretch cluster does not support mon "+id+", because with an extra mon one data zone and the arbiter may be no majority",
				advice.Do("remove it from this field, and stop it once the operator has removed it from the monmap"))
		}
	}
	return nil
}

// dataZone summarizes the OSDs of a data zone.
type dataZone struct {
	name string
	// osds counts the zone's OSDs, and up those of them that are up.
	osds, up int
	// domains are the buckets of the sub failure domain that have an OSD which is in and has weight.
	domains map[string]bool
	// weight is the CRUSH weight, in TiB.
	weight float64
}

// dataZones summarizes the two data zones, in the order of s.Data.
func (s Observed) dataZones() (dataZones []dataZone) {
	zoneOf := s.Tree.Buckets(s.Type)
	domainOf := s.Tree.Buckets(s.SubType)
	out := map[int]bool{}
	for _, osd := range s.OSDMap.OSDs {
		out[osd.ID] = !bool(osd.In)
	}

	for _, zone := range s.Data {
		summary := dataZone{name: zone, domains: map[string]bool{}}
		for _, node := range s.Tree.Nodes {
			if zoneOf[node.Name] != zones.Bucket(zone) {
				continue
			}
			summary.osds++
			summary.weight += node.CrushWeight
			if node.Status == "up" {
				summary.up++
			}
			if domain := domainOf[node.Name]; domain != "" && node.CrushWeight > 0 && !out[node.ID] {
				summary.domains[domain] = true
			}
		}
		dataZones = append(dataZones, summary)
	}
	return dataZones
}

// outsideDataZones reports OSDs and zone buckets outside the data zones.
func (s Observed) outsideDataZones() *kit.Wait {
	var osds, buckets []string
	var moves advice.Remedy
	zoneOf := s.Tree.Buckets(s.Type)
	hostOf := s.Tree.Buckets("host")
	for _, node := range s.Tree.Nodes {
		switch {
		case node.Type == "osd" && !slices.Contains(s.Data, s.Zone(zoneOf[node.Name])):
			osds = append(osds, fmt.Sprintf("%s (host %s, %s %s)", node.Name, hostOf[node.Name], s.Type, cmp.Or(zoneOf[node.Name], "not set")))
			moves = append(moves, s.moveHost(hostOf[node.Name], s.NodeZones[node.Name])...)
		case node.Type == s.Type && !slices.Contains(s.Data, s.Zone(node.Name)):
			buckets = append(buckets, node.Name)
		}
	}

	switch {
	case len(osds) > 0:
		return blocked("OSDOutsideDataZones",
			"OSDs outside "+strings.Join(s.Data, " and ")+": "+kit.Few(osds),
			moves[:min(len(moves), 1)].Otherwise(advice.Do("label their nodes with a data zone, or remove these OSDs")))
	case len(buckets) > 0:
		return blocked("ExtraZone", "Ceph allows only two buckets of type "+s.Type,
			advice.Do("remove %s", buckets[0]).Plugin(s.Namespace, "ceph osd crush rm %s", buckets[0]))
	}
	return nil
}

// moveHost returns the step that moves a CRUSH host into the zone of its node's label. It returns none unless that is a data zone.
func (s Observed) moveHost(host, zone string) advice.Remedy {
	if !slices.Contains(s.Data, zone) {
		return nil
	}
	return advice.Do("if host %s really is in zone %s, move it there", host, zone).
		Plugin(s.Namespace, "ceph osd crush move %s %s=%s root=%s", host, s.Type, zones.Bucket(zone), s.Root)
}

// tooFewDomains reports a data zone that has too few failure domains, usually hosts, to keep its replicas apart.
func (s Observed) tooFewDomains(dataZones []dataZone) *kit.Wait {
	first := dataZones[0]
	second := dataZones[1]
	if min(len(first.domains), len(second.domains)) >= zones.ReplicasPerZone {
		return nil
	}
	return waiting("TooFewOSDs", "each data zone needs OSDs in %d failure domains of type %s (%s.subFailureDomain), but %s has %d and %s has %d; "+
		"OSDs that are out do not count, and nodes get OSDs only if their label %s names a data zone",
		zones.ReplicasPerZone, s.SubType, zones.Field, first.name, len(first.domains), second.name, len(second.domains), s.Label)
}

// weightTolerance is the default of mon_stretch_max_bucket_weight_delta, a fraction of the lighter zone.
const weightTolerance = 0.1

// unbalanced reports data zones whose CRUSH weights differ by more than tolerance, a fraction of the lighter zone's weight.
func (s Observed) unbalanced(dataZones []dataZone, tolerance float64) *kit.Wait {
	const resolution = 1.0 / (1 << 16) // of CRUSH weights
	first := dataZones[0]
	second := dataZones[1]
	if math.Abs(first.weight-second.weight) < tolerance*min(first.weight, second.weight)+resolution/2 {
		return nil
	}
	return withRemedy("add OSDs to the smaller zone", waiting("ZonesUnbalanced",
		"%s has a CRUSH weight of %.5f (%d OSDs) and %s of %.5f (%d OSDs), which may differ by %.0f%%",
		first.name, first.weight, first.osds, second.name, second.weight, second.osds, 100*tolerance))
}

func (s Observed) stretchRule() (crush.Rule, bool) {
	for _, r := range s.Rules {
		if r.Name == zones.Rule {
			return r, true
		}
	}
	return crush.Rule{}, false
}

// newRule returns the CRUSH rule that puts zones.ReplicasPerZone replicas into each zone below root, each in its own failure domain.
func (s Observed) newRule(root string) crush.Rule {
	return crush.Rule{Name: zones.Rule, Type: crush.TypeReplicated, Steps: []crush.Step{
		{Op: "take", ItemName: root},
		{Op: "choose_firstn", Type: s.Type},
		{Op: "chooseleaf_firstn", Num: zones.ReplicasPerZone, Type: s.SubType},
		{Op: "emit"},
	}}
}

// ruleDiffers reports a subFailureDomain that the existing CRUSH rule does not use.
func (s Observed) ruleDiffers() *kit.Wait {
	rule, exists := s.stretchRule()
	if !exists || slices.ContainsFunc(rule.Steps, func(step crush.Step) bool { return step.Type == s.SubType }) {
		return nil
	}
	return blocked("RuleDiffers",
		fmt.Sprintf("%s.subFailureDomain: CRUSH rule %s does not separate replicas by %s, and is not changed because all data would move",
			zones.Field, zones.Rule, s.SubType),
		advice.Do("restore the value, or edit the rule"))
}

// copyErasureCoded is the remedy for an erasure coded pool.
var copyErasureCoded = advice.Do("copy its data into a replicated pool, and only then delete it")

func (s Observed) useStretchRule(pool string) advice.Remedy {
	return advice.Do("if there is room, give it the stretch rule").Plugin(s.Namespace, "ceph osd pool set %s crush_rule %s", pool, zones.Rule)
}

// poolBlocker reports a pool for which Ceph would refuse stretch mode, or whose data stretch mode would move unasked.
func (s Observed) poolBlocker() *kit.Wait {
	if len(s.OSDMap.Pools) == 0 {
		// In stretch mode, a new pool's default rule is that of the existing pools.
		return waiting("WaitingForPool", "the mgr has not created pool .mgr")
	}

	rule, _ := s.stretchRule()
	for _, detail := range s.OSDMap.Pools {
		switch {
		case detail.Type == pool.TypeErasure:
			return blocked("PoolNotStretched", "pool "+detail.Name+" is erasure coded, which stretch mode does not support", copyErasureCoded)
		case detail.CrushRule != rule.ID && !strings.HasPrefix(detail.Name, "."):
			// Ceph's own pools, such as .mgr, are exempt.
			return blocked("PoolNotStretched", fmt.Sprintf("pool %s would be moved and get %d replicas", detail.Name, zones.Replicas),
				s.useStretchRule(detail.Name))
		}
	}
	return nil
}

// unprotectedPool reports a pool that would not survive the loss of a zone, because of its size or its CRUSH rule.
func (s Observed) unprotectedPool() *kit.Wait {
	for _, detail := range s.OSDMap.Pools {
		if detail.Size < zones.Replicas {
			return blocked("PoolNotStretched", fmt.Sprintf("pool %s has only %d replicas", detail.Name, detail.Size),
				advice.Do("raise its size").Plugin(s.Namespace, "ceph osd pool set %s size %d", detail.Name, zones.Replicas))
		}

		i := slices.IndexFunc(s.Rules, func(r crush.Rule) bool { return r.ID == detail.CrushRule })
		if i < 0 || s.spansDataZones(s.Rules[i]) {
			continue
		}

		remedy := s.useStretchRule(detail.Name)
		if detail.Type == pool.TypeErasure {
			remedy = copyErasureCoded
		} else if s.Rules[i].Name == zones.Rule {
			remedy = advice.Do("undo the edit of that rule in the CRUSH map")
		}
		return blocked("PoolNotStretched", fmt.Sprintf("CRUSH rule %s of pool %s does not keep replicas in both data zones", s.Rules[i].Name, detail.Name), remedy)
	}
	return nil
}

// spansDataZones reports whether a rule places replicas in both data zones: by choosing among zones, or by taking each of them.
func (s Observed) spansDataZones(rule crush.Rule) bool {
	taken := sets.New[string]()
	withinZone := false // whether the last "take" step has taken a data zone
	for _, step := range rule.Steps {
		if step.Op == "take" {
			bucket, _, _ := strings.Cut(step.ItemName, "~") // a device class follows the tilde
			withinZone = slices.Contains(s.Data, s.Zone(bucket))
			if withinZone {
				taken.Insert(bucket)
			}
		}

		// A step that chooses several zones spans them. Num 0 means as many as there are replicas.
		if step.Type == s.Type && step.Num != 1 && !withinZone {
			return true
		}
	}
	return taken.Len() == len(s.Data)
}

// zoneMismatch reports the mons and OSDs that run in another zone than Ceph counts them in, as after a node was moved and
// labelled again. They would fail together with the wrong zone.
func (s Observed) zoneMismatch() *kit.Wait {
	inCeph := s.Tree.Buckets(s.Type)
	hostOf := s.Tree.Buckets("host")
	var daemons []string
	var moves advice.Remedy
	check := func(name, bucket string, move advice.Remedy) {
		if zone, runs := s.NodeZones[name]; runs && zones.Bucket(zone) != bucket {
			daemons = append(daemons, fmt.Sprintf("%s (%s in Ceph, %s on its node)", name, cmp.Or(bucket, "none"), zone))
			moves = append(moves, move...)
		}
	}

	for _, mon := range s.Quorum.Monmap.Mons {
		check("mon."+mon.Name, mon.CrushLocation[s.Type],
			advice.Do("if its node has really moved, replace mon %s", mon.Name).Plugin(s.Namespace, "mons move %s", mon.Name))
	}
	for _, n := range s.Tree.Nodes {
		if n.Type == "osd" {
			check(n.Name, inCeph[n.Name], s.moveHost(hostOf[n.Name], s.NodeZones[n.Name]))
		}
	}

	if len(daemons) == 0 {
		return nil
	}
	return blocked("ZoneMismatch", "Ceph counts these daemons in another zone than the label "+s.Label+" of their nodes: "+kit.Few(daemons),
		advice.Do("correct the label").And(moves[:min(len(moves), 1)]))
}

// quorumNeedsOneZone reports a data zone without which the mons in quorum would be no majority.
func (s Observed) quorumNeedsOneZone() *kit.Wait {
	all := len(s.Quorum.Monmap.Mons)
	for _, zone := range s.Data {
		remaining := len(s.Quorum.Names) - len(s.monsInQuorum(zone))
		if 2*remaining <= all {
			return waiting("TooFewMons", "losing zone %s now would stop the cluster: only %d of %d mons are in quorum outside it",
				zone, remaining, all)
		}
	}
	return nil
}

// otherElectionStrategy reports mons that could not elect a leader while the data zones are cut off from each other.
func (s Observed) otherElectionStrategy() *kit.Wait {
	if s.Quorum.Monmap.ElectionStrategy == cephmon.StrategyConnectivity {
		return nil
	}
	return blocked("ElectionStrategyChanged", "the mons do not elect their leader by connectivity, so a split between the zones could stop the cluster",
		advice.Do("set the strategy again").Plugin(s.Namespace, "ceph mon set election_strategy connectivity"))
}

// outage reports a zone that is wholly or partly down, or is recovering. Ceph goes on without a zone, in degraded stretch mode,
// only if the zone's mons and OSDs are all down.
func (s Observed) outage(dataZones []dataZone) *kit.Wait {
	mode := s.OSDMap.StretchMode

	// This comes first, because the cases below rely on the other zone, and one of them advises giving a zone up.
	if !slices.ContainsFunc(dataZones, func(zone dataZone) bool { return zone.up > 0 }) {
		return ioBlocked("no OSD of either zone is up", advice.Do("start them, and replace none: only one zone may have the latest writes"))
	}

	for _, zone := range dataZones {
		if zone.osds == 0 {
			continue
		}
		mons := s.monsInQuorum(zone.name)
		switch {
		case mode.Degraded > 0 && (zone.up == 0 || len(mons) == 0):
			message := fmt.Sprintf("zone %s is lost; Ceph keeps %d replicas in the other zone until its mons and OSDs return", zone.name, zones.ReplicasPerZone)
			return blocked("ZoneLost", message, advice.Do("bring the zone back").Guide("guides/stretch-cluster.md#when-a-zone-fails"))
		case len(mons) == 0:
			return waiting("ZoneMonsDown", "zone %s has no mon in quorum, and its OSDs can use no other", zone.name)
		case zone.up == 0:
			message := fmt.Sprintf("all %d OSDs of zone %s are down, and I/O is blocked while it has mons in quorum", zone.osds, zone.name)
			return ioBlocked(message, advice.Do("start the OSDs, or stop mon %s", advice.List(mons, ", ")))
		}
	}

	tiebreaker := s.Quorum.Monmap.TiebreakerMon
	switch {
	case mode.Degraded > 0:
		return waiting("ZoneRecovering", "a zone has returned and is catching up; the cluster cannot lose the other one yet")
	case !s.Quorum.In(tiebreaker):
		return waiting("ArbiterDown", "the tiebreaker, mon %s, is out of quorum; losing a data zone now would stop the cluster", tiebreaker)
	}
	return nil
}
