package config

import (
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	cephconfig "github.com/castellan-storage/castellan/internal/ceph/config"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/cluster/options"
	"github.com/castellan-storage/castellan/internal/endpoints"
)

// database fakes the mon config database, including value normalization.
type database map[options.Option]string

func (db database) apply(c options.Change) (mutations int) {
	for _, s := range c.Set {
		v := s.Value.Text.Reveal()
		if v == "10G" {
			v = "10737418240"
		}
		db[s.Option] = v
		mutations++
	}
	for _, r := range c.Remove {
		delete(db, r.Option)
		mutations++
	}
	return mutations
}

func (db database) dump() []cephconfig.Option {
	var out []cephconfig.Option
	for o, v := range db {
		x := cephconfig.Option{Section: o.Who, Name: o.Name, Value: v}
		if s, mask, ok := strings.Cut(o.Who, "/"); ok {
			x.Section, x.Mask = s, mask
		}
		out = append(out, x)
	}
	return out
}

// settle reconciles until nothing changes, and fails if the fourth reconcile still changes something.
func settle(t *testing.T, db database, want map[options.Option]options.Value, record options.Record) options.Record {
	t.Helper()
	for range 4 {
		change := options.Compare(want, db.dump(), record)
		sameRecord := len(change.Record) == len(record)
		for k, e := range change.Record {
			sameRecord = sameRecord && record[k] == e
		}
		record = change.Record
		changed := db.apply(change)
		if change.After != nil {
			record = change.After
		}
		if changed == 0 && sameRecord {
			return record
		}
	}
	t.Fatalf("does not settle: %v", db)
	return nil
}

func TestSettingsAreSetOnceAndRemovedAgain(t *testing.T) {
	db := database{{Who: "osd", Name: "users_own"}: "1"}
	want := map[options.Option]options.Value{
		{Who: "global", Name: "osd_pool_default_size"}:  options.Plain("2"),
		{Who: "osd/class:ssd", Name: "bluestore_cache"}: options.Plain("10G"),
		{Who: "mgr", Name: "mgr/balancer/mode"}:         options.Plain("upmap"),
		{Who: "global", Name: "mon_cluster_log_file"}:   options.Plain(""),
	}
	record := settle(t, db, want, options.Record{})
	if got := db[options.Option{Who: "osd/class:ssd", Name: "bluestore_cache"}]; got != "10737418240" {
		t.Errorf("value %q, want 10G in bytes", got)
	}
	if c := options.Compare(want, db.dump(), record); len(c.Set)+len(c.Remove) != 0 {
		t.Errorf("a settled database is changed again: %+v", c)
	}

	// A manual change is reverted.
	db[options.Option{Who: "global", Name: "osd_pool_default_size"}] = "3"
	record = settle(t, db, want, record)
	if db[options.Option{Who: "global", Name: "osd_pool_default_size"}] != "2" {
		t.Error("a changed value stays")
	}

	// With an empty spec, only options that the operator set are removed.
	settle(t, db, map[options.Option]options.Value{}, record)
	if diff := cmp.Diff(database{{Who: "osd", Name: "users_own"}: "1"}, db); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func TestACrashBetweenRecordAndSetLosesNothing(t *testing.T) {
	db := database{}
	want := map[options.Option]options.Value{{Who: "global", Name: "debug_ms"}: options.Plain("1")}
	c := options.Compare(want, db.dump(), options.Record{})
	record := c.Record // stored; the process dies before the option is set
	record = settle(t, db, want, record)
	if db[options.Option{Who: "global", Name: "debug_ms"}] != "1" {
		t.Error("the option was never set")
	}

	// Crash after setting the option but before reading it back.
	afterSet := database{{Who: "global", Name: "debug_ms"}: "1"}
	settle(t, afterSet, map[options.Option]options.Value{}, record)
	if len(afterSet) != 0 {
		t.Errorf("left over: %v", afterSet)
	}
}

// The operator crashes after it has stored the record, but before it has set the option. Ceph still shows the old value, or
// none, which must not be mistaken for Ceph's way of writing the desired value.
func TestACrashBeforeTheOptionIsSet(t *testing.T) {
	for _, c := range []struct{ old, want string }{
		{old: "1", want: "2"},
		{old: "10", want: "10Gi"},
		{old: "x"},
		{},
	} {
		o := options.Option{Who: "global", Name: "bluestore_cache"}
		db := database{}
		if c.old != "" {
			db[o] = c.old
		}
		want := map[options.Option]options.Value{o: options.Plain(c.want)}
		record := settle(t, db, want, options.Compare(want, db.dump(), options.Record{}).Record)
		if options.Compare(want, db.dump(), record).Set != nil {
			t.Errorf("%q to %q: not steady", c.old, c.want)
		}
		if db[o] == c.old && c.old != "" || len(db) != 1 {
			t.Errorf("%q to %q: never set: %v", c.old, c.want, db)
		}
	}
}

func TestNoValueIsPrinted(t *testing.T) {
	s := options.Set{Option: options.Option{Who: "global", Name: "rgw_keystone_admin_password"}, Value: options.Value{Text: ceph.NewSecret("canary"), FromSecret: true}}
	if out := fmt.Sprintf("%v %+v %#v %s", s, s, s, s.String()); strings.Contains(out, "canary") {
		t.Error("a Set prints its value")
	}
	c := options.Compare(map[options.Option]options.Value{{Who: "global", Name: "x"}: {Text: ceph.NewSecret("canary"), FromSecret: true}}, nil, options.Record{})
	if strings.Contains(string(OptionsRecord.Data(c.Record)["record"]), "canary") {
		t.Error("the record holds a value")
	}
}

// nearfull <= backfillfull <= full must hold after each step, whether the ratios are lowered, reset, or moved apart.
func TestRatiosNeverCross(t *testing.T) {
	ratio := func(v float64) *float64 { return &v }
	for _, c := range []struct {
		spec   cephv1.StorageScopeSpec
		record options.Record
		// These are the ratios in Ceph at the start.
		full, back, near float64
	}{
		{
			spec: cephv1.StorageScopeSpec{FullRatio: ratio(0.8), BackfillFullRatio: ratio(0.75), NearFullRatio: ratio(0.7)},
			full: 0.95,
			back: 0.9,
			near: 0.85,
		},
		{
			spec:   cephv1.StorageScopeSpec{},
			record: options.Record{"ratio full": {Want: "0.8"}, "ratio backfillfull": {Want: "0.75"}, "ratio nearfull": {Want: "0.7"}},
			full:   0.8,
			back:   0.75,
			near:   0.7,
		},
		{
			spec: cephv1.StorageScopeSpec{FullRatio: ratio(0.99), BackfillFullRatio: ratio(0.5), NearFullRatio: ratio(0.4)},
			full: 0.95,
			back: 0.9,
			near: 0.85,
		},
	} {
		now := map[string]float64{"full": c.full, "backfillfull": c.back, "nearfull": c.near}
		steps, entries := planRatios(c.spec, cephosd.Map{FullRatio: c.full, BackfillfullRatio: c.back, NearfullRatio: c.near}, c.record)
		if len(steps) != 3 {
			t.Errorf("%v, want three steps", steps)
		}
		for _, r := range steps {
			now[r.Name] = r.Value
			if now["nearfull"] > now["backfillfull"] || now["backfillfull"] > now["full"] {
				t.Errorf("%v crosses: %v", r, now)
			}
		}
		if left, _ := planRatios(c.spec, cephosd.Map{FullRatio: now["full"], BackfillfullRatio: now["backfillfull"], NearfullRatio: now["nearfull"]}, entries); len(left) != 0 {
			t.Errorf("steps after the first plan = %v, want none", left)
		}
	}
}

// A manually set ratio is kept; a ratio set by the spec is reset when removed from it.
func TestRatioOwnership(t *testing.T) {
	full := func(v float64) cephv1.StorageScopeSpec { return cephv1.StorageScopeSpec{FullRatio: &v} }
	recorded := func(v string) options.Record { return options.Record{"ratio full": {Want: v}} }
	for _, c := range []struct {
		name        string
		spec        cephv1.StorageScopeSpec
		record      options.Record
		inCeph      float64
		want        []Ratio
		wantEntries options.Record
	}{
		{name: "never set", spec: cephv1.StorageScopeSpec{}, inCeph: 0.95, wantEntries: options.Record{}},
		{name: "set by hand", spec: cephv1.StorageScopeSpec{}, inCeph: 0.97, wantEntries: options.Record{}},
		{name: "new in the spec", spec: full(0.97), inCeph: 0.95, want: []Ratio{{"full", 0.97}}, wantEntries: recorded("0.97")},
		{
			name:        "in the spec and already applied",
			spec:        full(0.97),
			record:      recorded("0.97"),
			inCeph:      0.9700000286102295,
			wantEntries: recorded("0.97"),
		},
		{
			name:        "removed from the spec",
			spec:        cephv1.StorageScopeSpec{},
			record:      recorded("0.97"),
			inCeph:      0.9700000286102295,
			want:        []Ratio{{"full", 0.95}},
			wantEntries: recorded("0.97"),
		},
		{name: "removed from the spec and already reset", spec: cephv1.StorageScopeSpec{}, record: recorded("0.97"), inCeph: 0.95, wantEntries: options.Record{}},
		{
			name:        "removed from the spec, and set by hand since",
			spec:        cephv1.StorageScopeSpec{},
			record:      recorded("0.97"),
			inCeph:      0.98,
			wantEntries: options.Record{},
		},
	} {
		got, entries := planRatios(c.spec, cephosd.Map{FullRatio: c.inCeph, BackfillfullRatio: 0.9, NearfullRatio: 0.85}, c.record)
		if diff := cmp.Diff(c.want, got) + cmp.Diff(c.wantEntries, entries); diff != "" {
			t.Errorf("%s: %s", c.name, diff)
		}
	}
}

// spec.cephConfig overrides a default and has its option names normalized, and encryption sets the secure modes.
func TestBase(t *testing.T) {
	spec := cephv1.ClusterSpec{
		CephConfig: map[string]map[string]string{"global": {"mon allow pool delete": "false"}, "osd.3": {"debug-osd": "10"}},
		Network:    cephv1.NetworkSpec{Connections: &cephv1.ConnectionsSpec{Encryption: &cephv1.EncryptionSpec{Enabled: true}}},
	}
	got := desiredOptions(&cephv1.CephCluster{Spec: spec}, endpoints.List{}, nil)
	for o, v := range map[options.Option]string{
		{Who: "global", Name: "mon_allow_pool_delete"}: "false", {Who: "osd.3", Name: "debug_osd"}: "10", {Who: "global", Name: "ms_client_mode"}: "secure",
		{Who: "global", Name: "ms_mon_service_mode"}: "secure", {Who: "global", Name: "ms_mon_cluster_mode"}: "secure",
	} {
		if got[o].Text.Reveal() != v {
			t.Errorf("%s = %q, want %q", o, got[o].Text.Reveal(), v)
		}
	}
}

// Kernel clients default to msgr1, so requiring msgr2 must set ms_mode. Nothing else may, because
// kernels before 5.11 reject the option.
func TestKernelClientMessengerMode(t *testing.T) {
	for name, c := range map[string]struct {
		connections *cephv1.ConnectionsSpec
		want        string
	}{
		"by default":    {},
		"required":      {connections: &cephv1.ConnectionsSpec{RequireMsgr2: true}, want: "ms_mode=prefer-crc"},
		"both versions": {connections: &cephv1.ConnectionsSpec{}},
		"compressed": {
			connections: &cephv1.ConnectionsSpec{Compression: &cephv1.CompressionSpec{Enabled: true}},
			want:        "ms_mode=prefer-crc",
		},
		"encrypted": {connections: &cephv1.ConnectionsSpec{Encryption: &cephv1.EncryptionSpec{Enabled: true}}, want: "ms_mode=secure"},
	} {
		spec := cephv1.ClusterSpec{Network: cephv1.NetworkSpec{Connections: c.connections}}
		v, set := defaultOptions(&cephv1.CephCluster{Spec: spec}, endpoints.List{})[options.Option{Who: "global", Name: "rbd_default_map_options"}]
		if set != (c.want != "") || set && v.Text.Reveal() != c.want {
			t.Errorf("%s: rbd_default_map_options is %q, want %q", name, v.Text.Reveal(), c.want)
		}
	}
}

// Address ranges apply only to the host network; a pod-network daemon has no address in them and
// would not start.
func TestAddressRangesCountOnTheHostNetwork(t *testing.T) {
	ranges := &cephv1.AddressRangesSpec{Public: cephv1.CIDRList{"192.0.2.0/24", "198.51.100.0/24"}, Cluster: cephv1.CIDRList{"203.0.113.0/24"}}
	for _, c := range []struct {
		net  cephv1.NetworkSpec
		want map[string]string
	}{
		{net: cephv1.NetworkSpec{AddressRanges: ranges}, want: map[string]string{}},
		{net: cephv1.NetworkSpec{Provider: "host"}, want: map[string]string{}},
		{
			net:  cephv1.NetworkSpec{Provider: "host", AddressRanges: ranges},
			want: map[string]string{"public_network": "192.0.2.0/24,198.51.100.0/24", "cluster_network": "203.0.113.0/24"},
		},
		{
			net:  cephv1.NetworkSpec{HostNetwork: true, AddressRanges: &cephv1.AddressRangesSpec{Public: ranges.Public[:1]}},
			want: map[string]string{"public_network": "192.0.2.0/24"},
		},
	} {
		got := map[string]string{}
		for o, v := range desiredOptions(&cephv1.CephCluster{Spec: cephv1.ClusterSpec{Network: c.net}}, endpoints.List{}, nil) {
			if strings.HasSuffix(o.Name, "_network") {
				got[o.Name] = v.Text.Reveal()
			}
		}
		if diff := cmp.Diff(c.want, got); diff != "" {
			t.Errorf("%+v: %s", c.net, diff)
		}
	}
}
