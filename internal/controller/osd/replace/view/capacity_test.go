package view

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/plan"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/inventory"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

// Requests within one second are ordered by id, regardless of reconcile order, including those not
// yet reconciled.
func TestTheOrderOfRequests(t *testing.T) {
	now := time.Unix(1790000000, 700e6)
	second := now.UTC().Truncate(time.Second)
	saved := func(id int, at time.Time, set *plan.Set) *plan.SavedState {
		return &plan.SavedState{UUID: "u", Node: "n", Record: wire.OSD{ID: id, UUID: "u"}, Accepted: at, Set: set}
	}
	pair := &plan.Set{Kind: plan.OnDisk, Members: []plan.Member{{ID: 3, UUID: "u"}, {ID: 5, UUID: "u"}}}

	for _, c := range []struct {
		name   string
		others map[int]*plan.SavedState // nil is asked for and not accepted
		out    int                      // an OSD that is out already, or -1
		mine   *plan.SavedState
		want   []int
	}{
		{
			name:   "the same second, a higher id",
			others: map[int]*plan.SavedState{7: saved(7, second, nil)},
			out:    -1,
			mine:   saved(5, second, nil),
			want:   []int{},
		},
		{
			name:   "the same second, a lower id",
			others: map[int]*plan.SavedState{3: saved(3, second, nil)},
			out:    -1,
			mine:   saved(5, second, nil),
			want:   []int{3},
		},
		{
			name:   "the same second, a lower id that is not accepted yet",
			others: map[int]*plan.SavedState{3: nil},
			out:    -1,
			mine:   saved(5, second, nil),
			want:   []int{3},
		},
		{name: "a later second", others: map[int]*plan.SavedState{3: nil}, out: -1, mine: saved(5, second.Add(-time.Second), nil), want: []int{}},
		{
			name:   "an earlier second",
			others: map[int]*plan.SavedState{7: saved(7, second.Add(-time.Second), nil), 3: saved(3, second, nil)},
			out:    -1,
			mine:   saved(5, second, nil),
			want:   []int{7, 3},
		},
		{
			name:   "a higher id that is out",
			others: map[int]*plan.SavedState{7: saved(7, second, nil)},
			out:    7,
			mine:   saved(5, second, nil),
			want:   []int{7},
		},
		{
			name:   "one of the same set",
			others: map[int]*plan.SavedState{3: saved(3, second, pair)},
			out:    3,
			mine:   saved(5, second, pair),
			want:   []int{},
		},
	} {
		v := &View{Now: now, Objects: inventory.Objects{Deployments: map[int]*appsv1.Deployment{}}}
		for id, n := range c.others {
			d := &appsv1.Deployment{ObjectMeta: metav1.ObjectMeta{Annotations: map[string]string{names.ReplaceAnnotation: spec.Confirmation(id)}}}
			if n != nil {
				d.Annotations[names.ReplacementStateAnnotation] = n.Encode()
			}
			v.Deployments[id] = d
			v.OSDMap.OSDs = append(v.OSDMap.OSDs, cephosd.OSD{ID: id, UUID: "u", In: id != c.out, Up: true})
		}

		if diff := cmp.Diff(c.want, v.Ahead(5, c.mine)); diff != "" {
			t.Errorf("%s (-want +got):\n%s", c.name, diff)
		}
	}
}
