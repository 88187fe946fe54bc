package operator

import (
	"context"
	"encoding/json"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/client-go/tools/leaderelection"
	"k8s.io/client-go/tools/leaderelection/resourcelock"
)

// storedLease is the Lease in the API server.
type storedLease struct {
	sync.Mutex
	record  resourcelock.LeaderElectionRecord
	version int
}

// replica is one operator's view of a storedLease. While it is slow, its requests hang.
type replica struct {
	resourcelock.Interface
	stored        *storedLease
	name          string
	version       int
	slow          atomic.Bool
	lease         *lease
	stopped, lost atomic.Bool
}

func (r *replica) Identity() string { return r.name }
func (r *replica) Describe() string { return r.name }
func (*replica) RecordEvent(string) {}

func (r *replica) request(ctx context.Context, serve func() error) error {
	if r.slow.Load() {
		<-ctx.Done()
		return ctx.Err()
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	r.stored.Lock()
	defer r.stored.Unlock()
	return serve()
}

func (r *replica) Get(ctx context.Context) (record *resourcelock.LeaderElectionRecord, raw []byte, err error) {
	err = r.request(ctx, func() (err error) {
		record, r.version = new(r.stored.record), r.stored.version
		raw, err = json.Marshal(record)
		return err
	})
	return record, raw, err
}

func (r *replica) Update(ctx context.Context, record resourcelock.LeaderElectionRecord) error {
	return r.request(ctx, func() error {
		if r.version != r.stored.version {
			return errors.New("conflict")
		}
		r.version++
		r.stored.record, r.stored.version = record, r.version
		return nil
	})
}

func elect(t *testing.T, stored *storedLease, name string) *replica {
	return electUntil(t.Context(), stored, name)
}

func electUntil(ctx context.Context, stored *storedLease, name string) *replica {
	r := &replica{stored: stored, name: name}
	r.lease = &lease{Interface: r, identity: name, now: time.Now, lost: func() { r.lost.Store(true) }}
	go leaderelection.RunOrDie(ctx, leaderelection.LeaderElectionConfig{
		Lock: r.lease, LeaseDuration: 2 * electorDeadline, RenewDeadline: electorDeadline, RetryPeriod: retryPeriod, ReleaseOnCancel: true,
		Callbacks: leaderelection.LeaderCallbacks{OnStartedLeading: func(context.Context) {}, OnStoppedLeading: func() { r.stopped.Store(true) }},
	})
	return r
}

func TestSlowAPIServerPausesTheLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		stored := &storedLease{}
		a := elect(t, stored, "a")
		acts := func(r *replica) bool { return r.lease.Fence(t.Context()) == nil }
		for _, slow := range []bool{false, true, false} {
			a.slow.Store(slow)
			time.Sleep(5 * time.Minute)
			if acts(a) == slow || a.stopped.Load() || a.lost.Load() {
				t.Fatalf("slow: %t, acts: %t, stopped: %t, lost: %t", slow, acts(a), a.stopped.Load(), a.lost.Load())
			}
		}

		b := elect(t, stored, "b")
		for _, slow := range []bool{false, true, false} {
			a.slow.Store(slow)
			for range 300 {
				if time.Sleep(100 * time.Millisecond); acts(a) && acts(b) {
					t.Fatal("both replicas act")
				}
			}
		}
		if !acts(b) || !a.lost.Load() || b.lost.Load() {
			t.Errorf("b acts: %t, a knows that it has lost the lease: %t, b believes so: %t", acts(b), a.lost.Load(), b.lost.Load())
		}
	})
}

// The API server answers again just as the paused replica shuts down.
func TestPausedLeaderDoesNotReleaseTheLeaseOfAnother(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		stored := &storedLease{}
		ctx, stop := context.WithCancel(t.Context())
		a := electUntil(ctx, stored, "a")
		synctest.Wait()
		a.slow.Store(true)
		elect(t, stored, "b")
		time.Sleep(time.Minute + time.Millisecond)
		synctest.Wait()
		a.slow.Store(false)
		stop()
		synctest.Wait()
		if got := stored.record.HolderIdentity; got != "b" || !a.stopped.Load() {
			t.Errorf("the holder is %q, a has stopped: %t", got, a.stopped.Load())
		}
	})
}
