package config

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/cluster/options"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
)

func TestParseConf(t *testing.T) {
	const conf = `# a comment
osd memory target = 4G ; why
[osd]
bluestore-cache-size="1 2"
long = a \
 b
nonsense
[osd.3]
debug_osd = 5#6
[
`
	got, bad := parseConf(conf)

	want := []setting{
		{section: "global", name: "osd_memory_target", value: "4G"},
		{section: "osd", name: "bluestore_cache_size", value: "1 2"},
		{section: "osd", name: "long", value: "a   b"},
		{section: "osd.3", name: "debug_osd", value: "5#6"},
	}
	if diff := cmp.Diff(want, got, cmp.AllowUnexported(setting{})); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	if diff := cmp.Diff([]int{7, 10}, bad); diff != "" {
		t.Errorf("bad lines (-want +got):\n%s", diff)
	}
}

func TestBadLinesAreNumberedAsInTheFile(t *testing.T) {
	_, bad := parseConf("a = 1 \\\n2 \\\n3\nbad \\\nstill bad\nbad again\n")
	if diff := cmp.Diff([]int{4, 6}, bad); diff != "" {
		t.Errorf("bad lines (-want +got):\n%s", diff)
	}
}

// Per-node ConfigMaps become options for that host's OSDs. Mistakes in them are reported, but a ConfigMap that a node
// has written (local-device-node1) is ignored.
func TestNodeSettings(t *testing.T) {
	opts, problems := nodeSettings([]Override{
		{
			Name: "rook-config-override-node1.example.com",
			Conf: "[global]\nosd_memory_target = 4G\n[osd]\nosd_max_backfills = 2\nosd_recovery_sleep = 1\n[osd.3]\ndebug_osd = 5\n[mon]\ndebug_mon = 5\n",
		},
		{Name: "something-else"},
		{Name: "local-device-node1", Conf: "[osd.3]\ndebug_osd = 20\n"},
		{Name: "rook-config-override-node2", Conf: "what\n"},
	}, Override{Name: "rook-config-override", Conf: "[osd]\nosd recovery sleep = 0\n"})

	got := map[options.Option]string{}
	for o, v := range opts {
		got[o] = v.Text.Reveal() + " from " + v.From
	}
	from := " from ConfigMap rook-config-override-node1.example.com"
	want := map[options.Option]string{
		{Who: "osd/host:node1-example-com", Name: "osd_memory_target"}: "4G" + from,
		{Who: "osd/host:node1-example-com", Name: "osd_max_backfills"}: "2" + from,
		{Who: "osd.3", Name: "debug_osd"}:                              "5" + from,
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}

	wantProblems := []string{
		"ConfigMap rook-config-override-node1.example.com: osd_recovery_sleep is also in ConfigMap rook-config-override, which takes precedence",
		"ConfigMap rook-config-override-node1.example.com: section [mon] does not apply to OSDs; use [global], [osd] or [osd.<id>]",
		"ConfigMap rook-config-override-node2: line 1 is neither a section nor key = value",
		"ConfigMap something-else: it has the label node.config.rook.io/osd, but its name is not rook-config-override-<node>",
	}
	if diff := cmp.Diff(wantProblems, problems); diff != "" {
		t.Errorf("problems (-want +got):\n%s", diff)
	}
}

// The spec's value wins.
func TestMerge(t *testing.T) {
	o := options.Option{Who: "osd.3", Name: "debug_osd"}
	if got := merge(map[options.Option]options.Value{o: options.Plain("1")}, map[options.Option]options.Value{o: options.Plain("2")}); got[o].Text.Reveal() != "1" {
		t.Errorf("got %q, want the spec's 1", got[o].Text.Reveal())
	}
}

// fakeMons refuse the options whose names begin with "bad" and quote the value, as real mons do. set lists the others.
type fakeMons struct{ set []string }

func (m *fakeMons) do(_ context.Context, _ ceph.Target, cmd ceph.Command) (ceph.Reply, error) {
	value := fmt.Sprint(cmd.Args["value"])
	if s, ok := cmd.Args["value"].(ceph.Secret); ok {
		value = s.Reveal()
	}
	if n := fmt.Sprint(cmd.Args["name"]); strings.HasPrefix(n, "bad") {
		return ceph.Reply{}, &ceph.Error{Prefix: cmd.Prefix, Errno: 22, Status: "error parsing value: expected integer, got: '" + value + "'"}
	}
	m.set = append(m.set, fmt.Sprint(cmd.Args["name"]))
	return ceph.Reply{}, nil
}

// A rejected setting is reported with its source, values from Secrets are redacted, and later
// settings are still applied.
func TestRefusedSettings(t *testing.T) {
	mons := &fakeMons{}
	apply := options.Apply{Set: []options.Set{
		{Option: options.Option{Who: "global", Name: "bad_secret"}, Value: options.Value{Text: ceph.NewSecret("canary"), FromSecret: true, From: "spec.cephConfigFromSecret[global][bad secret]"}},
		{Option: options.Option{Who: "osd", Name: "bad_plain"}, Value: options.Value{Text: ceph.NewSecret("many"), From: "spec.cephConfig[osd][bad_plain]"}},
		{Option: options.Option{Who: "osd/host:n1", Name: "bad_node"}, Value: options.Value{Text: ceph.NewSecret("few"), From: "ConfigMap rook-config-override-n1"}},
		{Option: options.Option{Who: "global", Name: "good"}, Value: options.Plain("1")},
	}}

	err := apply.Do(t.Context(), ceph.Func(mons.do))
	wait, ok := err.(*kit.WaitError) //nolint:errorlint // the very error
	if !ok {
		t.Fatalf("error = %v, want a wait", err)
	}
	const remedy = " (remedy: correct or remove the option)"
	want := "spec.cephConfigFromSecret[global][bad secret]: global bad_secret: Ceph rejected the option or the value in the Secret" + remedy + "; also: " +
		"spec.cephConfig[osd][bad_plain]: error parsing value: expected integer, got: 'many'" + remedy + "; also: " +
		"ConfigMap rook-config-override-n1: osd/host:n1 bad_node: error parsing value: expected integer, got: 'few'" + remedy
	if diff := cmp.Diff(want, kit.Describe(wait.Wait.Problems()...)); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	if !wait.Wait.NeedsPerson() || strings.Contains(fmt.Sprintf("%v %+v", err, apply), "canary") {
		t.Errorf("error = %v, want a blocked wait that does not reveal the Secret's value", err)
	}
	if diff := cmp.Diff([]string{"good"}, mons.set); diff != "" {
		t.Errorf("set (-want +got):\n%s", diff)
	}
}

// An unreachable Ceph has not rejected the option.
func TestUnreachableIsNotRejection(t *testing.T) {
	apply := options.Apply{Set: []options.Set{{Option: options.Option{Who: "global", Name: "x"}, Value: options.Value{Text: ceph.NewSecret("canary"), FromSecret: true}}}}
	err := apply.Do(t.Context(), ceph.Func(func(context.Context, ceph.Target, ceph.Command) (ceph.Reply, error) {
		return ceph.Reply{}, &ceph.UnreachableError{Prefix: "config set", Err: context.DeadlineExceeded}
	}))
	if _, ok := err.(*kit.WaitError); ok || err == nil { //nolint:errorlint // the very error
		t.Errorf("error = %v, want a plain error and no wait", err)
	}
}

// An override that Ceph cannot read, and that the operator cannot or may not repair, is reported even if the mons are down.
func TestUnusableOverrideIsReportedWithoutMons(t *testing.T) {
	unterminated := map[string]string{"config": "[global]\na = b"}
	for name, cm := range map[string]*corev1.ConfigMap{
		"no key":     {},
		"a bad line": {Data: map[string]string{"config": "[global]\ncanary"}},
		"immutable":  {Data: unterminated, Immutable: new(true)},
		"paused":     {Data: unterminated, ObjectMeta: metav1.ObjectMeta{Labels: map[string]string{names.DoNotReconcileLabel: "true"}}},
	} {
		p := (&Controller{}).Plan(&cephv1.CephCluster{}, Observed{Override: cm})
		if len(p.Do) > 0 || p.Wait.Reason != "InvalidConfigOverride" || strings.Contains(p.Wait.Message, "canary") {
			t.Errorf("%s: %s, want only InvalidConfigOverride, without the file's text", name, p)
		}
	}
}

func TestSettingsDoNotWaitForTheNewline(t *testing.T) {
	p := (&Controller{}).Plan(&cephv1.CephCluster{}, Observed{
		Ready:    true,
		Override: &corev1.ConfigMap{Data: map[string]string{"config": "[global]\na = b"}},
		Desired:  map[options.Option]options.Value{{Who: "global", Name: "x"}: options.Plain("1")},
	})
	if each, _ := p.Do[0].(kit.Each); len(each) != 2 {
		t.Errorf("plan = %s, want the newline and the settings as independent actions", p)
	}
}
