package sim

import (
	"reflect"
	"testing"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/testing/cephtest"
	"github.com/castellan-storage/castellan/internal/testing/cephtest/deepcopy"
)

// Fork returns an independent copy of the world; c and ceph must be matching forks. The copy has
// no clock and advances only by Step.
func (w *World) Fork(t testing.TB, c client.Client, ceph *cephtest.Cluster) *World {
	w.mu.Lock()
	defer w.mu.Unlock()
	f := deepcopy.Of(w, reflect.TypeFor[testing.TB](), reflect.TypeFor[client.Client](), reflect.TypeFor[*counting](), reflect.TypeFor[*cephtest.Cluster](),
		reflect.TypeFor[chan struct{}](), reflect.TypeFor[func() time.Time]())
	f.t, f.Ceph, f.Clock, f.done = t, ceph, nil, make(chan struct{})
	f.writes = &counting{Client: c}
	f.c = f.writes
	return f
}
