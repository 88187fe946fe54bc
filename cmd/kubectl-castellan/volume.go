package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/tools/clientcmd"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/plugin/volume"
)

// listAllImages handles "rbd ls" with no argument other than -o.
func listAllImages(ctx context.Context, p *plugin.Plugin, w plugin.Target, command []string) (handled bool, _ error) {
	var format plugin.Format
	flags := pflag.NewFlagSet("", pflag.ContinueOnError)
	flags.SetOutput(io.Discard)
	flags.VarP(&format, "output", "o", "")
	if flags.Parse(command) != nil || !slices.Equal(flags.Args(), []string{"rbd", "ls"}) {
		return false, nil
	}
	defer whileSlow(p, "Waiting for Ceph")()
	images, err := volume.ListImages(ctx, p, w)
	if err != nil {
		return true, err
	}
	return true, format.Print(p.Out, images)
}

func flattenCmd(c *connection) *cobra.Command {
	var inUse bool
	cmd := verb(c, &cobra.Command{
		Use: "flatten-rbd-pvc PVC", Short: "Make a cloned or restored RBD volume independent; -n is the PVC's namespace", Args: cobra.ExactArgs(1),
		ValidArgsFunction: c.completeFirst(func(ctx context.Context, p *plugin.Plugin, w plugin.Target) (names []string, _ error) {
			pvcs, err := p.Objects(ctx, w.Namespace, corev1.SchemeGroupVersion.WithKind("PersistentVolumeClaim"))
			for _, pvc := range pvcs {
				names = append(names, pvc.GetName())
			}
			return names, err
		}),
	}, func(ctx context.Context, p *plugin.Plugin, w plugin.Target, args []string) (plugin.Outcome, error) {
		return volume.Flatten(ctx, p, client.ObjectKey{Namespace: w.Namespace, Name: args[0]}, inUse)
	})
	cmd.Flags().BoolVarP(&inUse, "allow-in-use", "a", false, "also flatten a volume that is attached")
	return waiting(0, cmd)
}

// cephfsVerb is verb with an open volume.CephFS.
func cephfsVerb[R plugin.Result](
	c *connection, scope *volume.Scope, cmd *cobra.Command, do func(context.Context, *volume.CephFS, []string) (R, error),
) *cobra.Command {
	f := cmd.Flags()
	f.StringVar(&scope.Filesystem, "filesystem", "", "name of the filesystem (default: all)")
	f.StringVar(&scope.Group, "svg", "csi", "name of the subvolume group")
	f.StringVar(&scope.RadosNamespace, "rados-namespace", "csi", "RADOS namespace of CSI's journal")
	return verb(c, cmd, func(ctx context.Context, p *plugin.Plugin, w plugin.Target, args []string) (none R, _ error) {
		if slices.Contains(args, "") || slices.Contains(c.consumers, "") {
			return none, errors.New("an argument is empty")
		}
		for _, name := range c.consumers {
			consumer, _, err := (&connection{rules: c.rules, overrides: clientcmd.ConfigOverrides{CurrentContext: name}}).open(cmd)
			if err != nil {
				return none, fmt.Errorf("--consumer-context %s: %w", name, err)
			}
			scope.Consumers = append(scope.Consumers, consumer)
		}
		if len(args) == 0 { // a listing, which has no prompt to disturb
			defer whileSlow(p, "Waiting for Kubernetes and Ceph")()
		}
		fs, err := volume.OpenCephFS(ctx, p, w, *scope)
		if err != nil {
			return none, err
		}
		defer fs.Close()
		return do(ctx, fs, args)
	})
}

func subvolumeCmd(c *connection) *cobra.Command {
	var scope volume.Scope
	var stale bool
	var confirm string
	list := cephfsVerb(c, &scope, &cobra.Command{Use: "ls", Short: "List subvolumes and whether a PersistentVolume uses them", Args: cobra.NoArgs},
		func(ctx context.Context, fs *volume.CephFS, _ []string) (volume.Entries, error) {
			return fs.Subvolumes(ctx, stale)
		})
	list.Flags().BoolVar(&stale, "stale", false, "list only stale subvolumes")
	cmd := &cobra.Command{Use: "subvolume", Short: "Find and delete stale CephFS subvolumes"}
	cmd.AddCommand(list, confirmed(&confirm, cephfsVerb(c, &scope, &cobra.Command{
		Use: "delete FILESYSTEM SUBVOLUME [GROUP]", Short: "Delete a stale subvolume; its snapshots remain", Args: cobra.RangeArgs(2, 3),
		PreRun: func(_ *cobra.Command, args []string) {
			scope.Filesystem, scope.Group = args[0], append(args, scope.Group)[2]
		},
	}, func(ctx context.Context, fs *volume.CephFS, args []string) (plugin.Outcome, error) {
		return fs.Delete(ctx, args[1], "", confirm)
	})))
	return cmd
}

func snapshotCmd(c *connection) *cobra.Command {
	var scope volume.Scope
	var orphaned bool
	var confirm string
	list := cephfsVerb(c, &scope, &cobra.Command{Use: "ls", Short: "List snapshots and whether a VolumeSnapshotContent uses them", Args: cobra.NoArgs},
		func(ctx context.Context, fs *volume.CephFS, _ []string) (volume.Entries, error) {
			return fs.Snapshots(ctx, orphaned)
		})
	list.Flags().BoolVar(&orphaned, "orphaned", false, "list only orphaned snapshots")
	cmd := &cobra.Command{Use: "cephfs-snap", Short: "Find and delete orphaned CephFS snapshots"}
	cmd.AddCommand(list, confirmed(&confirm, cephfsVerb(c, &scope, &cobra.Command{
		Use: "delete SUBVOLUME SNAPSHOT", Short: "Delete an orphaned snapshot", Args: cobra.ExactArgs(2),
	}, func(ctx context.Context, fs *volume.CephFS, args []string) (plugin.Outcome, error) {
		return fs.Delete(ctx, args[0], args[1], confirm)
	})))
	return cmd
}
