package observe

import (
	"encoding/json"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"

	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/plan"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/view"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/inventory"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

var begun = time.Unix(1790000000, 0).UTC()

// half is a half-finished replacement: metadata device OLD was lost, and its successor X failed
// after osd.4 was rebuilt on it. osd.5 and osd.6 still wait.
type half struct {
	v     *view.View
	notes map[int]*plan.SavedState
}

func withDatabase(id int, uuid, serial string) wire.OSD {
	return wire.OSD{
		ID:   id,
		UUID: uuid,
		Mode: "lvm",
		FSID: "f",
		Data: wire.Part{Path: "/dev/sd" + string(rune('a'+id)), Serial: "HDD" + string(rune('0'+id)), VG: "data", LV: "block", LVUUID: "lv", Size: 1 << 40},
		DB: &wire.Part{
			Serial: serial,
			ByPath: "/dev/disk/by-path/nvme-1",
			VG:     "vg-" + serial,
			LV:     "db" + string(rune('0'+id)),
			LVUUID: "db-" + uuid,
			Size:   1 << 30,
		},
	}
}

func newHalf(t *testing.T) *half {
	t.Helper()
	set := &plan.Set{Kind: plan.OnMetadata, Members: []plan.Member{{ID: 4, UUID: "u4"}, {ID: 5, UUID: "u5"}, {ID: 6, UUID: "u6"}}}
	h := &half{v: &view.View{Now: begun, Jobs: map[string]*batchv1.Job{}}, notes: map[int]*plan.SavedState{}}
	h.v.Objects = inventory.Objects{Deployments: map[int]*appsv1.Deployment{}, Nodes: map[string]*corev1.Node{}}
	h.v.Nodes["n1"] = &corev1.Node{
		ObjectMeta: metav1.ObjectMeta{Name: "n1", Labels: map[string]string{corev1.LabelHostname: "n1"}},
		Status:     corev1.NodeStatus{Conditions: []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionTrue}}},
	}

	for _, id := range []int{5, 6} {
		u := map[int]string{5: "u5", 6: "u6"}[id]
		h.notes[id] = &plan.SavedState{
			UUID:     u,
			Node:     "n1",
			Host:     "n1",
			Record:   withDatabase(id, u, "OLD"),
			Accepted: begun,
			Set:      set,
			Attempt:  &plan.Attempt{Number: 1, Device: "/dev/nvme1n1", Serial: "X", Failed: "this node has no /dev/nvme1n1"},
		}
		h.v.OSDMap.OSDs = append(h.v.OSDMap.OSDs, cephosd.OSD{ID: id, UUID: "0", State: []string{"destroyed", "exists"}})
	}

	h.v.OSDMap.OSDs = append(h.v.OSDMap.OSDs, cephosd.OSD{ID: 4, UUID: "v4", In: true, State: []string{"exists"}})
	h.deployment(t, 4)
	record, err := json.Marshal(withDatabase(4, "v4", "X"))
	if err != nil {
		t.Fatal(err)
	}
	h.v.Deployments[4].Annotations[names.OSDRecordAnnotation] = string(record)

	h.deployment(t, 5)
	h.deployment(t, 6)
	h.v.OSDs, _ = new(inventory.Parser).Join(h.v.Objects, "")
	return h
}

// deployment builds the OSD's Deployment from its saved state.
func (h *half) deployment(t *testing.T, id int) {
	t.Helper()
	d := &appsv1.Deployment{
		ObjectMeta: metav1.ObjectMeta{
			Name:        spec.Name(id),
			Labels:      map[string]string{"app": spec.App, names.OSDIDLabel: string(rune('0' + id))},
			Annotations: map[string]string{},
		},
	}
	d.Spec.Template.Spec.NodeSelector = map[string]string{corev1.LabelHostname: "n1"}
	d.Spec.Replicas = ptr.To[int32](1)
	if n := h.notes[id]; n != nil {
		d.Annotations[names.ReplacementStateAnnotation] = n.Encode()
		d.Annotations[names.ReadyForSwapAnnotation] = "true"
		d.Annotations[names.ReplaceInProgressAnnotation] = "true"
		d.Spec.Replicas = ptr.To[int32](0)
	}
	h.v.Deployments[id] = d
}

// state returns the observed state of an OSD.
func (h *half) state(id int) facts {
	s := facts{State: plan.State{ID: id, CephAnswered: true, Saved: h.notes[id]}}
	h.v.OSDs.AddCeph(h.v.OSDMap)
	s.readSet(h.v)
	s.Consent = h.v.Consent(s.Remaining())
	return s
}

func endedJob(uid string, at time.Time, ok bool) *batchv1.Job {
	kind := batchv1.JobFailed
	if ok {
		kind = batchv1.JobComplete
	}
	return &batchv1.Job{
		ObjectMeta: metav1.ObjectMeta{Name: spec.MakeName(5), UID: types.UID(uid), Labels: map[string]string{names.OSDUUIDLabel: "u5"}},
		Status:     batchv1.JobStatus{Conditions: []batchv1.JobCondition{{Type: kind, Status: corev1.ConditionTrue, LastTransitionTime: metav1.NewTime(at)}}},
	}
}
