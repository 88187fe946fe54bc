package store

import (
	"maps"
	"strings"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/cluster/options"
	"github.com/castellan-storage/castellan/internal/controller/object/store/spec"
	"github.com/castellan-storage/castellan/internal/kit"
)

// compareOptions returns how the mon config database differs from the gateways' desired options.
func (s state) compareOptions() options.Change {
	want := s.Config.Options
	if password := s.Config.Files[spec.KeystonePasswordFile]; password != nil && s.hasFormerPods() {
		// Rook's pods read the password from the config database. As a recorded option, it is removed once they are replaced.
		want = maps.Clone(want)
		want[spec.Option(s.Store, "rgw_keystone_admin_password")] = options.Value{Text: ceph.NewSecret(string(password)), FromSecret: true}
	}
	return options.Compare(want, s.pools.Config, s.record.Options)
}

// planOptions saves the record next, with its Options brought up to date, and applies the options.
//
// The record is saved before Ceph is changed. If the operator crashes in between, no option is in Ceph that the record
// lacks, and that would therefore never be removed. A second save notes that the options have been set, so that a value
// that Ceph has normalized is not taken for one that is yet to be set.
func (s state) planOptions(next applied) (plan kit.Plan) {
	change := s.compareOptions()
	plan.Events = change.Events

	beforeApply := next
	beforeApply.Options = change.Record
	plan.Do = append(plan.Do, s.save(beforeApply))

	if len(change.Set)+len(change.Remove) > 0 {
		plan.Do = append(plan.Do, options.Apply{Set: change.Set, Remove: change.Remove})
	}

	if change.After != nil {
		afterApply := next
		afterApply.Options = change.After
		plan.Do = append(plan.Do, s.save(afterApply))
	}
	return plan
}

// startupOptions returns the options whose change restarts the gateways: all except those of rgwConfig that Ceph
// applies at run time.
func (s state) startupOptions() map[string]string {
	startup := map[string]string{}
	for _, have := range s.pools.Config {
		want, ok := s.Config.Options[options.Option{Who: have.Who(), Name: have.Name}]
		if !ok {
			continue
		}

		fromRGWConfig := strings.HasPrefix(want.From, spec.UserOptionField)
		appliesWithoutRestart := fromRGWConfig && have.Runtime
		if !appliesWithoutRestart {
			startup[have.Name] = want.Text.Reveal()
		}
	}
	return startup
}
