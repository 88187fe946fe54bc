package memory

import (
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"strings"
	"testing"
	"time"

	"k8s.io/utils/ptr"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
)

func TestWarningNamesTheLimitAndDoesNotFlap(t *testing.T) {
	var usedMiB int64
	var now time.Time
	m := &Monitor{limit: 512 << 20, inUse: func() int64 { return usedMiB << 20 }, now: func() time.Time { return now }}
	for _, c := range []struct {
		minute, usedMiB int64
		want            string
	}{
		{minute: 0, usedMiB: 350},
		{minute: 1, usedMiB: 370, want: "limit of 512Mi, and may be killed (remedy: set resources.limits.memory to 768Mi"},
		{minute: 2, usedMiB: 400, want: "to 1024Mi"},
		{minute: 16, usedMiB: 100, want: "to 1024Mi"}, // the peak of minute 2 still counts
		{minute: 18, usedMiB: 370, want: "to 768Mi"},  // that peak has expired
		{minute: 34, usedMiB: 100},
	} {
		usedMiB = c.usedMiB
		now = time.Unix(60*c.minute, 0)
		if got := ptr.Deref(m.Warning(), cephv1.Problem{}).String(); !strings.Contains(got, c.want) || c.want == "" && got != "" {
			t.Errorf("minute %d with %d MiB: the warning is %q, want %q", c.minute, c.usedMiB, got, c.want)
		}
	}
}

func gcPercent() uint64 {
	sample := []metrics.Sample{{Name: "/gc/gogc:percent"}}
	metrics.Read(sample)
	return sample[0].Value.Uint64()
}

func TestOnlyLiveMemoryCounts(t *testing.T) {
	// Start changes these settings of the process. Each setter returns the previous value, and a limit of -1 only reads it.
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(-1))
	defer debug.SetGCPercent(debug.SetGCPercent(100))
	t.Setenv("GOMEMLIMIT", "")
	t.Setenv("GOGC", "")

	t.Setenv(LimitEnv, "")
	if Start().Wanted() != 0 {
		t.Error("there is a warning without a limit, want none")
	}

	t.Setenv(LimitEnv, "400000000")
	if m := Start(); m.Wanted() != 0 || debug.SetMemoryLimit(-1) != 320000000 || gcPercent() != smallGarbagePercent {
		t.Errorf("Go's limit is %d and the warning is %q, want 80%% of the limit, GOGC set and no warning", debug.SetMemoryLimit(-1), m.Warning())
	}

	held := make([]byte, 300e6)
	for deadline := time.Now().Add(time.Minute); gcPercent() != garbagePercent; runtime.GC() {
		if time.Now().After(deadline) {
			t.Fatalf("GOGC is %d with a large heap, want %d", gcPercent(), garbagePercent)
		}
	}
	if Start().Wanted() == 0 {
		t.Error("no warning at three quarters of the limit, want one")
	}

	runtime.KeepAlive(held)
	runtime.GC()
	if w := Start().Warning(); w != nil {
		t.Errorf("after the memory was freed, the warning is %q, want none", w)
	}
}
