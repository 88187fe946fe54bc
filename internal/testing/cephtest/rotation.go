package cephtest

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"syscall"

	"github.com/castellan-storage/castellan/internal/ceph"
)

// Login reports whether the mons accept a key, which counts as a use of a pending one.
func (c *Cluster) Login(name, key string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	e := c.entities[name]
	if e == nil || key == "" {
		return false
	}
	e.used = e.used || key == e.pending
	return key == e.key || key == e.pending
}

// As returns the cluster if Login succeeds, and otherwise a Commander that cannot connect.
func (c *Cluster) As(name string, key ceph.Secret) ceph.Commander {
	if c.Login(name, key.Reveal()) {
		return c
	}
	return ceph.Func(func(_ context.Context, _ ceph.Target, cmd ceph.Command) (ceph.Reply, error) {
		return ceph.Reply{}, unreachable(cmd.Prefix, syscall.EACCES)
	})
}

// StoredKey returns the key in the label of an existing OSD, such as "osd.0".
func (c *Cluster) StoredKey(osd string) string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.entities[osd].stored
}

// Connect gives an existing entity a session with a mon, such as "mon.a"; "" ends it.
func (c *Cluster) Connect(name, mon string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.entities[name].connected = mon
}

func (e *entity) commit() { e.key, e.pending, e.used = cmp.Or(e.pending, e.key), "", false }

func (c *Cluster) tickAuth() {
	for _, e := range c.entities {
		if e.used {
			e.commit()
		}
	}
}

func rotationCommands() map[string]*spec {
	change := func(f func(*Cluster, *entity)) *spec {
		return entry(rw, "entity:str", func(c *Cluster, a args) reply {
			name := a.str("entity")
			if c.entities[name] == nil {
				return fail(syscall.ENOENT, "entity %s does not exist", name)
			}
			f(c, c.entities[name])
			return jsonReply([]obj{c.entityJSON(name)})
		})
	}
	return map[string]*spec{
		"auth commit-pending": change(func(_ *Cluster, e *entity) { e.commit() }),
		"auth clear-pending":  change(func(_ *Cluster, e *entity) { e.pending, e.used = "", false }),
		"auth get-or-create-pending": change(func(c *Cluster, e *entity) {
			if e.pending == "" {
				e.pending, _ = c.requestedKey(args{})
			}
		}),
		"auth export": entry(0, "", func(c *Cluster, _ args) reply {
			out := []obj{}
			for _, name := range slices.Sorted(maps.Keys(c.entities)) {
				if name != "mon." {
					out = append(out, c.entityJSON(name))
				}
			}
			return jsonReply(out)
		}),
		"sessions": {tell: "mon.", run: func(c *Cluster, a args) reply {
			out := []obj{}
			for _, name := range slices.Sorted(maps.Keys(c.entities)) {
				if c.entities[name].connected == a.to {
					out = append(out, obj{"entity_name": name, "con_type": "client", "socket_addr": obj{"type": "any", "addr": "192.0.2.9:0"}, "remote_host": "pod"})
				}
			}
			return jsonReply(append(out, c.mountSessions(a.to)...))
		}},
		"rotate-stored-key": {tell: "osd.", mutates: true, run: func(c *Cluster, a args) reply {
			if c.entities[a.to] == nil {
				return fail(syscall.ENOENT, "osd dne")
			}
			c.entities[a.to].stored = string(a.in)
			return reply{}
		}},
	}
}
