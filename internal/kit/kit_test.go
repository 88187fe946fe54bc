package kit_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/prometheus/client_golang/prometheus"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
)

// These tests run the sample controller of sample_test.go on the testBench of bench_test.go.

func TestLifecycleWriteOrder(t *testing.T) {
	bench := newBench(t, keepOptions(), newKeep("ns", "a", 2))
	bench.settle()

	want := []string{
		keepPatch, // the finalizer, before anything is made
		"create Secret ns/a-key",
		"apply ConfigMap ns/a", // before the Deployment, though the plan has it after
		"apply Deployment ns/a",
	}
	if d := cmp.Diff(want, bench.store.Writes()[:4]); d != "" {
		t.Errorf("writes (-want +got):\n%s", d)
	}
	if d := cmp.Diff([]string{"set a 2"}, bench.depot.calls); d != "" {
		t.Errorf("calls of the depot (-want +got):\n%s", d)
	}

	k := bench.keep()
	k.Status.Conditions = nil
	if d := cmp.Diff(KeepStatus{Phase: "Ready", Rooms: 2, ObservedGeneration: 1}, k.Status); d != "" {
		t.Errorf("status (-want +got):\n%s", d)
	}
	if c := bench.condition("Ready"); c.Status != metav1.ConditionTrue || c.Reason != kit.ReasonSucceeded {
		t.Errorf("Ready = %+v, want True with the reason ReconcileSucceeded", c)
	}
	if c := bench.condition("Progressing"); c.Status != metav1.ConditionFalse {
		t.Errorf("Progressing = %+v, want False", c)
	}
}

func TestSteadyStateWritesNothing(t *testing.T) {
	bench := newBench(t, keepOptions(), newKeep("ns", "a", 2))
	bench.settle()

	bench.store.ResetWrites()
	bench.events.Take()
	calls := len(bench.depot.calls)

	for range 5 {
		bench.clock.Step(time.Hour)
		result, err := bench.reconcile()
		if err != nil || result.RequeueAfter != 0 {
			t.Fatalf("Reconcile = %+v, %v; want no requeue and no error", result, err)
		}
	}

	// A new process has no memory, and nothing to do either.
	bench.reconciler = kit.NewReconciler(bench.keeper, bench.env(), keepOptions())
	bench.mustReconcile()
	if w := bench.store.Writes(); len(w) > 0 {
		t.Errorf("writes in steady state = %v, want none", w)
	}
	if ev := bench.events.Take(); len(ev) > 0 {
		t.Errorf("events in steady state = %v, want none", ev)
	}
	if len(bench.depot.calls) != calls {
		t.Errorf("calls of the depot in steady state = %v, want none", bench.depot.calls[calls:])
	}
}

// A user edits the Deployment. The controller restores its own image, and keeps the label, annotation and sidecar.
func TestOnlyOwnedFieldsAreWritten(t *testing.T) {
	bench := newBench(t, keepOptions(), newKeep("ns", "a", 2))
	bench.settle()

	deployment := &appsv1.Deployment{}
	must(t, bench.client.Get(t.Context(), key("ns", "a"), deployment))
	deployment.Labels["users"] = "label"
	deployment.Annotations["users"] = "annotation"
	deployment.Spec.Template.Spec.Containers = append(deployment.Spec.Template.Spec.Containers, corev1.Container{Name: "sidecar", Image: "x"})
	deployment.Spec.Template.Spec.Containers[0].Image = "wrong"
	must(t, bench.client.Update(t.Context(), deployment))
	bench.settle()

	must(t, bench.client.Get(t.Context(), key("ns", "a"), deployment))
	var got []string
	for _, c := range deployment.Spec.Template.Spec.Containers {
		got = append(got, c.Name+" "+c.Image)
	}
	if diff := cmp.Diff([]string{"keep image:1", "sidecar x"}, got); diff != "" {
		t.Errorf("containers (-want +got):\n%s", diff)
	}
	if deployment.Labels["users"] != "label" || deployment.Annotations["users"] != "annotation" {
		t.Errorf("the user's label or annotation is gone: %v %v", deployment.Labels, deployment.Annotations)
	}
}

// The Deployment never becomes ready, so the sample controller waits and polls every 10 s.
func TestWaitIsNotAnError(t *testing.T) {
	bench := newBench(t, keepOptions(), newKeep("ns", "a", 2))
	var result reconcile.Result
	for range 3 {
		var err error
		if result, err = bench.reconcile(); err != nil {
			t.Fatal(err)
		}
	}
	if result.RequeueAfter != 10*time.Second {
		t.Errorf("RequeueAfter = %s, want 10s", result.RequeueAfter)
	}

	want := KeepCondition{Type: "Progressing", Status: metav1.ConditionTrue, Reason: "DeploymentNotReady", Message: "see condition Ready"}
	if got := bench.condition("Ready").Message; got != "Deployment a: no pod is ready" {
		t.Errorf("Ready's message = %q, want the object and the message of the wait", got)
	}

	got := bench.condition("Progressing")
	since := got.LastTransitionTime
	got.LastHeartbeatTime = metav1.Time{}
	got.LastTransitionTime = metav1.Time{}
	if d := cmp.Diff(want, got); d != "" {
		t.Errorf("Progressing (-want +got):\n%s", d)
	}
	if bench.keep().Status.Phase != "Progressing" {
		t.Errorf("phase = %q, want Progressing", bench.keep().Status.Phase)
	}

	// Repeated reconciles keep lastTransitionTime.
	bench.clock.Step(time.Minute)
	bench.store.ResetWrites()
	bench.mustReconcile()
	now := bench.condition("Progressing").LastTransitionTime
	if !now.Equal(&since) || len(bench.store.Writes()) > 0 {
		t.Errorf("lastTransitionTime = %s and writes = %v, want %s and no writes", now, bench.store.Writes(), since)
	}
}

func TestMessageChangeKeepsTransitionTime(t *testing.T) {
	bench := newBench(t, keepOptions(), newKeep("ns", "a", 2))
	message := "3 to go"
	bench.keeper.plan = func(*Keep, keepState) kit.Plan {
		return kit.Plan{Wait: &kit.Wait{Reason: "Moving", Message: message}}
	}

	started := metav1.NewTime(bench.clock.Now())
	bench.mustReconcile()
	bench.clock.Step(time.Minute)
	message = "2 to go"
	bench.mustReconcile()
	c := bench.condition("Ready")
	beat := metav1.NewTime(bench.clock.Now())
	if c.Message != "2 to go" || !c.LastTransitionTime.Equal(&started) || !c.LastHeartbeatTime.Equal(&beat) {
		t.Errorf("Ready = %+v, want the new message, lastTransitionTime %s and lastHeartbeatTime %s", c, started, beat)
	}

	// A new reason resets lastTransitionTime.
	bench.keeper.plan = func(*Keep, keepState) kit.Plan { return kit.Plan{Wait: &kit.Wait{Reason: "Resting"}} }
	bench.clock.Step(time.Minute)
	bench.mustReconcile()
	now := metav1.NewTime(bench.clock.Now())
	if c := bench.condition("Ready"); !c.LastTransitionTime.Equal(&now) {
		t.Errorf("Ready = %+v, want lastTransitionTime %s", c, now)
	}
}

func TestTerminalNamesTheFieldAndIsNotRetried(t *testing.T) {
	bench := newBench(t, keepOptions(), newKeep("ns", "a", -3))
	result, err := bench.reconcile()
	if err != nil || result != (reconcile.Result{}) {
		t.Fatalf("Reconcile = %+v, %v; want no retry", result, err)
	}

	c := bench.condition("Ready")
	if c.Status != metav1.ConditionFalse || c.Reason != kit.ReasonInvalidSpec || c.Message != "spec.rooms: -3 is not a number of rooms" {
		t.Errorf("Ready = %+v, want False with the reason InvalidSpec and a message that names spec.rooms", c)
	}
	if p := bench.condition("Progressing"); p.Status != metav1.ConditionFalse {
		t.Errorf("Progressing = %+v, want False", p)
	}
	if d := cmp.Diff([]string{"Keep a Warning InvalidSpec: spec.rooms: -3 is not a number of rooms"}, bench.events.Take()); d != "" {
		t.Errorf("events (-want +got):\n%s", d)
	}
	if len(bench.depot.calls) > 0 {
		t.Errorf("depot calls = %v, want none for an invalid spec", bench.depot.calls)
	}

	// Fixing the spec resumes reconciliation.
	k := bench.keep()
	k.Spec.Rooms = 1
	must(t, bench.client.Update(t.Context(), k))
	bench.settle()
	if c := bench.condition("Ready"); c.Status != metav1.ConditionTrue {
		t.Errorf("Ready = %+v, want True after the fix", c)
	}
}

func TestAPanicIsAnErrorWithAStack(t *testing.T) {
	tests := map[string]func(k *keeper){
		"in Observe": func(k *keeper) { k.observe = func(context.Context, *Keep) (keepState, error) { panic("boom") } },
		"in Plan":    func(k *keeper) { k.plan = func(*Keep, keepState) kit.Plan { panic("boom") } },
		"in Confirm": func(k *keeper) {
			k.confirm = func() (*kit.Wait, error) { panic("boom") }
			k.plan = func(k *Keep, _ keepState) kit.Plan {
				return kit.Plan{Do: []kit.Action{kit.Confirmed{Check: nobodyIn{k.Name}, Then: removeRooms{k.Name}}}}
			}
		},
	}

	for name, plantPanic := range tests {
		t.Run(name, func(t *testing.T) {
			bench := newBench(t, keepOptions(), newKeep("ns", "a", 2))
			plantPanic(bench.keeper)
			_, err := bench.reconcile()
			panicErr, ok := errors.AsType[*kit.PanicError](err)
			if !ok || !strings.Contains(panicErr.Stack, "kit_test.go") {
				t.Fatalf("want a PanicError with the stack, got %v", err)
			}
			if c := bench.condition("Ready"); c.Status != metav1.ConditionFalse || c.Reason != kit.ReasonPanic || strings.Contains(c.Message, "goroutine") {
				t.Errorf("Ready = %+v, want False with the reason InternalError and without the stack", c)
			}
		})
	}
}

func TestAFailedReadHasNoEffects(t *testing.T) {
	bench := newBench(t, keepOptions(), newKeep("ns", "a", 2))
	bench.settle()

	bench.depot.broken = errDepot
	bench.store.ResetWrites()
	_, err := bench.reconcile()
	if !errors.Is(err, errDepot) {
		t.Fatalf("want the error of the depot for back-off, got %v", err)
	}
	if d := cmp.Diff([]string{keepPatch}, bench.store.Writes()); d != "" {
		t.Errorf("only the status may be written (-want +got):\n%s", d)
	}

	c := bench.condition("Ready")
	if c.Status != metav1.ConditionFalse || c.Reason != kit.ReasonFailed || c.Message != "asking the depot: the depot does not answer" {
		t.Errorf("Ready = %+v, want False with the reason ReconcileFailed and the depot's error", c)
	}
	if rooms := bench.keep().Status.Rooms; rooms != 2 {
		t.Errorf("status.rooms = %d, want it to stay 2", rooms)
	}
}

// No API server fault may cause an effect that would not otherwise happen.
func TestFaultsOfTheAPIServer(t *testing.T) {
	gr := schema.GroupResource{Resource: "x"}
	faults := map[string]error{
		"500": apierrors.NewInternalError(errors.New("injected")),
		"503": apierrors.NewServiceUnavailable("injected"),
		"429": apierrors.NewTooManyRequests("injected", 7),
		"403": apierrors.NewForbidden(gr, "x", errors.New("injected")),
		"504": apierrors.NewTimeoutError("injected", 0),
	}

	for name, fault := range faults {
		for _, verb := range []string{"get", "list"} {
			t.Run(name+"-"+verb, func(t *testing.T) {
				for _, deleting := range []bool{false, true} {
					bench := newBench(t, keepOptions(), newKeep("ns", "a", 2))
					bench.settle()
					if deleting {
						must(t, bench.client.Delete(t.Context(), bench.keep()))
					}
					bench.store.ResetWrites()
					calls := len(bench.depot.calls)

					// Every read with this verb fails, except that of the Keep itself.
					failed := false
					bench.store.Fail(func(v, kind string, _ types.NamespacedName) error {
						if v == verb && kind != "Keep" {
							failed = true
							return fault
						}
						return nil
					})
					result, err := bench.reconcile()
					if verb == "list" && !deleting {
						continue // only a deletion lists anything: its dependents
					}
					if !failed {
						t.Fatal("no request failed, so the test checks nothing")
					}
					if err == nil && result.RequeueAfter == 0 {
						t.Errorf("deleting=%v: the reconcile succeeded, want an error or a requeue", deleting)
					}
					if name == "429" && result.RequeueAfter != 7*time.Second {
						t.Errorf("deleting=%v: RequeueAfter = %s (error %v), want the 7s of Retry-After", deleting, result.RequeueAfter, err)
					}

					for _, w := range bench.store.Writes() {
						if w != keepPatch {
							t.Errorf("deleting=%v: got the write %q, want only that of the status", deleting, w)
						}
					}
					if len(bench.depot.calls) != calls {
						t.Errorf("deleting=%v: depot calls = %v, want none", deleting, bench.depot.calls[calls:])
					}
					if len(bench.keep().Finalizers) != 1 {
						t.Errorf("deleting=%v: the finalizer is gone", deleting)
					}
				}
			})
		}
	}
}

// Each write of the first reconcile fails in turn. Earlier writes happen, later ones do not, and
// the status reports the error.
func TestFirstFailedEffectEndsReconcile(t *testing.T) {
	order := []string{keepPatch, "create Secret ns/a-key", "apply ConfigMap ns/a", "apply Deployment ns/a", "set a 2"}
	for i, failingEffect := range order {
		t.Run(failingEffect, func(t *testing.T) {
			bench := newBench(t, keepOptions(), newKeep("ns", "a", 2))
			if failingEffect == "set a 2" {
				// The depot breaks just after Observe, so that only the action fails.
				realObserve := bench.keeper.Observe
				bench.keeper.observe = func(ctx context.Context, k *Keep) (keepState, error) {
					bench.keeper.observe = nil
					s, err := realObserve(ctx, k)
					bench.depot.broken = errDepot
					return s, err
				}
			}
			failed := false
			bench.store.Fail(func(verb, kind string, key types.NamespacedName) error {
				if !failed && verb+" "+kind+" "+key.String() == failingEffect {
					failed = true
					return apierrors.NewInternalError(errDepot)
				}
				return nil
			})
			if _, err := bench.reconcile(); err == nil {
				t.Fatal("the reconcile succeeded, want an error")
			}
			got := append(bench.store.Writes(), bench.depot.calls...)

			// The last write is that of the status.
			want := append(append([]string(nil), order[:i]...), keepPatch)
			if d := cmp.Diff(want, got); d != "" {
				t.Errorf("effects (-want +got):\n%s", d)
			}
			if c := bench.condition("Ready"); c.Reason != kit.ReasonFailed {
				t.Errorf("Ready = %+v, want the reason ReconcileFailed", c)
			}

			bench.depot.broken = nil
			bench.store.Fail(nil)
			bench.settle()
			if c := bench.condition("Ready"); c.Status != metav1.ConditionTrue {
				t.Errorf("Ready = %+v, want True once the fault is gone", c)
			}
		})
	}
}

func TestCreateOnceIsNotChangedAndLosesGracefully(t *testing.T) {
	bench := newBench(t, keepOptions(), newKeep("ns", "a", 2))

	// Another client creates the Secret between the read and the write.
	raced := false
	bench.store.Fail(func(verb, kind string, _ types.NamespacedName) error {
		if verb == "create" && kind == "Secret" && !raced {
			raced = true
			return apierrors.NewAlreadyExists(schema.GroupResource{Resource: "secrets"}, "a-key")
		}
		return nil
	})
	result, err := bench.reconcile()
	if err != nil || result.RequeueAfter == 0 || result.RequeueAfter > time.Second {
		t.Fatalf("Reconcile = %+v, %v; want a requeue within a second and no error", result, err)
	}
	if c := bench.condition("Ready"); c.Type != "" {
		t.Errorf("Ready = %+v, want no condition after a lost race", c)
	}

	bench.settle()

	// The user changes the Secret. It is in Plan.Create, so the controller must not change it back.
	secret := &corev1.Secret{}
	must(t, bench.client.Get(t.Context(), key("ns", "a-key"), secret))
	secret.Data["key"] = []byte("rotated by the user")
	must(t, bench.client.Update(t.Context(), secret))
	bench.settle()
	if err := bench.client.Get(t.Context(), key("ns", "a-key"), secret); err != nil || string(secret.Data["key"]) != "rotated by the user" {
		t.Errorf("the Secret's key = %q (error %v), want the user's value", secret.Data["key"], err)
	}
}

func TestConfirmIsAskedLiveAndStopsTheEffect(t *testing.T) {
	bench := newBench(t, keepOptions(), newKeep("ns", "a", 2))
	bench.settle()

	// Shrinking needs the check nobodyIn, which fails while the rooms are busy.
	k := bench.keep()
	k.Spec.Rooms = 1
	must(t, bench.client.Update(t.Context(), k))
	bench.depot.busy["a"] = true
	calls := len(bench.depot.calls)
	var result reconcile.Result
	for range 3 {
		if _, err := servePods(t.Context(), bench.client, "ns"); err != nil {
			t.Fatal(err)
		}
		var err error
		if result, err = bench.reconcile(); err != nil {
			t.Fatal(err)
		}
	}
	if len(bench.depot.calls) != calls {
		t.Fatalf("depot calls = %v, want none while the check fails", bench.depot.calls[calls:])
	}

	c := bench.condition("Progressing")
	if c.Status != metav1.ConditionFalse || c.Reason != "RoomsBusy" || result.RequeueAfter != 5*time.Second {
		t.Errorf("Progressing = %+v and RequeueAfter = %s, want False with the reason RoomsBusy, and 5s", c, result.RequeueAfter)
	}

	// A check that returns an error stops the effect too.
	bench.keeper.confirm = func() (*kit.Wait, error) { return nil, errDepot }
	if _, err := bench.reconcile(); !errors.Is(err, errDepot) || len(bench.depot.calls) != calls {
		t.Errorf("error = %v and depot calls = %v, want the check's error and no calls", err, bench.depot.calls[calls:])
	}

	// Once the check passes, the effect runs.
	bench.keeper.confirm = nil
	bench.depot.busy["a"] = false
	bench.settle()
	if d := cmp.Diff([]string{"set a 1"}, bench.depot.calls[calls:]); d != "" {
		t.Errorf("calls (-want +got):\n%s", d)
	}
}

func TestDeletionWaitsForDependentsAndNamesThem(t *testing.T) {
	guest := func(name string) *corev1.ConfigMap {
		return &corev1.ConfigMap{Namespace: "ns", Name: name, Annotations: map[string]string{needsKeep: "a"}}
	}

	bench := newBench(t, keepOptions(), newKeep("ns", "a", 2), guest("guest-2"), guest("guest-1"))
	bench.settle()

	must(t, bench.client.Delete(t.Context(), bench.keep()))
	bench.store.ResetWrites()
	result, err := bench.reconcile()
	if err != nil || result.RequeueAfter != 10*time.Second {
		t.Fatalf("Reconcile = %+v, %v; want a requeue after 10s", result, err)
	}
	if d := cmp.Diff([]string{keepPatch}, bench.store.Writes()); d != "" {
		t.Errorf("only the status may be written (-want +got):\n%s", d)
	}

	const wantMessage = "deletion waits for ConfigMap ns/guest-1, ConfigMap ns/guest-2 (remedy: delete them)"
	c := bench.condition("DeletionIsBlocked")
	if c.Status != metav1.ConditionTrue || c.Reason != kit.ReasonHasDependents || c.Message != wantMessage {
		t.Errorf("DeletionIsBlocked = %+v, want True with the message %q", c, wantMessage)
	}
	if bench.keep().Status.Phase != "Deleting" {
		t.Errorf("phase = %q, want Deleting", bench.keep().Status.Phase)
	}

	// Without the dependents, the teardown completes.
	for _, name := range []string{"guest-1", "guest-2"} {
		must(t, bench.client.Delete(t.Context(), guest(name)))
	}

	for range 10 {
		bench.mustReconcile()
	}
	if all := bench.store.All(); len(all) != 0 {
		t.Errorf("remaining objects = %v, want none", all)
	}
	if d := cmp.Diff([]string{"set a 2", "remove a"}, bench.depot.calls); d != "" {
		t.Errorf("calls (-want +got):\n%s", d)
	}
}

// A third-party finalizer blocks the deletion of an owned object.
func TestTheFinalizerStaysUntilAllIsGone(t *testing.T) {
	bench := newBench(t, keepOptions(), newKeep("ns", "a", 0))
	bench.keeper.plan = func(k *Keep, _ keepState) kit.Plan { return kit.Plan{Apply: []kit.Object{keepConfig(k)}} }
	bench.settle()

	cm := &corev1.ConfigMap{}
	setConfigMapFinalizers := func(finalizers ...string) {
		t.Helper()
		must(t, bench.client.Get(t.Context(), key("ns", "a"), cm))
		cm.Finalizers = finalizers
		must(t, bench.client.Update(t.Context(), cm))
	}

	setConfigMapFinalizers("somebody.else/holds")
	must(t, bench.client.Delete(t.Context(), bench.keep()))

	for range 5 {
		bench.mustReconcile()
	}
	if len(bench.keep().Finalizers) != 1 {
		t.Fatal("the finalizer has gone before the ConfigMap")
	}
	if c := bench.condition("Ready"); c.Reason != kit.ReasonTerminating || c.Message != "ConfigMap ns/a is still terminating" {
		t.Errorf("Ready = %+v, want it to say that the ConfigMap is terminating", c)
	}

	setConfigMapFinalizers()
	bench.mustReconcile()
	if all := bench.store.All(); len(all) != 0 {
		t.Errorf("remaining objects = %v, want none", all)
	}
}

// Cache misses must not cause the finalizer to be removed.
func TestATeardownAsksTheAPIServer(t *testing.T) {
	bench := newBench(t, keepOptions(), newKeep("ns", "a", 2))
	bench.settle()

	must(t, bench.client.Delete(t.Context(), bench.keep()))
	env := bench.env()
	env.Client = onlyKeeps{bench.client}
	env.Live = bench.client
	bench.keeper.client = env.Client
	r := kit.NewReconciler(bench.keeper, env, keepOptions())

	for range 10 {
		if _, err := r.Reconcile(t.Context(), request("ns", "a")); err != nil {
			t.Fatal(err)
		}
	}
	if all := bench.store.All(); len(all) != 0 {
		t.Errorf("remaining objects = %v, want the teardown to delete those that the cache lacks too", all)
	}
}

// onlyKeeps is a cache that holds Keeps and nothing else.
type onlyKeeps struct{ client.Client }

func (c onlyKeeps) Get(ctx context.Context, key client.ObjectKey, obj client.Object, opts ...client.GetOption) error {
	if _, ok := obj.(*Keep); ok {
		return c.Client.Get(ctx, key, obj, opts...)
	}
	return apierrors.NewNotFound(schema.GroupResource{}, key.Name)
}

// A dependent that is not in the cache yet still blocks the teardown.
func TestDependentsAreReadLive(t *testing.T) {
	bench := newBench(t, keepOptions(), newKeep("ns", "a", 2))
	bench.settle()

	must(t, bench.client.Delete(t.Context(), bench.keep()))
	env := bench.env()
	env.Client = bench.store.Lagging(1)
	env.Live = bench.client
	r := kit.NewReconciler(bench.keeper, env, keepOptions())
	guest := &corev1.ConfigMap{Namespace: "ns", Name: "guest", Annotations: map[string]string{needsKeep: "a"}}
	must(t, bench.client.Create(t.Context(), guest))
	bench.store.ResetWrites()
	if _, err := r.Reconcile(t.Context(), request("ns", "a")); err != nil {
		t.Fatal(err)
	}

	for _, w := range bench.store.Writes() {
		if w != keepPatch {
			t.Errorf("got the write %q, want only that of the status while the dependent exists", w)
		}
	}
}

func TestSkipLabel(t *testing.T) {
	t.Run("on the primary resource", func(t *testing.T) {
		k := newKeep("ns", "a", 2)
		k.Labels = map[string]string{names.DoNotReconcileLabel: ""}
		bench := newBench(t, keepOptions(), k)
		for range 3 {
			bench.mustReconcile()
		}
		if w := bench.store.Writes(); len(w) > 0 {
			t.Errorf("writes = %v, want none", w)
		}
		if ev := bench.events.Take(); len(ev) != 1 || !strings.Contains(ev[0], kit.ReasonSkipped) {
			t.Errorf("events = %v, want one with the reason ReconcileSkipped", ev)
		}
	})
	t.Run("on an object that the plan applies or deletes", func(t *testing.T) {
		bench := newBench(t, keepOptions(), newKeep("ns", "a", 2))
		bench.settle()

		bench.skipWorkload(func(d *appsv1.Deployment) { d.Spec.Template.Spec.Containers[0].Image = "debug" })
		bench.settle()

		must(t, bench.client.Delete(t.Context(), bench.keep()))
		for range 5 {
			bench.mustReconcile()
		}
		for _, w := range bench.store.Writes() {
			if w == "apply Deployment ns/a" || w == "delete Deployment ns/a" {
				t.Errorf("got the write %q, want the labeled Deployment left alone", w)
			}
		}
	})
	t.Run("with IgnoreSkipLabel", func(t *testing.T) {
		bench := newBench(t, keepOptions(), newKeep("ns", "a", 2))
		bench.settle()

		d := bench.skipWorkload(func(*appsv1.Deployment) {})
		bench.keeper.plan = func(*Keep, keepState) kit.Plan {
			return kit.Plan{Do: []kit.Action{kit.Delete{Object: d, IgnoreSkipLabel: true}}}
		}
		bench.mustReconcile()
		if w := bench.store.Writes(); !slices.Contains(w, "delete Deployment ns/a") {
			t.Errorf("writes = %v, want the Deployment's deletion", w)
		}
	})
}

func TestStatusPreservesConcurrentWrites(t *testing.T) {
	bench := newBench(t, keepOptions(), newKeep("ns", "a", 2))
	bench.settle()

	stale := bench.keep()

	// Another controller writes its field and its condition.
	other := bench.keep()
	other.Status.Note = "from another"
	other.Status.Conditions = append(other.Status.Conditions, KeepCondition{Type: "Other", Status: "True", Reason: "X"})
	must(t, bench.client.Status().Update(t.Context(), other))

	// This controller, whose cache lacks that write, sets another field and another condition.
	bench.depot.rooms["a"] = 3
	bench.keeper.plan = func(k *Keep, s keepState) kit.Plan {
		want := k.DeepCopyObject().(*Keep)
		want.Status.Rooms = s.Rooms
		return kit.Plan{Status: want, Conditions: []kit.Condition{{Type: "Rooms", Status: "True", Reason: "Counted"}}}
	}

	env := bench.env()
	env.Client = staleFor{Client: bench.client, obj: stale}
	env.Live = bench.client
	r := kit.NewReconciler(bench.keeper, env, keepOptions())
	if _, err := r.Reconcile(t.Context(), request("ns", "a")); err != nil {
		t.Fatal(err)
	}

	got := bench.keep().Status
	var types []string
	for _, c := range got.Conditions {
		types = append(types, c.Type)
	}
	if got.Note != "from another" || got.Rooms != 3 {
		t.Errorf("status = %+v, want the other controller's note and 3 rooms", got)
	}
	if d := cmp.Diff([]string{"Ready", "Progressing", "Other", "Rooms"}, types); d != "" {
		t.Errorf("conditions (-want +got):\n%s", d)
	}
}

// staleFor is a cache that returns obj for every Keep, whatever has been written since.
type staleFor struct {
	client.Client
	obj *Keep
}

func (s staleFor) Get(ctx context.Context, key client.ObjectKey, obj client.Object, opts ...client.GetOption) error {
	if k, ok := obj.(*Keep); ok {
		*k = *s.obj.DeepCopyObject().(*Keep)
		return nil
	}
	return s.Client.Get(ctx, key, obj, opts...)
}

// One reconcile writes a wait. The next succeeds, but its cached Keep is from before the wait and already says Ready,
// so it writes nothing. kit must requeue soon, and correct the status once the cache has caught up.
func TestStatusOfAnEndedWaitIsCorrected(t *testing.T) {
	bench := newBench(t, keepOptions(), newKeep("ns", "a", 2))
	bench.settle()

	cached := bench.keep()
	env := bench.env()
	env.Client = staleFor{Client: bench.client, obj: cached}
	env.Live = bench.client
	bench.reconciler = kit.NewReconciler(bench.keeper, env, keepOptions())

	// The Deployment is unready for one reconcile, and ready for the next.
	unready := &appsv1.Deployment{Namespace: "ns", Name: "a"}
	err := bench.client.Status().Update(t.Context(), unready)
	_, waitErr := bench.reconcile()
	_, serveErr := servePods(t.Context(), bench.client, "ns")
	res, doneErr := bench.reconcile()
	if err := errors.Join(err, waitErr, serveErr, doneErr); err != nil || bench.condition("Ready").Status != "False" {
		t.Fatalf("error = %v and Ready = %+v, want no error and the outdated False", err, bench.condition("Ready"))
	}

	const soon = 100 * time.Millisecond
	if res.RequeueAfter != soon {
		t.Errorf("RequeueAfter = %v, want %v while the status still shows the wait", res.RequeueAfter, soon)
	}

	// The cache catches up before each of the next two reconciles.
	*cached = *bench.keep()
	_, err = bench.reconcile()
	*cached = *bench.keep()
	if res, _ := bench.reconcile(); err != nil || bench.condition("Ready").Status != "True" || res.RequeueAfter == soon {
		t.Errorf("with a current cache: error = %v, Ready = %+v, result = %+v; want True and no early requeue", err, bench.condition("Ready"), res)
	}
}

// TestALaggingCacheLeadsToNoWrongWrite runs with caches that are 1 to 6 writes behind.
func TestALaggingCacheLeadsToNoWrongWrite(t *testing.T) {
	for lag := 1; lag <= 6; lag++ {
		t.Run(fmt.Sprint(lag), func(t *testing.T) {
			bench := newBench(t, keepOptions(), newKeep("ns", "a", 2), newKeep("ns", "z", 0))
			lagging := bench.store.Lagging(lag)
			env := bench.env()
			env.Client = lagging
			env.Live = bench.client
			bench.keeper.client = lagging
			r := kit.NewReconciler(bench.keeper, env, keepOptions())
			for i := range 40 {
				if _, err := servePods(t.Context(), bench.client, "ns"); err != nil {
					t.Fatal(err)
				}
				if _, err := r.Reconcile(t.Context(), request("ns", "a")); err != nil {
					t.Fatalf("reconcile %d: %v", i, err)
				}

				// The lag is counted in writes, so writes to another Keep let the cache catch up.
				otherKeep := &Keep{}
				must(t, bench.client.Get(t.Context(), key("ns", "z"), otherKeep))
				otherKeep.Spec.Rooms = i + 1
				must(t, bench.client.Update(t.Context(), otherKeep))
			}
			counts := map[string]int{}
			for _, w := range bench.store.Writes() {
				counts[w]++
			}
			for _, once := range []string{"create Secret ns/a-key", "apply ConfigMap ns/a", "apply Deployment ns/a"} {
				if counts[once] != 1 {
					t.Errorf("%q happened %d times, want once", once, counts[once])
				}
			}
			if c := bench.condition("Ready"); c.Status != metav1.ConditionTrue {
				t.Errorf("Ready = %+v, want True", c)
			}
		})
	}
}

func TestWhileSkippedOnlyReports(t *testing.T) {
	k := newKeep("ns", "a", 2)
	k.Labels = map[string]string{names.DoNotReconcileLabel: ""}
	options := keepOptions()
	options.WhileSkipped = func(kit.Object) kit.Plan {
		return kit.Plan{Wait: &kit.Wait{Reason: kit.ReasonSkipped, Message: "paused"}, Do: []kit.Action{setRooms{"a", 2}}}
	}

	bench := newBench(t, options, k)

	for range 3 {
		bench.mustReconcile()
	}

	if writes := bench.store.Writes(); len(writes) != 1 {
		t.Errorf("writes = %v, want only that of the status", writes)
	}
	if events := bench.events.Take(); len(events) != 1 || !strings.Contains(events[0], "paused") {
		t.Errorf("events = %v, want one for the wait", events)
	}
}

func TestEventsAreEmittedOnce(t *testing.T) {
	bench := newBench(t, keepOptions(), newKeep("ns", "a", 2))
	bench.settle()
	bench.settle()

	want := []string{
		"Deployment a Normal Moved: the rooms were changed",
		"Keep a Normal ReconcileSucceeded: reconciled successfully",
	}

	var got []string
	for _, ev := range bench.events.Take() {
		if !strings.Contains(ev, "DeploymentNotReady") { // depends on the order of reconciles
			got = append(got, ev)
		}
	}
	if d := cmp.Diff(want, got); d != "" {
		t.Errorf("events (-want +got):\n%s", d)
	}
}

func TestAnEventOfAStepIsSentThoughTheNextStepFails(t *testing.T) {
	bench := newBench(t, keepOptions(), newKeep("ns", "a", 2))
	bench.keeper.plan = func(k *Keep, s keepState) kit.Plan {
		p := kit.Plan{Do: []kit.Action{kit.Confirmed{Check: nobodyIn{"a"}, Then: removeRooms{"a"}}}}
		if !s.InDepot {
			step := kit.WithEvent{Then: setRooms{"a", 2}, Event: kit.Event{Reason: "Moved", Message: "2 rooms"}}
			p.Do = append([]kit.Action{step}, p.Do...)
		}
		return p
	}

	bench.keeper.confirm = func() (*kit.Wait, error) { return nil, errDepot }

	for range 3 {
		if _, err := bench.reconcile(); !errors.Is(err, errDepot) {
			t.Fatalf("error = %v, want %v", err, errDepot)
		}
	}

	want := []string{
		"Keep a Normal Moved: 2 rooms",
		"Keep a Warning ReconcileFailed: confirming that nobody is in a: the depot does not answer",
	}
	if d := cmp.Diff(want, bench.events.Take()); d != "" {
		t.Errorf("events (-want +got):\n%s", d)
	}
}

// crashAtFirstEffect is a kit.Hook that simulates a crash before the first effect.
type crashAtFirstEffect struct{}

func (crashAtFirstEffect) Before(_ context.Context, e kit.Effect) error {
	if e.N == 1 {
		return errDepot
	}
	return nil
}
func (crashAtFirstEffect) After(_ context.Context, _ kit.Effect, err error) error { return err }

// Each runs all actions and reports all errors, but still stops at a crash.
func TestEachContinuesAfterFailure(t *testing.T) {
	bench := newBench(t, keepOptions(), newKeep("ns", "a", 2))
	bench.keeper.plan = func(*Keep, keepState) kit.Plan {
		all := kit.Each{}
		for _, name := range []string{"one", "two", "three"} {
			all = append(all, kit.Create{Object: &corev1.Service{Namespace: "ns", Name: name}})
		}
		return kit.Plan{Do: []kit.Action{all, setRooms{"a", 2}}}
	}

	bench.store.Fail(func(verb, kind string, key types.NamespacedName) error {
		if verb == "create" && key.Name != "two" {
			return apierrors.NewInternalError(fmt.Errorf("%s is taken", key.Name))
		}
		return nil
	})
	if _, err := bench.reconcile(); err == nil || !strings.Contains(err.Error(), "one is taken") || !strings.Contains(err.Error(), "three is taken") {
		t.Errorf("error = %v, want it to name both failures", err)
	}
	if w := bench.store.Writes(); !slices.Contains(w, "create Service ns/two") || len(bench.depot.calls) > 0 {
		t.Errorf("writes = %v and depot calls = %v, want Service two, and nothing from the action after the Each", w, bench.depot.calls)
	}

	// A crash ends the Each at once.
	bench.store.Fail(nil)
	bench.store.ResetWrites()
	env := bench.env()
	env.Hook = crashAtFirstEffect{}
	bench.reconciler = kit.NewReconciler(bench.keeper, env, keepOptions())
	if _, err := bench.reconcile(); err == nil || len(bench.store.Writes()) > 0 {
		t.Errorf("after a crash: error = %v and writes = %v, want an error and no writes", err, bench.store.Writes())
	}
}

func TestPlanString(t *testing.T) {
	k := newKeep("ns", "a", 1)
	p := kit.Plan{
		Create: []kit.Object{keepSecret(k)}, Apply: []kit.Object{keepDeployment(k), keepConfig(k)},
		Do:         []kit.Action{kit.Confirmed{Check: nobodyIn{"a"}, Then: kit.Delete{Object: keepDeployment(k)}}},
		Conditions: []kit.Condition{{Type: "X", Status: "True", Reason: "Y", Message: "z"}},
		Wait:       &kit.Wait{Reason: "W", Message: "for it", Remedy: advice.Do("wait")}, Err: kit.Terminal("spec.x", "no"),
	}

	want := `create Secret ns/a-key
apply ConfigMap ns/a
apply Deployment ns/a
do: deleting Deployment ns/a, if nobody is in a
condition X=True Y: z
wait: W: for it (remedy: wait)
error: spec.x: no`
	if d := cmp.Diff(want, p.String()); d != "" {
		t.Errorf("(-want +got):\n%s", d)
	}
	if got := (kit.Plan{}).String(); got != "nothing to do" {
		t.Errorf(`the zero plan prints as %q, want "nothing to do"`, got)
	}
}

// The plan has the same action every time, as when someone keeps undoing the change.
func TestNonConvergenceIsThrottledAndReported(t *testing.T) {
	bench := newBench(t, keepOptions(), newKeep("ns", "a", 2))
	bench.keeper.plan = func(k *Keep, _ keepState) kit.Plan {
		return kit.Plan{Do: []kit.Action{setRooms{k.Name, 2}, kit.Apply{Object: keepConfig(k)}}}
	}

	var last time.Duration
	for range 20 {
		result, err := bench.reconcile()
		if err != nil {
			t.Fatal(err)
		}
		last = result.RequeueAfter
	}
	if last < 5*time.Second {
		t.Errorf("RequeueAfter = %s after 20 reconciles with a change, want at least 5s", last)
	}

	c := bench.condition("Ready")
	if c.Reason != kit.ReasonNotConverging || !strings.Contains(c.Message, "setting a to 2 rooms") {
		t.Errorf("Ready = %+v, want the reason NotConverging and a message that names the action", c)
	}
}

// Failed actions and successful ones have separate backoffs, so an outage does not delay the first success after it.
func TestFailedAttemptsAreNotChanges(t *testing.T) {
	bench := newBench(t, keepOptions(), newKeep("ns", "a", 2))
	bench.keeper.observe = func(context.Context, *Keep) (keepState, error) { return keepState{}, nil }
	bench.keeper.plan = func(k *Keep, _ keepState) kit.Plan {
		return kit.Plan{Do: []kit.Action{setRooms{k.Name, 2}}}
	}

	// delayAfter reconciles once for each result of the action, and returns the last requeue.
	delayAfter := func(results ...error) (delay time.Duration) {
		for _, result := range results {
			bench.keeper.depot.broken = result
			res, err := bench.reconcile()
			if err != nil {
				t.Fatal(err)
			}
			delay = res.RequeueAfter
		}
		return delay
	}

	down := kit.Waiting(kit.Wait{Reason: "Down", Message: "the depot is down", For: time.Minute})
	if delay := delayAfter(slices.Repeat([]error{down}, 20)...); delay < 5*time.Second {
		t.Errorf("after 20 failures, the next attempt is in %s, want at least 5s", delay)
	}
	if delay, c := delayAfter(nil), bench.condition("Ready"); delay > time.Second || c.Reason == kit.ReasonNotConverging {
		t.Errorf("after the first success, the next reconcile is in %s, and Ready is %+v; want at most 1s and no NotConverging", delay, c)
	}
	if delay := delayAfter(slices.Repeat([]error{down, nil}, 20)...); delay < 5*time.Second {
		t.Errorf("while failures and changes alternate, the next reconcile is in %s, want at least 5s", delay)
	}
}

func TestExplainDoesNothing(t *testing.T) {
	bench := newBench(t, keepOptions(), newKeep("ns", "a", 2))
	r := kit.NewReconciler(bench.keeper, bench.env(), keepOptions())
	effects, plan, err := r.Explain(t.Context(), key("ns", "a"))
	if err != nil {
		t.Fatal(err)
	}

	var got []string
	for _, e := range effects {
		got = append(got, e.What)
	}

	want := []string{
		"adding the finalizer",
		"creating Secret ns/a-key",
		"applying ConfigMap ns/a",
		"applying Deployment ns/a",
		"setting a to 2 rooms",
	}
	if d := cmp.Diff(want, got); d != "" {
		t.Errorf("effects (-want +got):\n%s", d)
	}
	if plan.Wait == nil || plan.Wait.Reason != "DeploymentNotReady" {
		t.Errorf("Wait = %v, want the reason DeploymentNotReady", plan.Wait)
	}
	if len(bench.store.Writes())+len(bench.depot.calls) > 0 {
		t.Errorf("writes = %v and depot calls = %v, want none in a dry run", bench.store.Writes(), bench.depot.calls)
	}
}

func TestAFenceStopsEveryEffect(t *testing.T) {
	bench := newBench(t, keepOptions(), newKeep("ns", "a", 2))
	env := bench.env()
	lost := errors.New("the lease is lost")
	env.Fence = func(context.Context) error { return lost }
	r := kit.NewReconciler(bench.keeper, env, keepOptions())
	if _, err := r.Reconcile(t.Context(), request("ns", "a")); !errors.Is(err, lost) {
		t.Errorf("error = %v, want %v", err, lost)
	}
	if len(bench.store.Writes())+len(bench.depot.calls) > 0 {
		t.Errorf("writes = %v and depot calls = %v, want none without a lease", bench.store.Writes(), bench.depot.calls)
	}
}

func TestDeleteChecksUID(t *testing.T) {
	victim := &corev1.ConfigMap{Namespace: "ns", Name: "victim"}
	bench := newBench(t, keepOptions(), newKeep("ns", "a", 2), victim)
	observed := victim.DeepCopy()
	observed.UID = "uid-of-an-earlier-object"
	bench.keeper.plan = func(*Keep, keepState) kit.Plan { return kit.Plan{Delete: []kit.Object{observed}} }
	bench.mustReconcile()
	if err := bench.client.Get(t.Context(), key("ns", "victim"), victim); err != nil {
		t.Errorf("another object of the same name was deleted: %v", err)
	}

	observed.UID = victim.UID
	bench.mustReconcile()
	if err := bench.client.Get(t.Context(), key("ns", "victim"), victim); !apierrors.IsNotFound(err) {
		t.Errorf("Get = %v, want NotFound after a Delete with the right UID", err)
	}
}

func TestReconcileTimeout(t *testing.T) {
	opt := keepOptions()
	opt.Timeout = 20 * time.Millisecond
	bench := newBench(t, opt, newKeep("ns", "a", 2))
	bench.keeper.observe = func(ctx context.Context, _ *Keep) (keepState, error) {
		<-ctx.Done()
		return keepState{}, nil // Observe ignores the timeout
	}

	_, err := bench.reconcile()
	if !errors.Is(err, context.DeadlineExceeded) {
		t.Fatalf("error = %v, want DeadlineExceeded", err)
	}
	if c := bench.condition("Ready"); c.Reason != kit.ReasonFailed {
		t.Errorf("Ready = %+v, want the reason ReconcileFailed: the status write has its own timeout", c)
	}
}

// roomKeeper is a kit.Keyed controller. Its keys are the rooms of a Keep, named "<keep>-room-<n>". It waits while a room is
// busy.
type roomKeeper struct {
	keeper
	busy func(ctx context.Context, room kit.Key) (bool, error)
}

func (c *roomKeeper) Fetch(ctx context.Context, k kit.Key) (*Keep, error) {
	name, _, _ := strings.Cut(k.Name, "-room-")
	keep := &Keep{}
	return keep, c.client.Get(ctx, key(k.Namespace, name), keep)
}

func (c *roomKeeper) Observe(ctx context.Context, _ *Keep) (keepState, error) {
	busy, err := c.busy(ctx, kit.RequestOf(ctx).Key)
	return keepState{RoomBusy: busy}, err
}

func (c *roomKeeper) Plan(_ *Keep, s keepState) kit.Plan {
	if s.RoomBusy {
		return kit.Plan{Wait: &kit.Wait{Reason: "RoomBusy", Message: "somebody sleeps here", Severity: cephv1.Blocked}}
	}
	return kit.Plan{}
}

// A busy room causes one event, even if it is reconciled twice. A free room, and a room whose Keep is gone, cause none.
func TestKeyedControllersShowTheirWaitsInEvents(t *testing.T) {
	bench := newBench(t, keepOptions(), newKeep("ns", "a", 2))
	env := bench.env()
	busy := map[string]bool{"a-room-1": true}
	c := &roomKeeper{client: bench.client, busy: func(_ context.Context, k kit.Key) (bool, error) { return busy[k.Name], nil }}
	r := kit.NewReconciler(c, env, kit.Options{Name: "room", Report: kit.Report{None: true}})

	for _, name := range []string{"a-room-1", "a-room-2", "gone-room-1", "a-room-1"} {
		if _, err := r.Reconcile(t.Context(), request("ns", name)); err != nil {
			t.Fatal(err)
		}
	}
	if len(bench.store.Writes()) > 0 {
		t.Errorf("a controller with Report.None wrote a status: %v", bench.store.Writes())
	}
	if d := cmp.Diff([]string{"Keep a Warning RoomBusy: a-room-1: somebody sleeps here"}, bench.events.Take()); d != "" {
		t.Errorf("events (-want +got):\n%s", d)
	}
}

func TestMetricsCountOutcomesAndEffects(t *testing.T) {
	reg := prometheus.NewRegistry()
	m, err := kit.NewMetrics(reg)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := kit.NewMetrics(reg); err != nil {
		t.Fatalf("registering the metrics a second time: %v", err)
	}

	bench := newBench(t, keepOptions(), newKeep("ns", "a", 2))
	env := bench.env()
	env.Metrics = m
	bench.reconciler = kit.NewReconciler(bench.keeper, env, keepOptions())
	bench.settle()

	families, err := reg.Gather()
	if err != nil {
		t.Fatal(err)
	}

	got := map[string]float64{}
	for _, f := range families {
		for _, metric := range f.GetMetric() {
			var labels []string
			for _, l := range metric.GetLabel() {
				labels = append(labels, l.GetValue())
			}
			if c := metric.GetCounter(); c != nil {
				got[f.GetName()+" "+strings.Join(labels, " ")] = c.GetValue()
			}
		}
	}

	for name, want := range map[string]float64{
		"castellan_effects_total keep apply ok":   2,
		"castellan_effects_total keep create ok":  1,
		"castellan_effects_total keep setting ok": 1,
	} {
		if got[name] != want {
			t.Errorf("%s = %v, want %v; all counters: %v", name, got[name], want, got)
		}
	}
	if got["castellan_reconciles_total keep done"] == 0 {
		t.Errorf("no reconcile is counted as done: %v", got)
	}
}

// An object with a resourceVersion is applied onto that version or not at all.
func TestApplyChecksResourceVersion(t *testing.T) {
	bench := newBench(t, keepOptions(), newKeep("ns", "a", 1))
	cm := &corev1.ConfigMap{Namespace: "ns", Name: "list", Data: map[string]string{"x": "1"}}
	must(t, bench.client.Create(t.Context(), cm))
	planned := cm.DeepCopy()
	planned.Data["x"] = "2"
	bench.keeper.plan = func(*Keep, keepState) kit.Plan { return kit.Plan{Apply: []kit.Object{planned.DeepCopy()}} }

	// Someone else changes the ConfigMap after the plan has read it.
	cm.Data["x"] = "somebody's"
	must(t, bench.client.Update(t.Context(), cm))
	value := func() string {
		t.Helper()
		got := &corev1.ConfigMap{}
		must(t, bench.client.Get(t.Context(), key("ns", "list"), got))
		return got.Data["x"]
	}
	if result, err := bench.reconcile(); err != nil || result.RequeueAfter == 0 || value() != "somebody's" {
		t.Errorf("Reconcile = %+v, %v and x = %q; want a requeue and the other writer's value", result, err, value())
	}

	// With the current version, the apply succeeds.
	planned.ResourceVersion = cm.ResourceVersion
	if _, err := bench.reconcile(); err != nil || value() != "2" {
		t.Errorf(`error = %v and x = %q, want no error and "2"`, err, value())
	}
}

// A terminating object held by our finalizer is still in use and must be updated. Without the
// finalizer it is recreated once it is gone.
func TestTerminatingObjectWithOwnFinalizerIsUpdated(t *testing.T) {
	for name, c := range map[string]struct {
		plannedFinalizers []string
		want              string
	}{
		"the finalizer is in the plan":    {plannedFinalizers: []string{"ours.io/holds"}, want: "2"},
		"the finalizer is someone else's": {want: "1"},
	} {
		t.Run(name, func(t *testing.T) {
			bench := newBench(t, keepOptions(), newKeep("ns", "a", 1))
			cm := &corev1.ConfigMap{Namespace: "ns", Name: "list", Finalizers: []string{"ours.io/holds"}, Data: map[string]string{"x": "1"}}
			must(t, bench.client.Create(t.Context(), cm))
			must(t, bench.client.Delete(t.Context(), cm))
			want := &corev1.ConfigMap{Namespace: "ns", Name: "list", Finalizers: c.plannedFinalizers, Data: map[string]string{"x": "2"}}
			bench.keeper.plan = func(*Keep, keepState) kit.Plan { return kit.Plan{Apply: []kit.Object{want.DeepCopy()}} }
			bench.mustReconcile()
			got := &corev1.ConfigMap{}
			if err := bench.client.Get(t.Context(), key("ns", "list"), got); err != nil || got.Data["x"] != c.want || got.DeletionTimestamp == nil {
				t.Errorf("Get = %+v, %v; want a terminating ConfigMap with x = %q", got, err, c.want)
			}
		})
	}
}
