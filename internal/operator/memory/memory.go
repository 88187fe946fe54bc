// Package memory keeps the operator within its container's memory limit, and says when that limit is too low.
package memory

import (
	"fmt"
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"strconv"
	"strings"
	"sync"
	"time"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"

	"github.com/castellan-storage/castellan/internal/advice"
)

// LimitEnv holds the container's memory limit in bytes.
const LimitEnv = "CASTELLAN_MEMORY_LIMIT"

const (
	// goPercent of the limit is for Go. The rest is for librados, child processes and the program's code.
	goPercent = 80
	// garbagePercent is GOGC. Most of the heap is the cache, which stays, so Go's default of 100 would keep as much
	// garbage again. This takes a quarter less memory for about a fifth more CPU.
	garbagePercent = 50
	// smallGarbagePercent is GOGC until the live heap exceeds smallHeap, in bytes. The operator of a small cluster is
	// nearly always idle, so the extra collections are few. They keep its start from leaving the heap full of holes.
	smallGarbagePercent = 25
	smallHeap           = 32 << 20
	// warnPercent of the limit in use leaves so little room for garbage that the collector runs most of the time.
	warnPercent = 70
	// peakHold is how long a peak counts, so that the warning does not come and go with each reconcile.
	peakHold = 15 * time.Minute
	// limitStep is 256 MiB. A recommended limit is a multiple of it.
	limitStep = 256 << 20
)

const liveHeapMetric = "/gc/heap/live:bytes"

// Monitor compares the memory that the process needs with its limit.
type Monitor struct {
	// limit is the container's memory limit in bytes, or 0 if it is unknown.
	limit int64
	inUse func() int64
	now   func() time.Time

	mu sync.Mutex
	// peakWanted is the highest recent recommendation. It is kept until peakExpires.
	peakWanted  int64
	peakExpires time.Time
}

// Start configures the garbage collector, unless GOMEMLIMIT and GOGC do. Without LimitEnv it changes nothing, and
// the Monitor never warns.
func Start() *Monitor {
	limit, _ := strconv.ParseInt(os.Getenv(LimitEnv), 10, 64)
	if limit > 0 && os.Getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(limit / 100 * goPercent)
	}
	if limit > 0 && os.Getenv("GOGC") == "" {
		debug.SetGCPercent(smallGarbagePercent)
		awaitLargeHeap()
	}
	return &Monitor{limit: limit, inUse: inUse, now: time.Now}
}

// awaitLargeHeap checks the live heap after each garbage collection, and sets garbagePercent once it exceeds smallHeap.
func awaitLargeHeap() {
	live := []metrics.Sample{{Name: liveHeapMetric}}
	metrics.Read(live)
	if live[0].Value.Uint64() > smallHeap {
		debug.SetGCPercent(garbagePercent)
		return
	}

	// The next collection frees this object, and then runs its cleanup.
	runtime.AddCleanup(new(*byte), func(struct{}) { awaitLargeHeap() }, struct{}{})
}

// Wanted returns the limit to set, in bytes, or 0 if the present one is enough.
func (m *Monitor) Wanted() int64 {
	m.mu.Lock()
	defer m.mu.Unlock()

	var wanted int64
	used := m.inUse()
	if m.limit > 0 && used > m.limit/100*warnPercent {
		// The recommendation is twice the use, rounded up to a whole step.
		wanted = (2*used + limitStep - 1) / limitStep * limitStep
	}

	now := m.now()
	if wanted >= m.peakWanted || now.After(m.peakExpires) {
		m.peakWanted = wanted
		m.peakExpires = now.Add(peakHold)
	}
	return m.peakWanted
}

// Warning returns the problem of names.ConditionOperatorMemoryLow, or nil. The caller sets the reason.
func (m *Monitor) Warning() *cephv1.Problem {
	wanted := m.Wanted()
	if wanted == 0 {
		return nil
	}
	return &cephv1.Problem{
		Severity: cephv1.Warning,
		Message:  fmt.Sprintf("the operator needs more than %d%% of its memory limit of %dMi, and may be killed", warnPercent, m.limit>>20),
		Remedy:   advice.Do("set resources.limits.memory to %dMi in the rook-ceph chart or in Deployment rook-ceph-operator", wanted>>20),
	}
}

// inUse returns the bytes that a garbage collection would not free: Go's live heap, and all anonymous memory outside
// its heap, which includes that of librados.
func inUse() int64 {
	samples := []metrics.Sample{
		{Name: liveHeapMetric},
		{Name: "/memory/classes/heap/objects:bytes"}, {Name: "/memory/classes/heap/unused:bytes"}, {Name: "/memory/classes/heap/free:bytes"},
	}
	metrics.Read(samples)

	liveHeap := samples[0]
	wholeHeap := samples[1:]

	outsideHeap := anonymous()
	for _, s := range wholeHeap {
		outsideHeap -= int64(s.Value.Uint64())
	}
	return int64(liveHeap.Value.Uint64()) + max(outsideHeap, 0)
}

// anonymous returns the resident anonymous memory of the process in bytes, or 0 if that is unknown.
func anonymous() int64 {
	var kb int64
	status, _ := os.ReadFile("/proc/self/status")
	_, rest, _ := strings.Cut(string(status), "RssAnon:")
	_, _ = fmt.Sscan(rest, &kb)
	return kb << 10
}
