package why

import (
	"strings"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/util/duration"
	"k8s.io/utils/ptr"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/kube/diagnose"
	"github.com/castellan-storage/castellan/internal/plugin"
)

func startOrFence(cl *cephv1.CephCluster, node string) advice.Remedy {
	return advice.Do("start the machine, or move its volumes").Plugin(cl.Namespace, "node fence %s", node)
}

// lostEntry explains an entry of status.lostNodes.
func (q *inquiry) lostEntry(cl *cephv1.CephCluster, entry *cephv1.LostNode) *Finding {
	state := string(entry.State)
	if !entry.Since.IsZero() {
		state += " for " + duration.HumanDuration(q.Now().Sub(entry.Since.Time))
	}

	f := &Finding{Subject: "Node " + entry.Name, State: Problem, Message: strings.TrimSuffix(state+": "+entry.Message, ": ")}

	// Daemons on PVCs can go on elsewhere once their volumes are released, which is less drastic than removing the node.
	for _, stuck := range q.reports(cl.Namespace, about("node/"+entry.Name), withReasons(diagnose.ReasonPodNotRunning)) {
		f.suggest(advice.Remedy(stuck.Remedy).Otherwise(entry.Remedy))
	}
	f.suggest(entry.Remedy)
	if entry.State == cephv1.NodeLost {
		f.suggest(startOrFence(cl, entry.Name))
	}
	return f
}

// lostNodes explains the nodes in a cluster's status.lostNodes.
func (q *inquiry) lostNodes(cl *cephv1.CephCluster) []*Finding {
	return explainFew(cl.Status.LostNodes, func(n cephv1.LostNode) *Finding { return q.lostEntry(cl, &n) })
}

// lostNode explains a node that is in the status.lostNodes of a cluster, or returns nil. If the caller may not
// list all clusters, it looks only at that of the selected namespace.
func (q *inquiry) lostNode(name string) *Finding {
	clusters := q.memoized("cephclusters", func() []cephv1.CephCluster {
		var all cephv1.CephClusterList
		if q.Client.List(q.ctx, &all) == nil {
			return all.Items
		}
		if cl := q.cephCluster(q.target.Namespace); cl != nil {
			return []cephv1.CephCluster{*cl}
		}
		return nil
	})

	for i := range clusters {
		if n := plugin.LostNode(&clusters[i], name); n != nil {
			return q.lostEntry(&clusters[i], n)
		}
	}
	return nil
}

// attachments explains the nodes that hold a volume of a cluster and cannot use it, or cannot release it.
func (q *inquiry) attachments(v volume, pv *corev1.PersistentVolume) []*Finding {
	type index struct {
		byVolume map[string][]*storagev1.VolumeAttachment
		err      error
	}
	attached := q.memoized("attachments", func() index {
		byVolume := map[string][]*storagev1.VolumeAttachment{}
		err := kube.Each(q.ctx, q.Client, &storagev1.VolumeAttachmentList{}, func(a *storagev1.VolumeAttachment) {
			name := ptr.Deref(a.Spec.Source.PersistentVolumeName, "")
			byVolume[name] = append(byVolume[name], a)
		})
		return index{byVolume, err}
	})
	if attached.err != nil {
		return []*Finding{failedRead("VolumeAttachments", attached.err)}
	}

	var found []*Finding
	for _, a := range attached.byVolume[pv.Name] {
		f := q.attachment(q.cephCluster(v.Cluster), pv, a.Spec.NodeName)
		if failure := a.Status.DetachError; f == nil && failure != nil { // no event reports this
			f = newFinding("attachment to node "+a.Spec.NodeName).setFromMessage(Problem, "is not released", failure.Message, v,
				advice.Do("keep the VolumeAttachment, and restart the driver's controller").Command(restartController))
		}
		found = append(found, f)
	}
	return explainFew(withoutNil(found), itself)
}

// attachment explains the attachment of a volume to the node with this name. It returns nil if that node is Ready and not in
// status.lostNodes.
func (q *inquiry) attachment(cl *cephv1.CephCluster, pv *corev1.PersistentVolume, name string) *Finding {
	f := newFinding("attachment to node " + name)
	if n := plugin.LostNode(cl, name); n != nil {
		entry := q.lostEntry(cl, n)
		f.State = Problem
		f.Message = "the node is " + entry.Message
		f.suggest(entry.Steps)
	} else {
		var node corev1.Node
		read, found := q.get("Node", "", name, &node)
		switch {
		case read.absent:
			f.is(Problem, "the node is deleted, and the machine may still write").
				suggest(advice.Do("move its volumes").Plugin(cl.Namespace, "node fence %s", name))
		case !found:
			return read
		case kube.NodeReady(&node):
			return nil
		default:
			f.is(Problem, "the node is not ready").suggest(startOrFence(cl, name))
		}
	}

	// Moving a volume that the old node can still write to corrupts it. Where fencing cannot prevent that, the machine must be
	// off first.
	if cl.Spec.IsExternal() {
		f.replaceRemedy(advice.Do("the operator cannot fence for an external cluster: start the machine, or switch it off and then taint it " +
			corev1.TaintNodeOutOfService))
	} else if !plugin.CanFence(pv) {
		f.replaceRemedy(advice.Do("Ceph cannot fence this volume, so switch the machine off before it moves").Guide("operations/lost-node.md").And(f.Steps))
	}
	return f
}
