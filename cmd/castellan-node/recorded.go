package main

import (
	"context"
	"os"

	"github.com/castellan-storage/castellan/internal/node/disk/inspect"
	"github.com/castellan-storage/castellan/internal/node/osd/activate"
	"github.com/castellan-storage/castellan/internal/node/run"
)

// recordedFirst returns a node that reads as few devices as it can to find an OSD.
func recordedFirst(host activate.Host, runner activate.Runner, osd activate.Request) activate.Node {
	scan := func(ctx context.Context, only []string) (inspect.Result, error) {
		node := host.Node
		node.Only = only
		if osd.Mode != "lvm" {
			node.Until = osd.UUID
			return node.Scan(ctx)
		}

		node, err := node.AvoidStalled(ctx)
		if err == nil {
			err = writeLVMConf(node)
		}
		if err != nil {
			return inspect.Result{}, err
		}
		return node.Scan(ctx)
	}
	return activate.Recorded{Node: host, Runner: runner, Request: osd, Path: os.Getenv("ROOK_BLOCK_PATH"), ScanOnly: scan}
}

// hiddenFromLVM returns patterns for the devices that LVM must not open; see inspect.Node.Hidden.
func hiddenFromLVM(node inspect.Node) ([]string, error) {
	names, err := node.Hidden(context.Background())
	for i, name := range names {
		names[i] = "^/dev/" + name + "$"
	}
	return names, err
}

// wholeNode returns the node from which only the devices that must never be opened are hidden.
func wholeNode() inspect.Node { return inspect.Node{Root: "/", Run: run.Exec{}} }
