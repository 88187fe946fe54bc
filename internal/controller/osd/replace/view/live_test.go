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

// osd.0 and osd.1 are replaced together on node n1, and the cache is outdated. Their objects and those of n1 are read again,
// whereas osd.2 and node n2 keep their cached objects.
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
			Namespace:   "ns",
			Pods:        []corev1.Pod{*osdPod("old-1", 1), *osdPod("old-2", 2)},
			Jobs:        map[string]*batchv1.Job{spec.CloseName(0): {}},
			Deployments: map[int]*appsv1.Deployment{0: {}, 1: {}, 2: {}},
			Reports:     map[string]*corev1.ConfigMap{report: {}},
			Nodes:       map[string]*corev1.Node{"n1": {}, "n2": {}},
		}
	}

	snapshot := cached()
	reader := &countingReader{Reader: live}
	if err := snapshot.refreshReplacement(t.Context(), reader, saved); err != nil {
		t.Fatal(err)
	}

	if ids := slices.Sorted(maps.Keys(snapshot.Deployments)); !slices.Equal(ids, []int{0, 2}) || snapshot.Deployments[0].Name != spec.Name(0) {
		t.Errorf("the view has the Deployments of %v, want the live one of 0 and the cached one of 2", ids)
	}
	if len(snapshot.Pods) != 2 || snapshot.Pods[0].Name != "old-2" || snapshot.Pods[1].Name != "new-1" {
		t.Errorf("the view has the pods %v, want old-2 and new-1", snapshot.Pods)
	}
	onlyZapJob := len(snapshot.Jobs) == 1 && snapshot.Jobs[spec.ZapName(0)] != nil
	onlyN2 := len(snapshot.Nodes) == 1 && snapshot.Nodes["n2"] != nil
	if !onlyZapJob || snapshot.Reports[report].Name != report || !onlyN2 {
		t.Errorf("the view has the Jobs %v, reports %v and nodes %v, want only the zap Job, the live report and n2", snapshot.Jobs, snapshot.Reports, snapshot.Nodes)
	}

	// The failure of any one read is returned.
	for n := 1; n <= reader.reads; n++ {
		if err := cached().refreshReplacement(t.Context(), &countingReader{Reader: live, failAt: n}, saved); !errors.Is(err, errRead) {
			t.Errorf("read %d failed, and the result is %v, want the error of that read", n, err)
		}
	}

	// Without a set, osd.1 is not read again. Nor is a report that the snapshot does not have.
	snapshot = cached()
	snapshot.Reports, saved.Set = nil, nil
	if err := snapshot.refreshReplacement(t.Context(), live, saved); err != nil || snapshot.Deployments[1] == nil || len(snapshot.Reports) > 0 {
		t.Errorf("without a set or an accepted report, the Deployments are %v and the reports %v (%v), want osd.1 and no report",
			snapshot.Deployments, snapshot.Reports, err)
	}
}

// Listing all Deployments live is expensive, so it is done only for a requested OSD that is intact and still in.
func TestTheQueueIsReadLiveOnlyBeforeMarkingOut(t *testing.T) {
	requested := map[string]string{names.ReplaceAnnotation: "yes"}
	for name, tc := range map[string]struct {
		osd         cephosd.OSD
		annotations map[string]string
		wantReads   int
	}{
		"in":          {osd: cephosd.OSD{UUID: "u", In: true}, annotations: requested, wantReads: 1},
		"out":         {osd: cephosd.OSD{UUID: "u"}, annotations: requested},
		"another OSD": {osd: cephosd.OSD{UUID: "other", In: true}, annotations: requested},
		"cancelled":   {osd: cephosd.OSD{UUID: "u", In: true}},
	} {
		snapshot := &View{OSDMap: cephosd.Map{OSDs: []cephosd.OSD{tc.osd}}}
		live := &countingReader{Reader: fake.NewClientBuilder().Build()}
		deployment := &appsv1.Deployment{Annotations: tc.annotations}
		if err := snapshot.refreshQueue(t.Context(), live, deployment, &plan.SavedState{UUID: "u"}); err != nil || live.reads != tc.wantReads {
			t.Errorf("%s: %d reads, want %d: %v", name, live.reads, tc.wantReads, err)
		}
	}
}
