package pools

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/util/sets"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph/crush"
	"github.com/castellan-storage/castellan/internal/ceph/pool"
	"github.com/castellan-storage/castellan/internal/kit"
)

// This file compares a pool's spec with the CRUSH map. It refuses a placement that is impossible, and warns of one that is risky.

// hasType reports whether the CRUSH map has a bucket type, such as "rack".
func (s State) hasType(name string) bool {
	for _, t := range s.Crush.Types {
		if t.Name == name {
			return true
		}
	}
	return false
}

// domains returns the IDs of the failure domains of one type, such as "host" or "osd", that can take data in a subtree such
// as "default~ssd". A domain can take data if it holds an OSD of the subtree's class with a weight above 0.
func (s State) domains(subtree, domainType string) sets.Set[int] {
	root, class, _ := strings.Cut(subtree, "~")
	buckets := map[int]*crush.Bucket{}
	osdsOfClass := sets.New[int]()
	found := sets.New[int]()

	for _, dev := range s.Crush.Devices {
		if class == "" || dev.Class == class {
			osdsOfClass.Insert(dev.ID)
		}
	}

	var rootBucket *crush.Bucket
	for i := range s.Crush.Buckets {
		bucket := &s.Crush.Buckets[i]
		buckets[bucket.ID] = bucket
		if bucket.Name == root {
			rootBucket = bucket
		}
	}

	// walk reports whether a bucket holds a weighted OSD at any depth. CRUSH places nothing in a bucket without one.
	var walk func(bucket *crush.Bucket) bool
	walk = func(bucket *crush.Bucket) (hasOSDs bool) {
		for _, item := range bucket.Items {
			child := buckets[item.ID]
			isBucket := child != nil
			bucketWithOSDs := isBucket && walk(child)
			weightedOSD := osdsOfClass.Has(item.ID) && item.Weight > 0
			if !bucketWithOSDs && !weightedOSD {
				continue
			}

			hasOSDs = true
			itemType := "osd"
			if isBucket {
				itemType = child.TypeName
			}
			if itemType == domainType {
				found.Insert(item.ID)
			}
		}
		return hasOSDs
	}

	if rootBucket != nil {
		walk(rootBucket)
	}
	return found
}

// placeableReplicas returns an upper bound of the number of replicas that a rule can place.
func (s State) placeableReplicas(rule crush.Rule) (total int) {
	// from is the subtree of the last take step. chosen is the number of items that the steps since then have selected.
	from := ""
	chosen := 0
	for _, step := range rule.Steps {
		switch {
		case step.Op == "take":
			from = step.ItemName
			chosen = 1
		case step.Op == "emit":
			total += chosen
		case step.Type != "" && chosen > 0:
			available := s.domains(from, step.Type).Len()
			if step.Num > 0 {
				available = min(available, chosen*step.Num)
			}
			chosen = available
		}
	}
	return total
}

// checkTopology refuses a new pool or rule that the CRUSH map cannot satisfy. The result is a wait
// and not a terminal error, because OSDs may yet be added.
func (s State) checkTopology(desired Desired) *kit.Wait {
	have, exists := s.Pools[desired.Name]
	if s.Stretch {
		return s.awaitStretch(desired)
	}

	// An existing pool is checked only if the edit asks for more. Otherwise a cluster that has lost a host could not
	// change any setting of its pools.
	moves := exists && s.placement(desired, have).move
	needsMoreReplicas := desired.size() > have.Size || desired.number("min_size") > have.MinSize
	if exists && !moves && !needsMoreReplicas {
		return nil
	}

	if len(s.Crush.Devices) == 0 {
		return &kit.Wait{Reason: ReasonNoOSDs, Message: "pool " + desired.Name + " needs OSDs, and the cluster has none yet",
			Hint: "if this lasts, run kubectl castellan why cluster", For: 2 * time.Second}
	}

	if wait := s.awaitZones(desired); wait != nil && !exists {
		return wait
	}

	refuseSpec := func(field, problem string) *kit.Wait {
		message, hint := cephv1.SplitHint(problem)
		return &kit.Wait{Reason: kit.ReasonInvalidSpec, Message: desired.Field + "." + field + ": " + message, Hint: hint, For: 5 * time.Second, Blocked: true}
	}

	// lacksOSDs is refuseSpec for a problem that more OSDs can solve. The OSDs of a new cluster appear one by one, so a new
	// pool gets the reason ReasonNoOSDs, and does not count as invalid.
	lacksOSDs := func(field, problem string) *kit.Wait {
		wait := refuseSpec(field, problem)
		if !exists {
			wait.Reason = ReasonNoOSDs
		}
		return wait
	}

	// The check applies to the rule that the pool will have: a named rule, its present one, or a new one.
	rule := s.desiredRule(desired)
	if name := s.namedRule(desired); name != "" {
		var ok bool
		rule, ok = s.ruleByName(name)
		if !ok {
			return refuseSpec("parameters.crush_rule", "CRUSH rule "+name+" does not exist")
		}
	} else if exists && !moves {
		rule, _ = s.ruleByID(have.CrushRule)
	} else if field, problem := s.unknownName(desired); strings.HasSuffix(field, "ailureDomain") {
		return refuseSpec(field, problem) // failureDomain or subFailureDomain names an unknown type, which more OSDs do not solve
	} else if field != "" {
		return lacksOSDs(field, problem)
	}

	field := "replicated.size"
	needed := desired.size()
	if desired.Spec.IsErasureCoded() {
		field = "erasureCoded"
	}

	// Data is moved only to a rule that can place every replica. Otherwise it is enough that the pool can serve I/O, even
	// if it is undersized.
	if !moves {
		needed = desired.minSize()
	}

	placeable := s.placeableReplicas(rule)
	if placeable < needed {
		wait := lacksOSDs(field, fmt.Sprintf("pool %s needs %d replicas or chunks, but the CRUSH map can place only %d (%s)",
			desired.Name, desired.size(), placeable, describe(rule, desired.size())))
		wait.Hint = "add OSDs in more failure domains, or change " + desired.Field + ".failureDomain"
		if desired.Spec.IsReplicated() && placeable >= 3 { // with two copies, Ceph accepts writes to a single one
			wait.Hint = fmt.Sprintf("set %s.replicated.size to %d, or add OSDs in more failure domains", desired.Field, placeable)
		}
		if desired.Spec.IsErasureCoded() && !exists && placeable >= 3 { // the smallest code has three chunks
			wait.Hint = fmt.Sprintf("give %s.erasureCoded at most %d chunks in total, or add OSDs in more failure domains", desired.Field, placeable)
		}
		return wait
	}
	if placeable < desired.number("min_size") {
		return lacksOSDs("parameters.min_size",
			fmt.Sprintf("would stop all I/O, because the CRUSH map can place only %d replicas of pool %s", placeable, desired.Name))
	}
	return nil
}

// unknownName returns the first field that names a root, type or device class which the CRUSH map does not have, with the problem.
func (s State) unknownName(desired Desired) (field, problem string) {
	root, class := s.rootAndClass(desired)
	if !slices.ContainsFunc(s.Crush.Buckets, func(b crush.Bucket) bool { return b.Name == root }) {
		return "crushRoot", cephv1.WithHint("root item "+root+" does not exist", "name a root that exists: kubectl castellan ceph osd tree")
	}
	if domain := s.failureDomain(desired); !s.hasType(domain) {
		return "failureDomain", "unknown type " + domain + "; use a CRUSH type such as osd, host, rack or zone"
	}
	if sub := desired.Spec.Replicated.SubFailureDomain; sub != "" && !s.hasType(sub) {
		return "replicated.subFailureDomain", "unknown type " + sub + "; use a CRUSH type such as osd or host"
	}

	type classField struct{ field, class string }
	classes := []classField{{"deviceClass", class}}
	if hybrid := desired.Spec.Replicated.HybridStorage; hybrid != nil {
		classes = []classField{
			{"replicated.hybridStorage.primaryDeviceClass", hybrid.PrimaryDeviceClass},
			{"replicated.hybridStorage.secondaryDeviceClass", hybrid.SecondaryDeviceClass},
		}
	}
	for _, c := range classes {
		if c.class != "" && s.domains(subtree(root, c.class), "osd").Len() == 0 {
			return c.field, cephv1.WithHint("device class "+c.class+" does not exist under root "+root,
				"add OSDs of that class, or name a class that exists: kubectl castellan osd ls")
		}
	}
	return "", ""
}

// shortageWarning returns the message for names.ConditionRedundancyReduced about a pool that lacks failure domains, or "".
// It judges the size that the pool is about to get, so that a preview of an edit has the warning too.
func (s State) shortageWarning(desired Desired) string {
	have, exists := s.Pools[desired.Name]
	size := desired.size()

	// Plan does not change the size of an erasure coded pool, or of a pool in a stretch cluster.
	if exists && (s.Stretch || !desired.Spec.IsReplicated()) {
		size = have.Size
	}

	// The rule to judge is that of the existing pool, or else the one that a new pool will get. A new pool of a stretch
	// cluster gets no warning.
	var rule crush.Rule
	ruleKnown := true
	ruleName := s.namedRule(desired)
	switch {
	case exists:
		rule, ruleKnown = s.ruleByID(have.CrushRule)
	case s.Stretch:
		ruleKnown = false
	case ruleName != "":
		rule, ruleKnown = s.ruleByName(ruleName)
	default:
		rule = s.desiredRule(desired)
	}

	placeable := s.placeableReplicas(rule)
	if !ruleKnown || placeable >= size {
		return ""
	}

	remedy := "Add OSDs in another failure domain"
	if desired.Spec.IsReplicated() && !s.Stretch && placeable >= 3 { // with two copies, Ceph accepts writes to a single one
		remedy += fmt.Sprintf(", or set %s.replicated.size to %d", desired.Field, placeable)
	}
	return fmt.Sprintf("Pool %s needs %d replicas or chunks, but the CRUSH map can place only %d (%s), so its PGs never become clean, "+
		"which can hold up drains and OSD updates. %s.", desired.Name, size, placeable, describe(rule, size), remedy)
}

// unprotectedWritesWarning returns the message for names.ConditionRedundancyReduced about an existing pool that has redundancy,
// but accepts writes when none of it is left, or "". Like shortageWarning, it judges what the pool is about to get.
func (s State) unprotectedWritesWarning(d Desired, have pool.Detail) string {
	// The data can be read from one replica, or from as many chunks as the pool has data chunks.
	readable := max(int(d.Spec.ErasureCoded.DataChunks), 1)

	// A min_size in the spec is the user's own choice, and in stretch mode it is Ceph's.
	if d.size() <= readable || d.number("min_size") > 0 || s.Stretch {
		return ""
	}

	// Ceph resets min_size whenever the size changes.
	minSize := have.MinSize
	if d.size() != have.Size {
		_, reset := s.defaultOf(d, have, "min_size")
		minSize, _ = strconv.Atoi(reset)
	}
	if minSize > readable {
		return ""
	}

	// A higher min_size is offered only if the pool could still spare an OSD. Otherwise every restart would stop its I/O.
	remedy := "Set " + d.Field + ".replicated.size to 3"
	if d.size() > readable+1 {
		remedy = fmt.Sprintf(`Set %s.parameters.min_size to "%d"`, d.Field, readable+1)
	} else if d.Spec.IsErasureCoded() {
		remedy = "Copy the data to a pool with two coding chunks or three replicas"
	}
	return fmt.Sprintf("Pool %s acknowledges writes with a single copy of the data while its other OSDs are down or restart, "+
		`so one failed disk can then lose data. %s, or accept the risk by setting %s.parameters.min_size to "%d".`, d.Name, remedy, d.Field, readable)
}

// redundancyWarning returns the message for names.ConditionRedundancyReduced about an existing pool that has one replica, or
// whose hybrid rule may put two replicas in one failure domain. Otherwise it returns "".
func (s State) redundancyWarning(desired Desired, have pool.Detail) string {
	// Setting requireSafeReplicaSize to false shows that the single replica is intended.
	if have.Size == 1 && desired.Spec.Replicated.RequireSafeReplicaSize == nil {
		return fmt.Sprintf("Pool %s has one replica, so losing any of its OSDs loses data. Raise %s.replicated.size, or set requireSafeReplicaSize to false.",
			desired.Name, desired.Field)
	}

	// A hybrid rule chooses the primary and the other replicas independently, so both choices can fall on one failure
	// domain.
	hybrid := desired.Spec.Replicated.HybridStorage
	if hybrid == nil {
		return ""
	}
	root, _ := s.rootAndClass(desired)
	domain := s.failureDomain(desired)
	primary := s.domains(subtree(root, hybrid.PrimaryDeviceClass), domain)
	secondary := s.domains(subtree(root, hybrid.SecondaryDeviceClass), domain)
	if primary.Intersection(secondary).Len() == 0 {
		return ""
	}
	return fmt.Sprintf("Pool %s may store two replicas on a %s that has both %s and %s OSDs. Separate the classes, or allow for it in the number of replicas.",
		desired.Name, domain, hybrid.PrimaryDeviceClass, hybrid.SecondaryDeviceClass)
}

// overlapWarning returns the message for names.ConditionAutoscalerBlocked, or "". The autoscaler skips pools
// whose rules start from different subtrees that share an OSD.
func (s State) overlapWarning(have pool.Detail) string {
	if have.AutoscaleMode == "off" {
		return ""
	}

	rootByRule := map[int]string{}
	rootsInUse := sets.New[string]()
	for _, rule := range s.Crush.Rules {
		i := slices.IndexFunc(rule.Steps, func(step crush.Step) bool { return step.Op == "take" })
		if i >= 0 && s.RuleUsers[rule.ID] > 0 {
			rootByRule[rule.ID] = rule.Steps[i].ItemName
			rootsInUse.Insert(rootByRule[rule.ID])
		}
	}

	// The message names the first pool whose root is another one, but shares an OSD with this pool's root.
	ownRoot := rootByRule[have.CrushRule]
	for _, root := range sets.List(rootsInUse.Delete(ownRoot)) {
		if s.domains(ownRoot, "osd").Intersection(s.domains(root, "osd")).Len() == 0 {
			continue
		}
		for _, name := range slices.Sorted(maps.Keys(s.Pools)) {
			if rootByRule[s.Pools[name].CrushRule] == root {
				return fmt.Sprintf("The PG autoscaler skips pool %s because its root %s overlaps root %s of pool %s. Give every pool a deviceClass, including .mgr.",
					have.Name, ownRoot, root, name)
			}
		}
	}

	return ""
}
