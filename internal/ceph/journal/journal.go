// Package journal reads the omap journal that Ceph CSI drivers keep in each pool, which maps the
// UUID of a handle to the name of its image or group.
//
// It is read-only and never lists a pool, since the UUID determines the object name. It does not
// parse handles or RBD metadata.
package journal

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/castellan-storage/castellan/internal/ceph"
)

// Names of objects and keys. They are the drivers' format on disk, the same in every
// release so far.
const (
	volumePrefix = "csi.volume."
	groupPrefix  = "csi.volume.group."

	keyImage     = "csi.imagename"
	keyImageID   = "csi.imageid"
	keyGroup     = "csi.groupname"
	ownKeyPrefix = "csi."
)

// ErrUnfinished indicates that a volume or group is reserved but not yet created: its journal
// entry has no name.
var ErrUnfinished = errors.New("journal entry is reserved but has no name yet")

// Location is a journal's pool and the client profile's optional RADOS namespace.
type Location struct {
	Pool, Namespace string
}

// VolumeEntry returns the journal object of an image or subvolume, whose name ends in the volume's
// UUID. It returns false for a name that is too short.
func VolumeEntry(at Location, name string) (ceph.Object, bool) {
	const uuidLength = 36
	if len(name) < uuidLength {
		return ceph.Object{}, false
	}
	return ceph.Object{Pool: at.Pool, Namespace: at.Namespace, Name: volumePrefix + name[len(name)-uuidLength:]}, true
}

// Reader reads journals of one cluster.
type Reader struct{ objects ceph.Objects }

// New creates a Reader. It keeps no state.
func New(objects ceph.Objects) Reader { return Reader{objects} }

// Volume is the journal entry of a volume.
type Volume struct {
	// Image is the name of the RBD image, csi-vol-<uuid> unless a prefix was chosen.
	Image string
	// ImageID is RBD's id of the image; empty for volumes of old drivers.
	ImageID string
}

// Volume reads the entry of a volume. ENOENT: the pool or the entry does not exist.
func (r Reader) Volume(ctx context.Context, at Location, uuid string) (Volume, error) {
	kv, err := r.objects.Omap(ctx, ceph.Object{Pool: at.Pool, Namespace: at.Namespace, Name: volumePrefix + uuid})
	if err != nil {
		return Volume{}, fmt.Errorf("reading the journal of volume %s: %w", uuid, err)
	}
	v := Volume{Image: string(kv[keyImage]), ImageID: string(kv[keyImageID])}
	if v.Image == "" {
		return Volume{}, fmt.Errorf("reading the journal of volume %s in pool %s: %w", uuid, at.Pool, ErrUnfinished)
	}
	return v, nil
}

// Group is the journal entry of a volume group.
type Group struct {
	// Name is the name of the RBD group, csi-vol-group-<uuid> unless a prefix was
	// chosen.
	Name string
	// Volumes are the sorted member handles as passed to the driver. The RBD group is
	// authoritative: entries can be stale or missing if a driver was interrupted.
	Volumes []string
}

// Group reads the entry of a volume group. ENOENT: the pool or the entry does not
// exist.
func (r Reader) Group(ctx context.Context, at Location, uuid string) (Group, error) {
	kv, err := r.objects.Omap(ctx, ceph.Object{Pool: at.Pool, Namespace: at.Namespace, Name: groupPrefix + uuid})
	if err != nil {
		return Group{}, fmt.Errorf("reading the journal of volume group %s: %w", uuid, err)
	}
	g := Group{Name: string(kv[keyGroup])}
	if g.Name == "" {
		return Group{}, fmt.Errorf("reading the journal of volume group %s in pool %s: %w", uuid, at.Pool, ErrUnfinished)
	}
	for key := range kv {
		if !strings.HasPrefix(key, ownKeyPrefix) {
			g.Volumes = append(g.Volumes, key)
		}
	}
	slices.Sort(g.Volumes)
	return g, nil
}
