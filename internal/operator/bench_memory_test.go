package operator

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"strings"
	"sync"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// This file measures the operator's memory, and creates the objects of other applications that must not add to it.

var (
	benchPerNode = flag.Int("per-node", 3, "OSDs per node in BenchmarkScale, at most 25")
	benchForeign = flag.Int("foreign", 0, "number of pods, of Secrets and of PersistentVolumes of other applications in BenchmarkScale")
	benchResults = flag.String("results", "", "file to which BenchmarkScale appends a line for each step, for hack/benchplot")
)

// addForeign creates the objects of another application, and makes the operator watch all namespaces.
func (r *benchRig) addForeign(n int) {
	const namespace, workers = "application", 8
	r.allNamespaces = true
	r.must(r.c.Create(r.Context(), &corev1.Namespace{Name: namespace}))

	var group sync.WaitGroup
	errs := make([]error, workers)
	for w := range workers {
		group.Go(func() {
			for i := w; i < n && errs[w] == nil; i += workers {
				meta := metav1.ObjectMeta{Namespace: namespace, Name: fmt.Sprint("web-", i), Labels: map[string]string{"app": "web"}}
				pod := &corev1.Pod{ObjectMeta: *meta.DeepCopy(), Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: "web", Image: "web:1"}}}}
				secret := &corev1.Secret{ObjectMeta: *meta.DeepCopy(), Data: map[string][]byte{"key": make([]byte, 1024)}}
				volume := &corev1.PersistentVolume{Name: meta.Name, Spec: corev1.PersistentVolumeSpec{
					Capacity:               corev1.ResourceList{corev1.ResourceStorage: resource.MustParse("1Gi")},
					AccessModes:            []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce},
					PersistentVolumeSource: corev1.PersistentVolumeSource{CSI: &corev1.CSIPersistentVolumeSource{Driver: "example.com", VolumeHandle: meta.Name}},
				}}
				errs[w] = errors.Join(r.c.Create(r.Context(), pod), r.c.Create(r.Context(), secret), r.c.Create(r.Context(), volume))
			}
		})
	}

	group.Wait()
	r.must(errors.Join(errs...))
	fmt.Printf("%d foreign pods, Secrets and PersistentVolumes each\n", n)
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
