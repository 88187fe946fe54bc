package follow

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	authorizationv1 "k8s.io/api/authorization/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/tools/clientcmd"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/plugin/commands"
	"github.com/castellan-storage/castellan/internal/plugin/remote"
)

const (
	// operatorNamespace is where the plugin finds the operator. The simulated API server has nothing there; see withOperator.
	operatorNamespace = "operator"
	// longestCommand is the simulated time after which the user interrupts a command.
	longestCommand = time.Hour
)

// plugin runs the plugin's command line, and returns its standard output. The cluster moves on while the command waits.
func (u *User) plugin(ctx context.Context, args ...string) (string, error) {
	ctx, interrupt := context.WithCancelCause(ctx)
	defer interrupt(nil)

	began := u.Now()
	moveOn := func() {
		// The pauses grow, so that a long wait takes few rounds.
		waited := u.Now().Sub(began)
		if err := u.Wait(max(5*time.Second, waited/4)); err != nil {
			interrupt(err)
		}
		if waited > longestCommand {
			interrupt(fmt.Errorf("the user has given up after %v", waited))
		}
	}

	cmd := commands.Root("test", func(clientcmd.ClientConfig, string) (*plugin.Plugin, string, error) {
		return &plugin.Plugin{
			Client: withOperator{u.Client}, OperatorNamespace: operatorNamespace, Exec: u.exec, Interactive: true,
			Now: u.Now, PollInterval: time.Microsecond, BetweenPolls: moveOn,
		}, "default", nil
	})

	var out strings.Builder
	var screen terminal
	cmd.SetArgs(args)
	cmd.SetIn(&screen)
	cmd.SetErr(&screen)
	cmd.SetOut(&out)
	err := cmd.ExecuteContext(ctx)
	return out.String(), err
}

// terminal is the standard error and the standard input of a command. The user types what a prompt asks for.
type terminal struct {
	mu    sync.Mutex
	shown bytes.Buffer
}

var prompt = regexp.MustCompile(`Type (\S+) to confirm: $`)

func (t *terminal) Write(p []byte) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.shown.Write(p)
}

func (t *terminal) Read(p []byte) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	asked := prompt.FindStringSubmatch(t.shown.String())
	if asked == nil {
		return 0, io.EOF
	}
	t.shown.Reset()
	return copy(p, asked[1]+"\n"), nil
}

// exec plays the programs that the plugin runs in pods.
func (u *User) exec(ctx context.Context, pod *corev1.Pod, _ string, command []string, s plugin.Streams) error {
	if pod.Namespace != operatorNamespace && u.Exec != nil {
		return u.Exec(pod, command, s)
	}

	line := strings.Join(command, " ")
	if line == "castellan plugin connect" {
		connection := cmp.Or[ceph.Commander](u.Connection, u.Ceph)
		remote.Server{Ceph: func(context.Context, string) (ceph.Commander, error) { return connection, nil }}.Serve(ctx, s.In, s.Out)
		return nil
	}

	args, isCeph := strings.CutPrefix(line, "castellan plugin tool "+u.Namespace+" ceph ")
	if !isCeph {
		return errors.New("no pod simulates " + line)
	}
	reply, err := u.Ceph.RunLine(ctx, strings.Fields(args)...)
	if err != nil {
		return err
	}
	_, err = s.Out.Write(reply.Out)
	return err
}

// withOperator is the API server as an administrator sees it. It adds the operator's Deployment and pod, which the simulated nodes
// do not run, and leaves out the pods of simulated Jobs, which never get a status.
type withOperator struct{ client.Client }

func (c withOperator) Get(ctx context.Context, key client.ObjectKey, obj client.Object, opts ...client.GetOption) error {
	if d, ok := obj.(*appsv1.Deployment); ok && key.Namespace == operatorNamespace {
		*d = appsv1.Deployment{Namespace: key.Namespace, Name: key.Name, Status: appsv1.DeploymentStatus{ReadyReplicas: 1}}
		return nil
	}
	return c.Client.Get(ctx, key, obj, opts...)
}

func (c withOperator) List(ctx context.Context, list client.ObjectList, opts ...client.ListOption) error {
	err := c.Client.List(ctx, list, opts...)
	pods, ok := list.(*corev1.PodList)
	if !ok {
		return err
	}

	pods.Items = slices.DeleteFunc(pods.Items, func(p corev1.Pod) bool {
		return p.Status.Phase == "" && len(p.OwnerReferences) > 0 && p.OwnerReferences[0].Kind == "Job"
	})
	if new(client.ListOptions).ApplyOptions(opts).Namespace == operatorNamespace {
		pods.Items = append(pods.Items, corev1.Pod{
			Namespace: operatorNamespace, Name: plugin.OperatorName, Labels: map[string]string{"app": plugin.OperatorName},
			Spec:   corev1.PodSpec{Containers: []corev1.Container{{Name: plugin.OperatorName}}},
			Status: corev1.PodStatus{Phase: corev1.PodRunning, Conditions: []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}},
		})
	}
	return err
}

func (c withOperator) Create(ctx context.Context, obj client.Object, opts ...client.CreateOption) error {
	if review, ok := obj.(*authorizationv1.SelfSubjectAccessReview); ok {
		review.Status.Allowed = true
		return nil
	}
	return c.Client.Create(ctx, obj, opts...)
}
