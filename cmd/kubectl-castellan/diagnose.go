package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/plugin/bundle"
	"github.com/castellan-storage/castellan/internal/plugin/preview"
	"github.com/castellan-storage/castellan/internal/plugin/why"
)

// whileSlow prints a line unless the returned function is called within two seconds.
func whileSlow(p *plugin.Plugin, line string) (done func() bool) {
	return time.AfterFunc(2*time.Second, func() { p.Progress("%s", line) }).Stop
}

func whyCmd(c *connection) *cobra.Command {
	return verb(c, &cobra.Command{
		Use: "why KIND/NAME", Short: "Follow a problem to its root cause and say what to do", Args: cobra.RangeArgs(1, 2),
		Example: `  kubectl castellan why cluster
  kubectl castellan why pvc/data -n shop
  kubectl castellan why cephobjectstore/my-store
  kubectl castellan why osd.5`,
		ValidArgsFunction: func(cmd *cobra.Command, args []string, prefix string) ([]string, cobra.ShellCompDirective) {
			p, w, err := c.open(cmd)
			if err != nil || len(args) > 0 {
				return nil, cobra.ShellCompDirectiveNoFileComp
			}
			return why.Complete(cmd.Context(), p, w, prefix), cobra.ShellCompDirectiveNoFileComp | cobra.ShellCompDirectiveNoSpace
		},
	}, func(ctx context.Context, p *plugin.Plugin, w plugin.Target, args []string) (why.Answer, error) {
		defer whileSlow(p, "Waiting for Kubernetes and Ceph")()
		return why.Ask(ctx, p, w, strings.Join(args, "/"))
	})
}

func healthCmd(c *connection) *cobra.Command {
	cmd := &cobra.Command{
		Use: "health", Short: "Run \"why cluster\"; exit with 2 if there is a problem or something cannot be checked", Args: cobra.NoArgs,
	}
	cmd.Flags().Bool("verbose", false, "has no effect; for scripts written for Rook's plugin")
	return verb(c, cmd, func(ctx context.Context, p *plugin.Plugin, w plugin.Target, _ []string) (why.Health, error) {
		defer whileSlow(p, "Waiting for Kubernetes and Ceph")()
		return why.CheckHealth(ctx, p, w)
	})
}

func planCmd(c *connection) *cobra.Command {
	var opt preview.Options
	cmd := &cobra.Command{
		Use: "plan -f FILE", Short: "Show what applying manifests would do; exit with 2 if the operator would refuse them", Args: cobra.NoArgs,
		Example: `  kubectl castellan plan -f cluster.yaml
  kubectl kustomize . | kubectl castellan plan -f -`,
	}
	files := cmd.Flags().StringSliceP("filename", "f", nil, "manifest file, or - for standard input; may be repeated")
	cmd.Flags().BoolVar(&opt.ServerSide, "server-side", false, "merge as kubectl apply --server-side --force-conflicts does")
	_ = cmd.MarkFlagRequired("filename") // the flag exists
	return verb(c, cmd, func(ctx context.Context, p *plugin.Plugin, w plugin.Target, _ []string) (preview.Result, error) {
		var objects []*unstructured.Unstructured
		for _, file := range *files {
			more, err := readManifests(file, p.In)
			if err != nil {
				return preview.Result{}, fmt.Errorf("-f %s: %w", file, err)
			}
			objects = append(objects, more...)
		}
		defer whileSlow(p, "Waiting for the operator's planners")()
		return preview.Run(ctx, p, w, objects, opt)
	})
}

func readManifests(file string, stdin io.Reader) ([]*unstructured.Unstructured, error) {
	if file == "-" {
		return preview.Read(stdin)
	}
	text, err := os.ReadFile(file) //nolint:gosec // the user names the file
	if err != nil {
		return nil, err
	}
	return preview.Read(strings.NewReader(string(text)))
}

func bundleCmd(c *connection) *cobra.Command {
	var opt bundle.Options
	cmd := &cobra.Command{
		Use: "support-bundle [FILE]", Short: "Collect objects, logs and Ceph's state in an archive, without secrets", Args: cobra.MaximumNArgs(1),
		ValidArgsFunction: cobra.FixedCompletions(nil, cobra.ShellCompDirectiveDefault), // file names
	}
	cmd.Flags().Int64Var(&opt.Tail, "tail", 2000, "log lines per container")
	cmd.Flags().IntVar(&opt.Pods, "pods", 20, "collect the logs of this many healthy, and as many troubled, pods of each type")
	return verb(c, cmd, func(ctx context.Context, p *plugin.Plugin, w plugin.Target, args []string) (none bundle.Summary, _ error) {
		if opt.Tail < 0 || opt.Pods < 0 {
			return none, errors.New("--tail and --pods must not be negative")
		}
		cluster, err := p.Cluster(ctx, w)
		if err != nil {
			return none, err
		}
		name := append(args, "castellan-"+cluster.Namespace+p.Now().UTC().Format("-20060102-150405")+".tar.gz")[0]
		file, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600) //nolint:gosec // the user names the file
		if err != nil {
			return none, err
		}
		summary, err := bundle.Write(ctx, p, cluster, file, opt)
		if err = errors.Join(err, file.Close()); err != nil {
			return none, errors.Join(err, os.Remove(name))
		}
		if n := len(summary.Missing); n > 0 {
			p.Progress("%d item(s) could not be collected; see summary.json. The first: %s", n, summary.Missing[0])
		}
		summary.File = name
		return summary, nil
	})
}
