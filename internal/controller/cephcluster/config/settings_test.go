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

func (d database) apply(c options.Change) (mutations int) {
	for _, s := range c.Set {
		v := s.Value.Text.Reveal()
		if v == "10G" {
			v = "10737418240"
		}
		d[s.Option] = v
		mutations++
	}
	for _, r := range c.Remove {
		delete(d, r.Option)
		mutations++
	}
	return mutations
}

func (d database) dump() []cephconfig.Option {
	var out []cephconfig.Option
	for o, v := range d {
		x := cephconfig.Option{Section: o.Who, Name: o.Name, Value: v}
		if s, mask, ok := strings.Cut(o.Who, "/"); ok {
			x.Section, x.Mask = s, mask
		}
		out = append(out, x)
	}
	return out
}

// settle reconciles until nothing changes, and fails after three attempts.
func settle(t *testing.T, d database, want map[options.Option]options.Value, rec options.Record) options.Record {
	t.Helper()
	for range 4 {
		c := options.Compare(want, d.dump(), rec)
		same := len(c.Record) == len(rec)
		for k, e := range c.Record {
			same = same && rec[k] == e
		}
		rec = c.Record
		changed := d.apply(c)
		if c.After != nil {
			rec = c.After
		}
		if changed == 0 && same {
			return rec
		}
	}
	t.Fatalf("does not settle: %v", d)
	return nil
}

func TestSettingsAreSetOnceAndRemovedAgain(t *testing.T) {
	d := database{{Who: "osd", Name: "users_own"}: "1"}
	want := map[options.Option]options.Value{
		{Who: "global", Name: "osd_pool_default_size"}:  options.Plain("2"),
		{Who: "osd/class:ssd", Name: "bluestore_cache"}: options.Plain("10G"),
		{Who: "mgr", Name: "mgr/balancer/mode"}:         options.Plain("upmap"),
		{Who: "global", Name: "mon_cluster_log_file"}:   options.Plain(""),
	}
	rec := settle(t, d, want, options.Record{})
	if got := d[options.Option{Who: "osd/class:ssd", Name: "bluestore_cache"}]; got != "10737418240" {
		t.Errorf("value %q", got)
	}
	if c := options.Compare(want, d.dump(), rec); len(c.Set)+len(c.Remove) != 0 {
		t.Errorf("a settled database is changed again: %+v", c)
	}
	// A manual change is reverted.
	d[options.Option{Who: "global", Name: "osd_pool_default_size"}] = "3"
	rec = settle(t, d, want, rec)
	if d[options.Option{Who: "global", Name: "osd_pool_default_size"}] != "2" {
		t.Error("a changed value stays")
	}
	// With an empty spec, only options that the operator set are removed.
	settle(t, d, map[options.Option]options.Value{}, rec)
	if diff := cmp.Diff(database{{Who: "osd", Name: "users_own"}: "1"}, d); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func TestACrashBetweenRecordAndSetLosesNothing(t *testing.T) {
	d := database{}
	want := map[options.Option]options.Value{{Who: "global", Name: "debug_ms"}: options.Plain("1")}
	c := options.Compare(want, d.dump(), options.Record{})
	rec := c.Record // stored; the process dies before the option is set
	rec = settle(t, d, want, rec)
	if d[options.Option{Who: "global", Name: "debug_ms"}] != "1" {
		t.Error("the option was never set")
	}
	// Crash after setting the option but before reading it back.
	d2 := database{{Who: "global", Name: "debug_ms"}: "1"}
	settle(t, d2, map[options.Option]options.Value{}, rec)
	if len(d2) != 0 {
		t.Errorf("left over: %v", d2)
	}
}

// A crash between the record and the option, where Ceph shows an older value, or shows
// nothing for an empty one.
func TestACrashBeforeTheOptionIsSet(t *testing.T) {
	for _, c := range []struct{ old, want string }{{"1", "2"}, {"10", "10Gi"}, {"x", ""}, {"", ""}} {
		o := options.Option{Who: "global", Name: "bluestore_cache"}
		d := database{}
		if c.old != "" {
			d[o] = c.old
		}
		want := map[options.Option]options.Value{o: options.Plain(c.want)}
		rec := settle(t, d, want, options.Compare(want, d.dump(), options.Record{}).Record)
		if options.Compare(want, d.dump(), rec).Set != nil {
			t.Errorf("%q to %q: not steady", c.old, c.want)
		}
		if d[o] == c.old && c.old != "" || len(d) != 1 {
			t.Errorf("%q to %q: never set: %v", c.old, c.want, d)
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

func TestRatiosNeverCross(t *testing.T) {
	f := func(v float64) *float64 { return &v }
	for _, c := range []struct {
		want             cephv1.StorageScopeSpec
		record           options.Record
		full, back, near float64
	}{
		{cephv1.StorageScopeSpec{FullRatio: f(0.8), BackfillFullRatio: f(0.75), NearFullRatio: f(0.7)}, nil, 0.95, 0.9, 0.85},
		{cephv1.StorageScopeSpec{}, options.Record{"ratio full": {Want: "0.8"}, "ratio backfillfull": {Want: "0.75"}, "ratio nearfull": {Want: "0.7"}}, 0.8, 0.75, 0.7},
		{cephv1.StorageScopeSpec{FullRatio: f(0.99), BackfillFullRatio: f(0.5), NearFullRatio: f(0.4)}, nil, 0.95, 0.9, 0.85},
	} {
		now := map[string]float64{"full": c.full, "backfillfull": c.back, "nearfull": c.near}
		steps, entries := planRatios(c.want, cephosd.Map{FullRatio: c.full, BackfillfullRatio: c.back, NearfullRatio: c.near}, c.record)
		if len(steps) != 3 {
			t.Errorf("%v, want three steps", steps)
		}
		for _, r := range steps {
			now[r.Name] = r.Value
			if now["nearfull"] > now["backfillfull"] || now["backfillfull"] > now["full"] {
				t.Errorf("%v crosses: %v", r, now)
			}
		}
		if left, _ := planRatios(c.want, cephosd.Map{FullRatio: now["full"], BackfillfullRatio: now["backfillfull"], NearfullRatio: now["nearfull"]}, entries); len(left) != 0 {
			t.Errorf("left: %v", left)
		}
	}
}

// A manually set ratio is kept; a ratio set by the spec is reset when removed from it.
func TestRatioOwnership(t *testing.T) {
	full := func(v float64) cephv1.StorageScopeSpec { return cephv1.StorageScopeSpec{FullRatio: &v} }
	noted := func(v string) options.Record { return options.Record{"ratio full": {Want: v}} }
	for _, c := range []struct {
		name    string
		spec    cephv1.StorageScopeSpec
		record  options.Record
		now     float64
		want    []Ratio
		entries options.Record
	}{
		{"nobody's", cephv1.StorageScopeSpec{}, nil, 0.95, nil, options.Record{}},
		{"set by hand", cephv1.StorageScopeSpec{}, nil, 0.97, nil, options.Record{}},
		{"the spec's", full(0.97), nil, 0.95, []Ratio{{"full", 0.97}}, noted("0.97")},
		{"the spec's, and so it is", full(0.97), noted("0.97"), 0.9700000286102295, nil, noted("0.97")},
		{"no longer the spec's", cephv1.StorageScopeSpec{}, noted("0.97"), 0.9700000286102295, []Ratio{{"full", 0.95}}, noted("0.97")},
		{"taken back", cephv1.StorageScopeSpec{}, noted("0.97"), 0.95, nil, options.Record{}},
		{"no longer the spec's, and set by hand since", cephv1.StorageScopeSpec{}, noted("0.97"), 0.98, nil, options.Record{}},
	} {
		got, entries := planRatios(c.spec, cephosd.Map{FullRatio: c.now, BackfillfullRatio: 0.9, NearfullRatio: 0.85}, c.record)
		if diff := cmp.Diff(c.want, got) + cmp.Diff(c.entries, entries); diff != "" {
			t.Errorf("%s: %s", c.name, diff)
		}
	}
}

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
		k    *cephv1.ConnectionsSpec
		want string
	}{
		"by default":    {nil, ""},
		"required":      {&cephv1.ConnectionsSpec{RequireMsgr2: true}, "ms_mode=prefer-crc"},
		"both versions": {&cephv1.ConnectionsSpec{}, ""},
		"compressed":    {&cephv1.ConnectionsSpec{Compression: &cephv1.CompressionSpec{Enabled: true}}, "ms_mode=prefer-crc"},
		"encrypted":     {&cephv1.ConnectionsSpec{Encryption: &cephv1.EncryptionSpec{Enabled: true}}, "ms_mode=secure"},
	} {
		spec := cephv1.ClusterSpec{Network: cephv1.NetworkSpec{Connections: c.k}}
		v, set := defaultOptions(&cephv1.CephCluster{Spec: spec}, endpoints.List{})[options.Option{Who: "global", Name: "rbd_default_map_options"}]
		if set != (c.want != "") || set && v.Text.Reveal() != c.want {
			t.Errorf("%s: rbd_default_map_options is %q", name, v.Text.Reveal())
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
		{cephv1.NetworkSpec{AddressRanges: ranges}, map[string]string{}},
		{cephv1.NetworkSpec{Provider: "host"}, map[string]string{}},
		{cephv1.NetworkSpec{Provider: "host", AddressRanges: ranges}, map[string]string{"public_network": "192.0.2.0/24,198.51.100.0/24", "cluster_network": "203.0.113.0/24"}},
		{cephv1.NetworkSpec{HostNetwork: true, AddressRanges: &cephv1.AddressRangesSpec{Public: ranges.Public[:1]}}, map[string]string{"public_network": "192.0.2.0/24"}},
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
