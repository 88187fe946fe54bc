package cephtest

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"syscall"
	"time"

	"github.com/castellan-storage/castellan/internal/ceph"
)

type object struct {
	data []byte
	omap map[string][]byte
	// modified is set only by WriteObject.
	modified time.Time
}

// at runs f with the pool checked, as librados would. Its prefix for Fault is "rados " + verb.
func (c *Cluster) at(ctx context.Context, verb string, o ceph.Object, create bool, f func(*object) error) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	prefix := "rados " + verb + " " + o.Pool + "/" + o.Name
	if err := ctx.Err(); err != nil {
		return unreachable(prefix, err)
	}
	if len(c.quorum()) == 0 {
		return unreachable(prefix, context.DeadlineExceeded)
	}
	if f := c.fault("rados " + verb); f != nil && f.Errno != 0 {
		return &ceph.Error{Prefix: prefix, Errno: f.Errno}
	}
	if create || verb == "remove" {
		c.count.Mutations++
	} else {
		c.count.Reads++
	}
	x := c.objects[o]
	if verb == "list" {
		x = &object{}
	}
	if c.findPool(o.Pool) == nil || x == nil && !create {
		return &ceph.Error{Prefix: prefix, Errno: syscall.ENOENT}
	}
	if x == nil {
		x = &object{omap: map[string][]byte{}}
		c.objects[o] = x
	}
	return f(x)
}

// ReadObject returns the whole content of an object.
func (c *Cluster) ReadObject(ctx context.Context, o ceph.Object, max int) (data []byte, err error) {
	err = c.at(ctx, "read", o, false, func(x *object) error {
		if len(x.data) > max {
			return &ceph.Error{Prefix: "rados read " + o.Pool + "/" + o.Name, Errno: syscall.EFBIG}
		}
		data = append([]byte{}, x.data...)
		return nil
	})
	return data, err
}

// ReadStart implements ceph.Objects.
func (c *Cluster) ReadStart(ctx context.Context, o ceph.Object, length int) (data []byte, err error) {
	err = c.at(ctx, "read", o, false, func(x *object) error {
		data = slices.Clone(x.data[:min(length, len(x.data))])
		return nil
	})
	return data, err
}

// Modified implements ceph.Objects.
func (c *Cluster) Modified(ctx context.Context, o ceph.Object) (modified time.Time, err error) {
	err = c.at(ctx, "stat", o, false, func(x *object) error {
		modified = x.modified
		return nil
	})
	return modified, err
}

// WriteObject replaces the content of an object.
func (c *Cluster) WriteObject(ctx context.Context, o ceph.Object, data []byte) error {
	return c.at(ctx, "write", o, true, func(x *object) error {
		x.data = slices.Clone(data)
		x.modified = c.now
		return nil
	})
}

// RemoveObject removes an object.
func (c *Cluster) RemoveObject(ctx context.Context, o ceph.Object) error {
	return c.at(ctx, "remove", o, false, func(*object) error {
		delete(c.objects, o)
		return nil
	})
}

// Omap returns an object's omap.
func (c *Cluster) Omap(ctx context.Context, o ceph.Object) (kv map[string][]byte, err error) {
	err = c.at(ctx, "omap", o, false, func(x *object) error {
		kv = maps.Clone(x.omap)
		return nil
	})
	return kv, err
}

// SetOmap sets keys of an object's omap.
func (c *Cluster) SetOmap(ctx context.Context, o ceph.Object, kv map[string][]byte) error {
	return c.at(ctx, "set omap", o, true, func(x *object) error {
		maps.Copy(x.omap, kv)
		return nil
	})
}

// RemoveOmapKey implements ceph.Objects.
func (c *Cluster) RemoveOmapKey(ctx context.Context, o ceph.Object, key string, rewrite ceph.Rewrite) error {
	return c.at(ctx, "remove", o, false, func(x *object) error {
		delete(x.omap, key)
		x.data = rewrite(x.data, x.omap)
		return nil
	})
}

// ListObjects implements ceph.Objects.
func (c *Cluster) ListObjects(ctx context.Context, pool string, limit int, skip func(string) bool) (list []ceph.Object, err error) {
	err = c.at(ctx, "list", ceph.Object{Pool: pool}, false, func(*object) error {
		for o := range c.objects {
			if o.Pool == pool && !skip(o.Name) {
				list = append(list, o)
			}
		}
		return nil
	})
	slices.SortFunc(list, func(a, b ceph.Object) int {
		return cmp.Or(cmp.Compare(a.Namespace, b.Namespace), cmp.Compare(a.Name, b.Name))
	})
	return list[:min(limit, len(list))], err
}
