// Package diagnose explains why a pod does not run and which field changes that. It is pure.
//
// Every function finds nothing in a pod that runs, has succeeded or is starting normally. Results
// omit counters and timestamps, so that an unchanged problem causes no status write.
package diagnose

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/mon/monmap"
)

// fields says where the user configures a type of pod. Each value is a phrase for a remedy, such as "spec.placement.mon".
type fields struct{ placement, resources, metadata, probes, image advice.Text }

const cephImage = "spec.cephVersion.image"

// fieldsOf returns the spec fields that configure the pod with these labels.
func fieldsOf(labels map[string]string) fields {
	app := strings.TrimPrefix(labels["app"], "rook-ceph-")
	daemon := names.DaemonOfApp(labels["app"])

	// The first match wins: the pod of a device set also has the app label of an OSD or of a prepare Job.
	switch {
	case strings.Contains(app, ".csi.ceph.com-"): // a CSI driver
		plugin := advice.Text("spec.nodePlugin")
		if strings.HasSuffix(app, "-ctrlplugin") {
			plugin = "spec.controllerPlugin"
		}
		return fields{
			placement: plugin + ".affinity and tolerations of the Driver",
			resources: plugin + ".resources of the Driver",
			metadata:  plugin + " of the Driver",
			probes:    "spec.liveness of the Driver",
			image:     "spec.imageSet of the Driver or the operator chart's value csi",
		}
	case labels[names.DeviceSetLabel] != "":
		result := fieldsOf(map[string]string{"app": labels["app"]})
		of := " of the device set " + advice.Name(labels[names.DeviceSetLabel])
		result.placement = "the placement and StorageClass" + of
		if app == "osd" {
			result.resources = "the resources" + of
		}
		return result
	case daemon.OwnerKind != "": // a daemon of another resource than the CephCluster, such as an MDS
		return childFields(daemon, labels)
	case app == "ceph-cosi-driver":
		return fields{
			placement: "spec.placement",
			resources: "spec.resources",
			metadata:  "the CephCOSIDriver",
			probes:    "the driver's log",
			image:     "spec.image and spec.objectProvisionerImage",
		}
	case app == "detect-version" || app == "image-facts" || app == "network-check" || app == "store-check":
		return clusterFields("cmdreporter", "cmd-reporter")
	case strings.HasPrefix(app, "osd-"):
		return clusterFields("prepareosd", "prepareosd")
	case app == "operator":
		const of = " in the values of the chart rook-ceph"
		return fields{
			placement: "nodeSelector and tolerations" + of,
			resources: "resources" + of,
			metadata:  "annotations and priorityClassName" + of,
			probes:    "the operator's log",
			image:     "image" + of,
		}
	case !strings.HasPrefix(labels["app"], "rook-"): // an application
		const of = " in the pod's template"
		return fields{
			placement: "the nodeSelector, affinity and tolerations" + of,
			resources: "the pod's template",
			metadata:  "the pod's template",
			probes:    "the probes" + of,
			image:     "the image" + of,
		}
	}
	return clusterFields(advice.Name(app), advice.Name(app))
}

// clusterFields returns the fields of a CephCluster for a pod that has resourcesKey in spec.resources, and key in the other maps.
func clusterFields(key, resourcesKey advice.Text) fields {
	return fields{
		placement: "spec.placement." + key,
		resources: "spec.resources." + resourcesKey,
		metadata:  "the key " + key + " or all of spec.annotations, spec.labels and spec.priorityClassNames",
		probes:    "spec.healthCheck.livenessProbe and startupProbe",
		image:     cephImage,
	}
}

// childFields returns the fields of the child resource that runs a daemon.
func childFields(daemon names.Daemon, labels map[string]string) fields {
	of := advice.Format(" of the %s", daemon.OwnerKind)
	if daemon.OwnerLabel != "" {
		of = advice.Format(" of %s %s", daemon.OwnerKind, labels[daemon.OwnerLabel])
	}
	spec := advice.Text(daemon.Spec)

	result := fields{
		placement: spec + ".placement" + of,
		resources: spec + ".resources" + of,
		metadata:  spec + of,
		probes:    "the daemon's log",
		image:     cephImage,
	}

	if daemon.Spec == "spec" {
		result.metadata = "the spec" + of
	}
	if daemon.Probes != "" {
		result.probes = advice.Text(daemon.Probes) + of
	}
	if daemon.OwnImage {
		result.image = spec + ".image" + of
	}
	return result
}

// Diagnosis is why a pod does not run. The zero value means that nothing is known to be wrong.
type Diagnosis struct {
	Pod string
	// Problem continues a sentence that starts with the pod.
	Problem string
	// Remedy is empty unless the cause is known.
	Remedy advice.Remedy
	// Crashed names the container that has exited with an error of its own, if that is the problem.
	Crashed string

	// Explained is true if Problem names the known cause of that exit. A line of the log would then add nothing.
	Explained bool
}

// ReasonPodNotRunning is the reason of the problems of this package. They have no severity, which depends on what the pod is for.
const ReasonPodNotRunning = "PodNotRunning"

// AsProblem returns the diagnosis as a problem, or nil if nothing is known to be wrong.
func (d Diagnosis) AsProblem() *cephv1.Problem {
	if d.Problem == "" {
		return nil
	}
	return &cephv1.Problem{Reason: ReasonPodNotRunning, Message: "pod " + d.Pod + " " + d.Problem, Remedy: d.Remedy}
}

// Pod returns the result of Inspect as a problem, or nil if nothing is known to be wrong.
func Pod(p *corev1.Pod) *cephv1.Problem { return Inspect(p).AsProblem() }

// Inspect explains why a pod is unschedulable, evicted, or has a container that does not run.
func Inspect(pod *corev1.Pod) Diagnosis {
	if pod.DeletionTimestamp != nil || pod.Status.Phase == corev1.PodSucceeded {
		return Diagnosis{}
	}
	if kube.IsUnschedulable(pod) {
		return explainUnschedulable(pod, kube.PodCondition(pod, corev1.PodScheduled).Message)
	}

	if pod.Status.Phase == corev1.PodFailed && pod.Status.Reason != "" {
		problem := fmt.Sprintf("was stopped by node %s: %s: %s", pod.Spec.NodeName, pod.Status.Reason, clean(pod.Status.Message))
		return Diagnosis{Pod: pod.Name, Problem: problem, Remedy: do("check the node and " + fieldsOf(pod.Labels).resources)}
	}

	for _, list := range [][]corev1.ContainerStatus{pod.Status.InitContainerStatuses, mainFirst(pod)} {
		for i := range list {
			if d := inspectContainer(pod, &list[i]); d.Problem != "" {
				return d
			}
		}
	}

	if LostSandbox(pod) {
		problem := "lost its sandbox while it started, probably because node " + pod.Spec.NodeName + " restarted"
		return Diagnosis{Pod: pod.Name, Problem: problem, Remedy: do("delete the pod").Kubectl(pod.Namespace, "delete pod %s", pod.Name)}
	}
	return Diagnosis{}
}

// explainUnschedulable explains the scheduler's message about a pod that fits no node.
func explainUnschedulable(pod *corev1.Pod, message string) Diagnosis {
	cause, _, _ := strings.Cut(message, " preemption:")
	cause = strings.TrimSuffix(cause, " no new claims to deallocate,")
	spec := fieldsOf(pod.Labels)

	// A canary is the pod with which the operator finds a node for a new mon.
	isMonCanary := pod.Labels[names.MonCanaryLabel] != ""

	// The message has a reason for each group of nodes, so the order of the cases decides which one gets the remedy.
	const uncordon = "uncordon the cordoned nodes when their maintenance is over"
	remedy := "check the nodes and " + spec.placement
	switch {
	case strings.Contains(cause, "Insufficient"):
		remedy = "free capacity or lower the requests in " + spec.resources
	case strings.Contains(cause, "PersistentVolumeClaim"):
		remedy = "check the volumeClaimTemplate and its StorageClass"
	case strings.Contains(cause, "free ports") && isMonCanary: // the pod in the way is usually another mon
		remedy = "add a node, lower spec.mon.count or change " + spec.placement + ": each mon needs its own node with " + portsOf(pod.Spec.Containers...) + " free"
	case strings.Contains(cause, "free ports"):
		remedy = "stop the pod that has " + portsOf(pod.Spec.Containers...) + ", or " + portRemedy(pod.Labels)
	case strings.Contains(cause, "were unschedulable"):
		remedy = uncordon
	case isMonCanary: // its node affinity excludes the nodes of the other mons
		remedy = "add a node, lower spec.mon.count or change " + spec.placement + ": a new mon needs a node without one"
	case strings.Contains(cause, "anti-affinity"):
		remedy = "add a node, or check the daemon's count and " + spec.placement
	}

	// A pod that is free to move may lack room or ports only because its usual node is cordoned.
	pinned := pod.Spec.NodeSelector[corev1.LabelHostname] != ""
	nodesAreTaken := strings.Contains(cause, "Insufficient") || strings.Contains(cause, "free ports")
	if nodesAreTaken && !pinned && strings.Contains(cause, "were unschedulable") {
		remedy = uncordon + ", or " + remedy
	}
	return Diagnosis{Pod: pod.Name, Problem: "is unschedulable: " + clean(cause), Remedy: do(remedy)}
}

// mainFirst returns the statuses of a pod's containers, beginning with the first of its spec. The kubelet sorts them
// by name, and sidecars fail as a consequence when the main container does.
func mainFirst(p *corev1.Pod) []corev1.ContainerStatus {
	statuses := p.Status.ContainerStatuses
	if len(p.Spec.Containers) == 0 {
		return statuses
	}

	i := slices.IndexFunc(statuses, func(s corev1.ContainerStatus) bool { return s.Name == p.Spec.Containers[0].Name })
	if i <= 0 {
		return statuses
	}
	return slices.Concat(statuses[i:i+1], statuses[:i], statuses[i+1:])
}

// ReleaseVolumes says how to make Kubernetes detach the volumes of an unreachable node.
func ReleaseVolumes(node string) advice.Remedy {
	return do("make sure that the machine is off, then run").Command("kubectl taint node %s "+corev1.TaintNodeOutOfService+"=nodeshutdown:NoExecute", node)
}

// LostSandbox reports whether a pod with restartPolicy Never lost its sandbox after one container had ended and before the
// next began. The kubelet creates no new sandbox, and since no container has failed, it leaves the pod pending.
func LostSandbox(p *corev1.Pod) bool {
	noSandbox := kube.PodCondition(p, corev1.PodReadyToStartContainers).Status == corev1.ConditionFalse
	initEnded := slices.ContainsFunc(p.Status.InitContainerStatuses, func(s corev1.ContainerStatus) bool { return s.State.Terminated != nil })
	return p.Spec.RestartPolicy == corev1.RestartPolicyNever && p.Status.Phase == corev1.PodPending && noSandbox && initEnded
}

// Misconfigured reports whether a pod fails for a reason that lies in its specification: it fits no node,
// its image or a reference is missing, or it runs out of memory.
func Misconfigured(p *corev1.Pod) bool {
	unschedulable := kube.PodCondition(p, corev1.PodScheduled).Reason == corev1.PodReasonUnschedulable
	misconfigured := func(s corev1.ContainerStatus) bool {
		waiting := cmp.Or(s.State.Waiting, &corev1.ContainerStateWaiting{}).Reason
		end := cmp.Or(s.State.Terminated, s.LastTerminationState.Terminated, &corev1.ContainerStateTerminated{})
		return !s.Ready && (strings.Contains(waiting, "Image") || waiting == "CreateContainerConfigError" || end.Reason == "OOMKilled")
	}
	return unschedulable || slices.ContainsFunc(slices.Concat(p.Status.InitContainerStatuses, p.Status.ContainerStatuses), misconfigured)
}

// Started reports whether any container of a pod has ever run. Without its network or a volume, none does.
func Started(p *corev1.Pod) bool {
	return p.Status.Phase == corev1.PodRunning || slices.ContainsFunc(p.Status.InitContainerStatuses, func(s corev1.ContainerStatus) bool {
		return s.State.Running != nil || s.State.Terminated != nil || s.LastTerminationState.Terminated != nil
	})
}

// The exit code of a process that a signal has ended is 128 plus the signal's number.
const (
	exitSIGABRT = 134
	exitSIGKILL = 137
	exitSIGSEGV = 139
	exitSIGTERM = 143
)

// containerFields is fieldsOf for one container of a pod. Some helper containers have their own image or resources.
func containerFields(p *corev1.Pod, container string) fields {
	f := fieldsOf(p.Labels)
	switch container {
	case "copy-castellan-node", "encryption-kms-get-kek":
		f.image = "the operator's image"
	case "log-collector":
		f.resources = "spec.resources.logcollector"
	}
	return f
}

// inspectContainer explains why a container cannot start, or why it has ended.
func inspectContainer(pod *corev1.Pod, status *corev1.ContainerStatus) Diagnosis {
	if status.Ready {
		return Diagnosis{}
	}

	spec := containerFields(pod, status.Name)
	waiting := cmp.Or(status.State.Waiting, &corev1.ContainerStateWaiting{})
	cannotStart := !slices.Contains([]string{"", "PodInitializing", "ContainerCreating", "CrashLoopBackOff"}, waiting.Reason)
	if cannotStart {
		return explainStartFailure(pod, status.Name, waiting, spec.image)
	}

	end := cmp.Or(status.State.Terminated, status.LastTerminationState.Terminated)
	finished := end != nil && end.ExitCode == 0 && end.Reason != "OOMKilled" && waiting.Reason != "CrashLoopBackOff"
	if finished {
		return Diagnosis{}
	}
	return explainEnd(pod, status.Name, end)
}

// LastRestart explains the most recent restart of any container of a pod, and returns when that container ended.
// It ignores restarts that were caused by a restart of the whole node.
func LastRestart(p *corev1.Pod) (latest Diagnosis, at time.Time) {
	for _, s := range p.Status.ContainerStatuses {
		end := s.LastTerminationState.Terminated
		diagnosis := explainEnd(p, s.Name, end)
		if diagnosis.Problem != "" && end.FinishedAt.After(at) && !startedOverSince(p, end.FinishedAt.Time) {
			latest = diagnosis
			at = end.FinishedAt.Time
		}
	}
	return latest, at
}

// startedOverSince reports whether a pod got a new sandbox after a time, as it does when its node restarts.
// Only then do its init containers run again.
func startedOverSince(p *corev1.Pod, at time.Time) bool {
	initRanAgain := slices.ContainsFunc(p.Status.InitContainerStatuses, func(s corev1.ContainerStatus) bool {
		return s.State.Terminated != nil && s.State.Terminated.StartedAt.After(at)
	})
	return initRanAgain || kube.PodCondition(p, corev1.PodReadyToStartContainers).LastTransitionTime.After(at)
}

// explainEnd explains why a container that should keep running has ended. end may be nil.
func explainEnd(pod *corev1.Pod, container string, end *corev1.ContainerStateTerminated) Diagnosis {
	spec := containerFields(pod, container)
	switch {
	case end == nil:
		return Diagnosis{}
	case end.Reason == "Unknown": // the node restarted
		return Diagnosis{}
	case end.Reason == "OOMKilled":
		return Diagnosis{Pod: pod.Name, Problem: "ran out of memory in container " + container, Remedy: do("raise the memory in " + spec.resources)}
	case end.ExitCode == 0, end.ExitCode == exitSIGKILL, end.ExitCode == exitSIGTERM:
		return Diagnosis{
			Pod:     pod.Name,
			Problem: fmt.Sprintf("stopped in container %s with exit code %d, probably because a probe failed or memory ran out", container, end.ExitCode),
			Remedy:  do("check " + spec.probes + ", and " + spec.resources),
		}
	}

	if problem, remedy := explainKnownCrash(pod, container, end); problem != "" {
		return Diagnosis{Pod: pod.Name, Problem: problem, Remedy: remedy, Crashed: container, Explained: true}
	}
	problem, remedy := describeCrash(pod, container, end, spec.image)
	return Diagnosis{Pod: pod.Name, Problem: problem, Remedy: remedy, Crashed: container}
}

// explainStartFailure explains a container that the kubelet cannot create. image is the field that sets its image.
func explainStartFailure(p *corev1.Pod, container string, waiting *corev1.ContainerStateWaiting, image advice.Text) Diagnosis {
	diagnosis := Diagnosis{Pod: p.Name}
	diagnosis.Problem = strings.TrimSuffix("cannot start container "+container+": "+waiting.Reason+": "+clean(waiting.Message), ": ")
	if cause, remedy := Exit(p, container, waiting.Message); cause != "" {
		diagnosis.Problem = "cannot start container " + container + ", because " + cause
		diagnosis.Remedy = remedy
	} else if strings.Contains(waiting.Reason, "Image") {
		diagnosis.Remedy = do("check " + image + " and the ServiceAccount's imagePullSecrets")
	}
	return diagnosis
}

// explainKnownCrash explains a container that has exited with an error of its own. It returns "" if the cause is unknown.
func explainKnownCrash(pod *corev1.Pod, container string, end *corev1.ContainerStateTerminated) (problem string, remedy advice.Remedy) {
	if monmap.Corrupt(end.Message) {
		return "cannot open the mon's store, which is corrupt",
			advice.Do("check the disk of node %s; if the other mons have quorum, the operator sets the store aside and rebuilds it", pod.Spec.NodeName)
	}

	problem, remedy = BindFailure(pod, container, end.Message)
	if problem != "" {
		return problem, remedy
	}

	// Some programs exit before they have written their log, so the exit code is matched like one more line of the log.
	exitLine := fmt.Sprint("exit code ", end.ExitCode)
	if cause, remedy := Exit(pod, container, end.Message+"\n"+exitLine); cause != "" {
		return failedIn(container, end) + ", because " + strings.TrimSuffix(cause, ": "+exitLine), remedy
	}

	if container == "osd" && end.ExitCode == exitSIGABRT && memoryLimitTooLow(pod) {
		return "cannot start, because Ceph aborts with a memory limit below " + leastOSDMemory,
			do("raise the memory limit in " + fieldsOf(pod.Labels).resources + "; 4Gi is usual")
	}
	return "", nil
}

func failedIn(container string, end *corev1.ContainerStateTerminated) string {
	return fmt.Sprintf("failed in container %s with exit code %d", container, end.ExitCode)
}

// describeCrash quotes the log of a crash whose cause is unknown. image is the field that sets the container's image.
func describeCrash(pod *corev1.Pod, container string, end *corev1.ContainerStateTerminated, image advice.Text) (problem string, remedy advice.Remedy) {
	failed := failedIn(container, end)
	problem = strings.TrimSuffix(failed+": "+errorLine(end.Message), ": ")

	isDaemon := container == pod.Labels["ceph_daemon_type"]
	signal := map[int32]string{exitSIGABRT: "an abort", exitSIGSEGV: "a segmentation fault"}[end.ExitCode]
	switch {
	case container == "activate":
		remedy = expandForPod(pod, container, do("reattach the OSD's disk to node {node}").And(replaceDisk))
	case isDaemon && signal != "":
		if !errorWord.MatchString(end.Message) { // Ceph's dump of recent events has displaced the cause
			problem = failed + ", " + signal
		}
		remedy = do("undo the last change of "+image+" or of Ceph's settings, unless it was an upgrade to another release").
			Then("otherwise look for a patch release that fixes the crash, whose report this lists").Plugin(pod.Namespace, "ceph crash ls-new")
	case end.Reason == "StartError":
		remedy = do("check " + image)
	}
	return problem, remedy
}

// leastOSDMemory is the lowest memory limit with which an OSD starts. An OSD takes 80% of its limit as osd_memory_target,
// whose minimum is 896 MiB.
const leastOSDMemory = "1120Mi"

func memoryLimitTooLow(p *corev1.Pod) bool {
	return slices.ContainsFunc(p.Spec.Containers, func(c corev1.Container) bool {
		limit := c.Resources.Limits.Memory()
		return c.Name == "osd" && !limit.IsZero() && limit.Cmp(resource.MustParse(leastOSDMemory)) < 0
	})
}

// Deployment explains why a Deployment has no running pod. pods may include unrelated ones.
func Deployment(d *appsv1.Deployment, pods []corev1.Pod) *cephv1.Problem {
	for _, c := range d.Status.Conditions {
		if c.Type == appsv1.DeploymentReplicaFailure && c.Status == corev1.ConditionTrue {
			return new(Denied("the pod of Deployment "+d.Name, d.Spec.Template.Labels, c.Message))
		}
	}

	if d.Spec.Selector == nil {
		return nil
	}
	selector := labels.SelectorFromValidatedSet(d.Spec.Selector.MatchLabels)
	return inspectNewest(pods, func(p *corev1.Pod) bool { return selector.Matches(labels.Set(p.Labels)) }).AsProblem()
}

// Job explains why a Job's latest pod does not run. pods may include unrelated ones. A denied pod
// leaves only an event: see Event.
func Job(j *batchv1.Job, pods []corev1.Pod) Diagnosis {
	return inspectNewest(pods, func(p *corev1.Pod) bool {
		return slices.ContainsFunc(p.OwnerReferences, func(r metav1.OwnerReference) bool { return r.UID == j.UID })
	})
}

// inspectNewest inspects the newest pod that matches. Failed pods are kept after they have been replaced.
func inspectNewest(pods []corev1.Pod, match func(*corev1.Pod) bool) Diagnosis {
	var newest *corev1.Pod
	for i := range pods {
		p := &pods[i]
		if !match(p) {
			continue
		}
		if newest == nil || isNewer(p, newest) {
			newest = p
		}
	}
	if newest == nil {
		return Diagnosis{}
	}
	return Inspect(newest)
}

// isNewer reports whether a was created after b. Within one second, the name decides.
func isNewer(a, b *corev1.Pod) bool {
	return cmp.Or(a.CreationTimestamp.Compare(b.CreationTimestamp.Time), cmp.Compare(a.Name, b.Name)) > 0
}

// Event explains the failures that Kubernetes reports only as an event on a Job or a pod.
func Event(e *corev1.Event, podLabels map[string]string) *cephv1.Problem {
	diagnosis := Diagnosis{Pod: e.InvolvedObject.Name}
	switch e.Reason {
	case "FailedCreate":
		return new(Denied("the pod of "+e.InvolvedObject.Kind+" "+e.InvolvedObject.Name, podLabels, e.Message))
	case "FailedMount", "FailedAttachVolume":
		diagnosis.Problem = "cannot mount a volume: " + clean(e.Message)
		diagnosis.Remedy = do("for a host path, check spec.dataDirHostPath")
	case "FailedCreatePodSandBox":
		diagnosis.Problem = "cannot be set up: " + clean(e.Message)
		diagnosis.Remedy = do("check the node's network plugin and spec.network")
	}
	return diagnosis.AsProblem()
}

// Denied explains the API server's refusal to create the pod that subject describes.
func Denied(subject string, podLabels map[string]string, refusal string) cephv1.Problem {
	if _, cause, ok := strings.Cut(refusal, "is forbidden: "); ok {
		refusal = cause // without the generated pod name
	}

	spec := fieldsOf(podLabels)
	remedy := do("check " + spec.metadata)
	switch {
	case strings.Contains(refusal, "PodSecurity"):
		remedy = do("label the namespace pod-security.kubernetes.io/enforce=privileged")
	case strings.Contains(refusal, "quota"), strings.Contains(refusal, "usage per"):
		remedy = do("check " + spec.resources + " against the namespace's ResourceQuota and LimitRange")
	case strings.Contains(refusal, "serviceaccount"):
		remedy = do("create the ServiceAccounts in this namespace").Guide("guides/operator.md#manage-other-namespaces")
	}
	return cephv1.Problem{Reason: ReasonPodNotRunning, Message: subject + " was denied: " + clean(refusal), Remedy: remedy}
}

var (
	// logPrefix is the timestamp, thread and level of a Ceph log line, or the header of a line of klog.
	logPrefix = regexp.MustCompile(`^.*?\d{4}-\d\d-\d\dT\S+ [0-9a-f]+ +-?\d+ |^[IWEF]\d{4} [\d:.]+ +\d+ \S+:\d+\] `)
	// stackFrame matches a line of Ceph's backtraces, whose function names often sound like errors.
	stackFrame = regexp.MustCompile(`^ \d+: `)
	errorWord  = regexp.MustCompile(`(?i)error|fail|unable|cannot|denied|assert|caught signal| -1 `)
	cephxKey   = regexp.MustCompile(`A[Qg][A-Za-z0-9+/]{36,}=+`)
)

// errorLine returns the last line of a log that reads like an error, or else the last line.
func errorLine(log string) string {
	lines := strings.Split(strings.TrimSpace(log), "\n")
	found := lines[len(lines)-1]
	for _, line := range lines {
		if errorWord.MatchString(line) && !stackFrame.MatchString(line) {
			found = line
		}
	}
	return quote(found)
}

// clean returns the first line of s, without cephx keys and at most 400 bytes long.
func clean(s string) string {
	s, _, _ = strings.Cut(strings.TrimSpace(s), "\n")
	s = cephxKey.ReplaceAllString(s, "REDACTED")
	return strings.ToValidUTF8(s[:min(len(s), 400)], "")
}
