// Package options reconciles options in the mon config database. It records the options it sets, so
// that it can remove them once they are no longer desired, and never touches other options.
package options

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"maps"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/ceph"
	cephconfig "github.com/castellan-storage/castellan/internal/ceph/config"
	"github.com/castellan-storage/castellan/internal/kit"
)

// Option names one setting: a section (global, mon, osd.3, client.rgw.a) and an
// option's name with underscores.
type Option struct{ Who, Name string }

// String returns "<who> <name>", as used in messages and record keys.
func (o Option) String() string { return o.Who + " " + o.Name }

// Value is an option's value. Text is redacted because it may come from a Secret.
type Value struct {
	Text ceph.Secret
	// FromSecret keeps the value out of messages.
	FromSecret bool
	// From names the field or object that sets the value.
	From string
	// Unresolved means that the value cannot be read. The option keeps its value in Ceph.
	Unresolved bool
	// Default marks a value that the operator chooses although no spec asks for it. It never replaces a value that somebody
	// else has set, and never overrides one in a wider section; see yieldDefaults.
	Default bool
}

// Default returns a value that may appear in messages, and has the flag Value.Default.
func Default(s string) Value { return Value{Text: ceph.NewSecret(s), Default: true} }

// Replaced returns the event for a setting whose value in Ceph was replaced because of a field of a spec.
func Replaced(setting, field string) kit.Event {
	return kit.Event{Reason: "CephSettingReplaced", Message: "replaced the value of " + setting + " in Ceph; it is determined by " + field}
}

// Plain returns a value that may appear in messages.
func Plain(s string) Value { return Value{Text: ceph.NewSecret(s)} }

// Normalize normalizes an option name as Ceph does: spaces and dashes become underscores. Mgr module
// options (mgr/dashboard/ssl) are unchanged.
func Normalize(s string) string {
	s = strings.TrimSpace(s)
	if strings.Contains(s, "/") {
		return s
	}
	return strings.NewReplacer(" ", "_", "-", "_").Replace(s)
}

// Record tracks the options that the operator has set, by Option.String, so that it can remove them later.
type Record map[string]Entry

// Entry is one option in a Record. It has both the desired value and the value that Ceph reports, because Ceph
// normalizes values: 10G becomes 10737418240.
type Entry struct {
	// Want is the hash of the desired value.
	Want string `json:"desired"`
	// Have goes through three stages: "" until the option is set, setButNotReadBack until the next reconcile reads the
	// option from Ceph, and then the hash of the value that Ceph reports.
	Have string `json:"observed,omitempty"`
	// Restored is when the option was last set again because Ceph had lost its value, in seconds since 1970. Undone means that
	// Ceph has lost the value once more after that. Both end once Ceph keeps the value; see Change.HoldBackUndone.
	Restored int64 `json:"restored,omitempty"`
	Undone   bool  `json:"undone,omitempty"`
}

// Wants reports whether the entry was recorded for value.
func (e Entry) Wants(value string) bool { return e.Want == hash(value) }

// wrote reports whether a value in Ceph is the one that the operator has set. Until the value is read back, its normalized
// form is unknown, so any value counts.
func (e Entry) wrote(value string) bool {
	return e.Wants(value) || e.Have == hash(value) || e.Have == setButNotReadBack
}

func hash(s string) string {
	sum := sha256.Sum256([]byte(s))
	return hex.EncodeToString(sum[:16])
}

// Set is the action that sets an option. The option must be in the stored record before it runs.
type Set struct {
	Option Option
	Value  Value
}

// String implements kit.Action.
func (s Set) String() string { return "setting " + s.Option.String() }

func (s Set) replacedEvent() kit.Event {
	return Replaced(s.Option.String(), cmp.Or(s.Value.From, "the spec"))
}

// Do sends the command. Ceph echoes rejected values, so its error text is dropped for values from
// Secrets.
func (s Set) Do(ctx context.Context, commander ceph.Commander) error {
	if !s.Value.FromSecret {
		return cephconfig.Set(s.Option.Who, s.Option.Name, s.Value.Text.Reveal(), false).Do(ctx, commander)
	}

	err := cephconfig.SetSecret(s.Option.Who, s.Option.Name, s.Value.Text).Do(ctx, commander)
	if errno := ceph.Errno(err); errno != 0 {
		return &ceph.Error{Prefix: "config set", Errno: errno}
	}
	return err
}

// isRefusal reports whether Ceph permanently rejected an option or its value.
func isRefusal(err error) bool {
	errno := ceph.Errno(err)
	return errno == syscall.EINVAL || errno == syscall.ENOENT
}

// Describe names an option for a message, by the field or object that sets it.
func Describe(option Option, value Value) string {
	switch {
	case value.From == "":
		return option.String()
	case strings.Contains(value.From, option.Name):
		return value.From
	}
	return value.From + ": " + option.String()
}

// refusal describes a rejected option: its source, and Ceph's error unless that could contain a
// secret.
func (s Set) refusal(err error) string {
	from := Describe(s.Option, s.Value)
	if s.Value.FromSecret {
		return from + ": Ceph rejected the option or the value in the Secret"
	}
	if cephErr, ok := errors.AsType[*ceph.Error](err); ok && cephErr.Status != "" {
		return from + ": " + cephErr.Status
	}
	return from + ": " + err.Error()
}

// Remove is the removal of an option, which Apply carries out.
type Remove struct{ Option Option }

// String implements kit.Action.
func (r Remove) String() string { return "removing " + r.Option.String() }

// Change is the set of option changes for one reconcile.
type Change struct {
	Set    []Set
	Remove []Remove
	// Record is stored before any option is set. It keeps removed options until they are gone from
	// Ceph.
	Record Record
	// After is the record to store once all of Set is applied, or nil if Set is empty. Until then,
	// a value that Ceph normalized is indistinguishable from one that was never set.
	After Record
	// Events report each option in Set that overwrites a value which somebody else has set.
	Events []kit.Event
}

// setButNotReadBack is the value of Entry.Have between setting an option and reading it back.
const setButNotReadBack = "set"

// Compare returns the changes needed to reach want. have is the config database; record lists the
// options set earlier.
func Compare(want map[Option]Value, have []cephconfig.Option, record Record) Change {
	inCeph := map[Option]string{}
	for _, o := range have {
		inCeph[Option{o.Who(), o.Name}] = o.Value
	}
	want, record = yieldDefaults(want, inCeph, record)

	change := Change{Record: Record{}}
	for _, option := range slices.SortedFunc(maps.Keys(want), byName) {
		desired := want[option].Text.Reveal()
		old, recorded := record[option.String()]

		if want[option].Unresolved {
			if recorded {
				change.Record[option.String()] = old
			}
			continue
		}

		current, present := inCeph[option]
		entry := old
		entry.Want = hash(desired)
		sameAsRecorded := recorded && old.Want == entry.Want

		// Ceph may show the value that was set in a normalized form, and may omit an empty one. Neither is a reason to set
		// the option again.
		normalized := sameAsRecorded && (old.Have == hash(current) || old.Have == setButNotReadBack)
		inEffect := present && (Equal(current, desired) || normalized)
		emptyAndOmitted := !present && desired == "" && sameAsRecorded && old.Have != ""

		if inEffect {
			entry.Have = hash(current)
		} else if !emptyAndOmitted {
			entry.Have = ""
			change.Set = append(change.Set, Set{Option: option, Value: want[option]})
			if present && want[option].Default {
				// A default is replacing the value that the spec used to ask for. If Set fails, the next reconcile must
				// still recognize that value as the operator's, or yieldDefaults would leave it in place.
				entry = old
			}

			// Overwriting somebody else's value is reported once. An unchanged entry means that this is a retry.
			retry := old == entry
			if present && !retry && !old.wrote(current) {
				change.Events = append(change.Events, Set{option, want[option]}.replacedEvent())
			}
		}

		change.Record[option.String()] = entry
	}

	// A recorded option that is no longer desired is removed, and stays in the record until Ceph no longer has it.
	for key, entry := range record {
		who, name, _ := strings.Cut(key, " ")
		option := Option{who, name}
		if _, stillDesired := want[option]; stillDesired {
			continue
		}
		if _, present := inCeph[option]; present {
			change.Remove = append(change.Remove, Remove{Option: option})
			change.Record[key] = entry
		}
	}

	change.After = change.recordAfter()
	slices.SortFunc(change.Remove, func(a, b Remove) int { return byName(a.Option, b.Option) })
	return change
}

// recordAfter returns the value of Change.After.
func (c Change) recordAfter() Record {
	if len(c.Set) == 0 {
		return nil
	}

	after := maps.Clone(c.Record)
	for _, set := range c.Set {
		entry := after[set.Option.String()]
		entry.Want = hash(set.Value.Text.Reveal())
		entry.Have = setButNotReadBack
		after[set.Option.String()] = entry
	}
	return after
}

// yieldDefaults returns copies of want and record in which the operator's defaults give way to other values:
//
//   - If somebody else has set the option to another value, the default is dropped. The option also leaves the record, so
//     that Compare does not remove that value.
//   - If a wider section has another value, in Ceph or in want, the default is dropped, because it would override that value.
func yieldDefaults(want map[Option]Value, inCeph map[Option]string, record Record) (map[Option]Value, Record) {
	kept := maps.Clone(want)
	record = maps.Clone(record)
	for option, wanted := range want {
		if !wanted.Default {
			continue
		}

		value := wanted.Text.Reveal()
		old := record[option.String()]
		current, present := inCeph[option]
		// A value that the operator set for an earlier spec is not somebody else's, so the default replaces it.
		leftBySpec := !old.Wants(value) && old.wrote(current)
		if present && !Equal(current, value) && !leftBySpec {
			delete(kept, option)
			delete(record, option.String())
		}

		for _, wider := range option.wider() {
			widerValue, widerIsSet := inCeph[wider]
			if desired, inSpec := want[wider]; inSpec {
				widerValue = desired.Text.Reveal()
				widerIsSet = true
			}
			if widerIsSet && !Equal(widerValue, value) {
				delete(kept, option)
			}
		}
	}
	return kept, record
}

// wider returns the option in the sections that o's section overrides: for client.rgw.a, these are global,
// client and client.rgw.
func (o Option) wider() []Option {
	if o.Who == "global" {
		return nil
	}
	all := []Option{{"global", o.Name}}
	for i, c := range o.Who {
		if c == '.' {
			all = append(all, Option{o.Who[:i], o.Name})
		}
	}
	return all
}

func byName(a, b Option) int { return strings.Compare(a.String(), b.String()) }

// Equal compares two values as Ceph would, parsing booleans and numbers.
func Equal(a, b string) bool {
	if a == b {
		return true
	}
	if x, errX := strconv.ParseBool(a); errX == nil {
		if y, errY := strconv.ParseBool(b); errY == nil {
			return x == y
		}
	}
	x, errX := strconv.ParseFloat(a, 64)
	y, errY := strconv.ParseFloat(b, 64)
	return errX == nil && errY == nil && x == y
}

// Apply sets and removes options. An option that Ceph rejects does not block the others.
type Apply struct {
	Set    []Set
	Remove []Remove
}

// String implements kit.Action.
func (s Apply) String() string {
	var parts []string
	for _, x := range s.Set {
		parts = append(parts, x.String())
	}
	for _, x := range s.Remove {
		parts = append(parts, x.String())
	}
	return strings.Join(parts, ", ")
}

// Steps lists the commands for a dry run.
func (s Apply) Steps() (steps kit.Each) {
	for _, x := range s.Set {
		value := ceph.Redacted
		if !x.Value.FromSecret {
			value = x.Value.Text.Reveal()
		}
		steps = append(steps, cephconfig.Set(x.Option.Who, x.Option.Name, value, false))
	}
	for _, x := range s.Remove {
		steps = append(steps, cephconfig.Remove(x.Option.Who, x.Option.Name))
	}
	return steps
}

// Kind is the metric label.
func (Apply) Kind() string { return "config" }

// Do sends each command as a separate effect.
func (s Apply) Do(ctx context.Context, commander ceph.Commander) error {
	var refused kit.Plan // only its Wait is used
	for _, set := range s.Set {
		err := kit.Step(ctx, "config", set.String(), func(ctx context.Context) error { return set.Do(ctx, commander) })
		if isRefusal(err) {
			refused.Await(&kit.Wait{
				Reason: "CephRefusesSetting", Severity: cephv1.Blocked, For: time.Minute,
				Message: set.refusal(err),
				Remedy:  advice.Do("correct or remove the option"),
			})
		} else if err != nil {
			return err
		}
	}

	for _, removal := range s.Remove {
		remove := cephconfig.Remove(removal.Option.Who, removal.Option.Name)
		if err := kit.Step(ctx, "config", removal.String(), func(ctx context.Context) error { return remove.Do(ctx, commander) }); err != nil {
			return err
		}
	}

	if refused.Wait != nil {
		return kit.Waiting(*refused.Wait)
	}
	return nil
}
