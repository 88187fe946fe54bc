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
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/ceph/go-ceph/rados"
	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// cephfsBackend stores each volume in a subvolume and mounts it with ceph-fuse.
// Like ceph-csi, it expects the subvolume group to exist.
type cephfsBackend struct{}

func (cephfsBackend) validate(*csi.VolumeCapability) error { return nil }

// group is the subvolume group of a clusterID in one filesystem.
type group struct {
	*cluster
	fsID   int64
	fsName string
}

func (c *cluster) findGroup(match func(group) bool) (group, error) {
	var dump struct {
		Filesystems []struct {
			ID     int64
			MDSMap struct {
				Name string `json:"fs_name"`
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
		if g := (group{c, fs.ID, fs.MDSMap.Name}); match(g) {
			return g, nil
		}
	}
	return group{}, fmt.Errorf("looking up the filesystem: %w", rados.ErrNotFound)
}

func (c *cluster) groupOf(h handle) (group, error) {
	return c.findGroup(func(g group) bool { return g.fsID == h.location })
}

func (g group) name() string { return cmp.Or(g.CephFS.SubvolumeGroup, "csi") }

type arguments map[string]any

// run sends "fs <verb>" to the mgr, omitting empty arguments, and decodes the
// response into result unless that is nil.
func (g group) run(verb string, args arguments, result any) error {
	maps.DeleteFunc(args, func(_ string, v any) bool { return v == "" })
	maps.Copy(args, arguments{"prefix": "fs " + verb, "format": "json", "vol_name": g.fsName, "group_name": g.name()})
	request, err := json.Marshal(args)
	if err != nil {
		return err
	}
	out, message, err := g.MgrCommand([][]byte{request})
	if err == nil && result != nil {
		err = json.Unmarshal(out, result)
	}
	if err != nil {
		return fmt.Errorf("fs %s: %w: %s", verb, err, message)
	}
	return nil
}

func (cephfsBackend) locate(c *cluster, parameters map[string]string) (int64, error) {
	g, err := c.findGroup(func(g group) bool { return g.fsName == parameters["fsName"] })
	return g.fsID, err
}

func (b cephfsBackend) create(c *cluster, volume handle, source *handle, size int64, parameters map[string]string) (map[string]string, error) {
	g, err := c.groupOf(volume)
	if err != nil {
		return nil, err
	}
	if source == nil {
		err = g.run("subvolume create", arguments{"sub_name": volume.name(), "size": size, "pool_layout": parameters["pool"]}, nil)
	} else if err = g.clone(*source, volume, parameters["pool"]); err == nil {
		err = b.resize(c, volume, size)
	}
	if err != nil {
		return nil, err
	}
	var info struct{ Path string }
	err = g.run("subvolume info", arguments{"sub_name": volume.name()}, &info)
	return map[string]string{"subvolumeName": volume.name(), "subvolumePath": info.Path}, err
}

// clone starts a copy and returns Aborted until it is complete. A volume is
// copied through a temporary snapshot.
func (g group) clone(from, to handle, pool string) (err error) {
	subvolume, snapshot := from.name(), to.name()
	if from.prefix == snapshotPrefix {
		snapshot = from.name()
		subvolume, err = g.subvolumeOf(snapshot)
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

// subvolumeOf searches the group for the subvolume that has a snapshot.
func (g group) subvolumeOf(snapshot string) (string, error) {
	type entry struct{ Name string }
	var subvolumes []entry
	if err := g.run("subvolume ls", arguments{}, &subvolumes); err != nil {
		return "", err
	}
	for _, s := range subvolumes {
		var snapshots []entry
		err := g.run("subvolume snapshot ls", arguments{"sub_name": s.Name}, &snapshots)
		// Unfinished clones and subvolumes that were just deleted have no snapshots.
		if ignoreErrno(ignoreErrno(err, syscall.EAGAIN), syscall.ENOENT) != nil {
			return "", err
		}
		if slices.Contains(snapshots, entry{snapshot}) {
			return s.Name, nil
		}
	}
	return "", fmt.Errorf("looking up snapshot %s: %w", snapshot, rados.ErrNotFound)
}

func (cephfsBackend) snapshot(c *cluster, volume, snapshot handle) (int64, error) {
	g, err := c.groupOf(volume)
	if err != nil {
		return 0, err
	}
	return 0, g.createSnapshot(volume.name(), snapshot.name())
}

func (cephfsBackend) resize(c *cluster, volume handle, size int64) error {
	g, err := c.groupOf(volume)
	if err != nil {
		return err
	}
	return g.run("subvolume resize", arguments{"sub_name": volume.name(), "new_size": fmt.Sprint(size), "no_shrink": true}, nil)
}

func (cephfsBackend) remove(c *cluster, h handle) error {
	g, err := c.groupOf(h)
	if err == nil {
		err = g.remove(h)
	}
	return ignoreErrno(err, syscall.ENOENT)
}

func (g group) remove(h handle) error {
	if h.prefix == volumePrefix {
		return g.run("subvolume rm", arguments{"sub_name": h.name(), "retain_snapshots": true}, nil)
	}
	subvolume, err := g.subvolumeOf(h.name())
	if err != nil {
		return err
	}
	return g.run("subvolume snapshot rm", arguments{"sub_name": subvolume, "snap_name": h.name()}, nil)
}

func (cephfsBackend) mount(ctx context.Context, r *csi.NodeStageVolumeRequest) error {
	return withHandle(volumePrefix, r.GetVolumeId(), r.GetSecrets(), func(c *cluster, h handle) error {
		// Resolve the handle instead of trusting the attributes, as ceph-csi does:
		// a volume must fail if its filesystem's ID has changed.
		g, err := c.groupOf(h)
		if err != nil {
			return err
		}
		var info struct{ Path string }
		if err := g.run("subvolume info", arguments{"sub_name": h.name()}, &info); err != nil {
			return err
		}
		keyFile := "/tmp/csi/keys/" + h.uuid // a tmpfs in the plugin's pod
		if err := os.WriteFile(keyFile, []byte(r.GetSecrets()["userKey"]), 0o600); err != nil {
			return err
		}
		defer func() { _ = os.Remove(keyFile) }()
		return startFUSE(ctx, r.GetStagingTargetPath(), "-c", os.DevNull, "-m", strings.Join(c.Monitors, ","),
			"--id", r.GetSecrets()["userID"], "--keyfile", keyFile, "--keyring", os.DevNull, "--client_fs", g.fsName, "-r", info.Path)
	})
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

func (cephfsBackend) unmount(_ context.Context, path string) error { return unmount(path) }
