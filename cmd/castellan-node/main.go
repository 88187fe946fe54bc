// Command castellan-node runs in Ceph pods in place of shell scripts. It handles probes, directory
// ownership, device preparation and OSD activation. An init container copies the static binary
// into the pod, so it works with any supported Ceph image.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/castellan-storage/castellan/internal/node/disk/crypt"
	"github.com/castellan-storage/castellan/internal/node/mon/monmap"
	_ "github.com/castellan-storage/castellan/internal/node/pod/earlyprobe" // answers a probe before main starts
	"github.com/castellan-storage/castellan/internal/node/pod/rotate"
	"github.com/castellan-storage/castellan/internal/node/wire"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, syscall.SIGINT)
	err := root().ExecuteContext(ctx)
	stop()

	if err != nil {
		fmt.Fprintln(os.Stderr, "castellan-node:", err)
		os.Exit(exitCode(err))
	}
}

// exitCode returns 1, except for errors that the operator recognizes by exit code.
func exitCode(err error) int {
	if gone, ok := errors.AsType[monmap.StoreGone](err); ok {
		return gone.ExitCode()
	}
	if foreign, ok := errors.AsType[monmap.StoreForeign](err); ok {
		return foreign.ExitCode()
	}
	if errors.Is(err, errStoresFound) {
		return monmap.ExitStoreForeign
	}
	if errors.Is(err, crypt.ErrWrongKey) {
		return wire.WrongKeyExitCode
	}
	return 1
}

func root() *cobra.Command {
	cmd := &cobra.Command{
		Use: "castellan-node", Short: "Node-level commands for Ceph pods",
		SilenceUsage: true, SilenceErrors: true,
	}
	cmd.AddCommand(copyCmd(), versionCmd(), probeCmd(), execCmd(), chownCmd(), provisionCmd(), preparePVCCmd(), activateCmd(), cleanupCmd())
	cmd.AddCommand(pauseCmd(), rotateLogsCmd(), toolboxCmd(), rotate.Command(), substituteCmd(), socketCmd())
	cmd.AddCommand(holdFlappingCmd(), networkCmd(), closeCmd(), watchCmd(), replaceCmd(), zapCmd())
	cmd.AddCommand(collectCrashesCmd(), imageFactsCmd(), discoverCmd(), makeMonCmd(), monStoreCmd(), surveyCmd(), findStoresCmd())
	cmd.AddCommand(gatewayCmd(), mdsCmd(), nfsCmd(), exporterCmd(), mirrorProgressCmd(), luksCmd(), verifyCmd())
	return cmd
}

// withRequest returns a command's RunE, which decodes the request in the environment and passes it to handle.
func withRequest[R any](handle func(ctx context.Context, req R, args []string) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		var req R
		if err := wire.Decode(os.Getenv(wire.Env), &req); err != nil {
			return err
		}

		return handle(cmd.Context(), req, args)
	}
}

// printJSON writes a result to the pod's log.
func printJSON(result any) {
	encoder := json.NewEncoder(os.Stdout)
	encoder.SetIndent("", " ")
	_ = encoder.Encode(result) // the operator does not read the log
}
