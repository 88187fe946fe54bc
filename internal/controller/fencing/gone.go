package fencing

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/cluster/downtime"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
)

// This file handles a node whose machine the user has declared to be off for good. The declaration stands in for the
// reboot that ends a fence. It may be wrong, so the node is fenced all the same, and its old clients stay blocklisted.

func declaredGone(cl *cephv1.CephCluster, node string) bool {
	return slices.Contains(downtime.GoneNodes(cl), node)
}

// isGone reports whether a node is declared gone, and its kubelet does not contradict that.
func (s Observed) isGone(cl *cephv1.CephCluster, name string) bool {
	node := s.Nodes[name]
	return declaredGone(cl, name) && (node == nil || isLost(node))
}

// wantsFence reports whether the user has asked for a node's fence, or has declared a node gone that may have mounts.
func (s Observed) wantsFence(cl *cephv1.CephCluster, n *suspect) bool {
	mayHaveMounts := len(n.HeldVolumes) > 0 || s.currentRecord(n.Name).Node != ""
	return fenceRequested(cl, n.Name) || (s.isGone(cl, n.Name) && mayHaveMounts)
}

// hostnameOf returns the label that pins pods to a node. That of a deleted Node is taken to have been its name.
func (s snapshot) hostnameOf(name string) string {
	if node := s.Nodes[name]; node != nil {
		return cmp.Or(node.Labels[corev1.LabelHostname], name)
	}
	return name
}

// readPinnedDaemons names the mons and OSDs that can run only on a host. One whose pod has outlived its Deployment counts too.
func readPinnedDaemons(ctx context.Context, cache client.Reader, namespace, hostname string, pods []corev1.Pod) ([]string, error) {
	list, err := kube.List(ctx, cache, &appsv1.DeploymentList{}, client.InNamespace(namespace))
	if err != nil {
		return nil, fmt.Errorf("listing Deployments: %w", err)
	}

	var pinned []string
	add := func(labels map[string]string, pod *corev1.PodSpec) {
		if pod.NodeSelector[corev1.LabelHostname] != hostname {
			return
		}
		switch labels["app"] {
		case names.Mon.App():
			pinned = append(pinned, "mon."+labels["mon"])
		case names.OSD.App():
			pinned = append(pinned, "osd."+labels[names.OSDIDLabel])
		}
	}
	for i := range list.Items {
		add(list.Items[i].Labels, &list.Items[i].Spec.Template.Spec)
	}
	for i := range pods {
		add(pods[i].Labels, &pods[i].Spec)
	}
	return sortedUnion(pinned), nil
}

// retire decides about a node that is declared gone. d is what would be decided about its fence otherwise.
func (s Observed) retire(cl *cephv1.CephCluster, n *suspect, d decision) decision {
	if !s.isGone(cl, n.Name) {
		d.AnsweredAnnotation = names.GoneNodesAnnotation
		d.Refusal = "its kubelet answers, so the machine is not off; a fence lasts until it has rebooted"
		return d
	}
	if s.CephErr != nil || len(d.Steps) > 0 {
		return d
	}

	if _, fenced := s.Fences[n.Name]; fenced {
		return s.retireFenced(cl, n, d)
	}
	return s.retireUnfenced(cl, n, d)
}

// retireFenced lifts the fence when nothing is left on the node. Until then, a machine that runs after all stays cut off
// with all its clients, known or not.
func (s Observed) retireFenced(cl *cephv1.CephCluster, n *suspect, d decision) decision {
	f := s.Fences[n.Name].Value
	node := s.Nodes[n.Name]

	// Kubernetes needs the taint to detach the volumes. Those of a deleted Node move without it.
	detaching := node != nil && len(s.oldAttachments(f)) > 0
	switch {
	case !f.Complete || detaching:
		return d
	case len(n.PinnedDaemons) > 0 && s.inheritorOf(f, n.Name) == "":
		d.Explanation = awaitDaemons(cl, n)
		d.Next = pollWaiting
		return d
	case hasTaint(node, isOurs) && !s.MayTaint:
		d.Explanation = explanation{"PermissionMissing", "its machine is off for good, but the operator may not remove its taint",
			"run kubectl delete node " + n.Name}
		return d
	}
	return s.keepOnlyClients(n, "its machine is off for good")
}

// retireUnfenced handles a node that needs no fence, has had it lifted, or cannot be fenced.
func (s Observed) retireUnfenced(cl *cephv1.CephCluster, n *suspect, d decision) decision {
	_, recorded := s.Clients[n.Name]
	keepsVolumes := s.Nodes[n.Name] != nil && len(s.Attachments[n.Name]) > 0 && !s.isReleased(n)
	switch {
	case keepsVolumes && s.wantsFence(cl, n):
		return d // it says why the fence is refused
	case recorded:
		return s.keepOnlyClients(n, "its machine is off for good")
	case len(n.PinnedDaemons) > 0:
		return decision{State: cephv1.NodeLost, Addresses: s.addressesOf(n.Name), Explanation: awaitDaemons(cl, n), Next: pollWaiting}
	}
	return decision{AnsweredAnnotation: names.GoneNodesAnnotation}
}

func awaitDaemons(cl *cephv1.CephCluster, n *suspect) explanation {
	return explanation{
		Reason:  "Removing",
		Message: "its machine is off for good, and it waits for other nodes to take over from " + kit.Few(n.PinnedDaemons),
		Hint:    fmt.Sprintf("add a node if none has room; kubectl castellan -n %s node remove %s --watch shows the progress", cl.Namespace, n.Name),
	}
}

// releasePods deletes the terminating pods of the daemons that are pinned to a gone node. Only its kubelet would confirm
// their end, for which the removal of an OSD waits. Such a daemon cannot start elsewhere, so it never runs twice.
func (s Observed) releasePods(cl *cephv1.CephCluster, n *suspect) []kit.Action {
	if !s.isGone(cl, n.Name) {
		return nil
	}

	var steps []kit.Action
	for i := range s.Pods {
		pod := &s.Pods[i]
		pinned := pod.Spec.NodeName == n.Name && pod.Spec.NodeSelector[corev1.LabelHostname] == s.hostnameOf(n.Name)
		forcedAlready := pod.DeletionGracePeriodSeconds != nil && *pod.DeletionGracePeriodSeconds == 0
		if pinned && pod.DeletionTimestamp != nil && !forcedAlready {
			stuck := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: pod.Namespace, Name: pod.Name, UID: pod.UID}}
			steps = append(steps, kit.Delete{Object: stuck, GraceSeconds: new(int64(0)), IgnoreSkipLabel: true})
		}
	}
	return steps
}
