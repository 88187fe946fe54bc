package pools

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/pool"
	"github.com/castellan-storage/castellan/internal/cluster/options"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/validate/poolparams"
)

// setting is a pool variable or quota, with the spec field that it comes from.
type setting struct{ key, value, field string }

// settings returns the desired settings by key. The size and the CRUSH rule are left out, because they move data and
// State.update handles them itself.
func (d Desired) settings() map[string]setting {
	all := map[string]setting{}
	add := func(key, value, field string) {
		all[key] = setting{key, poolparams.Canonical(key, value), d.Field + "." + field}
	}

	// RBD and CephFS overwrite parts of objects, which an erasure coded pool has to allow. RGW does not need that.
	spec := &d.Spec
	if spec.IsErasureCoded() && d.Application != "rgw" {
		add("allow_ec_overwrites", "true", "erasureCoded")
	}
	if spec.IsCompressionEnabled() {
		add("compression_mode", spec.CompressionMode, "compressionMode")
	}
	if ratio := spec.Replicated.TargetSizeRatio; ratio > 0 {
		add("target_size_ratio", fmt.Sprint(ratio), "replicated.targetSizeRatio")
	}

	// The parameters are added after the fields above, and so override them.
	for key, value := range spec.Parameters {
		if key != "size" && key != "crush_rule" {
			add(key, value, "parameters."+key)
		}
	}

	if spec.Quotas.MaxSize != nil {
		size, _ := resource.ParseQuantity(*spec.Quotas.MaxSize) // checked by validate
		add("max_bytes", fmt.Sprint(size.Value()), "quotas.maxSize")
	} else if spec.Quotas.MaxBytes != nil {
		add("max_bytes", fmt.Sprint(*spec.Quotas.MaxBytes), "quotas.maxBytes")
	}
	if spec.Quotas.MaxObjects != nil {
		add("max_objects", fmt.Sprint(*spec.Quotas.MaxObjects), "quotas.maxObjects")
	}

	return all
}

// planSettings returns the changes to a pool's settings. All changes are attempted, so one that depends on another
// succeeds on the retry.
//
// It also returns two versions of applied.Settings, because the operator can crash between saving the record and
// changing the pool:
//
//   - recordBefore is saved ahead of the changes. It has every key that may be set in Ceph because of the spec.
//   - recordAfter is saved once the changes have succeeded. It drops the keys that were reset, and has the new values.
func (s State) planSettings(desired Desired, have pool.Detail) (changes kit.Each, recordBefore, recordAfter map[string]string) {
	old, recorded := s.recorded(have)
	want := desired.settings()

	// Ceph lowers min_size while a zone is lost, so the operator must neither set nor reset it.
	if s.Stretch {
		delete(want, "min_size")
		delete(old.Settings, "min_size")
	}

	recordBefore = map[string]string{}
	recordAfter = map[string]string{}

	// A setting that has left the spec returns to its default. Only recorded keys are reset, so a setting that the
	// user made in Ceph is left alone.
	for _, key := range slices.Sorted(maps.Keys(old.Settings)) {
		if _, wanted := want[key]; wanted {
			continue
		}
		recordBefore[key] = old.Settings[key]

		// An invalid value is not a removal. The pool keeps what it has, and the key stays in the record.
		if desired.ignored[key] != "" {
			recordAfter[key] = old.Settings[key]
			continue
		}

		current, reset := s.defaultOf(desired, have, key)
		if reset != "" && reset != current {
			changes = append(changes, set(desired.Name, setting{key, reset, "removed from " + desired.Field}))
		}
	}

	autoscaled := cmp.Or(want["pg_autoscale_mode"].value, have.AutoscaleMode) == "on"
	for _, key := range slices.Sorted(maps.Keys(want)) {
		wanted := want[key]
		current, _ := have.Setting(key)
		lastApplied, appliedBefore := old.Settings[key]
		isPGCount := key == "pg_num" || key == "pgp_num"
		hiddenByCeph := current == "" && !isPGCount

		// A pool that has no record is new or adopted. The PG count in its spec is not an edit, so it counts as applied.
		if isPGCount && !recorded {
			lastApplied = wanted.value
		}

		// The key is recorded before the change, so that it can be reset even after a crash. The value is recorded
		// afterwards, and only where Ceph cannot tell us what we applied.
		recordBefore[key] = lastApplied
		recordAfter[key] = ""
		if isPGCount || hiddenByCeph {
			recordAfter[key] = wanted.value
		}

		// With the autoscaler on, a PG count is applied once per edit. Undoing the autoscaler's work would split and
		// merge PGs forever.
		if isPGCount && autoscaled && lastApplied == wanted.value {
			continue
		}

		// If Ceph shows no value, the recorded one stands in for it. Otherwise every reconcile would set it again.
		if hiddenByCeph {
			current = lastApplied
		}
		if current == wanted.value {
			continue
		}

		// Ceph refuses a count below the pool's minimum, which the operator or a gateway may have chosen.
		if key == "pg_num" && desired.number(key) < have.Number("pg_num_min") && want["pg_num_min"].value == "" {
			changes = append(changes, set(desired.Name, setting{"pg_num_min", wanted.value, wanted.field}))
		}

		// The user is told about a change that moves data, and about one that replaces a value which the spec has
		// set before, because that may undo a change made in Ceph.
		var action kit.Action = set(desired.Name, wanted)
		if isPGCount {
			_, storedBytes := s.Stored(have.ID)
			message := fmt.Sprintf("%s of pool %s changed from %s to %s; part of its data (%s) is being moved",
				key, desired.Name, current, wanted.value, Size(storedBytes))
			action = kit.WithEvent{Then: action, Event: kit.Event{Reason: ReasonDataMovement, Message: message}}
		} else if appliedBefore {
			action = kit.WithEvent{Then: action, Event: options.Replaced(key+" of pool "+desired.Name, wanted.field)}
		}
		changes = append(changes, action)
	}

	return changes, recordBefore, recordAfter
}

// defaultOf returns a setting's current value, and the value to reset it to: the one that a new pool would have. reset is ""
// if the setting cannot be reset. The mons' configuration can change some of those defaults.
func (s State) defaultOf(desired Desired, have pool.Detail, key string) (current, reset string) {
	current, reset = have.Setting(key)

	switch key {
	case "min_size":
		minSize := desired.minSize()
		configured, _ := strconv.Atoi(s.Option("osd_pool_default_min_size"))
		if configured > 0 && desired.Spec.IsReplicated() {
			minSize = min(configured, desired.size())
		}
		reset = strconv.Itoa(minSize)
	case "pg_autoscale_mode":
		reset = cmp.Or(s.Option("osd_pool_default_pg_autoscale_mode"), "on")
	case "bulk":
		// The flag stays, like pg_num: without it, the autoscaler would merge the pool's PGs. Rook's chart sets the
		// flag and ours does not, so a reset would move data after a migration.
		reset = ""
	case "nodelete", "nopgchange", "nosizechange":
		reset = cmp.Or(s.Option("osd_pool_default_flag_"+key), reset)
	}

	return current, reset
}

// set returns the command that applies a setting to the named pool. Ceph's refusal is reported against the setting's field.
func set(name string, s setting) ceph.Change { return pool.Set(name, s.key, s.value).For(s.field) }
