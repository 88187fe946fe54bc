package replace

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/auth"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/ceph/pg"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/view"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

// This file has assertions that several tests use as steps.

// wantNoneDestroyed asserts that no tracked OSD has been destroyed.
func (stepBuilder) wantNoneDestroyed() kittest.Act {
	return step.expect("nothing is destroyed", func(ctx context.Context, env *testEnv) error {
		m, err := cephosd.New(env.ceph).Dump(ctx)
		for id, uuid := range env.oldUUID {
			if o, _ := m.Find(id); o.UUID != uuid {
				return fmt.Errorf("osd.%d is %+v in %q, want it to keep the uuid %s", id, o, env.replacementStatus(ctx, id), uuid)
			}
		}
		return err
	})
}

func (stepBuilder) wantAllPGsClean() kittest.Act {
	return step.expect("all copies are back", func(ctx context.Context, env *testEnv) error {
		stat, err := pg.New(env.ceph).Stat(ctx)
		if !stat.AllClean() {
			return fmt.Errorf("the PGs are %v, want all to be clean: %w", stat.ByState, err)
		}
		return nil
	})
}

func (stepBuilder) wantNotScaledDown(id int) kittest.Act {
	const want = 1
	return step.expect(fmt.Sprintf("osd.%d has %d replicas", id, want), func(ctx context.Context, env *testEnv) error {
		var d appsv1.Deployment
		if err := env.client.Get(ctx, client.ObjectKey{Namespace: env.ns, Name: spec.Name(id)}, &d); err != nil {
			return err
		}
		if got := *d.Spec.Replicas; got != want {
			return fmt.Errorf("osd.%d has %d replicas in %q, want %d", id, got, env.replacementStatus(ctx, id), want)
		}
		return nil
	})
}

// wantRebuiltAndClean asserts that an OSD runs on a new disk, and that all PGs are clean. It shows the status otherwise.
func (stepBuilder) wantRebuiltAndClean(id int) []kittest.Act {
	return steps(
		step.expect(fmt.Sprintf("osd.%d is rebuilt", id), func(ctx context.Context, env *testEnv) error {
			m, err := cephosd.New(env.ceph).Dump(ctx)
			if o, _ := m.Find(id); !bool(o.Up) || o.UUID == env.oldUUID[id] {
				return fmt.Errorf("osd.%d is not rebuilt: %q %s", id, env.replacementStatus(ctx, id), env.diskSwappedCondition(ctx))
			}
			return err
		}),
		step.wantAllPGsClean(),
	)
}

func (env *testEnv) diskSwappedCondition(ctx context.Context) string {
	for line := range strings.Lines(env.statusText(ctx)) {
		if strings.HasPrefix(line, names.ConditionDiskSwapped) {
			return line
		}
	}
	return ""
}

// wantRemoved asserts that nothing is left of OSDs in Ceph and Kubernetes.
func (stepBuilder) wantRemoved(ids ...int) kittest.Act {
	return step.expect(fmt.Sprintf("%v are removed", ids), func(ctx context.Context, env *testEnv) error {
		state, err := env.digest(ctx)
		if err != nil {
			return err
		}

		tree, err := cephosd.New(env.ceph).Tree(ctx)
		for _, n := range tree.Nodes {
			if slices.Contains(ids, n.ID) || n.Type != "osd" && len(n.Children) == 0 {
				return fmt.Errorf("%s is left in CRUSH:\n%s", n.Name, state)
			}
		}

		for _, id := range ids {
			if _, err := auth.New(env.ceph).Get(ctx, ceph.OSDName(id)); !ceph.NotFound(err) {
				return errors.Join(err, fmt.Errorf("osd.%d still has a key, want none", id))
			}
			for _, name := range []string{
				ceph.OSDName(id) + " ",
				spec.Name(id) + " ",
				spec.CloseName(id),
				spec.ZapName(id),
				fmt.Sprintf("replacement %d ", id),
			} {
				if strings.Contains("\n"+strings.ReplaceAll(state, "job ", ""), "\n"+name) {
					return fmt.Errorf("%s is left:\n%s", name, state)
				}
			}
		}
		return err
	})
}

func (stepBuilder) wantNoRequest(ids ...int) kittest.Act {
	return step.expect(fmt.Sprintf("%v have no request", ids), func(ctx context.Context, env *testEnv) error {
		for _, id := range ids {
			var d appsv1.Deployment
			if err := env.client.Get(ctx, client.ObjectKey{Namespace: env.ns, Name: spec.Name(id)}, &d); err != nil {
				return err
			}
			if view.Involved(&d) {
				return fmt.Errorf("osd.%d is in %q with the request %q, want none", id, env.replacementStatus(ctx, id), d.Annotations[names.ReplaceAnnotation])
			}
		}
		return nil
	})
}

// wantNoTraceOfSwap asserts that no pod watches a node, and that nothing records or reports a swap.
func (stepBuilder) wantNoTraceOfSwap() kittest.Act {
	return step.expect("nothing is left of the swap", func(ctx context.Context, env *testEnv) error {
		var watches batchv1.JobList
		if err := env.client.List(ctx, &watches, client.MatchingLabels{"app": spec.WatchApp}); err != nil || len(watches.Items) > 0 {
			return errors.Join(err, fmt.Errorf("there are %d watch Jobs, want none", len(watches.Items)))
		}
		if text := env.statusText(ctx); strings.Contains(text, names.ConditionDiskSwapped) {
			return fmt.Errorf("want no condition %s:\n%s", names.ConditionDiskSwapped, text)
		}

		var deployments appsv1.DeploymentList
		err := env.client.List(ctx, &deployments)
		for _, d := range deployments.Items {
			if record := d.Annotations[names.SwappedDiskAnnotation] + d.Annotations[names.ReplaceWithAnnotation]; record != "" {
				return fmt.Errorf("%s still records %q, want nothing", d.Name, record)
			}
		}
		return err
	})
}
