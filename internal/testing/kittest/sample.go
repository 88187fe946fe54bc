package kittest

import (
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/castellan-storage/castellan/internal/testing/testlevel"
)

// Sample returns Every and Pick for a Scenario too slow to run in full on every push. It selects
// every usual-th effect (every short-th with -short), unless overridden:
//
//	CASTELLAN_CRASH=full       every effect
//	CASTELLAN_CRASH=7          every 7th
//	CASTELLAN_CRASH_SHARD=2/5  the second of five shards of the selection
func Sample(t testing.TB, usual, short int) (every int, pick func(k int) bool) {
	t.Helper()
	every = usual
	if testing.Short() {
		every = short
	}
	switch v := os.Getenv(testlevel.Env); v {
	case "", "sample":
	case "full":
		every = 1
	default:
		n, err := strconv.Atoi(v)
		if err != nil || n < 1 {
			t.Fatalf("CASTELLAN_CRASH=%q: want sample, full or a number", v)
		}
		every = n
	}
	return every, shard(t)
}

// shard is the part of the effects that CASTELLAN_CRASH_SHARD asks for.
func shard(t testing.TB) func(k int) bool {
	t.Helper()
	v := os.Getenv("CASTELLAN_CRASH_SHARD")
	if v == "" {
		return nil
	}
	a, of, ok := strings.Cut(v, "/")
	i, err1 := strconv.Atoi(a)
	n, err2 := strconv.Atoi(of)
	if !ok || err1 != nil || err2 != nil || i < 1 || i > n {
		t.Fatalf("CASTELLAN_CRASH_SHARD=%q: want for instance 2/5", v)
	}
	return func(k int) bool { return k%n == i-1 }
}

// Random returns the number of runs that come from a seed (two crashes, caches that are
// behind): usual, unless CASTELLAN_CRASH_RANDOM has a number. None with -short.
func Random(t testing.TB, usual int) int {
	t.Helper()
	v := os.Getenv("CASTELLAN_CRASH_RANDOM")
	switch n, err := strconv.Atoi(v); {
	case v != "" && (err != nil || n < 0):
		t.Fatalf("CASTELLAN_CRASH_RANDOM=%q: want a number", v)
	case v != "":
		return n
	case testing.Short():
		return 0
	}
	return usual
}

// Seeds returns the seeds of as many runs as Random asks for.
func Seeds(t testing.TB, usual int) []int {
	t.Helper()
	seeds := make([]int, Random(t, usual))
	for i := range seeds {
		seeds[i] = firstSeed() + i
	}
	return seeds
}

// firstSeed is 0, except in the search of make crash.
func firstSeed() int {
	if testlevel.Sampled() {
		return 0
	}
	return testlevel.Seed()
}

// quickRuns is the default of Scenario.QuickRuns: one run per crash mode.
const quickRuns = 3

// thin returns n of the plans, evenly spaced and rotating through the crash modes from the last,
// by default ReplyLost. testlevel.Seed shifts them. n must not exceed len(plans).
func thin(plans []plan, n int, modes []Mode) []plan {
	var kept []plan
	for i := range n {
		part := plans[i*len(plans)/n : (i+1)*len(plans)/n]
		part = part[((len(part)-1)/2+testlevel.Seed())%len(part):]
		p := part[max(0, slices.IndexFunc(part, func(p plan) bool { return p.first.Mode == modes[len(modes)-1-i%len(modes)] }))]
		p.same = false // its equivalent may have been dropped
		kept = append(kept, p)
	}
	return kept
}
