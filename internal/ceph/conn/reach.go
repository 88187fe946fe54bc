package conn

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/castellan-storage/castellan/internal/ceph/monhost"
)

const (
	// probeInterval is the delay between TCP probes of unreachable mons.
	probeInterval = 100 * time.Millisecond
	// probeTimeout limits one probe, since a dead host does not refuse connections.
	probeTimeout = time.Second
	// settleFor is how long to wait for a majority once some mons are reachable. After that
	// librados connects anyway, because the list may include mons that are not in the monmap.
	settleFor = 2 * time.Second
)

// whenReachable calls dial once mons accept TCP connections. librados busy-loops on an
// address that returns an ICMP error, as a Service without endpoints does; this cost 20% of a CPU
// while the first mons started. It is also slow to notice that they are up.
func whenReachable(dial dialer) dialer {
	return func(cfg Config, noOpTimeout bool) (handle, error) {
		ctx, cancel := context.WithTimeout(context.Background(), cfg.connectTimeout())
		defer cancel()
		// Anything but a plain address list is left to librados to resolve.
		mons, _ := monhost.Parse(cfg.MonHost)
		if err := waitForMons(ctx, mons); err != nil {
			return nil, fmt.Errorf("connecting to %s as %s: %w", cfg.MonHost, cfg.User, err)
		}
		return dial(cfg, noOpTimeout)
	}
}

// Probe returns an error if no mon of a plain address list accepts a TCP connection within a second.
func Probe(ctx context.Context, monHost string) error {
	mons, _ := monhost.Parse(monHost)
	if open, err := probeAll(ctx, mons); open == 0 {
		return err
	}
	return nil
}

// waitForMons waits until a majority of mons accept connections, or at least one has for settleFor.
// On failure it returns the last probe error.
func waitForMons(ctx context.Context, mons [][]monhost.Addr) error {
	if len(mons) == 0 {
		return nil
	}

	tick := time.NewTicker(probeInterval)
	defer tick.Stop()
	var someOpenSince time.Time
	var lastErr error
	for {
		open, err := probeAll(ctx, mons)
		netErr, isNetErr := errors.AsType[net.Error](err)
		timedOut := isNetErr && netErr.Timeout()
		if lastErr == nil || !timedOut {
			lastErr = err // a timeout, which may be that of ctx, does not replace an earlier error
		}

		switch {
		// A majority ends the wait at once. A minority ends it after accepting connections for settleFor without a break.
		case open > len(mons)/2:
			return nil
		case open == 0:
			someOpenSince = time.Time{}
		case someOpenSince.IsZero():
			someOpenSince = time.Now()
		case time.Since(someOpenSince) > settleFor:
			return nil
		}

		select {
		case <-tick.C:
		case <-ctx.Done():
			if open > 0 {
				return nil
			}
			return fmt.Errorf("no mon accepts connections: %w", lastErr)
		}
	}
}

// probeAll probes all mons concurrently and returns how many accept connections.
func probeAll(ctx context.Context, mons [][]monhost.Addr) (open int, err error) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()

	answers := make(chan error, len(mons))
	for _, addrs := range mons {
		go func() { answers <- probeMon(ctx, addrs) }()
	}

	for range mons {
		if probeErr := <-answers; probeErr == nil {
			open++
		} else {
			err = probeErr
		}
	}
	return open, err
}

// probeMon returns nil if any of a mon's addresses accepts a connection.
func probeMon(ctx context.Context, addrs []monhost.Addr) error {
	var errs []error
	for _, a := range addrs {
		c, err := new(net.Dialer).DialContext(ctx, "tcp", a.String())
		if err == nil {
			return c.Close()
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}
