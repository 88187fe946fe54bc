package claim

import (
	"context"

	"k8s.io/apimachinery/pkg/api/meta"
	"sigs.k8s.io/controller-runtime/pkg/predicate"

	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
)

// DefineBuckets returns the controller through which kit reports an unreadable ObjectBucket. All else
// about ObjectBuckets is up to the controllers of their claims and of kept buckets.
func DefineBuckets() kit.Definition {
	return kit.Define(buckets{}, kit.Options{
		Name:        "objectbucket",
		Concurrency: 1,
		Report:      kit.Report{Ready: names.ConditionReadable},
		Phases:      &kit.Phases{OnlyWhenComplete: true},
		When:        predicate.NewPredicateFuncs(func(obj kit.Object) bool { return kube.Unreadable(obj) || reported(obj.(*objectBucket)) }),
	})
}

// reported reports whether an ObjectBucket still has the condition from a time when it was unreadable.
func reported(ob *objectBucket) bool {
	return meta.FindStatusCondition(ob.Status.Conditions, names.ConditionReadable) != nil
}

type buckets struct{}

// New implements kit.Controller.
func (buckets) New() *objectBucket { return &objectBucket{} }

// Observe implements kit.Controller.
func (buckets) Observe(context.Context, *objectBucket) (struct{}, error) { return struct{}{}, nil }

// Plan implements kit.Controller. kit plans only readable objects, so Plan removes the condition.
func (buckets) Plan(*objectBucket, struct{}) kit.Plan {
	return kit.Plan{Conditions: []kit.Condition{{Type: names.ConditionReadable}}}
}

// Teardown implements kit.Controller.
func (b buckets) Teardown(ob *objectBucket, s struct{}) kit.Plan { return b.Plan(ob, s) }
