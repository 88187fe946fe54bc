package networks

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"strconv"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/cluster/network"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kit/jobs"
	"github.com/castellan-storage/castellan/internal/kube/diagnose"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/pod/netcheck"
	"github.com/castellan-storage/castellan/internal/podspec"
)

const (
	// maxStarting limits the check pods that start at the same time.
	maxStarting = 20
	// startTimeout is the age at which a pod without a result is reported.
	startTimeout = 30 * time.Second
	// abandonAfter is the age at which such a pod is replaced.
	abandonAfter = 5 * time.Minute
	// retryAfter is the time between the starts of two attempts of a failing check.
	retryAfter = time.Minute

	// maxProblem lets the results of 1,000 failing nodes fit a ConfigMap.
	maxProblem = 512

	checkContainer = "check"
)

// check is one network test, which runs in a pod of its own: the pod must get its addresses and reach its targets.
type check struct {
	// name is unique, and is the subject of the problem in messages.
	name string
	// node is "" to let the scheduler choose among the nodes for OSDs.
	node string
	// from holds the network settings of the pod.
	from podspec.Cluster
	// osd attaches the pod to the cluster network too, like an OSD.
	osd bool
	// hold makes the pod report its addresses and keep them, as targets for later checks.
	hold bool
	// targets are the addresses that the pod has to reach.
	targets []netcheck.Target
	// input invalidates the stored result when it changes. A change of the targets' addresses alone does not, or every
	// restart of an OSD would repeat the checks.
	input string
}

// checks evaluates checks against their pods and stored results. It does no I/O.
type checks struct {
	now time.Time
	// user holds the user's settings for the check pods, such as placement and resources.
	user podspec.User
	// request is the value of names.CheckNetworkAnnotation, which the user changes to repeat all checks.
	request string
	// input is part of every check's input, so a change of it invalidates all results.
	input string
	// stored holds the results of earlier reconciles.
	stored network.Results
	// pods are the existing check pods, and stuck says why some have not started, both by name.
	pods  map[string]*corev1.Pod
	stuck map[string]string

	// The calls of run fill in the remaining fields.

	// results holds the outcomes by check name, and problems describes those that have failed.
	results  map[string]network.Result
	problems []cephv1.Problem
	// keep says which of the existing pods are still needed, and create lists the pods to start.
	keep   map[string]bool
	create []kit.Object
	// running counts the checks without an outcome, and starting the pods that will soon have one.
	running, starting int
}

// run evaluates a check, and schedules its pod if necessary. It returns the addresses that a hold
// check has found.
func (c *checks) run(test check) (found netcheck.Addresses) {
	input := names.Hash(c.request + c.input + test.name + test.input)
	podName := network.CheckApp + "-" + input

	result := c.stored.Checks[test.name]
	// A hold check's addresses are valid only while its pod exists, so only its failure can be reused.
	resultIsReusable := !test.hold || result.Problem != ""
	hasResult := result.Input == input && resultIsReusable

	pod := c.pods[podName]
	switch {
	// Without a pod, the stored result stands. A pod is started if that result is missing, incomplete, or a failure to retry.
	case pod == nil:
		hasMoreTargets := len(test.targets) > result.Targets
		retryIsDue := result.Problem != "" && c.now.Sub(result.Started).Abs() >= retryAfter
		due := !hasResult || hasMoreTargets || retryIsDue
		hasWork := test.hold || len(test.targets) > 0
		if due && hasWork && len(c.create) < maxStarting {
			c.create = append(c.create, c.buildPod(podName, test))
		}

	// A pod's outcome replaces the stored result. A terminating pod matches neither case, and is waited for.
	case pod.DeletionTimestamp == nil:
		outcome, ended := podResult(pod)
		age := c.now.Sub(pod.CreationTimestamp.Time)
		mayStillEnd := !ended && age < abandonAfter
		holdsAddresses := ended && test.hold && outcome.Problem == ""
		c.keep[podName] = mayStillEnd || holdsAddresses

		// A pod gets some time to start before the lack of a result counts as a problem.
		if !ended && age < startTimeout {
			c.starting++
			break
		}
		if !ended {
			outcome.Problem = "cannot be checked: " + cmp.Or(podFailure(pod), c.stuck[podName], "pod "+podName+" has not started")
		}

		hasResult = true
		found = outcome.Addresses
		result = network.Result{Input: input, Problem: kit.Clip(outcome.Problem, maxProblem)}
		result.Targets, _ = strconv.Atoi(pod.Annotations[names.CheckTargetsAnnotation])
		if outcome.Problem != "" {
			result.Started = pod.CreationTimestamp.UTC()
		}
	}

	if hasResult {
		c.record(test.name, result, nil)
	} else {
		c.running++
	}
	return found
}

// record keeps the outcome of a check. remedy applies if the check has failed, and may be nil.
func (c *checks) record(name string, r network.Result, remedy advice.Remedy) {
	c.results[name] = r
	if r.Problem != "" {
		c.problems = append(c.problems, cephv1.Problem{Message: name + " " + r.Problem, Remedy: remedy})
	}
}

// passed reports whether all checks so far have passed.
func (c *checks) passed() bool { return c.running+len(c.problems) == 0 }

// podFailure returns why a pod does not run, or "". The status controller reports the remedy.
func podFailure(pod *corev1.Pod) string {
	return ptr.Deref(diagnose.Pod(pod), cephv1.Problem{}).Message
}

// podResult returns a pod's result, if it has one.
func podResult(pod *corev1.Pod) (result netcheck.Result, ended bool) {
	if pod.Status.Phase == corev1.PodFailed {
		return netcheck.Result{Problem: "cannot be checked: " + cmp.Or(podFailure(pod), "pod "+pod.Name+" has failed")}, true
	}

	output := jobs.Output(pod)
	if output == "" {
		return result, false
	}
	if err := json.Unmarshal([]byte(output), &result); err != nil {
		result.Problem = "cannot be checked: reading the result of pod " + pod.Name + ": " + err.Error()
	}
	return result, true
}

// buildPod builds a check's pod. The result is its termination message, so it needs no credentials.
func (c *checks) buildPod(name string, test check) *corev1.Pod {
	container := corev1.Container{
		Name: checkContainer, Image: test.from.NodeImage, ImagePullPolicy: test.from.OwnPullPolicy,
		Resources: c.user.Resources, SecurityContext: podspec.RestrictedSecurityContext(podspec.Cluster{}),
	}
	spec := corev1.PodSpec{
		RestartPolicy: corev1.RestartPolicyNever, TerminationGracePeriodSeconds: new(int64(1)),
		NodeName: test.node, HostNetwork: test.from.HostNetwork, Containers: []corev1.Container{container},
	}

	// The scheduler places a check without a node. Any other check has to run on its node, whatever the taints are.
	if test.node == "" {
		podspec.Place(&spec, c.user.Placement)
	} else {
		spec.Tolerations = []corev1.Toleration{{Operator: corev1.TolerationOpExists}}
	}

	template := podspec.Template(map[string]string{"app": network.CheckApp, names.ClusterLabel: test.from.Namespace}, spec, c.user)
	req := podspec.Attach(test.from, &template, test.osd)
	main := &template.Spec.Containers[0]
	req.Targets = test.targets
	podspec.NetworkCommand(main, "castellan-node", "check", req)

	// A hold check runs as an init container, and the main container then keeps the pod and its addresses alive.
	if test.hold {
		template.Spec.InitContainers = []corev1.Container{*main}
		main.Name = "hold"
		main.Command = []string{"castellan-node", "pause"}
	}

	template.Name = name
	template.Namespace = test.from.Namespace
	template.OwnerReferences = []metav1.OwnerReference{test.from.Owner}
	template.Annotations[names.CheckTargetsAnnotation] = strconv.Itoa(len(test.targets))
	return &corev1.Pod{ObjectMeta: template.ObjectMeta, Spec: template.Spec}
}

// plan stores the results, then deletes the pods that are no longer needed and starts new ones.
func (c *checks) plan(cluster podspec.Cluster) (plan kit.Plan) {
	// A requested check is complete only when every check has an outcome.
	results := network.Results{Checks: c.results}
	if c.running == 0 {
		results.Completed = c.request
	}
	cm := &corev1.ConfigMap{
		Name: network.CheckApp, Namespace: cluster.Namespace, OwnerReferences: []metav1.OwnerReference{cluster.Owner},
		Data: results.Data(),
	}
	if len(c.results) > 0 || c.request != "" {
		plan.Apply = append(plan.Apply, cm)
	} else {
		plan.Delete = append(plan.Delete, cm)
	}

	for _, name := range slices.Sorted(maps.Keys(c.pods)) {
		if pod := c.pods[name]; !c.keep[name] && pod.DeletionTimestamp == nil {
			plan.Delete = append(plan.Delete, &corev1.Pod{Name: name, Namespace: pod.Namespace, UID: pod.UID})
		}
	}

	room := max(maxStarting-c.starting, 0)
	for _, pod := range c.create[:min(len(c.create), room)] {
		plan.Do = append(plan.Do, kit.Create{Object: pod})
	}
	return plan
}
