package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"github.com/castellan-storage/castellan/internal/node/disk/inspect"
	"github.com/castellan-storage/castellan/internal/node/mon/monstore"
	"github.com/castellan-storage/castellan/internal/node/osd/prepare"
	"github.com/castellan-storage/castellan/internal/node/run"
	"github.com/castellan-storage/castellan/internal/node/wire"
)

// surveyCmd is what kubectl castellan restore runs before it changes anything.
func surveyCmd() *cobra.Command {
	return &cobra.Command{
		Use: "survey DIR [FSID|all]", Short: "List the mon stores in DIR, and the OSDs of a cluster on this node's disks", Args: cobra.RangeArgs(1, 2),
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			ctx := cmd.Context()
			runner := run.Exec{Env: volumeEnv(withLoopDevices)}
			dataDir := args[0]
			scanDisks := len(args) > 1

			var found wire.Survey
			found.Stores, err = monstore.Survey(ctx, runner, dataDir)
			if err != nil {
				return err
			}

			if scanDisks {
				scanned, err := scanWithLVM(ctx, inspect.Node{Root: "/", Run: runner})
				if err != nil {
					return err
				}
				found.OSDs = prepare.Survey(scanned.Found, scanned.Devices, args[1])
			}

			if scanDisks && args[1] == wire.AllClusters {
				found.MonKeys = map[string]string{}
				for _, store := range found.Stores {
					found.MonKeys[store.ID] = monstore.MonKey(dataDir, store.ID)
				}
			}

			return json.NewEncoder(cmd.OutOrStdout()).Encode(found)
		},
	}
}

// findStoresCmd runs on each node before a cluster is bootstrapped, and looks for the mon stores of earlier clusters. It fails
// if it finds one, so that the kubelet runs it again and the operator learns when the store is gone.
func findStoresCmd() *cobra.Command {
	return &cobra.Command{
		Use: "find-stores DIR", Short: "Report the mon stores in DIR as the termination message", Args: cobra.ExactArgs(1),
		RunE: func(_ *cobra.Command, args []string) error {
			found, err := monstore.Find(args[0])
			if err != nil {
				return fmt.Errorf("looking for mon stores: %w", err)
			}

			if err := os.WriteFile(terminationLog, []byte(wire.Encode(found)), 0o644); err != nil {
				return fmt.Errorf("writing the termination message: %w", err)
			}

			if len(found.Stores) > 0 {
				return errStoresFound
			}
			return nil
		},
	}
}

var errStoresFound = errors.New("this node holds the mon store of an earlier cluster: run kubectl castellan why cluster")
