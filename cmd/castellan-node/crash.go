package main

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/castellan-storage/castellan/internal/node/pod/crash"
	"github.com/castellan-storage/castellan/internal/node/run"
	"github.com/castellan-storage/castellan/internal/node/wire"
)

const (
	// crashInterval is how often the crash dump directory is polled.
	crashInterval = 10 * time.Second
	// postTimeout limits one run of Ceph's tool, which waits for a quorum and a mgr.
	postTimeout = time.Minute
)

// collectCrashesCmd posts crash dumps to Ceph.
func collectCrashesCmd() *cobra.Command {
	return &cobra.Command{
		Use: "collect-crashes DIR", Short: "Post the crash dumps in DIR to Ceph", Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			tick := time.NewTicker(crashInterval)
			defer tick.Stop()
			dumps := crash.Dir{Path: args[0], Post: postCrash}
			dumps.Run(cmd.Context(), tick.C, func(line string) { fmt.Fprintln(os.Stderr, "castellan-node:", line) })
			return nil
		},
	}
}

// postCrash runs `ceph crash post`. The pod supplies the mon endpoints and key through CEPH_ARGS.
func postCrash(ctx context.Context, file string) error {
	_, err := run.Exec{Timeout: postTimeout}.Run(ctx, "ceph", "-n", "client.crash", "crash", "post", "-i", file)
	return err
}

// imageFactsCmd reports the image's ceph user and optional programs.
func imageFactsCmd() *cobra.Command {
	return &cobra.Command{
		Use: "image-facts", Short: "Report Ceph's user and the optional programs of the image as the termination message", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			uid, gid, err := cephUser()
			if err != nil {
				return err
			}

			// The facts are parsed as the operator will parse them, which rejects a ceph user that is root.
			facts := wire.ImageFacts{UID: int64(uid), GID: int64(gid), Exporter: inPath("ceph-exporter")}
			if _, err := wire.ParseImageFacts(facts.String()); err != nil {
				return err
			}

			if _, err := fmt.Fprintln(cmd.OutOrStdout(), facts); err != nil {
				return err
			}
			return writeMessage(terminationLog, facts.String())
		},
	}
}
