package main

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"github.com/castellan-storage/castellan/internal/node/disk/inspect"
	"github.com/castellan-storage/castellan/internal/node/osd/pvc"
	"github.com/castellan-storage/castellan/internal/node/run"
	"github.com/castellan-storage/castellan/internal/node/sanitize"
	"github.com/castellan-storage/castellan/internal/node/sanitize/task"
)

// maxTermination is the Kubernetes size limit of a termination message, in bytes.
const maxTermination = 4096

// cleanupCmd removes a deleted cluster from this host.
func cleanupCmd() *cobra.Command {
	var dataDir, reportFile string
	var unconfirmed bool
	cmd := &cobra.Command{
		Use: "cleanup", Short: "Remove a deleted cluster's stores and OSDs from this host", Args: cobra.NoArgs,
		RunE: withRequest(func(ctx context.Context, req task.Request, _ []string) error {
			return cleanHost(ctx, req, dataDir, reportFile, unconfirmed)
		}),
	}
	cmd.Flags().StringVar(&dataDir, "data-dir", "", "where the host's dataDir is mounted")
	cmd.Flags().StringVar(&reportFile, "report", terminationLog, "the file that becomes the termination message")
	cmd.Flags().BoolVar(&unconfirmed, "unconfirmed", false, "clean nothing while a mon or OSD of the cluster runs on this host")
	return cmd
}

// cleanHost removes the cluster's data from the host or, if the request names PVCs, from the pod's volumes. It prints the
// result, and writes a summary to reportFile. unconfirmed means that no operator has stopped the cluster, as when a user runs
// the Job by hand. Nothing is then cleaned while a mon or OSD of the cluster runs here.
func cleanHost(ctx context.Context, req task.Request, dataDir, reportFile string, unconfirmed bool) error {
	if dataDir == "" {
		return errors.New("--data-dir: the mount point of the host's dataDir is required")
	}
	if err := writeLVMConf(wholeNode()); err != nil {
		return err
	}

	runner := run.Exec{Log: os.Stderr, Env: volumeEnv(withLoopDevices)}
	host := sanitize.Host{Root: dataDir, Node: inspect.Node{Root: "/", Run: runner, Reprobe: true}, Run: runner, Unconfirmed: unconfirmed}
	if req.PVCs != nil {
		var err error
		host.Volumes, err = pvc.Find(sharedDir, *req.PVCs)
		if err != nil {
			return err
		}
	}

	result, err := host.Clean(ctx, req)
	if err != nil {
		return err
	}

	if req.PVCs == nil {
		if err := cryptHost().RemoveDead(ctx); err != nil {
			report(err) // a leftover dm-crypt mapping holds no data, so it does not block the deletion
		}
	}

	printJSON(result)
	if err := writeMessage(reportFile, result.Summary(maxTermination)); err != nil {
		return err
	}

	if failures := result.Failures(); len(failures) > 0 {
		return fmt.Errorf("cleaning up: %d of %d items failed, the first is %s", len(failures), len(result.Items), failures[0])
	}
	return nil
}
