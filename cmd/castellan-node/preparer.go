package main

import (
	"context"
	"crypto/rand"
	"fmt"
	"slices"

	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/disk/inspect"
	"github.com/castellan-storage/castellan/internal/node/osd/prepare"
	"github.com/castellan-storage/castellan/internal/node/osd/rawosd"
	"github.com/castellan-storage/castellan/internal/node/osd/shield"
	"github.com/castellan-storage/castellan/internal/node/run"
)

// preparer creates raw OSDs directly and LVM OSDs with ceph-volume.
type preparer struct {
	node inspect.Node
	run  run.Exec
	raw  *rawosd.Maker
}

func newPreparer(node inspect.Node, exec run.Exec, fsid string, journal rawosd.Journal) (*preparer, error) {
	uid, gid, err := cephUser()
	if err != nil {
		return nil, err
	}
	return &preparer{node: node, run: exec, raw: &rawosd.Maker{
		Run: exec, Journal: journal, Root: "/", FSID: fsid, UID: uid, GID: gid, Random: rand.Reader, CheckBlank: node.CheckBlank,
	}}, nil
}

// Recover implements provision.Preparer. It scans devices only if there is an unfinished attempt.
func (p *preparer) Recover(ctx context.Context) []string {
	unfinished, err := p.raw.NeedsRecovery(ctx)
	if err != nil {
		return []string{err.Error()}
	}
	if !unfinished {
		return nil
	}

	observed, err := p.node.Scan(ctx)
	if err != nil {
		return []string{fmt.Sprintf("cleaning up unfinished OSDs: %v", err)}
	}
	return p.raw.Recover(ctx, observed.Devices)
}

// Prepare implements provision.Preparer.
func (p *preparer) Prepare(ctx context.Context, command prepare.Command, devices []device.Device) error {
	if command.Raw && len(devices) == 1 {
		return p.raw.Make(ctx, devices[0], command.DeviceClass)
	}

	// Anything else is left to ceph-volume. The shield hides the LVs of other clusters from it, and refuses a device that has one.
	targets := slices.Clone(command.Devices)
	if command.MetadataDevice != "" {
		targets = append(targets, command.MetadataDevice)
	}

	hidden, err := hiddenFromLVM(p.node)
	if err != nil {
		return err
	}
	conf := func(reject ...string) string { return lvmConf(slices.Concat(hidden, reject)...) }
	shielded := shield.Shield{FSID: p.raw.FSID, Conf: conf, Runner: func(env ...string) run.Runner {
		runner := p.run
		runner.Env = slices.Concat(runner.Env, env)
		return runner
	}}

	return p.raw.WithGroupCleanup(ctx, command.NewGroups, func() error { return shielded.Run(ctx, targets, command.Args...) })
}
