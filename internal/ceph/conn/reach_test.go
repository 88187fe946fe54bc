package conn

import (
	"context"
	"net"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/castellan-storage/castellan/internal/ceph/monhost"
)

// listener accepts connections on a free port until it is closed.
func listener(t *testing.T) (net.Listener, monhost.Addr) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	return l, monhost.Addr{AddrPort: netip.MustParseAddrPort(l.Addr().String())}
}

func TestReachable(t *testing.T) {
	_, up := listener(t)
	_, alsoUp := listener(t)
	closed, down := listener(t)
	_ = closed.Close()

	mons := func(addrs ...monhost.Addr) (out [][]monhost.Addr) {
		for _, a := range addrs {
			out = append(out, []monhost.Addr{a})
		}
		return out
	}
	for _, tt := range []struct {
		name string
		mons [][]monhost.Addr
		// Bounds on the elapsed time.
		least, most time.Duration
		err         string
	}{
		{name: "a majority", mons: mons(up, down, alsoUp), most: settleFor / 2},
		{name: "no known addresses", mons: nil, most: settleFor / 2},
		{name: "one address of two", mons: [][]monhost.Addr{{down, up}}, most: settleFor / 2},
		{name: "a minority", mons: mons(up, down, down), least: settleFor, most: 10 * time.Second},
		{
			name: "no mon listens", mons: mons(down, down), least: 3 * time.Second, most: 10 * time.Second,
			err: "no mon accepts connections: dial tcp " + down.String() + ": connect: connection refused",
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
			defer cancel()
			began := time.Now()
			err := waitForMons(ctx, tt.mons)
			took := time.Since(began)
			if (err == nil) != (tt.err == "") || err != nil && !strings.HasPrefix(err.Error(), tt.err) {
				t.Errorf("%v, want %q", err, tt.err)
			}
			if took < tt.least || took > tt.most {
				t.Errorf("the wait took %s, want %s to %s", took, tt.least, tt.most)
			}
		})
	}
}

// Mons that start during the wait are detected promptly.
func TestReachableSoon(t *testing.T) {
	l, addr := listener(t)
	_ = l.Close()
	found := make(chan error, 1)
	go func() { found <- waitForMons(t.Context(), [][]monhost.Addr{{addr}}) }()
	select {
	case err := <-found:
		t.Fatalf("the wait ended with %v although no mon listens", err)
	case <-time.After(3 * probeInterval):
	}
	l, err := net.Listen("tcp", addr.String())
	if err != nil {
		t.Skipf("the port has been taken meanwhile: %v", err)
	}
	defer func() { _ = l.Close() }()
	if err := <-found; err != nil {
		t.Error(err)
	}
}
