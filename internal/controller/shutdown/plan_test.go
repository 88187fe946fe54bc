package shutdown

import (
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

func TestForcedStopDoesNotWaitOutTheGracePeriodOfAnOSD(t *testing.T) {
	deleted := time.Unix(0, 0)
	pod := metav1.ObjectMeta{DeletionTimestamp: &metav1.Time{Time: deleted.Add(5 * time.Minute)}, DeletionGracePeriodSeconds: new(int64(300))}
	for _, c := range []struct {
		after        time.Duration
		forced, want bool
	}{
		{59 * time.Second, true, false},
		{61 * time.Second, true, true},
		{5 * time.Minute, false, false},
		{6 * time.Minute, false, true},
	} {
		if got := (Observed{Now: deleted.Add(c.after), Forced: c.forced}).terminationOverdue(pod); got != c.want {
			t.Errorf("after %v, forced=%v: overdue = %v, want %v", c.after, c.forced, got, c.want)
		}
	}
}
