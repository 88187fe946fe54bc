package copies

import (
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/names"
)

var now = time.Unix(1_800_000_000, 0)

func ago(d time.Duration) time.Time { return now.Add(-d) }

func TestJudge(t *testing.T) {
	for name, c := range map[string]struct {
		copy Copy
		want string
	}{
		"the last snapshot is copied":     {copy: Copy{Interval: time.Hour, AsOf: ago(time.Hour)}, want: ReasonCurrent},
		"a transfer takes an interval":    {copy: Copy{Interval: time.Hour, AsOf: ago(2 * time.Hour)}, want: ReasonCurrent},
		"a transfer takes longer":         {copy: Copy{Interval: time.Hour, AsOf: ago(121 * time.Minute), Advancing: true}, want: ReasonBehind},
		"the copy is from the future":     {copy: Copy{Interval: time.Hour, AsOf: now.Add(24 * time.Hour)}, want: ReasonBehind},
		"a recent copy has no schedule":   {copy: Copy{AsOf: now}, want: ReasonNoSchedule},
		"a first copy has no schedule":    {copy: Copy{Advancing: true}, want: ReasonNoSchedule},
		"a first copy advances":           {copy: Copy{Interval: time.Hour, Advancing: true}, want: ReasonInitialSync},
		"a first copy does not advance":   {copy: Copy{Interval: time.Hour}, want: ReasonNeverCopied},
		"a continuous copy lags a little": {copy: Copy{Continuous: true, AsOf: ago(59 * time.Second)}, want: ReasonCurrent},
		"a continuous copy lags a minute": {copy: Copy{Continuous: true, AsOf: ago(time.Minute)}, want: ReasonBehind},
	} {
		if got := c.copy.Judge(now); got != c.want {
			t.Errorf("%s: Judge = %s, want %s", name, got, c.want)
		}
	}
}

// Image a is being copied for the first time, and the copies of b and c are too old. The old copies must give the reason.
func TestFirstCopyHidesNoProblem(t *testing.T) {
	got := Condition([]Problem{
		{Reason: ReasonInitialSync, Message: "copying", Name: "a"},
		{Reason: ReasonBehind, Message: "old", Name: "c", Remedy: advice.Do("repair")},
		{Reason: ReasonBehind, Message: "old", Name: "b", Remedy: advice.Do("repair")},
	}, "")

	if want := "old: b, c (remedy: repair); also: copying: a"; got.Reason != ReasonBehind || got.Message != want {
		t.Errorf("got %s: %q, want Behind: %q", got.Reason, got.Message, want)
	}
	if !got.Problems[0].NeedsPerson() || got.Problems[1].NeedsPerson() {
		t.Errorf("problems = %+v, want only the old copies to need a person", got.Problems)
	}
}

func TestUnprotectedAndAlarm(t *testing.T) {
	condition := func(conditionType cephv1.ConditionType, status corev1.ConditionStatus, reason cephv1.ConditionReason, age time.Duration) cephv1.Condition {
		return cephv1.Condition{Type: conditionType, Status: status, Reason: reason, LastHeartbeatTime: metav1.NewTime(ago(age))}
	}
	var (
		linked     = condition(names.ConditionMirroringReady, corev1.ConditionTrue, "", 0)
		unlinked   = condition(names.ConditionMirroringReady, corev1.ConditionFalse, ReasonPeerUnreachable, 0)
		current    = condition(names.ConditionMirroringHealthy, corev1.ConditionTrue, ReasonCurrent, 0)
		notChecked = condition(names.ConditionMirroringHealthy, corev1.ConditionUnknown, ReasonNotChecked, 0)
		advancing  = condition(names.ConditionMirroringHealthy, corev1.ConditionFalse, ReasonInitialSync, time.Hour)
		stuck      = condition(names.ConditionSynced, corev1.ConditionFalse, ReasonInitialSync, initialSyncPatience)
	)

	for name, c := range map[string]struct {
		conditions []cephv1.Condition
		// wantUnprotected is the number of conditions that Unprotected returns.
		wantUnprotected int
		wantAlarm       bool
	}{
		"protected":                 {conditions: []cephv1.Condition{linked, current}},
		"the peer does not answer":  {conditions: []cephv1.Condition{unlinked, current}, wantUnprotected: 1, wantAlarm: true},
		"the check is off":          {conditions: []cephv1.Condition{linked, notChecked}, wantUnprotected: 1},
		"no check without the peer": {conditions: []cephv1.Condition{unlinked, notChecked}, wantUnprotected: 1, wantAlarm: true},
		"a first copy advances":     {conditions: []cephv1.Condition{linked, advancing}, wantUnprotected: 1},
		"a first copy is stuck":     {conditions: []cephv1.Condition{stuck}, wantUnprotected: 1, wantAlarm: true},
	} {
		unprotected := len(Unprotected(&cephv1.CephBlockPool{}, c.conditions))
		alarm := Alarm(&cephv1.CephBlockPool{}, c.conditions, now) != nil
		if unprotected != c.wantUnprotected || alarm != c.wantAlarm {
			t.Errorf("%s: %d conditions and alarm %v, want %d and %v", name, unprotected, alarm, c.wantUnprotected, c.wantAlarm)
		}
	}
}

func TestSkippedResourceRaisesAlarm(t *testing.T) {
	pool := &cephv1.CephBlockPool{Labels: map[string]string{names.DoNotReconcileLabel: ""}}
	for conditionType, want := range map[cephv1.ConditionType]bool{
		names.ConditionMirroringHealthy: true,
		names.ConditionSynced:           true,
		names.ConditionReady:            false, // nothing is copied
	} {
		alarm := Alarm(pool, []cephv1.Condition{{Type: conditionType, Status: "True"}}, time.Now())
		if got := alarm != nil; got != want {
			t.Errorf("with %s, Alarm = %v, want an alarm: %t", conditionType, alarm, want)
		}
	}
}
