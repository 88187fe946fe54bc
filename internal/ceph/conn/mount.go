package conn

import (
	"bytes"
	"cmp"
	"context"
	"encoding/gob"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"

	"github.com/castellan-storage/castellan/internal/ceph"
)

// Mounts run in a child process, a second copy of this program. libcephfs waits for an MDS without a
// timeout, and it has bugs that crash its caller (see tree.ReadDir); either would otherwise let one
// filesystem stop the whole operator. The pipes carry gob, because file names need not be UTF-8.

// mountFlag is the child's only argument. A program that does not call ServeMount rejects it.
const mountFlag = "--serve-cephfs-mount"

// mountTarget is the first message to the child.
type mountTarget struct {
	Filesystem, FSID, MonHost, User, Key string
	Options                              map[string]string
}

type treeOp int

const (
	opReadDir treeOp = iota
	opLayoutPool
	opClients
)

type treeRequest struct {
	Op    treeOp
	Path  string
	Dir   bool
	Limit int
}

type treeReply struct {
	Entries   []ceph.DirEntry
	Clients   []string
	Pool, Err string
}

// ServeMount must be called first in a program that uses Cluster.Mount. In the child process of a
// mount it does not return.
func ServeMount() {
	if len(os.Args) != 2 || os.Args[1] != mountFlag {
		return
	}
	in := gob.NewDecoder(os.Stdin)
	var to mountTarget
	err := in.Decode(&to)
	if err == nil {
		cfg := Config{FSID: to.FSID, MonHost: to.MonHost, User: to.User, Key: ceph.NewSecret(to.Key), Options: to.Options}
		err = mount(cfg, to.Filesystem, func(t ceph.Tree) error { return serveTree(t, in, gob.NewEncoder(os.Stdout)) })
	}
	if !errors.Is(err, io.EOF) {
		_, _ = fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	os.Exit(0)
}

// serveTree answers requests until the input ends.
func serveTree(t ceph.Tree, in *gob.Decoder, out *gob.Encoder) error {
	for {
		var q treeRequest
		var r treeReply
		err := in.Decode(&q)
		if err != nil {
			return err
		}
		switch q.Op {
		case opReadDir:
			r.Entries, err = t.ReadDir(q.Path, q.Limit)
		case opLayoutPool:
			r.Pool, err = t.LayoutPool(q.Path, q.Dir)
		case opClients:
			r.Clients, err = t.Clients()
		}
		if err != nil {
			r.Err = err.Error()
		}
		if err := out.Encode(r); err != nil {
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
	child := exec.CommandContext(ctx, "/proc/self/exe", mountFlag)
	var stderr bytes.Buffer
	child.Stderr = &stderr
	in, inErr := child.StdinPipe()
	out, outErr := child.StdoutPipe()
	err := cmp.Or(inErr, outErr)
	if err == nil {
		err = child.Start()
	}
	if err != nil {
		return fmt.Errorf("mounting filesystem %s: %w", name, err)
	}
	t := remoteTree{gob.NewEncoder(in), gob.NewDecoder(out)}
	if err = t.requests.Encode(mountTarget{name, c.cfg.FSID, c.cfg.MonHost, c.cfg.User, c.cfg.Key.Reveal(), c.cfg.Options}); err == nil {
		err = read(t)
	}
	_ = in.Close() // makes the child unmount and exit
	switch exit := child.Wait(); {
	case ctx.Err() != nil:
		return &ceph.UnreachableError{Prefix: "mount " + name, Err: ctx.Err()}
	case exit != nil:
		line, _, _ := strings.Cut(stderr.String(), "\n")
		return fmt.Errorf("reading filesystem %s: %s (%w)", name, line, exit)
	}
	return err
}

// remoteTree is the ceph.Tree of a child process.
type remoteTree struct {
	requests *gob.Encoder
	replies  *gob.Decoder
}

func (t remoteTree) call(q treeRequest) (r treeReply, err error) {
	if err = t.requests.Encode(q); err == nil {
		err = t.replies.Decode(&r)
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

func (t remoteTree) Clients() ([]string, error) {
	r, err := t.call(treeRequest{Op: opClients})
	return r.Clients, err
}
