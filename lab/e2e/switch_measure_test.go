//go:build lab

package e2e

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/castellan-storage/castellan/lab/ceph"
	"github.com/castellan-storage/castellan/lab/testlab"
)

// This file has the measurements of TestSwitchFromRook.

// operatorProgram identifies the process of an operator.
type operatorProgram struct{ name, selector, program string }

// measureRook prints its figures under a name, because it runs twice.
func (s *rookSwitch) measureRook(t *testing.T, name string) {
	programs := []operatorProgram{{"rook", "app=rook-ceph-operator", "rook"}}
	if !s.release.runsCSIPods() {
		programs = append(programs, operatorProgram{"ceph-csi-operator", "control-plane", "manager"})
	}
	s.measureOperators(t, "switch/"+name, programs, s.untilRookHasFinished)
}

// measureCastellan also deletes measuredPool before and after, so that each measurement has the same pools.
func (s *rookSwitch) measureCastellan(t *testing.T) {
	deletePool := func() {
		s.lab.MustKubectl(t, "-n", ceph.Namespace, "delete", "cephblockpool", measuredPool, "--ignore-not-found", "--timeout="+stepTimeout.String())
	}

	deletePool()
	s.measureOperators(t, "switch/castellan", []operatorProgram{{"castellan", "app=rook-ceph-operator", "castellan"}}, s.untilSettled)
	deletePool()
}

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

const (
	// measuredAge is how old the pods are when a measurement begins. It leaves either operator time to finish its work.
	measuredAge = 4 * time.Minute
	// idleTime is how long an idle cluster is measured. It is a multiple of the periods of Rook's checks, 45 and 60 seconds.
	idleTime = 3 * time.Minute
	// measuredPool is the pool that each operator creates before it is measured.
	measuredPool = "measured"
)

// measureOperators prints what the namespace and the programs use while idle. The first program reconciles pools, and
// untilDone waits until it has reconciled the cluster after its start.
//
// A process's memory depends on its age and on what it has done. Each measurement therefore restarts all pods,
// gives them the same work, and begins at the same age.
func (s *rookSwitch) measureOperators(t *testing.T, name string, programs []operatorProgram, untilDone func(*testing.T)) {
	s.stopWriters(t)
	started := s.restartAllPods(t)
	untilDone(t)
	s.measurePool(t, name, programs)
	s.useVolumes(t)
	s.untilSettled(t)

	// On a slow machine, the work can outlast measuredAge. Its last reconciles must not count as idle.
	time.Sleep(max(measuredAge-time.Since(started), 15*time.Second))
	measured(t, name+"/age", time.Since(started))

	begun := s.processes(t, programs)
	s.measureNamespace(t, name)
	idle := s.processes(t, programs)
	for i, p := range programs {
		measured(t, name+"/idle/"+p.name+"/cpu", cpuBetween(t, begun[i], idle[i])+" in "+idleTime.String())
		memory(t, name+"/idle/"+p.name, idle[i])
	}
}

// cpuBetween describes the CPU time that a process has used between two readings.
func cpuBetween(t *testing.T, before, after process) string {
	t.Helper()
	if before.pid != after.pid {
		t.Errorf("the process %d was replaced by %d, want the operator to keep running", before.pid, after.pid)
	}
	return fmt.Sprintf("%.2fs, and %.2fs in child processes", (after.cpu - before.cpu).Seconds(), (after.childCPU - before.childCPU).Seconds())
}

// restartAllPods deletes the running pods of the namespace, and returns when those other than Ceph's daemons were deleted.
// The daemons go first, so that the operators and drivers start beside a healthy cluster.
func (s *rookSwitch) restartAllPods(t *testing.T) time.Time {
	t.Helper()
	restart := func(selector string) {
		s.lab.MustKubectl(t, "-n", ceph.Namespace, "delete", "pods", "--selector="+selector, "--field-selector=status.phase=Running")
	}

	restart(cephDaemons)
	s.untilSettled(t)

	deleted := time.Now()
	restart(strings.Replace(cephDaemons, " in ", " notin ", 1))
	s.untilSettled(t)
	return deleted
}

// measurePool creates measuredPool, and prints what that takes.
func (s *rookSwitch) measurePool(t *testing.T, name string, programs []operatorProgram) {
	t.Helper()
	before := s.processes(t, programs)[0]
	applied := time.Now()

	s.lab.Apply(t, fmt.Sprintf(timedPool, measuredPool))
	noError(t, s.ceph.WaitReady(stepContext(t), "cephblockpools.ceph.rook.io", measuredPool))

	measured(t, name+"/pool/until-ready", time.Since(applied))
	measured(t, name+"/pool/cpu", cpuBetween(t, before, s.processes(t, programs)[0]))
}

// useVolumes makes every plugin of the drivers work: each node writes to a new volume of each class, which is then deleted.
func (s *rookSwitch) useVolumes(t *testing.T) {
	t.Helper()
	for _, class := range []string{blockClass, fileClass} {
		for _, node := range switchNodes {
			_, err := s.timeVolumeOn(t.Context(), class, volumeNode(node))
			noError(t, err)
		}
	}
	s.awaitNone(t, "volumeattachments", ".")
}

// measureNamespace waits for idleTime, and prints the size and the use of all pods, apart for Ceph's daemons and everything else.
func (s *rookSwitch) measureNamespace(t *testing.T, name string) {
	before, err := s.footprint(t.Context())
	noError(t, err)
	time.Sleep(idleTime)
	after, err := s.footprint(t.Context())
	noError(t, err)

	type total struct {
		containers int
		cpu        time.Duration
		memory     int64
	}
	totals := map[string]total{}
	add := func(group string, cpu time.Duration, memory int64) {
		sum := totals[group]
		totals[group] = total{sum.containers + 1, sum.cpu + cpu, sum.memory + memory}
	}

	pods := map[string]bool{}
	var cpuRequests, memoryRequests resource.Quantity
	for id, use := range after {
		earlier, ok := before[id]
		if !ok {
			t.Errorf("%s of %s has started meanwhile, want the cluster to be idle", use.container.Name, use.pod.Name)
		}
		pods[use.pod.Name] = true
		cpuRequests.Add(*use.container.Resources.Requests.Cpu())
		memoryRequests.Add(*use.container.Resources.Requests.Memory())

		daemonCPU := use.daemon.cpu - earlier.daemon.cpu
		if use.daemon.pid != 0 {
			add("daemons", daemonCPU, use.daemon.anon)
			add("daemons/"+use.pod.Labels["app"], daemonCPU, use.daemon.anon)
		}
		for _, group := range []string{"everything-else", "everything-else/" + use.kind()} {
			add(group, max(use.cpu-earlier.cpu-daemonCPU, 0), max(use.memory-use.daemon.anon, 0))
		}
	}

	measured(t, name+"/namespace", fmt.Sprintf("%d pods and %d containers, which request %s CPU and %s", len(pods), len(after), &cpuRequests, mebibytes(memoryRequests.Value())))
	for _, group := range slices.Sorted(maps.Keys(totals)) {
		sum := totals[group]
		measured(t, name+"/namespace/"+group, fmt.Sprintf("%.1fs in %v and %s, in %d containers", sum.cpu.Seconds(), idleTime, mebibytes(sum.memory), sum.containers))
	}
}

// replaceRooksPods edits every daemon's pod. Adopted pods still have Rook's probes and sidecars, which must not count as Castellan's.
func (s *rookSwitch) replaceRooksPods(t *testing.T) {
	s.startWriters(t)
	s.patch(t, `{"spec":{"annotations":{"all":{"e2e":"new-pods"}}}}`)
	s.lab.MustKubectl(t, "-n", ceph.Namespace, "patch", "cephfilesystem/"+fileClass, "--type=merge",
		"-p", `{"spec":{"metadataServer":{"annotations":{"e2e":"new-pods"}}}}`)

	testlab.Until(t, rolloutTimeout, "no pod is Rook's", func(ctx context.Context) error {
		deployments, err := s.deployments(ctx)
		maps.DeleteFunc(deployments, func(_ string, d appsv1.Deployment) bool { return d.Annotations["castellan.ceph.io/adopted"] == "" })
		return errors.Join(err, unless(len(deployments) == 0, "these are: %v", slices.Sorted(maps.Keys(deployments))))
	})
	s.untilSettled(t)
	s.checkWriters(t, "new-pods")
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
	t.Cleanup(func() { <-ended }) //nolint:errcheck // it only waits, in case disrupt ends the test

	disrupt()
	close(disrupted)
	noError(t, <-ended)

	const format = "%.1fs, usually %.1fs"
	measured(t, "switch/"+step+"/longest-until-bound", fmt.Sprintf(format, longest.bound.Seconds(), usual.bound.Seconds()))
	if mount {
		measured(t, "switch/"+step+"/longest-until-written", fmt.Sprintf(format, longest.written.Seconds(), usual.written.Seconds()))
	}
}

// timeVolume creates a block volume, and deletes it again. With mount, a pod writes to it first.
func (s *rookSwitch) timeVolume(ctx context.Context, mount bool) (volumeTimes, error) {
	if !mount {
		return s.timeVolumeOn(ctx, blockClass, "")
	}
	return s.timeVolumeOn(ctx, blockClass, volumeNode("node3"))
}

// timeVolumeOn creates a volume of a class, and deletes it again. Unless node is "", a pod on that node writes to it first.
func (s *rookSwitch) timeVolumeOn(ctx context.Context, class, node string) (took volumeTimes, err error) {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	pvc := ceph.PVC{Namespace: metav1.NamespaceDefault, Name: uniqueName("timed")}
	pvcs := s.lab.Kube().CoreV1().PersistentVolumeClaims(pvc.Namespace)

	begun := time.Now()
	if _, err := pvcs.Create(ctx, smallPVC(pvc, class), metav1.CreateOptions{}); err != nil {
		return took, err
	}
	defer func() { err = errors.Join(err, pvcs.Delete(ctx, pvc.Name, metav1.DeleteOptions{})) }()
	if _, err := s.ceph.WaitBound(ctx, pvc); err != nil {
		return took, err
	}
	took.bound = time.Since(begun)
	if node == "" {
		return took, nil
	}

	if _, err := s.ceph.RunPod(ctx, pvc.Pod(pvc.Name, node, "touch", "written")); err != nil {
		return took, err
	}
	took.written = time.Since(begun)
	return took, s.lab.Kube().CoreV1().Pods(pvc.Namespace).Delete(ctx, pvc.Name, metav1.DeleteOptions{})
}

func smallPVC(pvc ceph.PVC, class string) *corev1.PersistentVolumeClaim {
	return &corev1.PersistentVolumeClaim{
		Namespace: pvc.Namespace, Name: pvc.Name,
		Spec: corev1.PersistentVolumeClaimSpec{
			StorageClassName: &class,
			AccessModes:      []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce},
			Resources:        corev1.VolumeResourceRequirements{Requests: corev1.ResourceList{corev1.ResourceStorage: resource.MustParse("128Mi")}},
		},
	}
}
