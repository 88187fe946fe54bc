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
	// A pod that has no result is reported after startTimeout and replaced after abandonAfter.
	startTimeout, abandonAfter = 30 * time.Second, 5 * time.Minute
	// retryAfter is the time between the starts of two attempts of a failing check.
	retryAfter = time.Minute

	// maxProblem lets the results of 1,000 failing nodes fit a ConfigMap.
	maxProblem = 512

	checkContainer = "check"
)

// check is one test in one pod.
type check struct {
	// name is unique, and is the subject of the problem in messages.
	name string
	// node is "" to let the scheduler choose among the nodes for OSDs.
	node string
	// from holds the network settings of the pod, and osd adds the cluster network.
	from podspec.Cluster
	osd  bool
	// hold makes the pod report its addresses and keep them, as targets for later checks.
	hold    bool
	targets []netcheck.Target
	// input invalidates the result when it changes. Other targets alone do not, or every restart
	// of an OSD would repeat the checks.
	input string
}

// checks evaluates checks against their pods and stored results. It does no I/O.
type checks struct {
	now  time.Time
	user podspec.User
	// request is the value of names.CheckNetworkAnnotation, and input is part of every check's input.
	request, input string
	stored         network.Results
	// pods are the existing check pods, and stuck says why some have not started, both by name.
	pods  map[string]*corev1.Pod
	stuck map[string]string

	results  map[string]network.Result
	keep     map[string]bool
	create   []kit.Object
	problems []string
	// running counts the checks without an outcome, and starting the pods that will soon have one.
	running, starting int
}

// run evaluates a check, and schedules its pod if necessary. It returns the addresses that a hold
// check has found.
func (c *checks) run(k check) (found netcheck.Addresses) {
	input := names.Hash(c.request + c.input + k.name + k.input)
	name := network.CheckApp + "-" + input
	result := c.stored.Checks[k.name]
	// Addresses are valid only while their pod exists.
	resultIsReusable := !k.hold || result.Problem != ""
	known := result.Input == input && resultIsReusable
	pod := c.pods[name]
	switch {
	case pod == nil:
		hasMoreTargets := len(k.targets) > result.Targets
		retryIsDue := result.Problem != "" && c.now.Sub(result.Started).Abs() >= retryAfter
		due := !known || hasMoreTargets || retryIsDue
		hasWork := k.hold || len(k.targets) > 0
		if due && hasWork && len(c.create) < maxStarting {
			c.create = append(c.create, c.buildPod(name, k))
		}
	case pod.DeletionTimestamp == nil:
		out, ended := podResult(pod)
		age := c.now.Sub(pod.CreationTimestamp.Time)
		mayStillEnd := !ended && age < abandonAfter
		holdsAddresses := ended && k.hold && out.Problem == ""
		c.keep[name] = mayStillEnd || holdsAddresses
		if !ended && age < startTimeout {
			c.starting++
			break
		}
		if !ended {
			out.Problem = "cannot be checked: " + cmp.Or(diagnose.Pod(pod), c.stuck[name], "pod "+name+" has not started")
		}
		known = true
		found = out.Addresses
		result = network.Result{Input: input, Problem: kit.Clip(out.Problem, maxProblem)}
		result.Targets, _ = strconv.Atoi(pod.Annotations[names.CheckTargetsAnnotation])
		if out.Problem != "" {
			result.Started = pod.CreationTimestamp.UTC()
		}
	}
	if known {
		c.record(k.name, result)
	} else {
		c.running++
	}
	return found
}

func (c *checks) record(name string, r network.Result) {
	c.results[name] = r
	if r.Problem != "" {
		c.problems = append(c.problems, name+" "+r.Problem)
	}
}

// passed reports whether all checks so far have passed.
func (c *checks) passed() bool { return c.running+len(c.problems) == 0 }

// podResult returns a pod's result, if it has one.
func podResult(p *corev1.Pod) (r netcheck.Result, ended bool) {
	if p.Status.Phase == corev1.PodFailed {
		return netcheck.Result{Problem: "cannot be checked: " + cmp.Or(diagnose.Pod(p), "pod "+p.Name+" has failed")}, true
	}
	output := jobs.Output(p)
	if output == "" {
		return r, false
	}
	if err := json.Unmarshal([]byte(output), &r); err != nil {
		r.Problem = "cannot be checked: reading the result of pod " + p.Name + ": " + err.Error()
	}
	return r, true
}

// buildPod builds a check's pod. The result is its termination message, so it needs no credentials.
func (c *checks) buildPod(name string, k check) *corev1.Pod {
	container := corev1.Container{
		Name: checkContainer, Image: k.from.NodeImage, ImagePullPolicy: k.from.OwnPullPolicy,
		Resources: c.user.Resources, SecurityContext: podspec.RestrictedSecurityContext(podspec.Cluster{}),
	}
	spec := corev1.PodSpec{
		RestartPolicy: corev1.RestartPolicyNever, TerminationGracePeriodSeconds: new(int64(1)),
		NodeName: k.node, HostNetwork: k.from.HostNetwork, Containers: []corev1.Container{container},
	}
	if k.node == "" {
		podspec.Place(&spec, c.user.Placement)
	} else {
		spec.Tolerations = []corev1.Toleration{{Operator: corev1.TolerationOpExists}}
	}
	t := podspec.Template(map[string]string{"app": network.CheckApp, names.ClusterLabel: k.from.Namespace}, spec, c.user)
	req := podspec.Attach(k.from, &t, k.osd)
	main := &t.Spec.Containers[0]
	req.Targets = k.targets
	podspec.NetworkCommand(main, "castellan-node", "check", req)
	if k.hold {
		t.Spec.InitContainers = []corev1.Container{*main}
		main.Name = "hold"
		main.Command = []string{"castellan-node", "pause"}
	}
	t.Name = name
	t.Namespace = k.from.Namespace
	t.OwnerReferences = []metav1.OwnerReference{k.from.Owner}
	t.Annotations[names.CheckTargetsAnnotation] = strconv.Itoa(len(k.targets))
	return &corev1.Pod{ObjectMeta: t.ObjectMeta, Spec: t.Spec}
}

// plan stores the results, then deletes the pods that are no longer needed and starts new ones.
func (c *checks) plan(cluster podspec.Cluster) (p kit.Plan) {
	results := network.Results{Checks: c.results}
	if c.running == 0 {
		results.Completed = c.request
	}
	cm := &corev1.ConfigMap{
		ObjectMeta: metav1.ObjectMeta{Name: network.CheckApp, Namespace: cluster.Namespace, OwnerReferences: []metav1.OwnerReference{cluster.Owner}},
		Data:       results.Data(),
	}
	if len(c.results) > 0 || c.request != "" {
		p.Apply = append(p.Apply, cm)
	} else {
		p.Delete = append(p.Delete, cm)
	}
	for _, name := range slices.Sorted(maps.Keys(c.pods)) {
		if pod := c.pods[name]; !c.keep[name] && pod.DeletionTimestamp == nil {
			p.Delete = append(p.Delete, &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: name, Namespace: pod.Namespace, UID: pod.UID}})
		}
	}
	room := max(maxStarting-c.starting, 0)
	for _, pod := range c.create[:min(len(c.create), room)] {
		p.Do = append(p.Do, kit.Create{Object: pod})
	}
	return p
}
