package operator_test

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/names"
)

// The log of osd.0 shows a damaged store. Replacing the OSD is advised only while the other copies of its data are available.
func TestWhyOfADamagedStore(t *testing.T) {
	const reason = "bluefs _open_super bad crc on superblock"
	w := newWorld(t)
	w.plugin.Logs = func(_ context.Context, _ *corev1.Pod, opt *corev1.PodLogOptions) (io.ReadCloser, error) {
		if !opt.Previous {
			return nil, errors.New("the container is waiting to start")
		}
		return io.NopCloser(strings.NewReader("debug 2027-01-02T10:00:00.000+0000 7f2a -1 " + reason + "\n--- begin dump of recent events ---\n")), nil
	}

	// crash takes OSDs down, and puts the pod of osd.0 into CrashLoopBackOff.
	crash := func(ids ...string) {
		for _, id := range ids {
			w.sim.Break("osd."+id, true)
		}
		w.react()

		var pods corev1.PodList
		w.must(w.client.List(t.Context(), &pods, client.MatchingLabels{names.OSDIDLabel: "0"}))
		status := corev1.ContainerStatus{Name: "osd"}
		status.State.Waiting = &corev1.ContainerStateWaiting{Reason: "CrashLoopBackOff"}
		status.LastTerminationState.Terminated = &corev1.ContainerStateTerminated{ExitCode: 134, Message: "--- end dump of recent events ---"}
		pods.Items[0].Status.ContainerStatuses = []corev1.ContainerStatus{status}
		w.must(w.client.Status().Update(t.Context(), &pods.Items[0]))
	}

	crash("0")
	w.why("osd.0", "problem|*: cannot use its store, which is damaged: "+reason+" => *: kubectl castellan -n rook-ceph osd replace 0 --same-disk")

	// With the OSDs of a second node down, the damaged disk may still be needed.
	crash("2", "3")
	w.why("osd.0", "problem|*: cannot use its store, which is damaged: "+reason+" => keep its disk as it is*")
}

// An OSD crashes on an assertion. why quotes the log, unless it finds a known cause: here, a memory limit that is too low.
func TestWhyKeepsAKnownCauseOfACrash(t *testing.T) {
	w := newWorld(t)
	w.plugin.Logs = func(context.Context, *corev1.Pod, *corev1.PodLogOptions) (io.ReadCloser, error) {
		return io.NopCloser(strings.NewReader("./src/common/config.cc: 275: FAILED ceph_assert(r >= 0)\n")), nil
	}
	w.sim.Break("osd.0", true)
	w.react()

	var pods corev1.PodList
	w.must(w.client.List(t.Context(), &pods, client.MatchingLabels{names.OSDIDLabel: "0"}))
	pod := &pods.Items[0]
	status := corev1.ContainerStatus{Name: "osd"}
	status.State.Waiting = &corev1.ContainerStateWaiting{Reason: "CrashLoopBackOff"}
	status.LastTerminationState.Terminated = &corev1.ContainerStateTerminated{ExitCode: 134}
	pod.Status.ContainerStatuses = []corev1.ContainerStatus{status}
	w.must(w.client.Status().Update(t.Context(), pod))
	w.why("osd.0", "problem|*: crashes: *FAILED ceph_assert*")

	pod.Spec.Containers[0].Resources.Limits = corev1.ResourceList{corev1.ResourceMemory: resource.MustParse("1Gi")}
	w.must(w.client.Update(t.Context(), pod))
	w.why("osd.0", "problem|*: cannot start, because Ceph aborts with a memory limit below 1120Mi => raise the memory limit*")
}
