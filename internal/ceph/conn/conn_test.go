package conn

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/castellan-storage/castellan/internal/ceph"
)

// fakeHandle stands in for librados. It echoes each command, and returns the configured errno, status and err.
type fakeHandle struct {
	name string
	// block, unless it is nil, holds up commands and the objects of the pool "inactive" until it is closed.
	block       chan struct{}
	errno       syscall.Errno
	status      string
	err         error
	clusterFSID string

	inFlight atomic.Int32
	closed   atomic.Bool
	// closedInUse means that close was called with commands in flight, which librados does not survive.
	closedInUse atomic.Bool
}

func (h *fakeHandle) command(_ ceph.Target, wire, in []byte) ([]byte, string, syscall.Errno, error) {
	h.inFlight.Add(1)
	defer h.inFlight.Add(-1)
	if h.block != nil {
		<-h.block
	}
	return append([]byte(h.name+" "), append(wire, in...)...), h.status, h.errno, h.err
}

func (h *fakeHandle) object(op objectOp) (objectReply, error) {
	if op.at.Pool == "inactive" {
		<-h.block
	}
	return objectReply{errno: h.errno, data: []byte("x")}, h.err
}
func (h *fakeHandle) fsid() (string, error) { return h.clusterFSID, nil }
func (h *fakeHandle) close() {
	h.closedInUse.Store(h.inFlight.Load() > 0)
	h.closed.Store(true)
}

type fakeDialer struct {
	mu sync.Mutex
	// made has the handles that were opened, and noOpTimeouts that argument of every attempt.
	made         []*fakeHandle
	noOpTimeouts []bool
	// next, unless it is nil, supplies the result of each attempt.
	next func() (*fakeHandle, error)
}

func (fake *fakeDialer) dial(_ Config, noOpTimeout bool) (handle, error) {
	h, err := &fakeHandle{}, error(nil)
	if fake.next != nil {
		h, err = fake.next()
	}
	fake.mu.Lock()
	defer fake.mu.Unlock()
	fake.noOpTimeouts = append(fake.noOpTimeouts, noOpTimeout)
	if err != nil {
		return nil, err
	}
	fake.made = append(fake.made, h)
	return h, nil
}

// count returns the number of handles that were opened.
func (fake *fakeDialer) count() int {
	fake.mu.Lock()
	defer fake.mu.Unlock()
	return len(fake.made)
}

var cfg = Config{MonHost: "[v2:10.0.0.1:3300]", User: "client.admin", Key: ceph.NewSecret("k")}

func TestOneConnectionIsKept(t *testing.T) {
	fake := &fakeDialer{}
	pool := newPool(fake.dial)
	for range 3 {
		if _, err := pool.Cluster("ns", cfg).Mon(t.Context(), ceph.Cmd("status").WithIn([]byte("in"))); err != nil {
			t.Fatal(err)
		}
	}
	if fake.count() != 1 {
		t.Errorf("three commands opened %d connections, want 1", fake.count())
	}

	if _, err := pool.Cluster("ns", cfg).Mgr(t.Context(), ceph.Cmd("pg stat")); err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff([]bool{false, true}, fake.noOpTimeouts); diff != "" {
		t.Errorf("mgr commands need an unbounded handle of their own: %s", diff)
	}
}

func TestReloginNoticesARevokedKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fake := &fakeDialer{}
		config := cfg
		config.ReloginAfter = time.Minute
		c := newPool(fake.dial).Cluster("peer", config)
		_, monErr := c.Mon(t.Context(), ceph.Cmd("status"))
		_, objectErr := c.Omap(t.Context(), ceph.Object{Pool: "p", Name: "o"})
		if err := errors.Join(monErr, objectErr); err != nil {
			t.Fatal(err)
		}

		fake.next = func() (*fakeHandle, error) { return nil, ErrKeyRejected }
		if _, err := c.Mon(t.Context(), ceph.Cmd("status")); err != nil {
			t.Errorf("the open connection failed with %v, want it to be used until it expires", err)
		}

		time.Sleep(config.ReloginAfter)
		_, err := c.Mon(t.Context(), ceph.Cmd("status"))
		if unreachable, ok := errors.AsType[*ceph.UnreachableError](err); !ok || !errors.Is(unreachable.Err, ErrKeyRejected) {
			t.Errorf("the expired connection returned %v, want the rejection of the key", err)
		}
		synctest.Wait()
		if objectHandle := fake.made[1]; objectHandle.closed.Load() {
			t.Error("the handle of objects was closed, want it to keep an isolated connection's process alive")
		}
	})
}

func TestReconnectOnKeyOrMonChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fake := &fakeDialer{}
		pool := newPool(fake.dial)
		otherKey, otherMons := cfg, cfg
		otherKey.Key = ceph.NewSecret("other")
		otherMons.MonHost = "[v2:10.0.0.2:3300]"
		for _, c := range []Config{cfg, otherKey, otherMons} {
			if _, err := pool.Cluster("ns", c).Mon(t.Context(), ceph.Cmd("status")); err != nil {
				t.Fatal(err)
			}
		}
		synctest.Wait()
		if fake.count() != 3 || !fake.made[0].closed.Load() || !fake.made[1].closed.Load() || fake.made[2].closed.Load() {
			t.Errorf("%d connections were opened, want 3, of which only the last is still open", fake.count())
		}
	})
}

func TestAHangingCommandBlocksOnlyItsCaller(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		block := make(chan struct{})
		fake := &fakeDialer{next: func() (*fakeHandle, error) { return &fakeHandle{block: block}, nil }}
		pool := newPool(fake.dial)
		c := pool.Cluster("ns", cfg)
		start := time.Now()
		_, err := c.Mon(t.Context(), ceph.Cmd("status").WithTimeout(3*time.Second))
		if !ceph.Unreachable(err) || !errors.Is(err, context.DeadlineExceeded) || time.Since(start) != 3*time.Second {
			t.Errorf("got %v after %v, want the command's timeout after 3s", err, time.Since(start))
		}

		// The connection is not shut down while the call is still in librados.
		pool.Forget("ns")
		synctest.Wait()
		if fake.made[0].closed.Load() {
			t.Error("the handle was closed with a call in flight")
		}
		close(block)
		synctest.Wait()
		if !fake.made[0].closed.Load() || fake.made[0].closedInUse.Load() {
			t.Error("want the handle to be closed after its last call has returned, and not before")
		}
	})
}

// A changed default timeout also applies to existing connections.
func TestPoolDefaultTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		block := make(chan struct{})
		fake := &fakeDialer{next: func() (*fakeHandle, error) { return &fakeHandle{block: block}, nil }}
		pool := newPool(fake.dial)
		c := pool.Cluster("ns", cfg)
		took := func(cmd ceph.Command) time.Duration {
			start := time.Now()
			if _, err := c.Mon(t.Context(), cmd); !ceph.Unreachable(err) {
				t.Errorf("error = %v, want a timeout", err)
			}
			return time.Since(start)
		}
		if got := took(ceph.Cmd("status")); got != ceph.DefaultTimeout {
			t.Errorf("without a setting, the command took %s, want %s", got, ceph.DefaultTimeout)
		}
		pool.SetTimeout(40 * time.Second)
		if got := took(ceph.Cmd("status")); got != 40*time.Second {
			t.Errorf("after SetTimeout, the command took %s, want 40s", got)
		}
		if got := took(ceph.Cmd("status").WithTimeout(time.Second)); got != time.Second {
			t.Errorf("with a timeout of its own, the command took %s, want 1s", got)
		}
		close(block)
	})
}

func TestHangingCommandsDoNotPileUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		block := make(chan struct{})
		fake := &fakeDialer{next: func() (*fakeHandle, error) { return &fakeHandle{block: block}, nil }}
		c := newPool(fake.dial).Cluster("ns", cfg)
		for range maxAbandoned {
			if _, err := c.Mgr(t.Context(), ceph.Cmd("osd destroy").WithTimeout(time.Second)); !ceph.Unreachable(err) {
				t.Fatal(err)
			}
		}
		start := time.Now()
		_, err := c.Mgr(t.Context(), ceph.Cmd("osd destroy"))
		if !ceph.Unreachable(err) || time.Since(start) != 0 || fake.made[0].inFlight.Load() != maxAbandoned {
			t.Errorf("got %v after %v with %d calls in flight, want an immediate failure with %d", err, time.Since(start), fake.made[0].inFlight.Load(), maxAbandoned)
		}
		close(block)
		synctest.Wait()
		if _, err := c.Mgr(t.Context(), ceph.Cmd("pg stat")); err != nil {
			t.Errorf("after the mgr came back: %v, want no error", err)
		}
	})
}

// While the mgr keeps hanging, its handle is replaced every hungFor, but only until maxDraining old ones are waiting.
func TestHungHandleIsReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		block := make(chan struct{})
		fake := &fakeDialer{next: func() (*fakeHandle, error) { return &fakeHandle{block: block}, nil }}
		c := newPool(fake.dial).Cluster("ns", cfg)
		for range 100 {
			for range maxAbandoned {
				_, _ = c.Mgr(t.Context(), ceph.Cmd("pg stat").WithTimeout(time.Second))
			}
			time.Sleep(hungFor + time.Second)
		}
		if n := fake.count(); n != maxDraining+1 {
			t.Errorf("%d handles were opened, want %d", n, maxDraining+1)
		}
		close(block)
		synctest.Wait()
		for _, h := range fake.made[:maxDraining] {
			if !h.closed.Load() || h.closedInUse.Load() {
				t.Error("want each replaced handle to be closed after its last call has returned, and not before")
			}
		}
		if _, err := c.Mgr(t.Context(), ceph.Cmd("pg stat")); err != nil {
			t.Error(err)
		}
		c.Close()
		synctest.Wait()
	})
}

func TestADeadConnectionIsReplaced(t *testing.T) {
	// The first handle times out, and the second works.
	errnos := []syscall.Errno{syscall.ETIMEDOUT, 0}
	fake := &fakeDialer{}
	fake.next = func() (*fakeHandle, error) { return &fakeHandle{errno: errnos[fake.count()]}, nil }
	c := newPool(fake.dial).Cluster("ns", cfg)
	_, err := c.Mon(t.Context(), ceph.Cmd("status"))
	if !ceph.Unreachable(err) || ceph.Errno(err) != 0 || !errors.Is(err, syscall.ETIMEDOUT) {
		t.Fatalf("first command = %v, want a timeout that is not an errno from Ceph", err)
	}
	if _, err := c.Mon(t.Context(), ceph.Cmd("status")); err != nil || fake.count() != 2 {
		t.Errorf("second command = %v with %d connections, want success on a second one", err, fake.count())
	}
}

func TestErrnoAndOutputComeTogether(t *testing.T) {
	fake := &fakeDialer{next: func() (*fakeHandle, error) {
		return &fakeHandle{errno: syscall.EBUSY, status: "unsafe"}, nil
	}}
	r, err := newPool(fake.dial).Cluster("ns", cfg).Mgr(t.Context(), ceph.Cmd("osd ok-to-stop"))
	if e, ok := errors.AsType[*ceph.Error](err); !ok || e.Errno != syscall.EBUSY || e.Status != "unsafe" || len(r.Out) == 0 || fake.count() != 1 {
		t.Errorf("got %+v, %v, want output together with EBUSY and its status, on one connection", r, err)
	}
}

func TestConnectingFails(t *testing.T) {
	fails := true
	fake := &fakeDialer{next: func() (*fakeHandle, error) {
		if fails {
			return nil, fmt.Errorf("connecting: %w", syscall.ENOENT)
		}
		return &fakeHandle{}, nil
	}}
	c := newPool(fake.dial).Cluster("ns", cfg)
	_, err := c.Mon(t.Context(), ceph.Cmd("auth get"))
	if !ceph.Unreachable(err) || ceph.NotFound(err) || errors.Is(err, syscall.ENOENT) {
		t.Errorf("a failed connection reads as not found: %v", err)
	}
	fails = false
	if _, err := c.Mon(t.Context(), ceph.Cmd("auth get")); err != nil {
		t.Errorf("the next command does not try again: %v", err)
	}
}

func TestOneAttemptIsShared(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fake := &fakeDialer{next: func() (*fakeHandle, error) {
			time.Sleep(time.Second)
			return &fakeHandle{}, nil
		}}
		c := newPool(fake.dial).Cluster("ns", cfg)
		var wg sync.WaitGroup
		for range 10 {
			wg.Go(func() {
				if _, err := c.Mon(t.Context(), ceph.Cmd("status")); err != nil {
					t.Error(err)
				}
			})
		}
		wg.Wait()
		if fake.count() != 1 {
			t.Errorf("ten concurrent callers opened %d connections, want 1", fake.count())
		}
	})
}

func TestAnotherClusterIsRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fake := &fakeDialer{next: func() (*fakeHandle, error) { return &fakeHandle{clusterFSID: "other"}, nil }}
		want := cfg
		want.FSID = "mine"
		_, err := newPool(fake.dial).Cluster("ns", want).Mon(t.Context(), ceph.Cmd("osd purge"))
		synctest.Wait()
		if !ceph.Unreachable(err) || !strings.Contains(err.Error(), "other") || !fake.made[0].closed.Load() {
			t.Errorf("error = %v, want it to name the other cluster, and the handle to be closed", err)
		}
	})
}

func TestClosed(t *testing.T) {
	fake := &fakeDialer{}
	pool := newPool(fake.dial)
	c := pool.Cluster("ns", cfg)
	pool.Close()
	for _, c := range []*Cluster{c, pool.Cluster("ns", cfg), pool.Cluster("other", cfg)} {
		if _, err := c.Mon(t.Context(), ceph.Cmd("status")); !ceph.Unreachable(err) {
			t.Errorf("error = %v, want an unreachable cluster after Close", err)
		}
	}
	if fake.count() != 0 {
		t.Error("a closed pool connects")
	}
}

func TestObjects(t *testing.T) {
	fake := &fakeDialer{next: func() (*fakeHandle, error) { return &fakeHandle{errno: syscall.ENOENT}, nil }}
	c := newPool(fake.dial).Cluster("ns", cfg)
	if _, err := c.ReadObject(t.Context(), ceph.Object{Pool: "p", Name: "o"}, 10); !ceph.NotFound(err) {
		t.Errorf("ReadObject = %v, want the handle's ENOENT", err)
	}
}

func TestConfigDoesNotPrintItsKey(t *testing.T) {
	c := cfg
	c.Key = ceph.NewSecret("canary")
	fake := &fakeDialer{}
	if s := fmt.Sprintf("%v %+v %#v %+v", c, c, c, newPool(fake.dial).Cluster("ns", c)); strings.Contains(s, "canary") {
		t.Errorf("the key is printed: %s", s)
	}
}

func TestConcurrentUse(t *testing.T) {
	fake := &fakeDialer{}
	pool := newPool(fake.dial)
	var wg sync.WaitGroup
	for i := range 20 {
		wg.Go(func() {
			for n := range 50 {
				c := cfg
				c.MonHost = fmt.Sprint((i + n) % 3)
				_, _ = pool.Cluster("ns", c).Mon(context.Background(), ceph.Cmd("status"))
			}
		})
	}
	wg.Wait()
	pool.Close()
	for _, h := range fake.made {
		if h.closedInUse.Load() {
			t.Fatal("a handle was closed with a call in flight")
		}
	}
}

func TestAnInactivePoolDoesNotBlockOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		block := make(chan struct{})
		defer close(block)
		fake := &fakeDialer{next: func() (*fakeHandle, error) { return &fakeHandle{block: block}, nil }}
		c := newPool(fake.dial).Cluster("ns", cfg)
		for range 2 * maxAbandoned {
			if _, err := c.Omap(t.Context(), ceph.Object{Pool: "inactive"}); !ceph.Unreachable(err) {
				t.Fatal(err)
			}
		}
		if _, err := c.Omap(t.Context(), ceph.Object{Pool: "active"}); err != nil {
			t.Error(err)
		}
	})
}

func TestAHungOSDDoesNotBlockTheMons(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		block := make(chan struct{})
		defer close(block)
		fake := &fakeDialer{next: func() (*fakeHandle, error) { return &fakeHandle{block: block}, nil }}
		c := newPool(fake.dial).Cluster("ns", cfg)

		for range maxAbandoned {
			if _, err := c.Tell(t.Context(), "osd.0", ceph.Query("version")); !ceph.Unreachable(err) {
				t.Fatalf("a command to the hung OSD returned %v, want it to be unreachable", err)
			}
		}

		fake.next = nil
		if _, err := c.Mon(t.Context(), ceph.Query("status")); err != nil {
			t.Errorf("a command to the mons returned %v, want no error", err)
		}
	})
}

// Callers wait for the first maxFailures attempts. After that they fail quickly, while an attempt goes on in the background.
func TestUnreachableClusterFailsFast(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var reachable atomic.Bool
		fake := &fakeDialer{next: func() (*fakeHandle, error) {
			time.Sleep(DefaultConnectTimeout)
			if !reachable.Load() {
				return nil, errors.New("no route")
			}
			return &fakeHandle{}, nil
		}}
		c := newPool(fake.dial).Cluster("ns", cfg)
		start := time.Now()
		for range 100 {
			if _, err := c.Mon(t.Context(), ceph.Cmd("status")); !ceph.Unreachable(err) || !strings.Contains(err.Error(), "no route") {
				t.Fatal(err)
			}
		}
		if got, want := time.Since(start), maxFailures*DefaultConnectTimeout+retryWait; got != want {
			t.Errorf("callers waited %v, want %v", got, want)
		}
		reachable.Store(true)
		time.Sleep(DefaultConnectTimeout)
		if fake.count() != 1 {
			t.Errorf("%d connections were made in the background, want 1", fake.count())
		}
		if _, err := c.Mgr(t.Context(), ceph.Cmd("pg stat")); err != nil {
			t.Errorf("a slow connection after the outage: %v, want the caller to wait for it", err)
		}
	})
}
