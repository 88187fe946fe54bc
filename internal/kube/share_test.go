package kube

import (
	"reflect"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/randfill"
)

// The test compacts a series of random objects, and expects each to equal a copy that was not compacted. Each object differs
// from the previous one in a few places, so that there is much to share, and every twentieth is entirely new.
func TestCompactionChangesNoValue(t *testing.T) {
	for _, obj := range []client.Object{&appsv1.Deployment{}, &corev1.Pod{}, &corev1.Secret{}} {
		var c compactor
		var got, want []client.Object
		for seed := range int64(200) {
			fill := randfill.NewWithSeed(seed).NilChance(0.3).NumElements(0, 2)
			if seed%20 == 0 {
				fill.Fill(obj)
			}
			change(reflect.ValueOf(obj).Elem(), fill)
			obj.SetManagedFields(nil)
			want = append(want, obj.DeepCopyObject().(client.Object))

			next := obj.DeepCopyObject().(client.Object)
			next.SetManagedFields([]metav1.ManagedFieldsEntry{{}}) // compact shares only objects that still have managedFields
			c.compact(next)
			got = append(got, next)
		}

		for i := range want {
			if !reflect.DeepEqual(got[i], want[i]) {
				t.Fatalf("%T %d has changed, want compaction to keep every value", obj, i)
			}
		}
	}
}

// change replaces about one in fifty of the values in v, or one entry of a map.
func change(v reflect.Value, fill *randfill.Filler) {
	if !v.CanSet() {
		return
	}
	var dice uint16
	fill.Fill(&dice)
	switch kind := v.Kind(); {
	case kind == reflect.Struct && (dice%50 != 0 || v.NumField() > 4):
		for _, field := range v.Fields() {
			change(field, fill)
		}
	case dice%50 == 0:
		fill.Fill(v.Addr().Interface())
	case kind == reflect.Pointer && !v.IsNil():
		change(v.Elem(), fill)
	case kind == reflect.Slice:
		for i := range v.Len() {
			change(v.Index(i), fill)
		}
	case kind == reflect.Map && v.Len() > 0 && dice%10 == 0:
		v.SetMapIndex(v.MapKeys()[0], reflect.Zero(v.Type().Elem()))
	}
}

// An informer passes each object to compact twice. By the second time, the object shares memory with one that readers may
// have, so compact must not make it share with yet another.
func TestCompactionLeavesSharedPartsAlone(t *testing.T) {
	pod := func(secondContainer string) *corev1.Pod {
		return &corev1.Pod{
			ManagedFields: []metav1.ManagedFieldsEntry{{}},
			Spec:          corev1.PodSpec{Containers: []corev1.Container{{Args: []string{"a"}}, {Name: secondContainer}}},
		}
	}

	var c compactor
	published := pod("x")
	twin := pod("x")
	c.compact(published)
	c.compact(twin)
	args := &published.Spec.Containers[0].Args[0]

	// The second time, the previous object is an unrelated pod whose first container is equal too.
	c.previous = nil
	c.compact(pod("y"))
	c.compact(twin)

	if &twin.Spec.Containers[0] != &published.Spec.Containers[0] || args != &published.Spec.Containers[0].Args[0] {
		t.Error("equal containers are not shared, or were written while a reader may have had them")
	}
}
