// Package provisioned lists the volumes that Ceph CSI has created, from what it records in Ceph. It needs no
// PersistentVolume, so that a restore can create those again.
//
// The journal has the name of each volume's PersistentVolume and the namespace of its PVC. The PVC's name is only in the
// metadata of the image or subvolume, which ceph-csi writes by default since v3.17. Any node can write both, so nothing
// in a Volume is trusted.
package provisioned

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/fs"
	"github.com/castellan-storage/castellan/internal/ceph/images"
	"github.com/castellan-storage/castellan/internal/ceph/journal"
	"github.com/castellan-storage/castellan/internal/ceph/pool"
	"github.com/castellan-storage/castellan/internal/csi/handle"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/progress"
)

// Keys of the metadata of an image or subvolume.
const (
	keyPVC       = "csi.storage.k8s.io/pvc/name"
	keyNamespace = "csi.storage.k8s.io/pvc/namespace"
	keyPV        = "csi.storage.k8s.io/pv/name"
)

// maxSampled limits the images of one listing whose objects are sampled, which takes up to 256 requests for each.
const maxSampled = 64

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
	// Used is in bytes. Written is the latest write that is known, and there may have been later ones: see images.Reader.Sample
	// and fs.SubvolumeInfo. A time that is not known is zero.
	Used             uint64
	Created, Written time.Time
	// UseUnknown is true for an image that was not sampled. Its Used is 0, and Written is the time of its first object.
	UseUnknown bool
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
	// Except has the volumes that are not read, each as its UUID or as in Volume.String.
	Except []string
	// UUIDs and Claim select the volumes that have one of these UUIDs or that recorded PVC. A Claim without a name stands for
	// all PVCs of its namespace. If both are empty, all volumes are selected.
	UUIDs []string
	Claim types.NamespacedName
	// NoContent leaves out Volume.Content, and NoSample the use of images.
	NoContent, NoSample bool
	// IgnoreDeleted skips the pools of a filesystem that does not exist. After a rebuild of the mons, they may hold volumes.
	IgnoreDeleted bool
	// JournalNamespaces has the RADOS namespaces of the filesystems' journals, in addition to the default one.
	JournalNamespaces []string
}

// List returns the selected volumes of all pools and filesystems, sorted by place and name. It fails if any read does, and then
// also returns the subvolumes that it has read, because reading those again is slow.
func List(ctx context.Context, commander ceph.Commander, query Query) ([]Volume, error) {
	volumes := lister{
		Query: query, ceph: commander, objects: ceph.ObjectsOf(commander),
		except: sets.New(query.Except...), uuids: sets.New(query.UUIDs...),
	}
	if volumes.objects == nil {
		return nil, errors.New("this connection cannot read objects")
	}

	pools, err := pool.New(commander).List(ctx)
	if err != nil {
		return nil, err
	}
	volumes.pools = pool.NamesByID(pools)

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

// lister works in two phases. addImages and addSubvolumes list the names, and readAll reads those that may be selected.
type lister struct {
	Query
	ceph          ceph.Commander
	objects       ceph.Objects
	except, uuids sets.Set[string]
	// pools has the names of all pools by ID.
	pools              map[int]string
	images, subvolumes []candidate
}

// candidate is an image or subvolume that may be a selected volume.
type candidate struct {
	Volume
	// imageID is that of an image, and metadataPool that of a subvolume's filesystem.
	imageID, metadataPool string
	// selected is set once the volume has been read in full. details then has the header of an image.
	selected bool
	details  images.Details
}

// mayBeSelected reports whether the name of a volume leaves it open that the query selects it.
func (l *lister) mayBeSelected(v Volume) bool {
	uuid := UUIDOf(v.Name)
	byUUIDAlone := len(l.UUIDs) > 0 && l.Claim.Namespace == ""
	return !l.except.HasAny(uuid, v.String()) && (!byUUIDAlone || l.uuids.Has(uuid))
}

// selects completes mayBeSelected for a volume whose recorded PVC has been read.
func (l *lister) selects(v Volume) bool {
	if l.Claim.Namespace == "" || l.uuids.Has(UUIDOf(v.Name)) {
		return true
	}
	claim := v.Claim()
	return claim == types.NamespacedName{Namespace: l.Claim.Namespace, Name: cmp.Or(l.Claim.Name, claim.Name)}
}

// UUIDOf returns the end of the name or handle of a volume, where the drivers put its UUID.
func UUIDOf(name string) string { return name[max(len(name)-handle.UUIDLen, 0):] }

func (l *lister) readAll(ctx context.Context) ([]Volume, error) {
	subvolumes, err := l.readSelected(ctx, fs.ParallelCommands, l.subvolumes, l.readSubvolume)
	if err != nil {
		return sorted(subvolumes), err
	}
	images, err := l.readSelected(ctx, ceph.ParallelReads, l.images, l.readImage)
	if err != nil {
		return sorted(subvolumes), err
	}

	if !l.NoSample {
		l.sample(ctx, images)
	}
	return sorted(append(subvolumes, images...)), ctx.Err()
}

// readSelected returns the candidates that read has selected, even after an error.
func (l *lister) readSelected(ctx context.Context, parallel int, all []candidate, read func(context.Context, *candidate) error) ([]candidate, error) {
	all = slices.DeleteFunc(all, func(c candidate) bool { return !l.mayBeSelected(c.Volume) })
	err := progress.Each(ctx, parallel, all, func(ctx context.Context, c *candidate) error {
		err := read(ctx, c)
		if err != nil && slices.ContainsFunc(l.Skip, func(skipped string) bool { return path.Base(skipped) == c.Name }) {
			return nil
		}
		return err
	})
	return slices.DeleteFunc(all, func(c candidate) bool { return !c.selected }), err
}

func sorted(found []candidate) []Volume {
	volumes := []Volume{}
	for _, c := range found {
		volumes = append(volumes, c.Volume)
	}
	slices.SortFunc(volumes, func(a, b Volume) int { return strings.Compare(a.String(), b.String()) })
	return volumes
}

// sample sets the use and the last write of images. They help a user to choose between the volumes of one PVC, so in a long list
// only such volumes are sampled. No decision depends on the result, so a failed read only leaves the use unknown.
func (l *lister) sample(ctx context.Context, all []candidate) {
	perClaim := map[types.NamespacedName]int{}
	for _, c := range all {
		perClaim[c.Claim()]++
	}

	var chosen []*candidate
	for i := range all {
		if len(all) <= maxSampled || perClaim[all[i].Claim()] > 1 {
			chosen = append(chosen, &all[i])
		}
	}

	chosen = chosen[:min(len(chosen), maxSampled)]
	for i, c := range chosen {
		progress.Report(ctx, progress.Count{Done: i, Total: len(chosen)})
		used, written, err := images.New(l.objects).Sample(ctx, c.details)
		if err != nil {
			return
		}
		c.Used = used
		c.Written = written
		c.UseUnknown = false
	}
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
				volume := Volume{Pool: image.Pool, RadosNamespace: image.Namespace, Name: image.Name, PlaceID: int64(detail.ID), UseUnknown: true}
				l.images = append(l.images, candidate{Volume: volume, imageID: image.ID})
			}
		}
	}
	return nil
}

// readImage does not select an image that has no journal entry, or is gone.
func (l *lister) readImage(ctx context.Context, c *candidate) error {
	image := images.Image{Pool: c.Pool, Namespace: c.RadosNamespace, ID: c.imageID, Name: c.Name}
	entry, found, err := journal.ReadVolume(ctx, l.objects, journal.Location(image.Location), image.Name)
	if err != nil || !found {
		return err
	}
	reader := images.New(l.objects)
	c.details, found, err = reader.Details(ctx, image, l.pools)
	if err != nil || !found {
		return err
	}

	c.setRecord(entry, c.details.Metadata)
	if !l.selects(c.Volume) {
		return nil
	}

	c.Size = c.details.Size
	c.DataPool = c.details.DataPool
	c.Created = c.details.Created
	c.Written, err = reader.Written(ctx, c.details, 0)
	if err == nil && !l.NoContent {
		c.Content, err = reader.Content(ctx, c.details)
	}
	c.selected = err == nil
	return err
}

// setRecord sets the journal's entry. It takes the PVC from the metadata, unless that is of another volume: a clone inherits the
// metadata of its source.
func (v *Volume) setRecord(entry journal.Volume, metadata map[string]string) {
	v.Volume = entry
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
				volume := Volume{Filesystem: name, Group: groupName, Name: subvolume, PlaceID: int64(filesystem.ID)}
				l.subvolumes = append(l.subvolumes, candidate{Volume: volume, metadataPool: l.pools[filesystem.MDSMap.MetadataPool]})
			}
		}
	}
	return nil
}

// readSubvolume does not select a subvolume that has no journal entry, or is not complete.
func (l *lister) readSubvolume(ctx context.Context, c *candidate) error {
	entry, found, err := l.findEntry(ctx, c.metadataPool, c.Name)
	if err != nil || !found {
		return err
	}

	group := fs.Group{FS: c.Filesystem, Name: c.Group}
	metadata, err := group.Metadata(ctx, l.ceph, c.Name)
	c.setRecord(entry, metadata)
	if err != nil || !l.selects(c.Volume) {
		return ignoreIncomplete(err)
	}

	info, err := group.Subvolume(ctx, l.ceph, c.Name)
	if err != nil || info.State != "complete" {
		return ignoreIncomplete(err)
	}

	c.Size = uint64(max(info.Quota, 0))
	c.DataPool = info.DataPool
	c.Path = info.Path
	c.Used = info.Used
	c.Created, _ = time.Parse(time.DateTime, info.Created) // it stays unknown otherwise
	c.Written, _ = time.Parse(time.DateTime, info.Changed)
	c.selected = true
	return nil
}

// ignoreIncomplete drops the errors for an unfinished clone, which holds no data of its own, and for a deleted subvolume, which
// remains only for its snapshots.
func ignoreIncomplete(err error) error {
	if ceph.Again(err) || ceph.NotFound(err) {
		return nil
	}
	return err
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
