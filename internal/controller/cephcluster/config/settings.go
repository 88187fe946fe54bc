// Package config reconciles Ceph configuration with the CephCluster spec: options in the mon
// config database, the full ratios, and require-osd-release.
//
// It removes options it has set once they are no longer desired, and never touches other options.
// Values from Secrets are written only to Ceph and, hashed, to RecordSecret.
package config

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"syscall"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	cephconfig "github.com/castellan-storage/castellan/internal/ceph/config"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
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
}

func plain(s string) Value { return Value{Text: ceph.NewSecret(s)} }

// name normalizes an option name as Ceph does: spaces and dashes become underscores. Mgr module
// options (mgr/dashboard/ssl) are unchanged.
func name(s string) string {
	s = strings.TrimSpace(s)
	if strings.Contains(s, "/") {
		return s
	}
	return strings.NewReplacer(" ", "_", "-", "_").Replace(s)
}

// base returns the default settings of every cluster. User settings override them.
func base(spec *cephv1.ClusterSpec) map[Option]Value {
	opts := map[Option]Value{
		{"global", "mon_allow_pool_delete"}:              plain("true"),
		{"global", "mon_allow_pool_size_one"}:            plain("true"),
		{"global", "mon_cluster_log_file"}:               plain(""),
		{"mon", "auth_allow_insecure_global_id_reclaim"}: plain("false"),
	}
	if spec.LogCollector.Enabled {
		opts[Option{"global", "log_to_file"}] = plain("true")
	}
	k := spec.Network.Connections
	encrypted := k != nil && k.Encryption != nil && k.Encryption.Enabled
	switch {
	case encrypted:
		for _, o := range []string{"ms_cluster_mode", "ms_service_mode", "ms_client_mode"} {
			opts[Option{"global", o}] = plain("secure")
		}
		opts[Option{"global", "rbd_default_map_options"}] = plain("ms_mode=secure")
	case pods.Msgr2Only(&spec.Network):
		// Kernel clients default to msgr1, which is disabled.
		opts[Option{"global", "rbd_default_map_options"}] = plain("ms_mode=prefer-crc")
	}
	if k != nil && k.Compression != nil && k.Compression.Enabled {
		opts[Option{"global", "ms_osd_compress_mode"}] = plain("force")
	}
	networks(&spec.Network, opts)
	return opts
}

// networks selects the addresses that host-network daemons use. On the pod network a daemon has a
// single address, which may be outside the ranges.
func networks(n *cephv1.NetworkSpec, opts map[Option]Value) {
	if n.AddressRanges == nil || !n.IsHost() {
		return
	}
	for name, ranges := range map[string]cephv1.CIDRList{"public_network": n.AddressRanges.Public, "cluster_network": n.AddressRanges.Cluster} {
		if len(ranges) == 0 {
			continue
		}
		list := make([]string, len(ranges))
		for i, r := range ranges {
			list[i] = string(r)
		}
		opts[Option{"global", name}] = Value{Text: ceph.NewSecret(strings.Join(list, ",")), From: "spec.network.addressRanges"}
	}
}

// desiredOptions overlays the user's settings on base. secrets holds the resolved
// cephConfigFromSecret values.
func desiredOptions(spec *cephv1.ClusterSpec, secrets map[Option]Value) map[Option]Value {
	opts := base(spec)
	for who, m := range spec.CephConfig {
		for k, v := range m {
			opts[Option{who, name(k)}] = Value{Text: ceph.NewSecret(v), From: fmt.Sprintf("spec.cephConfig[%s][%s]", who, k)}
		}
	}
	maps.Copy(opts, secrets)
	return opts
}

// Record tracks the options the operator has set so that it can remove them later. Each entry
// hashes both the desired value and the value Ceph reports, because Ceph normalizes values (10G
// becomes 10737418240).
type Record map[string]Entry

// Entry is one option in a Record. Have is empty until the option is set, then "set" until the
// value is read back from Ceph.
type Entry struct {
	Want string `json:"want"`
	Have string `json:"have,omitempty"`
}

func hash(s string) string {
	sum := sha256.Sum256([]byte(s))
	return hex.EncodeToString(sum[:16])
}

// ParseRecord decodes a record. An invalid record is an error, since ignoring it would lose track
// of options.
func ParseRecord(b []byte) (Record, error) {
	if len(b) == 0 {
		return Record{}, nil
	}
	var r Record
	if err := json.Unmarshal(b, &r); err != nil {
		return nil, fmt.Errorf("reading the record of Ceph settings: %w", err)
	}
	if r == nil {
		r = Record{}
	}
	return r, nil
}

// Bytes encodes the record as JSON.
func (r Record) Bytes() []byte {
	b, err := json.Marshal(r)
	if err != nil {
		// A map of strings always encodes.
		panic("encoding the record of Ceph settings: " + err.Error())
	}
	return b
}

// Set sets an option. The option is added to the record first.
type Set struct {
	Option Option
	Value  Value
}

// String implements kit.Action.
func (s Set) String() string { return "setting " + s.Option.String() }

// Do sends the command. Ceph echoes rejected values, so its error text is dropped for values from
// Secrets.
func (s Set) Do(ctx context.Context, conf cephconfig.Client) error {
	if !s.Value.FromSecret {
		return conf.Set(ctx, s.Option.Who, s.Option.Name, s.Value.Text.Reveal(), false)
	}
	err := conf.SetSecret(ctx, s.Option.Who, s.Option.Name, s.Value.Text)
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

// refusal describes a rejected option: its source, and Ceph's error unless that could contain a
// secret.
func (s Set) refusal(err error) string {
	from := s.Value.From
	if from == "" {
		from = s.Option.String()
	} else if !strings.Contains(from, s.Option.Name) {
		from += ": " + s.Option.String()
	}
	if s.Value.FromSecret {
		return from + ": Ceph rejected the option or the value in the Secret"
	}
	var cephErr *ceph.Error
	if errors.As(err, &cephErr) && cephErr.Status != "" {
		return from + ": " + cephErr.Status
	}
	return from + ": " + err.Error()
}

// Remove removes an option.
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
}

// isSet is the placeholder for Entry.Have until the value is read back.
const isSet = "set"

// Compare returns the changes needed to reach want. have is the config database; record lists the
// options set earlier.
func Compare(want map[Option]Value, have []cephconfig.Option, record Record) Change {
	shown := map[Option]string{}
	for _, o := range have {
		shown[Option{o.Who(), o.Name}] = o.Value
	}
	c := Change{Record: Record{}}
	for _, o := range slices.SortedFunc(maps.Keys(want), byName) {
		v := want[o].Text.Reveal()
		old, known := record[o.String()]
		if want[o].Unresolved {
			if known {
				c.Record[o.String()] = old
			}
			continue
		}
		now, present := shown[o]
		e := Entry{Want: hash(v), Have: old.Have}
		switch {
		case present && (equal(now, v) || known && old.Want == e.Want && (old.Have == hash(now) || old.Have == isSet)):
			e.Have = hash(now)
		case !present && v == "" && known && old.Want == e.Want && old.Have != "":
			// Ceph may omit an empty value.
		default:
			e.Have = ""
			c.Set = append(c.Set, Set{Option: o, Value: want[o]})
		}
		c.Record[o.String()] = e
	}
	for key, e := range record {
		who, n, _ := strings.Cut(key, " ")
		o := Option{who, n}
		if _, still := want[o]; still {
			continue
		}
		if _, present := shown[o]; present {
			c.Remove = append(c.Remove, Remove{Option: o})
			c.Record[key] = e
		}
	}
	if len(c.Set) > 0 {
		c.After = maps.Clone(c.Record)
	}
	for _, set := range c.Set {
		c.After[set.Option.String()] = Entry{Want: c.Record[set.Option.String()].Want, Have: isSet}
	}
	slices.SortFunc(c.Remove, func(a, b Remove) int { return byName(a.Option, b.Option) })
	return c
}

func byName(a, b Option) int { return strings.Compare(a.String(), b.String()) }

// equal compares two values as Ceph would, parsing booleans and numbers.
func equal(a, b string) bool {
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

// Ratio sets one of the full ratios.
type Ratio struct {
	// Name is full, backfillfull or nearfull.
	Name  string
	Value float64
}

func (r Ratio) change() ceph.Change {
	switch r.Name {
	case "full":
		return cephosd.SetFullRatio(r.Value)
	case "backfillfull":
		return cephosd.SetBackfillfullRatio(r.Value)
	}
	return cephosd.SetNearfullRatio(r.Value)
}

// Ceph's default ratios, restored when a ratio is removed from the spec.
const (
	defaultFull         = 0.95
	defaultBackfillFull = 0.90
	defaultNearFull     = 0.85
)

// ratioKey returns a ratio's record key, which cannot collide with a Ceph option.
func ratioKey(name string) string { return "ratio " + name }

// ratios returns the ratio changes, ordered so that near <= backfill <= full holds after every
// step, and the record entries for the spec's ratios. A ratio absent from the spec is reset to
// Ceph's default only if it still has the value the spec last set.
func ratios(s cephv1.StorageScopeSpec, m cephosd.Map, record Record) (out []Ratio, entries Record) {
	steps := []struct {
		name                 string
		requested            *float64
		have, otherwise, new float64
	}{
		{name: "full", requested: s.FullRatio, have: m.FullRatio, otherwise: defaultFull},
		{name: "backfillfull", requested: s.BackfillFullRatio, have: m.BackfillfullRatio, otherwise: defaultBackfillFull},
		{name: "nearfull", requested: s.NearFullRatio, have: m.NearfullRatio, otherwise: defaultNearFull},
	}
	entries = Record{}
	for i := range steps {
		st := &steps[i]
		entry := record[ratioKey(st.name)]
		asked, err := strconv.ParseFloat(entry.Want, 64)
		st.new = st.have
		switch {
		case st.requested != nil:
			st.new, entries[ratioKey(st.name)] = *st.requested, Entry{Want: strconv.FormatFloat(*st.requested, 'f', -1, 64)}
		case err == nil && !differ(st.have, asked) && differ(st.have, st.otherwise):
			st.new, entries[ratioKey(st.name)] = st.otherwise, entry
		}
	}
	for _, st := range steps { // raising starts at the top
		if differ(st.new, st.have) && st.new > st.have {
			out = append(out, Ratio{st.name, st.new})
		}
	}
	for _, st := range slices.Backward(steps) { // lowering at the bottom
		if differ(st.new, st.have) && st.new < st.have {
			out = append(out, Ratio{st.name, st.new})
		}
	}
	return out, entries
}

// differ compares ratios with a tolerance, because Ceph stores them with reduced precision.
func differ(a, b float64) bool { return math.Abs(a-b) > 1e-6 }
