package operator

import (
	"context"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/castellan-storage/castellan/internal/ceph/pool"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/plugin/preview"
	"github.com/castellan-storage/castellan/internal/plugin/remote"
	"github.com/castellan-storage/castellan/internal/plugin/why"
)

// plugin times the plugin's commands. There is no kubelet, so it connects to the operator's socket directly.
func (r *scaleRig) plugin() {
	ctx, w := r.Context(), plugin.Target{Namespace: benchNamespace}
	pod := &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{GenerateName: "operator-", Namespace: benchNamespace, Labels: map[string]string{"app": plugin.OperatorName}},
		Spec:       corev1.PodSpec{NodeName: "node-0001", Containers: []corev1.Container{{Name: plugin.OperatorName, Image: "castellan:test"}}},
	}
	r.must(r.c.Create(ctx, pod))
	pod.Status.Phase = corev1.PodRunning
	r.must(r.c.Status().Update(ctx, pod))
	p := &plugin.Plugin{Client: r.c, Out: io.Discard, Now: time.Now, Exec: func(_ context.Context, _ *corev1.Pod, _ string, _ []string, s plugin.Streams) error {
		return remote.Relay(filepath.Join(r.dir, "plugin"), s.In, s.Out)
	}}
	timed := func(name string, command func() any) {
		var took []time.Duration
		var result any
		for range 3 {
			began := time.Now()
			result = command()
			took = append(took, time.Since(began))
		}
		slices.Sort(took)
		fmt.Printf("  %s: %.2f s, median of 3 (%v)\n", name, took[1].Seconds(), result)
	}
	timed("status", func() any {
		view, err := why.Status(ctx, p, w)
		r.must(err)
		r.must(view.Render(p.Out))
		return "ok"
	})
	c, err := p.Connect(ctx, benchNamespace)
	r.must(err)
	defer c.Close()
	r.must(pool.Create(pool.Spec{Name: "bench", PGNum: 8}).Do(ctx, c.Ceph(benchNamespace)))
	for _, subject := range []string{"cluster", "osd.1", "pool/bench"} {
		timed("why "+subject, func() any {
			answer, err := why.Ask(ctx, p, w, subject)
			r.must(err)
			return answer.State
		})
	}
	for _, spec := range []string{`{cephConfig: {global: {osd_max_scrubs: "2"}}}`, `{resources: {osd: {requests: {cpu: 321m}}}}`} {
		timed("plan "+spec, func() any {
			objects, err := preview.Read(strings.NewReader("apiVersion: ceph.rook.io/v1\nkind: CephCluster\nmetadata: {name: rook-ceph}\nspec: " + spec))
			r.must(err)
			result, err := preview.Run(ctx, p, w, objects, preview.Options{})
			if r.must(err); len(result.Failed) > 0 {
				r.Fatal(result.Failed)
			}
			batches := 0
			for _, g := range result.Restarts {
				batches += len(g.Batches)
			}
			return fmt.Sprintf("%d actions, %d batches", len(result.Actions), batches)
		})
	}
}
