package earlier

import (
	"cmp"
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/component-helpers/scheduling/corev1/nodeaffinity"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/endpoints"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/mon/monmap"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/selection"
	"github.com/castellan-storage/castellan/internal/podspec"
)

// App is the app label of the pods.
const App = "rook-ceph-store-check"

const (
	container = "check"
	mountPath = "/data-dir"
)

// Nodes returns the nodes to check, sorted by name: those on whose local disks the CephCluster's spec can put mons or OSDs.
// An earlier cluster with the same manifests would have used them too. A node that is cordoned or down counts.
func Nodes(cl *cephv1.CephCluster, all []corev1.Node) []*corev1.Node {
	hasOSDs := map[string]bool{}
	for _, node := range selection.Resolve(&cl.Spec, all, corev1.LabelHostname).Nodes {
		hasOSDs[node.Name] = true
	}
	monsOnHosts := cl.Spec.Mon.VolumeClaimTemplate == nil
	mon := cl.Spec.Placement.ForDaemon(cephv1.KeyMon)
	arbiter, hasArbiter := cl.Spec.Placement[cephv1.KeyMonArbiter]

	var nodes []*corev1.Node
	for i := range all {
		node := &all[i]
		mayHaveMon := monsOnHosts && (Admits(mon, node) || (hasArbiter && Admits(arbiter, node)))
		isLinux := node.Labels[corev1.LabelOSStable] != string(corev1.Windows)
		if isLinux && (mayHaveMon || hasOSDs[node.Name]) {
			nodes = append(nodes, node)
		}
	}
	slices.SortFunc(nodes, func(a, b *corev1.Node) int { return cmp.Compare(a.Name, b.Name) })
	return nodes
}

// Admits reports whether a placement allows a node. It ignores the taints that Kubernetes sets for a node's state.
func Admits(placement cephv1.Placement, node *corev1.Node) bool {
	for _, taint := range node.Spec.Taints {
		temporary := strings.HasPrefix(taint.Key, "node.kubernetes.io/")
		if !temporary && taint.Effect != corev1.TaintEffectPreferNoSchedule && !podspec.Tolerates(placement.Tolerations, taint) {
			return false
		}
	}

	pod := &corev1.Pod{Spec: corev1.PodSpec{Affinity: &corev1.Affinity{NodeAffinity: placement.NodeAffinity}}}
	matches, _ := nodeaffinity.GetRequiredNodeAffinity(pod).Match(node) // an invalid affinity matches no node
	return matches
}

// newPod builds the pod that checks a node. It uses only the small node image, because most nodes may never need Ceph's.
//
// The container exits with an error if it finds a store. The kubelet therefore restarts it, which repeats the check, and
// the bootstrap goes on by itself once the user has removed the stores.
func newPod(cl *cephv1.CephCluster, cluster podspec.Cluster, node string) *corev1.Pod {
	user := podspec.UserOf(&cl.Spec, cephv1.KeyCmdReporter, cephv1.ResourcesKeyCmdReporter)
	dataDir := &corev1.HostPathVolumeSource{Path: cluster.DataDir, Type: new(corev1.HostPathDirectoryOrCreate)}
	template := podspec.Template(map[string]string{"app": App, names.ClusterLabel: cluster.Namespace}, corev1.PodSpec{
		NodeName: node, RestartPolicy: corev1.RestartPolicyOnFailure, TerminationGracePeriodSeconds: new(int64(0)),
		Tolerations: []corev1.Toleration{{Operator: corev1.TolerationOpExists}},
		Containers: []corev1.Container{{
			Name: container, Image: cluster.NodeImage, ImagePullPolicy: cluster.OwnPullPolicy, Command: []string{"castellan-node", "find-stores", mountPath},
			Resources: user.Resources, SecurityContext: podspec.ChownSecurityContext(cluster), // only root and the user ceph may read a store
			VolumeMounts: []corev1.VolumeMount{{Name: "data-dir", MountPath: mountPath, ReadOnly: true}},
		}},
		Volumes: []corev1.Volume{{Name: "data-dir", HostPath: dataDir}},
	}, user)

	// With the hash in its name, a pod that was made for another directory, image or CephCluster is obsolete.
	hash := names.Hash(string(cl.UID) + cluster.NodeImage + pods.Hash(template, cluster.NodeImage))
	template.Name = names.Fit(App+"-%s", node, 56) + "-" + hash[:6]
	template.Namespace = cluster.Namespace
	template.OwnerReferences = []metav1.OwnerReference{cluster.Owner}
	return &corev1.Pod{APIVersion: "v1", Kind: "Pod", ObjectMeta: template.ObjectMeta, Spec: template.Spec}
}

// podReference returns a pod with only the fields that identify it.
func podReference(pod *corev1.Pod) *corev1.Pod {
	return &corev1.Pod{Namespace: pod.Namespace, Name: pod.Name, UID: pod.UID}
}

// answer is what a node has reported, and when.
type answer struct {
	wire.DataDir
	at time.Time
}

// stores returns the fsids by mon ID. a may be nil.
func (a *answer) stores() map[string]string {
	if a == nil {
		return nil
	}
	return a.Stores
}

// maxIDLength limits the mon IDs in an answer. New mons get higher IDs than all that were found, so an untrusted node
// could otherwise use up the IDs by reporting a very high one.
const maxIDLength = 3

// answerOf returns a pod's latest report, or nil if it has no valid one.
func answerOf(pod *corev1.Pod) *answer {
	i := slices.IndexFunc(pod.Status.ContainerStatuses, func(s corev1.ContainerStatus) bool { return s.Name == container })
	if i < 0 {
		return nil
	}

	// A container that has found a store is restarted, so its report may be in the last termination state.
	status := pod.Status.ContainerStatuses[i]
	end := cmp.Or(status.State.Terminated, status.LastTerminationState.Terminated)
	if end == nil || (end.ExitCode != 0 && end.ExitCode != monmap.ExitStoreForeign) {
		return nil
	}

	reported := &answer{at: end.FinishedAt.Time}
	err := json.Unmarshal([]byte(end.Message), &reported.DataDir)
	if err != nil {
		return nil
	}

	// Nodes are not trusted, and these values go into messages. One invalid value discards the whole report.
	for id, fsid := range reported.Stores {
		_, err := endpoints.Index(id)
		validFSID := fsid == "" || uuid.Validate(fsid) == nil
		if err != nil || len(id) > maxIDLength || !validFSID {
			return nil
		}
	}
	return reported
}
