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
	// A login takes about seven round trips, here of 300 ms each.
	const login = 7 * 300 * time.Millisecond
	for name, test := range map[string]struct {
		cfg Config
		// dropped is how many logins may be given up too early.
		dropped int
	}{
		"a distant peer":  {cfg: Config{Isolated: true, ConnectTimeout: 3 * time.Second}, dropped: 0},
		"overloaded mons": {cfg: Config{}, dropped: int(quickAttemptTimeout/quickHuntInterval) + 1},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()

			// The mon records how long each connection stays open, and stops after one that has lasted a whole login.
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

			test.cfg.MonHost, test.cfg.User = "[v2:"+addr.String()+"]", "client.admin"
			test.cfg.Key = ceph.NewSecret("AQAAAAAAAAAAABAAAAAAAAAAAAAAAAAAAAAAAA==")
			if _, err := dialRados(loginOf(test.cfg).config(), withOpTimeout); err == nil {
				t.Fatal("connected without an answer")
			}
			_ = mon.Close()
			serving.Wait()
			if len(waits) == 0 || len(waits) > test.dropped+1 || waits[len(waits)-1] < login-100*time.Millisecond {
				t.Errorf("librados waited %v for its logins, want %v after at most %d shorter ones", waits, login, test.dropped)
			}
		})
	}
}
