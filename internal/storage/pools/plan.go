package pools

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"k8s.io/utils/ptr"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/ceph/pool"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/release"
)

// Reasons of events and waits.
const (
	ReasonDataMovement = "DataMovement"
	ReasonNoOSDs       = "WaitingForOSDs"
	ReasonTooManyPGs   = "TooManyPGs"
)

const profileSuffix = "_ecprofile"

// Plan returns the next changes to the pools. If any pool is invalid, none is changed. The pools
// match their specs when the plan has no Do, Wait or Err.
func (s State) Plan(desired ...Desired) kit.Plan {
	desired = slices.Clone(desired)
	for i := range desired {
		desired[i] = s.withoutInvalidParameters(desired[i])
	}

	// All pools are checked before any is changed, so that a filesystem or object store is not left with only some of its
	// pools.
	for _, desiredPool := range desired {
		if err := s.validate(desiredPool); err != nil {
			return kit.Plan{Err: err}
		}
		if _, err := poolRecord.Of(desiredPool.Name).Read(s.Records); err != nil {
			return kit.Plan{Err: err}
		}
		if _, err := protectionRecord.Of(desiredPool.Name).Read(s.Records); err != nil {
			return kit.Plan{Err: err}
		}
		if desiredPool.Spec.ErasureCoded.CrushOSDsPerFailureDomain > 1 && s.Release == "reef" { // Ceph 18 would ignore the setting
			return kit.Plan{Wait: kit.NeedsCeph(desiredPool.Field+".erasureCoded.crushOSDsPerFailureDomain", "19")}
		}
		if wait := s.checkTopology(desiredPool); wait != nil {
			return kit.Plan{Wait: wait}
		}
	}

	var plan kit.Plan
	var pendingMoves, redundancyWarnings, overlapWarnings, onePGWarnings []*cephv1.Problem
	for _, desiredPool := range desired {
		have, exists := s.Pools[desiredPool.Name]
		if !exists {
			plan.Do = append(plan.Do, s.create(desiredPool)...)
			redundancyWarnings = append(redundancyWarnings, s.shortageWarning(desiredPool))
			continue
		}

		plan.Do = append(plan.Do, s.protect(desiredPool, have)...)

		// The split comes before the settings, because Ceph refuses a pg_num_min above the pool's count.
		split, onePGWarning := s.planFirstSplit(desiredPool, have)
		plan.Do = append(plan.Do, split...)
		plan.Do = append(plan.Do, s.update(desiredPool, have)...)

		onePGWarnings = append(onePGWarnings, onePGWarning)
		pendingMoves = append(pendingMoves, s.placement(desiredPool, have).pending)
		redundancyWarnings = append(redundancyWarnings,
			cmp.Or(s.shortageWarning(desiredPool), s.redundancyWarning(desiredPool, have), s.unprotectedWritesWarning(desiredPool, have)))
		overlapWarnings = append(overlapWarnings, s.overlapWarning(have))
	}

	autoscalerBlocked := advisory(names.ConditionAutoscalerBlocked, ReasonTooManyPGs, onePGWarnings)
	if autoscalerBlocked.Status == "" && !s.MgrVersion.Has(release.OverlappingRoots) {
		autoscalerBlocked = advisory(names.ConditionAutoscalerBlocked, "OverlappingRoots", overlapWarnings)
	}

	var ignored []*cephv1.Problem
	for _, message := range append(withoutEffect(desired), s.ignoredInStretch(desired)...) {
		ignored = append(ignored, &cephv1.Problem{Message: message})
	}

	plan.Conditions = []kit.Condition{
		advisory(names.ConditionPlacementPending, "CrushUpdateNotAllowed", pendingMoves),
		advisory(names.ConditionRedundancyReduced, "TooFewFailureDomains", redundancyWarnings),
		autoscalerBlocked,
		advisory(names.ConditionSettingsIgnored, "Unsupported", ignored),
	}
	return plan
}

// withoutEffect describes the settings that are not applied.
func withoutEffect(desired []Desired) (messages []string) {
	for _, desiredPool := range desired {
		replicated := desiredPool.Spec.Replicated
		erasure := desiredPool.Spec.ErasureCoded

		for key, problem := range desiredPool.ignored {
			messages = append(messages, desiredPool.Field+".parameters."+key+" is not applied: "+problem)
		}

		if replicated.HybridStorage != nil && desiredPool.Spec.IsErasureCoded() {
			messages = append(messages, desiredPool.Field+".replicated.hybridStorage has no effect on an erasure coded pool")
		} else if replicated.HybridStorage != nil && replicated.ReplicasPerFailureDomain > 1 {
			messages = append(messages, desiredPool.Field+".replicated.replicasPerFailureDomain has no effect together with hybridStorage")
		}
		if replicated.SubFailureDomain != "" && replicated.ReplicasPerFailureDomain < 2 {
			messages = append(messages, desiredPool.Field+".replicated.subFailureDomain has no effect unless replicasPerFailureDomain is 2 or more")
		}
		if erasure.CrushOSDsPerFailureDomain == 1 && int(erasure.CrushNumFailureDomains) > desiredPool.size() {
			messages = append(messages, desiredPool.Field+".erasureCoded.crushNumFailureDomains has no effect unless crushOSDsPerFailureDomain is 2 or more")
		}

		mirror := desiredPool.Spec.Mirroring
		mirroring := mirror.Enabled || mirror.Mode != "" || mirror.Peers != nil || len(mirror.SnapshotSchedules) > 0
		for field, set := range map[string]bool{
			"enableRBDStats": desiredPool.Spec.EnableRBDStats,
			"mirroring":      mirroring,
			"statusCheck":    desiredPool.Spec.StatusCheck != cephv1.MirrorHealthCheckSpec{},
		} {
			if set && desiredPool.Application != "rbd" {
				messages = append(messages, desiredPool.Field+"."+field+" applies only to a CephBlockPool")
			}
		}
	}

	slices.Sort(messages)
	return slices.Compact(messages) // the metadata pools of an object store share one spec
}

// advisory returns a condition with a warning for each problem that is not nil.
func advisory(condition, reason string, problems []*cephv1.Problem) kit.Condition {
	var warnings []cephv1.Problem
	for _, problem := range problems {
		if problem != nil {
			warnings = append(warnings, cephv1.Problem{Reason: reason, Severity: cephv1.Warning, Message: problem.Message, Remedy: problem.Remedy})
		}
	}
	return kit.Reporting(condition, warnings...)
}

// create creates a pool with everything that determines its placement. The next reconcile applies
// the other settings.
func (s State) create(desired Desired) (do []kit.Action) {
	rule, creation := s.ensureRule(desired)
	count, minimum := s.pgsOfNewPool(desired, rule)
	spec := pool.Spec{
		Name: desired.Name, Rule: rule, AutoscaleMode: desired.Spec.Parameters["pg_autoscale_mode"],
		PGNum: count, PGNumMin: minimum, PGNumMax: desired.number("pg_num_max"),
	}

	if desired.Spec.IsErasureCoded() {
		spec.Type = "erasure"
		spec.ECProfile = desired.Name + profileSuffix
		do = s.ensureProfile(desired)
	} else {
		spec.Type = "replicated"
		spec.Size = desired.size()
	}

	// Ceph's refusal is reported against a field. With an explicit PG count, that is the likely cause.
	field := desired.Field
	if desired.number("pg_num") > 0 {
		field += ".parameters.pg_num"
	}

	// The order matters: an erasure rule is made from the profile, and the pool needs both.
	do = append(do, creation...)
	return append(do, Create{pool.Create(spec).For(field)})
}

// ensureProfile returns the actions that create the erasure code profile of a new pool. A different profile from an earlier
// attempt is removed and not overwritten, because Ceph refuses the removal if a pool uses the profile.
func (s State) ensureProfile(desired Desired) (do []kit.Action) {
	name := desired.Name + profileSuffix
	erasure := desired.Spec.ErasureCoded
	root, class := s.rootAndClass(desired)

	want := pool.Profile{
		"k": fmt.Sprint(erasure.DataChunks), "m": fmt.Sprint(erasure.CodingChunks),
		"plugin":     cmp.Or(erasure.Algorithm, s.Profiles["default"]["plugin"], "jerasure"),
		"crush-root": root, "crush-device-class": class, "crush-failure-domain": s.failureDomain(desired),
		"crush-num-failure-domains":     fmt.Sprint(erasure.CrushNumFailureDomains),
		"crush-osds-per-failure-domain": fmt.Sprint(erasure.CrushOSDsPerFailureDomain),
	}

	// A technique is specific to its plugin, so the default one is inherited only together with that plugin.
	if base := s.Profiles["default"]; base["plugin"] == want["plugin"] && base["technique"] != "" {
		want["technique"] = base["technique"]
	}
	if erasure.StripeUnit != nil {
		want["stripe_unit"] = fmt.Sprint(erasure.StripeUnit.Value())
	}

	// Ceph adds keys of its own to a profile, so only the wanted keys are compared. The stripe unit is compared
	// separately, because it may have been removed from the spec.
	if have, exists := s.Profiles[name]; exists {
		merged := maps.Clone(have)
		maps.Copy(merged, want)
		hasAllSettings := maps.Equal(merged, have)
		if hasAllSettings && have["stripe_unit"] == want["stripe_unit"] {
			return nil
		}
		do = append(do, pool.RemoveProfile(name))
	}

	return append(do, pool.SetProfile(name, want).For(desired.Field+".erasureCoded"))
}

// update changes an existing pool. A setting is recorded before it is set and forgotten after it
// is reset, so that a crash never leaves one behind.
func (s State) update(desired Desired, have pool.Detail) (do []kit.Action) {
	if desired.Tag() != "" && !have.HasApplication(desired.Tag()) {
		const force = true // the pool may have another tag already
		do = append(do, pool.EnableApplication(desired.Name, desired.Tag(), force).For(desired.Field+".application"))
	}

	old, recorded := s.recorded(have)
	place := s.placement(desired, have)
	changes, recordBefore, recordAfter := s.planSettings(desired, have)
	if !recorded || old.Settled != place.settled || !maps.Equal(old.Settings, recordBefore) {
		do = append(do, poolRecord.Of(desired.Name).SaveOver(s.Records, applied{PoolID: have.ID, Settings: recordBefore, Settled: place.settled}))
	}

	_, storedBytes := s.Stored(have.ID)

	// Data moves only for the live spec, which is why the rule and the size are planned again just before they are set.
	// After a restore, the cache may still hold the spec of the backup.
	if place.move {
		rule, creation := s.ensureRule(desired)
		do = append(do, creation...)
		do = append(do, kit.IfStillPlanned(kit.WithEvent{
			Then: set(desired.Name, setting{"crush_rule", rule, desired.Field}),
			Event: kit.Event{Reason: ReasonDataMovement,
				Message: fmt.Sprintf("pool %s now uses CRUSH rule %s; its data (%s) is being moved", desired.Name, rule, Size(storedBytes))},
		}))
	}

	// In stretch mode, Ceph manages the size itself.
	if desired.Spec.IsReplicated() && have.Size != desired.size() && !s.Stretch {
		// The size is set first, because setting it makes Ceph reset min_size.
		changes = slices.Insert(changes, 0, kit.IfStillPlanned(kit.WithEvent{
			Then: set(desired.Name, setting{"size", strconv.Itoa(desired.size()), desired.Field + ".replicated.size"}),
			Event: kit.Event{Reason: ReasonDataMovement, Warning: desired.size() < have.Size,
				Message: fmt.Sprintf("pool %s changed from %d to %d replicas of its data (%s)", desired.Name, have.Size, desired.size(), Size(storedBytes))},
		}))
	}
	if len(changes) > 0 {
		do = append(do, changes)
	}

	// This runs only if all changes have succeeded, so a failed change is tried again.
	if !maps.Equal(recordBefore, recordAfter) {
		do = append(do, poolRecord.Of(desired.Name).SaveOver(s.Records, applied{PoolID: have.ID, Settings: recordAfter, Settled: place.settled}))
	}
	return do
}

// placement is the decision about an existing pool's CRUSH rule.
type placement struct {
	// move means that the pool gets another rule, which moves its data.
	move bool
	// settled is the new value of applied.Settled.
	settled string
	// pending is the problem for names.ConditionPlacementPending if the rule differs from the spec but stays, and otherwise nil.
	pending *cephv1.Problem
}

// placement decides whether an existing pool gets another CRUSH rule. That can move all its data, so a mere difference
// between the rule and the spec is not enough. The user must have asked for the move, in one of three ways:
//
//   - parameters.crush_rule names another rule.
//   - enableCrushUpdates is true, and the spec has been edited since the operator recorded its placement as settled.
//   - enableCrushUpdates is true, and Rook would have moved the pool for this spec too.
func (s State) placement(desired Desired, have pool.Detail) placement {
	current, ok := s.ruleByID(have.CrushRule)
	if !ok || s.Stretch {
		return placement{}
	}

	// Naming a rule is such a request in itself.
	if name := s.namedRule(desired); name != "" {
		return placement{move: name != current.Name}
	}

	// Rules are compared by what they guarantee, so a pool keeps an equivalent rule of any name. specPlacement leaves out
	// the cluster's default root, so that a change of that default does not count as an edit of the pool's spec.
	want := describe(s.desiredRule(desired), desired.size())
	actual := describe(current, desired.size())
	specPlacement := describe(State{Root: "*"}.desiredRule(desired), desired.size())
	if actual == want {
		return placement{settled: specPlacement}
	}

	_, storedBytes := s.Stored(have.ID)
	message := fmt.Sprintf("pool %s uses CRUSH rule %s (%s), but its %s asks for another placement (%s). The change would move its data (%s)",
		desired.Name, current.Name, actual, desired.Field, want, Size(storedBytes))

	// Nothing is recorded as settled here, so setting enableCrushUpdates afterwards counts as an edit.
	if !ptr.Deref(desired.Spec.EnableCrushUpdates, false) {
		return placement{pending: &cephv1.Problem{Message: message, Remedy: advice.Do("set %s.enableCrushUpdates to true to apply it", desired.path())}}
	}

	// enableCrushUpdates may have been set for years while Rook ignored the difference, or the rule may have been assigned
	// by hand. Neither is a request to move data now.
	old, recorded := s.recorded(have)
	specEdited := recorded && old.Settled != specPlacement
	if !specEdited && !s.rookWouldReplace(desired, current) {
		return placement{settled: specPlacement, pending: &cephv1.Problem{
			Message: message + " and does not come from an edit of the spec",
			Remedy:  advice.Do("set %s.enableCrushUpdates to false and then to true to apply it", desired.path()),
		}}
	}

	return placement{move: true}
}

// Delete returns the next actions that delete a pool and all its data: first its release, then the pool, and once
// that is gone, its unused rules, profile and record. It returns none when nothing is left.
func (s State) Delete(name string) (do []kit.Action) {
	if release := s.ReleasePool(name); len(release) > 0 {
		return release
	}
	if _, exists := s.Pools[name]; exists {
		return []kit.Action{pool.Delete(name)}
	}

	for _, rule := range s.UnusedRules() {
		if s.namedAfter(rule, name) {
			do = append(do, RemoveRule(rule)...)
		}
	}

	profile := name + profileSuffix
	if _, exists := s.Profiles[profile]; exists && !s.profileInUse(profile) {
		do = append(do, pool.RemoveProfile(profile))
	}

	if key := poolRecord.Of(name); key.In(s.Records) {
		do = append(do, key.Remove())
	}
	return do
}

func (s State) profileInUse(profile string) bool {
	for _, p := range s.Pools {
		if p.ECProfile == profile {
			return true
		}
	}
	return false
}
