package recovery

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/kube/cli"
	"github.com/castellan-storage/castellan/internal/names"
)

// Step is a part of a command. An interrupted step runs again from its start, so each must be repeatable.
type Step struct {
	// Name is saved with the command's progress, and Title is for the user.
	Name, Title string
	Run         func(context.Context) error
}

// RunSteps runs the steps from the named one on. It calls save with the name of each step before that runs, so an abort
// knows the furthest step that may have changed something.
func (e Env) RunSteps(ctx context.Context, steps []Step, from string, save func(ctx context.Context, step string) error) error {
	first := slices.IndexFunc(steps, func(step Step) bool { return step.Name == from })
	if first < 0 {
		return fmt.Errorf("the repair cannot continue from the step %q", from)
	}

	for i, step := range steps[first:] {
		e.Progress("[%d/%d] %s", first+i+1, len(steps), step.Title)

		if err := save(ctx, step.Name); err != nil {
			return err
		}
		if err := step.Run(ctx); err != nil {
			return err
		}
	}
	return nil
}

// SaveProgress writes the progress of a repair or restore to the CephCluster as JSON, and removes it if progress is nil.
// The operator is paused unless command, the subcommand that continues the work, is "". SaveProgress fails if another run
// has saved its own progress since the CephCluster was read.
func (c Cluster) SaveProgress(ctx context.Context, progress any, command string) error {
	previous := c.Object.Annotations[names.MonRepairProgressAnnotation]
	text, err := json.Marshal(progress)
	if err != nil {
		return err
	}

	return cli.Edit(ctx, c.Client, c.Object, func(live *cephv1.CephCluster) error {
		if live.Annotations[names.MonRepairProgressAnnotation] != previous {
			return errors.New("another run of the plugin is repairing the mons")
		}

		delete(live.Annotations, names.MonRepairProgressAnnotation)
		if progress != nil {
			metav1.SetMetaDataAnnotation(&live.ObjectMeta, names.MonRepairProgressAnnotation, string(text))
		}

		delete(live.Annotations, names.MonRepairAnnotation)
		if command != "" {
			metav1.SetMetaDataAnnotation(&live.ObjectMeta, names.MonRepairAnnotation, command)
		}
		return nil
	})
}

// Notes tell the user what to know or do once a command has ended.
type Notes []string

// Add adds a note, unless an earlier run of the same step has added it.
func (n *Notes) Add(format string, args ...any) {
	if text := fmt.Sprintf(format, args...); !slices.Contains(*n, text) {
		*n = append(*n, text)
	}
}
