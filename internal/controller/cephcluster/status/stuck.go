package status

import (
	"context"
	"fmt"
	"maps"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/utils/ptr"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/kube/diagnose"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/podspec"
)

// stuckOnLostNodes returns a problem for each unreachable node that keeps the volumes of portable OSDs or mons.
// The operator never detaches those volumes itself: they belong to another CSI driver, so it cannot stop the node
// from writing to them.
func (c *Controller) stuckOnLostNodes(ctx context.Context, deployments []appsv1.Deployment, pods []corev1.Pod) ([]cephv1.Problem, error) {
	downPortableDaemons := sets.New[string]()
	for i := range deployments {
		deployment := &deployments[i]
		isDown := ptr.Deref(deployment.Spec.Replicas, 1) > 0 && deployment.Status.ReadyReplicas == 0
		if portable(&deployment.Spec.Template) && isDown {
			downPortableDaemons.Insert(daemonName(deployment.Spec.Template.Labels))
		}
	}

	byNode := map[string][]*corev1.Pod{}
	for i := range pods {
		pod := &pods[i]
		if downPortableDaemons.Has(daemonName(pod.Labels)) && pod.Spec.NodeName != "" && !kube.PodEnded(pod) {
			byNode[pod.Spec.NodeName] = append(byNode[pod.Spec.NodeName], pod)
		}
	}

	var problems []cephv1.Problem
	for _, name := range slices.Sorted(maps.Keys(byNode)) {
		node, err := kube.Lookup[corev1.Node](ctx, c.Cache, kit.Key{Name: name})
		if err != nil {
			return nil, fmt.Errorf("checking whether node %s is reachable: %w", name, err)
		}
		if kube.NodeUnreachable(node) {
			problems = append(problems, stuckOnNode(node, byNode[name]))
		}
	}
	return slices.DeleteFunc(problems, func(p cephv1.Problem) bool { return len(p.Remedy) == 0 }), nil
}

// daemonName returns Ceph's name of the daemon that has these labels, such as osd.3.
func daemonName(labels map[string]string) string {
	return labels["ceph_daemon_type"] + "." + labels["ceph_daemon_id"]
}

// portable reports whether a template is that of an OSD or mon on a PVC that is not tied to a node.
func portable(template *corev1.PodTemplateSpec) bool {
	storesData := template.Labels["app"] == names.OSD.App() || template.Labels["app"] == names.Mon.App()
	onPVC := slices.ContainsFunc(template.Spec.Volumes, func(v corev1.Volume) bool { return v.PersistentVolumeClaim != nil })
	pinned := template.Spec.NodeSelector[corev1.LabelHostname] != ""
	return storesData && onPVC && !pinned
}

// stuckOnNode names the steps that release the pods of an unreachable node. The remedy is empty once they have been taken.
func stuckOnNode(node *corev1.Node, pods []*corev1.Pod) cephv1.Problem {
	taint := corev1.Taint{Key: corev1.TaintNodeOutOfService, Value: "nodeshutdown", Effect: corev1.TaintEffectNoExecute}

	// The out-of-service taint evicts pods and detaches their volumes. A pod that tolerates it has to be deleted by hand.
	daemons := sets.New[string]()
	tolerating := sets.New[string]()
	for _, pod := range pods {
		daemons.Insert(daemonName(pod.Labels))
		if pod.DeletionTimestamp == nil && podspec.Tolerates(pod.Spec.Tolerations, taint) {
			tolerating.Insert(pod.Name)
		}
	}

	var remedy advice.Remedy
	if !slices.ContainsFunc(node.Spec.Taints, func(t corev1.Taint) bool { return t.MatchTaint(&taint) }) {
		remedy = diagnose.ReleaseVolumes(node.Name)
	}
	if len(tolerating) > 0 {
		remedy = remedy.Then("delete the pods that tolerate the taint").Kubectl(pods[0].Namespace, "delete pod %s", advice.List(sets.List(tolerating), " "))
	}

	return cephv1.Problem{
		Reason: diagnose.ReasonPodNotRunning, Severity: cephv1.Blocked, Subject: "node/" + node.Name, Remedy: remedy,
		Message: fmt.Sprintf("%s cannot leave unreachable node %s, which may still write to the volumes", kit.Few(sets.List(daemons)), node.Name),
	}
}
