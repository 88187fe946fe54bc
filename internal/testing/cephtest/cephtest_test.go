package cephtest

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/auth"
	"github.com/castellan-storage/castellan/internal/ceph/config"
	"github.com/castellan-storage/castellan/internal/ceph/fs"
	"github.com/castellan-storage/castellan/internal/ceph/mgr"
	"github.com/castellan-storage/castellan/internal/ceph/mon"
	"github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/ceph/pg"
	"github.com/castellan-storage/castellan/internal/ceph/pool"
	"github.com/castellan-storage/castellan/internal/ceph/status"
)

// recorder is a testing.TB that collects errors instead of failing, for tests that expect the fake to report one.
type recorder struct {
	testing.TB
	errors []string
}

func (r *recorder) Errorf(format string, a ...any) {
	r.errors = append(r.errors, fmt.Sprintf(format, a...))
}

// cluster returns a healthy cluster with one OSD on each host: osd.0 on n0, osd.1 on n1, and so on.
func cluster(t *testing.T, hosts int) *Cluster {
	t.Helper()
	return Healthy(t, hosts, 1)
}

// Each command of the fake must match one of the signatures that Ceph 20.2.4 has for it. A line of the recording has the
// command's prefix, its target, its permission and its parameters.
func TestSignaturesAreThoseOfRealCeph(t *testing.T) {
	f, err := os.Open("testdata/commands-20.2.4.tsv")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = f.Close() }()

	type signature struct {
		target, perm string
		params       map[string]param
	}
	recorded := map[string][]signature{}
	for scanner := bufio.NewScanner(f); scanner.Scan(); {
		col := strings.Split(scanner.Text(), "\t")
		recorded[col[0]] = append(recorded[col[0]], signature{target: col[1], perm: col[2], params: params(col[3])})
	}

	// Not in the recording: the dashboard, which is a package of its own, and the commands of OSDs.
	for name, fake := range commands {
		if strings.HasPrefix(name, "dashboard ") || fake.tell == "osd." {
			continue
		}
		var mismatches []string
		matches := false
		for _, candidate := range recorded[name] {
			mutates := strings.Contains(candidate.perm, "w")
			diff := ""
			if candidate.target == "mgr" != fake.mgr {
				diff += fmt.Sprintf("it goes to the %s; ", candidate.target)
			}
			if mutates != fake.mutates {
				diff += fmt.Sprintf("its permission is %s; ", candidate.perm)
			}
			for p, have := range fake.params {
				want, there := candidate.params[p]
				if !there || want.kind != have.kind || want.optional && !have.optional {
					diff += fmt.Sprintf("%s is %+v, not %+v; ", p, want, have)
				}
			}
			for p, want := range candidate.params {
				if _, there := fake.params[p]; !there && !want.optional {
					diff += fmt.Sprintf("%s is missing; ", p)
				}
			}
			matches = matches || diff == ""
			mismatches = append(mismatches, diff)
		}
		if !matches {
			t.Errorf("%s matches no signature of real Ceph: %v", name, mismatches)
		}
	}
}

func TestUnknownCommandsAndBadArgumentsFailTheTest(t *testing.T) {
	for _, cmd := range []ceph.Command{
		ceph.Cmd("no such command"),
		ceph.Cmd("osd out", "ids", "3"),                              // not a list
		ceph.Cmd("osd out", "id", []string{"3"}),                     // the parameter is named ids
		ceph.Cmd("osd out"),                                          // ids is missing
		ceph.Cmd("osd reweight", "id", "3", "weight", ceph.Float(1)), // the ID is not a number
		ceph.Cmd("osd reweight", "id", 3, "weight", 1),               // the weight is not a float
		ceph.Cmd("pg stat"),                                          // a mgr command, sent to the mons
	} {
		r := &recorder{TB: t}
		c := New(r)
		c.BootMon("a", MonAddrs("10.0.0.1", false))
		c.BootMgr("x")
		if _, err := c.Mon(t.Context(), cmd); !errors.Is(err, syscall.EINVAL) || len(r.errors) != 1 {
			t.Errorf("%v: got %v and the test errors %v, want EINVAL and one test error", cmd, err, r.errors)
		}
	}
}

func TestQuorum(t *testing.T) {
	c := New(t)
	mons := mon.New(c)
	if _, err := mons.QuorumStatus(t.Context()); !ceph.Unreachable(err) {
		t.Fatalf("without mons: got %v, want them to be unreachable", err)
	}

	for i, n := range []string{"a", "b", "c"} {
		c.BootMon(n, MonAddrs(fmt.Sprintf("10.0.0.%d", i+1), true))
	}
	q, err := mons.QuorumStatus(t.Context())
	if err != nil || !slices.Equal(q.Names, []string{"a", "b", "c"}) || q.Leader != "a" {
		t.Fatalf("quorum = %+v, %v, want a, b and c, led by a", q, err)
	}

	c.StopMon("a")
	if q, err = mons.QuorumStatus(t.Context()); err != nil || q.Leader != "b" || q.In("a") {
		t.Fatalf("quorum = %+v, %v, want it without a, led by b", q, err)
	}

	// A fourth mon makes the majority three of four.
	c.BootMon("d", MonAddrs("10.0.0.4", true))
	if q, err = mons.QuorumStatus(t.Context()); err != nil || !q.In("d") || len(q.Monmap.Mons) != 4 {
		t.Fatalf("quorum = %+v, %v, want d in it, and four mons", q, err)
	}

	if err := mon.Remove("a").Do(t.Context(), c); err != nil {
		t.Fatal(err)
	}
	c.StopMon("b")
	c.StopMon("c")
	if _, err := mons.QuorumStatus(t.Context()); !ceph.Unreachable(err) || !errors.Is(err, syscall.ETIMEDOUT) {
		t.Errorf("with one of three mons: got %v, want a timeout", err)
	}

	// A mon that starts meanwhile waits until there is a quorum to join.
	c.BootMon("e", MonAddrs("10.0.0.5", true))
	c.BootMon("c", MonAddrs("10.0.0.3", true))
	if q, err = mons.QuorumStatus(t.Context()); err != nil || !slices.Equal(q.Names, []string{"c", "d", "e"}) {
		t.Errorf("quorum = %+v, %v, want c, d and e", q, err)
	}
}

func TestMgrFailover(t *testing.T) {
	c := cluster(t, 3)
	m := mgr.New(c)
	c.StopMgr("a")
	if _, err := pg.New(c).Stat(t.Context()); !ceph.Unreachable(err) {
		t.Errorf("with the active mgr stopped: got %v, want it to be unreachable", err)
	}
	if s, err := m.Stat(t.Context()); err != nil || s.Active != "a" {
		t.Errorf("before the next tick: mgr stat = %+v, %v, want a to be still active", s, err)
	}

	c.Tick(1)
	if s, err := m.Stat(t.Context()); err != nil || s.Active != "b" || !s.Available || s.NumStandby != 0 {
		t.Errorf("after a tick: mgr stat = %+v, %v, want b to be active and available, and no standby", s, err)
	}
}

func TestNewClusterBecomesHealthy(t *testing.T) {
	c := cluster(t, 3)
	s, err := status.New(c).Status(t.Context())
	if err != nil || s.Health.Status != status.HealthOK || !s.PGMap.AllClean() || s.PGMap.NumPGs != 1 {
		t.Errorf("status = %+v, %v, want HEALTH_OK and one clean PG", s, err)
	}
	if d := cmp.Diff([]string{".mgr"}, c.Pools()); d != "" {
		t.Errorf("pools (-want +got):\n%s", d)
	}
}

// drain marks an OSD out and reports whether it becomes safe to destroy within 300 ticks.
func drain(t *testing.T, c *Cluster, id int) bool {
	t.Helper()
	o := osd.New(c)
	if err := osd.Out(id).Do(t.Context(), c); err != nil {
		t.Fatal(err)
	}
	for range 300 {
		a, err := o.SafeToDestroy(t.Context(), id)
		if err != nil {
			t.Fatal(err)
		}
		if a.IsSafe(id) {
			return true
		}
		c.Tick(1)
	}
	return false
}

// withData adds the pool "data", with three replicas and 1 GiB in 1000 objects.
func withData(t *testing.T, c *Cluster) {
	t.Helper()
	if err := pool.Create(pool.Spec{Name: "data", PGNum: 32, Size: 3}).Do(t.Context(), c); err != nil {
		t.Fatal(err)
	}
	if err := pool.EnableApplication("data", "rbd", false).Do(t.Context(), c); err != nil {
		t.Fatal(err)
	}
	c.PutData("data", 1000, 1<<30)
	c.Settle()
}

func TestOutWithTooFewHostsNeverBecomesSafe(t *testing.T) {
	c := cluster(t, 3)
	withData(t, c)
	if drain(t, c, 1) {
		t.Fatal("drained with nowhere to go")
	}
	s, err := status.New(c).Status(t.Context())
	if err != nil || s.Health.Status != status.HealthOK || s.PGMap.MisplacedRatio < 0.3 || s.PGMap.ByState[0].State != "active+clean+remapped" {
		t.Errorf("status = %+v, %v, want HEALTH_OK with remapped PGs and at least 30%% misplaced", s, err)
	}

	c.AddOSD(OSDSpec{Host: "n3"})
	if !drain(t, c, 1) {
		t.Errorf("a fourth host does not help: %v", c)
	}
}

// osd.1 is drained, destroyed and created again on a larger disk. It keeps its ID, its CRUSH weight and its class.
func TestReplacement(t *testing.T) {
	c := cluster(t, 4)
	withData(t, c)
	ctx := t.Context()
	osds := osd.New(c)
	before, _ := mustTree(t, osds).OSD(1)

	// The OSD can be destroyed only once it is both empty and down.
	if err := osd.Destroy(1).Do(ctx, c); ceph.Errno(err) != syscall.EBUSY {
		t.Fatalf("destroying an OSD in use: got %v, want EBUSY", err)
	}
	if !drain(t, c, 1) {
		t.Fatalf("never drained: %v", c)
	}
	if err := osd.DestroyUnchecked(1).Do(ctx, c); ceph.Errno(err) != syscall.EBUSY {
		t.Fatalf("destroying an OSD that is up: got %v, want EBUSY", err)
	}
	c.Settle()
	c.StopOSD(1)
	if err := osd.Destroy(1).Do(ctx, c); err != nil {
		t.Fatal(err)
	}
	osdmap, err := osds.Dump(ctx)
	if entry, ok := osdmap.Find(1); err != nil || !ok || !entry.Destroyed() || entry.UUID != "00000000-0000-0000-0000-000000000000" {
		t.Fatalf("osd.1 = %+v, %v, want it destroyed, with a zero UUID", entry, err)
	}
	if err := c.BootOSD(1, before.Name, OSDSpec{Host: "n1"}); err == nil {
		t.Error("a destroyed OSD booted")
	}

	// Only the OSD with the new UUID can boot under the old ID.
	newUUID := c.NewUUID()
	id, err := NewOSD(ctx, c, newUUID, 1, ceph.NewSecret("key"))
	if err != nil || id != 1 {
		t.Fatalf("NewOSD = %d, %v, want the ID 1", id, err)
	}
	if err := c.BootOSD(1, c.NewUUID(), OSDSpec{Host: "n1"}); err == nil {
		t.Error("an OSD with another uuid booted")
	}
	if err := c.BootOSD(1, newUUID, OSDSpec{Host: "n1", Bytes: 20 << 30}); err != nil {
		t.Fatal(err)
	}
	c.Settle()

	osdmap, err = osds.Dump(ctx)
	if entry, _ := osdmap.Find(1); err != nil || entry.UUID != newUUID || !bool(entry.Up) || !bool(entry.In) || entry.New() {
		t.Errorf("osd.1 = %+v, %v, want it up and in, with the new UUID, and no longer new", entry, err)
	}
	after, _ := mustTree(t, osds).OSD(1)
	if after.CrushWeight != before.CrushWeight || after.DeviceClass != before.DeviceClass {
		t.Errorf("weight or class changed: %+v %+v", before, after)
	}
	if lost := c.DataLost(); len(lost) > 0 {
		t.Errorf("lost %v, want no loss", lost)
	}
}

func mustTree(t *testing.T, o osd.Client) osd.Tree {
	t.Helper()
	tr, err := o.Tree(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return tr
}

// If all OSDs of a PG are marked out at once, each is reported safe to destroy while it still has the only copies, and
// stopping them loses objects. Ceph 20.2.4 does the same: see TestDisruptionBudget in lab/e2e.
func TestRunningOSDIsSafeToDestroyBeforeItsDataHasMoved(t *testing.T) {
	c, ctx := Healthy(t, 6, 1), t.Context()
	withData(t, c)
	pgs, err := pg.New(c).Dump(ctx)
	if err != nil {
		t.Fatal(err)
	}
	holders := pgs[len(pgs)-1].Acting
	if _, err := c.Mon(ctx, ceph.Cmd("osd out", "ids", ceph.IDStrings(holders))); err != nil {
		t.Fatal(err)
	}
	for _, id := range holders {
		if s, err := osd.New(c).Safety(ctx, id); err != nil || !s.Safe {
			t.Fatalf("osd.%d: Safety = %+v, %v, want it to be safe", id, s, err)
		}
	}
	for _, id := range holders {
		c.StopOSD(id)
	}
	c.Tick(20)
	if stat, err := pg.New(c).Stat(ctx); err != nil || stat.UnfoundObjects == 0 {
		t.Errorf("no object is unfound: %+v, %v", stat, err)
	}
}

func TestSafety(t *testing.T) {
	c := Healthy(t, 4, 1)
	withData(t, c)
	o := osd.New(c)
	expect := func(id int, want osd.Safety) {
		t.Helper()
		got, err := o.Safety(t.Context(), id)
		if d := cmp.Diff(want, got); err != nil || d != "" {
			t.Errorf("osd.%d: error %v, Safety (-want +got):\n%s", id, err, d)
		}
	}

	expect(77, osd.Safety{Why: "osd.77 does not exist"})

	// osd.1 is drained, stopped and destroyed.
	expect(1, osd.Safety{Exists: true, Up: true, Why: "PGs are mapped to it"})
	if !drain(t, c, 1) {
		t.Fatal("never drained")
	}
	expect(1, osd.Safety{Exists: true, Up: true, Safe: true})
	c.Settle()
	c.StopOSD(1)
	expect(1, osd.Safety{Exists: true, Safe: true})
	if err := osd.Destroy(1).Do(t.Context(), c); err != nil {
		t.Fatal(err)
	}
	expect(1, osd.Safety{Exists: true, Destroyed: true, Safe: true})

	// osd.2 stops with its data. No answer of Ceph, however odd, makes it safe.
	c.StopOSD(2)
	expect(2, osd.Safety{Exists: true, Unreported: true, Why: "it is down, and not all PGs are active+clean"})
	c.Inject(Fault{Prefix: "osd safe-to-destroy", Answer: []byte("{}"), Times: 1})
	expect(2, osd.Safety{Exists: true, Why: "Ceph's answer does not mention it"})
	c.Inject(Fault{Prefix: "osd safe-to-destroy", Errno: syscall.EAGAIN, Times: 1})
	expect(2, osd.Safety{Exists: true, Unreported: true, Why: "injected"})
	c.Inject(Fault{Prefix: "osd safe-to-destroy", ReplyLost: true, Times: 1})
	if got, err := o.Safety(t.Context(), 2); !ceph.Unreachable(err) || got.Safe {
		t.Errorf("after a lost reply: Safety = %+v, %v, want it unsafe, and Ceph unreachable", got, err)
	}
}

func TestStoppedBeforePeeringReturnsEAGAIN(t *testing.T) {
	c := cluster(t, 4)
	withData(t, c)
	c.StopOSD(2)
	a, err := osd.New(c).SafeToDestroy(t.Context(), 2)
	if err != nil || !slices.Contains(a.MissingStats, 2) {
		t.Errorf("SafeToDestroy = %+v, %v, want missing stats for osd.2", a, err)
	}
	if err := osd.Destroy(2).Do(t.Context(), c); !ceph.Again(err) {
		t.Errorf("Destroy = %v, want EAGAIN", err)
	}
}

func TestDestroyingTheLastCopyIsSeen(t *testing.T) {
	c := cluster(t, 3)
	withData(t, c)
	for _, id := range []int{0, 1, 2} {
		c.StopOSD(id)
		if err := osd.DestroyUnchecked(id).Do(t.Context(), c); err != nil {
			t.Fatal(err)
		}
	}
	if len(c.DataLost()) == 0 {
		t.Error("the loss of all copies was not detected")
	}
}

func TestOkToStopChecksTheWholeSet(t *testing.T) {
	c := cluster(t, 3)
	withData(t, c)
	o := osd.New(c)
	for _, tc := range []struct {
		ids []int
		ok  bool
	}{
		{ids: []int{0}, ok: true},
		{ids: []int{0, 1}, ok: false},
		{ids: []int{77}, ok: true}, // it does not exist
	} {
		a, err := o.OkToStop(t.Context(), 0, tc.ids...)
		if err != nil || a.OK != tc.ok {
			t.Errorf("OkToStop(%v) = %+v, %v, want OK = %v", tc.ids, a, err, tc.ok)
		}
	}

	// With a second OSD on the host, both may stop together.
	c.AddOSD(OSDSpec{Host: "n0"})
	c.Settle()
	const maxOSDs = 4
	a, err := o.OkToStop(t.Context(), maxOSDs, 0)
	if err != nil || !a.OK || !slices.Equal(a.OSDs, []int{0, 3}) {
		t.Errorf("OkToStop(0) = %+v, %v, want osd.0 and osd.3 to be allowed to stop", a, err)
	}
}

func TestDownForLongIsMarkedOut(t *testing.T) {
	c := cluster(t, 4)
	c.StopOSD(3)
	c.Tick(int(600*time.Second/TickLength) - 1) // just short of mon_osd_down_out_interval
	in := func() bool {
		m, err := osd.New(c).Dump(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		x, _ := m.Find(3)
		return bool(x.In)
	}
	if !in() {
		t.Fatal("out too early")
	}

	if err := osd.SetGroup("noout", "n3").Do(t.Context(), c); err != nil {
		t.Fatal(err)
	}
	c.Tick(10)
	if !in() {
		t.Fatal("out in spite of noout")
	}

	if err := osd.UnsetGroup("noout", "n3").Do(t.Context(), c); err != nil {
		t.Fatal(err)
	}
	c.Tick(1)
	if in() {
		t.Fatal("still in after noout was unset")
	}
}

func TestFaults(t *testing.T) {
	c := cluster(t, 3)
	o := osd.New(c)
	ctx := t.Context()

	c.Inject(Fault{Prefix: "osd out", Errno: syscall.EAGAIN, Times: 1})
	if err := osd.Out(1).Do(ctx, c); !ceph.Again(err) {
		t.Errorf("with an injected errno: got %v, want EAGAIN", err)
	}

	c.Inject(Fault{Prefix: "osd out", ReplyLost: true, Times: 1})
	if err := osd.Out(1).Do(ctx, c); !ceph.Unreachable(err) {
		t.Errorf("with a lost reply: got %v, want Ceph to be unreachable", err)
	}
	if m, err := o.Dump(ctx); err != nil || bool(m.OSDs[1].In) {
		t.Errorf("a lost reply must not undo the command: %v", err)
	}

	c.Inject(Fault{Prefix: "osd dump", Truncate: 20, Times: 1})
	_, truncated := o.Dump(ctx)
	if _, ok := errors.AsType[*ceph.DecodeError](truncated); !ok {
		t.Errorf("with a truncated reply: got %v, want a DecodeError", truncated)
	}

	remove := c.Inject(Fault{Prefix: "osd safe-to-destroy", Answer: []byte(`{"safe_to_destroy":[1],"active":[],"missing_stats":[],"stored_pgs":[]}`)})
	if a, err := o.SafeToDestroy(ctx, 1); err != nil || !a.IsSafe(1) {
		t.Errorf("with an injected answer: got %+v, %v, want osd.1 to be safe", a, err)
	}
	remove()
	if a, err := o.SafeToDestroy(ctx, 1); err != nil || a.IsSafe(1) {
		t.Errorf("after the fault was removed: got %+v, %v, want osd.1 to be unsafe", a, err)
	}

	c.Inject(Fault{Prefix: "status", Hang: true, Times: 1})
	start := time.Now()
	if _, err := c.Mon(ctx, ceph.Cmd("status").WithTimeout(20*time.Millisecond)); !ceph.Unreachable(err) || time.Since(start) < 20*time.Millisecond {
		t.Errorf("with a hanging command: got %v, want Ceph to be unreachable after the timeout", err)
	}

	c.Inject(Fault{Prefix: "osd in", Errno: syscall.EPERM, Skip: 1, Times: 1})
	for _, want := range []syscall.Errno{0, syscall.EPERM, 0} {
		if err := osd.In(1).Do(ctx, c); ceph.Errno(err) != want {
			t.Errorf("%v, want %v", err, want)
		}
	}
}

func TestCounters(t *testing.T) {
	c := cluster(t, 3)
	c.Reset()
	_, _ = status.New(c).Status(t.Context())
	_, _ = osd.New(c).Dump(t.Context())
	if d := cmp.Diff(Counters{Reads: 2}, c.Counters()); d != "" {
		t.Errorf("(-want +got):\n%s", d)
	}

	_ = osd.Out(1).Do(t.Context(), c)
	if d := cmp.Diff(Counters{Reads: 2, Mutations: 1}, c.Counters()); d != "" {
		t.Errorf("(-want +got):\n%s", d)
	}

	sent := c.Commands()
	if d := cmp.Diff(Sent{To: ceph.ToMon, Command: "osd out ids=[1]", Prefix: "osd out", Mutating: true}, sent[len(sent)-1]); d != "" {
		t.Errorf("(-want +got):\n%s", d)
	}
}

func TestSecretsAreNotInTheTrace(t *testing.T) {
	c := cluster(t, 0)
	user := auth.Entity{Name: "client.x", Key: ceph.NewSecret("canary"), Caps: auth.Caps{"mon": "allow r"}}
	if err := auth.Import(user.Keyring()).Do(t.Context(), c); err != nil {
		t.Fatal(err)
	}
	if err := config.SetSecret("client.x", "rgw_crypt_s3_kms_backend", ceph.NewSecret("canary")).Do(t.Context(), c); err != nil {
		t.Fatal(err)
	}
	if s := fmt.Sprintf("%+v", c.Commands()); strings.Contains(s, "canary") {
		t.Errorf("the secret is in the list of commands: %s", s)
	}
	if c.Key("client.x") != "canary" {
		t.Error("the key did not arrive")
	}
}

func TestSameSeedSameCluster(t *testing.T) {
	a, b, other := New(t, Seed(7)), New(t, Seed(7)), New(t, Seed(8))
	if a.FSID() != b.FSID() || a.Key("client.admin") != b.Key("client.admin") {
		t.Error("two clusters of one seed differ")
	}
	if a.FSID() == other.FSID() {
		t.Error("two seeds give one fsid")
	}
}

func TestHook(t *testing.T) {
	c := cluster(t, 3)
	calls := 0
	c.OnCommand(func(to ceph.Target, cmd ceph.Command) {
		calls++
		if calls == 1 {
			c.StopOSD(2) // the hook may change the cluster
		}
	})
	m, err := osd.New(c).Dump(t.Context())
	if x, _ := m.Find(2); err != nil || bool(x.Up) {
		t.Errorf("osd.2 = %+v, %v, want the command to see that the hook stopped it", x, err)
	}
}

func TestAutoTick(t *testing.T) {
	c := cluster(t, 4)
	withData(t, c)
	AutoTick()(c)
	o := osd.New(c)
	if err := osd.Out(0).Do(t.Context(), c); err != nil {
		t.Fatal(err)
	}
	for range 300 {
		if a, err := o.SafeToDestroy(t.Context(), 0); err == nil && a.IsSafe(0) {
			return
		}
	}
	t.Error("polling alone does not make progress")
}

func TestObjects(t *testing.T) {
	c := cluster(t, 3)
	at := ceph.Object{Pool: ".mgr", Namespace: "n", Name: "o"}
	var store ceph.Objects = c
	if _, err := store.ReadObject(t.Context(), at, 10); !ceph.NotFound(err) {
		t.Errorf("reading a missing object: got %v, want ENOENT", err)
	}
	if err := store.WriteObject(t.Context(), ceph.Object{Pool: "none", Name: "o"}, nil); !ceph.NotFound(err) {
		t.Errorf("writing to a missing pool: got %v, want ENOENT", err)
	}

	if err := store.WriteObject(t.Context(), at, []byte("data")); err != nil {
		t.Fatal(err)
	}
	if b, err := store.ReadObject(t.Context(), at, 10); err != nil || string(b) != "data" {
		t.Errorf("ReadObject = %q, %v, want what was written", b, err)
	}
	if _, err := store.ReadObject(t.Context(), at, 3); !errors.Is(err, syscall.EFBIG) {
		t.Errorf("reading with a limit below the size: got %v, want EFBIG", err)
	}

	if err := store.SetOmap(t.Context(), at, map[string][]byte{"k": []byte("v")}); err != nil {
		t.Fatal(err)
	}
	if m, err := store.Omap(t.Context(), at); err != nil || string(m["k"]) != "v" {
		t.Errorf("Omap = %v, %v, want k=v", m, err)
	}

	if err := store.RemoveObject(t.Context(), at); err != nil {
		t.Fatal(err)
	}
	if err := store.RemoveObject(t.Context(), at); !ceph.NotFound(err) {
		t.Errorf("removing the object again: got %v, want ENOENT", err)
	}
}

func TestFilesystem(t *testing.T) {
	c := cluster(t, 3)
	ctx := t.Context()
	for _, n := range []string{"meta", "data"} {
		if err := pool.Create(pool.Spec{Name: n, PGNum: 4}).Do(ctx, c); err != nil {
			t.Fatal(err)
		}
	}
	f := fs.New(c)
	if err := fs.Create("myfs", "meta", "data").Do(ctx, c); err != nil {
		t.Fatal(err)
	}

	c.BootMDS("myfs-a", "myfs")
	c.BootMDS("myfs-b", "myfs")
	c.StopMDS("myfs-a")
	g, err := f.Get(ctx, "myfs")
	if m, ok := g.MDSMap.Rank(0); err != nil || !ok || m.Name != "myfs-b" {
		t.Errorf("filesystem = %+v, %v, want the standby myfs-b to have taken rank 0", g, err)
	}

	if err := fs.Remove("myfs").Do(ctx, c); !errors.Is(err, syscall.EINVAL) {
		t.Errorf("removing a filesystem that is online: got %v, want EINVAL", err)
	}
	if err := fs.Fail("myfs").Do(ctx, c); err != nil {
		t.Fatal(err)
	}
	if err := fs.Remove("myfs").Do(ctx, c); err != nil {
		t.Error(err)
	}
}

func TestCancelledContext(t *testing.T) {
	c := cluster(t, 0)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := status.New(c).Ping(ctx); !errors.Is(err, context.Canceled) {
		t.Errorf("Ping = %v, want context.Canceled", err)
	}
}

// A release can be required of the OSDs only once they run it. The mons raise their minimum release by themselves.
func TestUpgradeGates(t *testing.T) {
	c := New(t, Release("19.2.3"))
	for i, n := range []string{"a", "b", "c"} {
		c.BootMon(n, MonAddrs(fmt.Sprintf("10.0.0.%d", i+1), false))
	}
	c.BootMgr("a")
	for i := range 3 {
		c.AddOSD(OSDSpec{Host: fmt.Sprintf("n%d", i)})
	}
	c.Settle()

	o := osd.New(c)
	if err := osd.RequireRelease("tentacle").Do(t.Context(), c); !errors.Is(err, syscall.EPERM) {
		t.Errorf("with old OSDs: got %v, want EPERM", err)
	}

	// The mons and the OSDs are upgraded, but not the mgr.
	m, err := o.Dump(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for i, n := range []string{"a", "b", "c"} {
		c.BootMon(n, MonAddrs(fmt.Sprintf("10.0.0.%d", i+1), false), Version("20.2.4"))
	}
	for _, x := range m.OSDs {
		c.StopOSD(x.ID)
		if err := c.BootOSD(x.ID, x.UUID, OSDSpec{Host: fmt.Sprintf("n%d", x.ID)}, Version("20.2.4")); err != nil {
			t.Fatal(err)
		}
	}
	if err := osd.RequireRelease("tentacle").Do(t.Context(), c); err != nil {
		t.Error(err)
	}

	v, err := status.New(c).Versions(t.Context())
	if err != nil || len(v["osd"]) != 1 || len(v["overall"]) != 2 {
		t.Errorf("versions = %v, %v, want one among the OSDs and two overall", v, err)
	}
	q, err := mon.New(c).QuorumStatus(t.Context())
	if err != nil || q.Monmap.MinMonReleaseName != "tentacle" {
		t.Errorf("monmap = %+v, %v, want the minimum release tentacle", q.Monmap, err)
	}
}

// BenchmarkLargeCluster is one change of the OSD map and one status of 300 OSDs.
func BenchmarkLargeCluster(b *testing.B) {
	c := New(b)
	c.BootMon("a", MonAddrs("10.0.0.1", true))
	c.BootMgr("a")
	for i := range 300 {
		c.AddOSD(OSDSpec{Host: fmt.Sprintf("n%d", i/10)})
	}
	if err := pool.Create(pool.Spec{Name: "p", PGNum: 2048}).Do(b.Context(), c); err != nil {
		b.Fatal(err)
	}
	c.Settle()
	for b.Loop() {
		if err := osd.Out(7).Do(b.Context(), c); err != nil {
			b.Fatal(err)
		}
		if _, err := status.New(c).Status(b.Context()); err != nil {
			b.Fatal(err)
		}
	}
}

// Ceph's safe-to-destroy counts a stale PG that was clean as clean.
func TestStalePGsMakeNoOSDSafe(t *testing.T) {
	c := Healthy(t, 4, 1)
	withData(t, c)
	if !drain(t, c, 1) {
		t.Fatal("never drained")
	}
	c.Settle()

	stale := `{"pg_ready":true,"pg_summary":{"num_pgs":1,"num_pg_by_state":[{"name":"stale+active+clean","num":1}]}}`
	c.Inject(Fault{Prefix: "pg stat", Answer: []byte(stale), Times: 1})
	if got, err := osd.New(c).Safety(t.Context(), 1); err != nil || got.Safe || !strings.Contains(got.Why, "stale") {
		t.Errorf("with a stale PG: Safety = %+v, %v, want it unsafe for that reason", got, err)
	}
	c.Inject(Fault{Prefix: "pg stat", ReplyLost: true, Times: 1})
	if got, err := osd.New(c).Safety(t.Context(), 1); err != nil || got.Safe {
		t.Errorf("without the PGs: Safety = %+v, %v, want it unsafe", got, err)
	}
}

// The OSDs stop one by one while nobody reads the PGs. A PG that is left with one OSD is no longer clean.
func TestStalePGKeepsTheStateOfItsLastActingSet(t *testing.T) {
	c := Healthy(t, 3, 1)
	withData(t, c)
	c.Settle()
	if _, err := pg.New(c).Dump(t.Context()); err != nil {
		t.Fatal(err)
	}
	for id := range 3 {
		c.StopOSD(id)
	}

	pgs, err := pg.New(c).Dump(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range pgs {
		if !p.Has("stale") || p.Has("clean") != (len(p.Acting) == 3) {
			t.Fatalf("PG %s is %s on %v, want it stale, and clean only with three OSDs", p.ID, p.State, p.Acting)
		}
	}
}
