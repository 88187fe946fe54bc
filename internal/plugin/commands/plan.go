package commands

import (
	"context"
	"fmt"
	"io"
	"os"

	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/plugin/plan"
)

func planCmd(c *connection) *cobra.Command {
	var opt plan.Options
	cmd := &cobra.Command{
		Use: "plan -f FILE", Short: "Show what applying manifests would do; exit with 2 if the operator would refuse them", Args: cobra.NoArgs,
		Example: `  kubectl castellan plan -f cluster.yaml
  kubectl kustomize . | kubectl castellan plan -f -`,
	}

	files := cmd.Flags().StringSliceP("filename", "f", nil, "manifest file, or - for standard input; may be repeated")
	cmd.Flags().BoolVar(&opt.ServerSide, "server-side", false, "merge as kubectl apply --server-side --force-conflicts does")
	_ = cmd.MarkFlagRequired("filename") // the flag exists

	return c.verb(cmd, func(ctx context.Context, p *plugin.Plugin, target plugin.Target, _ []string) (plan.Result, error) {
		var objects []*unstructured.Unstructured
		for _, file := range *files {
			more, err := readManifests(file, p.In)
			if err != nil {
				return plan.Result{}, fmt.Errorf("-f %s: %w", file, err)
			}
			objects = append(objects, more...)
		}

		defer whileSlow(p, "Waiting for the operator's planners")()
		return plan.Run(ctx, p, target, objects, opt)
	})
}

func readManifests(file string, stdin io.Reader) ([]*unstructured.Unstructured, error) {
	if file == "-" {
		return plan.Read(stdin)
	}
	saved, err := os.Open(file) //nolint:gosec // the user names the file
	if err != nil {
		return nil, err
	}
	defer func() { _ = saved.Close() }()
	return plan.Read(saved)
}
