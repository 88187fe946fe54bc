package conn

import (
	"context"
	"encoding/gob"
	"errors"
	"fmt"

	"github.com/castellan-storage/castellan/internal/ceph"
)

// Mounts run in a child process. libcephfs waits for an MDS without a timeout, and it has bugs that
// crash its caller (see tree.ReadDir); either would otherwise let one filesystem stop the whole operator.

// mountTarget is the first message to the child.
type mountTarget struct {
	Filesystem string
	Login      login
}

type treeOp int

const (
	opReadDir treeOp = iota
	opLayoutPool
	opClients
)

// treeRequest is a call of a ceph.Tree method in the child: Op selects the method, and the rest are its arguments.
type treeRequest struct {
	Op    treeOp
	Path  string
	Dir   bool
	Limit int
}

// treeReply has the result of that method, or the text of its error.
type treeReply struct {
	Entries   []ceph.DirEntry
	Clients   []ceph.MountedClient
	Pool, Err string
}

// serveMount is the child's side: it mounts the filesystem that the first message names, and serves its tree.
func serveMount(in *gob.Decoder, out *gob.Encoder) error {
	var to mountTarget
	if err := in.Decode(&to); err != nil {
		return err
	}
	return mount(to.Login.config(), to.Filesystem, func(t ceph.Tree) error { return serveTree(t, in, out) })
}

// serveTree answers requests until the input ends.
func serveTree(t ceph.Tree, in *gob.Decoder, out *gob.Encoder) error {
	for {
		var req treeRequest
		var reply treeReply
		err := in.Decode(&req)
		if err != nil {
			return err
		}

		switch req.Op {
		case opReadDir:
			reply.Entries, err = t.ReadDir(req.Path, req.Limit)
		case opLayoutPool:
			reply.Pool, err = t.LayoutPool(req.Path, req.Dir)
		case opClients:
			reply.Clients, err = t.Clients()
		}

		if err != nil {
			reply.Err = err.Error()
		}
		if err := out.Encode(reply); err != nil {
			return err
		}
	}
}

// Mount implements ceph.Filesystems.
func (c *Cluster) Mount(ctx context.Context, name string, read func(ceph.Tree) error) error {
	ctx, cancel := context.WithTimeout(ctx, DefaultOpTimeout)
	defer cancel()

	select {
	case c.mounting <- struct{}{}:
		defer func() { <-c.mounting }()
	case <-ctx.Done():
		return &ceph.UnreachableError{Prefix: "mount " + name, Err: ctx.Err()}
	}

	child, err := startChild(ctx, mountFlag)
	if err != nil {
		return fmt.Errorf("mounting filesystem %s: %w", name, err)
	}
	err = child.requests.Encode(mountTarget{name, loginOf(c.cfg)})
	if err == nil {
		err = read(remoteTree{child})
	}

	// If the child was killed or has failed, that explains more than err does.
	exit := child.wait()
	switch {
	case ctx.Err() != nil:
		return &ceph.UnreachableError{Prefix: "mount " + name, Err: ctx.Err()}
	case exit != nil:
		return fmt.Errorf("reading filesystem %s: %w", name, exit)
	}
	return err
}

// remoteTree is the ceph.Tree of a child process.
type remoteTree struct{ *child }

func (t remoteTree) call(q treeRequest) (r treeReply, err error) {
	err = t.requests.Encode(q)
	if err == nil {
		err = t.receive(&r)
	}
	if r.Err != "" {
		err = errors.New(r.Err)
	}
	return r, err
}

func (t remoteTree) ReadDir(path string, limit int) ([]ceph.DirEntry, error) {
	r, err := t.call(treeRequest{Op: opReadDir, Path: path, Limit: limit})
	return r.Entries, err
}

func (t remoteTree) LayoutPool(path string, dir bool) (string, error) {
	r, err := t.call(treeRequest{Op: opLayoutPool, Path: path, Dir: dir})
	return r.Pool, err
}

func (t remoteTree) Clients() ([]ceph.MountedClient, error) {
	r, err := t.call(treeRequest{Op: opClients})
	return r.Clients, err
}
