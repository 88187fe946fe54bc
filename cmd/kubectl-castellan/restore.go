package main

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/plugin/repair"
	"github.com/castellan-storage/castellan/internal/recovery"
	"github.com/castellan-storage/castellan/internal/recovery/restore"
)

func restoreCmd(c *connection) *cobra.Command {
	var opt restore.Options
	var keyFile string
	var osds []int
	var abort bool
	cmd := verb(c, &cobra.Command{
		Use: "restore FILE", Short: "Bring a cluster and its volumes back from its disks and a backup, in a new Kubernetes cluster", Args: cobra.ExactArgs(1),
		Example:           "  kubectl castellan restore ceph.age --identity backup.key",
		ValidArgsFunction: cobra.FixedCompletions(nil, cobra.ShellCompDirectiveDefault),
	}, func(ctx context.Context, p *plugin.Plugin, w plugin.Target, args []string) (plugin.Outcome, error) {
		a, err := plugin.OpenBackup(args[0], keyFile)
		if err != nil {
			return plugin.Outcome{}, err
		}
		if abort {
			return recovery.AbortRestore(ctx, repair.Env(p, w), a)
		}
		for _, id := range osds {
			opt.Skip = append(opt.Skip, ceph.OSDName(id))
		}
		return recovery.RestoreBackup(ctx, repair.Env(p, w), a, opt)
	})
	f := cmd.Flags()
	f.StringVarP(&keyFile, "identity", "i", "", "file with the backup's private key")
	f.StringToStringVar(&opt.Nodes, "node", nil, "OLD=NEW: the new hostname label of a node, where its disks do not show it")
	f.StringSliceVar(&opt.Skip, "skip", nil, "what is lost for good: names of nodes, daemons such as mon.a or osd.3, and objects as KIND/NAMESPACE/NAME")
	f.IntSliceVar(&osds, "skip-osd", nil, "the same as --skip for OSDs, by ID")
	f.BoolVar(&opt.Rebuild, "rebuild-mons", false, "rebuild the mons from the OSDs and the backup, because all their stores are lost")
	f.BoolVar(&opt.Minority, "accept-minority", false, "start from the newest store although most mons' stores are lost")
	f.StringVar(&opt.Image, "ceph-image", "", "the Ceph image, if the cluster was upgraded after the backup")
	f.BoolVar(&abort, "abort", false, "give up the unfinished restore of this backup")
	return withTimeoutFlag(repairTimeout, withConfirmFlag(&opt.Confirm, cmd))
}
