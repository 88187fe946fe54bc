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
	if r.reads++; r.reads == r.failAt {
		return errRead
	}
	return r.Reader.Get(ctx, key, obj, opts...)
}

func (r *countingReader) List(ctx context.Context, list client.ObjectList, opts ...client.ListOption) error {
	if r.reads++; r.reads == r.failAt {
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
		&appsv1.Deployment{ObjectMeta: inNamespace(spec.Name(0))}, osdPod("new-1", 1), osdPod("new-2", 2),
		&batchv1.Job{ObjectMeta: inNamespace(spec.ZapName(0))}, &corev1.ConfigMap{ObjectMeta: inNamespace(report)},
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
	v, reader := cached(), &countingReader{Reader: live}
	if err := v.readNode(t.Context(), reader, saved); err != nil {
		t.Fatal(err)
	}
	if ids := slices.Sorted(maps.Keys(v.Deployments)); !slices.Equal(ids, []int{0, 2}) || v.Deployments[0].Name != spec.Name(0) {
		t.Errorf("Deployments: %v", ids)
	}
	if len(v.Pods) != 2 || v.Pods[0].Name != "old-2" || v.Pods[1].Name != "new-1" {
		t.Errorf("pods: %v", v.Pods)
	}
	if len(v.Jobs) != 1 || v.Jobs[spec.ZapName(0)] == nil || v.Reports[report].Name != report || len(v.Nodes) != 1 || v.Nodes["n2"] == nil {
		t.Errorf("Jobs %v, reports %v, nodes %v", v.Jobs, v.Reports, v.Nodes)
	}
	for n := 1; n <= reader.reads; n++ {
		if err := cached().readNode(t.Context(), &countingReader{Reader: live, failAt: n}, saved); !errors.Is(err, errRead) {
			t.Errorf("read %d failed, and the result is %v", n, err)
		}
	}

	v = cached()
	v.Reports, saved.Set = nil, nil
	if err := v.readNode(t.Context(), live, saved); err != nil || v.Deployments[1] == nil || len(v.Reports) > 0 {
		t.Errorf("without a set or an accepted report: Deployments %v, reports %v: %v", v.Deployments, v.Reports, err)
	}
}

func TestTheQueueIsReadLiveOnlyBeforeMarkingOut(t *testing.T) {
	requested := map[string]string{names.ReplaceAnnotation: "yes"}
	for name, tc := range map[string]struct {
		osd         cephosd.OSD
		annotations map[string]string
		reads       int
	}{
		"in":          {cephosd.OSD{UUID: "u", In: true}, requested, 1},
		"out":         {cephosd.OSD{UUID: "u"}, requested, 0},
		"another OSD": {cephosd.OSD{UUID: "other", In: true}, requested, 0},
		"cancelled":   {cephosd.OSD{UUID: "u", In: true}, nil, 0},
	} {
		v := &View{OSDMap: cephosd.Map{OSDs: []cephosd.OSD{tc.osd}}}
		live := &countingReader{Reader: fake.NewClientBuilder().Build()}
		d := &appsv1.Deployment{ObjectMeta: metav1.ObjectMeta{Annotations: tc.annotations}}
		if err := v.readQueue(t.Context(), live, d, &plan.SavedState{UUID: "u"}); err != nil || live.reads != tc.reads {
			t.Errorf("%s: %d reads, want %d: %v", name, live.reads, tc.reads, err)
		}
	}
}
