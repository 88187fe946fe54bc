package config

import (
	"maps"
	"slices"

	cephconfig "github.com/castellan-storage/castellan/internal/ceph/config"
	"github.com/castellan-storage/castellan/internal/cluster/options"
)

// fallback is an option that the operator sets unless somebody else has set it for any daemon.
type fallback struct {
	options.Option
	value string
}

// setByOperator reports whether the operator has set the option to this value, according to its record.
func (f fallback) setByOperator(record options.Record) bool {
	return record[f.String()].Wants(f.value)
}

// matches reports whether an option in Ceph is this one, with this value.
func (f fallback) matches(o cephconfig.Option) bool {
	return o.Name == f.Name && o.Who() == f.Who && options.Equal(o.Value, f.value)
}

// add returns the desired options and the record to pass to Compare. want has the desired options so far, and have those
// in Ceph. The option is added if it is needed and nobody else has set it. Otherwise it is left out of want, and Compare
// removes it from Ceph if it is still in the record.
func (f fallback) add(
	needed bool, want map[options.Option]options.Value, have []cephconfig.Option, record options.Record,
) (map[options.Option]options.Value, options.Record) {
	for o := range want {
		if o.Name == f.Name {
			return want, record // it has a desired value already
		}
	}

	inCeph := slices.DeleteFunc(slices.Clone(have), func(o cephconfig.Option) bool { return o.Name != f.Name })
	if len(inCeph) > 0 && !f.setByOperator(record) {
		return want, record // the user has set it first
	}

	changedByUser := slices.ContainsFunc(inCeph, func(o cephconfig.Option) bool { return o.Who() == f.Who && !options.Equal(o.Value, f.value) })
	if changedByUser {
		// The user has changed the operator's value. Without its entry in the record, Compare leaves the option alone.
		record = maps.Clone(record)
		delete(record, f.String())
		return want, record
	}

	// The option could hide a value that the user has set in another section.
	setElsewhere := slices.ContainsFunc(inCeph, func(o cephconfig.Option) bool { return o.Who() != f.Who })
	if !needed || setElsewhere {
		return want, record
	}

	withOption := map[options.Option]options.Value{f.Option: options.Plain(f.value)}
	maps.Copy(withOption, want)
	return withOption, record
}

// addShutdownTimeouts lets a stopping OSD serve until the mons have marked it down. If a drain stops a mon too, that
// takes an election of up to 18 s. The wait counts towards osd_fast_shutdown_timeout, after which the OSD would
// crash, so it is raised only together with lifting that limit. The pod's grace period limits the shutdown instead.
func addShutdownTimeouts(
	want map[options.Option]options.Value, have []cephconfig.Option, record options.Record,
) (map[options.Option]options.Value, options.Record) {
	noLimit := fallback{Who: "osd", Name: "osd_fast_shutdown_timeout", value: "0"}
	longerWait := fallback{Who: "osd", Name: "osd_mon_shutdown_timeout", value: "20"}

	// An option that already has the operator's value counts as set by the operator, so that a lost record is rebuilt.
	setByOthers := slices.DeleteFunc(slices.Clone(have), func(o cephconfig.Option) bool { return noLimit.matches(o) || longerWait.matches(o) })
	const alwaysNeeded = true
	withNoLimit, record := noLimit.add(alwaysNeeded, want, setByOthers, record)
	limitLifted := len(withNoLimit) > len(want) // noLimit was added, so the user has no limit of their own
	return longerWait.add(limitLifted, withNoLimit, setByOthers, record)
}
