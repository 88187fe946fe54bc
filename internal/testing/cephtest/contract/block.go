package contract

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/config"
	"github.com/castellan-storage/castellan/internal/ceph/crush"
	"github.com/castellan-storage/castellan/internal/ceph/images"
	"github.com/castellan-storage/castellan/internal/ceph/pool"
	"github.com/castellan-storage/castellan/internal/ceph/rbd"
	"github.com/castellan-storage/castellan/internal/ceph/tool"
)

func succeeds(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func (s *suite) poolDetail(t *testing.T, name string) pool.Detail {
	t.Helper()
	m, err := pool.Recent(t.Context(), ceph.Recently(s.c))
	succeeds(t, err)
	return m.Pools[name]
}

// customRules checks that a rule added to the binary map reads back and changes nothing else.
func (s *suite) customRules(t *testing.T) {
	c := crush.New(s.c)
	before, err := crush.Recent(t.Context(), ceph.Recently(s.c))
	succeeds(t, err)
	all, class := crush.Step{Op: "take", ItemName: "default"}, crush.Step{Op: "take", ItemName: "default~" + before.Devices[0].Class}
	emit := crush.Step{Op: "emit"}
	rules := []crush.Rule{
		{Name: "contract-two-step", Type: crush.TypeReplicated, Steps: []crush.Step{
			all, {Op: "choose_firstn", Type: "host"}, {Op: "choose_firstn", Num: 2, Type: "osd"}, emit}},
		{Name: "contract-hybrid", Type: crush.TypeReplicated, Steps: []crush.Step{
			class, {Op: "chooseleaf_firstn", Num: 1, Type: "host"}, emit, all, {Op: "chooseleaf_firstn", Type: "host"}, emit}},
		{Name: "contract-erasure", Type: crush.TypeErasure, Steps: []crush.Step{
			{Op: "set_chooseleaf_tries", Num: 5}, {Op: "set_choose_tries", Num: 100}, class, {Op: "chooseleaf_indep", Type: "host"}, emit}},
	}
	for i, want := range rules {
		if i == 2 { // leaves a free slot before the end
			s.apply(t, 0, crush.RenameRule(rules[0].Name, "contract-renamed"))
			s.apply(t, 0, crush.RemoveRule("contract-renamed"))
		}
		succeeds(t, c.AddRule(t.Context(), want))
		succeeds(t, c.AddRule(t.Context(), want))
		stored, err := c.Rules(t.Context())
		succeeds(t, err)
		got := slices.DeleteFunc(stored, func(r crush.Rule) bool { return r.Name != want.Name })
		if d := cmp.Diff([]crush.Rule{want}, got, cmpopts.IgnoreFields(crush.Rule{}, "ID"), cmpopts.IgnoreFields(crush.Step{}, "Item")); d != "" {
			t.Error(d)
		}
	}
	s.refused(t, syscall.EPERM, ceph.Cmd("osd setcrushmap", "prior_version", 1).WithIn(s.monOK(t, ceph.Cmd("osd getcrushmap")).Out))
	for _, r := range rules[1:] {
		s.apply(t, 0, crush.RemoveRule(r.Name))
	}
	after, err := crush.Recent(t.Context(), ceph.Recently(s.c))
	succeeds(t, err)
	if d := cmp.Diff(before, after); d != "" {
		t.Errorf("the map changed:\n%s", d)
	}
}

// poolSettings checks that settings read back as they were set, and can be cleared.
func (s *suite) poolSettings(t *testing.T) {
	const name = "contract-settings"
	s.monOK(t, ceph.Cmd("osd pool create", "pool", ".contract"))
	if s.poolDetail(t, ".contract").ID != 0 {
		t.Error("a pool with a leading dot was created without confirmation")
	}
	s.apply(t, 0, pool.SetProfile(name, pool.Profile{"k": "2", "m": "1", "stripe_unit": "16384"}))
	s.apply(t, 0, pool.Create(pool.Spec{Name: name, Type: "erasure", ECProfile: name, PGNum: 2, PGNumMax: 16}))
	if d := s.poolDetail(t, name); d.StripeWidth != 32768 || d.MinSize != 2 || d.Options["pg_num_max"] != 16.0 {
		t.Errorf("new pool: %+v", d)
	}
	for key, value := range map[string]string{
		"allow_ec_overwrites": "true", "fast_read": "true", "nodelete": "true", "compression_mode": "none", "csum_type": "xxhash64",
		"target_size_ratio": "0.123456789", "target_size_bytes": "1073741824", "min_size": "3",
	} {
		_, unset := s.poolDetail(t, name).Setting(key)
		for want := range strings.FieldsSeq(value + " " + unset) {
			s.apply(t, 0, pool.Set(name, key, want))
			if got, _ := s.poolDetail(t, name).Setting(key); got != want {
				t.Errorf("%s is %q, want %q", key, got, want)
			}
		}
	}
	prints(t, syscall.EINVAL.Error())(ceph.Errno(pool.New(s.c).Probe(t.Context(), name, "no_such_variable")), nil)
	s.apply(t, syscall.EINVAL, pool.Set(name, "pg_num_min", "8"))
	s.apply(t, 0, pool.Delete(name))
	s.apply(t, 0, pool.RemoveProfile(name))

	s.apply(t, 0, config.SetKey("contract-dump/a", []byte(`{"a":1}`)))
	prints(t, `map[contract-dump/a:{"a":1}]`)(config.RecentKeys(t.Context(), ceph.Recently(s.c), "contract-dump/"))
	s.apply(t, 0, config.RemoveKey("contract-dump/a"))
}

// useRBDPool creates a pool for the rest of the test.
func (s *suite) useRBDPool(t *testing.T, name string) {
	s.monOK(t, ceph.Cmd("osd pool create", "pool", name, "pg_num", 2, "pgp_num", 2, "pool_type", "replicated"))
	s.apply(t, 0, pool.EnableApplication(name, "rbd", true))
	t.Cleanup(func() { s.apply(t, 0, pool.Delete(name)) })
}

// rbd checks that what the rbd program creates is found without it, and can be destroyed.
func (s *suite) rbd(t *testing.T) {
	const name, data = "contract-rbd", "contract-rbd-data"
	ctx, objects, runner := t.Context(), s.c.(ceph.Objects), s.c.(tool.Runner)
	reader, client := images.New(objects), rbd.New(s.c)
	for _, p := range []string{name, data} {
		s.useRBDPool(t, p)
	}
	at := images.Location{Pool: name, Namespace: "ns"}
	for range 2 {
		succeeds(t, client.InitPool(ctx, name))
		succeeds(t, client.CreateNamespace(ctx, at))
	}
	if got, err := reader.Namespaces(ctx, name); err != nil || !slices.Equal(got, []string{"ns"}) {
		t.Errorf("namespaces: %v, %v", got, err)
	}
	for _, line := range []string{
		"create --image=parent --size=4 --data-pool=" + data, "snap create --image=parent --snap=s", "snap protect --image=parent --snap=s",
		"clone --image=parent --snap=s --dest=clone --dest-namespace=ns --dest-pool=" + name, "snap create --image=clone --snap=s",
		"trash move --image=parent", "group create --group=g",
	} {
		_, err := runner.Run(ctx, tool.Call{Program: "rbd", Args: strings.Fields(line + " --namespace=ns --pool=" + name)})
		succeeds(t, err)
	}
	if !s.poolDetail(t, name).HasFlag("selfmanaged_snaps") || !s.poolDetail(t, data).HasFlag("selfmanaged_snaps") {
		t.Error("an initialized pool and a data pool must have the flag selfmanaged_snaps")
	}
	list, err := reader.List(ctx, at)
	if err != nil || fmt.Sprint(list) != "[contract-rbd/ns/clone contract-rbd/ns/parent (in the trash)]" {
		t.Fatalf("images: %v, %v", list, err)
	}
	if got, err := objects.ListObjects(ctx, name, 2, images.IsBookkeeping); err != nil || len(got) != 2 || got[0].Namespace != "ns" {
		t.Errorf("objects: %v, %v", got, err)
	}
	if got, err := client.Watchers(ctx, list[0]); err != nil || len(got) > 0 {
		t.Errorf("watchers: %v, %v", got, err)
	}
	prints(t, "[]")(client.LockOwners(ctx, list[0]))
	prints(t, "")(reader.Metadata(ctx, at, "clone", ".rbd.csi.ceph.com/clientaddress/h/n"))
	succeeds(t, client.RemoveGroup(ctx, at, "g"))
	for i, want := range []images.Links{
		{DataPool: -1, ParentPool: s.poolDetail(t, name).ID, ParentNamespace: "ns", ParentID: list[1].ID},
		{DataPool: s.poolDetail(t, data).ID, ParentPool: -1},
	} {
		if got, err := reader.Links(ctx, list[i]); err != nil || got != want {
			t.Errorf("links of %s: %+v, %v; want %+v", list[i], got, err, want)
		}
		if err := client.RemoveNamespace(ctx, at); !errors.Is(err, syscall.EBUSY) {
			t.Errorf("removing the namespace of %s: %v, want EBUSY", list[i], err)
		}
		succeeds(t, client.Destroy(ctx, list[i]))
		succeeds(t, client.Destroy(ctx, list[i]))
	}
	succeeds(t, client.RemoveNamespace(ctx, at))
	succeeds(t, client.RemoveNamespace(ctx, at))
	if got, err := objects.ListObjects(ctx, name, 10, images.IsBookkeeping); err != nil || len(got) > 0 {
		t.Errorf("objects left: %v, %v", got, err)
	}
	_, err = runner.Run(ctx, tool.Call{Program: "rbd", Args: []string{"create", "--image=idle", "--size=9", "--pool=" + name}})
	succeeds(t, err)
	got, err := reader.InPool(ctx, name)
	if err := errors.Join(err, reader.Measure(ctx, got, nil)); err != nil || len(got) != 1 || got[0].Size != 9<<20 || got[0].Used == nil || *got[0].Used != 0 {
		t.Errorf("usage: %+v, %v", got, err)
	}
	prints(t, "map[]")(images.Busiest(ctx, s.c))
	if _, err := objects.ListObjects(ctx, "contract-no-such-pool", 1, images.IsBookkeeping); !ceph.NotFound(err) {
		t.Errorf("listing a missing pool: %v, want ENOENT", err)
	}
}
