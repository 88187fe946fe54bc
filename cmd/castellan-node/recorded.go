package main

import (
	"context"
	"os"

	"github.com/castellan-storage/castellan/internal/node/disk/inspect"
	"github.com/castellan-storage/castellan/internal/node/osd/activate"
	"github.com/castellan-storage/castellan/internal/node/run"
)

// recordedDisksFirst returns an activate.Node that looks for an OSD on the disks recorded for it, and on other disks only if it
// is not there. Reading fewer disks keeps a hung disk from blocking the OSDs on the others.
func recordedDisksFirst(host activate.Host, runner activate.Runner, osd activate.Request) activate.Node {
	scan := func(ctx context.Context, only []string) (inspect.Result, error) {
		node := host.Node
		node.Only = only
		// A raw OSD needs no LVM, and the scan can end at its disk.
		if osd.Mode != "lvm" {
			node.Until = osd.UUID
			return node.Scan(ctx)
		}

		return scanWithLVM(ctx, node)
	}
	return activate.Recorded{Node: host, Runner: runner, Request: osd, Path: os.Getenv("ROOK_BLOCK_PATH"), ScanOnly: scan}
}

// hiddenFromLVM returns lvm.conf patterns for the devices that LVM must not open, such as stalled or network devices.
func hiddenFromLVM(node inspect.Node) ([]string, error) {
	names, err := node.Hidden(context.Background())
	for i, name := range names {
		names[i] = "^/dev/" + name + "$"
	}
	return names, err
}

// wholeNode returns an inspect.Node that is not limited to some devices. With it, writeLVMConf hides only the devices that
// must never be opened, such as network devices.
func wholeNode() inspect.Node { return inspect.Node{Root: "/", Run: run.Exec{}} }

// scanWithLVM scans a node whose OSDs may be on LVM. LVM opens every disk that lvm.conf does not hide, so the file is
// rewritten for this scan.
func scanWithLVM(ctx context.Context, node inspect.Node) (inspect.Result, error) {
	node, err := node.AvoidStalled(ctx)
	if err != nil {
		return inspect.Result{}, err
	}
	if err := writeLVMConf(node); err != nil {
		return inspect.Result{}, err
	}

	return node.Scan(ctx)
}
