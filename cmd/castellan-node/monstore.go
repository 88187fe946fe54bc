package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/castellan-storage/castellan/internal/node/cephconf"
	"github.com/castellan-storage/castellan/internal/node/disk/crypt"
	"github.com/castellan-storage/castellan/internal/node/disk/inspect"
	"github.com/castellan-storage/castellan/internal/node/mon/monstore"
	"github.com/castellan-storage/castellan/internal/node/osd/activate"
	"github.com/castellan-storage/castellan/internal/node/run"
	"github.com/castellan-storage/castellan/internal/node/wire"
)

// monStoreCmd is what kubectl castellan mons runs in maintenance pods. Standard input is a
// wire.MonStore, which for rebuild is directly followed by the output of export.
func monStoreCmd() *cobra.Command {
	return &cobra.Command{
		Use: "mon-store inspect|osdmap|export|version|isolate|rebuild|commit|ranks DIR", Short: "Recover a mon's store", Args: cobra.ExactArgs(2),
		RunE: func(cmd *cobra.Command, args []string) error {
			ctx := cmd.Context()
			out := cmd.OutOrStdout()
			runner := run.Exec{Timeout: time.Hour}
			// DIR is an OSD's directory for the steps inspect, osdmap and export, and a mon's for the others.
			osd := monstore.OSD{Dir: args[1], Runner: runner}
			mon := monstore.Mon{Dir: args[1], Runner: runner}

			request := json.NewDecoder(cmd.InOrStdin())
			if err := request.Decode(&mon.MonStore); err != nil {
				return fmt.Errorf("reading the request: %w", err)
			}

			// The steps that return at once have no result to print as JSON.
			var err error
			var result any
			switch args[0] {
			case "export":
				return osd.Export(ctx, out)
			case "isolate":
				return mon.Isolate(ctx)
			case "rebuild":
				return mon.Rebuild(ctx, io.MultiReader(request.Buffered(), cmd.InOrStdin()))
			case "inspect":
				result, err = inspectOSD(ctx, osd, mon.Unlock)
			case "osdmap":
				result, err = osd.Map(ctx)
			case "ranks":
				return mon.SetRanks(ctx)
			case "version":
				result, err = mon.Version(ctx)
			case "commit":
				result, err = mon.Commit()
			default:
				err = fmt.Errorf("unknown step %q", args[0])
			}
			if err != nil {
				return err
			}

			return json.NewEncoder(out).Encode(result)
		},
	}
}

// inspectOSD describes a stopped OSD. If unlock is set, it first activates the OSD with the key in unlock, and adds the key of
// its lockbox user to the result.
func inspectOSD(ctx context.Context, osd monstore.OSD, unlock *wire.Unlock) (found wire.StoppedOSD, _ error) {
	if unlock == nil {
		return osd.Inspect(ctx)
	}

	uid, gid, err := cephUser()
	if err != nil {
		return found, err
	}
	runner := run.Exec{Env: volumeEnv(withLoopDevices)}
	node := activate.Host{Node: inspect.Node{Root: "/", Run: runner}, Host: crypt.Host{Root: "/", Run: runner}}
	req := activate.Request{
		ID: unlock.ID, UUID: unlock.UUID, FSID: unlock.FSID, Mode: unlock.Mode, Keys: cephconf.Keys(unlock.Keyring),
		Dir: osd.Dir, UID: uid, GID: gid,
	}
	lockbox, err := activate.WithKey(ctx, recordedDisksFirst(node, runner, req), runner, req, unlock.Key)
	if err != nil {
		return found, err
	}

	found, err = osd.Inspect(ctx)
	found.Keyring += "\n" + cephconf.Keyring(cephconf.Lockbox(unlock.UUID), lockbox)
	return found, err
}
