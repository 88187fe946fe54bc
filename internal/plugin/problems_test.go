package plugin

import (
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/kit"
)

func TestWorkIsInProgressUntilItsDeadline(t *testing.T) {
	now := time.Unix(1_800_000_000, 0)
	for _, c := range []struct {
		reason string
		age    time.Duration
		want   bool
	}{
		{reason: "Restarting", age: 14 * time.Minute, want: true},
		{reason: "Restarting", age: 15 * time.Minute, want: false},
		{reason: kit.ReasonFailed, age: 30 * time.Second, want: true},
		{reason: kit.ReasonFailed, age: time.Minute, want: false},
		{reason: kit.ReasonPanic, age: time.Minute, want: false},
	} {
		problem := cephv1.Problem{Reason: c.reason, Severity: cephv1.Waiting, Since: metav1.NewTime(now.Add(-c.age))}
		if got := InProgress(problem, now); got != c.want {
			t.Errorf("%s after %s: InProgress = %t, want %t", c.reason, c.age, got, c.want)
		}
	}
}
