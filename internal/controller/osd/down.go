package osd

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/cluster/downtime"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/view"
	"github.com/castellan-storage/castellan/internal/daemons/rollout"
	"github.com/castellan-storage/castellan/internal/health"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/kube/diagnose"
	"github.com/castellan-storage/castellan/internal/osd/inventory"
	"github.com/castellan-storage/castellan/internal/osd/reports"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

// This file explains why an OSD that should run is down.

// restartTime is how long a pod may fail, or run without its OSD being up, before that counts as more than a restart.
const restartTime = time.Minute

// downOSD is what is known about one OSD that is down.
type downOSD struct {
	inventory.OSD
	id       int
	cl       *cephv1.CephCluster
	observed *DaemonObserved
	// pod is the OSD's newest pod, or nil. node is the name of the OSD's node, or "" for a portable OSD that has none.
	pod  *corev1.Pod
	node string
	// downFor is how long the OSD has been trying to run.
	downFor time.Duration
}

// causesOfDownOSD lists the possible causes. Each returns nil if it does not apply, and hides those that follow it.
var causesOfDownOSD = []func(downOSD) *cephv1.Problem{downOSD.nodeAway, downOSD.diskMissing, downOSD.volumeMissing, downOSD.podFails, downOSD.notBooting}

// downOSD collects what is known about OSD id, which has a Deployment.
func (s *DaemonObserved) downOSD(cl *cephv1.CephCluster, id int) downOSD {
	osd := downOSD{OSD: s.OSDs[id], id: id, cl: cl, observed: s}
	osd.node = osd.CurrentDisk().Node
	if pods := s.DownPods[id]; len(pods) > 0 {
		osd.pod = new(slices.MaxFunc(pods, func(a, b corev1.Pod) int { return a.CreationTimestamp.Compare(b.CreationTimestamp.Time) }))
		osd.node = cmp.Or(osd.pod.Spec.NodeName, osd.node)
	}
	_, nodeReadySince := kube.NodeReadiness(s.Nodes[osd.node])
	osd.downFor = s.Now.Sub(view.FailingSince(osd.Workload.Deployment, s.DownPods[id], &nodeReadySince))
	return osd
}

// nextCheck returns when to look at the OSDs again: after a minute, or as soon as one is down for longer than a restart takes.
func (s *DaemonObserved) nextCheck(cl *cephv1.CephCluster) time.Duration {
	next := time.Minute
	for id := range s.DownPods {
		if left := restartTime - s.downOSD(cl, id).downFor; left > 0 {
			next = min(next, left)
		}
	}
	return next
}

// whyDown returns why OSD id, which has a Deployment, is down. The result's severity is Waiting unless a person must act.
func (s *DaemonObserved) whyDown(cl *cephv1.CephCluster, id int) *cephv1.Problem {
	osd := s.downOSD(cl, id)
	for _, cause := range causesOfDownOSD {
		if problem := cause(osd); problem != nil {
			return problem
		}
	}
	return &cephv1.Problem{Severity: cephv1.Waiting, Message: "it is starting"}
}

// awaitsOldPod reports whether the OSD's disk has moved away from a node that is down. Kubernetes starts the new pod only once the
// old one has stopped, which that node never confirms.
func (o downOSD) awaitsOldPod() bool {
	nodes := o.observed.Nodes
	return !o.Workload.OnPVC && kube.NodeReady(nodes[o.CurrentDisk().Node]) && !kube.NodeReady(nodes[o.node])
}

// oldPodProblem leaves the deletion to the user, because a node that is only cut off may still write to a disk that both nodes can reach.
func (o downOSD) oldPodProblem() cephv1.Problem {
	return cephv1.Problem{
		Reason:  spec.ReasonOldPodRemains,
		Message: fmt.Sprintf("the disk of osd.%d is now in node %s, but its old pod cannot stop on node %s, which is not ready", o.id, o.CurrentDisk().Node, o.node),
		Remedy: advice.Do("only if %s is off or can no longer reach the disk, delete that pod", o.node).
			Kubectl(o.cl.Namespace, "delete pod %s --force", o.pod.Name),
	}
}

func (o downOSD) nodeAway() *cephv1.Problem {
	switch {
	case o.node == "" || kube.NodeReady(o.observed.Nodes[o.node]):
		return nil
	case slices.Contains(downtime.Nodes(o.cl), o.node):
		return &cephv1.Problem{Severity: cephv1.Waiting, Message: "its node " + o.node + " is in maintenance"}
	}
	return &cephv1.Problem{
		Severity: cephv1.Blocked, Message: "its node " + o.node + " is not ready",
		Remedy: advice.Do("bring node %s back", o.node).
			Then("only if it is gone for good, remove it with its OSDs").Plugin(o.cl.Namespace, "node remove %s", o.node),
	}
}

func (o downOSD) diskMissing() *cephv1.Problem {
	report := o.observed.Reports[spec.StatusMap(o.node)]
	disk := o.CurrentDisk().Data
	if o.Workload.OnPVC || report == nil {
		return nil
	}

	// The user may have pulled the wrong disk, so the remedy is left to the condition DiskSwapped, which considers that.
	swaps, _ := reports.Swaps(report) // an unreadable report shows no swap
	if swaps.Swapped[o.id].UUID == o.Ceph.UUID {
		return &cephv1.Problem{Severity: cephv1.Waiting, Message: "its disk has been swapped"}
	}

	if !view.DiskGone(report, disk) {
		return nil
	}
	return &cephv1.Problem{
		Severity: cephv1.Blocked, Message: fmt.Sprintf("node %s no longer has its disk (serial %s)", o.node, disk.Serial),
		Remedy: advice.Do("if the disk still works, reconnect it").Otherwise(o.replace("replace it")),
	}
}

func (o downOSD) volumeMissing() *cephv1.Problem {
	volumes := o.Workload.Record.Volumes
	if volumes == nil {
		return nil
	}

	// The old PVCs are kept unless the OSD has been drained, so this remedy loses nothing if the volume was only unreachable.
	replace := o.replace("if the volume is gone for good, give the OSD a new one")
	for _, name := range volumes.All() {
		if pvc := o.observed.Sets.PVCs[name]; pvc != nil && pvc.Status.Phase == corev1.ClaimLost {
			return &cephv1.Problem{Severity: cephv1.Blocked, Message: "the volume of its PVC " + name + " is gone", Remedy: replace}
		}
	}

	failure := o.observed.VolumeFailures[o.id]
	if failure == "" {
		return nil
	}

	// A volume that moves with its pod fails to attach for a while, too.
	problem := &cephv1.Problem{Severity: o.blockedUnlessRestarting()}
	if volumeNotFound.MatchString(failure) {
		problem.Message = fmt.Sprintf("the volume of its PVC %s is missing on node %s: %s", volumes.Data, o.node, failure)
		problem.Remedy = replace
		return problem
	}
	problem.Message = fmt.Sprintf("its pod cannot get its volumes on node %s: %s", o.node, failure)
	problem.Remedy = advice.Do("read the pod's events").Kubectl(o.cl.Namespace, "describe pod %s", o.pod.Name)
	return problem
}

// volumeNotFound matches the errors of the kubelet and of CSI drivers which say that a volume does not exist. Something else
// that is not found, such as the driver or its socket, says nothing about the volume.
var volumeNotFound = regexp.MustCompile(`(?i)no such device|/dev/\S+ no such file|volume\.?notfound|could not find (volume|disk)|` +
	`\b(volume|disk|device|path)( \S+)? (was not found|not found|does not exist)`)

func (o downOSD) podFails() *cephv1.Problem {
	problem := diagnose.Deployment(o.Workload.Deployment, o.observed.DownPods[o.id])
	if problem == nil {
		return nil
	}

	// Without a known cause, the pod may only have started while its predecessor still had the disk.
	if len(problem.Remedy) > 0 {
		problem.Severity = cephv1.Blocked
		return problem
	}
	problem.Severity = o.blockedUnlessRestarting()
	problem.Remedy = advice.Do("read its log").Kubectl(o.cl.Namespace, "logs deployment/%s --all-containers --ignore-errors", spec.Name(o.id)).
		And(o.replace("only if that shows a failed disk, replace it"))
	return problem
}

// notBooting explains an OSD that is down although nothing is known to be wrong with its pod.
func (o downOSD) notBooting() *cephv1.Problem {
	if noUp := o.observed.KeptDown[o.id]; noUp != nil {
		return &cephv1.Problem{Severity: cephv1.Blocked, Message: noUp.Message, Remedy: noUp.Remedy}
	}

	runs := o.pod != nil && o.pod.Status.Phase == corev1.PodRunning && o.pod.DeletionTimestamp == nil
	if !runs || o.downFor < restartTime || rollout.AwaitsStartupProbe(o.Workload.Deployment, o.observed.DownPods[o.id]) {
		return nil
	}

	remedy := advice.Do("check the network of node %s: %s must be open to all nodes, with the same MTU; if they are, the node or its disk is stalling",
		o.node, advice.Text(health.OSDPorts))
	if hours := o.cl.Spec.Storage.FlappingRestartIntervalHours; hours > 0 {
		remedy = remedy.Then("spec.storage.flappingRestartIntervalHours keeps a flapping OSD down for %d hours; to end that pause, delete its pod", hours).
			Kubectl(o.cl.Namespace, "delete pod %s", o.pod.Name)
	}
	return &cephv1.Problem{Severity: cephv1.Blocked, Message: "its pod runs on node " + o.node + ", but Ceph does not hear from it", Remedy: remedy}
}

func (o downOSD) replace(step advice.Text) advice.Remedy {
	return advice.Do(step).Plugin(o.cl.Namespace, "osd replace %d", o.id)
}

func (o downOSD) blockedUnlessRestarting() cephv1.Severity {
	if o.downFor < restartTime {
		return cephv1.Waiting
	}
	return cephv1.Blocked
}

const (
	// maxVolumeFailure limits the kubelet's text in a problem, in bytes.
	maxVolumeFailure = 300
	// maxEventReads limits the lists of events in one reconcile. Events are not cached, and the status has only a few problems.
	maxEventReads = 10
)

// readVolumeFailures sets observed.VolumeFailures. Only an event says that a pod cannot get its volume.
func (c *Daemons) readVolumeFailures(ctx context.Context, observed *DaemonObserved) {
	observed.VolumeFailures = map[int]string{}
	ids := slices.DeleteFunc(slices.Sorted(maps.Keys(observed.DownPods)), func(id int) bool {
		pod := &observed.DownPods[id][0]
		return !observed.OSDs[id].Workload.OnPVC || pod.Spec.NodeName == "" || diagnose.Started(pod)
	})

	for _, id := range ids[:min(len(ids), maxEventReads)] {
		pod := &observed.DownPods[id][0]
		events, err := kube.List(ctx, c.Live, &corev1.EventList{}, client.InNamespace(pod.Namespace), client.MatchingFields{"involvedObject.uid": string(pod.UID)})
		if err != nil {
			// The events only explain, so the OSDs are reconciled without them.
			log.FromContext(ctx).Error(err, "cannot list the events of a pod", "pod", pod.Name)
			return
		}
		for _, event := range events.Items {
			if event.Reason == "FailedMapVolume" || event.Reason == "FailedAttachVolume" {
				observed.VolumeFailures[id] = kit.Clip(event.Message, maxVolumeFailure)
			}
		}
	}
}
