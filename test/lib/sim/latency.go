package sim

import (
	"context"
	"sync"
	"time"

	"github.com/castellan-storage/castellan/internal/ceph"
)

// Latency is the time that a daemon takes for each command. It is counted against the caller's deadline instead of
// being slept, as if the commands that share a deadline ran in turn. The zero value has none.
type Latency struct {
	Delay time.Duration

	mu sync.Mutex
	// left is the time that remains until each deadline.
	left map[time.Time]time.Duration
}

// Spend returns the error of a command whose answer would come too late, or nil.
func (l *Latency) Spend(ctx context.Context, cmd ceph.Command) error {
	if l.Delay == 0 {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.left == nil {
		l.left = map[time.Time]time.Duration{}
	}
	late := cmd.Timeout > 0 && l.Delay > cmd.Timeout
	if deadline, ok := ctx.Deadline(); ok {
		if _, known := l.left[deadline]; !known {
			// Rounding up keeps the speed of this machine out of the result.
			l.left[deadline] = time.Until(deadline).Truncate(time.Second) + time.Second
		}
		l.left[deadline] -= l.Delay
		late = late || l.left[deadline] < 0
	}
	if late {
		return &ceph.UnreachableError{Prefix: cmd.Prefix, Err: context.DeadlineExceeded}
	}
	return nil
}
