package usage

import (
	"context"
	"errors"
	"path"
	"slices"
	"strings"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/fs"
	"github.com/castellan-storage/castellan/internal/ceph/images"
	"github.com/castellan-storage/castellan/internal/ceph/journal"
	"github.com/castellan-storage/castellan/internal/ceph/rbd"
	"github.com/castellan-storage/castellan/internal/storage/consumers"
)

// Activity is what Ceph knows about the users of an image or subvolume, which includes those outside Kubernetes.
type Activity struct {
	// Mirrored and Watchers are for an image. Watchers has the addresses of the clients that have it open.
	Mirrored bool
	Watchers []string
	// Mounts and Sites are for a subvolume. Mounts has the hosts that have mounted it, and Sites the peers that it is mirrored to.
	Mounts, Sites []string
}

// ReadActivity asks Ceph. Data that Ceph says does not exist has no activity.
func ReadActivity(ctx context.Context, c ceph.Commander, at consumers.Location) (Activity, error) {
	objects := ceph.ObjectsOf(c)
	filesystems := ceph.FilesystemsOf(c)
	if objects == nil || filesystems == nil {
		return Activity{}, errors.New("the operator may only query this cluster: for an external cluster, import the admin key")
	}

	if at.Filesystem == "" {
		return readImage(ctx, c, images.Image{Pool: at.Pool, Namespace: at.RadosNamespace, Name: at.Image})
	}

	all, err := fs.New(c).List(ctx)
	if err != nil {
		return Activity{}, err
	}
	i := slices.IndexFunc(all, func(f fs.FS) bool { return f.Name == at.Filesystem })
	if i < 0 {
		return Activity{}, nil
	}

	mounts, err := readMounts(ctx, c, all[i], at)
	if err != nil {
		return Activity{}, err
	}
	sites, err := readSites(ctx, c, all[i], at)
	return Activity{Mounts: mounts, Sites: sites}, err
}

func readImage(ctx context.Context, c ceph.Commander, image images.Image) (activity Activity, _ error) {
	reader := images.New(ceph.ObjectsOf(c))
	id, err := reader.ID(ctx, image.Location, image.Name)
	if ceph.NotFound(err) {
		return activity, nil
	}
	if err != nil {
		return activity, err
	}

	mirrored, err := reader.Mirrored(ctx, image.Location)
	if err != nil {
		return activity, err
	}
	_, activity.Mirrored = mirrored[id]

	watchers, err := rbd.New(c).Watchers(ctx, image)
	for _, watcher := range watchers {
		activity.Watchers = append(activity.Watchers, watcher.Address)
	}
	return activity, err
}

// readMounts returns the hosts that have mounted a subvolume, or a directory in it.
func readMounts(ctx context.Context, c ceph.Commander, filesystem fs.FS, at consumers.Location) (hosts []string, _ error) {
	where := journal.Location{Pool: filesystem.MetadataPool, Namespace: at.JournalNamespace}
	nfsCluster, err := journal.NFSCluster(ctx, ceph.ObjectsOf(c), where, at.Subvolume)
	if err != nil {
		return nil, err
	}
	clients, err := fs.Clients(ctx, ceph.FilesystemsOf(c), filesystem.Name)
	if err != nil {
		return nil, err
	}

	for _, client := range clients {
		// An NFS server mounts every export, used or not. The mount for the export that CSI created for this volume is
		// therefore ignored. That of any other server counts as a use.
		isOwnNFSServer := nfsCluster != "" && strings.HasPrefix(client.User, "nfs."+nfsCluster+".")
		if strings.HasPrefix(client.Root+"/", directoryOf(at)+"/") && !isOwnNFSServer {
			hosts = append(hosts, client.Hostname)
		}
	}
	return hosts, nil
}

// readSites returns the peers that a subvolume is mirrored to. A peer follows the snapshots of each mirrored directory, so
// it loses whatever is deleted here.
func readSites(ctx context.Context, c ceph.Commander, filesystem fs.FS, at consumers.Location) (sites []string, _ error) {
	directories, err := fs.StoredDirectories(ctx, ceph.ObjectsOf(c), filesystem.MetadataPool)
	if err != nil {
		return nil, err
	}
	if !slices.ContainsFunc(directories, func(directory string) bool { return fs.Nested(directory, directoryOf(at)) }) {
		return nil, nil
	}

	details, err := fs.New(c).Get(ctx, filesystem.Name)
	return details.PeerNames(), err
}

// directoryOf returns the directory of a subvolume in its filesystem.
func directoryOf(at consumers.Location) string { return path.Join("/volumes", at.Group, at.Subvolume) }
