// Package commands is the command line of kubectl castellan: its commands, their flags and their help. The work of each
// command is done in the sibling package of its name.
//
// A check that needs only the command line belongs in the command's Args. A test then finds a remedy whose command is refused
// without having to run it.
package commands

import (
	"cmp"
	"context"

	"github.com/spf13/cobra"
	"k8s.io/client-go/tools/clientcmd"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/plugin/display"
)

// connection holds the flags that select the Kubernetes cluster and the CephCluster.
type connection struct {
	connect Connector

	// rules and overrides hold kubectl's own flags, such as --kubeconfig, --context and -n.
	rules     *clientcmd.ClientConfigLoadingRules
	overrides clientcmd.ConfigOverrides

	cluster           string   // --ceph-cluster
	operatorNamespace string   // --operator-namespace
	consumers         []string // --consumer-context
}

// The help lists the commands in the order in which they are added.
func init() { cobra.EnableCommandSorting = false }

// Root returns the plugin's commands, for one run. version is that of the plugin.
func Root(version string, connect Connector) *cobra.Command {
	c := &connection{connect: connect, rules: clientcmd.NewDefaultClientConfigLoadingRules()}
	cmd := &cobra.Command{
		Use: "kubectl-castellan", Short: "Manage Ceph clusters run by Castellan",
		Annotations:  map[string]string{cobra.CommandDisplayNameAnnotation: "kubectl castellan"},
		SilenceUsage: true, SilenceErrors: true, Version: version,
		// Flags before a command such as ceph are the plugin's, and those after it the tool's.
		TraverseChildren: true,
	}

	flags := cmd.PersistentFlags()
	flags.StringVar(&c.rules.ExplicitPath, "kubeconfig", "", "path to the kubeconfig file")
	clientcmd.BindOverrideFlags(&c.overrides, flags, clientcmd.RecommendedConfigOverrideFlags(""))
	flags.StringVar(&c.cluster, "ceph-cluster", "", "name of the CephCluster, if the namespace has several")
	flags.StringVar(&c.operatorNamespace, "operator-namespace", "", "namespace of the operator (default: detect it)")
	flags.StringSliceVar(&c.consumers, "consumer-context", nil,
		"for volume, subvolume and cephfs-snap: kubeconfig contexts of other clusters that use the storage")

	addGroup(cmd, "Check and diagnose", statusCmd(c), healthCmd(c), whyCmd(c), verifyCmd(c), planCmd(c), multusCmd(c), bundleCmd(c), versionCmd(c))
	addGroup(cmd, "Disks, nodes and daemons", osdCmd(c), nodeCmd(c), monsCmd(c), maintenanceCmd(c), clusterCmd(c), operatorCmd(c))
	addGroup(cmd, "Volumes and buckets", volumeCmd(c), bucketCmd(c), flattenCmd(c), subvolumeCmd(c), snapshotCmd(c), csiCmd(c))
	addGroup(cmd, "Backup and disaster recovery", backupCmd(c), restoreCmd(c), restoreDeletedCmd(c), drCmd(c), multisiteCmd(c))
	addGroup(cmd, "Ceph's tools", toolCmds(c)...)
	addGroup(cmd, "Migration and removal", migrateCmd(c), rookCmd(c), destroyCmd(c))

	addExamples(cmd, examples())
	addConventions(cmd)
	shortenHelp(cmd)
	return cmd
}

// open returns the Plugin, which holds the clients and streams of a command, and the CephCluster that the flags select.
// It does not contact the API server.
func (c *connection) open(cmd *cobra.Command) (*plugin.Plugin, plugin.Target, error) {
	config := clientcmd.NewNonInteractiveDeferredLoadingClientConfig(c.rules, &c.overrides)
	p, namespace, err := c.connect(config, "kubectl-castellan/"+cmd.Root().Version)
	if err != nil {
		return nil, plugin.Target{}, err
	}

	p.In = cmd.InOrStdin()
	p.Out = display.Open(cmd.OutOrStdout())
	p.Err = display.Open(cmd.ErrOrStderr())
	p.OperatorNamespace = cmp.Or(c.operatorNamespace, p.OperatorNamespace)

	target := c.target()
	target.Namespace = cmp.Or(target.Namespace, namespace)
	return p, target, nil
}

// target returns what the flags select. Without -n, its Namespace is empty.
func (c *connection) target() plugin.Target {
	namespace := c.overrides.Context.Namespace
	return plugin.Target{Namespace: namespace, Explicit: namespace != "", Name: c.cluster}
}

// run is the body of a command that needs a client.
type run func(ctx context.Context, p *plugin.Plugin, target plugin.Target, args []string) error

// runE returns a cobra RunE that opens the connection, checks the version of the operator's state, and calls do. It is for commands
// that print their own output; verb is for those that return a result.
func (c *connection) runE(do run) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		p, target, err := c.open(cmd)
		if err != nil {
			return err
		}
		if err := checkState(cmd, p, target); err != nil {
			return err
		}

		p.OtherClusters, err = c.openConsumers(cmd)
		if err != nil {
			return err
		}
		return do(cmd.Context(), p, target, args)
	}
}

// runOnManagedCluster is runE for a command that works on the selected CephCluster. It refuses an external one.
func (c *connection) runOnManagedCluster(do func(context.Context, *plugin.Plugin, *cephv1.CephCluster, []string) error) func(*cobra.Command, []string) error {
	return c.runE(func(ctx context.Context, p *plugin.Plugin, target plugin.Target, args []string) error {
		cluster, err := p.ManagedCluster(ctx, target)
		if err != nil {
			return err
		}
		return do(ctx, p, cluster, args)
	})
}
