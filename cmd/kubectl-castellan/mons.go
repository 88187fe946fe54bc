package main

import (
	"context"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/plugin/backup"
	"github.com/castellan-storage/castellan/internal/plugin/mons"
	"github.com/castellan-storage/castellan/internal/recovery/monrepair"
)

const repairTimeout = 10 * time.Minute

func monsCmd(c *connection) *cobra.Command {
	var opt monrepair.Options
	var backupFile, keyFile string
	complete := c.completeFirst(func(ctx context.Context, p *plugin.Plugin, w plugin.Target) (names []string, _ error) {
		mons, err := monrepair.ListMons(ctx, p.RecoveryEnv(w))
		for _, m := range mons {
			names = append(names, m.Name)
		}
		return names, err
	})
	restoreQuorum := verb(c, &cobra.Command{
		Use: "restore-quorum MON", Short: "Regain quorum from one surviving mon", Args: cobra.ExactArgs(1), ValidArgsFunction: complete,
	}, func(ctx context.Context, p *plugin.Plugin, w plugin.Target, args []string) (plugin.Outcome, error) {
		opt.Mon = strings.TrimPrefix(args[0], "mon.")
		opt.Confirm = orSkipped(opt.Confirm, monrepair.ConfirmRestore)
		return monrepair.Run(ctx, p.RecoveryEnv(w), opt)
	})
	rebuild := verb(c, &cobra.Command{
		Use: "rebuild [MON]", Short: "Rebuild the mons from the OSDs when all their stores are lost", Args: cobra.MaximumNArgs(1), ValidArgsFunction: complete,
	}, func(ctx context.Context, p *plugin.Plugin, w plugin.Target, args []string) (none plugin.Outcome, err error) {
		opt.Mon = strings.TrimPrefix(append(args, "")[0], "mon.")
		opt.Rebuild = true
		if backupFile != "" {
			if opt.Backup, err = backup.Open(backupFile, keyFile); err != nil {
				return none, err
			}
		}
		return monrepair.Run(ctx, p.RecoveryEnv(w), opt)
	})
	rebuild.Flags().StringVar(&opt.Node, "node", "", "hostname label of the node to move the mon to")
	rebuild.Flags().IntSliceVar(&opt.Skip, "skip-osd", nil, "IDs of OSDs that are lost for good")
	rebuild.Flags().StringVar(&backupFile, "backup", "", "backup with the users, settings and dm-crypt keys to restore")
	rebuild.Flags().StringVar(&keyFile, "identity", "", "file with the backup's private key")
	rebuild.MarkFlagsRequiredTogether("backup", "identity")
	var cancel bool
	move := verb(c, &cobra.Command{
		Use: "move MON", Short: "Replace a mon with a new one on another node", Args: cobra.ExactArgs(1), ValidArgsFunction: complete,
	}, func(ctx context.Context, p *plugin.Plugin, w plugin.Target, args []string) (plugin.Outcome, error) {
		return mons.Move(ctx, p, w, strings.TrimPrefix(args[0], "mon."), cancel)
	})
	move.Flags().BoolVar(&cancel, "cancel", false, "withdraw the request")
	abort := verb(c, &cobra.Command{Use: "abort", Short: "Give up an unfinished repair and resume the operator", Args: cobra.NoArgs},
		func(ctx context.Context, p *plugin.Plugin, w plugin.Target, _ []string) (plugin.Outcome, error) {
			return monrepair.Abort(ctx, p.RecoveryEnv(w))
		})
	keys := verb(c, &cobra.Command{Use: "recover-keys", Short: "Read the admin key from the mons after an old Secret was restored", Args: cobra.NoArgs},
		func(ctx context.Context, p *plugin.Plugin, w plugin.Target, _ []string) (plugin.Outcome, error) {
			return monrepair.RecoverKeys(ctx, p.RecoveryEnv(w))
		})
	cmd := verb(c, &cobra.Command{Use: "mons", Short: "Print the mons' addresses, or move or repair the mons", Args: cobra.NoArgs},
		func(ctx context.Context, p *plugin.Plugin, w plugin.Target, _ []string) (monrepair.Mons, error) {
			return monrepair.ListMons(ctx, p.RecoveryEnv(w))
		})
	for _, sub := range []*cobra.Command{withConfirmFlag(&opt.Confirm, restoreQuorum), withConfirmFlag(&opt.Confirm, rebuild), abort, keys, move} {
		cmd.AddCommand(withTimeoutFlag(repairTimeout, sub))
	}
	return cmd
}
