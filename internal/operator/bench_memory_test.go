package operator

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"strings"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// This file measures the operator's memory, and creates the objects of other applications that must not add to it.

var (
	benchPerNode = flag.Int("per-node", 3, "OSDs per node in BenchmarkScale, at most 25")
	benchForeign = flag.Int("foreign", 0, "number of pods, of Secrets and of PersistentVolumes of other applications; BenchmarkVolumes has no such volumes")
	benchResults = flag.String("results", "", "file to which BenchmarkScale appends a line for each step, for hack/benchplot")
)

// inParallel calls create with the numbers from first to below end.
func (r *benchRig) inParallel(first, end int, create func(i int) error) {
	var group errgroup.Group
	group.SetLimit(8)
	for i := first; i < end; i++ {
		group.Go(func() error { return create(i) })
	}
	r.must(group.Wait())
}

// addForeign creates the objects of another application, and makes the operator watch all namespaces.
func (r *benchRig) addForeign(podsAndSecrets, volumes int) {
	const namespace = "application"
	r.allNamespaces = true
	r.must(r.c.Create(r.Context(), &corev1.Namespace{Name: namespace}))

	r.inParallel(0, podsAndSecrets, func(i int) error {
		meta := metav1.ObjectMeta{Namespace: namespace, Name: fmt.Sprint("web-", i), Labels: map[string]string{"app": "web"}}
		pod := &corev1.Pod{ObjectMeta: *meta.DeepCopy(), Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: "web", Image: "web:1"}}}}
		secret := &corev1.Secret{ObjectMeta: meta, Data: map[string][]byte{"key": make([]byte, 1024)}}
		return errors.Join(r.c.Create(r.Context(), pod), r.c.Create(r.Context(), secret))
	})
	r.inParallel(0, volumes, func(i int) error {
		name := fmt.Sprint("web-", i)
		return r.c.Create(r.Context(), &corev1.PersistentVolume{Name: name, Spec: corev1.PersistentVolumeSpec{
			Capacity:               corev1.ResourceList{corev1.ResourceStorage: resource.MustParse("1Gi")},
			AccessModes:            []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce},
			PersistentVolumeSource: corev1.PersistentVolumeSource{CSI: &corev1.CSIPersistentVolumeSource{Driver: "example.com", VolumeHandle: name}},
		}})
	})
	fmt.Printf("%d foreign pods and Secrets each, and %d foreign PersistentVolumes\n", podsAndSecrets, volumes)
}

// memoryMB returns a field of the operator's /proc/PID/status in MiB.
func (r *benchRig) memoryMB(field string) int {
	var kb int
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", r.operator.Process.Pid))
	r.must(err)
	_, rest, _ := strings.Cut(string(status), field+":")
	_, err = fmt.Sscan(rest, &kb)
	r.must(err)
	return kb >> 10
}

func (r *benchRig) peakMB() int { return r.memoryMB("VmHWM") }

// resetPeak makes peakMB start again from the present RSS; see proc_pid_clear_refs(5).
func (r *benchRig) resetPeak() {
	r.must(os.WriteFile(fmt.Sprintf("/proc/%d/clear_refs", r.operator.Process.Pid), []byte("5"), 0o600))
}

// reportMemory prints the operator's memory at the end of a step, and adds the step to the results.
func (r *benchRig) reportMemory(step string, cpuSeconds float64) {
	var live uint64
	r.must(r.probe.Call("Probe.LiveHeap", true, &live))
	fmt.Printf("  at the end: %d MB anonymous, %d MB live heap\n", r.memoryMB("RssAnon"), live>>20)
	if *benchResults == "" {
		return
	}

	file, err := os.OpenFile(*benchResults, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	r.must(err)
	nodes := *benchOSDs / *benchPerNode
	osds := nodes * *benchPerNode
	_, err = fmt.Fprintf(file, "%d\t%d\t%s\t%.2f\t%d\t%d\n", osds, nodes, step, cpuSeconds, r.peakMB(), live>>20)
	r.must(errors.Join(err, file.Close()))
}
