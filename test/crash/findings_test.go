package crash

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
)

// findings collects the outcomes of a search over consecutive seeds. Its methods may be called concurrently.
type findings struct {
	mu sync.Mutex
	// first is the first seed, and histories counts those that have ended.
	first, histories int
	// failures holds the seeds of each symptom, in the order in which they have failed.
	failures map[string][]int
	// excuses counts the histories that have needed each.
	excuses map[excuse]int
}

func newFindings(first int) *findings {
	return &findings{first: first, failures: map[string][]int{}, excuses: map[excuse]int{}}
}

func (f *findings) add(seed int, o outcome) {
	f.mu.Lock()
	defer f.mu.Unlock()

	f.histories++
	for e := range o.excuses {
		f.excuses[e]++
	}
	if o.err != nil {
		symptom := symptomOf(o.err)
		f.failures[symptom] = append(f.failures[symptom], seed)
	}
}

// isFirstOfItsKind reports whether a seed has failed before any other with the same symptom.
func (f *findings) isFirstOfItsKind(seed int) bool {
	f.mu.Lock()
	defer f.mu.Unlock()

	for _, seeds := range f.failures {
		if seeds[0] == seed {
			return true
		}
	}
	return false
}

// String returns the failures by kind, and the share of the histories that each excuse has affected.
func (f *findings) String() string {
	f.mu.Lock()
	defer f.mu.Unlock()

	failed := 0
	var details strings.Builder
	for _, symptom := range slices.Sorted(maps.Keys(f.failures)) {
		seeds := slices.Sorted(slices.Values(f.failures[symptom]))
		failed += len(seeds)
		fmt.Fprintf(&details, "\nfailure: %s: seeds %v", symptom, seeds)
	}
	for _, e := range allExcuses {
		if n := f.excuses[e]; n > 0 {
			fmt.Fprintf(&details, "\nexcuse: %s: %d (%.1f %%)", e, n, 100*float64(n)/float64(f.histories))
		}
	}
	return fmt.Sprintf("%d of %d histories have failed, with the seeds %d to %d%s", failed, f.histories, f.first, f.first+f.histories-1, details.String())
}

func TestFindingsAreGroupedBySymptom(t *testing.T) {
	found := newFindings(10)
	found.add(12, outcome{err: errors.New("rule active-pgs: 3 PGs became inactive; OSDs [1 2] run")})
	found.add(10, outcome{err: errors.New("rule active-pgs: 16 PGs became inactive; OSDs [0] run")})
	found.add(11, outcome{excuses: map[excuse]bool{deadCanary: true}})
	found.add(13, outcome{err: errors.New("rule steady-state: never idle")})

	want := `3 of 4 histories have failed, with the seeds 10 to 13
failure: rule active-pgs:  PGs became inactive: seeds [10 12]
failure: rule steady-state: never idle: seeds [13]
excuse: dead-canary: 1 (25.0 %)`
	if got := found.String(); got != want {
		t.Errorf("the summary is\n%s\nwant\n%s", got, want)
	}
	if !found.isFirstOfItsKind(12) || found.isFirstOfItsKind(10) {
		t.Error("want only seed 12, which has failed first, to be shrunk")
	}
}
