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
	// defects and waits hold the seeds of each symptom, in the order in which their histories have ended. A history with a
	// defect has no waits, and one with several waits counts for the first.
	defects, waits map[string][]int
	// excuses counts the histories that have needed each excuse.
	excuses map[excuse]int
}

func newFindings(first int) *findings {
	return &findings{first: first, defects: map[string][]int{}, waits: map[string][]int{}, excuses: map[excuse]int{}}
}

func (f *findings) add(seed int, o outcome) {
	f.mu.Lock()
	defer f.mu.Unlock()

	f.histories++
	for e := range o.excuses {
		f.excuses[e]++
	}
	switch {
	case o.err != nil:
		symptom := symptomOf(o.err)
		f.defects[symptom] = append(f.defects[symptom], seed)
	case len(o.waits) > 0:
		symptom := symptomOf(o.waits[0])
		f.waits[symptom] = append(f.waits[symptom], seed)
	}
}

// isFirstOfItsKind reports whether a seed has shown a defect before any other with the same symptom.
func (f *findings) isFirstOfItsKind(seed int) bool {
	f.mu.Lock()
	defer f.mu.Unlock()

	for _, seeds := range f.defects {
		if seeds[0] == seed {
			return true
		}
	}
	return false
}

// String returns the defects and waits by kind, and the share of the histories that each excuse has affected.
func (f *findings) String() string {
	f.mu.Lock()
	defer f.mu.Unlock()

	var details strings.Builder
	list := func(group string, seedsBySymptom map[string][]int) (histories int) {
		for _, symptom := range slices.Sorted(maps.Keys(seedsBySymptom)) {
			seeds := slices.Sorted(slices.Values(seedsBySymptom[symptom]))
			histories += len(seeds)
			fmt.Fprintf(&details, "\n%s: %s: seeds %v", group, symptom, seeds)
		}
		return histories
	}

	defects := list("defect", f.defects)
	waits := list("wait", f.waits)

	for _, e := range allExcuses {
		if n := f.excuses[e]; n > 0 {
			fmt.Fprintf(&details, "\nexcuse: %s: %d (%.1f %%)", e, n, 100*float64(n)/float64(f.histories))
		}
	}
	return fmt.Sprintf("of %d histories with the seeds %d to %d, %d have a defect and %d a wait%s",
		f.histories, f.first, f.first+f.histories-1, defects, waits, details.String())
}

func TestFindingsAreGroupedBySymptom(t *testing.T) {
	found := newFindings(10)
	found.add(12, outcome{err: errors.New("rule active-pgs: 3 PGs became inactive; OSDs [1 2] run")})
	found.add(10, outcome{err: errors.New("rule active-pgs: 16 PGs became inactive; OSDs [0] run")})
	found.add(11, outcome{excuses: map[excuse]bool{deadCanary: true}})
	found.add(13, outcome{err: errors.New("rule steady-state: never idle")})
	found.add(14, outcome{waits: []error{errors.New("rule drain-ends: a drain does not end: node2")}})

	want := `of 5 histories with the seeds 10 to 14, 3 have a defect and 1 a wait
defect: rule active-pgs:  PGs became inactive: seeds [10 12]
defect: rule steady-state: never idle: seeds [13]
wait: rule drain-ends:  drain does not end: seeds [14]
excuse: dead-canary: 1 (20.0 %)`
	if got := found.String(); got != want {
		t.Errorf("the summary is\n%s\nwant\n%s", got, want)
	}

	if !found.isFirstOfItsKind(12) || found.isFirstOfItsKind(10) {
		t.Error("want only seed 12, which has failed first, to be shrunk")
	}
}
