package commands

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/tools/clientcmd"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/plugin/volume"
)

// parseBareRBDList reports whether command is "rbd ls" or "rbd list" with no other argument than -o, and returns the value of -o.
func parseBareRBDList(command []string) (format plugin.Format, isBare bool) {
	flags := pflag.NewFlagSet("", pflag.ContinueOnError)
	flags.SetOutput(io.Discard)
	flags.VarP(&format, "output", "o", "")
	isBare = flags.Parse(command) == nil && slices.Contains([]string{"rbd ls", "rbd list"}, strings.Join(flags.Args(), " "))
	return format, isBare
}

func listAllImages(ctx context.Context, p *plugin.Plugin, cluster *cephv1.CephCluster, format plugin.Format) error {
	defer whileSlow(p, "Waiting for Ceph")()
	images, err := volume.ListImages(ctx, p, cluster)
	if err != nil {
		return err
	}
	return format.Print(p.Out, images)
}

func flattenCmd(c *connection) *cobra.Command {
	var allowInUse bool
	cmd := c.verb(&cobra.Command{
		Use: "flatten-rbd-pvc PVC", Short: "Make a cloned or restored RBD volume independent; -n is the PVC's namespace", Args: cobra.ExactArgs(1),
		ValidArgsFunction: c.completeFirst(func(ctx context.Context, p *plugin.Plugin, target plugin.Target, _ []string) (names []string, _ error) {
			pvcs, err := p.Objects(ctx, target.Namespace, corev1.SchemeGroupVersion.WithKind("PersistentVolumeClaim"))
			for _, pvc := range pvcs {
				names = append(names, pvc.GetName())
			}
			return names, err
		}),
	}, func(ctx context.Context, p *plugin.Plugin, target plugin.Target, args []string) (plugin.Outcome, error) {
		return volume.Flatten(ctx, p, client.ObjectKey{Namespace: target.Namespace, Name: args[0]}, allowInUse)
	})

	cmd.Flags().BoolVarP(&allowInUse, "allow-in-use", "a", false, "also flatten a volume that is attached")
	return withTimeoutFlag(noTimeout, cmd)
}

// openConsumers opens the other Kubernetes clusters that use the storage, as named by --consumer-context.
func (c *connection) openConsumers(cmd *cobra.Command) (consumers []*plugin.Plugin, _ error) {
	for _, name := range c.consumers {
		if name == "" {
			return nil, errors.New("--consumer-context: an argument is empty")
		}
		other := connection{connect: c.connect, rules: c.rules, overrides: clientcmd.ConfigOverrides{CurrentContext: name}}
		consumer, _, err := other.open(cmd)
		if err != nil {
			return nil, fmt.Errorf("--consumer-context %s: %w", name, err)
		}
		consumers = append(consumers, consumer)
	}
	return consumers, nil
}

func volumeCmd(c *connection) *cobra.Command {
	cmd := &cobra.Command{Use: "volume", Short: "Show who uses the storage, undelete PVCs, and swap their volumes; -n is the PVCs' namespace"}
	var listQuery volume.Query
	list := listVolumesCmd(c, &listQuery, &cobra.Command{Use: "ls", Short: "List the size and use of all volumes, also deleted and orphaned ones"})
	list.Flags().BoolVar(&listQuery.OnlyDeleted, "deleted", false, "list only the volumes that no PVC uses, which can be undeleted or purged")
	top := listVolumesCmd(c, &volume.Query{Top: true}, &cobra.Command{Use: "top", Short: "List the RBD volumes with the most I/O"})
	cmd.AddCommand(list, top, undeleteCmd(c), swapCmd(c), purgeVolumeCmd(c))
	return cmd
}

// listVolumesCmd completes cmd as a command that lists the volumes of query, and adds the flags that "ls" and "top" share.
func listVolumesCmd(c *connection, query *volume.Query, cmd *cobra.Command) *cobra.Command {
	cmd.Args = cobra.NoArgs
	cmd.Flags().BoolVarP(&query.AllNamespaces, "all-namespaces", "A", false, "list the PVCs of all namespaces, which is the default without -n")
	cmd.Flags().BoolVar(&query.ByNamespace, "by-namespace", false, "show the sum of each namespace")

	return c.verb(cmd, func(ctx context.Context, p *plugin.Plugin, target plugin.Target, _ []string) (volume.Listing, error) {
		query.Target = target

		// The command top reports its own progress.
		if !query.Top {
			defer whileSlow(p, "Waiting for Kubernetes and Ceph")()
		}
		return volume.List(ctx, p, *query)
	})
}

// deletionOf describes the volume that undelete or purge acts on. name is the argument of the command.
func deletionOf(target plugin.Target, name string) volume.Deletion {
	return volume.Deletion{PVC: client.ObjectKey{Namespace: target.Namespace, Name: name}, Cluster: target.Name}
}

func undeleteCmd(c *connection) *cobra.Command {
	cmd := &cobra.Command{Use: "undelete PVC|STORED_AS", Short: "Attach the volume of a deleted PVC, or an orphan, to a PVC", Args: cobra.ExactArgs(1)}
	cmd.SuggestFor = []string{"restore", "recover"}
	volumeFlag := cmd.Flags().String("volume", "", "the PersistentVolume or STORED_AS, if several volumes have had the PVC")
	to := cmd.Flags().String("to", "", "NAME or NAMESPACE/NAME of a new or pending PVC (default: the former PVC)")
	ownerCreates := ownerCreatesFlag(cmd)

	return withTimeoutFlag(2*time.Minute, c.verb(cmd, func(ctx context.Context, p *plugin.Plugin, target plugin.Target, args []string) (plugin.Outcome, error) {
		deletion := deletionOf(target, args[0])
		deletion.Volume = *volumeFlag
		deletion.OwnerCreates = *ownerCreates
		return volume.Undelete(ctx, p, deletion, *to)
	}))
}

func ownerCreatesFlag(cmd *cobra.Command) *bool {
	return cmd.Flags().Bool("owner-creates", false, "only reserve the volume, and wait for Git, Helm or a StatefulSet to create the PVC")
}

func swapCmd(c *connection) *cobra.Command {
	cmd := &cobra.Command{Use: "swap PVC --with OTHER", Short: "Give a PVC the volume of another PVC, and keep its old volume", Args: cobra.ExactArgs(1)}
	with := cmd.Flags().String("with", "", "the PVC that gives up its volume and is deleted, or pv/NAME")
	_ = cmd.MarkFlagRequired("with") // the flag exists
	ownerCreates := ownerCreatesFlag(cmd)

	return withTimeoutFlag(2*time.Minute, c.verb(cmd, func(ctx context.Context, p *plugin.Plugin, target plugin.Target, args []string) (plugin.Outcome, error) {
		pvc := plugin.Recipient(args[0], client.ObjectKey{Namespace: target.Namespace})
		return volume.Swap(ctx, p, pvc, *with, *ownerCreates)
	}))
}

func purgeVolumeCmd(c *connection) *cobra.Command {
	var confirm string
	cmd := &cobra.Command{Use: "purge STORED_AS|--all", Short: "Remove the volume of a deleted PVC, or an orphan"}
	cmd.SuggestFor = []string{"delete", "rm"}
	withConfirmFlag(&confirm, cmd)
	all := cmd.Flags().Bool("all", false, "purge the deleted PVCs of all namespaces and Ceph clusters, and end the protection of all others")

	cmd.Args = cobra.MatchAll(cobra.MaximumNArgs(1), func(_ *cobra.Command, args []string) error {
		named := len(args) == 1
		switch {
		case *all == named:
			return errors.New("name what a volume is stored as, or pass --all")
		case *all && c.target() != plugin.Target{}:
			return errors.New("--all covers all namespaces and Ceph clusters: leave out -n and --ceph-cluster")
		}
		return nil
	})

	return c.verb(cmd, func(ctx context.Context, p *plugin.Plugin, target plugin.Target, args []string) (plugin.Outcome, error) {
		if *all {
			return volume.PurgeAll(ctx, p, confirm)
		}
		return volume.Purge(ctx, p, deletionOf(target, args[0]), confirm)
	})
}

// cephfsVerb is verb with an open volume.CephFS.
func (c *connection) cephfsVerb[R plugin.Result](
	scope *volume.Scope, cmd *cobra.Command, do func(context.Context, *volume.CephFS, []string) (R, error),
) *cobra.Command {
	flags := cmd.Flags()
	flags.StringVar(&scope.Filesystem, "filesystem", "", "name of the filesystem (default: all)")
	flags.StringVar(&scope.Group, "svg", "csi", "name of the subvolume group")
	flags.StringVar(&scope.RadosNamespace, "rados-namespace", "csi", "RADOS namespace of CSI's journal")
	cmd.Args = cobra.MatchAll(cmd.Args, func(_ *cobra.Command, args []string) error {
		if slices.Contains(args, "") {
			return errors.New("an argument is empty")
		}
		return nil
	})

	return c.verb(cmd, onCluster(func(ctx context.Context, p *plugin.Plugin, cluster *cephv1.CephCluster, args []string) (none R, _ error) {
		// Only a listing, which takes no arguments, has no prompt that the progress line could disturb.
		if len(args) == 0 {
			defer whileSlow(p, "Waiting for Kubernetes and Ceph")()
		}

		fs, err := volume.OpenCephFS(ctx, p, cluster, *scope)
		if err != nil {
			return none, err
		}
		defer fs.Close()
		return do(ctx, fs, args)
	}))
}

func subvolumeCmd(c *connection) *cobra.Command {
	var scope volume.Scope
	var stale bool
	var confirm string

	list := c.cephfsVerb(&scope, &cobra.Command{Use: "ls", Short: "List subvolumes and whether a PersistentVolume uses them", Args: cobra.NoArgs},
		func(ctx context.Context, fs *volume.CephFS, _ []string) (volume.Entries, error) {
			return fs.Subvolumes(ctx, stale)
		})
	list.Flags().BoolVar(&stale, "stale", false, "list only stale subvolumes")

	deleteCmd := c.cephfsVerb(&scope, &cobra.Command{
		Use: "delete FILESYSTEM SUBVOLUME [GROUP]", Short: "Delete a stale subvolume; its snapshots remain", Args: cobra.RangeArgs(2, 3),
		PreRun: func(_ *cobra.Command, args []string) {
			scope.Filesystem = args[0]
			if len(args) == 3 {
				scope.Group = args[2]
			}
		},
	}, func(ctx context.Context, fs *volume.CephFS, args []string) (plugin.Outcome, error) {
		const noSnapshot = ""
		return fs.Delete(ctx, args[1], noSnapshot, confirm)
	})

	cmd := &cobra.Command{Use: "subvolume", Short: "Find and delete stale CephFS subvolumes"}
	cmd.AddCommand(list, withConfirmFlag(&confirm, deleteCmd))
	return cmd
}

func snapshotCmd(c *connection) *cobra.Command {
	var scope volume.Scope
	var orphaned bool
	var confirm string

	list := c.cephfsVerb(&scope, &cobra.Command{Use: "ls", Short: "List snapshots and whether a VolumeSnapshotContent uses them", Args: cobra.NoArgs},
		func(ctx context.Context, fs *volume.CephFS, _ []string) (volume.Entries, error) {
			return fs.Snapshots(ctx, orphaned)
		})
	list.Flags().BoolVar(&orphaned, "orphaned", false, "list only orphaned snapshots")

	deleteCmd := c.cephfsVerb(&scope, &cobra.Command{
		Use: "delete [FILESYSTEM] SUBVOLUME SNAPSHOT", Short: "Delete an orphaned snapshot", Args: cobra.RangeArgs(2, 3),
		PreRun: func(_ *cobra.Command, args []string) {
			if len(args) == 3 {
				scope.Filesystem = args[0]
			}
		},
	}, func(ctx context.Context, fs *volume.CephFS, args []string) (plugin.Outcome, error) {
		return fs.Delete(ctx, args[len(args)-2], args[len(args)-1], confirm)
	})

	cmd := &cobra.Command{Use: "cephfs-snap", Short: "Find and delete orphaned CephFS snapshots"}
	cmd.AddCommand(list, withConfirmFlag(&confirm, deleteCmd))
	return cmd
}
