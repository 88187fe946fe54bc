package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/ceph/go-ceph/rados"
	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// cephfsBackend stores each volume in a subvolume and mounts it with ceph-fuse or the kernel.
// Like ceph-csi, it expects the subvolume group to exist.
//
// A read-only volume that is restored from a snapshot has no subvolume: the snapshot itself is mounted.
type cephfsBackend struct {
	// kernel selects Linux's client.
	kernel   bool
	trackers sync.Mutex // held while a snapshot's users change
}

func (*cephfsBackend) validate(c *csi.VolumeCapability) error {
	if len(c.GetMount().GetMountFlags()) > 0 {
		return unsupported("mountOptions for CephFS")
	}
	return nil
}

// group is the subvolume group of a clusterID in one filesystem.
type group struct {
	*cluster
	fsID         int64
	fsName       string
	metadataPool int64
}

func (c *cluster) findGroup(match func(group) bool) (group, error) {
	var dump struct {
		Filesystems []struct {
			ID     int64
			MDSMap struct {
				Name         string `json:"fs_name"`
				MetadataPool int64  `json:"metadata_pool"`
			}
		}
	}
	out, _, err := c.MonCommand([]byte(`{"prefix":"fs dump","format":"json"}`))
	if err == nil {
		err = json.Unmarshal(out, &dump)
	}
	if err != nil {
		return group{}, fmt.Errorf("fs dump: %w", err)
	}
	for _, fs := range dump.Filesystems {
		if g := (group{c, fs.ID, fs.MDSMap.Name, fs.MDSMap.MetadataPool}); match(g) {
			return g, nil
		}
	}
	return group{}, fmt.Errorf("looking up the filesystem: %w", rados.ErrNotFound)
}

func (c *cluster) groupOf(h handle) (group, error) {
	return c.findGroup(func(g group) bool { return g.fsID == h.location })
}

func (g group) name() string { return cmp.Or(g.CephFS.SubvolumeGroup, "csi") }

// run sends "fs <verb>" to the mgr.
func (g group) run(verb string, args arguments, result any) error {
	maps.Copy(args, arguments{"vol_name": g.fsName, "group_name": g.name()})
	return g.mgr("fs "+verb, args, result)
}

// withGroup calls f with the group of h and the journal in its filesystem's metadata pool.
func (c *cluster) withGroup(h handle, f func(group, journal) error) error {
	g, err := c.groupOf(h)
	if err != nil {
		return err
	}
	return c.withObjects(g.metadataPool, cmp.Or(c.CephFS.RadosNamespace, "csi"), func(pool *rados.IOContext) error { return f(g, journal{pool}) })
}

// backingSnapshot returns the snapshot that a volume is served from, or nil.
func (j journal) backingSnapshot(volume handle) (*handle, error) {
	id, err := j.value(volume, keyBackingSnapshot)
	if id == "" {
		return nil, err
	}
	snapshot, err := parseHandle(snapshotPrefix, id)
	return &snapshot, err
}

// subvolumeOf returns the subvolume that has a snapshot.
func (j journal) subvolumeOf(snapshot handle) (string, error) {
	subvolume, err := j.value(snapshot, keySource)
	if subvolume == "" {
		return "", fmt.Errorf("looking up snapshot %s: %w", snapshot.name(), cmp.Or(err, rados.ErrNotFound))
	}
	return subvolume, nil
}

// root returns the directory to mount, which for a snapshot is the base of its subvolume.
func (g group) root(j journal, volume handle) (string, error) {
	snapshot, err := j.backingSnapshot(volume)
	if err != nil {
		return "", err
	}
	if snapshot == nil {
		var info struct{ Path string }
		err := g.run("subvolume info", arguments{"sub_name": volume.name()}, &info)
		return info.Path, err
	}
	subvolume, err := j.subvolumeOf(*snapshot)
	return path.Join("/volumes", g.name(), subvolume), err
}

func (*cephfsBackend) locate(c *cluster, parameters map[string]string) (int64, error) {
	g, err := c.findGroup(func(g group) bool { return g.fsName == parameters["fsName"] })
	return g.fsID, err
}

func (b *cephfsBackend) create(c *cluster, v newVolume) (map[string]string, error) {
	attributes := map[string]string{"subvolumeName": v.name()}
	return attributes, c.withGroup(v.handle, func(g group, j journal) (err error) {
		backed := v.readOnly && v.source != nil && v.source.prefix == snapshotPrefix
		entry := map[string]string{keyOwner: v.parameters[keyNamespace]}
		if backed {
			entry[keyBackingSnapshot] = v.source.String()
		}
		switch err = j.add(v.handle, v.request, entry); {
		case err != nil:
		case backed:
			b.trackers.Lock()
			defer b.trackers.Unlock()
			if _, err = j.subvolumeOf(*v.source); err == nil {
				err = j.hold(*v.source, v.handle)
			}
		case v.source == nil:
			err = g.run("subvolume create", arguments{"sub_name": v.name(), "size": v.size, "pool_layout": v.parameters["pool"]}, nil)
		default:
			if err = g.clone(j, *v.source, v.handle, v.parameters["pool"]); err == nil {
				err = b.resize(c, v.handle, v.size)
			}
		}
		if err == nil && !backed {
			err = g.record("subvolume", arguments{"sub_name": v.name()}, v.parameters)
		}
		if err == nil {
			attributes["subvolumePath"], err = g.root(j, v.handle)
		}
		return err
	})
}

// record puts the names of the Kubernetes objects into the metadata of a "subvolume" or "subvolume snapshot".
func (g group) record(kind string, target arguments, parameters map[string]string) error {
	for _, key := range slices.Concat(volumeKeys, snapshotKeys) {
		if parameters[key] == "" {
			continue
		}
		args := arguments{"key_name": key, "value": parameters[key]}
		maps.Copy(args, target)
		if err := g.run(kind+" metadata set", args, nil); err != nil {
			return err
		}
	}
	return nil
}

// clone starts a copy and returns Aborted until it is complete. A volume is
// copied through a temporary snapshot.
func (g group) clone(j journal, from, to handle, pool string) (err error) {
	subvolume, snapshot := from.name(), to.name()
	if from.prefix == snapshotPrefix {
		snapshot = from.name()
		subvolume, err = j.subvolumeOf(from)
	} else {
		err = g.createSnapshot(subvolume, snapshot)
	}
	if err != nil {
		return err
	}
	err = g.run("subvolume snapshot clone", arguments{
		"sub_name": subvolume, "snap_name": snapshot, "target_sub_name": to.name(), "target_group_name": g.name(), "pool_layout": pool,
	}, nil)
	if ignoreErrno(err, syscall.EEXIST) != nil {
		return err
	}
	var clone struct{ Status struct{ State string } }
	if err := g.run("clone status", arguments{"clone_name": to.name()}, &clone); err != nil {
		return err
	}
	if clone.Status.State != "complete" {
		return status.Errorf(codes.Aborted, "the clone is %s", clone.Status.State)
	}
	if from.prefix == snapshotPrefix {
		return nil
	}
	return g.run("subvolume snapshot rm", arguments{"sub_name": subvolume, "snap_name": snapshot}, nil)
}

func (g group) createSnapshot(subvolume, snapshot string) error {
	return ignoreErrno(g.run("subvolume snapshot create", arguments{"sub_name": subvolume, "snap_name": snapshot}, nil), syscall.EEXIST)
}

func (*cephfsBackend) snapshot(c *cluster, volume, snapshot handle, r *csi.CreateSnapshotRequest) (int64, error) {
	return 0, c.withGroup(volume, func(g group, j journal) error {
		if err := g.createSnapshot(volume.name(), snapshot.name()); err != nil {
			return err
		}
		if err := j.add(snapshot, r.GetName(), map[string]string{keySource: volume.name()}); err != nil {
			return err
		}
		return g.record("subvolume snapshot", arguments{"sub_name": volume.name(), "snap_name": snapshot.name()}, r.GetParameters())
	})
}

func (*cephfsBackend) resize(c *cluster, volume handle, size int64) error {
	g, err := c.groupOf(volume)
	if err != nil {
		return err
	}
	return g.run("subvolume resize", arguments{"sub_name": volume.name(), "new_size": fmt.Sprint(size), "no_shrink": true}, nil)
}

func (b *cephfsBackend) remove(c *cluster, h handle) error {
	return ignoreErrno(c.withGroup(h, func(g group, j journal) error {
		if h.prefix == snapshotPrefix {
			return b.release(g, j, h, h)
		}
		snapshot, err := j.backingSnapshot(h)
		if err == nil && snapshot != nil {
			err = b.release(g, j, *snapshot, h)
		} else if err == nil {
			err = ignoreErrno(g.run("subvolume rm", arguments{"sub_name": h.name(), "retain_snapshots": true}, nil), syscall.ENOENT)
		}
		if err != nil {
			return err
		}
		return j.remove(h)
	}), syscall.ENOENT)
}

// release removes a snapshot unless it has other users.
func (b *cephfsBackend) release(g group, j journal, snapshot, user handle) error {
	b.trackers.Lock()
	defer b.trackers.Unlock()
	return j.release(snapshot, user, func() error {
		subvolume, err := j.subvolumeOf(snapshot)
		if err == nil {
			err = g.run("subvolume snapshot rm", arguments{"sub_name": subvolume, "snap_name": snapshot.name()}, nil)
		}
		return ignoreErrno(err, syscall.ENOENT)
	})
}

func (b *cephfsBackend) mount(ctx context.Context, r *csi.NodeStageVolumeRequest) error {
	return withHandle(volumePrefix, r.GetVolumeId(), r.GetSecrets(), func(c *cluster, h handle) error {
		// Resolve the handle instead of trusting the attributes, as ceph-csi does:
		// a volume must fail if its filesystem's ID has changed.
		return c.withGroup(h, func(g group, j journal) error {
			root, err := g.root(j, h)
			snapshot, snapshotErr := j.backingSnapshot(h)
			if err = cmp.Or(err, snapshotErr); err != nil {
				return err
			}
			if b.kernel {
				err = g.mountWithKernel(r, root)
			} else {
				err = g.mountWithFUSE(ctx, r, h, root)
			}
			if err != nil || snapshot == nil {
				return err
			}
			return showSnapshot(r.GetStagingTargetPath(), snapshot.name())
		})
	})
}

// mountWithKernel mounts a directory as ceph-csi does by default. The mount outlives the node plugin.
func (g group) mountWithKernel(r *csi.NodeStageVolumeRequest, root string) error {
	options := fmt.Sprintf("name=%s,secret=%s,mds_namespace=%s", r.GetSecrets()["userID"], r.GetSecrets()["userKey"], g.fsName)
	if more := g.CephFS.KernelMountOptions; more != "" {
		options += "," + more
	}
	return os.NewSyscallError("mount", syscall.Mount(strings.Join(g.Monitors, ",")+":"+root, r.GetStagingTargetPath(), "ceph", 0, options))
}

func (g group) mountWithFUSE(ctx context.Context, r *csi.NodeStageVolumeRequest, volume handle, root string) error {
	keyFile := "/tmp/csi/keys/" + volume.uuid // a tmpfs in the plugin's pod
	if err := os.WriteFile(keyFile, []byte(r.GetSecrets()["userKey"]), 0o600); err != nil {
		return err
	}
	defer func() { _ = os.Remove(keyFile) }()
	return startFUSE(ctx, r.GetStagingTargetPath(), "-c", os.DevNull, "-m", strings.Join(g.Monitors, ","),
		"--id", r.GetSecrets()["userID"], "--keyfile", keyFile, "--keyring", os.DevNull, "--client_fs", g.fsName, "-r", root)
}

// showSnapshot covers the mount of a subvolume's base directory with the data of one of its snapshots.
func showSnapshot(mount, snapshot string) error {
	// The data is in a directory that is named by a UUID.
	data, err := filepath.Glob(filepath.Join(mount, ".snap", snapshot, "*-*-*-*-*"))
	if err == nil && len(data) != 1 {
		err = fmt.Errorf("snapshot %s has the data directories %v", snapshot, data)
	}
	if err == nil {
		err = os.NewSyscallError("mount", syscall.Mount(data[0], mount, "", syscall.MS_BIND, ""))
	}
	if err != nil {
		return errors.Join(err, unmount(mount))
	}
	return nil
}

// startFUSE starts ceph-fuse and returns once path is mounted.
//
// ceph-fuse must stay in the foreground. As a daemon, version 20.2.4 closes its standard error but goes on
// logging to that descriptor. Whenever libfuse reuses it for a pipe, log lines end up in the data of files.
func startFUSE(ctx context.Context, path string, args ...string) error {
	// It cannot look up the groups of processes in other pods, and would log that for every request.
	cmd := exec.Command("ceph-fuse", append([]string{path, "-f", "--fuse_set_user_groups=false", "--admin_socket=", "--log_to_file=false"}, args...)...)
	cmd.Stderr = os.Stderr
	if err := cmd.Start(); err != nil {
		return err
	}
	exited := make(chan error, 1)
	go func() { exited <- cmd.Wait() }()
	for {
		if mounted, err := isMounted(path); mounted || err != nil {
			return err
		}
		select {
		case err := <-exited:
			return errors.Join(errors.New("ceph-fuse has exited (see the node plugin's log)"), err)
		case <-ctx.Done():
			return errors.Join(ctx.Err(), cmd.Process.Kill())
		case <-time.After(50 * time.Millisecond):
		}
	}
}

// unmount removes two mounts if the volume is a snapshot.
func (*cephfsBackend) unmount(_ context.Context, path string) error {
	return errors.Join(unmount(path), unmount(path))
}
