package main

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"github.com/castellan-storage/castellan/internal/node/disk/inspect"
	"github.com/castellan-storage/castellan/internal/node/osd/pvc"
	"github.com/castellan-storage/castellan/internal/node/osd/rawosd"
	"github.com/castellan-storage/castellan/internal/node/run"
	"github.com/castellan-storage/castellan/internal/node/wire"
)

// sharedDir is where the copy command has published the pod's block volumes.
const sharedDir = "/castellan"

func preparePVCCmd() *cobra.Command {
	return &cobra.Command{
		Use: "prepare-pvc", Short: "Create an OSD on this pod's block volumes and report it as the termination message", Args: cobra.NoArgs,
		RunE: withRequest(func(ctx context.Context, req wire.PreparePVC, _ []string) error {
			report, err := preparePVC(ctx, req)
			if err != nil {
				report = err.Error()
			}
			return errors.Join(err, os.WriteFile(wire.ReportFile, []byte(report[:min(len(report), maxTermination/2)]), 0o644))
		}),
	}
}

// preparePVC creates an OSD on the volumes of the pod, and returns its encoded description. With req.CheckOnly it creates
// nothing and returns "", but still wipes the volumes of other clusters if the request allows that.
func preparePVC(ctx context.Context, req wire.PreparePVC) (report string, err error) {
	// The mon addresses come from the environment and not from the request. The pod may have waited long for its volumes,
	// and addresses in the request could be outdated by then.
	if err := setUpCephTools(ctx, wholeNode(), req.FSID, os.Getenv("ROOK_CEPH_MON_HOST")); err != nil {
		return "", err
	}

	key, err := os.ReadFile(wire.KeyDir + "/" + wire.KeyFile)
	if err != nil {
		return "", fmt.Errorf("reading the new OSD's key: %w", err)
	}
	volumes, err := pvc.Find(sharedDir, req.PVCs)
	if err != nil {
		return "", err
	}
	uid, gid, err := cephUser()
	if err != nil {
		return "", err
	}

	runner := run.Exec{Log: os.Stderr, Env: volumeEnv(withLoopDevices)}
	node := inspect.Node{Root: "/", Run: runner}
	osdPreparer := pvc.Preparer{Inventory: node.Inventory, Volumes: volumes, Key: string(key), Crypt: luksHost()}
	osdPreparer.Make = (&rawosd.Maker{Run: runner, Root: "/", FSID: req.FSID, UID: uid, GID: gid, CheckBlank: osdPreparer.CheckBlank}).MakeStore

	if err := wipeForeignVolumes(ctx, node, osdPreparer, req); err != nil {
		return "", fmt.Errorf("%s%w", wire.WipeFailed, err)
	}
	if req.CheckOnly {
		return "", osdPreparer.Check(ctx, req)
	}

	osd, err := osdPreparer.Prepare(ctx, req)
	if err != nil {
		return "", err
	}
	return wire.Encode(osd), nil
}
