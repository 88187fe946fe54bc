package cluster

import (
	"context"
	"fmt"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/test/lib/plugintest"
)

// The cluster has one volume, which the pod db uses. No operator runs, so each command is interrupted when it begins to wait.
func TestStopCluster(t *testing.T) {
	const unforced, forced = false, true
	const noRequest = ""

	w := plugintest.NewWorld(t)
	pv := &corev1.PersistentVolume{Name: w.Namespace, Spec: corev1.PersistentVolumeSpec{
		Capacity:    corev1.ResourceList{corev1.ResourceStorage: resource.MustParse("1Gi")},
		AccessModes: []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce},
		ClaimRef:    &corev1.ObjectReference{Namespace: w.Namespace, Name: "data"},
	}}
	pv.Spec.CSI = &corev1.CSIPersistentVolumeSource{Driver: "rbd.csi.ceph.com", VolumeHandle: "h", VolumeAttributes: map[string]string{"clusterID": w.Namespace}}
	w.Add(pv)

	for _, pod := range []struct{ name, pvc, node string }{
		{name: "db", pvc: "data", node: "n1"},
		{name: "other-storage", pvc: "other", node: "n1"},
		{name: "unscheduled", pvc: "data"},
	} {
		claim := corev1.VolumeSource{PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: pod.pvc}}
		w.Add(&corev1.Pod{Namespace: w.Namespace, Name: pod.name, Spec: corev1.PodSpec{
			NodeName: pod.node, Containers: []corev1.Container{{Name: "c", Image: "x"}}, Volumes: []corev1.Volume{{Name: "v", VolumeSource: claim}},
		}})
	}

	// Whether the cluster is starting or running (null removes the state), Stop waits for db alone, and makes no request.
	waitsForDB := "volumes: " + w.Namespace + "/db: context canceled; nothing was changed"
	for _, state := range []string{`"starting"`, "null"} {
		patch := fmt.Appendf(nil, `{"metadata":{"annotations":{%q:%s}}}`, names.StopStateAnnotation, state)
		if err := w.Patch(t.Context(), w.Cluster, client.RawPatch(types.MergePatchType, patch)); err != nil {
			t.Fatal(err)
		}
		w.ExpectRequest(names.StopAnnotation, noRequest, waitsForDB)(Stop(w.UntilWaiting(), w.Plugin, w.LatestCluster(), unforced))
	}

	// A forced stop makes the request at once, and Start withdraws it.
	w.ExpectRequest(names.StopAnnotation, "force", "the stop continues unless")(Stop(w.UntilWaiting(), w.Plugin, w.LatestCluster(), forced))
	w.ExpectRequest(names.StopAnnotation, noRequest, "is not stopped")(Start(t.Context(), w.Plugin, w.LatestCluster()))

	// Stop fails if something removes the request while it waits.
	w.Plugin.Err = plugintest.OnWrite(func(string) {
		_ = w.Patch(context.Background(), w.Cluster, client.RawPatch(types.MergePatchType, []byte(`{"metadata":{"annotations":null}}`)))
	})
	w.ExpectRequest(names.StopAnnotation, noRequest, "perhaps by a GitOps tool")(Stop(t.Context(), w.Plugin, w.LatestCluster(), forced))
}
