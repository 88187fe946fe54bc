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
	"github.com/castellan-storage/castellan/internal/plugin/health"
	"github.com/castellan-storage/castellan/internal/plugin/preview"
	"github.com/castellan-storage/castellan/internal/plugin/why"
)

// whileSlow prints a line unless the returned function is called within two seconds.
func whileSlow(p *plugin.Plugin, line string) (done func() bool) {
	return time.AfterFunc(2*time.Second, func() { p.Progress("%s", line) }).Stop
}

func whyCmd(c *connection) *cobra.Command {
	var format plugin.Format
	return withOutput(&format, &cobra.Command{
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
		RunE: c.runE(func(ctx context.Context, p *plugin.Plugin, w plugin.Target, args []string) error {
			defer whileSlow(p, "Waiting for Kubernetes and Ceph")()
			answer, err := why.Ask(ctx, p, w, strings.Join(args, "/"))
			if err != nil {
				return err
			}
			return format.Print(p.Out, answer, answer.Render)
		}),
	})
}

func healthCmd(c *connection) *cobra.Command {
	var format plugin.Format
	var verbose bool
	cmd := &cobra.Command{
		Use: "health", Short: "Check Ceph, its pods and its nodes; exit with 2 if a check is critical or cannot be made", Args: cobra.NoArgs,
		RunE: c.runE(func(ctx context.Context, p *plugin.Plugin, w plugin.Target, _ []string) error {
			defer whileSlow(p, "Waiting for Kubernetes and Ceph")()
			cluster, err := p.Cluster(ctx, w)
			if err != nil {
				return err
			}
			r := health.Run(ctx, p, cluster)
			if err = format.Print(p.Out, r, func(out io.Writer) error { return r.Render(out, verbose) }); err == nil && r.Summary[health.Critical]+r.Summary[health.Error] > 0 {
				return plugin.ExitCode(2)
			}
			return err
		}),
	}
	cmd.Flags().BoolVar(&verbose, "verbose", false, "also list what was checked")
	return withOutput(&format, cmd)
}

func planCmd(c *connection) *cobra.Command {
	var format plugin.Format
	var files []string
	var opt preview.Options
	cmd := &cobra.Command{
		Use: "plan -f FILE", Short: "Show what applying manifests would do; exit with 2 if the operator would refuse them", Args: cobra.NoArgs,
		Example: `  kubectl castellan plan -f cluster.yaml
  kubectl kustomize . | kubectl castellan plan -f -`,
		RunE: c.runE(func(ctx context.Context, p *plugin.Plugin, w plugin.Target, _ []string) error {
			var objects []*unstructured.Unstructured
			for _, file := range files {
				more, err := readManifests(file, p.In)
				if err != nil {
					return fmt.Errorf("-f %s: %w", file, err)
				}
				objects = append(objects, more...)
			}
			defer whileSlow(p, "Waiting for the operator's planners")()
			r, err := preview.Run(ctx, p, w, objects, opt)
			if err == nil {
				err = format.Print(p.Out, r, r.Render)
			}
			switch {
			case err == nil && len(r.Failed) > 0:
				return errors.New("the plan is incomplete")
			case err == nil && len(r.Refused) > 0:
				return plugin.ExitCode(2)
			}
			return err
		}),
	}
	f := cmd.Flags()
	f.StringSliceVarP(&files, "filename", "f", nil, "manifest file, or - for standard input; may be repeated")
	f.BoolVar(&opt.ServerSide, "server-side", false, "merge as kubectl apply --server-side --force-conflicts does")
	_ = cmd.MarkFlagRequired("filename") // the flag exists
	return withOutput(&format, cmd)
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
	var format plugin.Format
	var opt bundle.Options
	cmd := &cobra.Command{
		Use: "support-bundle [FILE]", Short: "Collect objects, logs and Ceph's state in an archive, without secrets", Args: cobra.MaximumNArgs(1),
		RunE: c.runE(func(ctx context.Context, p *plugin.Plugin, w plugin.Target, args []string) error {
			if opt.Tail < 0 || opt.Pods < 0 {
				return errors.New("--tail and --pods must not be negative")
			}
			cluster, err := p.Cluster(ctx, w)
			if err != nil {
				return err
			}
			name := append(args, "castellan-"+cluster.Namespace+p.Now().UTC().Format("-20060102-150405")+".tar.gz")[0]
			file, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600) //nolint:gosec // the user names the file
			if err != nil {
				return err
			}
			summary, err := bundle.Write(ctx, p, cluster, file, opt)
			if err = errors.Join(err, file.Close()); err != nil {
				return errors.Join(err, os.Remove(name))
			}
			summary.File = name
			return format.Print(p.Out, summary, func(out io.Writer) error {
				if n := len(summary.Missing); n > 0 {
					p.Progress("%d item(s) could not be collected; see summary.json. The first: %s", n, summary.Missing[0])
				}
				_, err := fmt.Fprintf(out, "Wrote %d files to %s. Secrets are removed; names and addresses are not.\n", summary.Files, name)
				return err
			})
		}),
	}
	cmd.Flags().Int64Var(&opt.Tail, "tail", 2000, "log lines per container")
	cmd.Flags().IntVar(&opt.Pods, "pods", 20, "collect the logs of this many healthy, and as many troubled, pods of each type")
	return withOutput(&format, cmd)
}
