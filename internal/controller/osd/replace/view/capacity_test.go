package view

import (
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	appsv1 "k8s.io/api/apps/v1"

	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/plan"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

// Requests within one second are ordered by id, regardless of reconcile order, including those not
// yet reconciled.
func TestTheOrderOfRequests(t *testing.T) {
	now := time.Unix(1790000000, 700e6)
	thisSecond := now.UTC().Truncate(time.Second)
	acceptedAt := func(id int, at time.Time, set *plan.Set) *plan.SavedState {
		return &plan.SavedState{UUID: "u", Node: "n", Record: wire.OSD{ID: id, UUID: "u"}, Accepted: at, Set: set}
	}
	pair := &plan.Set{Kind: plan.OnDisk, Members: []plan.Member{{ID: 3, UUID: "u"}, {ID: 5, UUID: "u"}}}

	for _, c := range []struct {
		name string
		// others are the other requests, by OSD id. A nil state means that the request is not accepted yet.
		others map[int]*plan.SavedState
		// out are the OSDs that are out already.
		out []int
		// mine is the saved state of osd.5, and want are the OSDs ahead of it.
		mine *plan.SavedState
		want []int
	}{
		{
			name:   "the same second, a higher id",
			others: map[int]*plan.SavedState{7: acceptedAt(7, thisSecond, nil)},
			mine:   acceptedAt(5, thisSecond, nil),
			want:   []int{},
		},
		{
			name:   "the same second, a lower id",
			others: map[int]*plan.SavedState{3: acceptedAt(3, thisSecond, nil)},
			mine:   acceptedAt(5, thisSecond, nil),
			want:   []int{3},
		},
		{
			name:   "the same second, a lower id that is not accepted yet",
			others: map[int]*plan.SavedState{3: nil},
			mine:   acceptedAt(5, thisSecond, nil),
			want:   []int{3},
		},
		{name: "a later second", others: map[int]*plan.SavedState{3: nil}, mine: acceptedAt(5, thisSecond.Add(-time.Second), nil), want: []int{}},
		{
			name:   "an earlier second",
			others: map[int]*plan.SavedState{7: acceptedAt(7, thisSecond.Add(-time.Second), nil), 3: acceptedAt(3, thisSecond, nil)},
			mine:   acceptedAt(5, thisSecond, nil),
			want:   []int{7, 3},
		},
		{
			name:   "a higher id that is out",
			others: map[int]*plan.SavedState{7: acceptedAt(7, thisSecond, nil)},
			out:    []int{7},
			mine:   acceptedAt(5, thisSecond, nil),
			want:   []int{7},
		},
		{
			name:   "one of the same set",
			others: map[int]*plan.SavedState{3: acceptedAt(3, thisSecond, pair)},
			out:    []int{3},
			mine:   acceptedAt(5, thisSecond, pair),
			want:   []int{},
		},
	} {
		snapshot := &View{Now: now, Deployments: map[int]*appsv1.Deployment{}}
		for id, state := range c.others {
			deployment := &appsv1.Deployment{Annotations: map[string]string{names.ReplaceAnnotation: spec.Confirmation(id)}}
			if state != nil {
				deployment.Annotations[names.ReplacementStateAnnotation] = state.Encode()
			}
			snapshot.Deployments[id] = deployment

			osd := cephosd.OSD{ID: id, UUID: "u", In: true, Up: true}
			if slices.Contains(c.out, id) {
				osd.In = false
			}
			snapshot.OSDMap.OSDs = append(snapshot.OSDMap.OSDs, osd)
		}

		if diff := cmp.Diff(c.want, snapshot.Ahead(5, c.mine)); diff != "" {
			t.Errorf("%s (-want +got):\n%s", c.name, diff)
		}
	}
}
