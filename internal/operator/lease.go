package operator

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	coordinationv1 "k8s.io/client-go/kubernetes/typed/coordination/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/leaderelection/resourcelock"

	"github.com/castellan-storage/castellan/internal/names"
)

// Leader election settings.
const (
	leaseName = names.Domain
	// leaseDuration is how long another replica waits after the last renewal that it saw, before it takes the lease.
	leaseDuration = 15 * time.Second
	// renewDeadline is how long the leader may act after its last renewal. Then Fence blocks its effects until it renews again.
	renewDeadline = 10 * time.Second
	retryPeriod   = 2 * time.Second
	// electorDeadline is the renew deadline that the manager is given. A manager that misses it ends the process,
	// which would only add load to a slow API server, so the value is too long to be reached. Fence, not this
	// deadline, keeps two replicas from acting at once.
	electorDeadline = 365 * 24 * time.Hour
)

// errLease restarts the manager as a standby.
var errLease = errors.New("another replica has taken the lease")

// lease is a leader election lock that tracks its last renewal for fencing.
type lease struct {
	resourcelock.Interface
	identity string
	now      func() time.Time
	// lost is called when another replica has held the lease since this process did.
	lost func()
	// renewedAt is when the last successful renewal began, with its monotonic clock reading. It is nil while
	// this process does not hold the lease.
	renewedAt atomic.Pointer[time.Time]
}

// newLease creates the lock. identity names the pod rather than the process, so a restarted
// container reacquires its lease without waiting for expiry. This is safe because the kubelet
// starts a container only after the previous one has exited.
func newLease(cfg *rest.Config, namespace, identity string) (*lease, error) {
	leases, err := coordinationv1.NewForConfig(cfg)
	if err != nil {
		return nil, fmt.Errorf("creating a client for the lease: %w", err)
	}

	return &lease{
		Interface: &resourcelock.LeaseLock{
			LeaseMeta: metav1.ObjectMeta{Namespace: namespace, Name: leaseName},
			Client:    leases, LockConfig: resourcelock.ResourceLockConfig{Identity: identity},
		},
		identity: identity, now: time.Now,
	}, nil
}

// Get implements resourcelock.Interface. It also notices when another replica has taken the lease, and then calls lost.
func (l *lease) Get(ctx context.Context) (*resourcelock.LeaderElectionRecord, []byte, error) {
	ctx, cancel := context.WithTimeout(ctx, renewDeadline)
	defer cancel()

	record, raw, err := l.Interface.Get(ctx)
	if err != nil {
		return record, raw, err
	}

	if record.HolderIdentity != l.identity {
		heldUntilNow := l.renewedAt.Swap(nil) != nil
		if heldUntilNow {
			l.lost()
		}
	}
	return record, raw, nil
}

// Create implements resourcelock.Interface.
func (l *lease) Create(ctx context.Context, r resourcelock.LeaderElectionRecord) error {
	return l.write(ctx, r, l.Interface.Create)
}

// Update implements resourcelock.Interface.
func (l *lease) Update(ctx context.Context, r resourcelock.LeaderElectionRecord) error {
	return l.write(ctx, r, l.Interface.Update)
}

// write sends a record with Create or Update, and updates renewedAt if that succeeds.
func (l *lease) write(
	ctx context.Context, record resourcelock.LeaderElectionRecord, send func(context.Context, resourcelock.LeaderElectionRecord) error,
) error {
	// A record without this identity releases the lease. The elector decides to release from the record it saw
	// last, which is outdated if the process was paused. It would then clear the lease of the new leader.
	releasing := record.HolderIdentity != l.identity
	holdsLease := l.renewedAt.Load() != nil
	if releasing && !holdsLease {
		return errLease
	}

	ctx, cancel := context.WithTimeout(ctx, renewDeadline)
	defer cancel()

	// The elector puts its own duration into the record, which is years because of electorDeadline. Other replicas
	// wait for as long as the record says, so it must have the real duration.
	record.LeaseDurationSeconds = min(record.LeaseDurationSeconds, int(leaseDuration.Seconds()))

	began := l.now()
	if err := send(ctx, record); err != nil {
		return err
	}

	if releasing {
		l.renewedAt.Store(nil)
	} else {
		l.renewedAt.Store(&began)
	}
	return nil
}

// Fence is called before and during every effect. It fails if the lease was not renewed within renewDeadline,
// because another replica may now be the leader.
func (l *lease) Fence(context.Context) error {
	renewedAt := l.renewedAt.Load()
	if renewedAt == nil {
		return fmt.Errorf("this process does not hold the lease %s", leaseName)
	}
	if ago := l.now().Sub(*renewedAt); ago > renewDeadline {
		return fmt.Errorf("the lease %s was last renewed %s ago", leaseName, ago.Round(time.Second))
	}
	return nil
}
