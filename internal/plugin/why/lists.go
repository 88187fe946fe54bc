package why

import (
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/kube"
)

// This file reads lists of objects, and turns lists into findings.

// listing is the result of reading a list.
type listing[T client.Object] struct {
	items []T
	// failures is empty unless a read has failed. Whoever uses the items must report it.
	failures []*Finding
	// truncated means that more objects match than the limit of the read.
	truncated bool
}

type podList = listing[*corev1.Pod]

func (l listing[T]) failed() bool { return len(l.failures) > 0 }

// itemsFor returns the items, and adds a failed read to the dependencies of f.
func (l listing[T]) itemsFor(f *Finding) []T {
	f.needs(l.failures...)
	return l.items
}

// list reads the objects of the kind of an empty list, whose items are of the type T. A kind whose CRD is not installed has none.
func (q *inquiry) list[T client.Object](list client.ObjectList, opts ...client.ListOption) (found listing[T]) {
	err := q.Client.List(q.ctx, list, opts...)
	if err != nil && !meta.IsNoMatchError(err) {
		return listing[T]{failures: []*Finding{failedRead("Kubernetes", err)}}
	}

	kube.FilterPods(list, opts...)
	items, _ := meta.ExtractList(list) // every list has items
	found.items = mapped(items, func(item runtime.Object) T { return item.(T) })
	found.truncated = list.GetContinue() != ""
	return found
}

func (q *inquiry) listPods(opts ...client.ListOption) podList {
	return q.list[*corev1.Pod](&corev1.PodList{}, opts...)
}

// explainFew explains each item of a short list. Of more than maxFollowed items it explains only the first few, and adds a
// finding that counts the others.
func explainFew[T any](items []T, explain func(T) *Finding) []*Finding {
	if len(items) <= maxFollowed {
		return mapped(items, explain)
	}

	others := &Finding{Subject: fmt.Sprintf("%d more like these", len(items)-maxExamples), State: Unknown, Message: "not followed", skipped: true}
	return append(mapped(items[:maxExamples], explain), others)
}

// withoutNil drops the nil results of functions that have found nothing to report.
func withoutNil(findings []*Finding) []*Finding {
	return filter(findings, func(f *Finding) bool { return f != nil })
}

// filter returns a new slice with the items that match.
func filter[T any](items []T, matches func(T) bool) []T {
	return slices.DeleteFunc(slices.Clone(items), func(item T) bool { return !matches(item) })
}

// mapped returns the result of convert for each item.
func mapped[T, R any](items []T, convert func(T) R) (results []R) {
	for _, item := range items {
		results = append(results, convert(item))
	}
	return results
}

// distinct returns the first item with each key.
func distinct[T any, K comparable](items []T, keyOf func(T) K) (first []T) {
	seen := map[K]bool{}
	for _, item := range items {
		if key := keyOf(item); !seen[key] {
			seen[key] = true
			first = append(first, item)
		}
	}
	return first
}

func itself[T any](item T) T { return item }
