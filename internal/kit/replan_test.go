package kit_test

import (
	"context"
	"errors"
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
)

// sweeper plans its action while nothing says "in use": not its primary resource, a Secret, Ceph or a
// remembered read. meanwhile runs after its first observation.
type sweeper struct {
	diary
	cache              client.Reader
	ceph               ceph.Recent
	inCeph, remembered bool
	// later changes the controller before its second plan.
	later     func(*sweeper)
	plans     int
	blocked   bool
	failure   error
	meanwhile func()
}

func (s *sweeper) Observe(ctx context.Context, _ *corev1.ConfigMap) (users int, err error) {
	if s.failure != nil {
		return 0, s.failure
	}
	inSecret, getErr := kube.Get(ctx, s.cache, key("ns", "user"), &corev1.Secret{})
	inCeph, cephErr := ceph.Shared(ctx, s.ceph, "in use", func(context.Context, ceph.Commander) (bool, error) { return s.inCeph, nil })
	remembered, memoErr := kit.Unwatched(ctx, "in use", func() (bool, error) { return s.remembered, nil })
	if inSecret || inCeph || remembered {
		users++
	}
	if change := s.meanwhile; change != nil {
		s.meanwhile = nil
		change()
	}
	return users, errors.Join(getErr, cephErr, memoErr)
}

func (s *sweeper) Plan(cm *corev1.ConfigMap, users int) kit.Plan {
	if s.plans++; s.plans == 2 && s.later != nil {
		s.later(s)
	}
	if users > 0 || cm.Data["in use"] != "" {
		return kit.Plan{}
	}
	p := kit.Plan{Do: []kit.Action{kit.Each{kit.WithEvent{Then: kit.IfStillPlanned(s.action)}}}}
	if s.blocked {
		p.Wait = &kit.Wait{BlocksDeletion: true}
	}
	return p
}

// behind is a client whose cache never changes.
type behind struct {
	client.Client
	cache client.Reader
}

func (b behind) Get(ctx context.Context, key client.ObjectKey, obj client.Object, opts ...client.GetOption) error {
	return b.cache.Get(ctx, key, obj, opts...)
}

type sweep struct {
	*sweeper
	live    client.Client
	primary *corev1.ConfigMap
}

// runSweep reconciles once, and returns the actions that ran.
func runSweep(t *testing.T, action kit.Action, meanwhile func(sweep) error) []string {
	t.Helper()
	cm := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Namespace: "ns", Name: "a"}}
	cache, live := stored(t, cm.DeepCopy()), stored(t, cm)
	s := &sweeper{diary: diary{action: action}, cache: kube.Bypassable(cache, live), ceph: ceph.Recently(ceph.NewSharing(nil))}
	s.meanwhile = func() {
		if err := meanwhile(sweep{s, live, cm}); err != nil {
			t.Error(err)
		}
	}
	r := kit.NewReconciler(s, kit.Env{Client: behind{live, cache}, Live: live}, kit.Options{Report: kit.Report{None: true}})
	if _, err := r.Reconcile(t.Context(), request("ns", "a")); !errors.Is(err, s.failure) {
		t.Errorf("the reconcile ended with %v, want %v", err, s.failure)
	}
	return s.log
}

func TestIfStillPlannedSeesEveryChange(t *testing.T) {
	ctx := t.Context()
	if ran := runSweep(t, word("sweep"), func(sweep) error { return nil }); len(ran) != 1 {
		t.Fatalf("without a change, %v ran", ran)
	}
	for name, change := range map[string]func(sweep) error{
		"the primary resource is edited": func(s sweep) error {
			s.primary.Data = map[string]string{"in use": "yes"}
			return s.live.Update(ctx, s.primary)
		},
		"it is paused": func(s sweep) error {
			s.primary.Labels = map[string]string{names.DoNotReconcileLabel: "true"}
			return s.live.Update(ctx, s.primary)
		},
		"it is gone": func(s sweep) error { return s.live.Delete(ctx, s.primary) },
		"it is being deleted": func(s sweep) error {
			s.primary.Finalizers = []string{"test/hold"}
			return errors.Join(s.live.Update(ctx, s.primary), s.live.Delete(ctx, s.primary))
		},
		"it is recreated": func(s sweep) error {
			namesake := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Namespace: "ns", Name: "a"}}
			return errors.Join(s.live.Delete(ctx, s.primary), s.live.Create(ctx, namesake))
		},
		"the cache is behind": func(s sweep) error {
			return s.live.Create(ctx, &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: "ns", Name: "user"}})
		},
		"a shared read of Ceph is behind": func(s sweep) error { s.inCeph = true; return nil },
		"a remembered read is behind":     func(s sweep) error { s.remembered = true; return nil },
		"a read fails":                    func(s sweep) error { s.failure = errors.New("no answer"); return nil },
	} {
		t.Run(name, func(t *testing.T) {
			if ran := runSweep(t, word("sweep"), change); len(ran) > 0 {
				t.Errorf("%v ran", ran)
			}
		})
	}
}

func TestIfStillPlannedComparesRequests(t *testing.T) {
	target := func(version, rest string) *corev1.Secret {
		return &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: "ns", Name: "absent", ResourceVersion: version}, Type: corev1.SecretType(rest)}
	}
	label := func(s *corev1.Secret, value string) kit.Action {
		p := kit.Edit("labelling "+string(s.Type), s, func(s *corev1.Secret) { s.Labels = map[string]string{"key": value} })
		p.IfExists = true
		return p
	}
	for name, c := range map[string]struct {
		first, second kit.Action
		runs          bool
	}{
		"another action":                 {word("a"), word("b"), false},
		"another check":                  {kit.Confirmed{Check: word("x"), Then: word("a")}, kit.Confirmed{Check: word("y"), Then: word("a")}, false},
		"one step less":                  {kit.Sequence{Steps: []kit.Action{word("a"), word("b")}}, kit.Sequence{Steps: []kit.Action{word("a")}}, false},
		"a patch of a stripped object":   {label(target("1", ""), "v"), label(target("1", "full"), "v"), true},
		"a patch with another value":     {label(target("1", ""), "v"), label(target("1", ""), "w"), false},
		"a patch of another version":     {label(target("1", ""), "v"), label(target("2", ""), "v"), false},
		"deleting a stripped object":     {kit.Delete{Object: target("1", "")}, kit.Delete{Object: target("1", "full")}, true},
		"deleting another version of it": {kit.Delete{Object: target("1", "")}, kit.Delete{Object: target("2", "")}, false},
	} {
		t.Run(name, func(t *testing.T) {
			ran := runSweep(t, kit.Each{word("start"), c.first}, func(s sweep) error {
				s.later = func(s *sweeper) { s.action = kit.Each{word("start"), c.second} }
				return nil
			})
			if slices.Contains(ran, "start") != c.runs {
				t.Errorf("%v ran", ran)
			}
		})
	}
}

func TestIfStillPlannedRespectsABlocker(t *testing.T) {
	ran := runSweep(t, word("sweep"), func(s sweep) error {
		s.later = func(s *sweeper) { s.blocked = true }
		return nil
	})
	if len(ran) > 0 {
		t.Errorf("%v ran", ran)
	}
}

func TestIfStillPlannedPlansOnceForAllParts(t *testing.T) {
	var ctl *sweeper
	ran := runSweep(t, kit.Each{word("a"), word("b")}, func(s sweep) error { ctl = s.sweeper; return nil })
	if len(ran) != 2 || ctl.plans != 2 {
		t.Errorf("%v ran after %d plans", ran, ctl.plans)
	}
}
