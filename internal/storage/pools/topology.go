package pools

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/util/sets"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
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
		return &kit.Wait{Reason: ReasonNoOSDs, Message: "pool " + desired.Name + " needs OSDs, and the cluster has none yet", For: 2 * time.Second}
	}

	if wait := s.awaitZones(desired); wait != nil && !exists {
		return wait
	}

	// The check applies to the rule that the pool will have: a named rule, its present one, or a new one.
	rule := s.desiredRule(desired)
	if name := s.namedRule(desired); name != "" {
		var ok bool
		rule, ok = s.ruleByName(name)
		if !ok {
			return desired.refuse("parameters.crush_rule", "CRUSH rule "+name+" does not exist", nil)
		}
	} else if exists && !moves {
		rule, _ = s.ruleByID(have.CrushRule)
	} else if wait := s.unknownName(desired); wait != nil {
		return wait
	}

	// Data is moved only to a rule that can place every replica. Otherwise it is enough that the pool can serve I/O, even
	// if it is undersized.
	needed := desired.size()
	if !moves {
		needed = desired.minSize()
	}

	placeable := s.placeableReplicas(rule)
	if placeable < needed {
		field, problem := s.shortage(desired, rule, desired.size())
		return s.lacksOSDs(desired, field, problem.Message, problem.Remedy)
	}
	if placeable < desired.number("min_size") {
		return s.lacksOSDs(desired, "parameters.min_size",
			fmt.Sprintf("would stop all I/O, because the CRUSH map can place only %d replicas of pool %s", placeable, desired.Name),
			advice.Do("set it to at most %d, or add OSDs in more failure domains", placeable))
	}
	return nil
}

// refuse returns the wait for a field of the pool that the CRUSH map cannot satisfy.
func (d Desired) refuse(field, message string, remedy advice.Remedy) *kit.Wait {
	return &kit.Wait{
		Reason: kit.ReasonInvalidSpec, Severity: cephv1.Blocked, For: 5 * time.Second,
		Message: d.Field + "." + field + ": " + message,
		Remedy:  remedy,
	}
}

// lacksOSDs is Desired.refuse for a problem that more OSDs can solve. The OSDs of a new cluster appear one by one, so a new
// pool gets the reason ReasonNoOSDs, and does not count as invalid. Nobody has to act until the installation is over.
func (s State) lacksOSDs(desired Desired, field, message string, remedy advice.Remedy) *kit.Wait {
	wait := desired.refuse(field, message, remedy)
	if _, exists := s.Pools[desired.Name]; !exists {
		wait.Reason = ReasonNoOSDs
	}
	if s.Installing {
		wait.Severity = cephv1.Waiting
	}
	return wait
}

// unknownName refuses the first field that names a root, type or device class which the CRUSH map does not have.
func (s State) unknownName(desired Desired) *kit.Wait {
	root, class := s.rootAndClass(desired)
	if !slices.ContainsFunc(s.Crush.Buckets, func(b crush.Bucket) bool { return b.Name == root }) {
		return s.lacksOSDs(desired, "crushRoot", "root item "+root+" does not exist",
			advice.Do("name a root that exists: %s", advice.List(s.roots(), ", ")))
	}
	if domain := s.failureDomain(desired); !s.hasType(domain) {
		return desired.refuse("failureDomain", "unknown type "+domain, advice.Do("use a CRUSH type such as osd, host, rack or zone"))
	}
	if sub := desired.Spec.Replicated.SubFailureDomain; sub != "" && !s.hasType(sub) {
		return desired.refuse("replicated.subFailureDomain", "unknown type "+sub, advice.Do("use a CRUSH type such as osd or host"))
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
			return s.lacksOSDs(desired, c.field, "device class "+c.class+" does not exist under root "+root,
				advice.Do("add OSDs of that class, or name a class that exists: %s", cmp.Or(advice.List(s.classesUnder(root), ", "), "there is none")))
		}
	}
	return nil
}

// roots returns the sorted names of the CRUSH roots, without the shadow roots of the device classes.
func (s State) roots() []string {
	roots := sets.New[string]()
	for _, bucket := range s.Crush.Buckets {
		if bucket.TypeName == "root" {
			name, _, _ := strings.Cut(bucket.Name, "~")
			roots.Insert(name)
		}
	}
	return sets.List(roots)
}

// classesUnder returns the sorted device classes of the OSDs that take data under a root.
func (s State) classesUnder(root string) []string {
	osds := s.domains(root, "osd")
	classes := sets.New[string]()
	for _, device := range s.Crush.Devices {
		if osds.Has(device.ID) {
			classes.Insert(device.Class)
		}
	}
	return sets.List(classes.Delete(""))
}

// shortageWarning returns the problem for names.ConditionRedundancyReduced about a pool that lacks failure domains, or nil.
// It judges the size that the pool is about to get, so that a preview of an edit has the warning too.
func (s State) shortageWarning(desired Desired) *cephv1.Problem {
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

	// The missing OSDs of a new cluster may be on their way.
	if !ruleKnown || s.placeableReplicas(rule) >= size || s.Installing {
		return nil
	}

	_, problem := s.shortage(desired, rule, size)
	problem.Message += "; its PGs never become clean, which can hold up drains and OSD updates"
	return &problem
}

// unprotectedWritesWarning returns the problem for names.ConditionRedundancyReduced about an existing pool that has redundancy,
// but accepts writes when none of it is left, or nil. Like shortageWarning, it judges what the pool is about to get.
func (s State) unprotectedWritesWarning(d Desired, have pool.Detail) *cephv1.Problem {
	// The data can be read from one replica, or from as many chunks as the pool has data chunks.
	readable := max(int(d.Spec.ErasureCoded.DataChunks), 1)

	// A min_size in the spec is the user's own choice, and in stretch mode it is Ceph's.
	if d.size() <= readable || d.number("min_size") > 0 || s.Stretch {
		return nil
	}

	// Ceph resets min_size whenever the size changes.
	minSize := have.MinSize
	if d.size() != have.Size {
		_, reset := s.defaultOf(d, have, "min_size")
		minSize, _ = strconv.Atoi(reset)
	}
	if minSize > readable {
		return nil
	}

	// A higher min_size is offered only if the pool could still spare an OSD. Otherwise every restart would stop its I/O.
	remedy := advice.Do("set %s.replicated.size to 3", d.path())
	if d.size() > readable+1 {
		remedy = advice.Do(`set %s.parameters.min_size to "%d"`, d.path(), readable+1)
	} else if d.Spec.IsErasureCoded() {
		remedy = advice.Do("copy the data to a pool with two coding chunks or three replicas")
	}
	return &cephv1.Problem{
		Message: "pool " + d.Name + " acknowledges writes with a single copy of the data while its other OSDs are down or restart, " +
			"so one failed disk can then lose data",
		Remedy: remedy.Then(`or accept the risk by setting %s.parameters.min_size to "%d"`, d.path(), readable),
	}
}

// redundancyWarning returns the problem for names.ConditionRedundancyReduced about an existing pool that has one replica, or
// whose hybrid rule may put two replicas in one failure domain. Otherwise it returns nil.
func (s State) redundancyWarning(desired Desired, have pool.Detail) *cephv1.Problem {
	// Setting requireSafeReplicaSize to false shows that the single replica is intended.
	if have.Size == 1 && desired.Spec.Replicated.RequireSafeReplicaSize == nil {
		return &cephv1.Problem{
			Message: "pool " + desired.Name + " has one replica, so losing any of its OSDs loses data",
			Remedy:  advice.Do("raise %s.replicated.size, or set requireSafeReplicaSize to false", desired.path()),
		}
	}

	// A hybrid rule chooses the primary and the other replicas independently, so both choices can fall on one failure
	// domain.
	hybrid := desired.Spec.Replicated.HybridStorage
	if hybrid == nil {
		return nil
	}
	root, _ := s.rootAndClass(desired)
	domain := s.failureDomain(desired)
	primary := s.domains(subtree(root, hybrid.PrimaryDeviceClass), domain)
	secondary := s.domains(subtree(root, hybrid.SecondaryDeviceClass), domain)
	if primary.Intersection(secondary).Len() == 0 {
		return nil
	}
	return &cephv1.Problem{
		Message: fmt.Sprintf("pool %s may store two replicas on a %s that has both %s and %s OSDs",
			desired.Name, domain, hybrid.PrimaryDeviceClass, hybrid.SecondaryDeviceClass),
		Remedy: advice.Do("separate the classes, or allow for it in the number of replicas"),
	}
}

// overlapWarning returns the problem for names.ConditionAutoscalerBlocked, or nil. The autoscaler skips pools
// whose rules start from different subtrees that share an OSD.
func (s State) overlapWarning(have pool.Detail) *cephv1.Problem {
	if have.AutoscaleMode == "off" {
		return nil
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
				return &cephv1.Problem{
					Message: fmt.Sprintf("the PG autoscaler skips pool %s because its root %s overlaps root %s of pool %s", have.Name, ownRoot, root, name),
					Remedy:  advice.Do("give every pool a deviceClass, including .mgr, which can move data").Guide("guides/block-storage.md#add-a-pool-on-ssds"),
				}
			}
		}
	}

	return nil
}
