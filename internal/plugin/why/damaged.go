package why

import (
	"cmp"
	"fmt"
	"io"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/ceph/pg"
	"github.com/castellan-storage/castellan/internal/ceph/status"
	"github.com/castellan-storage/castellan/internal/kube/diagnose"
	"github.com/castellan-storage/castellan/internal/names"
)

// This file searches containers' logs for the reasons of crashes, such as a damaged OSD store.

// After a crash, Ceph dumps up to 10,000 recent events, and may do so twice. These limits reach back beyond that.
const (
	crashLogLines = 30000
	crashLogBytes = 16 << 20
)

// applicationLogLines is how many of an application's last lines may have the reason for its exit.
const applicationLogLines = 20

// explainCrash looks in a container's log for the reason of its crash, which the pod's status often lacks. If an OSD's
// store is damaged, the remedy is to rebuild it.
func (q *inquiry) explainCrash(f *Finding, pod *corev1.Pod, diagnosis diagnose.Diagnosis) {
	name := diagnosis.Crashed
	statuses := slices.Concat(pod.Status.InitContainerStatuses, pod.Status.ContainerStatuses)
	container := statuses[slices.IndexFunc(statuses, func(s corev1.ContainerStatus) bool { return s.Name == name })]
	end := cmp.Or(container.State.Terminated, container.LastTerminationState.Terminated)

	// The log of a Ceph daemon is searched for the reason of its crash. That of an application with PVCs is searched only for
	// the known causes of an exit.
	var reason string
	var damaged bool
	switch {
	case isCephDaemon(pod) && name == mainContainer(pod).Name, name == "osd":
		reason, damaged = diagnose.OSDCrash(cmp.Or(q.crashLog(pod, container, crashLogLines), end.Message))
	case !isCephDaemon(pod) && len(pvcsOf(pod)) > 0:
		f.setFromExit(pod, name, q.crashLog(pod, container, applicationLogLines))
	}
	if reason == "" {
		return
	}

	// Unless the store of an OSD is damaged, the reason only improves the message.
	if !damaged || name != "osd" {
		// A failed assertion in the log says less than a cause that the pod's status has shown.
		if !diagnosis.Explained {
			f.Message = "crashes: " + reason
		}
		f.setFromExit(pod, name, reason)
		return
	}
	f.Message = "cannot use its store, which is damaged: " + reason

	f.replaceRemedy(q.rebuildRemedy(pod))
}

// setFromExit gives the finding of a pod the known cause of an exit, if the log of its container shows one.
func (f *Finding) setFromExit(pod *corev1.Pod, container, log string) {
	if cause, remedy := diagnose.Exit(pod, container, log); cause != "" {
		f.setFromLog("crashes, because "+cause, remedy)
	}
}

// setFromLog gives the finding of a pod the cause that its log has shown. A cause that is not certain has no remedy.
func (f *Finding) setFromLog(message string, remedy advice.Remedy) {
	f.Message = message
	f.InProgress = false
	f.transient = false
	if len(remedy) > 0 {
		f.causeFromLog = true
		f.replaceRemedy(remedy)
	}
}

// rebuildRemedy is for the pod of an OSD that has lost its store. A rebuild erases what is left of that, so it is advised only
// once the data is known to be elsewhere.
func (q *inquiry) rebuildRemedy(pod *corev1.Pod) advice.Remedy {
	id := pod.Labels[names.OSDIDLabel]
	switch {
	case q.downInCeph(pod.Namespace, "osd", id) == "" || !q.servesAllData(pod.Namespace):
		return advice.Do("keep its disk as it is, because Ceph is not known to have all data without it: start the other OSDs and the mgr, and ask again")
	case q.hasInconsistentPG(pod.Namespace):
		return advice.Do("keep its disk or PVCs as they are, because they may have the only good copy of an inconsistent PG, and replace them").
			Plugin(pod.Namespace, "osd replace %s", id)
	case pod.Labels[names.PVCLabel] != "":
		return advice.Do("Ceph has all data without it, so rebuild it on new PVCs").Plugin(pod.Namespace, "osd replace %s", id)
	}
	return advice.Do("Ceph has all data without it, so rebuild it on its own disk").Plugin(pod.Namespace, "osd replace %s --same-disk", id)
}

// explainListener replaces the message and the remedy of a daemon that runs and is not ready, if it could not bind its port
// on the host network. A gateway does not exit in that case, and its probe reaches the program that has the port.
func (q *inquiry) explainListener(f *Finding, pod *corev1.Pod) {
	if !isCephDaemon(pod) || !pod.Spec.HostNetwork || !diagnose.Started(pod) {
		return
	}

	name := mainContainer(pod).Name
	const previousRun = false
	if problem, remedy := diagnose.BindFailure(pod, name, q.log(pod, name, previousRun, crashLogLines)); problem != "" {
		f.setFromLog(problem, remedy)
	}
}

// crashLog returns the last lines of a container's last run that has ended, or "" if that cannot be read.
func (q *inquiry) crashLog(p *corev1.Pod, container corev1.ContainerStatus, lines int64) string {
	return q.log(p, container.Name, container.State.Terminated == nil, lines)
}

// log returns the last lines of a container's latest or previous run, or "" if that cannot be read.
func (q *inquiry) log(pod *corev1.Pod, container string, previous bool, lines int64) string {
	if q.Logs == nil {
		return ""
	}

	return q.memoized(fmt.Sprintln("log", pod.Namespace, pod.Name, container, previous, lines), func() string {
		stream, err := q.Logs(q.ctx, pod, &corev1.PodLogOptions{
			Container:  container,
			Previous:   previous,
			TailLines:  &lines,
			LimitBytes: new(int64(crashLogBytes)),
		})
		if err != nil {
			return ""
		}
		defer func() { _ = stream.Close() }()

		log, _ := io.ReadAll(stream) // the beginning of the log may already have the reason
		return string(log)
	})
}

// hasInconsistentPG reports whether a PG that lacks a copy also has copies that differ.
func (q *inquiry) hasInconsistentPG(namespace string) bool {
	return slices.ContainsFunc(q.ceph(namespace).status.PGMap.ByState, func(s status.StateCount) bool {
		return pg.HasState(s.State, "inconsistent") && !pg.HasState(s.State, "clean")
	})
}

// servesAllData reports whether Ceph serves all objects with the OSDs that are up. The operator checks that again, and more
// strictly, before it destroys an OSD.
func (q *inquiry) servesAllData(namespace string) bool {
	inCeph := q.ceph(namespace)
	if !q.mgrAnswers(namespace) {
		return false
	}

	// Ceph can take 15 minutes to notice the loss of a second host, and the PGs look active until then.
	unnoticed := func(other string) bool { return q.downInCeph(namespace, "osd", other) == "" }
	lacking := func(s status.StateCount) bool { return !servesIO(s.State) }
	pgs := inCeph.status.PGMap
	return pgs.UnfoundObjects == 0 && !slices.ContainsFunc(pgs.ByState, lacking) && !slices.ContainsFunc(q.outage(namespace, "osd").ids, unnoticed)
}
