// Package contract is the script of commands that the in-memory Ceph and a real
// one must reply identically: the same errno, the same JSON keys, and the values that
// code here relies on. Where the two differ, cephtest is wrong. It covers Ceph 20.2.4 and
// 18.2.7; both are asked with the operator's clients, which are those of 20.
//
// On cephtest it is part of the normal tests, which also check that every command of the product
// has a case. `make smoke-ceph` runs it on a real cluster (TestContract in lab/e2e). There it needs
// the operator's librados, so it is built as a test binary and run inside the Ceph image:
//
//	go test -c -o contract.test ./internal/testing/cephtest/contract
//	CASTELLAN_CONTRACT_MON_HOST='[v2:127.0.0.1:3300,v1:127.0.0.1:6789]' \
//	CASTELLAN_CONTRACT_KEYRING=/etc/ceph/ceph.client.admin.keyring \
//	    ./contract.test -test.v -test.run Real
//
// The cluster must be one to throw away: three mons, at least four OSDs on hosts of their own, and
// nothing in it. The suite destroys an OSD, turns on stretch mode and removes a mon.
package contract

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/config"
	"github.com/castellan-storage/castellan/internal/ceph/pg"
	"github.com/castellan-storage/castellan/internal/ceph/pool"
)

// Options describes the cluster under test.
type Options struct {
	// Step lets a little time pass: a tick, or a fraction of a second.
	Step func()
	// Steps is how many Steps anything may take.
	Steps int
	// Real: replies come from real Ceph, so that cases which cephtest reports as
	// mistakes of the caller can be asked too.
	Real bool
	// MonHost is how the cluster reaches itself as a peer.
	MonHost string
	// StartMDS runs an MDS for a file system until the test ends.
	StartMDS func(t *testing.T, name, filesystem string)
}

type suite struct {
	c ceph.Commander
	o Options
	// reef is true for Ceph 18, and squid for 19.2.3, which has only run as the fake. Otherwise the release is 20.
	reef, squid bool
}

// since20 is pick for what neither 18.2.7 nor 19.2.3 has.
func since20[T any](s *suite, before, tentacle T) T {
	if s.reef || s.squid {
		return before
	}
	return tentacle
}

// pick returns what the suite's release is expected to answer.
func (s *suite) pick[T any](reef, tentacle T) T {
	if s.reef {
		return reef
	}
	return tentacle
}

// disallowedLeaders is a key of the monmap, which Ceph 18 misspells.
func (s *suite) disallowedLeaders() string {
	return s.pick("disallowed_leaders: ", "disallowed_leaders")
}

// Run runs the whole script.
func Run(t *testing.T, c ceph.Commander, o Options) {
	s := &suite{c: c, o: o}
	release := s.read(t, ceph.ToMon, ceph.Cmd("mon dump")).at("min_mon_release_name")
	s.reef = release == "reef"
	s.squid = release == "squid"
	s.clean(t)
	for _, part := range []struct {
		name string
		run  func(*testing.T)
	}{
		{"status", s.status}, {"devices", s.devices},
		{"mon", s.mon}, {"mgr", s.mgr}, {"config", s.config}, {"auth", s.auth}, {"ciphers", s.ciphers},
		{"pending keys", s.pendingKeys}, {"tell", s.tell}, {"nvmeof", s.nvmeof},
		{"osd", s.osd}, {"blocklist", s.blocklist}, {"epochs", s.epochs},
		{"crush", s.crush}, {"pool", s.pool}, {"pg", s.pg}, {"objects", s.objects}, {"fs", s.fs}, {"mds", s.mds}, {"strict", s.strict},
		{"custom rules", s.customRules}, {"pool settings", s.poolSettings}, {"rbd", s.rbd}, {"rbd mirror", s.rbdMirror},
		{"radosgw-admin", s.radosgwAdmin}, {"mgr fail", s.mgrFail}, {"dashboard", s.dashboard},
		{"new", s.newOSD}, {"replace", s.replace}, {"stretch", s.stretch}, {"remove mon", s.monRemove},
	} {
		t.Run(part.name, part.run)
	}
}

// send sends a command and checks its errno.
func (s *suite) send(t *testing.T, to ceph.Target, errno syscall.Errno, cmd ceph.Command) ceph.Reply {
	t.Helper()
	r, err := ceph.Do(context.Background(), s.c, to, cmd)
	e, fromCeph := errors.AsType[*ceph.Error](err)
	switch {
	case err == nil && errno == 0:
	case err == nil:
		t.Errorf("%v: succeeded (%s), want %v", cmd, r.Status, errno)
	case !fromCeph:
		t.Fatalf("%v: %v", cmd, err)
	case e.Errno != errno:
		t.Errorf("%v: %v, want %v", cmd, err, wantErrno(errno))
	}
	return r
}

func wantErrno(e syscall.Errno) string {
	if e == 0 {
		return "success"
	}
	return fmt.Sprintf("%d (%v)", int(e), e)
}

func (s *suite) monOK(t *testing.T, cmd ceph.Command) ceph.Reply {
	t.Helper()
	return s.send(t, ceph.ToMon, 0, cmd)
}

func (s *suite) mgrOK(t *testing.T, cmd ceph.Command) ceph.Reply {
	t.Helper()
	return s.send(t, ceph.ToMgr, 0, cmd)
}

func (s *suite) refused(t *testing.T, errno syscall.Errno, cmd ceph.Command) {
	t.Helper()
	s.send(t, ceph.ToMon, errno, cmd)
}

// tree is decoded JSON that is read by paths like "mons.0.name".
type tree struct {
	t   *testing.T
	cmd string
	v   any
}

func (s *suite) read(t *testing.T, to ceph.Target, cmd ceph.Command) tree {
	t.Helper()
	return decode(t, cmd.String(), s.send(t, to, 0, cmd))
}

func decode(t *testing.T, cmd string, r ceph.Reply) tree {
	t.Helper()
	v, err := ceph.Decode[any](cmd, r.Out)
	if err != nil {
		t.Fatalf("%s: %v", cmd, err)
	}
	return tree{t, cmd, v}
}

func (x tree) at(path string) any {
	x.t.Helper()
	v, ok := lookup(x.v, path)
	if !ok {
		x.t.Errorf("%s: no %s in the reply", x.cmd, path)
	}
	return v
}

func (x tree) has(paths ...string) {
	x.t.Helper()
	for _, p := range paths {
		if _, ok := lookup(x.v, p); !ok {
			x.t.Errorf("%s: no %s in the reply", x.cmd, p)
		}
	}
}

func (x tree) is(path string, want any) {
	x.t.Helper()
	got, _ := json.Marshal(x.at(path))
	w, _ := json.Marshal(want)
	if string(got) != string(w) {
		x.t.Errorf("%s: %s is %s, want %s", x.cmd, path, got, w)
	}
}

func lookup(v any, path string) (any, bool) {
	if path == "" {
		return v, true
	}
	key, rest, _ := strings.Cut(path, ".")
	switch w := v.(type) {
	case map[string]any:
		x, ok := w[key]
		if !ok {
			return nil, false
		}
		return lookup(x, rest)
	case []any:
		var i int
		if _, err := fmt.Sscan(key, &i); err != nil || i < 0 || i >= len(w) {
			return nil, false
		}
		return lookup(w[i], rest)
	}
	return nil, false
}

// find returns the first element of a list whose key has the value.
func (x tree) find(list, key string, value any) (tree, bool) {
	x.t.Helper()
	l, _ := x.at(list).([]any)
	for _, e := range l {
		if got, ok := lookup(e, key); ok && fmt.Sprint(got) == fmt.Sprint(value) {
			return tree{x.t, x.cmd, e}, true
		}
	}
	return tree{}, false
}

func (x tree) must(list, key string, value any) tree {
	x.t.Helper()
	e, ok := x.find(list, key, value)
	if !ok {
		x.t.Fatalf("%s: nothing in %s has %s=%v", x.cmd, list, key, value)
	}
	return e
}

func (x tree) strings(path string) []string {
	x.t.Helper()
	l, _ := x.at(path).([]any)
	var out []string
	for _, e := range l {
		out = append(out, fmt.Sprint(e))
	}
	return out
}

// eventually steps until cond holds.
func (s *suite) eventually(t *testing.T, what string, cond func() bool) {
	t.Helper()
	for range s.o.Steps {
		if cond() {
			return
		}
		s.o.Step()
	}
	t.Fatalf("never: %s", what)
}

// allClean reports whether every PG of every pool is active and clean.
//
// The statistics lag behind a change by seconds, and are still clean meanwhile. So the PGs are counted, which covers a new
// pool. After any other change, first wait until the mgr shows its effect. The mons are not asked, because their summary
// lags behind the mgr's in turn.
func (s *suite) allClean(t *testing.T) bool {
	t.Helper()
	wanted := 0
	pools, _ := s.read(t, ceph.ToMon, ceph.Cmd("osd dump")).at("pools").([]any)
	for _, p := range pools {
		count, _ := lookup(p, "pg_num")
		wanted += int(count.(float64))
	}

	stat, err := pg.New(s.c).Stat(t.Context())
	return err == nil && stat.NumPGs == wanted && stat.Except(pg.Clean) == ""
}

// clean removes what an earlier run left behind.
func (s *suite) clean(t *testing.T) {
	t.Helper()
	s.apply(t, 0, config.Set("mon", "mon_allow_pool_delete", "true", false))
	s.monOK(t, ceph.Cmd("osd unset", "key", "noup"))
	list, _ := s.read(t, ceph.ToMon, ceph.Cmd("osd dump")).at("osds").([]any)
	for _, o := range list {
		id, _ := lookup(o, "osd")
		state, _ := lookup(o, "state")
		if words, _ := state.([]any); slices.Contains(words, any("new")) {
			s.monOK(t, ceph.Cmd("osd purge-new", "id", int(id.(float64)), "yes_i_really_mean_it", true))
		}
	}
	for _, p := range s.read(t, ceph.ToMon, ceph.Cmd("osd pool ls")).strings("") {
		if strings.HasPrefix(p, "contract") {
			s.apply(t, 0, pool.Delete(p))
		}
	}
	s.eventually(t, "a mgr serves", func() bool {
		return s.read(t, ceph.ToMon, ceph.Cmd("mgr stat")).at("available") == true
	})
	s.eventually(t, "all PGs are clean", func() bool { return s.allClean(t) })
}
