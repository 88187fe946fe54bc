package main

import (
	"encoding/json"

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
		Use: "survey DIR [FSID]", Short: "List the mon stores in DIR, and the OSDs of a cluster on this node's disks", Args: cobra.RangeArgs(1, 2),
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			ctx := cmd.Context()
			runner := run.Exec{Env: volumeEnv(true)}
			var found wire.Survey
			if found.Stores, err = monstore.Survey(ctx, runner, args[0]); err != nil {
				return err
			}
			if len(args) > 1 {
				node, err := inspect.Node{Root: "/", Run: runner}.AvoidStalled(ctx)
				if err == nil {
					err = writeLVMConf(node)
				}
				if err != nil {
					return err
				}
				scanned, err := node.Scan(ctx)
				if err != nil {
					return err
				}
				found.OSDs, _ = prepare.Results(scanned.Found, scanned.Devices, args[1])
			}
			return json.NewEncoder(cmd.OutOrStdout()).Encode(found)
		},
	}
}
