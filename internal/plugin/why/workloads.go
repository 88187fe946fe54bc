package why

import (
	"cmp"
	"errors"
	"slices"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/budget"
	"github.com/castellan-storage/castellan/internal/cluster/downtime"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/kube/diagnose"
	"github.com/castellan-storage/castellan/internal/names"
	osdspec "github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/podspec"
)

// node explains a node. A cordon matters only to a pod that has yet to be scheduled.
func (q *inquiry) node(name string, scheduling bool) *Finding {
	if lost := q.lostNode(name); lost != nil {
		return lost
	}
	var n corev1.Node
	f, found := q.get("Node", "", name, &n)
	if !found {
		return f
	}
	if !kube.NodeReady(&n) {
		return f.is(Problem, "not ready").do("start the machine; if it runs, restart its kubelet, and check that it reaches the API server")
	}
	if pressure := plugin.NodePressure(&n); pressure != "" {
		return f.is(Problem, "has %s", pressure).do("%s", pressureRemedy(pressure))
	}
	if scheduling && n.Spec.Unschedulable {
		f.cordoned = true
		return f.is(Problem, "cordoned").do("when its maintenance is over: kubectl uncordon %s", name)
	}
	return f.is(OK, "ready")
}

func pressureRemedy(conditions string) string {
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
	f := q.node(name, true)
	var pods corev1.PodList
	if (f.State != OK && !f.cordoned) || !q.list(f, &pods, client.HasLabels{names.ClusterLabel}, client.MatchingFields{"spec.nodeName": name}) {
		return f
	}
	if f.State == OK {
		return f.needs(q.runningDaemons(pods.Items)...).needs(q.unreadyPods(pods.Items)...).needs(q.podsAwaiting(f, name)...).needs(q.disksOfNode(name)...)
	}
	for _, pod := range pods.Items {
		budgets := once(q, "budgets "+pod.Namespace, func() (list policyv1.PodDisruptionBudgetList) {
			q.list(f, &list, client.InNamespace(pod.Namespace))
			return list
		})
		for _, b := range budgets.Items {
			if s, err := metav1.LabelSelectorAsSelector(b.Spec.Selector); err == nil && s.Matches(labels.Set(pod.Labels)) && b.Status.DisruptionsAllowed == 0 {
				use := ""
				if b.Name == budget.OSDPDB {
					use = q.budgetUse(pod.Namespace)
				}
				f.needs(about("PodDisruptionBudget "+b.Name).is(Problem, "blocks the eviction of pod %s%s", pod.Name, use).
					do("wait until Ceph has recovered from the previous disruption").needs(q.cluster(pod.Namespace)))
			}
		}
	}
	return f
}

// unreadyPods explains the pods that are not ready. A flapping OSD's own pod would only hide the cause.
func (q *inquiry) unreadyPods(pods []corev1.Pod) []*Finding {
	return follow(unready(pods), func(pod *corev1.Pod) *Finding {
		if flap := q.flapping(pod); flap != nil && flap.State == Problem {
			return flap
		}
		return q.pod(pod)
	})
}

// podsAwaiting explains the Ceph pods that must run on a node and are not scheduled.
func (q *inquiry) podsAwaiting(f *Finding, name string) []*Finding {
	var node corev1.Node
	var pods corev1.PodList
	if _, found := q.get("Node", "", name, &node); !found || !q.list(f, &pods, client.HasLabels{names.ClusterLabel}, client.MatchingFields{"spec.nodeName": ""}) {
		return nil
	}

	return follow(slices.DeleteFunc(unready(pods.Items), func(pod *corev1.Pod) bool {
		host := pod.Spec.NodeSelector[corev1.LabelHostname]
		return host == "" || host != node.Labels[corev1.LabelHostname]
	}), q.pod)
}

// disksOfNode warns of the disks of a node that spec.storage selects and that serve no OSD.
func (q *inquiry) disksOfNode(node string) (found []*Finding) {
	namespace := q.home(q.target.Namespace)
	if q.cephCluster(namespace) == nil {
		return nil
	}

	for _, n := range q.deviceReports(namespace) {
		if n.node != node && n.node != "" {
			continue
		}
		for _, disk := range q.skippedDisks(namespace, n) {
			found = append(found, disk.tolerated())
		}
	}
	return found
}

// runningDaemons explains the daemons whose pods are ready, and of which there is something to report.
func (q *inquiry) runningDaemons(pods []corev1.Pod) []*Finding {
	troubled := about("")
	for i := range pods {
		if plugin.PodReady(&pods[i]) {
			troubled.needs(q.troubledDaemon(&pods[i]))
		}
	}
	return follow(troubled.inherited().problemsFirst().DependsOn, func(f *Finding) *Finding { return f })
}

// budgetUse returns who holds a cluster's disruption budget and who waits for it, after a colon, or "".
func (q *inquiry) budgetUse(namespace string) string {
	if cl := q.cephCluster(namespace); cl != nil && cl.Status.Components[names.ComponentDisruption].Unfinished() {
		return ": " + cl.Status.Components[names.ComponentDisruption].Text()
	}
	return ""
}

// troubledPods explains the matching pods that are neither ready nor completed.
func (q *inquiry) troubledPods(f *Finding, opts ...client.ListOption) []*Finding {
	var pods corev1.PodList
	q.list(f, &pods, opts...)
	return follow(unready(pods.Items), q.pod)
}

func unready(pods []corev1.Pod) (found []*corev1.Pod) {
	for i := range pods {
		if p := &pods[i]; plugin.PodTroubled(p) {
			found = append(found, p)
		}
	}
	return found
}

// lastWarning returns the message of an object's latest warning event, or "".
func (q *inquiry) lastWarning(f *Finding, obj client.Object) string {
	message, err := q.LastWarning(q.ctx, obj)
	if err != nil {
		f.needs(about("Kubernetes").is(Unknown, "%v", err))
	}
	return message
}

func (q *inquiry) pod(p *corev1.Pod) *Finding {
	f := about("Pod "+p.Namespace+"/"+p.Name).is(OK, "%s", p.Status.Phase)
	if q.memo[f.Subject] == true {
		return f.is(Unknown, "depends on itself") // a daemon on a volume of its own cluster
	}
	f.title = podTitle(p)
	q.memo[f.Subject] = true
	defer delete(q.memo, f.Subject)
	if plugin.PodTroubled(p) {
		q.podProblem(f, p)
	} else if !kube.PodEnded(p) {
		f.needs(q.lostNode(p.Spec.NodeName))
	}
	for _, v := range p.Spec.Volumes {
		if v.PersistentVolumeClaim != nil {
			f.needs(q.pvc(p.Namespace, v.PersistentVolumeClaim.ClaimName, p.Spec.NodeName))
		} else if v.Ephemeral != nil {
			f.needs(q.pvc(p.Namespace, p.Name+"-"+v.Name, p.Spec.NodeName))
		}
	}
	return f
}

func (q *inquiry) podProblem(f *Finding, p *corev1.Pod) {
	diagnosis := diagnose.Inspect(p)
	switch {
	case p.DeletionTimestamp != nil:
		f.is(Problem, "terminating").do("wait for its grace period; if it stays, its events say why: kubectl -n %s describe pod %s", p.Namespace, p.Name)
	case diagnosis.Problem == "":
		warning := q.lastWarning(f, p)
		f.is(Problem, "created %s and not ready: %s", q.ago(p.CreationTimestamp.Time), cmp.Or(warning, "no failure is reported"))
		switch {
		case strings.Contains(warning, "MountVolume") && hanging.MatchString(warning):
			f.do("let node %s reach %s", p.Spec.NodeName, cephPorts)
		case warning == "" && q.Now().Sub(p.CreationTimestamp.Time) < time.Minute:
			f.do("wait a minute while it starts")
		case !diagnose.Started(p):
			f.do("read its events: kubectl -n %s events --for pod/%s", p.Namespace, p.Name)
		}
	case p.Labels[names.ClusterLabel] == "" && !strings.Contains(p.Labels["app"], driverSuffix):
		f.is(Problem, "%s", diagnosis.Problem) // the advice names fields of Ceph resources
	default:
		f.is(Problem, "%s", diagnosis.Problem).advises(p.Namespace, diagnosis.Remedy)
	}
	if diagnose.Started(p) {
		f.do("read its log: kubectl -n %s logs %s --all-containers --ignore-errors", p.Namespace, p.Name)
	}

	if id := p.Labels[names.OSDIDLabel]; id != "" && diagnosis.Crashed {
		q.explainOSDCrash(f, p)
		if disk := q.diskOfOSD(p.Namespace, id); disk != "" {
			f.title += ", disk with " + disk
		}
	}

	var nodes corev1.NodeList
	switch host := p.Spec.NodeSelector[corev1.LabelHostname]; {
	case p.Spec.NodeName != "":
		f.needs(q.node(p.Spec.NodeName, false).unlessOK())
	case host == "" || !q.list(f, &nodes, client.MatchingLabels{corev1.LabelHostname: host}):
		return
	case len(nodes.Items) == 0:
		f.needs(about("Node "+host).is(Problem, "does not exist").
			do("add it again; if it is gone for good: kubectl castellan node remove %s", host))
	default:
		f.needs(cmp.Or(q.node(nodes.Items[0].Name, true).unlessOK(), untoleratedTaint(&nodes.Items[0], p)))
	}
}

// untoleratedTaint explains the taint that keeps a pod off the only node on which it can run, or returns nil.
// The scheduler's message names neither the node nor the taint.
func untoleratedTaint(node *corev1.Node, pod *corev1.Pod) *Finding {
	for _, taint := range node.Spec.Taints {
		if taint.Effect == corev1.TaintEffectPreferNoSchedule || podspec.Tolerates(pod.Spec.Tolerations, taint) {
			continue
		}
		return about("Node "+node.Name).is(Problem, "has the taint %s, which the pod does not tolerate", taint.ToString()).
			do("tolerate it in spec.placement.all of the CephCluster, or remove it: kubectl taint node %s %s:%s-", node.Name, taint.Key, taint.Effect)
	}
	return nil
}

// deployment explains whether a Deployment has all its pods.
func (q *inquiry) deployment(namespace, name string) *Finding {
	return once(q, "deployment "+namespace+"/"+name, func() *Finding {
		var d appsv1.Deployment
		f, found := q.get("Deployment", namespace, name, &d)
		want := ptr.Deref(d.Spec.Replicas, 1)
		ready := d.Status.ReadyReplicas
		switch {
		case !found:
			return f
		case want == 0:
			return q.stopped(f, &d)
		case ready >= want:
			return f.is(OK, "%d of %d pods ready", ready, want)
		}
		if denied := diagnose.Deployment(&d, nil); denied != "" {
			f.reports(Problem, namespace, denied)
		} else {
			var pods corev1.PodList
			q.list(f, &pods, client.InNamespace(namespace), client.MatchingLabels(d.Spec.Selector.MatchLabels))
			list := unready(pods.Items)
			slices.SortFunc(list, func(a, b *corev1.Pod) int { return b.CreationTimestamp.Compare(a.CreationTimestamp.Time) })
			list = list[:min(len(list), int(want-ready))] // a pod that is terminating may have been replaced
			f.is(Problem, "%d of %d pods ready", ready, want).do("kubectl -n %s describe deployment %s", namespace, name).needs(follow(list, q.pod)...)
		}
		if ready > 0 {
			return f.tolerated()
		}
		return f
	})
}

// stopped advises starting a Deployment only if nothing else explains why it was stopped.
func (q *inquiry) stopped(f *Finding, d *appsv1.Deployment) *Finding {
	maintenance, found := q.get("Deployment", d.Namespace, d.Name+"-maintenance", &appsv1.Deployment{})
	switch {
	case found:
		return f.is(Problem, "stopped for maintenance").do("when the work is done: kubectl castellan -n %s maintenance stop %s", d.Namespace, d.Name)
	case metav1.HasAnnotation(d.ObjectMeta, names.StoppedReplicasAnnotation) && downtime.Paused(q.cephCluster(d.Namespace)) != nil:
		return f.is(Problem, "stopped with its cluster").needs(stoppedCluster(q.cephCluster(d.Namespace)))
	case osdspec.Replacing(d.Annotations):
		return f.is(Problem, "stopped for a replacement or removal").do("kubectl castellan -n %s osd replace status", d.Namespace)
	case d.Annotations[names.MonRemovingAnnotation] != "":
		return f.is(Problem, "stopped for a mon failover").do("see status.components.mon of the CephCluster")
	case kube.Skipped(d) || !maintenance.absent:
		return f.is(Problem, "scaled to 0, possibly for a repair").do("finish the repair before you start it")
	}
	return f.is(Problem, "scaled to 0").do("kubectl -n %s scale deployment %s --replicas=1", d.Namespace, d.Name)
}

// operator explains the operator of the cluster in namespace.
func (q *inquiry) operator(namespace string) *Finding {
	pod, err := q.OperatorPod(q.ctx, namespace)
	none, ok := errors.AsType[*plugin.NoPodError](err)
	switch f := about("operator"); {
	case ok && !q.deployment(none.Namespace, plugin.OperatorName).absent:
		return f.is(Problem, "not running, so every status may be out of date").do("%s", none.Hint).needs(q.deployment(none.Namespace, plugin.OperatorName))
	case err != nil:
		return f.is(Unknown, "%v", err)
	case !plugin.PodReady(pod) && len(q.deployment(pod.Namespace, plugin.OperatorName).DependsOn) > 0:
		return f.is(Problem, "not ready, so every status may be out of date").needs(q.deployment(pod.Namespace, plugin.OperatorName))
	default:
		return f.is(OK, "running").needs(q.restarted(pod))
	}
}
