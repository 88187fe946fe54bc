// Package load imports images into running lab nodes. build.Load builds an image and makes it
// available to new nodes; this package covers nodes that have already started.
//
// It does not inspect image content.
package load

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strconv"
	"sync"

	"github.com/castellan-storage/castellan/lab/build"
	"github.com/castellan-storage/castellan/lab/cluster/control"
	"github.com/castellan-storage/castellan/lab/cluster/state"
	"github.com/castellan-storage/castellan/lab/guest"
	"github.com/castellan-storage/castellan/lab/image"
	"github.com/castellan-storage/castellan/lab/kernelnode"
)

// socketOf returns the host path of a node's containerd socket.
func socketOf(pid int) string {
	return filepath.Join("/proc", strconv.Itoa(pid), "root/run/containerd/containerd.sock")
}

// Node names a node of a lab.
type Node struct {
	Lab, Node string
	pid       int
	guest     *guest.Guest // set for a kernel node
}

func (n Node) load(ctx context.Context, bin string, l *image.Layout) error {
	if n.guest != nil {
		return kernelnode.Import(ctx, n.guest, l)
	}
	return image.Containerd{Bin: bin}.ImportRunning(ctx, socketOf(n.pid), l)
}

// RunningNodes lists the nodes of all labs that run. Nodes that are stopped are
// not among them: they keep the images that they have.
func RunningNodes(ctx context.Context) ([]Node, error) {
	names, err := state.List()
	if err != nil {
		return nil, fmt.Errorf("listing the labs: %w", err)
	}
	var out []Node
	for _, name := range names {
		nodes, err := nodesOf(ctx, name)
		if err != nil {
			return nil, err
		}
		out = append(out, nodes...)
	}
	return out, nil
}

func nodesOf(ctx context.Context, name string) ([]Node, error) {
	l, err := state.Load(name)
	if errors.Is(err, state.ErrNotUp) {
		return nil, nil // taken down since it was listed
	}
	if err != nil {
		return nil, err
	}
	if !l.Alive() {
		return nil, nil // dead lab that still needs "down"
	}
	dir, err := l.Dir()
	if err != nil {
		return nil, err
	}
	s, err := control.NewClient(dir).Status(ctx)
	if err != nil {
		return nil, fmt.Errorf("asking the lab %s for its nodes: %w", name, err)
	}
	var out []Node
	for _, n := range s.Nodes {
		if n.Pid != 0 && n.State != control.Stopped {
			out = append(out, Node{Lab: name, Node: n.Name, pid: n.Pid})
		}
	}
	for _, kernel := range kernelnode.Names() {
		if g, err := kernelnode.Open(name, kernel); err == nil { // otherwise there is none, or it is not running
			out = append(out, Node{Lab: name, Node: kernel, guest: g})
		}
	}
	return out, nil
}

// Image builds the named image from base (a key of build.BaseImages) and adds, then loads it into
// all running nodes and the image store for new nodes. It returns the updated nodes. Running pods
// keep their current image.
func Image(ctx context.Context, name, base string, cfg image.Config, adds []image.Add, o build.Options) (build.LoadedImage, []Node, error) {
	l, li, err := build.Load(ctx, name, base, cfg, adds, o)
	if err != nil {
		return li, nil, err
	}
	nodes, err := RunningNodes(ctx)
	if err != nil {
		return li, nil, err
	}
	p, err := build.Lookup("containerd")
	if err != nil {
		return li, nil, err
	}
	return li, nodes, Into(ctx, p.Containerd, l, nodes)
}

// Reef imports build.ImageReef into the running nodes of all labs. It builds the image on first use.
func Reef(ctx context.Context) error {
	p, err := build.Ensure(ctx, append(build.PartsReef(), "containerd")...)
	if err != nil {
		return err
	}
	l, err := image.OpenLayout(p.ReefImage)
	if err != nil {
		return err
	}
	nodes, err := RunningNodes(ctx)
	if err != nil {
		return err
	}
	return Into(ctx, p.Containerd, l, nodes)
}

// Into imports the layout into the nodes, two at a time. bin holds ctr. A node
// must have the layers of the image's base, as it has when it was started from
// the same build.
func Into(ctx context.Context, bin string, l *image.Layout, nodes []Node) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	turns := make(chan struct{}, 2)
	var wg sync.WaitGroup
	for _, n := range nodes {
		wg.Go(func() {
			turns <- struct{}{}
			defer func() { <-turns }()
			if ctx.Err() != nil {
				return
			}
			if err := n.load(ctx, bin, l); err != nil {
				cancel(fmt.Errorf("loading into %s of the lab %s (was it started before the last castellan-lab build? then take it down and up): %w", n.Node, n.Lab, err))
			}
		})
	}
	wg.Wait()
	return context.Cause(ctx)
}
