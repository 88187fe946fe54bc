package cephtest

import (
	"reflect"
	"slices"
	"testing"

	"github.com/castellan-storage/castellan/internal/testing/cephtest/deepcopy"
)

// Fork returns an independent copy of the cluster: maps, daemons, PGs, keys, random state and
// pending faults. Hooks are not copied.
func (c *Cluster) Fork(t testing.TB) *Cluster {
	c.mu.Lock()
	defer c.mu.Unlock()
	hook := c.hook
	c.hook = nil
	defer func() { c.hook = hook }()
	f := deepcopy.Of(c, reflect.TypeFor[testing.TB](), reflect.TypeFor[[]Sent]())
	f.t, f.sent = t, slices.Clip(c.sent)
	return f
}
