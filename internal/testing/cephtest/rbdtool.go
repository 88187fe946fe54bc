package cephtest

import (
	"bytes"
	"context"
	"encoding/binary"
	"maps"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/tool"
)

// Run implements tool.Runner for the rbd subcommands that the operator and its tests use. Options
// must have the form --name=value. Every call counts as a mutation, and its prefix for Fault and
// Sent is the program and subcommand: "rbd pool init".
func (c *Cluster) Run(_ context.Context, call tool.Call) (tool.Output, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	prefix, opt := call.Program, map[string]string{}
	for _, arg := range call.Args {
		if option, ok := strings.CutPrefix(arg, "--"); ok {
			name, value, _ := strings.Cut(option, "=")
			opt[name] = value
		} else {
			prefix += " " + arg
		}
	}
	var r reply
	switch f := c.fault(prefix); {
	case len(c.quorum()) == 0 || f != nil && f.Hang:
		return tool.Output{}, context.DeadlineExceeded
	case f != nil && f.Errno != 0:
		r = fail(f.Errno, "injected")
	case c.findPool(opt["pool"]) == nil:
		r = fail(syscall.ENOENT, "error opening pool '%s'", opt["pool"])
	case strings.HasPrefix(prefix, "rbd mirror pool "):
		r = rbdLocation{c, opt["pool"], opt["namespace"]}.mirror(strings.Split(prefix, " ")[3:], opt, call.Input.Reveal())
	default:
		r = rbdLocation{c, opt["pool"], opt["namespace"]}.run(prefix, opt)
	}
	c.count.Mutations++
	c.sent = append(c.sent, Sent{Command: call.String(), Prefix: prefix, Mutating: true, Errno: r.errno})
	if r.errno != 0 {
		return tool.Output{}, &tool.ExitError{Program: call.Program, Code: int(r.errno), Stderr: r.status}
	}
	return tool.Output{Stdout: r.out}, nil
}

// Watch sets the address of the client that has an image open; "" is none.
func (c *Cluster) Watch(i Image, address string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	l := rbdLocation{c, i.Pool, i.Namespace}
	l.set("rbd_header."+l.id(i.Name), "watcher", []byte(address))
}

// SetImageMetadata does what rbd image-meta set does.
func (c *Cluster) SetImageMetadata(i Image, key, value string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	l := rbdLocation{c, i.Pool, i.Namespace}
	l.set("rbd_header."+l.id(i.Name), "metadata_"+key, []byte(value))
}

// rbdLocation is a namespace of a pool. Directories and the keys parent and data_pool_id of image
// headers have librbd's format. Snapshots and watchers, which only rbd reads, are simplified.
type rbdLocation struct {
	c               *Cluster
	pool, namespace string
}

func (l rbdLocation) object(name string) ceph.Object {
	return ceph.Object{Pool: l.pool, Namespace: l.namespace, Name: name}
}

func (l rbdLocation) omap(name string) map[string][]byte {
	if x := l.c.objects[l.object(name)]; x != nil {
		return x.omap
	}
	return nil
}

func (l rbdLocation) set(name, key string, value []byte) {
	l.c.put(l.pool, l.namespace, name, nil, map[string][]byte{key: value})
}

func (l rbdLocation) id(image string) string {
	raw := l.omap("rbd_directory")["name_"+image]
	return string(raw[min(4, len(raw)):])
}

func (l rbdLocation) create(image string) (header string) {
	return "rbd_header." + l.c.putImage(Image{Pool: l.pool, Namespace: l.namespace, Name: image})
}

func (l rbdLocation) unlink(image string) {
	delete(l.omap("rbd_directory"), "id_"+l.id(image))
	delete(l.omap("rbd_directory"), "name_"+image)
	delete(l.c.objects, l.object("rbd_id."+image))
}

func (l rbdLocation) run(command string, opt map[string]string) reply {
	top := rbdLocation{l.c, l.pool, ""}
	_, namespaceExists := top.omap("rbd_namespace")["name_"+l.namespace]
	switch command {
	case "rbd pool init":
		l.c.findPool(l.pool).flags["selfmanaged_snaps"] = true
		l.c.put(l.pool, "", "rbd_info", []byte("overwrite validated"), nil)
		l.c.put(l.pool, "", "rbd_trash", nil, nil)
	case "rbd namespace create":
		if namespaceExists {
			return fail(syscall.EEXIST, "namespace already exists")
		}
		top.set("rbd_namespace", "name_"+l.namespace, nil)
	case "rbd namespace remove":
		if !namespaceExists {
			return fail(syscall.ENOENT, "namespace does not exist")
		}
		if len(l.omap("rbd_directory"))+len(l.omap("rbd_trash")) > 0 {
			return fail(syscall.EBUSY, "namespace contains images which must be deleted first")
		}
		delete(top.omap("rbd_namespace"), "name_"+l.namespace)
	case "rbd create":
		header := l.create(opt["image"])
		megabytes, _ := strconv.ParseUint(opt["size"], 10, 64) // other units are not modelled
		l.set(header, "size", binary.LittleEndian.AppendUint64(nil, megabytes<<20))
		if p := l.c.findPool(opt["data-pool"]); p != nil {
			p.flags["selfmanaged_snaps"] = true
			l.set(header, "data_pool_id", binary.LittleEndian.AppendUint64(nil, uint64(p.id)))
		}
	case "rbd group create":
		l.set("rbd_group_directory", "id_"+opt["group"], rbdString(opt["group"]))
	case "rbd group remove":
		delete(l.omap("rbd_group_directory"), "id_"+opt["group"])
	default:
		return l.runOnImage(command, opt)
	}
	return reply{}
}

func (l rbdLocation) runOnImage(command string, opt map[string]string) reply {
	id := opt["image-id"] + l.id(opt["image"])
	header := l.omap("rbd_header." + id)
	if header == nil {
		return fail(syscall.ENOENT, "error opening image")
	}
	asParent := slices.Concat(binary.LittleEndian.AppendUint64([]byte{2, 2, 0, 0, 0, 0}, uint64(l.c.findPool(l.pool).id)),
		rbdString(l.namespace), rbdString(id))
	cloned, snapshots := false, []obj{}
	for _, x := range l.c.objects {
		cloned = cloned || bytes.Equal(x.omap["parent"], asParent)
	}
	for _, key := range slices.Sorted(maps.Keys(header)) {
		if name, ok := strings.CutPrefix(key, "snapshot_"); ok {
			snapshots = append(snapshots, obj{"name": name, "protected": string(header[key])})
		}
	}
	switch snapshot := "snapshot_" + opt["snap"]; command {
	case "rbd status":
		watchers, _ := l.c.watchersAndLocks(l.pool, l.namespace, opt["image"])
		if address := header["watcher"]; len(address) > 0 {
			watchers = append(watchers, obj{"address": string(address)})
		}
		return jsonReply(obj{"watchers": watchers})
	case "rbd lock list":
		_, locks := l.c.watchersAndLocks(l.pool, l.namespace, opt["image"])
		return jsonReply(locks)
	case "rbd snap list":
		return jsonReply(snapshots)
	case "rbd snap create":
		header[snapshot] = []byte("false")
	case "rbd snap protect":
		header[snapshot] = []byte("true")
	case "rbd snap unprotect":
		if cloned {
			return fail(syscall.EBUSY, "cannot unprotect: the snapshot has children")
		}
		header[snapshot] = []byte("false")
	case "rbd snap purge":
		maps.DeleteFunc(header, func(key string, protected []byte) bool {
			return strings.HasPrefix(key, "snapshot_") && string(protected) == "false"
		})
	case "rbd clone":
		to := rbdLocation{l.c, opt["dest-pool"], opt["dest-namespace"]}
		to.set(to.create(opt["dest"]), "parent", asParent)
	case "rbd trash move":
		l.unlink(opt["image"])
		l.set("rbd_trash", "id_"+id, append([]byte{2, 1, 0, 0, 0, 0, 0}, rbdString(opt["image"])...))
	case "rbd remove", "rbd trash remove":
		if len(snapshots) > 0 || cloned {
			return fail(syscall.ENOTEMPTY, "image has snapshots")
		}
		if len(header["watcher"]) > 0 {
			return fail(syscall.EBUSY, "image still has watchers")
		}
		l.unlink(opt["image"])
		delete(l.omap("rbd_trash"), "id_"+id)
		delete(l.c.objects, l.object("rbd_header."+id))
	default:
		l.c.t.Errorf("cephtest: unknown command %s", command)
		return fail(syscall.EINVAL, "unknown command")
	}
	return reply{}
}
