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
)

// externalCmd returns "external export". Flags have the names of Rook's script where they mean the same.
func externalCmd() *cobra.Command {
	var o provider.Options
	var conf, keyringPath, user, certificate string
	run := &cobra.Command{
		Use: "export", Short: "Create users in an existing Ceph cluster and print the manifests that import it", Args: cobra.NoArgs,
		Example: "  castellan external export --k8s-cluster-name east --namespace rook-ceph-external --rbd-data-pool-name kubernetes > import.yaml",
		RunE: func(cmd *cobra.Command, _ []string) error {
			if certificate != "" {
				pem, err := os.ReadFile(certificate) //nolint:gosec // the user names the file
				if err != nil {
					return fmt.Errorf("--rgw-tls-cert-path: %w", err)
				}
				o.Certificate = string(pem)
			}
			cfg, err := localCluster(cmd.Context(), conf, keyringPath, user)
			if err != nil {
				return fmt.Errorf("connecting to Ceph (see --ceph-conf, --keyring and --name): %w", err)
			}
			o.Args = strings.Join(os.Args[1:], " ")
			return provider.Run(cmd.Context(), conn.New().Cluster("provider", cfg), o, cmd.OutOrStdout(), cmd.ErrOrStderr())
		},
	}
	f := run.Flags()
	f.SortFlags = false
	f.StringVar(&o.Consumer, "k8s-cluster-name", "", "unique name of the Kubernetes cluster, which ends the names of its users (required)")
	f.StringVar(&o.Namespace, "namespace", "", "namespace of the external CephCluster, which no other CephCluster may use (required)")
	f.StringSliceVar(&o.Pools, "rbd-data-pool-name", nil, "pools for block volumes; each gets a StorageClass")
	f.StringVar(&o.MetadataPool, "rbd-metadata-ec-pool-name", "", "replicated pool for the metadata of images in erasure coded pools")
	f.StringVar(&o.RadosNamespace, "rados-namespace", "", "RADOS namespace to confine block volumes to; created if missing")
	f.StringSliceVar(&o.TopologyPools, "topology-pools", nil, "one pool per failure domain, for a topology-aware StorageClass")
	f.StringVar(&o.TopologyLabel, "topology-failure-domain-label", "", "type of those failure domains, such as zone")
	f.StringSliceVar(&o.TopologyValues, "topology-failure-domain-values", nil, "failure domain of each of those pools")
	f.StringVar(&o.Filesystem, "cephfs-filesystem-name", "", "filesystem for shared volumes")
	f.StringVar(&o.FilesystemPool, "cephfs-data-pool-name", "", "data pool for shared volumes (default: that of the subvolume group)")
	f.StringVar(&o.Group, "subvolume-group", "", "subvolume group for shared volumes; created if missing (default csi)")
	f.StringVar(&o.Gateway, "rgw-endpoint", "", "gateway for buckets, as http[s]://host[:port]")
	f.StringVar(&o.Zone, "rgw-zone-name", "", "zone of that gateway, if the cluster serves several")
	f.StringVar(&certificate, "rgw-tls-cert-path", "", "PEM file with the gateway's CA, unless that is publicly trusted")
	f.BoolVar(&o.V2, "v2-port-enable", false, "connect with messenger v2, which needs Linux 5.11")
	f.UintVar(&o.Generation, "key-generation", 0, "generation of the users; raise it to rotate their keys (default: the newest)")
	f.StringVar(&o.KeyType, "cephx-key-type", "", "aes or aes256k, for CSI (default: that of the previous keys, or aes)")
	f.BoolVar(&o.UpdateCaps, "update-caps", false, "allow other capabilities than those of the last export")
	f.StringVar(&o.DriverPrefix, "csi-driver-name-prefix", "rook-ceph", "start of the CSI drivers' names")
	f.StringVar(&o.ClassPrefix, "storage-class-prefix", "", "start of the StorageClasses' names")
	f.BoolVar(&o.DryRun, "dry-run", false, "only list the changes to Ceph")
	f.StringVar(&conf, "ceph-conf", "", "path of ceph.conf (default: as for the ceph command)")
	f.StringVar(&keyringPath, "keyring", "", "path of the keyring (default: as for the ceph command)")
	f.StringVar(&user, "name", identity.AdminUser, "user to run as")
	cmd := &cobra.Command{Use: "external", Short: "Use a Ceph cluster that runs outside Kubernetes"}
	cmd.AddCommand(run)
	return cmd
}

// localCluster asks the ceph command for the mons and the key, because it knows every place that they
// can be configured in.
func localCluster(ctx context.Context, conf, keyringPath, user string) (conn.Config, error) {
	common := slices.DeleteFunc([]string{"--conf=" + conf, "--keyring=" + keyringPath, "--name=" + user, "--connect-timeout=15"},
		func(arg string) bool { return strings.HasSuffix(arg, "=") })
	ask := func(args ...string) (tool.Output, error) {
		return tool.OS{Env: os.Environ()}.Run(ctx, tool.Call{Program: "ceph", Args: slices.Concat(common, args)})
	}
	dump, err := ask("mon", "dump", "--format=json")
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
	key, err := ask("auth", "print-key", user)
	return conn.Config{FSID: monmap.FSID, MonHost: mons.MonHost(), User: user, Key: ceph.NewSecret(strings.TrimSpace(string(key.Stdout)))}, err
}
