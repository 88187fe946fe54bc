package guard_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/scheme"
	clocktesting "k8s.io/utils/clock/testing"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/conn"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/observe"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/plan"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/testing/childtest"
	"github.com/castellan-storage/castellan/internal/testing/decisiontest"
)

// Each row of the table plans a step in one world, and then changes the live state. It expects the step to run, to wait, or to fail.
func TestStepsArePlannedAgain(t *testing.T) {
	decisiontest.Run(t, "testdata/replan.txt", decisiontest.Table[race]{Names: tableNames(), Decide: func(r *race) string { return r.run(t) }})
}

// race is a reconcile that plans in the world "then", while the API server and Ceph go on to "now". The cache
// stays behind.
type race struct {
	// In holds the worlds "then" and "now".
	In map[string]*world

	// planned is the step of the first plan. Once it is set, live reads see the world "now".
	planned plan.Kind
	// listed holds the live lists that are not limited to one OSD or node.
	listed []string
	// waits holds the events, which are how a keyed controller reports a wait.
	waits []string
}

// errEffect ends the reconcile just before its step, and so shows that nothing has stopped that step.
var errEffect = errors.New("the step would run")

// Planning is called by kit before each plan. It records the step of the first one.
func (r *race) Planning(_ string, _ kit.Object, observed any) func() {
	if r.planned == "" {
		r.planned = plan.Next(observed.(observe.Observed).State).Kind
	}
	return func() {}
}

// Eventf records an event.
func (r *race) Eventf(_, _ runtime.Object, _, reason, _, note string, args ...any) {
	r.waits = append(r.waits, reason+": "+strings.TrimPrefix(fmt.Sprintf(note, args...), spec.Name(0)+": "))
}

func (*race) Before(context.Context, kit.Effect) error       { return errEffect }
func (*race) After(context.Context, kit.Effect, error) error { return nil }

// server is the API server of a race. It cannot write.
type server struct {
	client.Client
	scheme    *runtime.Scheme
	race      *race
	then, now client.Reader
}

func (s server) reader() client.Reader {
	if s.race.planned == "" {
		return s.then
	}
	return s.now
}

func (s server) Scheme() *runtime.Scheme { return s.scheme }

func (s server) Get(ctx context.Context, key client.ObjectKey, obj client.Object, opts ...client.GetOption) error {
	return s.reader().Get(ctx, key, obj, opts...)
}

// List records the lists that grow with the cluster, and then reads like Get.
func (s server) List(ctx context.Context, list client.ObjectList, opts ...client.ListOption) error {
	selector := fmt.Sprint((&client.ListOptions{}).ApplyOptions(opts).LabelSelector)
	_, clusters := list.(*cephv1.CephClusterList)
	if !clusters && !strings.Contains(selector, names.OSDIDLabel+"=") && !strings.Contains(selector, names.WritesDisksLabel+"=") {
		s.race.listed = append(s.race.listed, fmt.Sprintf("%T", list))
	}
	return s.reader().List(ctx, list, opts...)
}

// run reconciles osd.0 once, and describes the outcome in the form that the table expects.
func (r *race) run(t *testing.T) string {
	cache, cephThen := r.In["then"].open(t)
	now, cephNow := r.In["now"].open(t)
	live := server{scheme: runtime.NewScheme(), race: r, then: cache, now: now}
	if err := errors.Join(scheme.AddToScheme(live.scheme), cephv1.AddToScheme(live.scheme)); err != nil {
		t.Fatal(err)
	}

	reader := childtest.Reader(live, nil, pods.Operator{Image: "castellan"})
	reader.Cache = kube.Bypassable(cache, live)
	reader.Dial = func(string, conn.Config) ceph.Commander {
		if r.planned == "" {
			return cephThen
		}
		return cephNow
	}

	env := kit.Env{Client: live, Hook: r, Recorder: r, Clock: clocktesting.NewFakePassiveClock(decisiontest.Now)}
	key := kit.Key{Namespace: "ns", Name: spec.Name(0)}
	_, err := kit.NewReconciler(&replace.Controller{Reader: reader}, env, replace.Options()).Reconcile(t.Context(), reconcile.Request{NamespacedName: key})
	switch {
	case errors.Is(err, errEffect):
		return fmt.Sprintf("%s runs | lists %v", r.planned, r.listed)
	case err != nil:
		return fmt.Sprintf("%s fails | %v", r.planned, err)
	}
	return fmt.Sprintf("%s waits | %s", r.planned, strings.Join(r.waits, "; "))
}
