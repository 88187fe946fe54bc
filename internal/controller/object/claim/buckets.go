package claim

import (
	"context"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/predicate"

	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
)

// DefineBuckets returns the controller through which kit reports an unreadable ObjectBucket, or its unknown keys. All else
// about ObjectBuckets is up to the controllers of their claims and of kept buckets.
func DefineBuckets() kit.Definition {
	return kit.Define(buckets{}, kit.Options{
		Name:        "objectbucket",
		Concurrency: 1,
		Report:      kit.Report{Ready: names.ConditionReadable},
		Phases:      &kit.Phases{OnlyWhenComplete: true},
		When:        predicate.NewPredicateFuncs(needsReport),
	})
}

// needsReport reports whether an ObjectBucket is unreadable or has an unknown key, or still has the condition from such a time.
func needsReport(obj kit.Object) bool {
	reported := slices.ContainsFunc(obj.(*objectBucket).Status.Conditions, func(c metav1.Condition) bool {
		return c.Type == names.ConditionReadable || c.Type == names.ConditionUnknownKeys
	})
	return reported || kube.Unreadable(obj) || len(names.UnknownKeys(obj)) > 0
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
