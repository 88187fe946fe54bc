package decisiontest

import (
	"context"
	"maps"
	"slices"
	"strings"
	"syscall"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/tool"
)

// Storage is the data in a Ceph cluster. Embed it in the state. Fails may also be "list", "read", "remove",
// "mount" or "tool".
type Storage struct {
	Fault
	// Objects has the names of the objects in each "pool" or "pool:namespace". Content is that of all of them.
	Objects map[string][]string
	Content string
	// NoPool makes listings and removals answer ENOENT.
	NoPool bool
	// Files and Clients are those of every filesystem, and Output is that of every tool.
	Files, Clients []string
	Output         string
}

// Backend is a connection to Ceph.
type Backend interface {
	ceph.Commander
	ceph.Objects
}

// Connect returns a connection that reads the Storage, and answers commands as Fault.Ceph does.
func (s *Storage) Connect(replies map[string]any) Backend {
	return backend{Commander: s.Ceph(replies), s: s}
}

type backend struct {
	ceph.Commander
	ceph.Objects
	s *Storage
}

var errNotFound = &ceph.Error{Errno: syscall.ENOENT}

func (b backend) ListObjects(_ context.Context, pool string, _ int, skip func(string) bool) (found []ceph.Object, err error) {
	if b.s.NoPool {
		return nil, errNotFound
	}
	if err := b.s.Check("list"); err != nil {
		return nil, err
	}
	for _, at := range slices.Sorted(maps.Keys(b.s.Objects)) {
		for _, name := range b.s.Objects[at] {
			if in, namespace, _ := strings.Cut(at, ":"); in == pool && !skip(name) {
				found = append(found, ceph.Object{Pool: pool, Namespace: namespace, Name: name})
			}
		}
	}
	return found, nil
}

func (b backend) ListNamespace(ctx context.Context, pool, namespace string, limit int, skip func(string) bool) ([]ceph.Object, error) {
	found, err := b.ListObjects(ctx, pool, limit, skip)
	return slices.DeleteFunc(found, func(o ceph.Object) bool { return o.Namespace != namespace }), err
}

func (b backend) ReadObject(_ context.Context, o ceph.Object, _ int) ([]byte, error) {
	if err := b.s.Check("read"); err != nil {
		return nil, err
	}
	if !slices.Contains(b.s.Objects[strings.TrimSuffix(o.Pool+":"+o.Namespace, ":")], o.Name) {
		return nil, errNotFound
	}
	return []byte(b.s.Content), nil
}

func (b backend) Omap(context.Context, ceph.Object) (map[string][]byte, error) {
	return nil, b.s.Check("read")
}

func (b backend) RemoveObject(context.Context, ceph.Object) error {
	if b.s.NoPool {
		return errNotFound
	}
	return b.s.Check("remove")
}

func (b backend) Run(context.Context, tool.Call) (tool.Output, error) {
	return tool.Output{Stdout: []byte(b.s.Output)}, b.s.Check("tool")
}

func (b backend) Mount(_ context.Context, _ string, read func(ceph.Tree) error) error {
	if err := b.s.Check("mount"); err != nil {
		return err
	}
	return read(tree{s: b.s})
}

type tree struct {
	ceph.Tree
	s *Storage
}

func (t tree) Clients() (clients []ceph.MountedClient, _ error) {
	for _, user := range t.s.Clients {
		clients = append(clients, ceph.MountedClient{Name: user, User: user})
	}
	return clients, nil
}

func (t tree) ReadDir(path string, _ int) (entries []ceph.DirEntry, err error) {
	if path != "/" {
		return nil, nil
	}
	for _, name := range t.s.Files {
		entries = append(entries, ceph.DirEntry{Name: name})
	}
	return entries, nil
}
