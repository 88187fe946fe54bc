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

// Four controllers each try to create a Job on node n1 at the same time. One succeeds if the node's disks are idle, and
// none otherwise.
func TestOneJobWritesToANodesDisks(t *testing.T) {
	complete := batchv1.JobStatus{Conditions: []batchv1.JobCondition{{Type: batchv1.JobComplete, Status: corev1.ConditionTrue}}}

	for name, c := range map[string]struct {
		existing    client.Object
		wantCreated int
	}{
		"a running Job":            {existing: &batchv1.Job{ObjectMeta: onDisksOf("n1", "other")}, wantCreated: 0},
		"a Job on another node":    {existing: &batchv1.Job{ObjectMeta: onDisksOf("n2", "other")}, wantCreated: 1},
		"a finished Job":           {existing: &batchv1.Job{ObjectMeta: onDisksOf("n1", "other"), Status: complete}, wantCreated: 1},
		"the pod of a deleted Job": {existing: &corev1.Pod{ObjectMeta: onDisksOf("n1", "other")}, wantCreated: 0},
		"a pod that has failed": {
			existing:    &corev1.Pod{ObjectMeta: onDisksOf("n1", "other"), Status: corev1.PodStatus{Phase: corev1.PodFailed}},
			wantCreated: 1,
		},
	} {
		t.Run(name, func(t *testing.T) {
			store, err := kittest.NewStore(scheme.Scheme, &corev1.ConfigMap{Namespace: "ns", Name: "a"}, c.existing)
			if err != nil {
				t.Fatal(err)
			}
			var wg sync.WaitGroup
			for i := range 4 {
				env := kit.Env{Client: slowCreate{store.Client()}}
				opt := kit.Options{Name: "writer", Report: kit.Report{None: true}}
				r := kit.NewReconciler(diskWriter{fmt.Sprint("job-", i)}, env, opt)
				wg.Go(func() {
					if _, err := r.Reconcile(t.Context(), request("ns", "a")); err != nil {
						t.Error(err)
					}
				})
			}
			wg.Wait()
			var jobs batchv1.JobList
			must(t, store.Client().List(t.Context(), &jobs))
			created := 0
			for _, j := range jobs.Items {
				if j.Name != "other" {
					created++
				}
			}
			if created != c.wantCreated {
				t.Errorf("four controllers created %d Jobs, want %d", created, c.wantCreated)
			}
		})
	}
}
