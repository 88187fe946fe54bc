package commands

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/plugin/backup"
	"github.com/castellan-storage/castellan/internal/plugin/mons"
	"github.com/castellan-storage/castellan/internal/recovery/monrepair"
)

// repairTimeout is the default of --timeout for the commands that repair or restore something.
const repairTimeout = 10 * time.Minute

func monsCmd(c *connection) *cobra.Command {
	cmd := c.verb(&cobra.Command{Use: "mons", Short: "Print the mons' addresses, or move or repair the mons", Args: onlySubcommands},
		onCluster(func(ctx context.Context, p *plugin.Plugin, cluster *cephv1.CephCluster, _ []string) (monrepair.Mons, error) {
			return monrepair.ListMons(ctx, p.Recovering(cluster))
		}))

	cancel := c.verb(&cobra.Command{
		Use: "cancel", Short: "Give up an unfinished restore-quorum or rebuild, and resume the operator", Args: cobra.NoArgs,
	}, onManagedCluster(func(ctx context.Context, p *plugin.Plugin, cluster *cephv1.CephCluster, _ []string) (plugin.Outcome, error) {
		return monrepair.Abort(ctx, p.Recovering(cluster))
	}))

	recoverKeys := c.verb(&cobra.Command{Use: "recover-keys", Short: "Read the admin key from the mons after an old Secret was restored", Args: cobra.NoArgs},
		onManagedCluster(func(ctx context.Context, p *plugin.Plugin, cluster *cephv1.CephCluster, _ []string) (plugin.Outcome, error) {
			return monrepair.RecoverKeys(ctx, p.Recovering(cluster))
		}))

	for _, sub := range []*cobra.Command{moveMonCmd(c), restoreQuorumCmd(c), rebuildMonsCmd(c), cancel, recoverKeys} {
		cmd.AddCommand(withTimeoutFlag(repairTimeout, sub))
	}
	return cmd
}

func moveMonCmd(c *connection) *cobra.Command {
	cmd := c.verb(&cobra.Command{
		Use: "move MON", Short: "Replace a mon with a new one on another node", Args: cobra.ExactArgs(1), ValidArgsFunction: c.completeFirst(onCluster(monNames)),
	}, onManagedCluster(func(ctx context.Context, p *plugin.Plugin, cluster *cephv1.CephCluster, args []string) (plugin.Outcome, error) {
		return mons.Move(ctx, p, cluster, monID(args[0]))
	}))

	cmd.AddCommand(c.verb(&cobra.Command{
		Use: "cancel MON", Short: "Withdraw the request to move a mon", Args: cobra.ExactArgs(1), ValidArgsFunction: c.completeFirst(onCluster(monNames)),
	}, onManagedCluster(func(ctx context.Context, p *plugin.Plugin, cluster *cephv1.CephCluster, args []string) (plugin.Outcome, error) {
		return mons.CancelMove(ctx, p, cluster, monID(args[0]))
	})))
	return cmd
}

func restoreQuorumCmd(c *connection) *cobra.Command {
	var confirm string
	cmd := c.verb(&cobra.Command{
		Use: "restore-quorum MON", Short: "Regain quorum from one surviving mon", Args: cobra.ExactArgs(1), ValidArgsFunction: c.completeFirst(onCluster(monNames)),
	}, onManagedCluster(func(ctx context.Context, p *plugin.Plugin, cluster *cephv1.CephCluster, args []string) (plugin.Outcome, error) {
		opt := monrepair.Options{Mon: monID(args[0]), Confirm: confirmationOrAuto(confirm, monrepair.ConfirmRestore)}
		return monrepair.Run(ctx, p.Recovering(cluster), opt)
	}))
	return withConfirmFlag(&confirm, cmd)
}

func rebuildMonsCmd(c *connection) *cobra.Command {
	opt := monrepair.Options{Rebuild: true}
	var backupFile, keyFile string
	var skip []string

	cmd := c.verb(&cobra.Command{
		Use: "rebuild [MON]", Short: "Rebuild the mons from the OSDs when all their stores are lost",
		ValidArgsFunction: c.completeFirst(onCluster(monNames)),
		Args: cobra.MatchAll(cobra.MaximumNArgs(1), func(*cobra.Command, []string) (err error) {
			opt.Skip, err = osdIDs(skip)
			if err != nil {
				return fmt.Errorf("--skip: %w", err)
			}
			return nil
		}),
	}, onManagedCluster(func(ctx context.Context, p *plugin.Plugin, cluster *cephv1.CephCluster, args []string) (none plugin.Outcome, err error) {
		if len(args) > 0 {
			opt.Mon = monID(args[0])
		}

		if backupFile != "" {
			opt.Backup, err = backup.Open(backupFile, keyFile)
			if err != nil {
				return none, err
			}
		}
		return monrepair.Run(ctx, p.Recovering(cluster), opt)
	}))

	cmd.Flags().StringVar(&opt.Node, "node", "", "hostname label of the node to move the mon to")
	cmd.Flags().StringSliceVar(&skip, "skip", nil, "OSDs that are lost for good, such as osd.3")
	cmd.Flags().StringVar(&backupFile, "backup", "", "backup with the users, settings and dm-crypt keys to restore")
	withIdentityFlag(&keyFile, cmd)
	cmd.MarkFlagsRequiredTogether("backup", "identity")
	return withConfirmFlag(&opt.Confirm, cmd)
}

// monID accepts both "a" and "mon.a".
func monID(arg string) string { return strings.TrimPrefix(arg, "mon.") }

// monNames returns the names of the cluster's mons, for completion.
func monNames(ctx context.Context, p *plugin.Plugin, cluster *cephv1.CephCluster, _ []string) ([]string, error) {
	all, err := monrepair.ListMons(ctx, p.Recovering(cluster))

	var names []string
	for _, mon := range all {
		names = append(names, mon.Name)
	}
	return names, err
}
