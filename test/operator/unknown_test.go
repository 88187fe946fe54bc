package operator_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/auth"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/test/lib/operator"
	"github.com/castellan-storage/castellan/test/lib/rig"
)

// These tests cover what this release does not know: the conditions of another release, unknown keys, and others' finalizers.

const (
	withUnknownKey    = `{"metadata":{"annotations":{"castellan.ceph.io/keep-forever":"true"}}}`
	withoutUnknownKey = `{"metadata":{"annotations":{"castellan.ceph.io/keep-forever":null}}}`
)

// exists reads obj again.
func (w *world) exists(obj client.Object) bool {
	w.Helper()
	found, err := kube.Get(w.Context(), w.client, client.ObjectKeyFromObject(obj), obj)
	w.must(err)
	return found
}

func TestRetiredConditionsGoAndOthersStay(t *testing.T) {
	w := newWorld(t)
	for _, status := range []string{
		`{"conditions":[{"type":"Warning","status":"False"}]}`,
		`{"conditions":[{"type":"OfLaterRelease","status":"False"}],"problems":[{"type":"OfLaterRelease","severity":"Blocked"}]}`,
		`{"components":{"later":{"state":"Blocked"}},"problems":[{"type":"later","severity":"Blocked"}]}`,
	} {
		// A merge patch replaces a list, so the present conditions are written again. The operator then has nothing else to change.
		before := w.cluster()
		w.patchStatus("ceph.rook.io/v1", "CephCluster", "rook-ceph", status)
		left := w.cluster()
		if strings.Contains(status, "conditions") {
			left.Status.Conditions = append(left.Status.Conditions, before.Status.Conditions...)
			w.must(w.client.Status().Update(t.Context(), left))
		}

		w.settle()
		got := w.cluster().Status
		entries := func(s cephv1.ClusterStatus) [3]int {
			return [3]int{len(s.Conditions), len(s.Problems), len(s.Components)}
		}
		if entries(got) != entries(before.Status) {
			t.Errorf("after %s, the status is %+v, want it as before", status, got)
		}
	}

	// The pool's controller does not change the status otherwise, so this also covers kit's shortcut for a current status.
	pool := &cephv1.CephBlockPool{Namespace: ns, Name: "vms"}
	w.exists(pool)
	pool.Status.Conditions = append(pool.Status.Conditions,
		cephv1.Condition{Type: "Warning", Status: "False"}, cephv1.Condition{Type: "BackedUp", Status: "False"})
	w.must(w.client.Status().Update(t.Context(), pool))
	w.settle()

	w.exists(pool)
	if cephv1.FindCondition(pool.Status.Conditions, "Warning") != nil || cephv1.FindCondition(pool.Status.Conditions, "BackedUp") == nil {
		t.Errorf("the conditions are %+v, want the retired Warning gone, and another program's BackedUp kept", pool.Status.Conditions)
	}
	w.readOnly(w.settle)
}

func TestUnknownKeyHoldsTheDeletionOfStorage(t *testing.T) {
	const pool = "{replicated: {size: 3}}"
	w := newWorld(t)
	manifests := []string{
		"CephBlockPoolRadosNamespace, spec: {blockPoolName: vms}",
		"CephBlockPool, spec: " + pool,
		"CephFilesystem, spec: {metadataPool: " + pool + ", dataPools: [" + pool + "], metadataServer: {activeCount: 1}}",
		"CephObjectStore, spec: {metadataPool: " + pool + ", dataPool: " + pool + ", gateway: {port: 80}}",
	}
	var all []client.Object
	for _, manifest := range manifests {
		obj := w.parse("{apiVersion: ceph.rook.io/v1, metadata: {name: my, namespace: rook-ceph}, kind: " + manifest + "}")[0]
		w.must(w.client.Create(t.Context(), obj))
		w.patch(obj, withUnknownKey)
		all = append(all, obj)
	}
	w.settle()

	for _, obj := range all {
		w.contains(w.answerAbout(strings.ToLower(kit.KindOf(obj))+"/my"), "keep-forever", "is not known")
		w.must(w.client.Delete(t.Context(), obj))
	}
	w.ceph.Reset()
	w.settle()

	if changes := w.ceph.Counters().Mutations; changes > 0 {
		t.Errorf("the deletions made %d changes to Ceph, want none", changes)
	}
	for _, obj := range all {
		if !w.exists(obj) {
			t.Fatalf("%s is gone, want its deletion held", kit.Name(obj))
		}
		w.contains(fmt.Sprint(kube.ProblemsOf(obj, names.ConditionDeletionIsBlocked)), "no data is destroyed", "restore-deleted", "keep-forever-")
		w.patch(obj, withoutUnknownKey)
	}

	w.settle()
	if i := slices.IndexFunc(all, w.exists); i >= 0 {
		t.Errorf("%s still has the problems %v, want it gone", kit.Name(all[i]), kube.Problems(all[i]))
	}
}

func TestUnknownKeyHoldsOnlyTheCleanupOfACluster(t *testing.T) {
	for _, cleanup := range []bool{true, false} {
		r := newRig(t, rigSize{nodes: 3, disksPerNode: 1})
		r.Create()
		r.Ready(3)
		r.Edit(func(cl *cephv1.CephCluster) {
			cl.Annotations = map[string]string{"castellan.ceph.io/skip-cleanup-host": r.Node(1)}
			if cleanup {
				cl.Spec.CleanupPolicy.Confirmation = "yes-really-destroy-data"
			}
		})
		r.Delete()

		if cleanup {
			r.Condition(names.ConditionDeletionIsBlocked, "True", "did you mean the annotation "+names.SkipCleanupAnnotation)
			r.Settle()
			if _, started := r.Get().Annotations[names.TeardownAnnotation]; started || r.OSDDisks() != 3 {
				t.Errorf("the teardown has started: %t, and %d disks have an OSD; want false and 3", started, r.OSDDisks())
			}
			r.Edit(func(cl *cephv1.CephCluster) { cl.Annotations = nil })
		}
		r.Gone(5 * time.Minute)
	}
}

func TestUnknownKeyHoldsNoRevocation(t *testing.T) {
	w := newWorld(t)
	user := &cephv1.CephClient{Namespace: ns, Name: "app", Spec: cephv1.ClientSpec{Caps: map[string]string{"mon": "allow r"}}}
	w.must(w.client.Create(t.Context(), user))
	w.patch(user, withUnknownKey)
	w.settle()
	w.contains(w.answerAbout("cephclient/app"), "keep-forever")

	w.must(w.client.Delete(t.Context(), user))
	w.settle()
	w.run.Start = w.run.Start.Add(2 * time.Minute) // a renamed CephClient has a minute to take the key over
	w.settle()

	if _, err := auth.New(w.ceph).Get(t.Context(), "client.app"); !ceph.NotFound(err) || w.exists(user) {
		t.Errorf("reading the user returns %v, and its resource exists: %t; want both gone", err, w.exists(user))
	}
}

func TestClusterWarnsOfTheUnknownKeysOfOtherObjects(t *testing.T) {
	r := &clusterRig{rig.InMemory(t, 3, 1, func(_ *kit.Env, p *operator.Parts) { p.RetainsVolumes = true })}
	r.Create()
	r.Ready(3)

	class := &storagev1.StorageClass{Name: "block", Provisioner: "rook-ceph.rbd.csi.ceph.com"}
	kept := &corev1.PersistentVolume{Name: "kept", Labels: map[string]string{names.DeletedPVCLabel: "uid"}}
	pvc := &corev1.PersistentVolumeClaim{Namespace: ns, Name: "data", Labels: map[string]string{names.OwnedLabel: "true"}}
	r.must(errors.Join(r.Client.Create(t.Context(), class), r.Client.Create(t.Context(), kept), r.Client.Create(t.Context(), pvc)))

	for _, obj := range []client.Object{
		r.Get(), class, kept, pvc, &corev1.Node{Name: r.Node(1)}, &appsv1.Deployment{Namespace: ns, Name: "rook-ceph-osd-1"},
	} {
		r.must(r.Client.Patch(t.Context(), obj, client.RawPatch(types.MergePatchType, []byte(withUnknownKey))))
		r.Settle()
		r.Condition(names.ConditionUnknownKeys, "True", kit.Name(obj))
		r.Condition(names.ConditionDegraded, "False", "")
		r.must(r.Client.Patch(t.Context(), obj, client.RawPatch(types.MergePatchType, []byte(withoutUnknownKey))))
	}

	r.Settle()
	if left := kube.ProblemsOf(r.Get(), names.ConditionUnknownKeys); len(left) > 0 {
		t.Errorf("the warnings %v are left, want none", left)
	}
}

func TestWhyNamesAnyFinalizerThatHoldsADeletion(t *testing.T) {
	const hold = "example.com/hold"
	w := newWorld(t)
	w.addVolume("data", 1)
	w.create(`{apiVersion: ceph.rook.io/v1, kind: CephBlockPool, metadata: {name: spare, namespace: rook-ceph}, spec: {replicated: {size: 3}}}`)
	w.create(`{apiVersion: v1, kind: PersistentVolume, metadata: {name: other}}`)
	w.create(`{apiVersion: ceph.rook.io/v1, kind: CephClient, metadata: {name: app, namespace: rook-ceph}, spec: {caps: {mon: allow r}}}`)
	w.settle()

	held := map[string]client.Object{
		"cephclient/app":      &cephv1.CephClient{Namespace: ns, Name: "app"},
		"cephblockpool/spare": &cephv1.CephBlockPool{Namespace: ns, Name: "spare"},
		"cephblockpool/vms":   &cephv1.CephBlockPool{Namespace: ns, Name: "vms"},
		"pv/other":            &corev1.PersistentVolume{Name: "other"},
	}
	for _, obj := range held {
		w.exists(obj)
		obj.SetFinalizers(append(obj.GetFinalizers(), hold))
		w.must(w.client.Update(t.Context(), obj))
		w.must(w.client.Delete(t.Context(), obj))
	}
	w.contains(w.answerAbout("cephblockpool/spare"), "has not reconciled it", hold)

	w.settle()
	w.run.Start = w.run.Start.Add(2 * time.Minute)
	w.settle()

	for subject := range held {
		w.contains(w.answerAbout(subject), "finalizer "+hold)
	}
	w.contains(w.answerAbout("cephclient/app"), "is being deleted, and held by", "start the program")
	w.contains(w.answerAbout("cephblockpool/vms"), "deletion waits for", "holds it too")
	w.contains(w.answerAbout("cluster"), "CephBlockPool rook-ceph/spare")
}
