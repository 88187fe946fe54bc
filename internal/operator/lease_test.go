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
	stored *storedLease
	name   string
	// version is that of stored when this replica last read or wrote it, like a resourceVersion.
	version int
	slow    atomic.Bool
	// lease is the lock under test, which wraps this replica.
	lease *lease
	// stopped is set when the elector ends, and lost when the lease reports that another replica has taken it.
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

// elect starts a replica that competes for the lease until the test ends.
func elect(t *testing.T, stored *storedLease, name string) *replica {
	return electUntil(t.Context(), stored, name)
}

// electUntil starts a replica that competes for the lease, with the manager's settings, until ctx is done.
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
		first := elect(t, stored, "a")
		acts := func(r *replica) bool { return r.lease.Fence(t.Context()) == nil }

		// A lone leader pauses while the API server is slow, and then goes on.
		for _, slow := range []bool{false, true, false} {
			first.slow.Store(slow)
			time.Sleep(5 * time.Minute)
			if acts(first) == slow || first.stopped.Load() || first.lost.Load() {
				t.Fatalf("slow: %t, acts: %t, stopped: %t, lost: %t; want it to act unless slow, and never to stop or lose the lease",
					slow, acts(first), first.stopped.Load(), first.lost.Load())
			}
		}

		// A second replica takes over while the first is paused, and the two never act at once.
		second := elect(t, stored, "b")
		for _, slow := range []bool{false, true, false} {
			first.slow.Store(slow)
			for range 300 {
				time.Sleep(100 * time.Millisecond)
				if acts(first) && acts(second) {
					t.Fatal("both replicas act")
				}
			}
		}
		if !acts(second) || !first.lost.Load() || second.lost.Load() {
			t.Errorf("the second acts: %t, the first has lost the lease: %t, the second has lost it: %t; want true, true, false",
				acts(second), first.lost.Load(), second.lost.Load())
		}
	})
}

// Leader "a" is cut off from the API server, and "b" takes the lease. The API server answers "a" again just as it shuts down,
// still believing that it is the leader. It must not release the lease of "b".
func TestPausedLeaderDoesNotReleaseTheLeaseOfAnother(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		stored := &storedLease{}
		ctx, stop := context.WithCancel(t.Context())
		oldLeader := electUntil(ctx, stored, "a")
		synctest.Wait()

		oldLeader.slow.Store(true)
		elect(t, stored, "b")
		time.Sleep(time.Minute + time.Millisecond)
		synctest.Wait()

		oldLeader.slow.Store(false)
		stop()
		synctest.Wait()

		if got := stored.record.HolderIdentity; got != "b" || !oldLeader.stopped.Load() {
			t.Errorf("the holder is %q, a has stopped: %t; want b and true", got, oldLeader.stopped.Load())
		}
	})
}
