package store

import (
	"maps"
	"strings"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/cluster/options"
	"github.com/castellan-storage/castellan/internal/controller/object/store/spec"
	"github.com/castellan-storage/castellan/internal/kit"
)

func (s state) compareOptions() options.Change {
	want := s.Config.Options
	if password := s.Config.Files[spec.KeystonePasswordFile]; password != nil && s.hasFormerPods() {
		// Rook's pods read the password from the config database. As a recorded option, it is removed once they are replaced.
		want = maps.Clone(want)
		want[spec.Option(s.Store, "rgw_keystone_admin_password")] = options.Value{Text: ceph.NewSecret(string(password)), FromSecret: true}
	}
	return options.Compare(want, s.pools.Config, s.record.Options)
}

// planOptions saves r and applies the options.
func (s state) planOptions(r applied) (p kit.Plan) {
	change := s.compareOptions()
	r.Options = change.Record
	p.Events = change.Events
	p.Do = append(p.Do, s.save(r))
	if len(change.Set)+len(change.Remove) > 0 {
		p.Do = append(p.Do, options.Apply{Set: change.Set, Remove: change.Remove})
	}
	r.Options = change.After
	if change.After != nil {
		p.Do = append(p.Do, s.save(r))
	}
	return p
}

// startupOptions returns all options except those of rgwConfig that Ceph applies at run time.
func (s state) startupOptions() map[string]string {
	out := map[string]string{}
	for _, have := range s.pools.Config {
		want, ok := s.Config.Options[options.Option{Who: have.Who(), Name: have.Name}]
		if ok && (!have.Runtime || !strings.HasPrefix(want.From, spec.UserOptionField)) {
			out[have.Name] = want.Text.Reveal()
		}
	}
	return out
}
