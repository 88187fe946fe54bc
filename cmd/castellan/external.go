package main

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/conn"
	"github.com/castellan-storage/castellan/internal/ceph/mon"
	"github.com/castellan-storage/castellan/internal/ceph/tool"
	"github.com/castellan-storage/castellan/internal/cluster/identity"
	"github.com/castellan-storage/castellan/internal/endpoints"
	provider "github.com/castellan-storage/castellan/internal/operator/export"
	"github.com/castellan-storage/castellan/internal/usertext"
)

// externalCmd returns "external export". Flags have the names of Rook's script where they mean the same.
func externalCmd() *cobra.Command {
	var options provider.Options
	var confPath, keyringPath, user, certificatePath string

	export := &cobra.Command{
		Use: "export", Short: "Create users in an existing Ceph cluster and print the manifests that import it", Args: cobra.NoArgs,
		Example: "  castellan external export --k8s-cluster-name east --namespace rook-ceph-external --rbd-data-pool-name kubernetes > import.yaml",
		RunE: func(cmd *cobra.Command, _ []string) error {
			if certificatePath != "" {
				pem, err := usertext.ReadFile(certificatePath)
				if err != nil {
					return fmt.Errorf("--rgw-tls-cert-path: %w", err)
				}
				options.Certificate = string(pem)
			}

			cfg, err := localCluster(cmd.Context(), confPath, keyringPath, user)
			if err != nil {
				return fmt.Errorf("connecting to Ceph (see --ceph-conf, --keyring and --name): %w", err)
			}

			options.Args = strings.Join(os.Args[1:], " ")
			return provider.Run(cmd.Context(), conn.New().Cluster("provider", cfg), options, cmd.OutOrStdout(), cmd.ErrOrStderr())
		},
	}

	flags := export.Flags()
	flags.SortFlags = false
	flags.StringVar(&options.Consumer, "k8s-cluster-name", "", "unique name of the Kubernetes cluster, which ends the names of its users (required)")
	flags.StringVar(&options.Namespace, "namespace", "", "namespace of the external CephCluster, which no other CephCluster may use (required)")
	flags.StringSliceVar(&options.Pools, "rbd-data-pool-name", nil, "pools for block volumes; each gets a StorageClass")
	flags.StringVar(&options.MetadataPool, "rbd-metadata-ec-pool-name", "", "replicated pool for the metadata of images in erasure coded pools")
	flags.StringVar(&options.RadosNamespace, "rados-namespace", "", "RADOS namespace to confine block volumes to; created if missing")
	flags.StringSliceVar(&options.TopologyPools, "topology-pools", nil, "one pool per failure domain, for a topology-aware StorageClass")
	flags.StringVar(&options.TopologyLabel, "topology-failure-domain-label", "", "type of those failure domains, such as zone")
	flags.StringSliceVar(&options.TopologyValues, "topology-failure-domain-values", nil, "failure domain of each of those pools")
	flags.StringVar(&options.Filesystem, "cephfs-filesystem-name", "", "filesystem for shared volumes")
	flags.StringVar(&options.FilesystemPool, "cephfs-data-pool-name", "", "data pool for shared volumes (default: that of the subvolume group)")
	flags.StringVar(&options.Group, "subvolume-group", "", "subvolume group for shared volumes; created if missing (default csi)")
	flags.StringVar(&options.Gateway, "rgw-endpoint", "", "gateway for buckets, as http[s]://host[:port]")
	flags.StringVar(&options.Zone, "rgw-zone-name", "", "zone of that gateway, if the cluster serves several")
	flags.StringVar(&certificatePath, "rgw-tls-cert-path", "", "PEM file with the gateway's CA, unless that is publicly trusted")
	flags.BoolVar(&options.V2, "v2-port-enable", false, "connect with messenger v2, which needs Linux 5.11")
	flags.UintVar(&options.Generation, "key-generation", 0, "generation of the users; raise it to rotate their keys (default: the newest)")
	flags.StringVar(&options.KeyType, "cephx-key-type", "", "aes or aes256k, for CSI (default: that of the previous keys, or aes)")
	flags.BoolVar(&options.UpdateCaps, "update-caps", false, "allow other capabilities than those of the last export")
	flags.StringVar(&options.DriverPrefix, "csi-driver-name-prefix", "rook-ceph", "start of the CSI drivers' names")
	flags.StringVar(&options.ClassPrefix, "storage-class-prefix", "", "start of the StorageClasses' names")
	flags.BoolVar(&options.DryRun, "dry-run", false, "only list the changes to Ceph")

	flags.StringVar(&confPath, "ceph-conf", "", "path of ceph.conf (default: as for the ceph command)")
	flags.StringVar(&keyringPath, "keyring", "", "path of the keyring (default: as for the ceph command)")
	flags.StringVar(&user, "name", identity.AdminUser, "user to run as")

	cmd := &cobra.Command{Use: "external", Short: "Use a Ceph cluster that runs outside Kubernetes"}
	cmd.AddCommand(export)
	return cmd
}

// localCluster returns the settings to connect to the Ceph cluster that this machine is set up for. It asks the ceph command for
// the mons and the key, because that command knows every place in which they can be configured.
func localCluster(ctx context.Context, confPath, keyringPath, user string) (conn.Config, error) {
	// A flag without a value is left out, so that the ceph command uses its default.
	commonFlags := slices.DeleteFunc([]string{"--conf=" + confPath, "--keyring=" + keyringPath, "--name=" + user, "--connect-timeout=15"},
		func(arg string) bool { return strings.HasSuffix(arg, "=") })
	runCeph := func(args ...string) (tool.Output, error) {
		return tool.OS{Env: os.Environ()}.Run(ctx, tool.Call{Program: "ceph", Args: slices.Concat(commonFlags, args)})
	}

	dump, err := runCeph("mon", "dump", "--format=json")
	if err != nil {
		return conn.Config{}, err
	}
	monmap, err := ceph.Decode[mon.Map]("mon dump", dump.Stdout)
	if err != nil {
		return conn.Config{}, err
	}

	mons, _, err := endpoints.FromMonmap(monmap, false)
	if err != nil {
		return conn.Config{}, err
	}

	key, err := runCeph("auth", "print-key", user)
	secret := ceph.NewSecret(strings.TrimSpace(string(key.Stdout)))
	return conn.Config{FSID: monmap.FSID, MonHost: mons.MonHost(), User: user, Key: secret}, err
}
