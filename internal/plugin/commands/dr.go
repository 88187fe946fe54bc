package commands

import (
	"cmp"
	"context"
	"time"

	"github.com/spf13/cobra"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/plugin/dr"
)

func drCmd(c *connection) *cobra.Command {
	cmd := &cobra.Command{Use: "dr", Short: "Set up and inspect disaster recovery"}
	health := &cobra.Command{
		Use: "health", Short: "Check that all mirrored data has a recent copy; exit with 2 if not", Args: cobra.NoArgs,
	}
	handles := c.verb(&cobra.Command{Use: "stale-handles", Short: "List the PersistentVolumes that still need a ClientProfileMapping", Args: cobra.NoArgs},
		func(ctx context.Context, p *plugin.Plugin, _ plugin.Target, _ []string) (dr.Handles, error) {
			return dr.StaleHandles(ctx, p)
		})

	cmd.AddCommand(peerCmd(c), c.verb(health, onCluster(clusterOnly(dr.Health))), handles)
	return cmd
}

func peerCmd(c *connection) *cobra.Command {
	var timeout time.Duration
	cmd := &cobra.Command{
		Use: "peer POOL...", Short: "Pair the CephBlockPools of two clusters for mirroring, or renew their tokens", Args: cobra.MinimumNArgs(1),
		Example: `  kubectl castellan --context east dr peer replicapool --peer-context west
  kubectl castellan -n rook-ceph dr peer replicapool --peer-namespace site-b`,
	}

	openPeer := c.peerFlags(cmd)
	cmd.RunE = c.runE(func(ctx context.Context, p *plugin.Plugin, target plugin.Target, pools []string) error {
		other, otherTarget, err := openPeer()
		if err != nil {
			return err
		}
		if err := other.CheckState(ctx, otherTarget); err != nil {
			return err
		}

		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		return dr.Peer(ctx, p, target, other, otherTarget, pools)
	})

	cmd.Flags().DurationVar(&timeout, "timeout", 2*time.Minute, "how long to wait for the operators")
	cmd.MarkFlagsOneRequired("peer-context", "peer-namespace")
	return cmd
}

// peerFlags adds the flags that name a second cluster, and returns the function that opens it.
func (c *connection) peerFlags(cmd *cobra.Command) func() (*plugin.Plugin, plugin.Target, error) {
	kubeContext := cmd.Flags().String("peer-context", "", "kubeconfig context of the other cluster")
	namespace := cmd.Flags().String("peer-namespace", "", "namespace of the other CephCluster (default: that of -n)")
	return func() (*plugin.Plugin, plugin.Target, error) {
		peer := connection{connect: c.connect, rules: c.rules, overrides: c.overrides, operatorNamespace: c.operatorNamespace}
		if *kubeContext != "" {
			// The other context gets none of this cluster's flags, because a flag such as --token must not go to another server.
			peer.overrides = clientcmd.ConfigOverrides{CurrentContext: *kubeContext}
			peer.operatorNamespace = ""
		}

		peer.overrides.Context.Namespace = cmp.Or(*namespace, c.overrides.Context.Namespace)
		return peer.open(cmd)
	}
}
