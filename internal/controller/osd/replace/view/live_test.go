package view

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strconv"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/plan"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/inventory"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

var errRead = errors.New("the read failed")

// countingReader fails its read number failAt, counted from 1.
type countingReader struct {
	client.Reader
	reads, failAt int
}

func (r *countingReader) Get(ctx context.Context, key client.ObjectKey, obj client.Object, opts ...client.GetOption) error {
	r.reads++
	if r.reads == r.failAt {
		return errRead
	}
	return r.Reader.Get(ctx, key, obj, opts...)
}

func (r *countingReader) List(ctx context.Context, list client.ObjectList, opts ...client.ListOption) error {
	r.reads++
	if r.reads == r.failAt {
		return errRead
	}
	return r.Reader.List(ctx, list, opts...)
}

func inNamespace(name string) metav1.ObjectMeta {
	return metav1.ObjectMeta{Namespace: "ns", Name: name}
}

func osdPod(name string, id int) *corev1.Pod {
	pod := &corev1.Pod{ObjectMeta: inNamespace(name)}
	pod.Labels = map[string]string{names.OSDIDLabel: strconv.Itoa(id)}
	return pod
}

func TestOnlyTheReplacementsNodeIsReadLive(t *testing.T) {
	saved := &plan.SavedState{Node: "n1", Set: &plan.Set{Members: []plan.Member{{ID: 0}, {ID: 1}}}}
	report := spec.StatusMap("n1")
	live := fake.NewClientBuilder().WithObjects(
		&appsv1.Deployment{ObjectMeta: inNamespace(spec.Name(0))},
		osdPod("new-1", 1),
		osdPod("new-2", 2),
		&batchv1.Job{ObjectMeta: inNamespace(spec.ZapName(0))},
		&corev1.ConfigMap{ObjectMeta: inNamespace(report)},
	).Build()
	cached := func() *View {
		return &View{
			Namespace: "ns",
			Pods:      []corev1.Pod{*osdPod("old-1", 1), *osdPod("old-2", 2)},
			Jobs:      map[string]*batchv1.Job{spec.CloseName(0): {}},
			Objects: inventory.Objects{
				Deployments: map[int]*appsv1.Deployment{0: {}, 1: {}, 2: {}},
				Reports:     map[string]*corev1.ConfigMap{report: {}},
				Nodes:       map[string]*corev1.Node{"n1": {}, "n2": {}},
			},
		}
	}

	v := cached()
	reader := &countingReader{Reader: live}
	if err := v.readNode(t.Context(), reader, saved); err != nil {
		t.Fatal(err)
	}

	if ids := slices.Sorted(maps.Keys(v.Deployments)); !slices.Equal(ids, []int{0, 2}) || v.Deployments[0].Name != spec.Name(0) {
		t.Errorf("the view has the Deployments of %v, want the live one of 0 and the cached one of 2", ids)
	}
	if len(v.Pods) != 2 || v.Pods[0].Name != "old-2" || v.Pods[1].Name != "new-1" {
		t.Errorf("the view has the pods %v, want old-2 and new-1", v.Pods)
	}
	if len(v.Jobs) != 1 || v.Jobs[spec.ZapName(0)] == nil || v.Reports[report].Name != report || len(v.Nodes) != 1 || v.Nodes["n2"] == nil {
		t.Errorf("the view has the Jobs %v, reports %v and nodes %v, want only the zap Job, the live report and n2", v.Jobs, v.Reports, v.Nodes)
	}

	for n := 1; n <= reader.reads; n++ {
		if err := cached().readNode(t.Context(), &countingReader{Reader: live, failAt: n}, saved); !errors.Is(err, errRead) {
			t.Errorf("read %d failed, and the result is %v, want the error of that read", n, err)
		}
	}

	v = cached()
	v.Reports, saved.Set = nil, nil
	if err := v.readNode(t.Context(), live, saved); err != nil || v.Deployments[1] == nil || len(v.Reports) > 0 {
		t.Errorf("without a set or an accepted report, the Deployments are %v and the reports %v (%v), want osd.1 and no report", v.Deployments, v.Reports, err)
	}
}

func TestTheQueueIsReadLiveOnlyBeforeMarkingOut(t *testing.T) {
	requested := map[string]string{names.ReplaceAnnotation: "yes"}
	for name, tc := range map[string]struct {
		osd         cephosd.OSD
		annotations map[string]string
		reads       int
	}{
		"in":          {osd: cephosd.OSD{UUID: "u", In: true}, annotations: requested, reads: 1},
		"out":         {osd: cephosd.OSD{UUID: "u"}, annotations: requested},
		"another OSD": {osd: cephosd.OSD{UUID: "other", In: true}, annotations: requested},
		"cancelled":   {osd: cephosd.OSD{UUID: "u", In: true}},
	} {
		v := &View{OSDMap: cephosd.Map{OSDs: []cephosd.OSD{tc.osd}}}
		live := &countingReader{Reader: fake.NewClientBuilder().Build()}
		d := &appsv1.Deployment{ObjectMeta: metav1.ObjectMeta{Annotations: tc.annotations}}
		if err := v.readQueue(t.Context(), live, d, &plan.SavedState{UUID: "u"}); err != nil || live.reads != tc.reads {
			t.Errorf("%s: %d reads, want %d: %v", name, live.reads, tc.reads, err)
		}
	}
}
