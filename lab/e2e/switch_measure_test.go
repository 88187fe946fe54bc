//go:build lab

package e2e

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/castellan-storage/castellan/lab/ceph"
)

// This file has the measurements of TestSwitchFromRook.

// operatorProgram identifies the process of an operator.
type operatorProgram struct{ name, selector, program string }

var (
	rookPrograms = []operatorProgram{
		{"rook", "app=rook-ceph-operator", "rook"},
		{"ceph-csi-operator", "control-plane", "manager"},
	}
	castellanPrograms = []operatorProgram{{"castellan", "app=rook-ceph-operator", "castellan"}}
)

// processes returns the process of each program.
func (s *rookSwitch) processes(t *testing.T, programs []operatorProgram) (all []process) {
	t.Helper()
	for _, p := range programs {
		pods, err := s.lab.Kube().CoreV1().Pods(ceph.Namespace).List(t.Context(), metav1.ListOptions{LabelSelector: p.selector})
		noError(t, err)
		if len(pods.Items) != 1 {
			t.Fatalf("%d pods have %s, want that of %s", len(pods.Items), p.selector, p.name)
		}
		pid, err := pidIn(&pods.Items[0], p.program)
		noError(t, err)
		now, err := readProcess(fmt.Sprint("/proc/", pid))
		noError(t, err)
		all = append(all, now)
	}
	return all
}

// measureOperators prints what the programs use in an idle minute, and then for a new pool. The first reconciles pools.
func (s *rookSwitch) measureOperators(t *testing.T, programs []operatorProgram) {
	name := "switch/" + programs[0].name
	cpu := func(before, after process) string {
		if before.pid != after.pid {
			t.Errorf("the process %d was replaced by %d, want the operator to keep running", before.pid, after.pid)
		}
		return fmt.Sprintf("%.2fs, and %.2fs in child processes", (after.cpu - before.cpu).Seconds(), (after.childCPU - before.childCPU).Seconds())
	}

	s.stopWriters(t)
	time.Sleep(15 * time.Second) // for the last reconciles of the previous step
	begun := s.processes(t, programs)
	time.Sleep(time.Minute)
	idle := s.processes(t, programs)
	for i, p := range programs {
		measured(t, "switch/"+p.name+"/idle/cpu-per-minute", cpu(begun[i], idle[i]))
		memory(t, "switch/"+p.name+"/idle", idle[i])
	}

	pool := uniqueName(programs[0].name)
	applied := time.Now()
	s.lab.Apply(t, fmt.Sprintf(timedPool, pool))
	noError(t, s.ceph.WaitReady(stepContext(t), "cephblockpools.ceph.rook.io", pool))
	measured(t, name+"/pool/until-ready", time.Since(applied))
	measured(t, name+"/pool/cpu", cpu(idle[0], s.processes(t, programs)[0]))
}

const timedPool = `apiVersion: ceph.rook.io/v1
kind: CephBlockPool
metadata: {name: %s, namespace: rook-ceph}
spec: {replicated: {size: 3}}
`

// volumeTimes are the times from the creation of a PVC until it is bound, and until a pod has written to it.
type volumeTimes struct{ bound, written time.Duration }

// measurePauses creates one block volume after another while disrupt runs, and prints the longest times beside
// those from before. With mount, a pod also writes to each volume.
func (s *rookSwitch) measurePauses(t *testing.T, step string, mount bool, disrupt func()) {
	t.Helper()
	usual, err := s.timeVolume(t.Context(), mount)
	noError(t, err)

	var longest volumeTimes
	disrupted, ended := make(chan struct{}), make(chan error, 1)
	go func() {
		defer close(ended)
		for last := false; !last; {
			// The last volume begins after the disruption, so that it sees a pause that outlasts the commands.
			select {
			case <-disrupted:
				last = true
			case <-time.After(2 * time.Second):
			}
			took, err := s.timeVolume(t.Context(), mount)
			if err != nil {
				ended <- err
				return
			}
			longest = volumeTimes{max(longest.bound, took.bound), max(longest.written, took.written)}
		}
	}()
	t.Cleanup(func() { <-ended }) // if disrupt ends the test

	disrupt()
	close(disrupted)
	noError(t, <-ended)

	const format = "%.1fs, usually %.1fs"
	measured(t, "switch/"+step+"/longest-until-bound", fmt.Sprintf(format, longest.bound.Seconds(), usual.bound.Seconds()))
	if mount {
		measured(t, "switch/"+step+"/longest-until-written", fmt.Sprintf(format, longest.written.Seconds(), usual.written.Seconds()))
	}
}

// timeVolume creates a block volume, and deletes it again.
func (s *rookSwitch) timeVolume(ctx context.Context, mount bool) (took volumeTimes, err error) {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	pvc := ceph.PVC{Namespace: metav1.NamespaceDefault, Name: uniqueName("timed")}
	pvcs := s.lab.Kube().CoreV1().PersistentVolumeClaims(pvc.Namespace)

	begun := time.Now()
	if _, err := pvcs.Create(ctx, smallPVC(pvc, blockClass), metav1.CreateOptions{}); err != nil {
		return took, err
	}
	defer func() { err = errors.Join(err, pvcs.Delete(ctx, pvc.Name, metav1.DeleteOptions{})) }()
	if _, err := s.ceph.WaitBound(ctx, pvc); err != nil {
		return took, err
	}
	took.bound = time.Since(begun)
	if !mount {
		return took, nil
	}

	if _, err := s.ceph.RunPod(ctx, pvc.Pod(pvc.Name, volumeNode("node3"), "touch", "written")); err != nil {
		return took, err
	}
	took.written = time.Since(begun)
	return took, s.lab.Kube().CoreV1().Pods(pvc.Namespace).Delete(ctx, pvc.Name, metav1.DeleteOptions{})
}

func smallPVC(pvc ceph.PVC, class string) *corev1.PersistentVolumeClaim {
	return &corev1.PersistentVolumeClaim{
		ObjectMeta: metav1.ObjectMeta{Namespace: pvc.Namespace, Name: pvc.Name},
		Spec: corev1.PersistentVolumeClaimSpec{
			StorageClassName: &class,
			AccessModes:      []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce},
			Resources:        corev1.VolumeResourceRequirements{Requests: corev1.ResourceList{corev1.ResourceStorage: resource.MustParse("128Mi")}},
		},
	}
}
