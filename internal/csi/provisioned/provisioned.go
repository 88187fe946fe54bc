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
	"regexp"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/fs"
	"github.com/castellan-storage/castellan/internal/ceph/images"
	"github.com/castellan-storage/castellan/internal/ceph/journal"
	"github.com/castellan-storage/castellan/internal/ceph/pool"
	"github.com/castellan-storage/castellan/internal/csi/handle"
	"github.com/castellan-storage/castellan/internal/names"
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

// Volume is an RBD image or a CephFS subvolume that has an entry in the journal. The embedded journal.Volume supplies
// Request, the name of the PersistentVolume, and Namespace, that of the PVC.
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
	// PVC is the name of the PVC in Namespace that the driver has recorded, or "". It is the volume's first PVC, unless the
	// driver runs with generateOMapInfo.
	PVC string
	// Used is in bytes. Written is the latest write that is known, and there may have been later ones: see images.Details
	// and fs.SubvolumeInfo. A time that is not known is zero.
	Used             uint64
	Created, Written time.Time
}

// primeName matches the PVC for which a populator, such as VolSync's or CDI's, has a volume created. The populator then
// binds that volume to the user's PVC.
var primeName = regexp.MustCompile(`^(vs-)?prime-[0-9a-f-]{36}$`)

// Claim returns the recorded PVC. A part that is not recorded, is invalid or is only a populator's, is "".
func (v Volume) Claim() types.NamespacedName {
	claim := types.NamespacedName{Namespace: v.Namespace, Name: v.PVC}
	if names.ValidKey(claim) && !primeName.MatchString(v.PVC) {
		return claim
	}

	// The name "any" is a placeholder, so that only the namespace is validated.
	if names.ValidKey(types.NamespacedName{Namespace: v.Namespace, Name: "any"}) {
		return types.NamespacedName{Namespace: v.Namespace}
	}
	return types.NamespacedName{}
}

// IsAt reports whether a text is the volume's name, its place, or both as String joins them.
func (v Volume) IsAt(text string) bool {
	return text == v.Name || text == v.Place.String() || text == v.String()
}

// Query selects volumes.
type Query struct {
	// Skip names pools and filesystems that are not read at all. It may also name images and subvolumes: those are still
	// read, but an error leaves them out instead of failing the listing.
	Skip []string
	// Except has the UUIDs of the volumes that are not read.
	Except []string
	// IgnoreDeleted skips the pools of a filesystem that does not exist. After a rebuild of the mons, they may hold volumes.
	IgnoreDeleted bool
	// JournalNamespaces has the RADOS namespaces of the filesystems' journals, in addition to the default one.
	JournalNamespaces []string
}

// List returns the volumes of all pools and filesystems, sorted by place and name. It fails if any read does.
func List(ctx context.Context, commander ceph.Commander, query Query) ([]Volume, error) {
	volumes := lister{Query: query, ceph: commander, objects: ceph.ObjectsOf(commander), pools: map[int]string{}, except: sets.New(query.Except...)}
	if volumes.objects == nil {
		return nil, errors.New("this connection cannot read objects")
	}

	pools, err := pool.New(commander).List(ctx)
	if err != nil {
		return nil, err
	}
	for _, p := range pools {
		volumes.pools[p.ID] = p.Name
	}

	// The filesystems come first, because they are the last to become available after an outage.
	if err := volumes.addSubvolumes(ctx, pools); err != nil {
		return nil, err
	}
	for _, p := range pools {
		if p.Type == pool.TypeReplicated && p.HasApplication("rbd") && !slices.Contains(query.Skip, p.Name) {
			if err := volumes.addImages(ctx, p); err != nil {
				return nil, err
			}
		}
	}
	return volumes.readAll(ctx)
}

// lister works in two phases. addImages and addSubvolumes list the names and queue a read for each, and readAll runs
// those reads in parallel.
type lister struct {
	Query
	ceph    ceph.Commander
	objects ceph.Objects
	except  sets.Set[string]
	// pools has the names of all pools by ID.
	pools map[int]string
	// reads has a function for each image and subvolume. It returns nil for one that is no volume.
	reads []func(context.Context) (*Volume, error)
}

// add queues the read of the image or subvolume with this name, honoring Query.Except and Query.Skip.
func (l *lister) add(name string, read func(context.Context) (*Volume, error)) {
	if l.except.Has(UUIDOf(name)) {
		return
	}

	l.reads = append(l.reads, func(ctx context.Context) (*Volume, error) {
		v, err := read(ctx)
		if err != nil && slices.ContainsFunc(l.Skip, func(skipped string) bool { return path.Base(skipped) == name }) {
			return nil, nil
		}
		return v, err
	})
}

// UUIDOf returns the end of the name or handle of a volume, where the drivers put its UUID.
func UUIDOf(name string) string { return name[max(len(name)-handle.UUIDLen, 0):] }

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

func (l *lister) addImages(ctx context.Context, detail pool.Detail) error {
	reader := images.New(l.objects)
	namespaces, err := reader.Namespaces(ctx, detail.Name)
	if err != nil {
		return err
	}

	for _, namespace := range append(namespaces, "") { // "" is the default namespace
		list, err := reader.List(ctx, images.Location{Pool: detail.Name, Namespace: namespace})
		if err != nil {
			return err
		}
		for _, image := range list {
			if !image.Trashed {
				l.add(image.Name, func(ctx context.Context) (*Volume, error) { return l.readImage(ctx, detail.ID, image) })
			}
		}
	}
	return nil
}

// readImage returns nil if the image has no journal entry, or is gone.
func (l *lister) readImage(ctx context.Context, poolID int, image images.Image) (*Volume, error) {
	entry, found, err := journal.ReadVolume(ctx, l.objects, journal.Location(image.Location), image.Name)
	if err != nil || !found {
		return nil, err
	}
	details, found, err := images.New(l.objects).Details(ctx, image, l.pools)
	if err != nil || !found {
		return nil, err
	}

	volume := &Volume{
		Pool: image.Pool, RadosNamespace: image.Namespace, Volume: entry, Name: image.Name, PlaceID: int64(poolID),
		Size: details.Size, DataPool: details.DataPool, Content: details.Content,
		Used: details.Used, Created: details.Created, Written: details.Written,
	}
	volume.setOwner(details.Metadata)
	return volume, nil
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
		if name != "" && all.Find(name) == nil && !l.IgnoreDeleted && !slices.Contains(l.Skip, name) {
			return fmt.Errorf("filesystem %s was deleted or has not been recovered, but its pool %s exists", name, p.Name)
		}
	}

	for _, filesystem := range all.Filesystems {
		name := filesystem.MDSMap.FSName
		if slices.Contains(l.Skip, name) || filesystem.MDSMap.NeverServed() {
			continue
		}
		// A request to a filesystem without an active MDS would hang, and delay the requests to all others.
		if !filesystem.MDSMap.Serving() {
			return fmt.Errorf("filesystem %s has no active MDS", name)
		}

		groups, err := fs.Groups(ctx, l.ceph, name)
		if err != nil {
			return err
		}
		for _, groupName := range groups {
			group := fs.Group{FS: name, Name: groupName}
			subvolumes, err := group.Subvolumes(ctx, l.ceph)
			if err != nil {
				return err
			}
			for _, subvolume := range subvolumes {
				l.add(subvolume, func(ctx context.Context) (*Volume, error) { return l.readSubvolume(ctx, filesystem, group, subvolume) })
			}
		}
	}
	return nil
}

// readSubvolume returns nil if the subvolume has no journal entry, or is not complete.
func (l *lister) readSubvolume(ctx context.Context, filesystem fs.Filesystem, group fs.Group, name string) (*Volume, error) {
	entry, found, err := l.findEntry(ctx, l.pools[filesystem.MDSMap.MetadataPool], name)
	if err != nil || !found {
		return nil, err
	}

	// An unfinished clone holds no data of its own, and a deleted subvolume remains only for its snapshots.
	info, err := group.Subvolume(ctx, l.ceph, name)
	if ceph.Again(err) || ceph.NotFound(err) {
		return nil, nil
	}
	if err != nil || info.State != "complete" {
		return nil, err
	}

	metadata, err := group.Metadata(ctx, l.ceph, name)
	if err != nil {
		return nil, err
	}

	volume := &Volume{
		Filesystem: group.FS, Group: group.Name, Volume: entry, Name: name, PlaceID: int64(filesystem.ID),
		Size: uint64(max(info.Quota, 0)), DataPool: info.DataPool, Path: info.Path, Used: info.Used,
	}
	volume.Created, _ = time.Parse(time.DateTime, info.Created) // it stays unknown otherwise
	volume.Written, _ = time.Parse(time.DateTime, info.Changed)
	volume.setOwner(metadata)
	return volume, nil
}

// findEntry looks for a subvolume's journal entry in each RADOS namespace that may hold the journal.
func (l *lister) findEntry(ctx context.Context, metadataPool, subvolume string) (journal.Volume, bool, error) {
	for _, namespace := range append([]string{journal.DefaultCephFSNamespace}, l.JournalNamespaces...) {
		entry, found, err := journal.ReadVolume(ctx, l.objects, journal.Location{Pool: metadataPool, Namespace: namespace}, subvolume)
		if err != nil || found {
			return entry, found, err
		}
	}
	return journal.Volume{}, false, nil
}
