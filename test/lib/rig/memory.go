package rig

import (
	"fmt"
	"testing"
	"time"

	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
	"github.com/castellan-storage/castellan/test/lib/operator"
	"github.com/castellan-storage/castellan/test/lib/sim"
)

// Memory is a Rig on the in-memory API server. Its operator runs only while the test waits, and
// reconciles only what watches and requeues ask for.
type Memory struct {
	*Rig
	Store    *kittest.Store
	Operator *kittest.Stepper
}

// InMemory returns a rig in the namespace rook-ceph, with that many blank disks on each node.
// Each function in change may replace dependencies of the operator.
func InMemory(t *testing.T, nodes, disks int, change ...func(*kit.Env, *operator.Parts)) *Memory {
	t.Helper()
	const namespace = "rook-ceph"
	store, err := kittest.NewStore(operator.Scheme(t))
	if err != nil {
		t.Fatal(err)
	}
	c := store.Client()
	m := &Memory{Store: store}
	m.Rig = New(t, c, namespace, sim.InMemory(t, c, namespace, cephtest.New(t)), nodes, disks)
	cache := operator.Cache(t, namespace)
	env := kit.Env{Client: operator.AsCached(c, cache), Live: c}
	parts := m.Parts(c)
	for _, apply := range change {
		apply(&env, &parts)
	}
	world := &kittest.World{
		Env:     env,
		Drivers: parts.Drivers(),
		Time: func(now func() time.Time) {
			store.Clock(now)
			m.Sim.Clock = now
		},
	}
	m.Operator = kittest.NewStepper(t.Context(), world, store, operator.Omits(cache), kittest.Epoch(), 0)
	m.Eventually = m.eventually
	m.Restart = m.Operator.Restart
	return m
}

// Step moves the nodes, Ceph and the operator by one round.
func (m *Memory) Step() {
	m.T.Helper()
	if _, err := m.Sim.Step(m.T.Context()); err != nil {
		m.T.Fatalf("moving the nodes: %v", err)
	}
	busy, err := m.Operator.Round(m.T.Context())
	if err != nil {
		m.T.Fatalf("running the operator: %v", err)
	}
	if busy {
		m.Operator.Advance(200 * time.Millisecond)
	} else {
		m.Operator.Advance(time.Second)
	}
}

func (m *Memory) eventually(limit time.Duration, what string, check func() error) {
	m.T.Helper()
	end := m.Operator.Now().Add(limit)
	for err := check(); err != nil; err = check() {
		if m.Operator.Now().After(end) {
			m.T.Fatalf("waited %v of simulated time for %s: %v", limit, what, err)
		}
		m.Step()
	}
}

// Settle runs until the operator has changed nothing for longer than its longest resync interval.
func (m *Memory) Settle() {
	m.T.Helper()
	const quiet = 65 * time.Second
	count := len(m.Operator.Effects())
	since := m.Operator.Now()
	m.eventually(5*time.Minute, "a steady state", func() error {
		effects := m.Operator.Effects()
		if len(effects) > count {
			count = len(effects)
			since = m.Operator.Now()
		}
		if m.Operator.Now().Sub(since) < quiet {
			return fmt.Errorf("the last effects are %v", effects[max(0, count-3):])
		}
		return nil
	})
}
