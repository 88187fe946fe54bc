package config

import (
	"maps"
	"regexp"
	"slices"
	"strings"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	cephconfig "github.com/castellan-storage/castellan/internal/ceph/config"
	"github.com/castellan-storage/castellan/internal/cluster/options"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
)

// This file reports the options that Ceph accepts, but that have no effect.

// Reasons of names.ConditionCephSettingsApplied.
const (
	reasonUndone  = "CephUndoesSetting"
	reasonIgnored = "CephIgnoresSetting"
)

const (
	overrideRecovery = "osd_mclock_override_recovery_settings"
	mClockGuide      = "guides/ceph-settings.md#options-without-effect"
)

// The options that mClock, the default scheduler of OSDs, takes over. See Ceph's mClock Config Reference.
var (
	// recoveryLimits are removed by the OSDs unless overrideRecovery is set.
	recoveryLimits = regexp.MustCompile(`^osd_(max_backfills|recovery_max_active(_hdd|_ssd)?)$`)
	// shares are removed by the OSDs unless the profile is custom.
	shares = regexp.MustCompile(`^osd_mclock_scheduler_.*_(res|wgt|lim)$`)
	// sleeps stay in the database, but each OSD uses 0.
	sleeps = regexp.MustCompile(`^osd_(recovery|scrub|delete|snap_trim)_sleep(_hdd|_ssd|_hybrid)?$`)
)

// settingsApplied returns the condition with a warning for each wanted option that has no effect.
func settingsApplied(cl *cephv1.CephCluster, observed Observed, want map[options.Option]options.Value, record options.Record) kit.Condition {
	var conf []setting
	if observed.Override != nil {
		conf, _ = parseConf(observed.Override.Data[pods.OverrideKey]) // pods.CheckOverride reports its errors
	}

	var problems []cephv1.Problem
	for _, option := range slices.SortedFunc(maps.Keys(want), func(a, b options.Option) int { return strings.Compare(a.String(), b.String()) }) {
		value := want[option]

		var cause cephv1.Problem
		switch {
		case record[option.String()].Undone:
			cause = whyUndone(cl, option)
		case value.From == "" || value.Unresolved:
			continue // only what the user has asked for can disappoint
		case sleeps.MatchString(option.Name) && !options.Equal(value.Text.Reveal(), "0") && usesMClock(observed.Current, conf):
			cause = cephv1.Problem{
				Reason: reasonIgnored, Message: "the OSDs ignore it, because their scheduler, mClock, never sleeps",
				Remedy: advice.Do("remove it, and choose an osd_mclock_profile instead").Guide(mClockGuide),
			}
		case isOverridden(option, value, conf):
			cause = cephv1.Problem{
				Reason: reasonIgnored, Message: "ConfigMap " + observed.Override.Name + " has another value, which takes precedence",
				Remedy: advice.Do("remove the option from that ConfigMap, and restart the daemons").Guide("guides/ceph-settings.md#the-daemons-cephconf"),
			}
		default:
			continue
		}

		problem := cephv1.Problem{Reason: cause.Reason, Severity: cephv1.Warning, Message: options.Describe(option, value)}
		problems = append(problems, problem.Because(&cause))
	}
	return kit.Reporting(names.ConditionCephSettingsApplied, problems...)
}

// whyUndone explains why an option does not stay in Ceph's database.
func whyUndone(cl *cephv1.CephCluster, option options.Option) cephv1.Problem {
	set := func(name, value advice.Text) advice.Remedy {
		return advice.Do(`set %s to "%s" in spec.cephConfig.osd`, name, value).
			Kubectl(cl.Namespace, `patch cephcluster %s --type merge -p '{"spec":{"cephConfig":{"osd":{"%s":"%s"}}}}' `+names.FieldManagerFlag, cl.Name, name, value)
	}

	switch {
	case recoveryLimits.MatchString(option.Name):
		return cephv1.Problem{
			Reason: reasonUndone, Message: "the OSDs remove it, because their scheduler, mClock, chooses this limit",
			Remedy: set(overrideRecovery, "true").Then("or remove the option, and choose an osd_mclock_profile instead").Guide(mClockGuide),
		}
	case shares.MatchString(option.Name):
		return cephv1.Problem{
			Reason: reasonUndone, Message: "the OSDs remove it, because their mClock profile chooses this value",
			Remedy: set("osd_mclock_profile", "custom").Then("or remove the option").Guide(mClockGuide),
		}
	}
	return cephv1.Problem{
		Reason: reasonUndone, Message: "a daemon or another tool keeps removing or changing it in Ceph",
		Remedy: advice.Do("find the change in Ceph's history, and stop what makes it").Plugin(cl.Namespace, "ceph config log").Then("or remove the option"),
	}
}

// usesMClock reports whether no OSD has been given the other scheduler, in the database or in ceph.conf.
func usesMClock(database []cephconfig.Option, conf []setting) bool {
	inDatabase := slices.ContainsFunc(database, func(o cephconfig.Option) bool { return o.Name == "osd_op_queue" && o.Value == "wpq" })
	inConf := slices.ContainsFunc(conf, func(s setting) bool { return s.name == "osd_op_queue" && s.value == "wpq" })
	return !inDatabase && !inConf
}

// isOverridden reports whether ceph.conf has another value for all daemons that an option is meant for.
func isOverridden(option options.Option, value options.Value, conf []setting) bool {
	section, _, _ := strings.Cut(option.Who, "/")
	return slices.ContainsFunc(conf, func(s setting) bool {
		covers := s.section == "global" || strings.HasPrefix(section+".", s.section+".")
		return covers && s.name == option.Name && !options.Equal(s.value, value.Text.Reveal())
	})
}
