// Package journal reads the omap journal that Ceph CSI drivers keep in RADOS, which has an entry
// for the UUID of each volume and snapshot.
//
// It is read-only and never lists a pool, since the UUID determines the object name.
package journal

import (
	"context"
	"fmt"
	"strings"

	"github.com/castellan-storage/castellan/internal/ceph"
)

// Names of objects and keys. They are the drivers' format on disk, the same in every
// release so far.
const (
	volumePrefix   = "csi.volume."
	snapshotPrefix = "csi.snap."

	keyName            = "csi.imagename"
	keyRequest         = "csi.volname"
	keyOwner           = "csi.volume.owner"
	keyKMS             = "csi.volume.encryptKMS"
	keyNFSCluster      = "csi.nfs.cluster"
	keySource          = "csi.source"
	keyBackingSnapshot = "csi.volume.backingsnapshotid"
)

// DefaultCephFSNamespace is the RADOS namespace of the journal in a filesystem's metadata pool, unless
// the client profile names another.
const DefaultCephFSNamespace = "csi"

// Omaps is the part of ceph.Objects that reading the journal needs.
type Omaps interface {
	Omap(ctx context.Context, at ceph.Object) (map[string][]byte, error)
}

// Location is a journal's pool and the client profile's optional RADOS namespace.
type Location struct {
	Pool, Namespace string
}

// VolumeEntry returns the journal object of an image or subvolume, whose name ends in the volume's
// UUID. It returns false for a name that is too short.
func VolumeEntry(at Location, name string) (ceph.Object, bool) {
	return entry(at, volumePrefix, name)
}

// entry returns the journal object for a name or handle, which ends in a UUID.
func entry(at Location, prefix, name string) (ceph.Object, bool) {
	const uuidLength = 36
	if len(name) < uuidLength {
		return ceph.Object{}, false
	}
	return ceph.Object{Pool: at.Pool, Namespace: at.Namespace, Name: prefix + name[len(name)-uuidLength:]}, true
}

// Volume is the entry of an image or subvolume.
type Volume struct {
	// Request is the name of its PersistentVolume. Namespace is the Kubernetes namespace of its PVC, or "".
	Request, Namespace string
	// KMS is the encryptionKMSID of a volume that the driver encrypts.
	KMS string
	// Exported is true for a subvolume of the NFS driver.
	Exported bool
}

// ReadVolume returns the entry of an image or subvolume, and false if the drivers have not created it as a volume.
func ReadVolume(ctx context.Context, objects Omaps, at Location, name string) (Volume, bool, error) {
	keys, err := read(ctx, objects, at, volumePrefix, name)
	if err != nil {
		return Volume{}, false, err
	}
	v := Volume{Request: string(keys[keyRequest]), Namespace: string(keys[keyOwner]), KMS: string(keys[keyKMS]), Exported: len(keys[keyNFSCluster]) > 0}

	// The entry was found by the UUID alone, so check that it is for this name. The first releases of the drivers
	// did not record the name, and always used the prefix "csi-vol-".
	recorded := string(keys[keyName])
	sameName := recorded == name || (recorded == "" && strings.HasPrefix(name, "csi-vol-"))
	return v, v.Request != "" && sameName, nil
}

// NFSCluster returns the NFS cluster in which the driver has exported a subvolume, or "".
func NFSCluster(ctx context.Context, objects Omaps, at Location, subvolume string) (string, error) {
	keys, err := read(ctx, objects, at, volumePrefix, subvolume)
	return string(keys[keyNFSCluster]), err
}

// Snapshot is a snapshot of a CephFS subvolume.
type Snapshot struct {
	Subvolume, Name string
}

// BackingSnapshot returns the snapshot that a read-only CephFS volume is served from. subvolume is the
// name in its PersistentVolume, which does not exist in Ceph for such a volume. The result is zero
// for any other volume, and if the journal lacks an entry.
func BackingSnapshot(ctx context.Context, objects Omaps, at Location, subvolume string) (Snapshot, error) {
	volume, err := read(ctx, objects, at, volumePrefix, subvolume)
	if err != nil {
		return Snapshot{}, err
	}
	snapshot, err := read(ctx, objects, at, snapshotPrefix, string(volume[keyBackingSnapshot]))
	if err != nil {
		return Snapshot{}, err
	}
	return Snapshot{Subvolume: string(snapshot[keySource]), Name: string(snapshot[keyName])}, nil
}

// read returns the keys of an entry, and none if it does not exist.
func read(ctx context.Context, objects Omaps, at Location, prefix, name string) (map[string][]byte, error) {
	object, ok := entry(at, prefix, name)
	if !ok {
		return map[string][]byte{}, nil
	}
	keys, err := objects.Omap(ctx, object)
	if ceph.IgnoreNotFound(err) != nil {
		return nil, fmt.Errorf("reading journal entry %s in pool %s: %w", object.Name, at.Pool, err)
	}
	return keys, nil
}
