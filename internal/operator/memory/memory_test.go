package memory

import (
	"runtime"
	"runtime/debug"
	"strings"
	"testing"
	"time"
)

func TestWarningNamesTheLimitAndDoesNotFlap(t *testing.T) {
	var used int64
	var now time.Time
	m := &Monitor{limit: 512 << 20, inUse: func() int64 { return used << 20 }, now: func() time.Time { return now }}
	for _, c := range []struct {
		minute, used int64
		want         string
	}{
		{0, 350, ""},
		{1, 370, "limit of 512Mi, and may be killed (remedy: set resources.limits.memory to 768Mi"},
		{2, 400, "to 1024Mi"},
		{16, 100, "to 1024Mi"},
		{18, 370, "to 768Mi"},
		{34, 100, ""},
	} {
		used, now = c.used, time.Unix(60*c.minute, 0)
		if got := m.Warning(); !strings.Contains(got, c.want) || c.want == "" && got != "" {
			t.Errorf("%+v: %q", c, got)
		}
	}
}

func TestOnlyLiveMemoryCounts(t *testing.T) {
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(-1))
	defer debug.SetGCPercent(debug.SetGCPercent(100))
	t.Setenv("GOMEMLIMIT", "")
	t.Setenv("GOGC", "")
	t.Setenv(LimitEnv, "")
	if Start().Wanted() != 0 {
		t.Error("a warning without a limit")
	}
	t.Setenv(LimitEnv, "400000000")
	if m := Start(); m.Wanted() != 0 || debug.SetMemoryLimit(-1) != 320000000 || debug.SetGCPercent(100) != garbagePercent {
		t.Errorf("Go's limit is %d: %s", debug.SetMemoryLimit(-1), m.Warning())
	}
	held := make([]byte, 300e6)
	runtime.GC()
	if Start().Wanted() == 0 {
		t.Error("no warning at three quarters of the limit")
	}
	runtime.KeepAlive(held)
	runtime.GC()
	if w := Start().Warning(); w != "" {
		t.Errorf("freed memory counts: %s", w)
	}
}
