package kit_test

import (
	"context"
	"errors"
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes/scheme"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

// stored returns the client of a store that holds obj, and updates obj to the stored version.
func stored(t *testing.T, obj client.Object) client.Client {
	t.Helper()
	store, err := kittest.NewStore(scheme.Scheme)
	if err == nil {
		err = store.Client().Create(t.Context(), obj)
	}
	if err != nil {
		t.Fatal(err)
	}
	return store.Client()
}

func TestPatch(t *testing.T) {
	leave := func(context.Context, client.Client, *corev1.ConfigMap) error { return nil }
	edit := func(ctx context.Context, c client.Client, cm *corev1.ConfigMap) error {
		cm.Data["other"] = "kept"
		return c.Update(ctx, cm)
	}
	remove := func(ctx context.Context, c client.Client, cm *corev1.ConfigMap) error { return c.Delete(ctx, cm) }
	succeeds := func(err error) bool { return err == nil }
	for name, tc := range map[string]struct {
		meanwhile func(context.Context, client.Client, *corev1.ConfigMap) error
		option    func(*kit.Patch)
		result    func(error) bool
		key, rest string
	}{
		"unchanged":             {leave, func(*kit.Patch) {}, succeeds, "new", ""},
		"changed":               {edit, func(*kit.Patch) {}, apierrors.IsConflict, "old", "kept"},
		"changed, no lock":      {edit, func(p *kit.Patch) { p.Unconditional = true }, succeeds, "new", "kept"},
		"gone":                  {remove, func(*kit.Patch) {}, apierrors.IsNotFound, "", ""},
		"gone, if it exists":    {remove, func(p *kit.Patch) { p.IfExists = true }, succeeds, "", ""},
		"created":               {remove, func(p *kit.Patch) { p.From = nil; p.To.SetResourceVersion("") }, succeeds, "new", ""},
		"created by a stranger": {leave, func(p *kit.Patch) { p.From = nil; p.To.SetResourceVersion("") }, apierrors.IsAlreadyExists, "old", ""},
	} {
		t.Run(name, func(t *testing.T) {
			cm := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Namespace: "ns", Name: "a"}, Data: map[string]string{"key": "old"}}
			c := stored(t, cm)
			patch := kit.Edit("", cm, func(cm *corev1.ConfigMap) { cm.Data["key"] = "new" })
			tc.option(&patch)
			if err := tc.meanwhile(t.Context(), c, cm.DeepCopy()); err != nil {
				t.Fatal(err)
			}
			if err := kittest.Execute(t.Context(), c, patch, nil); !tc.result(err) {
				t.Errorf("result: %v", err)
			}
			var live corev1.ConfigMap
			err := c.Get(t.Context(), key("ns", "a"), &live)
			if client.IgnoreNotFound(err) != nil || live.Data["key"] != tc.key || live.Data["other"] != tc.rest {
				t.Errorf("%v, %v", live.Data, err)
			}
		})
	}
}

func TestWriteNeedsAnAction(t *testing.T) {
	if err := kit.Write(t.Context(), kit.Patch{To: &corev1.ConfigMap{}}); err == nil {
		t.Error("a write outside an action succeeded")
	}
}

// gracePeriods records the grace period of each deletion.
type gracePeriods struct {
	client.Client
	seen *[]int64
}

func (c gracePeriods) Delete(ctx context.Context, obj client.Object, opts ...client.DeleteOption) error {
	if o := (&client.DeleteOptions{}).ApplyOptions(opts); o.GracePeriodSeconds != nil {
		*c.seen = append(*c.seen, *o.GracePeriodSeconds)
	}
	return c.Client.Delete(ctx, obj, opts...)
}

func TestOnlyAGracePeriodDeletesATerminatingPod(t *testing.T) {
	for name, c := range map[string]struct {
		grace *int64
		want  []int64
	}{
		"without one, it is left alone": {},
		"by force":                      {new(int64(0)), []int64{0}},
		"with a short one":              {new(int64(2)), []int64{2}},
	} {
		pod := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "ns", Name: "a", Finalizers: []string{"test/hold"}}}
		api := stored(t, pod)
		if err := api.Delete(t.Context(), pod); err != nil {
			t.Fatal(err)
		}

		var seen []int64
		pod.ResourceVersion = ""
		err := kittest.Execute(t.Context(), gracePeriods{api, &seen}, kit.Delete{Object: pod, GraceSeconds: c.grace}, nil)
		if err != nil || !slices.Equal(seen, c.want) {
			t.Errorf("%s: deleted with the grace periods %v and the error %v, want %v", name, seen, err, c.want)
		}
	}
}

// word is an action or a check that is only a name.
type word string

func (w word) String() string { return string(w) }

// diary is a controller that logs its checks and actions, and fails those named "bad".
type diary struct {
	diskWriter
	action kit.Action
	log    []string
}

func (d *diary) Plan(*corev1.ConfigMap, int) kit.Plan { return kit.Plan{Do: []kit.Action{d.action}} }

func (d *diary) Do(_ context.Context, _ *corev1.ConfigMap, a kit.Action) error {
	if d.log = append(d.log, a.String()); a == word("bad") {
		return errors.New("failed")
	}
	return nil
}

func (d *diary) Confirm(ctx context.Context, cm *corev1.ConfigMap, c kit.Check) (*kit.Wait, error) {
	return nil, d.Do(ctx, cm, c)
}

func TestSequenceIsCheckedOnceAndStopsAtAFailure(t *testing.T) {
	steps := kit.Sequence{Steps: []kit.Action{word("first"), word("second"), word("bad"), word("last")}}
	for check, want := range map[word][]string{"check": {"check", "first", "second", "bad"}, "bad": {"bad"}} {
		d := &diary{action: kit.Confirmed{Check: check, Then: steps}}
		env := kit.Env{Client: stored(t, &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Namespace: "ns", Name: "a"}})}
		_, err := kit.NewReconciler(d, env, kit.Options{Report: kit.Report{None: true}}).Reconcile(t.Context(), request("ns", "a"))
		if err == nil || !slices.Equal(d.log, want) {
			t.Errorf("%v, %v; want %v", d.log, err, want)
		}
	}
}
