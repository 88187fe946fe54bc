package why

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/version"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/budget"
	"github.com/castellan-storage/castellan/internal/cluster/downtime"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/kube/diagnose"
	"github.com/castellan-storage/castellan/internal/names"
	osdspec "github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/podspec"
)

// The values of scheduling in inquiry.node.
const (
	reportCordon = true
	ignoreCordon = false
)

// node explains a node. A cordon matters only to a pod that has yet to be scheduled.
func (q *inquiry) node(name string, scheduling bool) *Finding {
	// The operator's report comes first, because it also says whether the node's volumes have been fenced.
	if lost := q.lostNode(name); lost != nil {
		return lost
	}

	var n corev1.Node
	f, found := q.get("Node", "", name, &n)
	if f.absent {
		f.replaceRemedy(addOrRemoveNode(q.clusterNamespaceFor(q.target.Namespace), name))
	}
	if !found {
		return f
	}

	if !kube.NodeReady(&n) {
		return f.is(Problem, "not ready").suggest(advice.Do("start the machine; if it runs, restart its kubelet, and check that it reaches the API server"))
	}
	if pressure := plugin.NodePressure(&n); pressure != "" {
		return f.is(Problem, "has %s", pressure).suggest(advice.Do(pressureRemedy(pressure)))
	}
	if scheduling && n.Spec.Unschedulable {
		f.cordoned = true
		return f.is(Problem, "cordoned").suggest(advice.Do("when its maintenance is over").Command("kubectl uncordon %s", name))
	}

	return f.is(OK, "ready")
}

// addOrRemoveNode is the remedy for a node that does not exist. namespace is that of the cluster.
func addOrRemoveNode(namespace, node string) advice.Remedy {
	return advice.Do("add it again").Then("if it is gone for good").Plugin(namespace, "node remove %s", node)
}

func pressureRemedy(conditions string) advice.Text {
	switch {
	case strings.Contains(conditions, string(corev1.NodeDiskPressure)):
		return "free space on its root filesystem, such as old images and logs, but delete nothing in spec.dataDirHostPath"
	case strings.Contains(conditions, string(corev1.NodeNetworkUnavailable)):
		return "repair the pod of the network plugin on this node"
	}
	return "move applications to other nodes, or give them limits"
}

// nodeAndPods explains a node's Ceph pods or, if it is cordoned, what keeps them from being evicted.
func (q *inquiry) nodeAndPods(name string) *Finding {
	f := q.node(name, reportCordon)

	// A node that is down or under pressure is itself the cause, so its pods are not followed.
	if f.State != OK && !f.cordoned {
		return f
	}
	pods := q.listPods(client.HasLabels{names.ClusterLabel}, client.MatchingFields{"spec.nodeName": name})
	if pods.failed() {
		return f.needs(pods.failures...)
	}

	if f.State == OK {
		f.needs(asWarnings(q.reported(q.clusterNamespaceFor(q.target.Namespace), about("node/"+name)))...)
		f.needs(q.runningDaemons(pods.items)...).needs(q.unreadyPods(pods.items)...).needs(q.podsAwaiting(f, name)...)
		return f.needs(q.disksOfNode(name)...).needs(q.driversOfNode(name)...)
	}

	// The node is cordoned, so the question is what holds up its drain.
	for _, pod := range pods.items {
		budgets := q.memoized("budgets "+pod.Namespace, func() []*policyv1.PodDisruptionBudget {
			return q.list[*policyv1.PodDisruptionBudget](&policyv1.PodDisruptionBudgetList{}, client.InNamespace(pod.Namespace)).itemsFor(f)
		})

		for _, pdb := range budgets {
			selector, err := metav1.LabelSelectorAsSelector(pdb.Spec.Selector)
			covers := err == nil && selector.Matches(labels.Set(pod.Labels))
			if covers && pdb.Status.DisruptionsAllowed == 0 {
				use := ""
				if pdb.Name == budget.OSDPDB {
					use = q.budgetUse(pod.Namespace)
				}
				f.needs(newFinding("PodDisruptionBudget "+pdb.Name).is(Problem, "blocks the eviction of pod %s%s", pod.Name, use).
					suggest(advice.Do("wait until Ceph has recovered from the previous disruption")).needs(q.cluster(pod.Namespace)))
			}
		}
	}
	return f
}

// driversOfNode explains the node plugins on a node that have something to report. A node need not have any.
func (q *inquiry) driversOfNode(node string) []*Finding {
	all := q.drivers()
	found := slices.Clone(all.failures)
	for _, driver := range all.items {
		if f := q.withNodePlugins(newFinding("CSI driver "+driver.Name), driver, node); !f.absent {
			found = append(found, f.nilIfOK())
		}
	}
	return found
}

// unreadyPods explains the pods that are not ready. For a flapping OSD it reports the flapping instead, because the pod's
// restarts only result from that.
func (q *inquiry) unreadyPods(pods []*corev1.Pod) []*Finding {
	return explainFew(unready(pods), func(pod *corev1.Pod) *Finding {
		if flap := q.flappingNow(pod); flap != nil {
			return flap
		}
		return q.pod(pod)
	})
}

// podsAwaiting explains the Ceph pods that must run on a node and are not scheduled.
func (q *inquiry) podsAwaiting(f *Finding, name string) []*Finding {
	var node corev1.Node
	q.get("Node", "", name, &node) // if this fails, the node has no label that a pod could select

	pending := q.listPods(client.HasLabels{names.ClusterLabel}, client.MatchingFields{"spec.nodeName": ""}).itemsFor(f)
	return explainFew(slices.DeleteFunc(unready(pending), func(pod *corev1.Pod) bool {
		host := pod.Spec.NodeSelector[corev1.LabelHostname]
		return host == "" || host != node.Labels[corev1.LabelHostname]
	}), q.pod)
}

// disksOfNode warns of the disks of a node that spec.storage selects and that serve no OSD.
func (q *inquiry) disksOfNode(node string) (found []*Finding) {
	namespace := q.clusterNamespaceFor(q.target.Namespace)
	if q.cephCluster(namespace) == nil {
		return nil
	}

	for _, n := range q.deviceReports(namespace) {
		if n.node == node || n.node == "" {
			found = append(found, asWarnings(q.skippedDisks(namespace, n))...)
		}
	}
	return found
}

// runningDaemons explains the daemons whose pods are ready, and of which there is something to report.
func (q *inquiry) runningDaemons(pods []*corev1.Pod) []*Finding {
	troubled := newFinding("")
	for _, pod := range filter(pods, plugin.PodReady) {
		troubled.needs(q.troubledDaemon(pod))
	}
	return explainFew(troubled.withInheritedStates().problemsFirst().DependsOn, itself)
}

// budgetUse returns who holds a cluster's disruption budget and who waits for it, after a colon, or "".
func (q *inquiry) budgetUse(namespace string) string {
	if reports := q.reports(namespace, ofType(names.ComponentDisruption)); len(reports) > 0 {
		return ": " + reports[0].Statement()
	}
	return ""
}

// troubledPods explains the matching pods that are neither ready nor completed.
func (q *inquiry) troubledPods(f *Finding, opts ...client.ListOption) []*Finding {
	return explainFew(unready(q.listPods(opts...).itemsFor(f)), q.pod)
}

func unready(pods []*corev1.Pod) []*corev1.Pod { return filter(pods, plugin.PodTroubled) }

// pod explains a pod, its node and its PVCs.
func (q *inquiry) pod(p *corev1.Pod) *Finding {
	f := newFinding("Pod "+p.Namespace+"/"+p.Name).is(OK, "%s", p.Status.Phase)
	f.title = podTitle(p)
	f.effect.hidden = isCephDaemon(p) // its daemon or its Deployment says the same
	f.daemon = p.Labels["ceph_daemon_type"] + "." + p.Labels["ceph_daemon_id"]
	if p.Status.Phase == corev1.PodSucceeded {
		return f
	}

	return q.unlessCircular(f, func() {
		if plugin.PodTroubled(p) || p.DeletionTimestamp != nil {
			q.podProblem(f, p)
		} else {
			q.readyPod(f, p)
		}
		for _, name := range pvcsOf(p) {
			if awaitsStart(p) {
				f.needs(q.conflictingPod(f, p, name))
			}
			f.needs(q.pvc(p.Namespace, name, p.Spec.NodeName))
		}

		// A distribution may have added the key type to an older kernel, so this is the cause only if there is no other.
		if f.State == Problem && !diagnose.Started(p) && !f.dependsOnProblem() {
			f.needs(q.kernelLacksKeyType(f, p))
		}
	})
}

// kernelLacksKeyType explains a failed mount on a node whose kernel cannot read the drivers' keys, or returns nil.
// The drivers' messages for that differ, and some say only "invalid argument".
func (q *inquiry) kernelLacksKeyType(f *Finding, pod *corev1.Pod) *Finding {
	failure := plugin.LastWarning(withReason(q.events(f, pod), "FailedMount", "FailedMapVolume"))
	v := q.volumeOfPod(pod, failure)
	hasKernelClient := v.kind == csiv1.RBDDriver || v.kind == csiv1.CephFSDriver
	usesKernel := hasKernelClient && v.parameters["mounter"] != "fuse" && v.parameters["mounter"] != "rbd-nbd"
	if !strings.Contains(failure, "rpc error") || !usesKernel || v.Cluster == "" {
		return nil
	}

	cl := q.cephCluster(v.Cluster)
	if cl.Status.Cephx == nil || cl.Status.Cephx.CSI == nil || cl.Status.Cephx.CSI.KeyType != cephv1.CephxKeyTypeAES256K {
		return nil
	}

	var node corev1.Node
	q.get("Node", "", pod.Spec.NodeName, &node)
	kernel, err := version.ParseGeneric(node.Status.NodeInfo.KernelVersion)
	if err != nil || kernel.Major() >= 7 {
		return nil
	}
	return newFinding("kernel of node "+node.Name).is(Problem, "Linux %s cannot read the drivers' keys, which are of the type aes256k", kernel).
		suggest(advice.Do("set spec.security.cephx.csi.keyType of the CephCluster to aes, or upgrade the node to Linux 7.0"))
}

// readyPod adds what is wrong with a pod although it is ready.
func (q *inquiry) readyPod(f *Finding, pod *corev1.Pod) {
	f.needs(q.lostNode(pod.Spec.NodeName))
	if !isCephDaemon(pod) { // the daemon's own finding covers its last hour
		f.needs(q.restarted(pod))
	}

	i := slices.IndexFunc(pod.Status.Conditions, func(c corev1.PodCondition) bool { return c.Type == corev1.PodReady })
	if message := q.currentWarning(f, pod, pod.Status.Conditions[i].LastTransitionTime.Time); message != "" {
		f.setFromMessage(Warning, "Running, with a current warning", message, q.volumeOfPod(pod, message),
			advice.Do("if the application has errors, replace the pod"))
	}
}

func isCephDaemon(p *corev1.Pod) bool { return p.Labels["ceph_daemon_type"] != "" }

// volumeOfPod describes the volume that a message about a pod names, or else the pod's first one.
func (q *inquiry) volumeOfPod(pod *corev1.Pod, message string) (chosen volume) {
	for _, name := range pvcsOf(pod) {
		var pvc corev1.PersistentVolumeClaim
		if _, found := q.get("PersistentVolumeClaim", pod.Namespace, name, &pvc); !found {
			continue
		}
		if v := q.volumeOfPVC(&pvc); chosen.PVC == "" || strings.Contains(message, `"`+v.PV+`"`) {
			chosen = v
		}
	}

	// A Secret or ConfigMap can time out too, which says nothing about Ceph.
	if strings.Contains(message, `for volume "`) && !strings.Contains(message, `"`+chosen.PV+`"`) {
		chosen = volume{}
	}
	chosen.Namespace = pod.Namespace
	chosen.Pod = pod.Name
	chosen.Node = pod.Spec.NodeName
	return chosen
}

// startingPod explains a pod that is not ready, and whose status has no reason for that.
func (q *inquiry) startingPod(f *Finding, pod *corev1.Pod) {
	events := q.events(f, pod)
	if pod.Spec.NodeName != "" {
		events = withoutReason(events, "FailedScheduling")
	}
	if diagnose.Started(pod) { // so its volumes and its network are there
		events = withoutReason(events, "FailedAttachVolume", "FailedMount", "FailedMapVolume", "FailedCreatePodSandBox")
	}
	message := plugin.LastWarning(events)
	v := q.volumeOfPod(pod, message)

	// A probe fails until its container has started up, so that is no failure yet.
	f.transient = plugin.LastWarning(withoutReason(events, "Unhealthy")) == ""
	f.InProgress = f.transient && q.Now().Sub(pod.CreationTimestamp.Time) < startTime

	var fallback advice.Remedy
	switch {
	case diagnose.Started(pod):
	// There is no fallback, so that podProblem suggests reading its log.
	case pod.Spec.NodeName == "":
		fallback = advice.Do("start the scheduler that the pod names, or remove its schedulingGates")
	case message == "":
		fallback = advice.Do("a large image or a mount that hangs is reported only after minutes; if nothing is, restart the kubelet of node {node}")
	case isCephDaemon(pod):
		// A daemon is tied to its node or zone, so it could not go to another node. The operator tells a lost volume from a late one.
		fallback = q.operatorsRemedyForOSD(pod)
	case v.Driver != "":
		fallback = advice.Do("try another node, by cordoning {node} and deleting the pod").Then("the driver's log has details").
			Command("kubectl -n {driver namespace} logs -l app={driver}-nodeplugin --all-containers --prefix --tail=50")
	default:
		fallback = advice.Do("try another node, by cordoning {node} and deleting the pod")
	}
	f.setFromMessage(Problem, "created "+q.ago(pod.CreationTimestamp.Time)+" and not ready", cmp.Or(message, "no failure is reported"), v, fallback)
}

// terminatingPod explains a pod that is being deleted. Its deletion timestamp is the end of its grace period.
func (q *inquiry) terminatingPod(f *Finding, pod *corev1.Pod) {
	f.is(Problem, "terminating")
	switch {
	case q.Now().Sub(pod.DeletionTimestamp.Time) < usualDelay:
		f.InProgress = true
	case len(pod.Finalizers) > 0:
		f.is(Problem, "terminating, held by %s", kit.Few(pod.Finalizers)).suggest(advice.Do("start the program that has set that finalizer"))
	default:
		f.is(Problem, "terminating, but node %s does not stop it or does not unmount its volumes", pod.Spec.NodeName).
			suggest(advice.Do("let the node reach Ceph, so that it can write what is left; otherwise reboot it; " +
				"do not delete the pod with --force, because it may still write"))
	}
}

// podProblem explains a pod that is troubled or terminating, and the node that it runs on or waits for.
func (q *inquiry) podProblem(f *Finding, pod *corev1.Pod) {
	diagnosis := diagnose.Inspect(pod)
	switch {
	case pod.DeletionTimestamp != nil:
		q.terminatingPod(f, pod)
	case diagnosis.Problem == "":
		q.startingPod(f, pod)
		q.explainListener(f, pod)
	case pod.Spec.NodeName == "": // the scheduler's message may be about a volume
		f.setFromMessage(Problem, "is unschedulable", strings.TrimPrefix(diagnosis.Problem, "is unschedulable: "),
			q.volumeOfPod(pod, ""), diagnosis.Remedy)
	default:
		f.is(Problem, "%s", diagnosis.Problem).suggest(diagnosis.Remedy)
	}

	// A finding keeps its first remedy, so this one applies only if the cases above had none.
	if diagnose.Started(pod) {
		// Reading ends nothing, and only the operator's remedy for an OSD goes on to a way out.
		f.suggest(q.operatorsRemedyForOSD(pod))
		f.suggest(advice.Do("read its log").Kubectl(pod.Namespace, "logs %s --all-containers --ignore-errors", pod.Name))
	}

	if diagnosis.Crashed != "" {
		q.explainCrash(f, pod, diagnosis)
	}
	if diagnosis.Crashed == "activate" {
		q.addSpareDisksTip(f, pod.Namespace, func(n nodeDisks) bool { return n.node == pod.Spec.NodeName })
	}
	if id := pod.Labels[names.OSDIDLabel]; id != "" && !f.InProgress {
		q.withDiskOfOSD(f, pod, id)
		f.needs(q.explained(pod.Namespace, ofType(names.ConditionOSDsUp), withReasons(osdspec.ReasonOldPodRemains), about("osd."+id))...)
	}

	f.needs(q.troubledNode(pod))
}

// troubledNode explains what is wrong with the node of a pod, or returns nil. A pod that is not scheduled has a node only if its
// nodeSelector names a host.
func (q *inquiry) troubledNode(pod *corev1.Pod) *Finding {
	if pod.Spec.NodeName != "" {
		return q.node(pod.Spec.NodeName, ignoreCordon).nilIfOK()
	}
	host := pod.Spec.NodeSelector[corev1.LabelHostname]
	if host == "" {
		return nil
	}

	absent := newFinding("Node "+host).is(Problem, "does not exist")
	switch nodes := q.list[*corev1.Node](&corev1.NodeList{}, client.MatchingLabels{corev1.LabelHostname: host}); {
	case nodes.failed():
		return nodes.failures[0]
	case len(nodes.items) > 0:
		return cmp.Or(q.node(nodes.items[0].Name, reportCordon).nilIfOK(), untoleratedTaint(nodes.items[0], pod))
	case pod.Labels[names.ClusterLabel] == "":
		return absent.suggest(advice.Do("add it again, or change the nodeSelector in the pod's template"))
	}
	return absent.suggest(addOrRemoveNode(pod.Namespace, host))
}

// operatorsRemedyForOSD returns what the operator advises for the OSD of a pod. That is empty for any other pod.
func (q *inquiry) operatorsRemedyForOSD(pod *corev1.Pod) advice.Remedy {
	if reports := q.reports(pod.Namespace, ofType(names.ConditionOSDsUp), about("osd."+pod.Labels[names.OSDIDLabel])); len(reports) > 0 {
		return reports[0].Remedy
	}
	return nil
}

// untoleratedTaint explains the taint that keeps a pod off the only node on which it can run, or returns nil.
// The scheduler's message names neither the node nor the taint.
func untoleratedTaint(node *corev1.Node, pod *corev1.Pod) *Finding {
	for _, taint := range node.Spec.Taints {
		if taint.Effect == corev1.TaintEffectPreferNoSchedule || podspec.Tolerates(pod.Spec.Tolerations, taint) {
			continue
		}

		var where advice.Text = "the pod's template"
		if pod.Labels[names.ClusterLabel] != "" {
			where = "spec.placement.all of the CephCluster"
		}
		return newFinding("Node "+node.Name).is(Problem, "has the taint %s, which the pod does not tolerate", taint.ToString()).
			suggest(advice.Do("tolerate it in %s, or remove it", where).Command("kubectl taint node %s %s:%s-", node.Name, taint.Key, taint.Effect))
	}
	return nil
}

// deployment explains whether a Deployment has all its pods, and whether they have its latest template.
func (q *inquiry) deployment(namespace, name string) *Finding {
	return q.memoized("deployment "+namespace+"/"+name, func() *Finding {
		var d appsv1.Deployment
		f, found := q.get("Deployment", namespace, name, &d)
		want := ptr.Deref(d.Spec.Replicas, 1)
		ready := d.Status.ReadyReplicas
		outdated := d.Status.Replicas - d.Status.UpdatedReplicas
		complete := ready >= want && outdated <= 0

		// A daemon has a finding of its own, or that of its resource, which says the same.
		f.effect.hidden = d.Labels[names.ClusterLabel] != ""

		switch {
		case !found:
			return f
		case want == 0:
			return q.scaledToZero(f, &d)
		case d.Status.ObservedGeneration < d.Generation && complete:
			// These counts are those of an earlier spec.
			f.transient = true
			return f.is(Warning, "%d of %d pods ready, but Kubernetes has not acted on its latest spec", ready, want).
				suggest(advice.Do("wait a few seconds; if this lasts, start Kubernetes' controller manager"))
		case complete:
			return f.is(OK, "%d of %d pods ready", ready, want)
		}

		f.is(Problem, "%d of %d pods ready", ready, want)
		if ready >= want {
			f.is(Problem, "its rollout has not finished, and %d pods have the old template", outdated)
		}
		if denied := diagnose.Deployment(&d, nil); denied != nil {
			f.is(Problem, "%s", denied.Message).suggest(denied.Remedy)
		} else if d.Spec.Paused {
			f.suggest(advice.Do("its rollout is paused").Kubectl(namespace, "rollout resume deployment %s", name))
		} else {
			// Explain the newest of the troubled pods, as many as are missing.
			f.transient = true
			list := q.podsOf(f, d.Namespace, d.Spec.Selector)
			list = slices.DeleteFunc(list, func(p *corev1.Pod) bool { return !plugin.PodTroubled(p) && p.DeletionTimestamp == nil })
			slices.SortFunc(list, func(a, b *corev1.Pod) int { return b.CreationTimestamp.Compare(a.CreationTimestamp.Time) })
			list = list[:min(len(list), max(int(want-ready), 1))] // a pod that is terminating may have been replaced
			f.suggest(advice.Do("wait a few seconds for its new pods; if none appears, start Kubernetes' controller manager")).needs(explainFew(list, q.pod)...)
		}

		// A Deployment with a ready pod still serves.
		if ready > 0 {
			return f.problemAsWarning()
		}
		return f
	})
}

func (q *inquiry) podsOf(f *Finding, namespace string, labels *metav1.LabelSelector) []*corev1.Pod {
	selector, err := metav1.LabelSelectorAsSelector(labels)
	if err != nil {
		return nil // the API server accepts no such selector
	}
	return q.listPods(client.InNamespace(namespace), client.MatchingLabelsSelector{Selector: selector}).itemsFor(f)
}

// deploymentAndVolumes explains a Deployment, and those of its ready pods that have PVCs. A pod stays ready while its I/O hangs.
func (q *inquiry) deploymentAndVolumes(d *appsv1.Deployment) *Finding {
	f := *q.deployment(d.Namespace, d.Name)
	if f.State != OK {
		return &f
	}
	f.DependsOn = slices.Clone(f.DependsOn)
	pods := q.podsOf(&f, d.Namespace, d.Spec.Selector)
	return f.needs(explainFew(slices.DeleteFunc(pods, func(p *corev1.Pod) bool { return !plugin.PodReady(p) || len(pvcsOf(p)) == 0 }), q.pod)...)
}

// statefulSet explains a StatefulSet and its pods. If its PVC is refused, it has no pod, and only its own events have the cause.
func (q *inquiry) statefulSet(namespace, name string) *Finding {
	var set appsv1.StatefulSet
	f, found := q.get("StatefulSet", namespace, name, &set)
	if !found {
		return f
	}

	want := ptr.Deref(set.Spec.Replicas, 1)
	pods := q.podsOf(f, namespace, set.Spec.Selector)
	summary := fmt.Sprintf("%d of %d pods ready", set.Status.ReadyReplicas, want)
	if set.Status.ReadyReplicas >= want {
		return f.is(OK, "%s", summary).needs(explainFew(pods, q.pod)...)
	}

	// By default, a StatefulSet creates its next pod only when the earlier ones are ready.
	if troubled := unready(pods); len(troubled) > 0 {
		return f.is(Problem, "%s", summary).needs(explainFew(troubled, q.pod)...)
	}

	refusal := plugin.LastWarning(withReason(q.events(f, &set), "FailedCreate"))
	var fallback advice.Text = "correct what the message names in the StatefulSet"
	if refusal == "" {
		fallback = "wait a few seconds for its new pods; if none appears, start Kubernetes' controller manager"
	}
	return f.setFromMessage(Problem, summary, refusal, volume{Namespace: namespace}, advice.Do(fallback))
}

// deploymentOf returns the Deployment of a pod, or nil if there is none or it is unreadable.
func (q *inquiry) deploymentOf(pod *corev1.Pod) *appsv1.Deployment {
	owner := metav1.GetControllerOf(pod)
	if owner == nil || owner.Kind != "ReplicaSet" {
		return nil
	}

	var d appsv1.Deployment
	name := strings.TrimSuffix(owner.Name, "-"+pod.Labels[appsv1.DefaultDeploymentUniqueLabelKey])
	if _, found := q.get("Deployment", pod.Namespace, name, &d); !found {
		return nil
	}
	return &d
}

// scaledToZero completes f for a Deployment with 0 replicas. It advises starting the Deployment only if nothing explains why it
// was stopped.
func (q *inquiry) scaledToZero(f *Finding, d *appsv1.Deployment) *Finding {
	maintenance, found := q.get("Deployment", d.Namespace, d.Name+"-maintenance", &appsv1.Deployment{})

	// A Deployment that was stopped on purpose must not be started by hand. If the read of the maintenance Deployment has
	// failed, a repair may be under way too.
	switch {
	case found:
		return f.is(Problem, "stopped for maintenance").suggest(advice.Do("when the work is done").Plugin(d.Namespace, "maintenance stop %s", d.Name))
	case metav1.HasAnnotation(d.ObjectMeta, names.StoppedReplicasAnnotation) && downtime.Paused(q.cephCluster(d.Namespace)) != nil:
		return f.is(Problem, "stopped with its cluster").needs(stoppedCluster(q.cephCluster(d.Namespace)))
	case osdspec.Replacing(d.Annotations):
		return f.is(Problem, "stopped for a replacement or removal").suggest(advice.Do("see its progress").Plugin(d.Namespace, "osd replace status"))
	case d.Annotations[names.MonRemovingAnnotation] != "":
		return f.is(Problem, "stopped for a mon failover").
			suggest(advice.Do("wait while the operator replaces the mon; for the progress").Plugin(d.Namespace, "status"))
	case kube.Skipped(d) || !maintenance.absent:
		return f.is(Problem, "scaled to 0, possibly for a repair").suggest(advice.Do("finish the repair before you start it"))
	}

	return f.is(Problem, "scaled to 0").suggest(advice.Do("start it").Kubectl(d.Namespace, "scale deployment %s --replicas=1", d.Name))
}

// operator explains the operator of the cluster in namespace.
func (q *inquiry) operator(namespace string) *Finding {
	pod, err := q.OperatorPod(q.ctx, namespace)
	noPod, hasNoPod := errors.AsType[*plugin.NoPodError](err)
	switch f := newFinding("operator"); {
	case hasNoPod && !q.deployment(noPod.Namespace, plugin.OperatorName).absent:
		return f.is(Problem, "not running, so every status may be out of date").suggest(noPod.Remedy).
			needs(q.deployment(noPod.Namespace, plugin.OperatorName))
	case err != nil:
		return f.is(Unknown, "%v", err)
	case !plugin.PodReady(pod) && len(q.deployment(pod.Namespace, plugin.OperatorName).DependsOn) > 0:
		return f.is(Problem, "not ready, so every status may be out of date").needs(q.deployment(pod.Namespace, plugin.OperatorName))
	default:
		return f.is(OK, "running").needs(q.restarted(pod))
	}
}
