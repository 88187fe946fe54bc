package kittest_test

import (
	"errors"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

// The test deletes "parent" with each propagation policy. Its dependents are "child", which owns "grandchild"; "loose", which
// does not block its owner's deletion; and "shared", which has the second owner "other". Parent, grandchild and loose have the
// finalizer "hold".
func TestPropagation(t *testing.T) {
	// The three results are the objects after each step below, written as name(finalizers)<owners. A dagger marks an object
	// that is being deleted.
	for policy, want := range map[metav1.DeletionPropagation][3]string{
		metav1.DeletePropagationBackground: {
			"child<parent grandchild(hold)<child loose(hold)<parent other parent†(hold) shared<parent,other",
			"child<parent grandchild<child late<parent loose(hold)<parent other parent†(hold) shared<parent,other",
			"loose†(hold)<parent other shared<other",
		},
		metav1.DeletePropagationForeground: {
			"child†(foregroundDeletion)<parent grandchild†(hold)<child loose†(hold)<parent other parent†(hold,foregroundDeletion) shared<other",
			"loose†(hold)<parent other parent†(hold) shared<other",
			"loose†(hold)<parent other shared<other",
		},
		metav1.DeletePropagationOrphan: {
			"child grandchild(hold)<child loose(hold) other parent†(hold) shared<other",
			"child grandchild<child late<parent loose(hold) other parent†(hold) shared<other",
			"child grandchild<child loose(hold) other shared<other",
		},
	} {
		t.Run(string(policy), func(t *testing.T) {
			store, err := kittest.NewStore(scheme(t))
			if err != nil {
				t.Fatal(err)
			}
			c, ctx, objects := store.Client(), t.Context(), map[string]*corev1.ConfigMap{}

			create := func(name string, finalizers []string, owners ...string) error {
				cm := &corev1.ConfigMap{Namespace: "ns", Name: name, Finalizers: finalizers}
				for _, o := range owners {
					cm.OwnerReferences = append(cm.OwnerReferences,
						metav1.OwnerReference{APIVersion: "v1", Kind: "ConfigMap", Name: o, UID: objects[o].UID, BlockOwnerDeletion: new(name != "loose")})
				}
				objects[name] = cm
				return c.Create(ctx, cm)
			}

			// release removes the finalizer "hold".
			release := func(name string) error {
				var cm corev1.ConfigMap
				err := c.Get(ctx, client.ObjectKeyFromObject(objects[name]), &cm)
				cm.Finalizers = cm.Finalizers[1:]
				return errors.Join(err, c.Update(ctx, &cm))
			}

			expect := func(step int, errs ...error) {
				t.Helper()
				if got, err := describe(store), errors.Join(errs...); got != want[step] || err != nil {
					t.Fatalf("step %d: %v\n got %s\nwant %s", step, err, got, want[step])
				}
			}

			hold := []string{"hold"}
			expect(0,
				create("parent", hold),
				create("other", nil),
				create("child", nil, "parent"),
				create("grandchild", hold, "child"),
				create("loose", hold, "parent"),
				create("shared", nil, "parent", "other"),
				c.Delete(ctx, objects["parent"], client.PropagationPolicy(policy)),
			)
			expect(1, create("late", nil, "parent"), release("grandchild"))
			expect(2, release("parent"))
		})
	}
}

func describe(store *kittest.Store) string {
	var all []string
	for _, o := range store.All() {
		text, separator := o.GetName(), "<"
		if o.GetDeletionTimestamp() != nil {
			text += "†"
		}
		if f := o.GetFinalizers(); len(f) > 0 {
			text += "(" + strings.Join(f, ",") + ")"
		}
		for _, r := range o.GetOwnerReferences() {
			text, separator = text+separator+r.Name, ","
		}
		all = append(all, text)
	}
	return strings.Join(all, " ")
}
