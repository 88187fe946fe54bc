package provision

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/disk/inspect"
	"github.com/castellan-storage/castellan/internal/node/osd/choice"
	"github.com/castellan-storage/castellan/internal/node/osd/prepare"
)

// This file is the fake node of the package's tests.

const fsid = "f2b79749-5c80-4051-8f99-2b3d36e8fb05"

// fakeNode is a Node and a Preparer. Its maps are keyed by device path.
type fakeNode struct {
	devices  []device.Device
	osds     map[string]device.OSD // by path
	busy     map[string]error      // the result of CheckUnused
	rejects  map[string]string     // the inventory's reason to reject a device
	ran      []string              // the commands that were run
	failRuns map[string]error      // by device path
	scanErr  error

	// rejectsLater holds the rejections returned from the second inventory on.
	rejectsLater map[string]string
	inventoried  map[string]bool

	mu               sync.Mutex
	recoveryProblems []string
	// held counts holds per disk; pulled lists disks whose names were reused.
	held   map[string]int
	pulled map[string]error
}

func (fake *fakeNode) Scan(context.Context) (inspect.Result, error) {
	if fake.scanErr != nil {
		return inspect.Result{}, fake.scanErr
	}
	var found []device.Found
	for p, o := range fake.osds {
		found = append(found, device.Found{OSD: o, Path: p, Mode: "raw"})
	}
	return inspect.Result{Devices: device.Merge(fake.devices, found), Found: found, Unreadable: map[string]error{}}, nil
}

func (fake *fakeNode) Inventory(_ context.Context, path string) (device.Inventory, error) {
	fake.mu.Lock()
	defer fake.mu.Unlock()
	if fake.inventoried == nil {
		fake.inventoried = map[string]bool{}
	}
	why := fake.rejects[path]
	if fake.inventoried[path] && fake.rejectsLater[path] != "" {
		why = fake.rejectsLater[path]
	}
	fake.inventoried[path] = true
	if why != "" {
		return device.Inventory{Rejected: []string{why}}, nil
	}
	return device.Inventory{Available: true}, nil
}

func (fake *fakeNode) CheckUnused(_ context.Context, d device.Device) error { return fake.busy[d.Path] }

func (fake *fakeNode) Hold(_ context.Context, d device.Device) (func(), error) {
	fake.mu.Lock()
	defer fake.mu.Unlock()
	if fake.held == nil {
		fake.held = map[string]int{}
	}
	if err := fake.pulled[d.Path]; err != nil {
		return nil, err
	}
	fake.held[d.Path]++
	return func() { fake.mu.Lock(); defer fake.mu.Unlock(); fake.held[d.Path]-- }, nil
}

func (fake *fakeNode) Recover(context.Context) []string { return fake.recoveryProblems }

// Prepare fails unless the right disks are held open. It then creates an OSD on the device that follows --data.
func (fake *fakeNode) Prepare(ctx context.Context, c prepare.Command, devices []device.Device) error {
	fake.mu.Lock()
	defer fake.mu.Unlock()
	if len(devices) != len(c.Devices) || devices[0].Path != c.Devices[0] {
		return fmt.Errorf("%v for the devices %v", c.Devices, devices)
	}
	for _, p := range append([]string{c.MetadataDevice}, c.Devices...) {
		for _, d := range disksToHold(fake.devices, p) {
			if fake.held[d.Path] == 0 {
				return fmt.Errorf("%s is written to by name and not held", d.Path)
			}
		}
		if i := device.Find(fake.devices, p); i >= 0 && fake.held[p] > 0 && len(fake.devices[i].Parents) > 0 {
			return fmt.Errorf("%s is held itself, so ceph-volume cannot take it away again", p)
		}
	}
	_, err := fake.run(ctx, "ceph-volume", c.Args...)
	return err
}

func (fake *fakeNode) run(_ context.Context, name string, args ...string) ([]byte, error) {
	fake.ran = append(fake.ran, name+" "+strings.Join(args, " "))
	for i, a := range args {
		if a != "--data" {
			continue
		}
		p := args[i+1]
		if err := fake.failRuns[p]; err != nil {
			return nil, err
		}
		id := len(fake.osds)
		fake.osds[p] = device.OSD{ID: id, UUID: p, FSID: fsid, Role: device.RoleBlock}
	}
	return nil, nil
}

func disk(name string) device.Device {
	return device.Device{Name: name, Path: "/dev/" + name, Type: device.Disk, Size: 10 << 30, HasNode: true, Serial: "S-" + name}
}

// node returns a node with blank disks of the given names.
func node(names ...string) *fakeNode {
	fake := &fakeNode{osds: map[string]device.OSD{}}
	for _, n := range names {
		fake.devices = append(fake.devices, disk(n))
	}
	return fake
}

// provision runs the Job once with useAllDevices, and returns the report and the states that were stored on the way.
func provision(t *testing.T, fake *fakeNode) (Report, []State, error) {
	t.Helper()
	var states []State
	report, err := Run(t.Context(), fake, fake, choice.Selection{UseAll: true}, choice.Facts{FSID: fsid},
		func(_ context.Context, report Report) error { states = append(states, report.State); return nil })
	return report, states, err
}
