package kit_test

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes/scheme"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

func onDisksOf(host, name string) metav1.ObjectMeta {
	return metav1.ObjectMeta{Namespace: "ns", Name: name, Labels: map[string]string{names.WritesDisksLabel: host}}
}

// diskWriter creates a Job on node n1 without looking at anything.
type diskWriter struct{ job string }

func (diskWriter) New() *corev1.ConfigMap                                  { return &corev1.ConfigMap{} }
func (diskWriter) Observe(context.Context, *corev1.ConfigMap) (int, error) { return 0, nil }
func (diskWriter) Teardown(*corev1.ConfigMap, int) kit.Plan                { return kit.Plan{} }
func (w diskWriter) Plan(*corev1.ConfigMap, int) kit.Plan {
	return kit.Plan{Create: []kit.Object{&batchv1.Job{ObjectMeta: onDisksOf("n1", w.job)}}}
}

// slowCreate widens the gap between the check and the creation.
type slowCreate struct{ client.Client }

func (c slowCreate) Create(ctx context.Context, obj client.Object, opts ...client.CreateOption) error {
	time.Sleep(10 * time.Millisecond)
	return c.Client.Create(ctx, obj, opts...)
}

func TestOneJobWritesToANodesDisks(t *testing.T) {
	complete := batchv1.JobStatus{Conditions: []batchv1.JobCondition{{Type: batchv1.JobComplete, Status: corev1.ConditionTrue}}}
	for name, c := range map[string]struct {
		other   client.Object
		created int
	}{
		"a running Job":            {&batchv1.Job{ObjectMeta: onDisksOf("n1", "other")}, 0},
		"a Job on another node":    {&batchv1.Job{ObjectMeta: onDisksOf("n2", "other")}, 1},
		"a finished Job":           {&batchv1.Job{ObjectMeta: onDisksOf("n1", "other"), Status: complete}, 1},
		"the pod of a deleted Job": {&corev1.Pod{ObjectMeta: onDisksOf("n1", "other")}, 0},
		"a pod that has failed":    {&corev1.Pod{ObjectMeta: onDisksOf("n1", "other"), Status: corev1.PodStatus{Phase: corev1.PodFailed}}, 1},
	} {
		t.Run(name, func(t *testing.T) {
			store, err := kittest.NewStore(scheme.Scheme, &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Namespace: "ns", Name: "a"}}, c.other)
			if err != nil {
				t.Fatal(err)
			}
			var wg sync.WaitGroup
			for i := range 4 {
				env, opt := kit.Env{Client: slowCreate{store.Client()}}, kit.Options{Name: "writer", Report: kit.Report{None: true}}
				r := kit.NewReconciler(kit.Controller[*corev1.ConfigMap, int](diskWriter{fmt.Sprint("job-", i)}), env, opt)
				wg.Go(func() {
					if _, err := r.Reconcile(t.Context(), request("ns", "a")); err != nil {
						t.Error(err)
					}
				})
			}
			wg.Wait()
			var jobs batchv1.JobList
			if err := store.Client().List(t.Context(), &jobs); err != nil {
				t.Fatal(err)
			}
			created := 0
			for _, j := range jobs.Items {
				if j.Name != "other" {
					created++
				}
			}
			if created != c.created {
				t.Errorf("four controllers created %d Jobs, want %d", created, c.created)
			}
		})
	}
}
