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

	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/plan"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/view"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/inventory"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

// In the tests of this package, uN is the old uuid of osd.N, vN is its new uuid, and wN belongs to some other OSD with that id.

var testTime = time.Unix(1790000000, 0).UTC()

// halfReplaced is a half-finished replacement: metadata device OLD was lost, and its successor X failed
// after osd.4 was rebuilt on it. osd.5 and osd.6 still wait.
type halfReplaced struct {
	view *view.View
	// saved holds the saved states of osd.5 and osd.6.
	saved map[int]*plan.SavedState
}

// recordWithDB returns the record of an OSD with its data on the disk HDD<id>, and its database on the device with the serial.
func recordWithDB(id int, uuid, serial string) wire.OSD {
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

func newHalfReplaced(t *testing.T) *halfReplaced {
	t.Helper()
	set := &plan.Set{Kind: plan.OnMetadata, Members: []plan.Member{{ID: 4, UUID: "u4"}, {ID: 5, UUID: "u5"}, {ID: 6, UUID: "u6"}}}
	cluster := &halfReplaced{view: &view.View{Now: testTime, Jobs: map[string]*batchv1.Job{}}, saved: map[int]*plan.SavedState{}}
	cluster.view.Objects = inventory.Objects{Deployments: map[int]*appsv1.Deployment{}, Nodes: map[string]*corev1.Node{}}
	cluster.view.Nodes["n1"] = &corev1.Node{
		Name: "n1", Labels: map[string]string{corev1.LabelHostname: "n1"},
		Status: corev1.NodeStatus{Conditions: []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionTrue}}},
	}

	for _, id := range []int{5, 6} {
		uuid := map[int]string{5: "u5", 6: "u6"}[id]
		cluster.saved[id] = &plan.SavedState{
			UUID:     uuid,
			Node:     "n1",
			Host:     "n1",
			Record:   recordWithDB(id, uuid, "OLD"),
			Accepted: testTime,
			Set:      set,
			Attempt:  &plan.Attempt{Number: 1, Device: "/dev/nvme1n1", Serial: "X", Failed: "this node has no /dev/nvme1n1"},
		}
		cluster.view.OSDMap.OSDs = append(cluster.view.OSDMap.OSDs, cephosd.OSD{ID: id, UUID: "0", State: []string{"destroyed", "exists"}})
	}

	cluster.view.OSDMap.OSDs = append(cluster.view.OSDMap.OSDs, cephosd.OSD{ID: 4, UUID: "v4", In: true, State: []string{"exists"}})
	cluster.addDeployment(t, 4)
	record, err := json.Marshal(recordWithDB(4, "v4", "X"))
	if err != nil {
		t.Fatal(err)
	}
	cluster.view.Deployments[4].Annotations[names.OSDRecordAnnotation] = string(record)

	cluster.addDeployment(t, 5)
	cluster.addDeployment(t, 6)
	cluster.view.OSDs, _ = new(inventory.Parser).Join(cluster.view.Objects, "")
	return cluster
}

// addDeployment adds the Deployment of an OSD to the view. If the OSD has a saved state, it is stopped and ready for the swap.
func (cluster *halfReplaced) addDeployment(t *testing.T, id int) {
	t.Helper()
	deployment := &appsv1.Deployment{
		Name:        spec.Name(id),
		Labels:      map[string]string{"app": spec.App, names.OSDIDLabel: string(rune('0' + id))},
		Annotations: map[string]string{},
	}
	deployment.Spec.Template.Spec.NodeSelector = map[string]string{corev1.LabelHostname: "n1"}
	deployment.Spec.Replicas = new(int32(1))
	if saved := cluster.saved[id]; saved != nil {
		deployment.Annotations[names.ReplacementStateAnnotation] = saved.Encode()
		deployment.Annotations[names.ReadyForSwapAnnotation] = "true"
		deployment.Annotations[names.ReplaceInProgressAnnotation] = "true"
		deployment.Spec.Replicas = new(int32(0))
	}
	cluster.view.Deployments[id] = deployment
}

// observe returns the state of an OSD, with its siblings and its consent.
func (cluster *halfReplaced) observe(id int) facts {
	s := facts{ID: id, CephAnswered: true, Saved: cluster.saved[id]}
	cluster.view.OSDs.AddCeph(cluster.view.OSDMap)
	s.readSet(cluster.view)
	s.Consent = cluster.view.Consent(s.Remaining())
	return s
}

// endedJob returns a prepare Job of osd.5 that has ended with the given result.
func endedJob(uid string, at time.Time, result batchv1.JobConditionType) *batchv1.Job {
	return &batchv1.Job{
		Name: spec.MakeName(5), UID: types.UID(uid), Labels: map[string]string{names.OSDUUIDLabel: "u5"},
		Status: batchv1.JobStatus{Conditions: []batchv1.JobCondition{{Type: result, Status: corev1.ConditionTrue, LastTransitionTime: metav1.NewTime(at)}}},
	}
}
