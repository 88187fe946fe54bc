package plugin_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/plugin"
)

// expectRequest checks a command's result, and an annotation of the CephCluster afterwards.
func (w *world) expectRequest(key, value, text string) func(plugin.Outcome, error) {
	return func(o plugin.Outcome, err error) {
		w.Helper()
		var c cephv1.CephCluster
		if err := w.Get(w.Context(), client.ObjectKeyFromObject(w.cluster), &c); err != nil {
			w.Fatal(err)
		}
		if got := fmt.Sprint(o, err); c.Annotations[key] != value || !strings.Contains(got, text) {
			w.Errorf("annotation %q and %s, want %q and %s", c.Annotations[key], got, value, text)
		}
	}
}

// untilWaiting returns a context that ends when the plugin reports a wait.
func (w *world) untilWaiting() context.Context {
	ctx, cancel := context.WithCancel(w.Context())
	w.plugin.Err = onWrite(func(line string) {
		if strings.Contains(line, "waiting for") {
			cancel()
		}
	})
	return ctx
}

func TestStopCluster(t *testing.T) {
	w := newWorld(t)
	pv := &corev1.PersistentVolume{ObjectMeta: metav1.ObjectMeta{Name: w.ns}, Spec: corev1.PersistentVolumeSpec{
		Capacity: corev1.ResourceList{corev1.ResourceStorage: resource.MustParse("1Gi")}, AccessModes: []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce},
		ClaimRef: &corev1.ObjectReference{Namespace: w.ns, Name: "data"},
	}}
	pv.Spec.CSI = &corev1.CSIPersistentVolumeSource{Driver: "rbd.csi.ceph.com", VolumeHandle: "h", VolumeAttributes: map[string]string{"clusterID": w.ns}}
	w.create(pv)
	for name, use := range map[string][2]string{"db": {"data", "n1"}, "other-storage": {"other", "n1"}, "unscheduled": {"data", ""}} {
		claim := corev1.VolumeSource{PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: use[0]}}
		w.create(&corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: w.ns, Name: name}, Spec: corev1.PodSpec{
			NodeName: use[1], Containers: []corev1.Container{{Name: "c", Image: "x"}}, Volumes: []corev1.Volume{{Name: "v", VolumeSource: claim}},
		}})
	}
	refusal := "volumes: " + w.ns + "/db: context canceled; nothing was changed"
	for _, state := range []string{`"starting"`, "null"} {
		patch := fmt.Appendf(nil, `{"metadata":{"annotations":{%q:%s}}}`, names.StopStateAnnotation, state)
		if err := w.Patch(t.Context(), w.cluster, client.RawPatch(types.MergePatchType, patch)); err != nil {
			t.Fatal(err)
		}
		w.expectRequest(names.StopAnnotation, "", refusal)(w.plugin.StopCluster(w.untilWaiting(), w.where(), false))
	}
	w.expectRequest(names.StopAnnotation, "force", "the stop continues unless")(w.plugin.StopCluster(w.untilWaiting(), w.where(), true))
	w.expectRequest(names.StopAnnotation, "", "is not stopped")(w.plugin.StartCluster(t.Context(), w.where()))

	w.plugin.Err = onWrite(func(string) {
		_ = w.Patch(context.Background(), w.cluster, client.RawPatch(types.MergePatchType, []byte(`{"metadata":{"annotations":null}}`)))
	})
	w.expectRequest(names.StopAnnotation, "", "perhaps by a GitOps tool")(w.plugin.StopCluster(t.Context(), w.where(), true))
}

func TestNodeMaintenance(t *testing.T) {
	w := newWorld(t)
	const key = names.NodeMaintenanceAnnotation
	a, b := w.ns+"-a", w.ns+"-b"
	w.expectRequest(key, "", "not found")(w.plugin.StartNodeMaintenance(w.untilWaiting(), w.where(), a))
	w.cluster.Status.Conditions = []cephv1.Condition{{Type: names.ConditionNodeMaintenance, Status: corev1.ConditionTrue, Message: "of another node"}}
	if err := w.Status().Update(t.Context(), w.cluster); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{a, b} {
		w.create(&corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: name}})
	}
	w.expectRequest(key, a, "the operator to notice")(w.plugin.StartNodeMaintenance(w.untilWaiting(), w.where(), a))
	w.expectRequest(key, a+","+b, "managePodBudgets is not set")(w.plugin.StartNodeMaintenance(w.untilWaiting(), w.where(), b))
	w.expectRequest(key, b, "no longer")(w.plugin.StopNodeMaintenance(t.Context(), w.where(), a))
	w.expectRequest(key, b, "nodes that are: "+b)(w.plugin.StopNodeMaintenance(t.Context(), w.where(), a))
}
