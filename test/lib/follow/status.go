package follow

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/plugin/why"
)

// Status is the output of "kubectl castellan status", as data and as text.
type Status struct {
	Cluster   cephv1.CephCluster
	Diagnosis why.Answer
	Text      string `json:"-"`
}

// Status runs that command. It fails if any step that is printed or stored has a command that the plugin would refuse.
func (u *User) Status(ctx context.Context) (status Status, _ error) {
	data, err := u.plugin(ctx, "-n", u.Namespace, "status", "-o", "json")
	if err != nil {
		return status, err
	}
	if err := json.Unmarshal([]byte(data), &status); err != nil {
		return status, fmt.Errorf("decoding the output of status: %w", err)
	}

	// The wide output has all causes, also those behind the ones that the user accepts.
	status.Text, err = u.plugin(ctx, "-n", u.Namespace, "status", "-o", "wide")
	if err != nil {
		return status, err
	}

	var steps []cephv1.Step
	for _, cause := range status.causes() {
		steps = append(steps, cause.Steps...)
	}
	for _, problem := range status.Cluster.Status.Problems {
		steps = append(steps, problem.Remedy...)
	}
	for _, step := range steps {
		err = errors.Join(err, Parse(step.Command))
	}
	return status, err
}

// Calm returns an error if the status names a problem, or tells the user to do something.
func (s Status) Calm() error {
	if slices.ContainsFunc(s.causes(), isProblem) || strings.Contains(s.Text, "Do:") {
		return fmt.Errorf("want neither a problem nor a remedy, but status says:\n%s", s.Text)
	}
	return nil
}

func isProblem(cause why.Finding) bool { return cause.State == why.Problem }

// causes returns the causes in the order in which they are printed, each with its tip as further steps.
func (s Status) causes() (causes []why.Finding) {
	for _, cause := range slices.Concat(s.Diagnosis.RootCauses, s.Diagnosis.OtherWarnings) {
		cause.Reason = s.reasonOf(cause)
		cause.Steps = cause.Steps.And(cause.TipSteps)
		causes = append(causes, cause)
	}

	// A stop that waits and the maintenance of a node are no causes. They are printed below them.
	below := slices.Concat(kube.ProblemsOf(&s.Cluster, names.ConditionStopped), kube.ProblemsOf(&s.Cluster, names.ConditionNodeMaintenance))
	for _, problem := range below {
		causes = append(causes, why.Finding{Subject: problem.Subject, State: why.Warning, Reason: problem.Reason, Steps: problem.Remedy})
	}
	return causes
}

// reasonOf returns the reason for which the operator gives the steps or the tip of a cause. The cause itself has the phase of a
// replacement or the state of a lost node instead, and has no reason if the plugin has traced the operator's problem to a pod or a node.
func (s Status) reasonOf(cause why.Finding) string {
	for _, r := range plugin.ReplacementsOf(&s.Cluster) {
		if cause.Reason == string(r.Phase) && (len(r.Remedy) == 0 || slices.Equal(r.Remedy, cause.Steps)) {
			return r.Reason
		}
	}

	for _, node := range s.Cluster.Status.LostNodes {
		if len(node.Remedy) > 0 && slices.Equal(node.Remedy, cause.Steps) {
			return node.Reason
		}
	}

	// A tip knows more than the steps before it, such as that an edit has broken the pod.
	for _, steps := range []advice.Remedy{cause.TipSteps, cause.Steps} {
		for _, problem := range s.Cluster.Status.Problems {
			if cause.Reason == Diagnosed && includes(steps, problem.Remedy) {
				return problem.Reason
			}
		}
	}
	return cause.Reason
}

// reasonsCoveredBy returns the reasons of the stored problems whose remedies the steps include.
func (u *User) reasonsCoveredBy(ctx context.Context, steps []cephv1.Step) ([]string, error) {
	reasons := sets.New[string]()
	for _, kind := range []string{"CephCluster", "CephBlockPool", "CephFilesystem", "CephObjectStore", "CephObjectZone"} {
		var list unstructured.UnstructuredList
		list.SetGroupVersionKind(cephv1.SchemeGroupVersion.WithKind(kind + "List"))
		if err := u.Client.List(ctx, &list, client.InNamespace(u.Namespace)); err != nil {
			return nil, err
		}

		for i := range list.Items {
			for _, problem := range kube.Problems(&list.Items[i]) {
				if includes(withoutWording(steps), withoutWording(problem.Remedy)) {
					reasons.Insert(problem.Reason)
				}
			}
		}
	}
	return sets.List(reasons), nil
}

// withoutWording reduces each step that has a command to that command.
func withoutWording(steps []cephv1.Step) []cephv1.Step {
	steps = slices.Clone(steps)
	for i, step := range steps {
		if step.Command != "" {
			steps[i] = cephv1.Step{Command: step.Command}
		}
	}
	return steps
}

// includes reports whether the steps have all those of a remedy, which is not empty.
func includes(steps, remedy []cephv1.Step) bool {
	return len(remedy) > 0 && !slices.ContainsFunc(remedy, func(step cephv1.Step) bool { return !slices.Contains(steps, step) })
}

// verdict returns an error unless everything could be checked, and none of the causes is a problem.
func (s Status) verdict(causes []why.Finding) error {
	if s.Diagnosis.State == why.Unknown {
		return errors.New("it could not check everything")
	}
	if slices.ContainsFunc(causes, isProblem) {
		return errors.New("it reports a problem")
	}
	return nil
}

// prints returns an error unless the text has each command of the advice in one piece.
func (s Status) prints(a Advice) error {
	for _, command := range a.Commands() {
		if !strings.Contains(s.Text, command+"\n") {
			return fmt.Errorf("status does not print the command %q, which its JSON has:\n%s", command, s.Text)
		}
	}
	return nil
}
