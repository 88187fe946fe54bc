//go:build lab

package e2e

import (
	"bytes"
	"context"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/castellan-storage/castellan/lab/ceph"
)

// This file measures what the containers of the cluster's namespace use, from their cgroups.

// cephPrograms are Ceph's own daemons. Whatever else runs in their containers, such as a probe, does not count as theirs.
var cephPrograms = []string{"ceph-mon", "ceph-mgr", "ceph-osd", "ceph-mds", "radosgw"}

// containerUse is what a container has used since it started.
type containerUse struct {
	pod       *corev1.Pod
	container *corev1.Container
	// cpu and memory are those of all its processes. memory is anonymous, in bytes, because the kernel can reclaim the rest.
	cpu    time.Duration
	memory int64
	// daemon is the share of one of cephPrograms, if the container runs one.
	daemon process
}

// footprint returns the use of each running container of the namespace, by its ID.
func (c *cluster) footprint(ctx context.Context) (map[string]containerUse, error) {
	pods, err := c.lab.Kube().CoreV1().Pods(ceph.Namespace).List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, err
	}

	all := map[string]containerUse{}
	for i := range pods.Items {
		pod := &pods.Items[i]
		specs := slices.Concat(pod.Spec.InitContainers, pod.Spec.Containers)
		for _, status := range slices.Concat(pod.Status.InitContainerStatuses, pod.Status.ContainerStatuses) {
			if status.State.Running != nil {
				spec := slices.IndexFunc(specs, func(c corev1.Container) bool { return c.Name == status.Name })
				all[strings.TrimPrefix(status.ContainerID, "containerd://")] = containerUse{pod: pod, container: &specs[spec]}
			}
		}
	}

	// The root has the only hierarchy of cgroup v2, or these two of v1. A cgroup may go at any time, so errors are no failure.
	roots := []string{"/sys/fs/cgroup"}
	if _, err := os.Stat("/sys/fs/cgroup/memory/memory.stat"); err == nil {
		roots = []string{"/sys/fs/cgroup/memory/", "/sys/fs/cgroup/cpuacct/"}
	}
	for _, root := range roots {
		_ = filepath.WalkDir(root, func(dir string, entry fs.DirEntry, _ error) error {
			if use, ok := all[filepath.Base(dir)]; ok && entry != nil && entry.IsDir() {
				all[entry.Name()] = use.withCgroup(dir)
				return fs.SkipDir
			}
			return nil
		})
	}
	return all, nil
}

func (u containerUse) withCgroup(dir string) containerUse {
	// number returns the value of a key in a file, or of the whole file if key is "". It is 0 if there is none.
	number := func(file, key string) int64 {
		text, _ := os.ReadFile(filepath.Join(dir, file))
		for line := range strings.Lines(string(text)) {
			if value, ok := strings.CutPrefix(line, key); ok {
				n, _ := strconv.ParseInt(strings.TrimSpace(value), 10, 64)
				return n
			}
		}
		return 0
	}
	u.memory += number("memory.stat", "total_rss ") + number("memory.stat", "anon ")
	u.cpu += time.Duration(number("cpuacct.usage", "")) + time.Duration(number("cpu.stat", "usage_usec "))*time.Microsecond

	pids, _ := os.ReadFile(filepath.Join(dir, "cgroup.procs"))
	for pid := range strings.FieldsSeq(string(pids)) {
		program, _ := os.ReadFile("/proc/" + pid + "/comm")
		if slices.Contains(cephPrograms, string(bytes.TrimSpace(program))) {
			u.daemon, _ = readProcess("/proc/" + pid)
		}
	}
	return u
}

// kind names the containers that do the same on different nodes, such as "rook-ceph-osd/log-collector".
func (u containerUse) kind() string { return u.pod.Labels["app"] + "/" + u.container.Name }

func mebibytes(n int64) string { return fmt.Sprintf("%.0f MiB", float64(n)/(1<<20)) }
