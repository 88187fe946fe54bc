// Package follow acts as a user who trusts Castellan. That user reads "kubectl castellan status", takes the first step that
// it prints, and lets the cluster settle, until the cluster is healthy.
//
// The plugin's commands go through its real command line, kubectl's through the API, and ceph's to the fake Ceph. What needs
// hands, such as a new disk, is an action of the simulated world. The reason of the problem chooses that action, and its text never does.
package follow

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/plugin/why"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
)

// StepsPerFault is how many steps one fault may need.
const StepsPerFault = 3

// Diagnosed is the reason of a cause that the plugin has found by itself, such as a node that is not ready.
const Diagnosed = ""

// User follows the advice for one simulated cluster.
type User struct {
	// Client is the API server, and Namespace is that of the CephCluster.
	Client    client.Client
	Namespace string
	Ceph      *cephtest.Cluster
	// Now is the simulated clock. Wait runs the operator and the nodes for that long, and then until they are idle.
	Now  func() time.Time
	Wait func(time.Duration) error
	Logf func(format string, args ...any)

	// Connection, if set, replaces Ceph as the connection of the operator's pod.
	Connection ceph.Commander
	// Exec, if set, plays the programs that the plugin runs in other pods than the operator's.
	Exec func(pod *corev1.Pod, command []string, s plugin.Streams) error

	// Hands has, by reason, what the user does instead of running the command of the first step.
	Hands map[string]Hand
	// Otherwise, if set, is the Hand for all other reasons.
	Otherwise Hand
	// Healthy checks the simulated world itself, so that a status that hides a fault does not pass.
	Healthy func() error
	// Accepts, if set, selects the causes that the user chooses to live with.
	Accepts func(why.Finding) bool
	// Faults is the number of independent faults, if there is more than one.
	Faults int
}

// A Hand takes a step that is not just a command. It may go on with the remedy's commands.
type Hand func(Advice) error

// Advice is a cause that status prints, with its steps.
type Advice struct {
	why.Finding
	// Covers has the reasons of all the operator's problems whose whole remedies are among the steps. status prints a remedy once,
	// however many problems have it.
	Covers []string
	// Run runs a command as the user does.
	Run func(command string) error
}

// String describes the advice for a log.
func (a Advice) String() string {
	return fmt.Sprintf("%s: %s (%s); Do: %s", a.Subject, a.Message, a.Reason, a.Steps)
}

// Commands returns the commands of all steps.
func (a Advice) Commands() (commands []string) {
	for _, step := range a.Steps {
		if step.Command != "" {
			commands = append(commands, step.Command)
		}
	}
	return commands
}

// FirstCommand is the Hand of a user who cannot take the steps before the first command, or has nothing to do for them.
func FirstCommand(a Advice) error {
	if len(a.Commands()) == 0 {
		return errors.New("no step has a command")
	}
	return a.Run(a.Commands()[0])
}

// LastCommand is the Hand of a user for whom the steps before the last command have changed nothing, such as reading a log.
func LastCommand(a Advice) error {
	a.Steps = slices.Clone(a.Steps)
	slices.Reverse(a.Steps)
	return FirstCommand(a)
}

// AllCommands is the Hand for a remedy whose commands belong together.
func AllCommands(a Advice) error {
	err := FirstCommand(a)
	for i := 1; err == nil && i < len(a.Commands()); i++ {
		err = a.Run(a.Commands()[i])
	}
	return err
}

// Follow takes steps until the cluster is healthy, and returns the advice that it has followed. It fails if a step is refused or
// cannot be taken, if the same advice returns, if there is no advice, or if the steps allowed are used up.
func (u *User) Follow(ctx context.Context) (followed []Advice, _ error) {
	for {
		next, err := u.awaitNewAdvice(ctx, followed)
		if next == nil || err != nil {
			return followed, err
		}
		if len(followed) == StepsPerFault*max(u.Faults, 1) {
			return followed, fmt.Errorf("the cluster is not healthy after %d steps, and status says: %s", len(followed), next)
		}

		u.Logf("follow the advice for %s; it covers %v", next, next.Covers)
		followed = append(followed, *next)
		if err := u.take(*next); err != nil {
			return followed, fmt.Errorf("following the advice for %s: %w", next, err)
		}
	}
}

// pauses are those after which the user looks at the status. Together they outlast the operator's timeouts.
var pauses = []time.Duration{time.Minute, 5 * time.Minute, 15 * time.Minute, time.Hour}

// awaitNewAdvice waits until status prints advice that has not been followed. It returns nil, nil once the cluster is healthy.
func (u *User) awaitNewAdvice(ctx context.Context, followed []Advice) (*Advice, error) {
	var stuck error
	for _, pause := range pauses {
		if err := u.Wait(pause); err != nil {
			return nil, err
		}
		status, err := u.Status(ctx)
		if err != nil {
			return nil, err
		}

		causes := status.causes()
		if u.Accepts != nil {
			causes = slices.DeleteFunc(causes, u.Accepts)
		}
		first := slices.IndexFunc(causes, func(cause why.Finding) bool { return len(cause.Steps) > 0 })
		if first < 0 {
			unhealthy := cmp.Or(u.Healthy(), status.verdict(causes))
			if unhealthy == nil {
				return nil, nil
			}
			stuck = fmt.Errorf("status gives no advice, but %w\n%s", unhealthy, status.Text)
			continue
		}

		next := Advice{Finding: causes[first], Run: func(command string) error { return u.Run(ctx, command) }}
		if !slices.ContainsFunc(followed, next.same) {
			next.Covers, err = u.reasonsCoveredBy(ctx, next.Steps)
			return &next, errors.Join(err, status.prints(next))
		}
		stuck = fmt.Errorf("the same advice has returned: %s\n%s", next, status.Text)
	}
	return nil, stuck
}

// same leaves out the message, which may say how long the problem has lasted.
func (a Advice) same(other Advice) bool {
	return a.Reason == other.Reason && a.Subject == other.Subject && slices.Equal(a.Steps, other.Steps)
}

func (u *User) take(a Advice) error {
	if hand := u.Hands[a.Reason]; hand != nil {
		return hand(a)
	}
	if u.Otherwise != nil {
		return u.Otherwise(a)
	}
	if a.Steps[0].Command == "" {
		return fmt.Errorf("the first step needs hands, and the simulated world has no action for the reason %q", a.Reason)
	}
	return FirstCommand(a)
}
