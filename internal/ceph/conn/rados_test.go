//go:build cgo

package conn

import (
	"io"
	"sync"
	"testing"
	"time"

	"github.com/castellan-storage/castellan/internal/ceph"
)

// A mon that never answers shows how long librados waits for each login.
func TestSlowLoginIsAwaited(t *testing.T) {
	const login = 7 * 300 * time.Millisecond
	for name, c := range map[string]struct {
		cfg Config
		// dropped is how many logins may be given up too early.
		dropped int
	}{
		"a distant peer":  {Config{Isolated: true, ConnectTimeout: 3 * time.Second}, 0},
		"overloaded mons": {Config{}, int(quickAttemptTimeout/quickHuntInterval) + 1},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			mon, addr := listener(t)
			var waits []time.Duration
			var serving sync.WaitGroup
			serving.Go(func() {
				for {
					client, err := mon.Accept()
					if err != nil {
						return
					}
					begun := time.Now()
					_ = client.SetDeadline(begun.Add(login))
					_, err = io.Copy(io.Discard, client)
					waits = append(waits, time.Since(begun))
					_ = client.Close()
					if err != nil {
						return
					}
				}
			})
			c.cfg.MonHost, c.cfg.User = "[v2:"+addr.String()+"]", "client.admin"
			c.cfg.Key = ceph.NewSecret("AQAAAAAAAAAAABAAAAAAAAAAAAAAAAAAAAAAAA==")
			if _, err := dialRados(loginOf(c.cfg).config(), withOpTimeout); err == nil {
				t.Fatal("connected without an answer")
			}
			_ = mon.Close()
			serving.Wait()
			if len(waits) == 0 || len(waits) > c.dropped+1 || waits[len(waits)-1] < login-100*time.Millisecond {
				t.Errorf("librados waited %v for its logins, want %v after at most %d shorter ones", waits, login, c.dropped)
			}
		})
	}
}
