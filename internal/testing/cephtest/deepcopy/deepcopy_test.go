package deepcopy

import (
	"io"
	"math/rand/v2"
	"reflect"
	"strings"
	"sync"
	"testing"
	"time"
)

type node struct {
	name     string
	parent   *node
	children []*node
	tags     map[string][]string
}

// world has one field of each kind that Of treats differently.
type world struct {
	mu    sync.Mutex
	root  *node
	byKey map[string]*node
	rng   *rand.Rand
	at    time.Time
	any   any
	array [2][]int
	out   io.Writer
	done  chan struct{}
	hook  func()
}

func TestOf(t *testing.T) {
	leaf := &node{name: "leaf", tags: map[string][]string{"a": {"1"}}}
	root := &node{name: "root", children: []*node{leaf}}
	leaf.parent = root
	var out strings.Builder
	original := &world{root: root, byKey: map[string]*node{"leaf": leaf}, rng: rand.New(rand.NewPCG(1, 1)), at: time.Now(),
		any: []any{"x", 1}, array: [2][]int{{1}, nil}, out: &out, done: make(chan struct{})}
	original.rng.IntN(5)
	original.mu.Lock()
	defer original.mu.Unlock()

	// The writer and the channel are to be shared instead of copied.
	copied := Of(original, reflect.TypeFor[io.Writer](), reflect.TypeFor[chan struct{}]())
	if !copied.mu.TryLock() {
		t.Error("the copy is locked")
	}
	if copied.root == original.root || copied.root.children[0] != copied.byKey["leaf"] || copied.byKey["leaf"].parent != copied.root {
		t.Error("the copy must have nodes of its own, linked as those of the original are")
	}
	if copied.out != original.out || copied.done != original.done || !copied.at.Equal(original.at) || copied.at.Location() != original.at.Location() {
		t.Error("the copy must have the original's writer, channel, time and time zone")
	}

	// Changes to the original do not reach the copy.
	original.byKey["leaf"].tags["a"][0] = "2"
	original.byKey["new"] = root
	original.array[0][0] = 5
	original.any.([]any)[0] = "y"
	if got := copied.byKey["leaf"].tags["a"][0]; got != "1" || len(copied.byKey) != 1 || copied.array[0][0] != 1 || copied.array[1] != nil || copied.any.([]any)[0] != "x" {
		t.Errorf("the copy has changed with the original: %+v", copied)
	}

	if a, b := original.rng.Uint64(), copied.rng.Uint64(); a != b {
		t.Error("the copy's next random number differs from the original's")
	}
}

func TestAFunctionIsRefused(t *testing.T) {
	defer func() {
		if recover() == nil {
			t.Error("a function was copied")
		}
	}()
	Of(&world{hook: func() {}})
}
