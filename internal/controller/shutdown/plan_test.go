package shutdown

import (
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// The pod has a grace period of five minutes. A forced stop gives up on it after forcedGrace and podTimeout, which make one
// minute. Any other stop waits for the whole grace period, and for podTimeout.
func TestForcedStopDoesNotWaitOutTheGracePeriodOfAnOSD(t *testing.T) {
	deleted := time.Unix(0, 0)
	pod := metav1.ObjectMeta{DeletionTimestamp: &metav1.Time{Time: deleted.Add(5 * time.Minute)}, DeletionGracePeriodSeconds: new(int64(300))}
	for _, c := range []struct {
		after        time.Duration
		forced, want bool
	}{
		{after: 59 * time.Second, forced: true, want: false},
		{after: 61 * time.Second, forced: true, want: true},
		{after: 5 * time.Minute, forced: false, want: false},
		{after: 6 * time.Minute, forced: false, want: true},
	} {
		if got := (Observed{Now: deleted.Add(c.after), Forced: c.forced}).terminationOverdue(pod); got != c.want {
			t.Errorf("after %v, forced=%v: overdue = %v, want %v", c.after, c.forced, got, c.want)
		}
	}
}
