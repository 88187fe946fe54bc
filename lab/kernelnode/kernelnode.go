// Package kernelnode joins a storage guest to a lab as a Kubernetes node, so that pods run on real udev,
// LVM, dm-crypt and krbd. containerd and the kubelet are the lab's own, mounted from the host.
//
// The guest's root is lost at every boot, so each boot configures the node again through the agent. What
// a node keeps is on a state disk. The guest cannot run kube-proxy: the lab's first node translates Service
// addresses for it.
package kernelnode

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/castellan-storage/castellan/lab/build"
	"github.com/castellan-storage/castellan/lab/cluster/state"
	"github.com/castellan-storage/castellan/lab/guest"
	"github.com/castellan-storage/castellan/lab/image"
)

const (
	// Name is that of a lab's first kernel node in Kubernetes.
	Name = "kernel"
	// SecondName is that of the second.
	SecondName = "kernel2"
	// Taint is the key of the node's NoSchedule taint. The guest has one slow CPU, so only pods that ask for it run there.
	Taint = "lab.castellan.ceph.io/kernel"

	memory = 4 << 30
	binDir = "/opt/k8s"
	socket = "/run/containerd/containerd.sock"
)

// stateDisk holds the node's images and persistent directories.
var stateDisk = guest.DiskOptions{Serial: "STATE", Slot: guest.MaxDisks, Size: 12 << 30}

// Names returns the names of all possible kernel nodes.
func Names() []string { return []string{Name, SecondName} }

// GuestName returns the name of the guest that is a lab's kernel node. It has at most 20 characters.
func GuestName(lab, name string) string { return fmt.Sprintf("%.*s-%s", 19-len(name), lab, name) }

// Open returns a lab's running kernel node, or guest.ErrNotUp if the lab lacks it.
func Open(lab, name string) (*guest.Guest, error) { return guest.Open(GuestName(lab, name)) }

// Join adds a kernel node to a running lab and returns when it is Ready. It has the images that new
// nodes start with. The lab's removal removes it.
func Join(ctx context.Context, lab, name string, disks ...guest.DiskOptions) (*guest.Guest, error) {
	return JoinWith(ctx, lab, name, build.Guest{}, disks...)
}

// JoinWith is like Join, with another kernel unless linux is the zero value.
func JoinWith(ctx context.Context, lab, name string, linux build.Guest, disks ...guest.DiskOptions) (*guest.Guest, error) {
	join, err := guest.JoinLab(lab)
	if err != nil {
		return nil, err
	}
	o, err := guest.Built(ctx, guest.Options{Name: GuestName(lab, name), Memory: memory, Join: join, Rootfs: linux.Root, Kernel: linux.Kernel})
	if err != nil {
		return nil, err
	}
	o.Modules = append(guest.DefaultModules(), "veth", "bridge")
	g, err := guest.Start(ctx, o)
	if err != nil {
		return nil, err
	}
	if err := provision(ctx, lab, name, g, o.Agent, disks); err != nil {
		return nil, errors.Join(fmt.Errorf("joining the node %s: %w", name, err), g.Close())
	}
	return g, nil
}

func provision(ctx context.Context, lab, name string, g *guest.Guest, agent string, disks []guest.DiskOptions) error {
	dir, err := state.Dir(lab)
	if err != nil {
		return err
	}
	filled := stateDisk
	filled.Files = filepath.Join(dir, name+"-state")
	defer func() { _ = os.RemoveAll(filled.Files) }() // otherwise it goes with the lab
	if err := seed(filled.Files, agent); err != nil {
		return err
	}
	if err := maskRules(ctx, g, Boot{}); err != nil {
		return err
	}
	for _, d := range append([]guest.DiskOptions{filled}, disks...) {
		if _, err := g.AddDiskIn(ctx, d); err != nil {
			return err
		}
	}
	return startNode(ctx, lab, name, g)
}

// seed writes the first content of the state disk to dir. In its images the agent wraps cryptsetup, because
// argon2id takes half a minute for each volume in a guest.
func seed(dir, agent string) error {
	paths, err := build.Lookup("golden")
	if err != nil {
		return err
	}
	root := filepath.Join(dir, "lib/containerd")
	if err := os.MkdirAll(filepath.Dir(root), 0o755); err != nil {
		return err
	}
	if err := image.SeedRoot(paths.Golden, root); err != nil {
		return err
	}
	wrapper, err := os.ReadFile(agent)
	if err != nil {
		return err
	}
	tools, err := filepath.Glob(filepath.Join(root, "*.overlayfs/snapshots/*/fs/usr/sbin/cryptsetup"))
	for _, tool := range tools {
		// The files are hard links into the cache, so they are replaced and never written.
		if err := os.Rename(tool, tool+".real"); err != nil {
			return err
		}
		err = errors.Join(err, os.WriteFile(tool, wrapper, 0o755))
	}
	return err
}

// Boot holds the options of PowerOn.
type Boot struct {
	// RenameDisks gives every disk another kernel name.
	RenameDisks bool
	// WithoutLVM boots a host whose udev activates no logical volumes.
	WithoutLVM bool
	// Multipath boots a host with multipathd, which claims the disks with these serial numbers.
	Multipath []string
}

// PowerOff cuts the node's power.
func PowerOff(ctx context.Context, lab, name string) error {
	return guest.PowerOff(ctx, GuestName(lab, name))
}

// PowerOn boots the node after PowerOff and returns when it is Ready.
func PowerOn(ctx context.Context, lab, name string, b Boot) (*guest.Guest, error) {
	g, err := guest.PowerOn(ctx, GuestName(lab, name), guest.Boot{
		RenameDisks: b.RenameDisks,
		BeforeDisks: func(ctx context.Context, g *guest.Guest) error {
			return errors.Join(startMultipath(ctx, g, b.Multipath), maskRules(ctx, g, b))
		},
	})
	if err != nil {
		return nil, err
	}
	return g, startNode(ctx, lab, name, g)
}

// Partition disconnects the running node from the network, and so from its agent, until Heal or the next boot.
func Partition(lab, name string) error { return guest.Partition(GuestName(lab, name)) }

// Heal undoes Partition.
func Heal(lab, name string) error { return guest.Heal(GuestName(lab, name)) }

// Import loads an image into the running node, which must have the layers of its base.
func Import(ctx context.Context, g *guest.Guest, l *image.Layout) error {
	err := image.Containerd{Bin: binDir}.ImportWith(socket, l, func(args []string, archive io.Reader) error {
		res, err := g.ExecInput(ctx, archive, args...)
		if err == nil && res.ExitCode != 0 {
			err = errors.New(res.Stderr)
		}
		return err
	})
	if err != nil {
		return err
	}
	return runAll(ctx, g, []string{"sync"}) // the image must survive a power failure
}
