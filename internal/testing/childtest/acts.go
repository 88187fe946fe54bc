package childtest

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/cluster/identity"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

// Step runs do.
func Step(name string, do func(context.Context, *Fixture) error) kittest.Act {
	return kittest.Act{Name: name, Do: func(ctx context.Context, w *kittest.World) error { return do(ctx, Of(w)) }}
}

// Together runs acts with no reconcile in between.
func Together(list ...kittest.Act) kittest.Act {
	return Step(list[0].Name, func(ctx context.Context, f *Fixture) (err error) {
		for _, a := range list {
			err = cmp.Or(err, a.Do(ctx, f.World))
		}
		return err
	})
}

// ByHand changes Ceph as an administrator would.
func ByHand(c access.Action) kittest.Act {
	return Step(c.String(), func(ctx context.Context, f *Fixture) error { return c.Do(ctx, f.Ceph) })
}

// Shows verifies that a description of the state contains all words.
func Shows(describe func(context.Context, *Fixture) string, words ...string) kittest.Act {
	a := Step(fmt.Sprint("expect ", words), func(ctx context.Context, f *Fixture) error {
		if got := describe(ctx, f); slices.ContainsFunc(words, func(w string) bool { return !strings.Contains(got, w) }) {
			return fmt.Errorf("got %s", got)
		}
		return nil
	})
	a.ReadOnly = true
	return a
}

// Sent expects n successful commands that begin with prefix.
func Sent(prefix string, n int) kittest.Act {
	return Shows(func(_ context.Context, f *Fixture) string {
		list := slices.DeleteFunc(f.Ceph.Commands(), func(c cephtest.Sent) bool { return !strings.HasPrefix(c.Command, prefix) || c.Errno != 0 })
		return fmt.Sprintf("<%d %s> %v", len(list), prefix, list)
	}, fmt.Sprintf("<%d %s>", n, prefix))
}

// ReconcileFor runs a fixed number of rounds, for states in which a refused command is retried forever.
func ReconcileFor(rounds int) kittest.Act {
	return Step("reconcile", func(ctx context.Context, f *Fixture) error {
		for range rounds {
			for _, driver := range f.World.Drivers {
				runner := driver(f.World.Env)
				keys, err := runner.Keys(ctx, f.Client)
				for _, key := range keys {
					_, _ = runner.Reconcile.Reconcile(ctx, reconcile.Request{NamespacedName: key}) // the conditions show the outcome
				}
				if _, stepErr := f.World.Step(ctx); cmp.Or(err, stepErr) != nil {
					return cmp.Or(err, stepErr)
				}
			}
		}
		return nil
	})
}

// Steady verifies that further reconciles write nothing to Kubernetes or Ceph.
func Steady() kittest.Act {
	return Step("steady state", func(ctx context.Context, f *Fixture) error {
		writes, changes := len(f.Store.Writes()), f.Ceph.Counters().Mutations
		err := ReconcileFor(2).Do(ctx, f.World)
		if more := f.Store.Writes()[writes:]; len(more) > 0 || f.Ceph.Counters().Mutations > changes {
			return fmt.Errorf("writes %v and %d changes in Ceph", more, f.Ceph.Counters().Mutations-changes)
		}
		return err
	})
}

// Restrict turns on the setting that child.CheckPods enforces.
func Restrict(allowedImages string) kittest.Act {
	return Step("restrict pods", func(_ context.Context, f *Fixture) error {
		f.Settings.Children.Restricted, f.Settings.Children.AllowedImages = true, allowedImages
		return nil
	})
}

// External turns the fixture's cluster into an external one whose admin key was imported.
func External() kittest.Act {
	return Step("import the cluster", func(ctx context.Context, f *Fixture) error {
		secret := &corev1.Secret{Name: identity.Secret}
		return Together(
			Edit(secret, func(s *corev1.Secret) { s.Data["fsid"] = []byte(f.Ceph.FSID()) }),
			Edit(Cluster(), func(cl *cephv1.CephCluster) { cl.Spec.External.Enable = true }),
		).Do(ctx, f.World)
	})
}
