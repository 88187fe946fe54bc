package kittest

import (
	"context"
	"fmt"
	"hash/maphash"
	"math"
	"reflect"
	"slices"
	"time"

	apiresource "k8s.io/apimachinery/pkg/api/resource"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
)

// Planning implements kit.PlanHook. It fails the run if a planner modifies its inputs, which may be
// shared with caches and other reconciles.
func (h *hook) Planning(controller string, obj kit.Object, observed any) (done func()) {
	if h.trustInputs {
		return func() {}
	}
	seed := maphash.MakeSeed()
	sum := func() [2]uint64 {
		return [2]uint64{checksum(seed, reflect.ValueOf(obj), 0), checksum(seed, reflect.ValueOf(observed), 0)}
	}
	before := sum()
	return func() {
		if sum() == before {
			return
		}
		h.mu.Lock()
		defer h.mu.Unlock()
		h.broken = append(h.broken, fmt.Errorf("the planner of %s modified its inputs after effect %d", controller, len(h.effects)))
	}
}

// maxDepth ends the walk through cyclic values.
const maxDepth = 24

// checksum hashes the data reachable from v. It skips clients: functions, and interfaces with
// methods other than Kubernetes objects.
func checksum(seed maphash.Seed, v reflect.Value, depth int) (sum uint64) {
	const prime = 1099511628211 // FNV-1
	if depth++; depth > maxDepth {
		return 0
	}
	switch v.Kind() {
	case reflect.String:
		return maphash.String(seed, v.String())
	case reflect.Bool:
		return maphash.Comparable(seed, v.Bool())
	case reflect.Int, reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64:
		return uint64(v.Int())
	case reflect.Uint, reflect.Uint8, reflect.Uint16, reflect.Uint32, reflect.Uint64:
		return v.Uint()
	case reflect.Float32, reflect.Float64:
		return math.Float64bits(v.Float())
	case reflect.Pointer:
		if !v.IsNil() && v.Type() != reflect.TypeFor[*time.Location]() {
			return 1 + checksum(seed, v.Elem(), depth)
		}
	case reflect.Interface:
		if v.Type().NumMethod() == 0 || v.Type() == reflect.TypeFor[kit.Object]() {
			return checksum(seed, v.Elem(), depth)
		}
	case reflect.Struct:
		if v.Type() == reflect.TypeFor[apiresource.Quantity]() {
			return checksum(seed, v.Field(0), depth) // formatting a Quantity caches the text in it
		}
		for i := range v.NumField() { //nolint:modernize // Fields also describes each field, which doubles the time of a scenario
			sum = sum*prime + checksum(seed, v.Field(i), depth)
		}
	case reflect.Slice, reflect.Array:
		for i := range v.Len() {
			sum = sum*prime + 1 + checksum(seed, v.Index(i), depth)
		}
	case reflect.Map:
		for it := v.MapRange(); it.Next(); {
			sum += maphash.Comparable(seed, [2]uint64{checksum(seed, it.Key(), depth), checksum(seed, it.Value(), depth)})
		}
	}
	return sum
}

// guardSharedLists returns a context for one reconcile, and a function that reports whether the
// reconcile wrote to memory that kube.List shares with the cache.
func guardSharedLists(ctx context.Context) (guarded context.Context, modified func() bool) {
	seed := maphash.MakeSeed()
	var checks []func() bool
	guarded = kube.OnSharedList(ctx, func(list client.ObjectList) {
		// The slice itself belongs to the caller, who may sort or filter it.
		items := reflect.ValueOf(list).Elem().FieldByName("Items")
		items = reflect.AppendSlice(reflect.Zero(items.Type()), items)
		before := checksum(seed, items, 0)
		checks = append(checks, func() bool { return checksum(seed, items, 0) != before })
	})
	return guarded, func() bool { return slices.ContainsFunc(checks, func(changed func() bool) bool { return changed() }) }
}
