// Package cephtest is a Ceph cluster in memory behind the same Commander as the
// real one: monmap and quorum, mgrs and modules, OSD map and CRUSH tree, pools,
// placement groups, auth, config. A simulated node tells it which daemons run
// (BootMon, BootOSD, StopOSD, ...); Tick lets time pass.
//
// It answers with Ceph's errnos and JSON, by the contract suite that also runs
// on a real cluster; where the two differ, this package is wrong. A command it
// does not know, or an argument of the wrong type, fails the test. It must never
// be imported by anything but tests and the lab.
package cephtest

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/google/uuid"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/ganesha"
	"github.com/castellan-storage/castellan/internal/testing/cephtest/pgmodel"
)

// Option changes how a Cluster is created.
type Option func(*Cluster)

// Seed sets the random seed for UUIDs and keys; the default is 1.
func Seed(n uint64) Option { return func(c *Cluster) { c.rng = rand.New(rand.NewPCG(n, n)) } }

// FSID sets the cluster's id; by default it comes from the seed.
func FSID(id string) Option { return func(c *Cluster) { c.fsid = id } }

// StrictReads fails the test if a command that only reads is not marked read-only.
func StrictReads() Option { return func(c *Cluster) { c.strictReads = true } }

// AutoTick advances one tick after each command that reads PGs, so that polling code sees
// progress.
func AutoTick() Option { return func(c *Cluster) { c.autoTick = true } }

// Recovery sets how many PG copies a tick completes; the default is 8.
func Recovery(copies int) Option { return func(c *Cluster) { c.recovery = copies } }

// Release sets the default daemon version, which is otherwise "20.2.4". With "18.2.7" or "19.2.3", the cluster answers as that release.
func Release(version string) Option { return func(c *Cluster) { c.version = version } }

// Sent is one command that was sent, without its input.
type Sent struct {
	To       ceph.Target
	Command  string
	Prefix   string
	Mutating bool
	Errno    syscall.Errno
}

// Counters count commands since the last reset.
type Counters struct{ Reads, Mutations int }

// Cluster is one cluster. All methods are safe for concurrent use.
type Cluster struct {
	t  testing.TB
	mu sync.Mutex

	fsid        string
	rng         *rand.Rand
	version     string
	autoTick    bool
	strictReads bool
	recovery    int
	pgsPerOSD   int
	// now is the cluster's clock: it moves by TickLength a tick.
	now time.Time

	mon   monState
	mgr   mgrState
	osd   osdState
	crush crushState
	pools []*poolInfo
	pg    *pgmodel.Model
	// frozenPGs is nil unless FreezePGStats has set it.
	frozenPGs *pgReport
	// osdsMissMaps is true from LoseOSDMaps until an OSD fetches the latest map.
	osdsMissMaps bool
	// reservedPoolIDs holds, by name, the IDs from ReservePoolIDs that no pool has yet.
	reservedPoolIDs map[string]int

	poolMax  int
	profiles map[string]map[string]string
	entities map[string]*entity
	config   []*option
	nvme     nvmeGroups
	rejects  map[string]bool
	keys     map[string]string
	fs       fsState
	health   map[string]extraCheck
	// clusterLog has the checks that SetHealth has raised.
	clusterLog []obj
	mutes      map[string]bool
	dashboard  map[string]string
	objects    map[ceph.Object]*object
	exports    []ganesha.Export
	mounts     []Mount

	// imageLoads are those of images in busyPool.
	imageLoads map[string][6]float64
	busyPool   string

	faults []*Fault
	sent   []Sent
	count  Counters
	hook   func(ceph.Target, ceph.Command)
}

// TickLength is how far a tick moves the cluster's clock.
const TickLength = 5 * time.Second

// New creates a cluster without daemons: no command is answered before BootMon.
func New(t testing.TB, opts ...Option) *Cluster {
	c := &Cluster{
		t: t, version: "20.2.4", recovery: 8,
		now:       time.Date(2026, 11, 30, 0, 0, 0, 0, time.UTC),
		pg:        pgmodel.New(),
		profiles:  map[string]map[string]string{"default": {"k": "2", "m": "2", "plugin": "isa", "technique": "reed_sol_van"}},
		entities:  map[string]*entity{},
		nvme:      nvmeGroups{},
		rejects:   map[string]bool{},
		keys:      map[string]string{},
		health:    map[string]extraCheck{},
		mutes:     map[string]bool{},
		dashboard: map[string]string{},
		objects:   map[ceph.Object]*object{},
	}
	Seed(1)(c)
	c.initAuth()
	c.initMgr()
	c.initCrush()
	c.initFS()
	for _, o := range opts {
		o(c)
	}
	if c.beforeTentacle() { // these show after an upgrade
		c.mon.allowedCiphers, c.mon.preferredCipher, c.mon.serviceCipher = "aes,aes256k", "aes", "aes"
	}
	if c.fsid == "" {
		c.fsid = c.uuid()
	}
	for _, n := range slices.Sorted(maps.Keys(c.entities)) {
		if e := c.entities[n]; e.key == "" {
			e.key = c.newKey()
		}
	}
	c.osd.init(c)
	return c
}

// Healthy creates a cluster of mons a, b and c, mgrs a and b, and hosts n0, n1, ... with OSDs on
// each, all clean. With fewer than three OSDs there is no pool and the cluster warns of that.
func Healthy(t testing.TB, hosts, osdsPerHost int, opts ...Option) *Cluster {
	t.Helper()
	c := New(t, opts...)
	for i, n := range []string{"a", "b", "c"} {
		c.BootMon(n, MonAddrs(fmt.Sprintf("10.0.0.%d", i+1), true), OnHost(fmt.Sprintf("n%d", i)))
	}
	for i, n := range []string{"a", "b"} {
		c.BootMgr(n, OnHost(fmt.Sprintf("n%d", i)))
	}
	for h := range hosts {
		for o := range osdsPerHost {
			c.AddOSD(OSDSpec{Host: fmt.Sprintf("n%d", h), Devices: fmt.Sprintf("sd%c", 'b'+o)})
		}
	}
	c.Settle()
	return c
}

// FSID is the cluster's id.
func (c *Cluster) FSID() string { return c.fsid }

// Now is the cluster's clock.
func (c *Cluster) Now() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.now
}

func (c *Cluster) uuid() string {
	var b [16]byte
	for i := range b {
		b[i] = byte(c.rng.UintN(256))
	}
	return uuid.Must(uuid.NewRandomFromReader(bytes.NewReader(b[:]))).String()
}

// Tick lets n steps of TickLength pass: PGs peer and recover, a dead mgr is replaced, an OSD that
// is down for too long is marked out.
func (c *Cluster) Tick(n int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for range n {
		c.tick()
	}
}

func (c *Cluster) tick() {
	c.now = c.now.Add(TickLength)
	c.tickAuth()
	c.tickMgr()
	c.tickOSDs()
	c.tickFS()
	frozen := c.osd.flags["norecover"] || c.osd.flags["nobackfill"] || c.osd.flags["norebalance"]
	c.pg.Step(c.recovery, !frozen)
}

// Settle ticks until every PG is clean, and fails the test when that does not
// happen in 1,000 ticks.
func (c *Cluster) Settle() {
	c.t.Helper()
	c.mu.Lock()
	defer c.mu.Unlock()
	for range 1000 {
		c.tick()
		if c.allClean() {
			return
		}
	}
	c.t.Fatalf("cephtest: PGs do not settle: %v", c.stateCounts())
}

// DataLost lists the PGs whose last copy was destroyed.
func (c *Cluster) DataLost() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.pg.Lost()
}

// Commands lists what was sent since the last reset.
func (c *Cluster) Commands() []Sent {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.sent)
}

// Counters returns the counts since the last reset.
func (c *Cluster) Counters() Counters {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.count
}

// Reset forgets the commands sent and their counts.
func (c *Cluster) Reset() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.sent, c.count = nil, Counters{}
}

// OnCommand calls f before each command with no lock held, so that a test can change state between
// steps. Nil removes the hook.
func (c *Cluster) OnCommand(f func(ceph.Target, ceph.Command)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.hook = f
}

// Fault is a failure injected into commands with a given prefix.
type Fault struct {
	// Prefix is the command; "" is every command.
	Prefix string
	// Times is how often; 0 is always.
	Times int
	// Skip is the number of matching commands to let through first.
	Skip int
	// Errno makes Ceph refuse without doing anything.
	Errno syscall.Errno
	// Hang makes the command wait for its deadline.
	Hang bool
	// ReplyLost executes the command but drops the reply.
	ReplyLost bool
	// Answer replaces the output of a command that was executed.
	Answer []byte
	// Truncate cuts the output down to that many bytes, if positive.
	Truncate int

	removed bool
}

// Inject adds a fault and returns a function that removes it. The first matching fault, in order
// of addition, applies.
func (c *Cluster) Inject(f Fault) (remove func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	p := &f
	c.faults = append(c.faults, p)
	return func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		p.removed = true
	}
}

func (c *Cluster) fault(prefix string) *Fault {
	for _, f := range c.faults {
		if f.removed || f.Prefix != "" && f.Prefix != prefix {
			continue
		}
		if f.Skip > 0 {
			f.Skip--
			continue
		}
		if f.Times > 0 {
			f.Times--
			f.removed = f.Times == 0
		}
		return f
	}
	return nil
}

// Mon sends cmd to the quorum. Without one it is unreachable.
func (c *Cluster) Mon(ctx context.Context, cmd ceph.Command) (ceph.Reply, error) {
	return c.do(ctx, ceph.ToMon, cmd)
}

// Mgr sends cmd to the active mgr. Without one it is unreachable.
func (c *Cluster) Mgr(ctx context.Context, cmd ceph.Command) (ceph.Reply, error) {
	return c.do(ctx, ceph.ToMgr, cmd)
}

// Tell sends cmd to one daemon.
func (c *Cluster) Tell(ctx context.Context, daemon string, cmd ceph.Command) (ceph.Reply, error) {
	return c.do(ctx, ceph.Target(daemon), cmd)
}

func unreachable(prefix string, err error) error {
	return &ceph.UnreachableError{Prefix: prefix, Err: err}
}

func (c *Cluster) do(ctx context.Context, to ceph.Target, cmd ceph.Command) (ceph.Reply, error) {
	c.mu.Lock()
	hook := c.hook
	c.mu.Unlock()
	if hook != nil {
		hook(to, cmd)
	}
	if err := ctx.Err(); err != nil {
		return ceph.Reply{}, unreachable(cmd.Prefix, err)
	}
	wire, err := cmd.Wire()
	if err != nil {
		return ceph.Reply{}, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	f := c.fault(cmd.Prefix)
	if f != nil && f.Hang {
		bound, cancel := cmd.Bound(ctx)
		defer cancel()
		c.mu.Unlock()
		<-bound.Done()
		c.mu.Lock()
		return ceph.Reply{}, unreachable(cmd.Prefix, bound.Err())
	}
	sp := commands[cmd.Prefix]
	if sp == nil {
		c.t.Errorf("cephtest: unknown command to %s: %s", to, cmd)
		return ceph.Reply{}, &ceph.Error{Prefix: cmd.Prefix, Errno: syscall.EINVAL, Status: "command not known"}
	}
	var r reply
	switch {
	case !c.reachable(to, sp):
		return ceph.Reply{}, unreachable(cmd.Prefix, context.DeadlineExceeded)
	case f != nil && f.Errno != 0:
		r = fail(f.Errno, "injected")
	default:
		r = c.run(to, sp, cmd, wire)
	}
	c.note(to, sp, cmd, r.errno)
	if sp.readsPGs && c.autoTick {
		c.tick()
	}
	return c.answer(cmd, f, r)
}

func (c *Cluster) answer(cmd ceph.Command, f *Fault, r reply) (ceph.Reply, error) {
	if f != nil {
		if f.ReplyLost {
			return ceph.Reply{}, unreachable(cmd.Prefix, context.DeadlineExceeded)
		}
		if f.Answer != nil {
			r.out = f.Answer
		}
		if f.Truncate > 0 && len(r.out) > f.Truncate {
			r.out = r.out[:f.Truncate]
		}
	}
	rep := ceph.Reply{Out: r.out, Status: r.status}
	if r.errno != 0 {
		return rep, &ceph.Error{Prefix: cmd.Prefix, Errno: r.errno, Status: r.status}
	}
	return rep, nil
}

func (c *Cluster) note(to ceph.Target, sp *spec, cmd ceph.Command, errno syscall.Errno) {
	if sp.mutates && cmd.ReadOnly {
		c.t.Errorf("cephtest: %s is marked read-only but changes the cluster", cmd)
	}
	if !sp.mutates && !cmd.ReadOnly && c.strictReads {
		c.t.Errorf("cephtest: %s only reads: build it with ceph.Query, or it invalidates shared reads", cmd)
	}
	if sp.mutates {
		c.count.Mutations++
	} else {
		c.count.Reads++
	}
	c.sent = append(c.sent, Sent{To: to, Command: cmd.String(), Prefix: cmd.Prefix, Mutating: sp.mutates, Errno: errno})
}

// reachable: every command needs a quorum (mgr commands go by way of the mons),
// and those of the mgr an active mgr.
func (c *Cluster) reachable(to ceph.Target, sp *spec) bool {
	if len(c.quorum()) == 0 {
		return false
	}
	if sp.mgr {
		return c.mgr.serving()
	}
	return true
}

func (c *Cluster) run(to ceph.Target, sp *spec, cmd ceph.Command, wire []byte) reply {
	if kind := to[:strings.Index(string(to), ".")+1]; sp.mgr != (to == ceph.ToMgr) || sp.tell != string(kind) {
		c.t.Errorf("cephtest: %s sent to the wrong daemon (%s)", cmd, to)
		return fail(syscall.EINVAL, "command not known")
	}
	if !c.knows(cmd.Prefix) {
		return fail(syscall.EINVAL, "command not known")
	}
	a, err := parseArgs(sp, wire)
	if err != nil {
		c.t.Errorf("cephtest: %s: %v", cmd, err)
		return fail(syscall.EINVAL, "%v", err)
	}
	a.in, a.to = cmd.In, string(to)
	if c.squid() {
		return withBareInfinity(sp.run(c, a))
	}
	return sp.run(c, a)
}

// reply is what a command answers.
type reply struct {
	out    []byte
	status string
	errno  syscall.Errno
}

func fail(errno syscall.Errno, format string, a ...any) reply {
	return reply{errno: errno, status: fmt.Sprintf(format, a...)}
}

func done(format string, a ...any) reply { return reply{status: fmt.Sprintf(format, a...)} }

// stamp formats a time as Ceph does.
func stamp(t time.Time) string { return t.UTC().Format("2006-01-02T15:04:05.000000+0000") }

// versionLine is what daemons report as their version.
func versionLine(v string) string {
	return fmt.Sprintf("ceph version %s (7f793731f1b39eb4f465e960113d2363c311b964) %s (stable - RelWithDebInfo)", v, releaseName(v))
}

func releaseName(v string) string {
	major, _, _ := strings.Cut(v, ".")
	if n, ok := map[string]string{"18": "reef", "19": "squid", "20": "tentacle", "21": "umbrella"}[major]; ok {
		return n
	}
	return "unknown"
}

func releaseNumber(name string) int {
	return map[string]int{"quincy": 17, "reef": 18, "squid": 19, "tentacle": 20, "umbrella": 21}[name]
}
