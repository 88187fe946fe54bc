package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/castellan-storage/castellan/internal/node/disk/crypt"
	"github.com/castellan-storage/castellan/internal/node/disk/inspect"
	"github.com/castellan-storage/castellan/internal/node/disk/watch"
	"github.com/castellan-storage/castellan/internal/node/osd/rawosd"
	"github.com/castellan-storage/castellan/internal/node/osd/renew"
	"github.com/castellan-storage/castellan/internal/node/osd/statusmap"
	"github.com/castellan-storage/castellan/internal/node/osd/swap"
	"github.com/castellan-storage/castellan/internal/node/osd/zap"
	"github.com/castellan-storage/castellan/internal/node/run"
	"github.com/castellan-storage/castellan/internal/node/wire"
)

// This file has the commands of the Jobs that replace and remove OSDs: close, replace, zap and watch.

const (
	// pollInterval is how often disks are polled. Polling reads a few small files per disk, and
	// detects swaps when uevents do not reach the pod.
	pollInterval = time.Second
	// toolTimeout limits cryptsetup and LVM: on a dead disk they can hang in the kernel.
	toolTimeout = time.Minute
)

// writeTermination writes err as the container's termination message and returns it.
func writeTermination(err error) error {
	if err == nil {
		return nil
	}

	msg := err.Error()

	return errors.Join(err, writeMessage(terminationLog, msg[:min(len(msg), maxTermination)]))
}

// closeCmd closes the dm-crypt mappings of a stopped OSD, and makes the last checks before it is destroyed.
func closeCmd() *cobra.Command {
	return &cobra.Command{
		Use: "close", Short: "Close the dm-crypt mappings of an OSD's volumes, and check its new disk", Args: cobra.NoArgs,
		RunE: withRequest(func(ctx context.Context, req wire.Close, _ []string) error {
			return writeTermination(closeMappings(ctx, req))
		}),
	}
}

// closeMappings closes the OSD's dm-crypt mappings, and then makes the checks that the request asks for: that a device which
// is reported as lost really is, and that the new disk would be accepted.
func closeMappings(ctx context.Context, req wire.Close) error {
	closed, err := cryptHost().Close(ctx, req.LVs)
	if err != nil {
		return fmt.Errorf("osd.%d: %w", req.OSD, err)
	}

	if req.Lost != nil {
		if err := writeLVMConf(wholeNode()); err != nil {
			return err
		}
		host := cryptHost()
		if err := swap.VerifyLost(ctx, renew.Host{Root: "/", Node: inspect.Node{Root: "/", Run: host.Run}, Host: host}, *req.Lost); err != nil {
			return fmt.Errorf("osd.%d: %w", req.OSD, err)
		}
		fmt.Printf("osd.%d: its device is lost\n", req.OSD)
	}

	if req.Check != nil {
		if err := checkNewDisk(ctx, *req.Check); err != nil {
			return fmt.Errorf("osd.%d: %w", req.OSD, err)
		}
		fmt.Printf("osd.%d: its new disk has passed the checks\n", req.OSD)
	}

	fmt.Printf("osd.%d: closed %d mappings [%s]; none of its %d volumes is mapped\n", req.OSD, len(closed), strings.Join(closed, " "), len(req.LVs))
	return nil
}

func checkNewDisk(ctx context.Context, req wire.Replace) error {
	node, runner, err := renewHost(ctx, req)
	if err != nil {
		return err
	}
	req.Volumes = resolve(req.Volumes)
	return renew.Check(ctx, node, runner, req)
}

// cryptHost returns the dm-crypt tools for a node's own disks. Unlike luksHost it has a timeout, because a disk may be dead.
func cryptHost() crypt.Host {
	return crypt.Host{Root: "/", Run: run.Exec{Log: os.Stderr, Env: volumeEnv(withLoopDevices), Timeout: toolTimeout}}
}

// replaceCmd recreates a destroyed OSD on another disk.
func replaceCmd() *cobra.Command {
	return &cobra.Command{
		Use: "replace", Short: "Recreate a destroyed OSD with the same id on another disk", Args: cobra.NoArgs,
		RunE: withRequest(func(ctx context.Context, req wire.Replace, _ []string) error {
			return writeTermination(replaceOSD(ctx, req))
		}),
	}
}

// renewHost sets up the tools that recreate an OSD.
func renewHost(ctx context.Context, req wire.Replace) (renew.Host, run.Exec, error) {
	runner := run.Exec{Log: os.Stderr, Env: volumeEnv(req.AllowLoop)}
	scanner, err := inspect.Node{Root: "/", Run: runner}.AvoidStalled(ctx)
	if err != nil {
		return renew.Host{}, runner, err
	}
	if err := setUpCephTools(ctx, scanner, req.FSID, req.MonHost); err != nil {
		return renew.Host{}, runner, err
	}

	uid, gid, err := cephUser()
	node := renew.Host{
		Root: "/", Node: scanner, Host: cryptHost(),
		Raw:  &rawosd.Maker{Run: runner, Root: "/", FSID: req.FSID, UID: uid, GID: gid, CheckBlank: scanner.CheckBlank},
		Keys: runner,
	}
	return node, runner, err
}

// replaceOSD recreates the OSD, and stores the result in the request's ConfigMap, also after a failure.
func replaceOSD(ctx context.Context, req wire.Replace) error {
	node, runner, err := renewHost(ctx, req)
	if err != nil {
		return err
	}
	client, err := statusmap.InCluster()
	if err != nil {
		return err
	}

	req.Volumes = resolve(req.Volumes)
	out, runErr := renew.Run(ctx, node, runner, req, time.Now)
	if err := cryptHost().RemoveDead(ctx); err != nil {
		out.Warnings = append(out.Warnings, err.Error())
	}

	out.Attempt = req.Attempt
	printJSON(out.Replaced)

	// Store the result even if the Job is terminating.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), toolTimeout)
	defer cancel()
	target := statusmap.Target{Namespace: req.Namespace, Name: req.ConfigMap, Node: req.Node, Labels: req.Labels}
	return errors.Join(runErr, client.StoreReplaced(ctx, target, out.Replaced, out.OSDs))
}

// zapCmd removes the volumes of a purged OSD.
func zapCmd() *cobra.Command {
	return &cobra.Command{
		Use: "zap", Short: "Remove the volumes that a purged OSD has left on a shared device", Args: cobra.NoArgs,
		RunE: withRequest(func(ctx context.Context, req wire.Zap, _ []string) error {
			return writeTermination(zapVolumes(ctx, req))
		}),
	}
}

func zapVolumes(ctx context.Context, req wire.Zap) error {
	if err := writeLVMConf(wholeNode()); err != nil {
		return err
	}

	host := cryptHost()

	// If the request names the cluster, zap can ask Ceph which OSDs still exist. Otherwise live stays nil.
	var live zap.Live
	if req.FSID != "" {
		if err := writeConf(req.FSID, req.MonHost, ""); err != nil {
			return err
		}
		live = func(ctx context.Context) (map[string]bool, error) { return renew.Live(ctx, host.Run, req.OSD) }
	}

	return zap.Run(ctx, renew.Host{Root: "/", Host: host}, host.Run, live, req)
}

// watchCmd exits when the node's disks differ from the last report.
func watchCmd() *cobra.Command {
	return &cobra.Command{
		Use: "watch", Short: "Wait until this node's disks differ from what was reported", Args: cobra.NoArgs,
		RunE: withRequest(func(ctx context.Context, req wire.Watch, _ []string) error {
			events, err := watch.Events(ctx)
			if err != nil {
				fmt.Fprintf(os.Stderr, "castellan-node: %v; polling every %v instead\n", err, pollInterval)
			}
			tick := time.NewTicker(pollInterval)
			defer tick.Stop()

			if req.TimeoutSeconds > 0 {
				var cancel context.CancelFunc
				ctx, cancel = context.WithTimeout(ctx, time.Duration(req.TimeoutSeconds)*time.Second)
				defer cancel()
			}
			change, err := watch.Host{Root: "/"}.Wait(ctx, req.Known, events, tick.C)
			if err != nil {
				return writeTermination(err)
			}

			fmt.Println(cmp.Or(change, "terminated, or due for a scan"))
			return nil
		}),
	}
}
