package main

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"

	"github.com/spf13/cobra"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/node/sanitize/task"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/operator"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/plugin/osd"
)

// rookCmd returns "ceph", whose subcommands accept the command lines in Rook's manifests, so that those keep working with this image.
func rookCmd() *cobra.Command {
	// Without RunE, cobra would print the help for an unknown subcommand, and succeed.
	cmd := &cobra.Command{
		Use: "ceph", Short: "Commands for Rook's manifests", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.AddCommand(operator.Command(ownVersion()), purgeCmd(), cleanCmd())
	return cmd
}

// cleanCmd returns "clean host", the command line of Rook's cleanup Job.
func cleanCmd() *cobra.Command {
	return &cobra.Command{
		Use: "clean [host]", Short: "Destroy this host's data of the cluster $ROOK_CLUSTER_FSID",
		ValidArgs: []string{"host"}, Args: cobra.MatchAll(cobra.MaximumNArgs(1), cobra.OnlyValidArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			req, err := cleanRequest(os.Getenv)
			if err != nil {
				return err
			}
			if os.Geteuid() != 0 {
				return errors.New("cleaning a host needs root: set runAsUser: 0 and privileged: true in the container's securityContext")
			}

			node := exec.CommandContext(cmd.Context(), "castellan-node", "cleanup", "--unconfirmed", "--data-dir="+req.DataDir) //nolint:gosec // no shell
			node.Env = append(os.Environ(), wire.Env+"="+wire.Encode(req))
			node.Stdout = cmd.OutOrStdout()
			node.Stderr = cmd.ErrOrStderr()
			return node.Run()
		},
	}
}

// cleanRequest translates the environment of Rook's cleanup Job, which mounts the data directory at
// its path on the host. The fsid decides what belongs to the cluster, so ROOK_MON_SECRET is not read.
func cleanRequest(getenv func(string) string) (task.Request, error) {
	req := task.Request{
		FSID: getenv("ROOK_CLUSTER_FSID"), Namespace: getenv("ROOK_NAMESPACE_DIR"), DataDir: getenv("ROOK_DATA_DIR_HOST_PATH"),
		Method: cmp.Or(getenv("ROOK_SANITIZE_METHOD"), task.Quick), Source: cmp.Or(getenv("ROOK_SANITIZE_DATA_SOURCE"), task.Zero),
	}

	// A placeholder instead of the fsid would match no disk, but still remove the namespace's directory.
	if !regexp.MustCompile(`^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$`).MatchString(req.FSID) {
		return req, fmt.Errorf("ROOK_CLUSTER_FSID: %q is not the fsid of a cluster", req.FSID)
	}
	if req.Namespace == "" || !filepath.IsAbs(req.DataDir) {
		return req, errors.New("set ROOK_NAMESPACE_DIR to the cluster's namespace, and ROOK_DATA_DIR_HOST_PATH to its dataDirHostPath")
	}

	var err error
	req.Iterations, err = strconv.Atoi(cmp.Or(getenv("ROOK_SANITIZE_ITERATION"), "1"))
	if err != nil {
		return req, fmt.Errorf("ROOK_SANITIZE_ITERATION: %w", err)
	}
	return req, nil
}

// purgeCmd returns "osd remove", the command line of Rook's purge Job.
func purgeCmd() *cobra.Command {
	var ids []int
	var force, preserve string

	remove := &cobra.Command{
		Use: "remove", Short: "Have the operator remove stopped OSDs of the cluster in $POD_NAMESPACE, and wait for it", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			namespace := os.Getenv("POD_NAMESPACE")
			if namespace == "" || len(ids) == 0 {
				return errors.New("--osd-ids and the variable POD_NAMESPACE are required")
			}

			cfg, err := ctrl.GetConfig()
			if err != nil {
				return err
			}
			kubeClient, err := client.New(cfg, client.Options{})
			if err != nil {
				return err
			}

			// Any value other than "true" and "false" has the safe meaning: the PVCs are kept, and nothing is forced.
			removal := osd.Removal{IDs: ids, PreservePVCs: preserve != "false", Force: force == "true"}
			return osd.Purge(cmd.Context(), &plugin.Plugin{Client: kubeClient, Out: cmd.OutOrStdout()}, namespace, removal)
		},
	}

	remove.Flags().IntSliceVar(&ids, "osd-ids", nil, "comma-separated OSD ids")
	// These are strings because the manifest passes their values as separate arguments.
	remove.Flags().StringVar(&force, "force-osd-removal", "false", "replace an OSD in place if its data has nowhere to go")
	remove.Flags().StringVar(&preserve, "preserve-pvc", "false", "keep the PVCs of the OSDs")

	cmd := &cobra.Command{Use: "osd", Short: "Manage OSDs"}
	cmd.AddCommand(remove)
	return cmd
}
