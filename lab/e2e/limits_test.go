//go:build lab

package e2e

import (
	"fmt"
	"os"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/castellan-storage/castellan/lab/ceph"
)

// checkOpenFiles checks the limit of every process of these daemons. Each must run at least once.
func (c *cluster) checkOpenFiles(t *testing.T, programs ...string) {
	t.Helper()
	pods, err := c.lab.Kube().CoreV1().Pods(ceph.Namespace).List(t.Context(), metav1.ListOptions{})
	noError(t, err)
	for _, program := range programs {
		found := false
		for i := range pods.Items {
			pod := &pods.Items[i]
			soft, hard, err := openFiles(pod, program)
			if err != nil {
				continue // another daemon's pod
			}
			found = true
			if want := min(hard, 1<<20); soft != want {
				t.Errorf("%s in pod %s may open %d files, want %d", program, pod.Name, soft, want)
			}
			if inherited, _, err := openFiles(pod, "pause"); err != nil || inherited != 1024 {
				t.Errorf("containerd gives pod %s a limit of %d open files (%v), want 1024", pod.Name, inherited, err)
			}
		}
		if !found {
			t.Errorf("no pod runs %s", program)
		}
	}
}

// openFiles returns the limits of a program in a pod.
func openFiles(pod *corev1.Pod, program string) (soft, hard uint64, err error) {
	pid, err := pidIn(pod, program)
	if err != nil {
		return 0, 0, err
	}
	limits, err := os.ReadFile(fmt.Sprintf("/proc/%d/limits", pid))
	if err != nil {
		return 0, 0, err
	}
	_, values, _ := strings.Cut(string(limits), "Max open files")
	_, err = fmt.Sscan(values, &soft, &hard)
	return soft, hard, err
}
