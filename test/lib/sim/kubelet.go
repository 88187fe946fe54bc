package sim

import (
	"cmp"
	"context"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
)

// process is the main container of a pod.
type process struct {
	// started is zero while it does not run. Its startup probe passes at ready.
	started, ready time.Time
	restarts       int32
	// lastExit is nil until it has ended once.
	lastExit *corev1.ContainerStateTerminated
}

// ReportContainers makes pods report what a kubelet does: when their containers started and became ready, crash loops,
// and restarts after a reboot. Rollouts then wait for their soak, so the world must be stepped and have a Clock.
func (w *World) ReportContainers() {
	if w.processes == nil {
		w.processes = map[types.UID]process{}
	}
}

// SlowStart sets how long a daemon ("osd.3"), or each of a type ("osd"), takes for its future starts. Meanwhile its
// container runs, its startup probe has not passed, and Ceph has it down. It implies ReportContainers.
func (w *World) SlowStart(daemon string, d time.Duration) {
	w.ReportContainers()
	if w.startTimes == nil {
		w.startTimes = map[string]time.Duration{}
	}
	w.startTimes[daemon] = d
}

// EndSlowStarts makes all future starts immediate.
func (w *World) EndSlowStarts() { w.startTimes = nil }

func (w *World) now() time.Time {
	if w.Clock == nil {
		return time.Now()
	}
	return w.Clock()
}

// up reports whether a pod's daemon runs and has finished starting.
func (w *World) up(p *corev1.Pod) bool {
	return w.CanRun(p) && !w.Starting(p)
}

// Starting reports whether a pod's daemon is in a slow start.
func (w *World) Starting(p *corev1.Pod) bool {
	return w.processes != nil && w.now().Before(w.processOf(p).ready)
}

func (w *World) processOf(p *corev1.Pod) process {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.processes[p.UID]
}

// podStatus starts or ends the process of a pod that has its node and images, and writes the pod's status.
func (w *World) podStatus(ctx context.Context, p *corev1.Pod, runs bool) error {
	changed := w.processes != nil && w.moveProcess(p, runs)
	ready := w.condition(p, corev1.PodReady, runs && !w.Starting(p))
	if !changed && conditionOf(p, corev1.PodReady).Status == ready.Status {
		return nil
	}
	conditions := []corev1.PodCondition{w.condition(p, corev1.PodScheduled, true), ready}
	if w.processes != nil {
		conditions = append(conditions, w.condition(p, corev1.PodInitialized, !initFails(p)))
		if w.alive(p) { // otherwise the node controller changes only the condition
			p.Status.ContainerStatuses = w.containerStatuses(p)
		}
	} else if p.Annotations[BrokenAnnotation] != "" {
		exited := corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{ExitCode: 1, Reason: "Error"}}
		p.Status.ContainerStatuses = []corev1.ContainerStatus{{
			Name: p.Spec.Containers[0].Name, RestartCount: 3, State: waitingFor("CrashLoopBackOff"), LastTerminationState: exited,
		}}
	}
	p.Status.Phase = corev1.PodRunning
	p.Status.Conditions = conditions
	if w.fullStatuses {
		w.completeStatus(p)
	}
	return w.c.Status().Update(ctx, p)
}

// moveProcess reports whether a pod's process has started or ended.
func (w *World) moveProcess(p *corev1.Pod, runs bool) bool {
	w.mu.Lock()
	before, known := w.processes[p.UID]
	w.mu.Unlock()
	next := before
	now := metav1.NewTime(w.now())
	ran := !before.started.IsZero()
	crashLooping := !ran && before.lastExit != nil && before.lastExit.Reason == "Error"
	switch {
	case runs && !known && healthy(p): // from before ReportContainers
		next.started = p.CreationTimestamp.Time
	case runs && !ran:
		next.started = now.Time
		next.ready = now.Add(cmp.Or(w.startTimes[daemonOf(p)], w.startTimes[p.Labels["ceph_daemon_type"]]))
	case runs:
		return false
	case !w.alive(p) && ran:
		exit := &corev1.ContainerStateTerminated{ExitCode: 255, Reason: "Unknown", StartedAt: metav1.NewTime(before.started), FinishedAt: now}
		next = process{restarts: before.restarts + 1, lastExit: exit}
	case initFails(p):
		next = process{}
	case w.alive(p) && !crashLooping:
		exit := &corev1.ContainerStateTerminated{ExitCode: 1, Reason: "Error", StartedAt: now, FinishedAt: now}
		next = process{restarts: before.restarts + 3, lastExit: exit}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.processes[p.UID] = next
	return next != before
}

// containerStatuses has the status of the main container.
func (w *World) containerStatuses(p *corev1.Pod) []corev1.ContainerStatus {
	process := w.processOf(p)
	status := corev1.ContainerStatus{Name: p.Spec.Containers[0].Name, Image: p.Spec.Containers[0].Image, RestartCount: process.restarts}
	status.LastTerminationState.Terminated = process.lastExit
	switch {
	case initFails(p):
		status.State = waitingFor("PodInitializing")
	case process.started.IsZero():
		status.State = waitingFor("CrashLoopBackOff")
	default:
		status.State.Running = &corev1.ContainerStateRunning{StartedAt: metav1.NewTime(process.started)}
		status.Ready = !w.Starting(p)
	}
	status.Started = new(status.Ready)
	return []corev1.ContainerStatus{status}
}

func waitingFor(reason string) corev1.ContainerState {
	return corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: reason}}
}

func initFails(p *corev1.Pod) bool {
	return slices.ContainsFunc(p.Status.InitContainerStatuses, func(s corev1.ContainerStatus) bool { return s.State.Waiting != nil })
}

func (w *World) alive(p *corev1.Pod) bool {
	n := w.node(p.Spec.NodeName)
	return n != nil && n.Alive
}

// condition returns a pod's next condition, which with ReportContainers has the time of its last transition. A pod
// that is not ready always says since when.
func (w *World) condition(p *corev1.Pod, kind corev1.PodConditionType, holds bool) corev1.PodCondition {
	next := corev1.PodCondition{Type: kind, Status: corev1.ConditionFalse}
	if holds {
		next.Status = corev1.ConditionTrue
	}
	if w.processes == nil && (holds || kind != corev1.PodReady) {
		return next
	}
	next.LastTransitionTime = metav1.NewTime(w.now())
	before := conditionOf(p, kind)
	initializedEarlier := kind == corev1.PodInitialized && healthy(p)
	if before.Status == next.Status || initializedEarlier {
		next.LastTransitionTime = cmp.Or(before.LastTransitionTime, p.CreationTimestamp)
	}
	return next
}

// conditionOf returns the zero value if the pod lacks the condition.
func conditionOf(p *corev1.Pod, kind corev1.PodConditionType) corev1.PodCondition {
	for _, c := range p.Status.Conditions {
		if c.Type == kind {
			return c
		}
	}
	return corev1.PodCondition{}
}
