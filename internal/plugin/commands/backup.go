package commands

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/plugin/backup"
)

func backupCmd(c *connection) *cobra.Command {
	cmd := &cobra.Command{
		Use: "backup FILE", Short: "Write an encrypted file with everything that the disks do not hold", Args: cobra.ExactArgs(1),
		Long: `Write the cluster's identity, keys, resources, volumes and bucket claims to a new file, encrypted
with age. With the disks, it brings the cluster back after Kubernetes was lost. It holds no data of volumes.`,
		Example: `  age-keygen -o backup.key
  kubectl castellan backup ceph.age --recipient $(age-keygen -y backup.key)
  kubectl castellan backup verify ceph.age --identity backup.key`,
		ValidArgsFunction: cobra.FixedCompletions(nil, cobra.ShellCompDirectiveDefault),
	}

	recipients := cmd.Flags().StringArrayP("recipient", "r", nil, "public key (age1...) whose owner can read the backup; may be repeated")
	c.verb(cmd, func(ctx context.Context, p *plugin.Plugin, target plugin.Target, args []string) (plugin.Outcome, error) {
		return backup.Write(ctx, p, target, args[0], *recipients)
	})

	verify := &cobra.Command{
		Use: "verify FILE", Short: "Compare a backup with the cluster; exit with 2 if it is outdated or refused", Args: cobra.ExactArgs(1),
		ValidArgsFunction: cmd.ValidArgsFunction,
	}
	var keyFile string
	withIdentityFlag(&keyFile, verify)
	cmd.AddCommand(c.verb(verify, func(ctx context.Context, p *plugin.Plugin, target plugin.Target, args []string) (backup.Verification, error) {
		return backup.Verify(ctx, p, target, args[0], keyFile)
	}))
	return cmd
}

// withIdentityFlag adds the flag --identity.
func withIdentityFlag(keyFile *string, cmd *cobra.Command) *cobra.Command {
	cmd.Flags().StringVarP(keyFile, "identity", "i", "", "file with the backup's private key")
	return cmd
}
