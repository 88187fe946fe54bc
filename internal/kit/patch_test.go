package kit_test

import (
	"context"
	"errors"
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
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

// A Patch changes the ConfigMap's "key" from "old" to "new". Between planning and execution, someone else may edit or
// delete the ConfigMap.
func TestPatch(t *testing.T) {
	leave := func(context.Context, client.Client, *corev1.ConfigMap) error { return nil }
	edit := func(ctx context.Context, c client.Client, cm *corev1.ConfigMap) error {
		cm.Data["other"] = "kept"
		return c.Update(ctx, cm)
	}

	remove := func(ctx context.Context, c client.Client, cm *corev1.ConfigMap) error { return c.Delete(ctx, cm) }
	defaults := func(*kit.Patch) {}
	asCreation := func(p *kit.Patch) {
		p.From = nil
		p.To.SetResourceVersion("")
	}
	succeeds := func(err error) bool { return err == nil }
	for name, tc := range map[string]struct {
		meanwhile          func(context.Context, client.Client, *corev1.ConfigMap) error
		option             func(*kit.Patch)
		isWantedErr        func(error) bool
		wantKey, wantOther string // the values of "key" and "other" afterwards
	}{
		"unchanged": {meanwhile: leave, option: defaults, isWantedErr: succeeds, wantKey: "new"},
		"changed":   {meanwhile: edit, option: defaults, isWantedErr: apierrors.IsConflict, wantKey: "old", wantOther: "kept"},
		"changed, with Unconditional": {
			meanwhile:   edit,
			option:      func(p *kit.Patch) { p.Unconditional = true },
			isWantedErr: succeeds,
			wantKey:     "new",
			wantOther:   "kept",
		},
		"gone":                  {meanwhile: remove, option: defaults, isWantedErr: apierrors.IsNotFound},
		"gone, with IfExists":   {meanwhile: remove, option: func(p *kit.Patch) { p.IfExists = true }, isWantedErr: succeeds},
		"created":               {meanwhile: remove, option: asCreation, isWantedErr: succeeds, wantKey: "new"},
		"created by a stranger": {meanwhile: leave, option: asCreation, isWantedErr: apierrors.IsAlreadyExists, wantKey: "old"},
	} {
		t.Run(name, func(t *testing.T) {
			cm := &corev1.ConfigMap{Namespace: "ns", Name: "a", Data: map[string]string{"key": "old"}}
			c := stored(t, cm)
			patch := kit.Edit("", cm, func(cm *corev1.ConfigMap) { cm.Data["key"] = "new" })
			tc.option(&patch)
			must(t, tc.meanwhile(t.Context(), c, cm.DeepCopy()))
			if err := kittest.Execute(t.Context(), c, patch, nil); !tc.isWantedErr(err) {
				t.Errorf("Execute = %v, which is not the result that this case expects", err)
			}
			var live corev1.ConfigMap
			err := c.Get(t.Context(), key("ns", "a"), &live)
			if client.IgnoreNotFound(err) != nil || live.Data["key"] != tc.wantKey || live.Data["other"] != tc.wantOther {
				t.Errorf("data = %v (error %v), want key=%q and other=%q", live.Data, err, tc.wantKey, tc.wantOther)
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
		"by force":                      {grace: new(int64(0)), want: []int64{0}},
		"with a short one":              {grace: new(int64(2)), want: []int64{2}},
	} {
		pod := &corev1.Pod{Namespace: "ns", Name: "a", Finalizers: []string{"test/hold"}}
		api := stored(t, pod)
		must(t, api.Delete(t.Context(), pod))

		var seen []int64
		pod.ResourceVersion = ""
		err := kittest.Execute(t.Context(), gracePeriods{Client: api, seen: &seen}, kit.Delete{Object: pod, GraceSeconds: c.grace}, nil)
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
	diskWriter // only for its empty New, Observe and Teardown
	action     kit.Action
	log        []string
}

func (d *diary) Plan(*corev1.ConfigMap, int) kit.Plan { return kit.Plan{Do: []kit.Action{d.action}} }

func (d *diary) Do(_ context.Context, _ *corev1.ConfigMap, a kit.Action) error {
	d.log = append(d.log, a.String())
	if a == word("bad") {
		return errors.New("failed")
	}
	return nil
}

func (d *diary) Confirm(ctx context.Context, cm *corev1.ConfigMap, c kit.Check) (*kit.Wait, error) {
	return nil, d.Do(ctx, cm, c)
}

func TestSequenceIsCheckedOnceAndStopsAtAFailure(t *testing.T) {
	steps := kit.Sequence{Steps: []kit.Action{word("first"), word("second"), word("bad"), word("last")}}

	for check, want := range map[word][]string{
		"check": {"check", "first", "second", "bad"}, // the check passes
		"bad":   {"bad"},                             // the check fails
	} {
		d := &diary{action: kit.Confirmed{Check: check, Then: steps}}
		env := kit.Env{Client: stored(t, &corev1.ConfigMap{Namespace: "ns", Name: "a"})}
		_, err := kit.NewReconciler(d, env, kit.Options{Report: kit.Report{None: true}}).Reconcile(t.Context(), request("ns", "a"))
		if err == nil || !slices.Equal(d.log, want) {
			t.Errorf("ran %v with the error %v, want %v and an error", d.log, err, want)
		}
	}
}
