package main

import (
	"context"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/castellan-storage/castellan/internal/node/pod/asok"
	"github.com/castellan-storage/castellan/internal/node/pod/fsmirror"
	"github.com/castellan-storage/castellan/internal/node/run"
)

// mirrorProgressCmd is the sidecar of cephfs-mirror.
func mirrorProgressCmd() *cobra.Command {
	return &cobra.Command{
		Use: "mirror-progress ID -- CEPH_FLAG...", Short: "Copy the progress of cephfs-mirror to RADOS", Args: cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			reporter := fsmirror.Reporter{
				Sockets: "/run/ceph/ceph-client." + args[0] + ".*.asok",
				Query:   func(socket, command string) ([]byte, error) { return asok.Query(socket, command, asok.ProbeTimeout) },
				Run: func(ctx context.Context, stdin []byte, program string, programArgs ...string) ([]byte, error) {
					return run.Exec{Timeout: time.Minute}.Feed(ctx, stdin, program, slices.Concat([]string{"--id=" + args[0]}, args[1:], programArgs)...)
				},
			}

			for tick := time.Tick(5 * time.Second); ; {
				select {
				case <-cmd.Context().Done():
					return nil
				case now := <-tick:
					if err := reporter.Report(cmd.Context(), now); err != nil {
						report(err)
					}
				}
			}
		},
	}
}
