package kit_test

import (
	"context"
	"errors"
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
)

// sweeper is a controller that plans its action, inside IfStillPlanned, unless something says "in use". That can be its
// primary resource, the Secret ns/user, a shared read of Ceph, or a read through kit.Unwatched.
type sweeper struct {
	// diary holds the action, and logs what has run.
	diary
	cache client.Reader
	ceph  ceph.Recent

	// These fields are what the reads return. Tests change them between the two plans.
	usedInCeph, usedInMemo bool
	observeErr             error
	// blocksDeletion adds a wait with BlocksDeletion to the plan.
	blocksDeletion bool

	// meanwhile runs once, at the end of the first Observe.
	meanwhile func()
	// beforeReplan, if set, changes the controller at the start of its second Plan.
	beforeReplan func(*sweeper)
	// plans counts the calls of Plan.
	plans int
}

func (s *sweeper) Observe(ctx context.Context, _ *corev1.ConfigMap) (users int, err error) {
	if s.observeErr != nil {
		return 0, s.observeErr
	}

	inSecret, getErr := kube.Get(ctx, s.cache, key("ns", "user"), &corev1.Secret{})
	usedInCeph, cephErr := s.ceph.Shared(ctx, "in use", func(context.Context, ceph.Commander) (bool, error) { return s.usedInCeph, nil })
	usedInMemo, memoErr := kit.Unwatched(ctx, "in use", func() (bool, error) { return s.usedInMemo, nil })
	if inSecret || usedInCeph || usedInMemo {
		users++
	}
	if change := s.meanwhile; change != nil {
		s.meanwhile = nil
		change()
	}
	return users, errors.Join(getErr, cephErr, memoErr)
}

func (s *sweeper) Plan(cm *corev1.ConfigMap, users int) kit.Plan {
	s.plans++
	if s.plans == 2 && s.beforeReplan != nil {
		s.beforeReplan(s)
	}
	if users > 0 || cm.Data["in use"] != "" {
		return kit.Plan{}
	}

	p := kit.Plan{Do: []kit.Action{kit.Each{kit.WithEvent{Then: kit.IfStillPlanned(s.action)}}}}
	if s.blocksDeletion {
		p.Wait = &kit.Wait{BlocksDeletion: true}
	}
	return p
}

// frozenCache is a client whose cache never changes.
type frozenCache struct {
	client.Client
	cache client.Reader
}

func (b frozenCache) Get(ctx context.Context, key client.ObjectKey, obj client.Object, opts ...client.GetOption) error {
	return b.cache.Get(ctx, key, obj, opts...)
}

// sweep is what a test can change after the first observation: the controller, and the API server through live.
type sweep struct {
	*sweeper
	live    client.Client
	primary *corev1.ConfigMap
}

// runSweep reconciles once, calls meanwhile after the first observation, and returns the actions that ran.
func runSweep(t *testing.T, action kit.Action, meanwhile func(sweep) error) []string {
	t.Helper()
	cm := &corev1.ConfigMap{Namespace: "ns", Name: "a"}
	cache := stored(t, cm.DeepCopy())
	live := stored(t, cm)
	s := &sweeper{action: action, cache: kube.Bypassable(cache, live), ceph: ceph.Recently(ceph.NewSharing(nil))}
	s.meanwhile = func() {
		if err := meanwhile(sweep{sweeper: s, live: live, primary: cm}); err != nil {
			t.Error(err)
		}
	}

	r := kit.NewReconciler(s, kit.Env{Client: frozenCache{Client: live, cache: cache}, Live: live}, kit.Options{Report: kit.Report{None: true}})
	if _, err := r.Reconcile(t.Context(), request("ns", "a")); !errors.Is(err, s.observeErr) {
		t.Errorf("the reconcile ended with %v, want %v", err, s.observeErr)
	}
	return s.log
}

func TestIfStillPlannedSeesEveryChange(t *testing.T) {
	ctx := t.Context()
	if ran := runSweep(t, word("sweep"), func(sweep) error { return nil }); len(ran) != 1 {
		t.Fatalf("without a change, %v ran; want the action", ran)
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
			namesake := &corev1.ConfigMap{Namespace: "ns", Name: "a"}
			return errors.Join(s.live.Delete(ctx, s.primary), s.live.Create(ctx, namesake))
		},
		"the cache is behind": func(s sweep) error {
			return s.live.Create(ctx, &corev1.Secret{Namespace: "ns", Name: "user"})
		},
		"a shared read of Ceph is behind": func(s sweep) error { s.usedInCeph = true; return nil },
		"a remembered read is behind":     func(s sweep) error { s.usedInMemo = true; return nil },
		"a read fails":                    func(s sweep) error { s.observeErr = errors.New("no answer"); return nil },
	} {
		t.Run(name, func(t *testing.T) {
			if ran := runSweep(t, word("sweep"), change); len(ran) > 0 {
				t.Errorf("%v ran, want nothing", ran)
			}
		})
	}
}

// Each case gives the action of the first plan and of the second. The action runs only if both would send the same
// requests. The action "start" goes before it, so that the log shows whether the guard has passed.
func TestIfStillPlannedComparesRequests(t *testing.T) {
	// The Secret's type stands for a field that the cache strips: it is "" in a cached copy, and "full" in a live one.
	target := func(version, secretType string) *corev1.Secret {
		return &corev1.Secret{Namespace: "ns", Name: "absent", ResourceVersion: version, Type: corev1.SecretType(secretType)}
	}

	label := func(s *corev1.Secret, value string) kit.Action {
		p := kit.Edit("labelling "+string(s.Type), s, func(s *corev1.Secret) { s.Labels = map[string]string{"key": value} })
		p.IfExists = true
		return p
	}

	for name, c := range map[string]struct {
		first, second kit.Action
		wantRun       bool
	}{
		"another action": {first: word("a"), second: word("b"), wantRun: false},
		"another check": {
			first:   kit.Confirmed{Check: word("x"), Then: word("a")},
			second:  kit.Confirmed{Check: word("y"), Then: word("a")},
			wantRun: false,
		},
		"one step less": {
			first:   kit.Sequence{Steps: []kit.Action{word("a"), word("b")}},
			second:  kit.Sequence{Steps: []kit.Action{word("a")}},
			wantRun: false,
		},
		"a patch of a stripped object":   {first: label(target("1", ""), "v"), second: label(target("1", "full"), "v"), wantRun: true},
		"a patch with another value":     {first: label(target("1", ""), "v"), second: label(target("1", ""), "w"), wantRun: false},
		"a patch of another version":     {first: label(target("1", ""), "v"), second: label(target("2", ""), "v"), wantRun: false},
		"deleting a stripped object":     {first: kit.Delete{Object: target("1", "")}, second: kit.Delete{Object: target("1", "full")}, wantRun: true},
		"deleting another version of it": {first: kit.Delete{Object: target("1", "")}, second: kit.Delete{Object: target("2", "")}, wantRun: false},
	} {
		t.Run(name, func(t *testing.T) {
			ran := runSweep(t, kit.Each{word("start"), c.first}, func(s sweep) error {
				s.beforeReplan = func(s *sweeper) { s.action = kit.Each{word("start"), c.second} }
				return nil
			})
			if slices.Contains(ran, "start") != c.wantRun {
				t.Errorf("%v ran, want the action to run: %t", ran, c.wantRun)
			}
		})
	}
}

func TestIfStillPlannedRespectsABlocker(t *testing.T) {
	ran := runSweep(t, word("sweep"), func(s sweep) error {
		s.beforeReplan = func(s *sweeper) { s.blocksDeletion = true }
		return nil
	})
	if len(ran) > 0 {
		t.Errorf("%v ran, want nothing", ran)
	}
}

func TestIfStillPlannedPlansOnceForAllParts(t *testing.T) {
	var ctl *sweeper
	ran := runSweep(t, kit.Each{word("a"), word("b")}, func(s sweep) error { ctl = s.sweeper; return nil })
	if len(ran) != 2 || ctl.plans != 2 {
		t.Errorf("%v ran after %d plans, want both actions after 2 plans", ran, ctl.plans)
	}
}
