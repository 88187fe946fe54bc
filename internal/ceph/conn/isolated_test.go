package conn

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/castellan-storage/castellan/internal/ceph"
)

// TestMain serves isolated connections with a hostileHandle, but no mounts.
func TestMain(m *testing.M) {
	if len(os.Args) == 2 && os.Args[1] == isolatedFlag {
		serveIsolated(func(cfg Config, _ bool) (handle, error) {
			if cfg.Key.Reveal() != childKey {
				return nil, ErrKeyRejected
			}
			return hostileHandle{}, nil
		})
	}
	m.Run()
}

const childKey = "AQ-the-peer's-key"

// hostileHandle runs in the child and misbehaves as the command says: it aborts, freezes, floods the pipe or leaks memory.
// The command "missing" fails with ENOENT. Any other returns its input, with the child's PID as the status.
type hostileHandle struct{}

func (hostileHandle) fsid() (string, error) { return "west", nil }
func (hostileHandle) close()                {}

func (hostileHandle) command(_ ceph.Target, wire, in []byte) ([]byte, string, syscall.Errno, error) {
	switch is := func(word string) bool { return bytes.Contains(wire, []byte(word)) }; {
	case is("abort"):
		_ = syscall.Kill(os.Getpid(), syscall.SIGABRT)
		time.Sleep(time.Hour)
	case is("freeze"):
		_ = syscall.Kill(os.Getpid(), syscall.SIGSTOP)
		time.Sleep(time.Hour)
	case is("flood"):
		// A real reply of that size would reach the memory limit first under the race detector.
		const messageOf128MiB = "\xfc\x08\x00\x00\x00"
		for chunk := append([]byte(messageOf128MiB), make([]byte, 1<<20)...); ; {
			_, _ = os.Stdout.Write(chunk)
		}
	case is("leak"):
		in = bytes.Repeat([]byte{1}, maxChildMemory)
		time.Sleep(time.Hour)
	case is("missing"):
		return nil, "no such thing", syscall.ENOENT, nil
	}
	return in, fmt.Sprint(os.Getpid()), 0, nil
}

func (hostileHandle) object(op objectOp) (r objectReply, err error) {
	switch op.kind {
	case objList:
		for _, name := range slices.DeleteFunc([]string{"a", "b", "c"}, op.skip) {
			r.list = append(r.list, ceph.Object{Name: name})
		}
	case objRemoveOmapKey:
		if got := op.rewrite([]byte("old"), map[string][]byte{"k": []byte("v")}); string(got) != "old v" {
			err = fmt.Errorf("rewritten to %q", got)
		}
	default:
		r.kv = map[string][]byte{op.at.Name: []byte(fmt.Sprint(os.Getpid()))}
	}
	return r, err
}

// isolated returns an isolated connection, whose child runs a hostileHandle.
func isolated(t *testing.T, cfg Config) *Cluster {
	p := New()
	t.Cleanup(p.Close)
	cfg.Isolated, cfg.FSID = true, "west"
	if cfg.Key.IsZero() {
		cfg.Key = ceph.NewSecret(childKey)
	}
	return p.Cluster("peer", cfg)
}

// childPID returns the PID of the connection's child, and starts one if necessary.
func childPID(t *testing.T, c *Cluster) string {
	t.Helper()
	r, err := c.Mon(t.Context(), ceph.Query("status"))
	if err != nil || r.Status == fmt.Sprint(os.Getpid()) {
		t.Fatalf("process %q answered with %v, want a child process and no error", r.Status, err)
	}
	return r.Status
}

func awaitExit(t *testing.T, pid string) {
	t.Helper()
	for deadline := time.Now().Add(30 * time.Second); time.Now().Before(deadline); time.Sleep(5 * time.Millisecond) {
		if _, err := os.Stat("/proc/" + pid); err != nil {
			return
		}
	}
	t.Errorf("process %s still runs, want it to have ended", pid)
}

func TestPeerEndsOnlyItsChildProcess(t *testing.T) {
	for command, cause := range map[string]string{"abort": "SIGABRT", "freeze": "not answered", "flood": "more than 32 MiB", "leak": "160 MiB of memory"} {
		t.Run(command, func(t *testing.T) {
			var cfg Config
			if command == "freeze" {
				cfg.OpTimeout = time.Second
			}
			c := isolated(t, cfg)
			first := childPID(t, c)
			_, err := c.Mon(t.Context(), ceph.Query(command).WithTimeout(time.Minute))
			if _, unreachable := errors.AsType[*ceph.UnreachableError](err); !unreachable || !strings.Contains(err.Error(), cause) {
				t.Errorf("got %v, want an unreachable cluster and %q", err, cause)
			}
			awaitExit(t, first)
			if childPID(t, c) == first {
				t.Error("the process was not replaced")
			}
		})
	}
}

// Concurrent commands and object operations, with their callbacks, all reach the same child and get their own results.
func TestOneChildProcessServesAConnection(t *testing.T) {
	c, ctx := isolated(t, Config{}), t.Context()
	pid := childPID(t, c)
	var calls sync.WaitGroup
	for i := range 20 {
		calls.Go(func() {
			name := fmt.Sprint(i)
			r, err := c.Mgr(ctx, ceph.Query("echo").WithIn([]byte(name)))
			kv, omapErr := c.Omap(ctx, ceph.Object{Name: name})
			list, listErr := c.ListObjects(ctx, "p", 9, func(name string) bool { return name != "b" })
			err = errors.Join(err, omapErr, listErr, c.RemoveOmapKey(ctx, ceph.Object{}, "x", func(data []byte, kv map[string][]byte) []byte {
				return fmt.Appendf(data, " %s", kv["k"])
			}))
			if err != nil || string(r.Out) != name || r.Status != pid || string(kv[name]) != pid || !slices.Equal(list, []ceph.Object{{Name: "b"}}) {
				t.Errorf("call %d = %+v, omap %s, list %v, %v; want its own input back from process %s, and only object b", i, r, kv, list, err, pid)
			}
		})
	}
	calls.Wait()
	if _, err := c.Mon(ctx, ceph.Query("missing")); !ceph.NotFound(err) {
		t.Errorf("got %v, want ENOENT", err)
	}
	for _, file := range []string{"cmdline", "environ"} {
		if text, err := os.ReadFile("/proc/" + pid + "/" + file); err != nil || bytes.Contains(text, []byte(childKey)) {
			t.Errorf("%s has the key, or cannot be read: %v", file, err)
		}
	}
	c.Close()
	awaitExit(t, pid)
}

func TestPeerCannotAmplifyItsReply(t *testing.T) {
	c := isolated(t, Config{})
	for objects, refused := range map[int]bool{50_000: false, 100_000: true} {
		_, err := c.Mgr(t.Context(), ceph.Query("echo").WithIn(bytes.Repeat([]byte("{},"), objects)))
		if (err != nil) != refused || refused && !strings.Contains(err.Error(), "too many values") {
			t.Errorf("a reply of %d objects: error = %v, want refused = %t", objects, err, refused)
		}
	}
}

func TestChildProcessReportsARejectedKey(t *testing.T) {
	_, err := isolated(t, Config{Key: ceph.NewSecret("wrong")}).Mon(t.Context(), ceph.Query("status"))
	if unreachable, ok := errors.AsType[*ceph.UnreachableError](err); !ok || !errors.Is(unreachable.Err, ErrKeyRejected) {
		t.Errorf("got %v, want an unreachable cluster with ErrKeyRejected", err)
	}
}

// RGW's lists of objects that failed to sync have binary keys.
func TestOmapWithBinaryKeysIsWholeOrAnError(t *testing.T) {
	for count, wantError := range map[int]bool{3: false, omapPage + 1: true} {
		all, err := readOmap(func(after string) (map[string][]byte, error) {
			if strings.Contains(after, "\x00") {
				t.Errorf("the cursor %q has a NUL byte", after)
			}
			page := map[string][]byte{}
			for i := range min(count, omapPage) {
				page[fmt.Sprint("bucket\x00", i)] = nil
			}
			return page, nil
		})
		if (err != nil) != wantError || (err == nil && len(all) != count) {
			t.Errorf("%d keys: got %d, %v", count, len(all), err)
		}
	}
}

func TestOmapIsBounded(t *testing.T) {
	value := make([]byte, 1<<20)
	// pages serves an omap of n values of 1 MiB, two per page, with the keys "a", "aa", "aaa" and so on.
	pages := func(n int) func(string) (map[string][]byte, error) {
		return func(after string) (map[string][]byte, error) {
			if len(after) >= n {
				return nil, nil
			}
			return map[string][]byte{after + "a": value, after + "aa": value}, nil
		}
	}
	if kv, err := readOmap(pages(4)); err != nil || len(kv) != 4 {
		t.Errorf("got %v, %v, want 4 keys", slices.Collect(maps.Keys(kv)), err)
	}
	if kv, err := readOmap(pages(1000)); err == nil || kv != nil {
		t.Errorf("an omap of 1000 MiB: got %d entries, %v, want only an error", len(kv), err)
	}
}
