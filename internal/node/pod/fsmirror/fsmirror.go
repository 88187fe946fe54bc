// Package fsmirror copies the progress of cephfs-mirror from its admin socket to RADOS, where the
// operator reads it.
package fsmirror

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/fs"
	"github.com/castellan-storage/castellan/internal/ceph/pool"
)

// Reporter publishes the progress of one daemon.
type Reporter struct {
	// Sockets is a glob pattern for the daemon's admin sockets. The daemon has one socket for each connection.
	Sockets string
	// Query sends a command to an admin socket.
	Query func(socket, command string) ([]byte, error)
	// Run runs ceph or rados as the daemon's user.
	Run func(ctx context.Context, stdin []byte, program string, args ...string) ([]byte, error)

	// published holds the JSON that was last written to RADOS, and pools the name of the metadata pool. Both are keyed by
	// the daemon's name for a filesystem, "<filesystem>@<ID>".
	published, pools map[string]string
	// synced holds the last synced snapshot, and when it was first seen, by filesystem, peer and directory.
	synced map[[3]string]fs.SyncedSnapshot
}

// Report publishes the progress of each filesystem if it has changed.
func (r *Reporter) Report(ctx context.Context, now time.Time) error {
	if r.pools == nil {
		r.published = map[string]string{}
		r.pools = map[string]string{}
		r.synced = map[[3]string]fs.SyncedSnapshot{}
	}

	all, err := r.read()
	for filesystem, progress := range all {
		r.addSeenTimes(filesystem, progress, now)
		err = errors.Join(err, r.publish(ctx, filesystem, progress))
	}
	return err
}

// addSeenTimes adds to each last synced snapshot in progress the time at which this Reporter first saw it. The daemon
// cannot say when it synced a snapshot, because it reports only a monotonic clock.
func (r *Reporter) addSeenTimes(filesystem string, progress fs.Progress, now time.Time) {
	for peer, directories := range progress {
		for path, directory := range directories {
			if directory.LastSynced.Name == "" {
				continue
			}

			key := [3]string{filesystem, peer, path}
			if r.synced[key].Name != directory.LastSynced.Name {
				r.synced[key] = fs.SyncedSnapshot{Name: directory.LastSynced.Name, Seen: now.UTC().Truncate(time.Second)}
			}
			directory.LastSynced = r.synced[key]
			directories[path] = directory
		}
	}
}

// read returns the progress of each filesystem, from all of the daemon's sockets.
func (r *Reporter) read() (map[string]fs.Progress, error) {
	all := map[string]fs.Progress{}
	sockets, err := filepath.Glob(r.Sockets)
	for _, socket := range sockets {
		var commands map[string]string
		if r.query(socket, "help", &commands) != nil {
			continue // the sockets of killed daemons remain
		}

		// The daemon has a status command for each filesystem and peer, so its list of commands names them all.
		for command := range commands {
			var filesystem, peer string
			parsed, _ := fmt.Sscanf(command, "fs mirror peer status %s %s", &filesystem, &peer)
			if parsed != 2 {
				continue
			}

			if all[filesystem] == nil {
				all[filesystem] = fs.Progress{}
			}
			var reply json.RawMessage
			if err := r.query(socket, command, &reply); err != nil {
				return nil, err
			}
			if err := addDirectories(all[filesystem], peer, reply); err != nil {
				return nil, err
			}
		}
	}
	return all, err
}

// addDirectories adds the reply to `fs mirror peer status` to progress. Up to Ceph 20, its keys are the directories. Ceph 21
// nests their status below metrics/DIRECTORY/peer/UUID. No directory is called "metrics", because the paths are absolute.
func addDirectories(progress fs.Progress, peer string, reply []byte) error {
	var nested struct {
		Metrics map[string]struct {
			Peer map[string]fs.DirectoryProgress `json:"peer"`
		} `json:"metrics"`
	}
	directories := progress[peer]
	if err := cmp.Or(json.Unmarshal(reply, &directories), json.Unmarshal(reply, &nested)); err != nil {
		return err
	}

	delete(directories, "metrics")
	for path, directory := range nested.Metrics {
		directories[path] = directory.Peer[peer]
	}
	progress[peer] = directories
	return nil
}

func (r *Reporter) query(socket, command string, into any) error {
	out, err := r.Query(socket, command)
	return cmp.Or(err, json.Unmarshal(ceph.StandardJSON(out), into))
}

// publish writes a filesystem's progress to an object in its metadata pool, unless it is unchanged.
func (r *Reporter) publish(ctx context.Context, filesystem string, progress fs.Progress) error {
	raw, err := json.Marshal(progress)
	if err != nil || r.published[filesystem] == string(raw) {
		return err
	}

	if r.pools[filesystem] == "" {
		name, _, _ := strings.Cut(filesystem, "@")
		r.pools[filesystem], err = r.metadataPool(ctx, name)
		if err != nil {
			return err
		}
	}

	object := fs.ProgressObject(r.pools[filesystem])
	_, err = r.Run(ctx, raw, "rados", "--pool="+object.Pool, "--namespace="+object.Namespace, "put", object.Name, "-")
	if err == nil {
		r.published[filesystem] = string(raw)
	}
	return err
}

// metadataPool returns the name of a filesystem's metadata pool. It reads the pools' application tags, because the
// daemon's user may not list filesystems.
func (r *Reporter) metadataPool(ctx context.Context, name string) (string, error) {
	var pools []pool.Detail
	out, err := r.Run(ctx, nil, "ceph", "osd", "pool", "ls", "detail", "--format=json")
	err = cmp.Or(err, json.Unmarshal(ceph.StandardJSON(out), &pools))
	if err != nil {
		return "", err
	}

	// The pool of a removed filesystem keeps its tag, so the newest pool counts.
	for _, p := range slices.Backward(pools) {
		if p.Applications[fs.Application]["metadata"] == name {
			return p.Name, nil
		}
	}
	return "", fmt.Errorf("filesystem %s has no metadata pool", name)
}
