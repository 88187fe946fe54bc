package pools

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/castellan-storage/castellan/internal/ceph/crush"
	"github.com/castellan-storage/castellan/internal/ceph/pool"
	"github.com/castellan-storage/castellan/internal/cluster/zones"
	"github.com/castellan-storage/castellan/internal/kit"
)

// This file derives a pool's CRUSH rule from its spec, and finds, names and removes rules.

const (
	// shareRulesFrom is the number of CRUSH rules at which a pool stops getting a rule of its own, and shares an equivalent
	// one. That keeps the cluster below crush.MaxRules.
	shareRulesFrom = 128
	// retiredMark is in the name of a rule that RemoveRule has renamed and is about to remove.
	retiredMark = "_unused-"
)

// rootAndClass returns the CRUSH root and device class of a pool. A root can name a class itself, as in "default~ssd",
// which deviceClass overrides.
func (s State) rootAndClass(desired Desired) (root, class string) {
	root, class, _ = strings.Cut(cmp.Or(desired.Spec.CrushRoot, s.Root), "~")
	return root, cmp.Or(desired.Spec.DeviceClass, class)
}

// subtree names the OSDs of one class under a root, as a take step does.
func subtree(root, class string) string { return strings.TrimSuffix(root+"~"+class, "~") }

// namedRule returns the name of the rule that a pool must use whatever its placement fields say, or "". That is the rule of
// a stretch cluster, or parameters.crush_rule.
func (s State) namedRule(desired Desired) string {
	if s.Stretch {
		return zones.Rule
	}
	return desired.Spec.Parameters["crush_rule"]
}

// desiredRule returns the rule, without a name, that the placement fields describe: crushRoot, deviceClass, failureDomain,
// and the layout of the replicas or chunks.
func (s State) desiredRule(desired Desired) crush.Rule {
	root, class := s.rootAndClass(desired)
	domain := s.failureDomain(desired)
	ec := desired.Spec.ErasureCoded
	replicated := desired.Spec.Replicated

	take := func(class string) crush.Step { return crush.Step{Op: "take", ItemName: subtree(root, class)} }
	leaves := func(mode string, n int, domain string) crush.Step {
		// An OSD is a leaf already, so there is nothing below it for chooseleaf to descend to.
		if domain == "osd" {
			return crush.Step{Op: "choose_" + mode, Num: n, Type: domain}
		}
		return crush.Step{Op: "chooseleaf_" + mode, Num: n, Type: domain}
	}
	emit := crush.Step{Op: "emit"}
	rule := func(kind int, steps ...crush.Step) crush.Rule {
		return crush.Rule{Type: kind, Steps: append(steps, emit)}
	}

	// The first case that applies wins. withoutEffect reports the fields that are ignored as a result.
	hybrid := replicated.HybridStorage
	switch {
	case desired.Spec.IsErasureCoded() && ec.CrushOSDsPerFailureDomain > 1:
		return rule(crush.TypeErasureMSR, take(class),
			crush.Step{Op: "choosemsr", Num: int(ec.CrushNumFailureDomains), Type: domain},
			crush.Step{Op: "choosemsr", Num: int(ec.CrushOSDsPerFailureDomain), Type: "osd"})
	case desired.Spec.IsErasureCoded():
		return rule(crush.TypeErasure, crush.Step{Op: "set_chooseleaf_tries", Num: 5}, crush.Step{Op: "set_choose_tries", Num: 100},
			take(class), leaves("indep", 0, domain))
	case hybrid != nil:
		return rule(crush.TypeReplicated, take(hybrid.PrimaryDeviceClass), leaves("firstn", 1, domain), emit,
			take(hybrid.SecondaryDeviceClass), leaves("firstn", 0, domain))
	case replicated.ReplicasPerFailureDomain > 1:
		return rule(crush.TypeReplicated, take(class), crush.Step{Op: "choose_firstn", Type: domain},
			leaves("firstn", int(replicated.ReplicasPerFailureDomain), replicated.EffectiveSubFailureDomain()))
	}

	return rule(crush.TypeReplicated, take(class), leaves("firstn", 0, domain))
}

// describe formats what a rule guarantees for a pool of the given size, such as "from default~ssd, by rack, 2 by host".
// Rules with the same description are equivalent: names, tuning steps and spellings of "as many as needed" are left out.
func describe(rule crush.Rule, size int) string {
	var parts []string
	for i, step := range rule.Steps {
		if step.Op == "take" {
			parts = append(parts, "from "+step.ItemName)
		}
		if step.Type == "" {
			continue
		}

		// A step that yields at least as many replicas as the pool has means the same as "as many as needed". With a nested
		// step, each of its buckets yields several replicas.
		replicas := step.Num
		if i+1 < len(rule.Steps) && rule.Steps[i+1].Type != "" {
			replicas *= rule.Steps[i+1].Num
		}
		if step.Num == 0 || replicas >= size {
			parts = append(parts, "by "+step.Type)
		} else {
			parts = append(parts, fmt.Sprintf("%d by %s", step.Num, step.Type))
		}
	}

	return strings.Join(parts, ", ")
}

// isSimple reports whether `osd crush rule create-replicated` creates rules of this form: take, choose, emit.
func isSimple(r crush.Rule) bool { return r.Type == crush.TypeReplicated && len(r.Steps) == 3 }

// rookWouldReplace reports whether Rook would replace the pool's current rule for this spec. If so, the pool gets a new rule
// even though its spec was not edited. Rook applies only an explicit failureDomain or deviceClass, and only to a simple
// rule. Any other difference may be years old or made by hand, and is not a request to move data.
func (s State) rookWouldReplace(desired Desired, current crush.Rule) bool {
	if !isSimple(current) || !isSimple(s.desiredRule(desired)) {
		return false
	}

	takeStep, chooseStep := current.Steps[0], current.Steps[1]
	_, class, _ := strings.Cut(takeStep.ItemName, "~")
	otherClass := desired.Spec.DeviceClass != "" && desired.Spec.DeviceClass != class
	otherDomain := desired.Spec.FailureDomain != "" && desired.Spec.FailureDomain != chooseStep.Type
	return otherClass || otherDomain
}

func (s State) findRule(match func(crush.Rule) bool) (crush.Rule, bool) {
	if i := slices.IndexFunc(s.Crush.Rules, match); i >= 0 {
		return s.Crush.Rules[i], true
	}
	return crush.Rule{}, false
}

func (s State) ruleByID(id int) (crush.Rule, bool) {
	return s.findRule(func(r crush.Rule) bool { return r.ID == id })
}

func (s State) ruleByName(name string) (crush.Rule, bool) {
	return s.findRule(func(r crush.Rule) bool { return r.Name == name })
}

// Placement returns the name of a pool's CRUSH rule and the failure domain that it enforces.
func (s State) Placement(p pool.Detail) (rule, failureDomain string) {
	r, _ := s.ruleByID(p.CrushRule)
	for _, step := range r.Steps {
		failureDomain = cmp.Or(failureDomain, step.Type)
	}
	return r.Name, failureDomain
}

// ensureRule returns the name of the desired rule and the action that creates it, if needed. An existing rule is never
// edited, because other pools may use it, and their data would move too.
func (s State) ensureRule(desired Desired) (string, []kit.Action) {
	if name := s.namedRule(desired); name != "" {
		return name, nil
	}

	want := s.desiredRule(desired)
	if existing, ok := s.reusableRule(desired, want); ok {
		return existing.Name, nil
	}

	want.Name = s.newRuleName(desired)
	root, class := s.rootAndClass(desired)
	domain := s.failureDomain(desired)
	_, exists := s.Pools[desired.Name]

	// Ceph's own commands are used where they can create the rule. The one for erasure coding reads the pool's profile,
	// which matches the spec only for a new pool.
	switch {
	case isSimple(want):
		return want.Name, []kit.Action{crush.CreateReplicatedRule(want.Name, root, domain, class).For(desired.Field)}
	case desired.Spec.IsErasureCoded() && !exists:
		return want.Name, []kit.Action{crush.CreateErasureRule(want.Name, desired.Name+profileSuffix).For(desired.Field)}
	}
	return want.Name, []kit.Action{AddRule{want}}
}

// reusableRule returns an existing rule that is equivalent to want. It must be named after the pool, unless the
// cluster has shareRulesFrom rules.
func (s State) reusableRule(desired Desired, want crush.Rule) (crush.Rule, bool) {
	description := describe(want, desired.size())
	mayShare := len(s.Crush.Rules) >= shareRulesFrom
	return s.findRule(func(existing crush.Rule) bool {
		available := mayShare || s.namedAfter(existing, desired.Name)
		retired := strings.Contains(existing.Name, retiredMark)
		if !available || retired {
			return false
		}
		return existing.Type == want.Type && describe(existing, desired.size()) == description
	})
}

// newRuleName returns an unused name for a rule of the pool. The first rule has the pool's name and later ones
// are <pool>_<domain>[_<class>], as with Rook, followed by a number if that name is taken too.
func (s State) newRuleName(desired Desired) string {
	taken := func(name string) bool {
		_, ok := s.ruleByName(name)
		return ok
	}

	_, poolExists := s.Pools[desired.Name]
	if !poolExists && !taken(desired.Name) {
		return desired.Name
	}

	_, class := s.rootAndClass(desired)
	base := strings.TrimSuffix(desired.Name+"_"+s.failureDomain(desired)+"_"+class, "_")
	name := base
	for n := 2; taken(name); n++ {
		name = base + "_" + strconv.Itoa(n)
	}
	return name
}

// namedAfter reports whether a rule has one of the names that newRuleName gives to a pool's rules.
func (s State) namedAfter(rule crush.Rule, pool string) bool {
	name, _, _ := strings.Cut(rule.Name, retiredMark)
	rest, ok := strings.CutPrefix(name, pool+"_")
	domain, _, _ := strings.Cut(rest, "_")
	return name == pool || (ok && s.hasType(domain))
}

// UnusedRules returns the rules that no pool uses, except the stretch rule and those that Ceph needs to create its own pools.
func (s State) UnusedRules() (unused []crush.Rule) {
	firstReplicated, _ := s.findRule(func(rule crush.Rule) bool { return rule.Type == crush.TypeReplicated })
	reservedNames := []string{firstReplicated.Name, "replicated_rule", zones.Rule}
	defaultID := s.Option("osd_pool_default_crush_rule")

	for _, rule := range s.Crush.Rules {
		reserved := slices.Contains(reservedNames, rule.Name) || strconv.Itoa(rule.ID) == defaultID
		if s.RuleUsers[rule.ID] == 0 && !reserved {
			unused = append(unused, rule)
		}
	}
	return unused
}

// RemoveRule returns the actions that remove an unused rule. The mons refuse to remove a rule that
// a committed pool uses. Renaming the rule first extends that refusal to a pool that is being created.
func RemoveRule(rule crush.Rule) (do []kit.Action) {
	name := rule.Name
	if !strings.Contains(name, retiredMark) {
		name += retiredMark + strconv.Itoa(rule.ID)
		do = append(do, crush.RenameRule(rule.Name, name))
	}
	return append(do, crush.RemoveRule(name))
}
