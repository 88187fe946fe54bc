// Package provisioned lists the volumes that Ceph CSI has created, from what it records in Ceph. It needs no
// PersistentVolume, so that a restore can create those again.
//
// The journal has the name of each volume's PersistentVolume and the namespace of its PVC. The PVC's name is only in the
// metadata of the image or subvolume, which ceph-csi writes by default since v3.17. Any node can write both, so nothing
// in a Volume is trusted.
package provisioned

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/fs"
	"github.com/castellan-storage/castellan/internal/ceph/images"
	"github.com/castellan-storage/castellan/internal/ceph/journal"
	"github.com/castellan-storage/castellan/internal/ceph/pool"
)

// Keys of the metadata of an image or subvolume.
const (
	keyPVC       = "csi.storage.k8s.io/pvc/name"
	keyNamespace = "csi.storage.k8s.io/pvc/namespace"
	keyPV        = "csi.storage.k8s.io/pv/name"
)

// parallel limits the volumes that are read at once. Reading an image takes one of its objects, usually 4 MiB.
const parallel = 4

// Place is a pool with a RADOS namespace, or else a filesystem with a subvolume group.
type Place struct {
	Pool, RadosNamespace string
	Filesystem, Group    string
}

// String formats the place as rbd and `kubectl castellan volume ls` do.
func (p Place) String() string {
	if p.Filesystem != "" {
		return p.Filesystem + ":" + p.Group
	}
	return path.Join(p.Pool, p.RadosNamespace)
}

// Volume is an RBD image or a CephFS subvolume that has an entry in the journal.
type Volume struct {
	Place
	journal.Volume
	// Name is that of the image or subvolume. PlaceID is the ID of its pool or filesystem.
	Name    string
	PlaceID int64
	// Size is in bytes, and 0 for a subvolume without a quota.
	Size uint64
	// DataPool is "" for an image that has its data in Pool.
	DataPool string
	// Content is set for an image, and Path for a subvolume.
	Content images.Content
	Path    string
	// PVC is the name of the PVC in Namespace for which the volume was created, or "" if that is not recorded.
	PVC string
}

// Query selects volumes.
type Query struct {
	// Skip has the pools, filesystems, images and subvolumes that are not read.
	Skip []string
	// JournalNamespaces has the RADOS namespaces of the filesystems' journals, in addition to the default one.
	JournalNamespaces []string
}

// List returns the volumes of all pools and filesystems, sorted by place and name. It fails if any read does.
func List(ctx context.Context, c ceph.Commander, q Query) ([]Volume, error) {
	l := lister{Query: q, ceph: c, objects: ceph.ObjectsOf(c), pools: map[int]string{}}
	if l.objects == nil {
		return nil, errors.New("this connection cannot read objects")
	}
	pools, err := pool.New(c).List(ctx)
	if err != nil {
		return nil, err
	}
	for _, p := range pools {
		l.pools[p.ID] = p.Name
	}

	// The filesystems come first, because they are the last to become available after an outage.
	if err := l.addSubvolumes(ctx, pools); err != nil {
		return nil, err
	}
	for _, p := range pools {
		if p.Type == pool.TypeReplicated && p.HasApplication("rbd") && !slices.Contains(q.Skip, p.Name) {
			if err := l.addImages(ctx, p); err != nil {
				return nil, err
			}
		}
	}
	return l.readAll(ctx)
}

type lister struct {
	Query
	ceph    ceph.Commander
	objects ceph.Objects
	// pools has the names of all pools by ID.
	pools map[int]string
	// reads has a function for each image and subvolume. It returns nil for one that is no volume.
	reads []func(context.Context) (*Volume, error)
}

func (l *lister) readAll(ctx context.Context) ([]Volume, error) {
	found := make([]*Volume, len(l.reads))
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(parallel)
	for i, read := range l.reads {
		group.Go(func() (err error) {
			found[i], err = read(ctx)
			return err
		})
	}
	if err := group.Wait(); err != nil {
		return nil, err
	}

	volumes := []Volume{}
	for _, v := range found {
		if v != nil {
			volumes = append(volumes, *v)
		}
	}
	slices.SortFunc(volumes, func(a, b Volume) int { return strings.Compare(a.String(), b.String()) })
	return volumes, nil
}

// String returns where the volume is stored.
func (v Volume) String() string { return v.Place.String() + "/" + v.Name }

func (l *lister) addImages(ctx context.Context, p pool.Detail) error {
	reader := images.New(l.objects)
	namespaces, err := reader.Namespaces(ctx, p.Name)
	if err != nil {
		return err
	}
	for _, namespace := range append(namespaces, "") {
		list, err := reader.List(ctx, images.Location{Pool: p.Name, Namespace: namespace})
		if err != nil {
			return err
		}
		for _, image := range list {
			if !image.Trashed && !slices.Contains(l.Skip, image.Name) {
				l.reads = append(l.reads, func(ctx context.Context) (*Volume, error) { return l.readImage(ctx, p.ID, image) })
			}
		}
	}
	return nil
}

func (l *lister) readImage(ctx context.Context, poolID int, image images.Image) (*Volume, error) {
	entry, found, err := journal.ReadVolume(ctx, l.objects, journal.Location(image.Location), image.Name)
	if err != nil || !found {
		return nil, err
	}
	details, found, err := images.New(l.objects).Details(ctx, image, l.pools)
	if err != nil || !found {
		return nil, err
	}

	v := &Volume{
		Place: Place{Pool: image.Pool, RadosNamespace: image.Namespace}, Volume: entry, Name: image.Name, PlaceID: int64(poolID),
		Size: details.Size, DataPool: details.DataPool, Content: details.Content,
	}
	v.setOwner(details.Metadata)
	return v, nil
}

// setOwner takes the PVC from the metadata, unless that is of another volume: a clone inherits the metadata of its source.
func (v *Volume) setOwner(metadata map[string]string) {
	if metadata[keyPV] == v.Request && metadata[keyNamespace] != "" {
		v.Namespace = metadata[keyNamespace]
		v.PVC = metadata[keyPVC]
	}
}

func (l *lister) addSubvolumes(ctx context.Context, pools []pool.Detail) error {
	all, err := fs.New(l.ceph).Dump(ctx)
	if err != nil {
		return err
	}

	// A filesystem that a rebuild of the mons could not recover still has its volumes in its pools.
	for _, p := range pools {
		name := p.Applications[fs.Application]["metadata"]
		if name != "" && all.Find(name) == nil && !slices.Contains(l.Skip, name) {
			return fmt.Errorf("filesystem %s was deleted or has not been recovered, but its pool %s exists", name, p.Name)
		}
	}

	for _, f := range all.Filesystems {
		name := f.MDSMap.FSName
		if slices.Contains(l.Skip, name) || f.MDSMap.NeverServed() {
			continue
		}
		// A request for such a filesystem would hang, and delay those for all others.
		if !f.MDSMap.Serving() {
			return fmt.Errorf("filesystem %s has no active MDS", name)
		}

		groups, err := fs.Groups(ctx, l.ceph, name)
		if err != nil {
			return err
		}
		for _, group := range groups {
			g := fs.Group{FS: name, Name: group}
			subvolumes, err := g.Subvolumes(ctx, l.ceph)
			if err != nil {
				return err
			}
			for _, subvolume := range subvolumes {
				if slices.Contains(l.Skip, subvolume) {
					continue
				}
				l.reads = append(l.reads, func(ctx context.Context) (*Volume, error) { return l.readSubvolume(ctx, f, g, subvolume) })
			}
		}
	}
	return nil
}

func (l *lister) readSubvolume(ctx context.Context, f fs.Filesystem, g fs.Group, name string) (*Volume, error) {
	entry, found, err := l.findEntry(ctx, l.pools[f.MDSMap.MetadataPool], name)
	if err != nil || !found {
		return nil, err
	}

	// An unfinished clone holds no data of its own, and a deleted subvolume remains only for its snapshots.
	info, err := g.Subvolume(ctx, l.ceph, name)
	if ceph.Again(err) || ceph.NotFound(err) {
		return nil, nil
	}
	if err != nil || info.State != "complete" {
		return nil, err
	}
	metadata, err := g.Metadata(ctx, l.ceph, name)
	if err != nil {
		return nil, err
	}

	v := &Volume{
		Place: Place{Filesystem: g.FS, Group: g.Name}, Volume: entry, Name: name, PlaceID: int64(f.ID),
		Size: uint64(max(info.Quota, 0)), DataPool: info.DataPool, Path: info.Path,
	}
	v.setOwner(metadata)
	return v, nil
}

func (l *lister) findEntry(ctx context.Context, metadataPool, subvolume string) (journal.Volume, bool, error) {
	for _, namespace := range append([]string{journal.DefaultCephFSNamespace}, l.JournalNamespaces...) {
		entry, found, err := journal.ReadVolume(ctx, l.objects, journal.Location{Pool: metadataPool, Namespace: namespace}, subvolume)
		if err != nil || found {
			return entry, found, err
		}
	}
	return journal.Volume{}, false, nil
}
