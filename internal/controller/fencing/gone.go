package fencing

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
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
func (s Observed) wantsFence(cl *cephv1.CephCluster, suspect *suspect) bool {
	mayHaveMounts := len(suspect.HeldVolumes) > 0 || s.currentRecord(suspect.Name).Node != ""
	return fenceRequested(cl, suspect.Name) || (s.isGone(cl, suspect.Name) && mayHaveMounts)
}

// hostnameOf returns the value of the hostname label, which pins pods to a node. For a deleted Node, it assumes the Node's name.
func (s snapshot) hostnameOf(name string) string {
	if node := s.Nodes[name]; node != nil {
		return cmp.Or(node.Labels[corev1.LabelHostname], name)
	}
	return name
}

// readPinnedDaemons names the mons and OSDs that can run only on the given host. A daemon whose pod has outlived its
// Deployment counts too.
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

// retire decides about a node that is declared gone. It lets the fence complete, waits for the node's mons and OSDs to be
// replaced, and then removes the fence, the record and the declaration. result is the decision of decideFence, and is
// returned unchanged while the fence still has work to do.
func (s Observed) retire(cl *cephv1.CephCluster, suspect *suspect, result decision) decision {
	if !s.isGone(cl, suspect.Name) {
		result.AnsweredAnnotation = names.GoneNodesAnnotation
		result.Refusal = "its kubelet answers, so the machine is not off; a fence lasts until it has rebooted"
		return result
	}

	// The steps of the fence come first. Retirement continues when the fence has nothing left to do.
	if s.CephErr != nil || len(result.Steps) > 0 {
		return result
	}

	if _, fenced := s.Fences[suspect.Name]; fenced {
		return s.retireFenced(cl, suspect, result)
	}
	return s.retireUnfenced(cl, suspect, result)
}

// retireFenced lifts the fence when nothing is left on the node. Until then, a machine that runs after all stays cut off
// with all its clients, known or not.
func (s Observed) retireFenced(cl *cephv1.CephCluster, suspect *suspect, result decision) decision {
	saved := s.Fences[suspect.Name].Value
	node := s.Nodes[suspect.Name]

	// Kubernetes needs the taint to detach the volumes. Those of a deleted Node move without it.
	detaching := node != nil && len(s.oldAttachments(saved)) > 0
	switch {
	case !saved.Complete || detaching:
		return result
	case len(suspect.PinnedDaemons) > 0 && s.inheritorOf(saved, suspect.Name) == "":
		// The fence does not wait for the daemons if another node has one of its addresses, because that node could not
		// mount meanwhile.
		result.Explanation = awaitDaemons(cl, suspect)
		result.Next = pollWaiting
		return result
	case hasTaint(node, isOurs) && !s.MayTaint:
		result.Explanation = blocked("PermissionMissing", "its machine is off for good, but the operator may not remove its taint",
			advice.Do("delete its Node").Command("kubectl delete node %s", suspect.Name))
		return result
	}
	return s.keepOnlyClients(suspect, "its machine is off for good")
}

// retireUnfenced handles a node that needs no fence, has had it lifted, or cannot be fenced.
func (s Observed) retireUnfenced(cl *cephv1.CephCluster, suspect *suspect, result decision) decision {
	_, recorded := s.Clients[suspect.Name]
	keepsVolumes := s.Nodes[suspect.Name] != nil && len(s.Attachments[suspect.Name]) > 0 && !s.isReleased(suspect)

	// The order matters: the declaration is removed last, when the node has no volumes, no record and no daemons left.
	switch {
	case keepsVolumes && s.wantsFence(cl, suspect):
		return result // it says why the fence is refused
	case recorded:
		return s.keepOnlyClients(suspect, "its machine is off for good")
	case len(suspect.PinnedDaemons) > 0:
		return decision{State: cephv1.NodeLost, Addresses: s.addressesOf(suspect.Name), Explanation: awaitDaemons(cl, suspect), Next: pollWaiting}
	}
	return decision{AnsweredAnnotation: names.GoneNodesAnnotation}
}

func awaitDaemons(cl *cephv1.CephCluster, suspect *suspect) cephv1.Problem {
	return cephv1.Problem{
		Reason: "Removing", Severity: cephv1.Waiting,
		Message: "its machine is off for good, and it waits for other nodes to take over from " + kit.Few(suspect.PinnedDaemons),
		Remedy:  advice.Do("add a node if none has room").Then("follow the progress").Plugin(cl.Namespace, "node remove %s --watch", suspect.Name),
	}
}

// releasePods deletes by force the terminating pods that are pinned to a gone node. Only the node's kubelet could confirm
// that they have ended, and the removal of an OSD waits for that. This is safe because a pinned daemon cannot start on another
// node, so it never runs twice.
func (s Observed) releasePods(cl *cephv1.CephCluster, suspect *suspect) []kit.Action {
	if !s.isGone(cl, suspect.Name) {
		return nil
	}

	var steps []kit.Action
	for i := range s.Pods {
		pod := &s.Pods[i]
		pinned := pod.Spec.NodeName == suspect.Name && pod.Spec.NodeSelector[corev1.LabelHostname] == s.hostnameOf(suspect.Name)
		forcedAlready := ptr.Equal(pod.DeletionGracePeriodSeconds, new(int64(0)))
		if pinned && pod.DeletionTimestamp != nil && !forcedAlready {
			stuck := &corev1.Pod{Namespace: pod.Namespace, Name: pod.Name, UID: pod.UID}
			steps = append(steps, kit.Delete{Object: stuck, GraceSeconds: new(int64(0)), IgnoreSkipLabel: true})
		}
	}
	return steps
}
