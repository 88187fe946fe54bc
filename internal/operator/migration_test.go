package operator

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"golang.org/x/sync/errgroup"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/state"
	"github.com/castellan-storage/castellan/internal/testing/testlevel"
)

// An operator that finds newer state only reports that. Once the state has its own version, it migrates before any controller
// runs, and does not migrate again at its next start.
func TestOperatorFollowsTheVersionOfItsState(t *testing.T) {
	testlevel.Integration(t)
	ns, c, ctx := server.Namespace(t), server.Client(t, scheme()), t.Context()
	t.Setenv("CASTELLAN_IMAGE", "castellan:test")
	t.Setenv(envCurrentOnly, "true")
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}

	const retired = "castellan.ceph.io/csidriver"
	stamp := &corev1.ConfigMap{Namespace: ns, Name: state.ConfigMap, Data: map[string]string{"stamp": `{"version":99,"release":"v9.0.0"}`}}
	cl := &cephv1.CephCluster{
		Namespace: ns, Name: "rook-ceph",
		Spec: cephv1.ClusterSpec{CephVersion: cephv1.CephVersionSpec{Image: "ceph"}, DataDirHostPath: "/var/lib/" + ns},
	}
	driver := &csiv1.Driver{Namespace: ns, Name: "state.rbd.csi.ceph.com", Finalizers: []string{retired}}
	for _, obj := range []client.Object{stamp, cl, driver} {
		check(c.Create(ctx, obj))
	}
	conflict := func() *cephv1.Condition {
		check(c.Get(ctx, client.ObjectKeyFromObject(cl), cl))
		check(c.Get(ctx, client.ObjectKeyFromObject(driver), driver))
		return cephv1.FindCondition(cl.Status.Conditions, names.ConditionOperatorConflict)
	}

	f := testFlags(t, ns)
	log := f.log.(*lockedBuffer)
	stop := start(t, f)
	eventually(t, "the report", func() error {
		got := conflict()
		if got == nil || got.Reason != reasonNewerState || !strings.Contains(got.Message, "v9.0.0 or later") || len(driver.Status.Conditions) == 0 {
			return fmt.Errorf("the condition is %+v, want one that names v9.0.0, also on the Driver", got)
		}
		return nil
	})
	if !slices.Equal(driver.Finalizers, []string{retired}) || len(cl.Finalizers) > 0 {
		t.Errorf("the finalizers are %v and %v, want no change", driver.Finalizers, cl.Finalizers)
	}

	check(c.Delete(ctx, stamp))
	eventually(t, "the operator at work", func() error {
		if got := conflict(); got != nil || len(cl.Finalizers) == 0 || slices.Contains(driver.Finalizers, retired) {
			return fmt.Errorf("the condition is %+v, and the finalizers are %v and %v", got, cl.Finalizers, driver.Finalizers)
		}
		return nil
	})
	beforeMigration, _, migrated := strings.Cut(log.String(), errMigrated.Error())
	if !migrated || strings.Count(beforeMigration, `"effect":`) != 2 {
		t.Errorf("want the two conditions as the only effects before the migration:\n%s", beforeMigration)
	}

	stop()
	check(c.Patch(ctx, cl, client.RawPatch(types.MergePatchType, []byte(`{"metadata":{"finalizers":null}}`))))
	f = testFlags(t, ns)
	start(t, f)
	eventually(t, "the controllers of the next start", func() error {
		if conflict(); len(cl.Finalizers) == 0 {
			return errors.New("the CephCluster has no finalizer")
		}
		return nil
	})
	if text := f.log.(*lockedBuffer).String(); strings.Contains(text, errMigrated.Error()) {
		t.Errorf("the next start has migrated again:\n%s", text)
	}
}

// BenchmarkMigration migrates an annotation of the Deployments of 3,000 OSDs on a real API server.
func BenchmarkMigration(b *testing.B) {
	const osds = 3000
	ns, ctx := server.Namespace(b), b.Context()
	cfg := server.Config(b)
	cfg.QPS = -1
	c, err := client.New(cfg, client.Options{Scheme: scheme()})
	if err != nil {
		b.Fatal(err)
	}

	// The Deployment of an OSD has about 10 KB.
	var creations errgroup.Group
	creations.SetLimit(16)
	for id := range osds {
		d := &appsv1.Deployment{Namespace: ns, Name: "osd-" + strconv.Itoa(id)}
		d.Spec.Selector = &metav1.LabelSelector{MatchLabels: map[string]string{"osd": d.Name}}
		d.Spec.Template.Labels = d.Spec.Selector.MatchLabels
		d.Spec.Template.Spec.Containers = []corev1.Container{{Name: "osd", Image: "ceph", Args: slices.Repeat([]string{strings.Repeat("x", 100)}, 100)}}
		creations.Go(func() error { return c.Create(ctx, d) })
	}
	if err := creations.Wait(); err != nil {
		b.Fatal(err)
	}

	version := 1
	annotate := state.Migration{Kinds: []state.Kind{{APIVersion: "apps/v1", Name: "Deployment"}}, Objects: func(objects []*state.Object) []*state.Object {
		for _, obj := range objects {
			obj.SetAnnotations(map[string]string{"example.com/version": strconv.Itoa(version)})
		}
		return objects
	}}
	for b.Loop() {
		version++
		format := state.Format{Version: version, Migrations: []state.Migration{annotate}}
		if err := format.Migrate(ctx, state.Operator{Client: c, Namespace: ns, Watched: []string{ns}}); err != nil {
			b.Fatal(err)
		}
	}
}
