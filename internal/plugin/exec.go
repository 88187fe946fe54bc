package plugin

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/status"
	"github.com/castellan-storage/castellan/internal/ceph/tool"
	"github.com/castellan-storage/castellan/internal/health"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/kube/cli"
	"github.com/castellan-storage/castellan/internal/kube/diagnose"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/plugin/remote"
)

// OperatorName is the name of the operator's Deployment and container, and its app label.
const OperatorName = cli.OperatorName

// defaultNamespace is where the guides install the operator.
const defaultNamespace = "rook-ceph"

// Streams are the standard streams of a command in a pod. Each may be nil.
type Streams struct {
	In       io.Reader
	Out, Err io.Writer
	// Framed says that the command is remote.RunTool, which marks the ends of its streams. Exec adds and removes the framing.
	Framed bool
}

// Exec runs a command in a container. A non-zero exit code is an ExitCode. It also fails if the connection is lost, or
// if the output cannot be written.
type Exec func(ctx context.Context, pod *corev1.Pod, container string, command []string, s Streams) error

// ExitCode is a non-zero exit code. A command that returns it unwrapped has already said why, and ends
// the plugin with that code.
type ExitCode int

// CheckFailed ends every command whose check has run and has not passed. Any other error ends the plugin with the
// exit code 1, which means that the command could not do its work.
const CheckFailed ExitCode = 2

// Error implements error.
func (e ExitCode) Error() string { return fmt.Sprintf("exit code %d", int(e)) }

// OperatorNamespaceOf returns the namespace of the operator that manages the cluster in namespace. That is the value of
// --operator-namespace or else of a label that the operator puts on the cluster's pods. It never searches all
// namespaces, because anyone could label a pod in their own namespace as the operator.
func (p *Plugin) OperatorNamespaceOf(ctx context.Context, namespace string) (string, error) {
	if p.OperatorNamespace != "" {
		return p.OperatorNamespace, nil
	}

	pods, err := p.Pods(ctx, namespace, client.HasLabels{names.OperatorNamespaceLabel}, client.Limit(1))
	if err == nil && len(pods) == 0 {
		// The one pod that the API server returned may have been an ended pod or a mirror pod, which Pods drops.
		pods, err = p.Pods(ctx, namespace, client.HasLabels{names.OperatorNamespaceLabel})
	}
	if err != nil {
		return "", err
	}
	if len(pods) > 0 {
		return cmp.Or(pods[0].Labels[names.OperatorNamespaceLabel], namespace), nil
	}
	return p.operatorNamespaceWithoutPods(ctx, namespace)
}

// operatorNamespaceWithoutPods is OperatorNamespaceOf for a cluster that runs no daemon here, such as an external one.
func (p *Plugin) operatorNamespaceWithoutPods(ctx context.Context, namespace string) (string, error) {
	var labeled corev1.ConfigMapList
	if err := p.Client.List(ctx, &labeled, client.InNamespace(namespace), client.HasLabels{names.OperatorNamespaceLabel}); err != nil {
		return "", Explain(err, "listing ConfigMaps in namespace "+namespace)
	}
	if len(labeled.Items) > 0 {
		return cmp.Or(labeled.Items[0].Labels[names.OperatorNamespaceLabel], namespace), nil
	}

	// The operator has written nothing here, so only the usual namespaces are left. One that cannot be read is skipped,
	// because the user could not reach an operator there either.
	for _, usual := range []string{namespace, defaultNamespace} {
		if p.Client.Get(ctx, client.ObjectKey{Namespace: usual, Name: OperatorName}, &appsv1.Deployment{}) == nil {
			return usual, nil
		}
	}
	return namespace, nil
}

// Pods lists pods in a namespace. It leaves out mirror pods, which any kubelet can forge, and pods that have ended.
// See kube.FilterPods for the details.
func (p *Plugin) Pods(ctx context.Context, namespace string, opts ...client.ListOption) ([]corev1.Pod, error) {
	var list corev1.PodList
	if err := p.Client.List(ctx, &list, append(opts, client.InNamespace(namespace))...); err != nil {
		return nil, Explain(err, "listing pods in namespace "+namespace)
	}
	kube.FilterPods(&list, opts...)
	return list.Items, nil
}

// OperatorPod returns a running pod of the operator that manages the cluster in namespace. If there is
// none, the error is a *NoPodError.
func (p *Plugin) OperatorPod(ctx context.Context, namespace string) (*corev1.Pod, error) {
	namespace, err := p.OperatorNamespaceOf(ctx, namespace)
	if err != nil {
		return nil, err
	}

	return p.runningPod(ctx, namespace, client.MatchingLabels{"app": OperatorName}, "the operator",
		advice.Do("check Deployment "+OperatorName+", or name its namespace with --operator-namespace"))
}

// DaemonPod returns the running pod of a daemon such as "osd.3", or a *NoPodError.
func (p *Plugin) DaemonPod(ctx context.Context, namespace, daemon string) (*corev1.Pod, error) {
	kind, id, _ := strings.Cut(daemon, ".")
	if !slices.Contains([]string{"mon", "mgr", "osd", "mds"}, kind) || id == "" {
		return nil, fmt.Errorf("invalid daemon %q: expected a name such as mon.a, mgr.a, osd.3 or mds.myfs-a", daemon)
	}

	findCause := advice.Do("find the cause").Plugin(namespace, "why %s", daemon)
	return p.runningPod(ctx, namespace, client.MatchingLabels{"app": "rook-ceph-" + kind, "ceph_daemon_id": id}, daemon, findCause)
}

// NoPodError means that the pods could be listed and that none runs.
type NoPodError struct {
	// Subject is whose pod is missing, such as "the operator" or "osd.3".
	Subject, Namespace string
	// Problem quotes the status of a pod, or is "".
	Problem string
	Remedy  advice.Remedy
}

// Error implements error.
func (e *NoPodError) Error() string {
	detail := e.Remedy.String()
	if e.Problem != "" {
		detail = cephv1.Problem{Message: e.Problem, Remedy: e.Remedy}.String()
	}
	return fmt.Sprintf("%s has no running pod in namespace %s: %s", e.Subject, e.Namespace, detail)
}

// runningPod returns a running pod with the labels. It prefers a ready pod, because a pod on a lost node still has the
// phase Running. subject and remedy are for the *NoPodError, unless the diagnosis of a pod has a remedy of its own.
func (p *Plugin) runningPod(
	ctx context.Context, namespace string, labels client.MatchingLabels, subject string, remedy advice.Remedy,
) (found *corev1.Pod, _ error) {
	pods, err := p.Pods(ctx, namespace, labels)
	if err != nil {
		return nil, err
	}

	problem := cephv1.Problem{Remedy: remedy}
	for i := range pods {
		pod := &pods[i]
		containerWaits := slices.ContainsFunc(pod.Status.ContainerStatuses, func(s corev1.ContainerStatus) bool { return s.State.Waiting != nil })
		running := pod.DeletionTimestamp == nil && pod.Status.Phase == corev1.PodRunning && !containerWaits
		if running && (found == nil || PodReady(pod)) {
			found = pod
		}

		if cause := diagnose.Pod(pod); cause != nil {
			problem = cephv1.Problem{Remedy: remedy}.Because(cause)
		}
	}

	if found == nil {
		return nil, &NoPodError{Subject: subject, Namespace: namespace, Problem: problem.Message, Remedy: problem.Remedy}
	}
	return found, nil
}

// PodReady reports whether a pod's Ready condition is true.
func PodReady(pod *corev1.Pod) bool { return cli.PodReady(pod) }

// PodTroubled reports whether a pod is neither ready nor completed.
func PodTroubled(pod *corev1.Pod) bool {
	return !PodReady(pod) && pod.Status.Phase != corev1.PodSucceeded
}

// Connect opens a connection to the operator of the cluster in namespace. The caller closes it. At the first slow call, the
// user is told what holds Ceph up.
func (p *Plugin) Connect(ctx context.Context, namespace string) (*remote.Client, error) {
	c, err := remote.Connect(ctx, func(ctx context.Context, in io.Reader, out io.Writer) error {
		// The pod is looked up for each link, because another may have replaced it.
		pod, err := p.OperatorPod(ctx, namespace)
		if err != nil {
			return err
		}

		var stderr bytes.Buffer
		err = p.Exec(ctx, pod, OperatorName, []string{"castellan", "plugin", "connect"}, Streams{In: in, Out: out, Err: &stderr})
		if err != nil {
			return fmt.Errorf("connecting to the operator: %w", withStderr(err, &stderr))
		}
		return nil
	})
	if err != nil {
		return nil, err
	}

	c.OnSlowCall = sync.OnceFunc(func() { p.printBlockers(context.WithoutCancel(ctx), c.Ceph(namespace), namespace) })
	return c, nil
}

// printBlockers prints the problems that Ceph reports, such as inactive PGs. A request that hangs for those says only that it has
// got no answer. Without a problem, nothing is printed, because the request may just have much to read.
func (p *Plugin) printBlockers(ctx context.Context, commander ceph.Commander, namespace string) {
	ctx, cancel := context.WithTimeout(ctx, remote.QuorumTimeout)
	defer cancel()

	// Any other failure than a timeout also ends the slow request, which then reports it.
	reported, err := status.New(commander).Health(ctx)
	var problems []string
	if errors.Is(err, context.DeadlineExceeded) {
		problems = append(problems, "the mons do not answer")
	}
	for _, check := range health.Checks(reported) {
		if check.Problem {
			problems = append(problems, OneLine(check.Message))
		}
	}

	if len(problems) > 0 {
		p.Progress("  waiting for Ceph: %s (see `kubectl castellan -n %s why cluster`)", kit.FewOf(problems, "; "), namespace)
	}
}

// Tool runs ceph, rbd, rados or radosgw-admin with the operator's credentials for the cluster in
// namespace. "ceph daemon NAME" runs in that daemon's pod, and so needs neither quorum nor operator.
func (p *Plugin) Tool(ctx context.Context, namespace string, command []string, s Streams) error {
	if len(command) > 2 && command[0] == "ceph" && command[1] == "daemon" {
		pod, err := p.DaemonPod(ctx, namespace, command[2])
		if err != nil {
			return err
		}
		container, _, _ := strings.Cut(command[2], ".")
		return p.Exec(ctx, pod, container, command, s)
	}

	pod, err := p.OperatorPod(ctx, namespace)
	if err != nil {
		return err
	}

	s.Framed = true
	return p.Exec(ctx, pod, OperatorName, append([]string{"castellan", "plugin", "tool", namespace}, command...), s)
}

// ToolOutput is Tool for a command whose output is parsed. An error wraps the ExitCode, if there is
// one, and ends with the last line of standard error.
func (p *Plugin) ToolOutput(ctx context.Context, namespace string, command ...string) ([]byte, error) {
	var stdout, stderr bytes.Buffer
	if err := withStderr(p.Tool(ctx, namespace, command, Streams{Out: &stdout, Err: &stderr}), &stderr); err != nil {
		return nil, fmt.Errorf("running %s: %w", command[0], err)
	}
	return stdout.Bytes(), nil
}

// ToolRunner returns Tool as a tool.Runner, for package rgw. Each call must have a Timeout.
func (p *Plugin) ToolRunner(namespace string) tool.Runner { return toolRunner{p, namespace} }

type toolRunner struct {
	plugin    *Plugin
	namespace string
}

// Run implements tool.Runner in the operator's pod.
func (r toolRunner) Run(ctx context.Context, call tool.Call) (tool.Output, error) {
	ctx, cancel := context.WithTimeout(ctx, call.Timeout)
	defer cancel()

	command := slices.DeleteFunc(append([]string{call.Program}, call.Args...), func(arg string) bool { return arg == "--infile="+tool.InputPath })
	var stdout, stderr bytes.Buffer
	streams := Streams{In: strings.NewReader(call.Input.Reveal()), Out: &stdout, Err: &stderr}
	err := r.plugin.Tool(ctx, r.namespace, command, streams)
	if code, ok := errors.AsType[ExitCode](err); ok {
		err = &tool.ExitError{Program: call.Program, Code: int(code), Stderr: OneLine(stderr.String())}
	}
	return tool.Output{Stdout: stdout.Bytes()}, err
}

// withStderr adds the last line of stderr to an error that is an ExitCode.
func withStderr(err error, stderr *bytes.Buffer) error {
	if _, exited := errors.AsType[ExitCode](err); !exited {
		return err
	}
	text := strings.TrimSpace(stderr.String())
	return fmt.Errorf("%w: %s", err, text[strings.LastIndexByte(text, '\n')+1:])
}

// Run is Exec in a pod's first container. An error ends with the last line of standard error.
func (p *Plugin) Run(ctx context.Context, pod *corev1.Pod, in io.Reader, out io.Writer, command ...string) error {
	var stderr bytes.Buffer
	return withStderr(p.Exec(ctx, pod, pod.Spec.Containers[0].Name, command, Streams{In: in, Out: out, Err: &stderr}), &stderr)
}

// ToolNotFound reports whether ToolOutput failed with ENOENT. It goes by the message, because rados exits with 1 for every error.
func ToolNotFound(err error) bool {
	_, exited := errors.AsType[ExitCode](err)
	return exited && strings.HasSuffix(err.Error(), "(2) No such file or directory")
}

// OperatorDeployment returns the Deployment of the operator that manages the selected cluster.
func (p *Plugin) OperatorDeployment(ctx context.Context, target Target) (*appsv1.Deployment, error) {
	namespace := p.OperatorNamespace
	if namespace == "" {
		clusterNamespace, err := p.Namespace(ctx, target)
		if err != nil {
			return nil, err
		}
		namespace, err = p.OperatorNamespaceOf(ctx, clusterNamespace)
		if err != nil {
			return nil, err
		}
	}

	deployment := &appsv1.Deployment{}
	if err := p.Client.Get(ctx, client.ObjectKey{Namespace: namespace, Name: OperatorName}, deployment); err != nil {
		return nil, Explain(err, "finding the operator in namespace "+namespace+" (see --operator-namespace)")
	}
	return deployment, nil
}

// NewestOperatorPod returns the operator's newest pod, which need not be running, or a *NoPodError.
func (p *Plugin) NewestOperatorPod(ctx context.Context, target Target) (*corev1.Pod, error) {
	deployment, err := p.OperatorDeployment(ctx, target)
	if err != nil {
		return nil, err
	}

	pods, err := p.Pods(ctx, deployment.Namespace, client.MatchingLabels{"app": OperatorName})
	if err != nil {
		return nil, err
	}
	if len(pods) == 0 {
		return nil, &NoPodError{Subject: "the operator", Namespace: deployment.Namespace, Remedy: advice.Do("check Deployment %s", deployment.Name)}
	}

	byAge := func(a, b corev1.Pod) int { return a.CreationTimestamp.Compare(b.CreationTimestamp.Time) }
	return new(slices.MaxFunc(pods, byAge)), nil
}
