// Package earlier keeps a new cluster from being bootstrapped on nodes that hold the mon stores of an earlier one. That
// happens when Kubernetes is rebuilt and the same manifests are applied again.
//
// Until the cluster has its first mons, a small pod on each node looks for mon stores in dataDirHostPath. Its report is
// called the node's answer. The lifecycle controller runs these pods, and generates no identity while Check.Wait returns a
// wait. The mon controller reads the answers too, because a node may join after the identity was generated.
package earlier

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/endpoints"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/kube/diagnose"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/podspec"
)

// Reasons of Check.Wait.
const (
	ReasonFound    = "EarlierClusterFound"
	ReasonChecking = "CheckingNodes"
)

const (
	// nodeTimeout is how long a node that is down delays the bootstrap. It covers a reboot.
	nodeTimeout = 5 * time.Minute
	// confirmedTimeout replaces nodeTimeout once the user has asked for an empty cluster. The nodes' answers then
	// only choose the names of the new mons.
	confirmedTimeout = 30 * time.Second
	// poll is the requeue delay during a check. It decides how soon a new node gets its pod, and a timeout takes effect.
	poll = 5 * time.Second
	// retryAfter is the age at which a pod that the kubelet has evicted or rejected is replaced.
	retryAfter = time.Minute
	// slowStart is how long a pod may take before it counts as a problem. A failed mount shows only in its events.
	slowStart = time.Minute
)

// Check is the observed state of the nodes of a cluster that has no mons yet. The zero value does not delay the bootstrap.
type Check struct {
	cluster *cephv1.CephCluster
	now     time.Time
	// nodes are sorted by name.
	nodes []node
	// obsolete are the pods to delete.
	obsolete []kit.Object
	// running is true for a Check from Observe, and false for one from Finished.
	running bool
}

// node is a node that may hold a store.
type node struct {
	*corev1.Node
	// desired is the pod that should check the node.
	desired *corev1.Pod
	// pod is the existing pod. It is nil if there is none, or if it is about to be replaced.
	pod *corev1.Pod
	// answer is nil until the pod has reported.
	answer *answer
}

// Observe reads the check of a cluster that has no mons yet.
func Observe(ctx context.Context, cache client.Reader, cl *cephv1.CephCluster, cluster podspec.Cluster) (Check, error) {
	nodes, err := kube.List(ctx, cache, &corev1.NodeList{})
	if err != nil {
		return Check{}, fmt.Errorf("listing nodes: %w", err)
	}
	pods, err := listPods(ctx, cache, cl)
	if err != nil {
		return Check{}, err
	}

	check := evaluate(cl, cluster, nodes.Items, pods, kit.Now(ctx))
	check.running = true
	return check, nil
}

// Finished is Observe for a cluster that needs no check. Its Plan only deletes the pods of an earlier check.
func Finished(ctx context.Context, cache client.Reader, cl *cephv1.CephCluster) (Check, error) {
	pods, err := listPods(ctx, cache, cl)
	return evaluate(cl, podspec.Cluster{}, nil, pods, kit.Now(ctx)), err
}

func listPods(ctx context.Context, cache client.Reader, cl *cephv1.CephCluster) ([]corev1.Pod, error) {
	list, err := kube.List(ctx, cache, &corev1.PodList{}, client.InNamespace(cl.Namespace), client.MatchingLabels{"app": App}, kube.WithEndedPods{})
	if err != nil {
		return nil, fmt.Errorf("listing the pods that check dataDirHostPath: %w", err)
	}
	return list.Items, nil
}

// evaluate pairs each node to check with its pod. All other pods are obsolete.
func evaluate(cl *cephv1.CephCluster, cluster podspec.Cluster, nodes []corev1.Node, pods []corev1.Pod, now time.Time) Check {
	check := Check{cluster: cl, now: now}
	unmatchedPods := map[string]*corev1.Pod{}
	for i := range pods {
		unmatchedPods[pods[i].Name] = &pods[i]
	}

	for _, candidate := range Nodes(cl, nodes) {
		checked := node{Node: candidate, desired: newPod(cl, cluster, candidate.Name)}
		if pod := unmatchedPods[checked.desired.Name]; pod != nil && !needsRetry(pod, now) {
			checked.pod = pod
			checked.answer = answerOf(pod)
			delete(unmatchedPods, pod.Name)
		}
		check.nodes = append(check.nodes, checked)
	}

	for _, name := range slices.Sorted(maps.Keys(unmatchedPods)) {
		if pod := unmatchedPods[name]; pod.DeletionTimestamp == nil {
			check.obsolete = append(check.obsolete, podReference(pod))
		}
	}
	return check
}

// needsRetry reports whether a pod has ended without an answer, and is old enough to be replaced.
func needsRetry(pod *corev1.Pod, now time.Time) bool {
	return kube.PodEnded(pod) && answerOf(pod) == nil && now.Sub(pod.CreationTimestamp.Time) >= retryAfter
}

// Plan creates and deletes the pods.
func (c Check) Plan() kit.Plan {
	plan := kit.Plan{Delete: c.obsolete}
	if c.running {
		plan.Next = poll
	}
	if len(c.obsolete) > 0 {
		return plan // a new pod may need the name of an obsolete one
	}

	for _, checked := range c.nodes {
		if checked.pod == nil && kube.NodeReady(checked.Node) {
			plan.Create = append(plan.Create, checked.desired)
		}
	}
	return plan
}

// confirmed reports whether the user has asked for an empty cluster. The annotation holds the CephCluster's UID, so that
// a copy of it in Git does not cover the next rebuild of Kubernetes.
func (c Check) confirmed() bool {
	uid, annotated := c.cluster.Annotations[names.StartEmptyAnnotation]
	return annotated && uid == string(c.cluster.UID)
}

// Wait returns why the cluster must not be bootstrapped yet, or nil. There are two reasons: a node has a mon store and the
// user has not asked for an empty cluster, or a node has yet to answer.
func (c Check) Wait() *kit.Wait {
	if len(c.nodes) == 0 {
		return nil
	}

	cl := c.cluster
	var effect advice.Text = "leaves the old stores and disks alone"
	if cl.Spec.CleanupPolicy.WipeDevicesFromOtherClusters {
		effect = "WIPES the old disks because of spec.cleanupPolicy.wipeDevicesFromOtherClusters"
	}
	startEmpty := advice.Do("start an empty cluster, which %s", effect).
		Kubectl(cl.Namespace, "annotate --overwrite cephcluster %s "+names.FieldManagerFlag+" %s=%s", cl.Name, names.StartEmptyAnnotation, cl.UID)

	if found := c.describeClusters(); found != "" && !c.confirmed() {
		return &kit.Wait{
			Reason: ReasonFound, Severity: cephv1.Blocked, For: time.Minute,
			Message: fmt.Sprintf("no new cluster is started, because %s on the nodes holds %s", cl.Spec.DataDirHostPath, found),
			Remedy:  advice.Do("get that cluster and its volumes back").Plugin(cl.Namespace, "restore").Otherwise(startEmpty),
		}
	}

	// The wait is blocked if a node has a problem that no timeout will end, so that the user has to act.
	var awaited []string
	var firstProblem *cephv1.Problem
	blocked := false
	for _, checked := range c.nodes {
		if checked.answer != nil || !c.awaits(checked) {
			continue
		}
		awaited = append(awaited, checked.Name)
		if problem := checked.problem(c.now); problem != nil {
			firstProblem = cmp.Or(firstProblem, problem)
			blocked = blocked || !c.mayPassOver(checked)
		}
	}
	if len(awaited) == 0 {
		return nil
	}

	wait := &kit.Wait{
		Reason: ReasonChecking, For: poll,
		Message: fmt.Sprintf("looking for the mon stores of an earlier cluster in %s on %s", cl.Spec.DataDirHostPath, kit.Few(awaited)),
	}
	if firstProblem == nil {
		return wait
	}

	wait.Problem = wait.Because(firstProblem)
	wait.Remedy = advice.Do("repair these nodes or their pods, because they may hold a cluster").And(firstProblem.Remedy).Otherwise(startEmpty)
	if !blocked {
		wait.Message += fmt.Sprintf("; a node that is down is passed over %v after another one has answered", nodeTimeout)
	} else if !c.confirmed() {
		wait.Severity = cephv1.Blocked
	}
	return wait
}

// mayPassOver reports whether the bootstrap may go on after a timeout, without a node's answer and without the user's consent.
//
// It never may for a node that is ready. Such a node can answer: its pod may have just been replaced, or may be failing on
// the very disk that has a store. For a node that is down it may, because starting a second cluster can be undone. The
// exception is wipeDevicesFromOtherClusters, with which the new cluster would wipe the node's disks when it comes back.
func (c Check) mayPassOver(n node) bool {
	return !kube.NodeReady(n.Node) && !c.cluster.Spec.CleanupPolicy.WipeDevicesFromOtherClusters
}

// awaits reports whether the bootstrap still waits for a node that has not answered.
func (c Check) awaits(checked node) bool {
	// Once the user has asked for an empty cluster, only a ready node is awaited, and only briefly.
	if c.confirmed() {
		justStarted := checked.pod == nil || c.now.Sub(checked.pod.CreationTimestamp.Time) < confirmedTimeout
		return kube.NodeReady(checked.Node) && justStarted
	}

	if !c.mayPassOver(checked) {
		return true
	}

	// The timeout starts with the first answer. Until then the cause may be one that concerns all nodes, such as a missing
	// network plugin, and its repair would start the mons at once.
	var answered []time.Time
	for _, other := range c.nodes {
		if other.answer != nil {
			answered = append(answered, other.answer.at)
		}
	}
	if len(answered) == 0 {
		return true
	}

	// A node that has just joined or gone down gets the whole timeout.
	_, readinessChanged := kube.NodeReadiness(checked.Node)
	starts := []time.Time{slices.MinFunc(answered, time.Time.Compare), checked.CreationTimestamp.Time, readinessChanged}
	return c.now.Sub(slices.MaxFunc(starts, time.Time.Compare)) < nodeTimeout
}

// problem says why a node has not answered, or is nil if its pod is merely starting.
func (n node) problem(now time.Time) *cephv1.Problem {
	if !kube.NodeReady(n.Node) {
		return &cephv1.Problem{Message: "node " + n.Name + " is not ready"}
	}
	if n.pod == nil {
		return nil
	}
	problem := diagnose.Pod(n.pod)
	if problem == nil && now.Sub(n.pod.CreationTimestamp.Time) >= slowStart {
		return &cephv1.Problem{Message: "pod " + n.pod.Name + " has not answered"}
	}
	return problem
}

// Unchecked returns the nodes that have not answered.
func (c Check) Unchecked() (nodes []string) {
	for _, checked := range c.nodes {
		if checked.answer == nil {
			nodes = append(nodes, checked.Name)
		}
	}
	return nodes
}

// FirstMon returns the index of the first mon ID that is higher than those of all stores found. A mon with a lower one
// might find an old store in its place.
func (c Check) FirstMon() int {
	first := 0
	for _, checked := range c.nodes {
		for id := range checked.answer.stores() {
			index, _ := endpoints.Index(id) // answerOf has checked it
			first = max(first, index+1)
		}
	}
	return first
}

// describeClusters names the clusters whose stores were found, with their mons and the nodes of their OSDs. It returns ""
// if there is no store.
func (c Check) describeClusters() string {
	mons := map[string][]string{} // by fsid
	osdNodes := map[string][]string{}
	for _, checked := range c.nodes {
		if checked.answer == nil {
			continue
		}
		for _, id := range slices.Sorted(maps.Keys(checked.answer.Stores)) {
			fsid := checked.answer.Stores[id]
			mons[fsid] = append(mons[fsid], "mon "+id+" on "+checked.Name)
		}
		for _, fsid := range checked.answer.OSDsOf {
			osdNodes[fsid] = append(osdNodes[fsid], checked.Name)
		}
	}

	// The clusters with data come first.
	fsids := slices.SortedFunc(maps.Keys(mons), func(a, b string) int { return cmp.Or(len(osdNodes[b])-len(osdNodes[a]), cmp.Compare(a, b)) })
	var clusters []string
	for _, fsid := range fsids {
		slices.Sort(mons[fsid])
		text := fmt.Sprintf("the mon stores of Ceph cluster %s: %s", cmp.Or(fsid, "with an unreadable fsid"), kit.Few(mons[fsid]))
		if on := osdNodes[fsid]; len(on) > 0 {
			text += ", whose OSDs were on the disks of " + kit.Few(on)
		}
		clusters = append(clusters, text)
	}
	return strings.Join(clusters[:min(len(clusters), maxClusters)], "; and ")
}

// maxClusters limits the clusters in a message.
const maxClusters = 3
