package images

import (
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/castellan-storage/castellan/internal/ceph"
)

// Sizes in Ceph's encoding, in bytes.
const (
	// headerSize is that of the start of a structure: its version, the oldest version that can decode it, and its length.
	headerSize = 1 + 1 + 4
	poolIDSize = 8
)

// String formats the location as rbd does: pool or pool/namespace.
func (p Location) String() string { return path.Join(p.Pool, p.Namespace) }

// Image identifies an image.
type Image struct {
	Location
	ID, Name string
	Trashed  bool
}

// String formats the image for messages.
func (i Image) String() string {
	name := i.Location.String() + "/" + i.Name
	if i.Trashed {
		return name + " (in the trash)"
	}
	return name
}

// optionalOmap reads the omap of an object that librbd creates on first use. A missing object is no error.
func (r Reader) optionalOmap(ctx context.Context, at Location, object string) (map[string][]byte, error) {
	kv, err := r.objects.Omap(ctx, at.object(object))
	if ceph.IgnoreNotFound(err) != nil {
		return nil, fmt.Errorf("reading %s of %s: %w", object, at, err)
	}
	return kv, nil
}

// Namespaces lists the RBD namespaces of a replicated pool, sorted, without the default one.
func (r Reader) Namespaces(ctx context.Context, pool string) ([]string, error) {
	omap, err := r.optionalOmap(ctx, Location{Pool: pool}, "rbd_namespace")
	if err != nil {
		return nil, err
	}

	var names []string
	for key := range omap {
		if name, ok := strings.CutPrefix(key, keyName); ok {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names, nil
}

// List returns the images of a location, including those in the trash, sorted by name.
func (r Reader) List(ctx context.Context, at Location) ([]Image, error) {
	names, err := r.Names(ctx, at)
	if ceph.IgnoreNotFound(err) != nil {
		return nil, err
	}
	trash, err := r.optionalOmap(ctx, at, "rbd_trash")
	if err != nil {
		return nil, err
	}

	var list []Image
	for id, name := range names {
		list = append(list, Image{Location: at, ID: id, Name: name})
	}

	for key, value := range trash {
		id, ok := strings.CutPrefix(key, keyID)
		if !ok {
			continue
		}
		// cls::rbd::TrashImageSpec: the header, the source in one byte, the name.
		const nameOffset = headerSize + 1
		name, err := decodeString(value[min(nameOffset, len(value)):])
		if err != nil {
			return nil, fmt.Errorf("reading image %s in the trash of %s: %w", id, at, err)
		}
		list = append(list, Image{Location: at, ID: id, Name: name, Trashed: true})
	}

	slices.SortFunc(list, func(a, b Image) int { return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.ID, b.ID)) })
	return list, nil
}

// Links are an image's references to data that is stored elsewhere. Pools are IDs, -1 for none.
type Links struct {
	DataPool                  int
	ParentPool                int
	ParentNamespace, ParentID string
}

// Links reads an image's header. An image whose removal was interrupted may have none, and then
// has no links.
func (r Reader) Links(ctx context.Context, image Image) (Links, error) {
	links := Links{DataPool: -1, ParentPool: -1}
	header, err := r.optionalOmap(ctx, image.Location, "rbd_header."+image.ID)
	if err != nil {
		return links, err
	}

	if raw, ok := header["data_pool_id"]; ok {
		if len(raw) != poolIDSize {
			return links, fmt.Errorf("reading the data pool of %s: %w", image, errFormat)
		}
		links.DataPool = int(binary.LittleEndian.Uint64(raw))
	}

	if raw, ok := header["parent"]; ok {
		dec := &decoder{rest: raw}
		links.ParentPool, links.ParentNamespace, links.ParentID = dec.parent()
		if dec.failed {
			return links, fmt.Errorf("reading the parent of %s: %w", image, errFormat)
		}
	}
	return links, nil
}

// parent reads cls_rbd_parent: the header, the pool, the namespace (since version 2) and the image ID.
func (d *decoder) parent() (pool int, namespace, imageID string) {
	version, _ := d.header()
	pool = int(binary.LittleEndian.Uint64(d.take(poolIDSize)))
	if version >= 2 {
		namespace = d.text()
	}
	return pool, namespace, d.text()
}

// IsBookkeeping reports whether an object is one that librbd, the mgr or Ceph CSI leave in a pool
// after its last image was removed.
func IsBookkeeping(object string) bool {
	switch object {
	case directory, groupDirectory, mirroring, "rbd_info", "rbd_trash", "rbd_namespace", "rbd_children", "rbd_task",
		"rbd_mirror_leader", "rbd_mirror_snapshot_schedule", "rbd_trash_purge_schedule", MirroringRecord:
		return true
	}
	prefixes := []string{"rbd_mirror_instance.", "csi.volumes.", "csi.snaps.", "csi.groups."}
	return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(object, prefix) })
}
