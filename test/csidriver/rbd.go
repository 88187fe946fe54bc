package main

import (
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"sync"
	"syscall"

	"github.com/ceph/go-ceph/rados"
	"github.com/ceph/go-ceph/rbd"
	"github.com/container-storage-interface/spec/lib/go/csi"
)

const (
	tempSuffix = "-temp"
	keyMounter = "csi.ceph.com/mounter"
)

// rbdBackend lays out images as ceph-csi does, but never flattens one. A snapshot is a clone of its volume
// with one RBD snapshot, and a clone of a volume goes through the intermediate image NAME-temp.
type rbdBackend struct {
	// kernel selects krbd.
	kernel  bool
	exports sync.Map // staging path to a channel that closes when its export exits
}

func (*rbdBackend) validate(c *csi.VolumeCapability) error {
	if mode := c.GetAccessMode().GetMode(); mode != csi.VolumeCapability_AccessMode_SINGLE_NODE_WRITER {
		return unsupported("RBD volumes with access mode " + mode.String())
	}
	if fsType := c.GetMount().GetFsType(); fsType != "" && fsType != "ext4" {
		return unsupported("the file system " + fsType)
	}
	return nil
}

func (*rbdBackend) locate(c *cluster, parameters map[string]string) (int64, error) {
	id, err := c.GetPoolByName(parameters["pool"])
	if err != nil {
		return 0, fmt.Errorf("looking up pool %q: %w", parameters["pool"], err)
	}
	return id, nil
}

// withPool calls f with the pool and RADOS namespace of h.
func (c *cluster) withPool(h handle, f func(*rados.IOContext) error) error {
	if err := c.withObjects(h.location, c.RBD.RadosNamespace, f); err != nil {
		return fmt.Errorf("image %s: %w", h.name(), err)
	}
	return nil
}

func (c *cluster) withImage(h handle, f func(*rbd.Image) error) error {
	return c.withPool(h, func(pool *rados.IOContext) error { return withImage(pool, h.name(), f) })
}

func withImage(pool *rados.IOContext, name string, f func(*rbd.Image) error) error {
	image, err := rbd.OpenImage(pool, name, rbd.NoSnapshot)
	if err != nil {
		return err
	}
	return errors.Join(f(image), image.Close())
}

func (b *rbdBackend) create(c *cluster, v newVolume) (map[string]string, error) {
	options := rbd.NewRbdImageOptions()
	defer options.Destroy()
	if names := v.parameters["imageFeatures"]; names != "" {
		if err := options.SetUint64(rbd.ImageOptionFeatures, uint64(rbd.FeatureSetFromNames(strings.Split(names, ",")))); err != nil {
			return nil, err
		}
	}
	if pool := v.parameters["dataPool"]; pool != "" {
		if err := options.SetString(rbd.ImageOptionDataPool, pool); err != nil {
			return nil, err
		}
	}
	attributes := map[string]string{"imageName": v.name(), "journalPool": v.parameters["pool"]}
	if c.RBD.RadosNamespace != "" {
		attributes["radosNamespace"] = c.RBD.RadosNamespace
	}
	return attributes, c.withPool(v.handle, func(pool *rados.IOContext) error {
		if err := (journal{pool}).add(v.handle, v.request, map[string]string{keyOwner: v.parameters[keyNamespace]}); err != nil {
			return err
		}
		if err := b.createImage(c, pool, v, options); err != nil {
			return err
		}
		metadata := maps.Clone(v.parameters)
		metadata[keyMounter] = "rbd"
		return recordImage(pool, v.handle, metadata)
	})
}

func (b *rbdBackend) createImage(c *cluster, pool *rados.IOContext, v newVolume, options *rbd.ImageOptions) error {
	if v.source == nil {
		return ignoreErrno(rbd.CreateImage(pool, v.name(), uint64(v.size), options), syscall.EEXIST)
	}
	from := v.source.name()
	if err := c.withPool(*v.source, func(fromPool *rados.IOContext) error {
		if v.source.prefix == snapshotPrefix {
			return clone(fromPool, from, from, pool, v.name(), options)
		}
		if err := cloneNow(fromPool, from, pool, v.name()+tempSuffix, options); err != nil {
			return err
		}
		return cloneNow(pool, v.name()+tempSuffix, pool, v.name(), options)
	}); err != nil {
		return err
	}
	return b.resize(c, v.handle, v.size)
}

// recordImage puts an image's ID into the journal, and the names of its Kubernetes objects into its metadata. Those that a
// clone has inherited are removed.
func recordImage(pool *rados.IOContext, h handle, parameters map[string]string) error {
	return withImage(pool, h.name(), func(image *rbd.Image) error {
		id, err := image.GetId()
		if err != nil {
			return err
		}
		_, prefix, _ := h.journalNames()
		err = pool.SetOmap(prefix+h.uuid, map[string][]byte{keyImageID: []byte(id)})

		for _, key := range slices.Concat(volumeKeys, snapshotKeys, []string{keyMounter}) {
			if value := parameters[key]; value != "" {
				err = errors.Join(err, image.SetMetadata(key, value))
			} else {
				err = errors.Join(err, ignoreErrno(image.RemoveMetadata(key), syscall.ENOENT))
			}
		}
		return err
	})
}

func (*rbdBackend) snapshot(c *cluster, volume, snapshot handle, r *csi.CreateSnapshotRequest) (int64, error) {
	options := rbd.NewRbdImageOptions()
	defer options.Destroy()
	var size uint64
	err := c.withPool(volume, func(pool *rados.IOContext) error {
		if err := cloneNow(pool, volume.name(), pool, snapshot.name(), options); err != nil {
			return err
		}
		owner, err := journal{pool}.value(volume, keyOwner)
		if err != nil {
			return err
		}
		if err := (journal{pool}).add(snapshot, r.GetName(), map[string]string{keySource: volume.name(), keyOwner: owner}); err != nil {
			return err
		}
		if err := recordImage(pool, snapshot, r.GetParameters()); err != nil {
			return err
		}
		return withImage(pool, snapshot.name(), func(image *rbd.Image) (err error) {
			if _, err = image.CreateSnapshot(snapshot.name()); ignoreErrno(err, syscall.EEXIST) == nil {
				size, err = image.GetSize()
			}
			return err
		})
	})
	return int64(size), err
}

func clone(fromPool *rados.IOContext, from, snapshot string, pool *rados.IOContext, name string, options *rbd.ImageOptions) error {
	// Format 2 clones need no protected snapshot.
	if err := options.SetUint64(rbd.ImageOptionCloneFormat, 2); err != nil {
		return err
	}
	return ignoreErrno(rbd.CloneImage(fromPool, from, snapshot, pool, name, options), syscall.EEXIST)
}

// cloneNow clones an image through a snapshot that it then removes. Ceph keeps that until the clone is gone.
func cloneNow(fromPool *rados.IOContext, from string, pool *rados.IOContext, name string, options *rbd.ImageOptions) error {
	return withImage(fromPool, from, func(source *rbd.Image) error {
		if _, err := source.CreateSnapshot(name); ignoreErrno(err, syscall.EEXIST) != nil {
			return err
		}
		if err := clone(fromPool, from, name, pool, name, options); err != nil {
			return err
		}
		return source.GetSnapshot(name).Remove()
	})
}

func (*rbdBackend) resize(c *cluster, volume handle, size int64) error {
	return c.withImage(volume, func(image *rbd.Image) error {
		current, err := image.GetSize()
		if err != nil || current >= uint64(size) {
			return err
		}
		return image.Resize(uint64(size))
	})
}

func (*rbdBackend) remove(c *cluster, h handle) error {
	return ignoreErrno(c.withPool(h, func(pool *rados.IOContext) error {
		if h.prefix == snapshotPrefix {
			err := withImage(pool, h.name(), func(image *rbd.Image) error { return image.GetSnapshot(h.name()).Remove() })
			if ignoreErrno(err, syscall.ENOENT) != nil {
				return err
			}
		}
		for _, name := range []string{h.name(), h.name() + tempSuffix} {
			if err := c.trash(pool, name); ignoreErrno(err, syscall.ENOENT) != nil {
				return err
			}
		}
		return journal{pool}.remove(h)
	}), syscall.ENOENT)
}

// trash moves an image to the trash and leaves its removal to the mgr, which retries until it has no clones.
func (c *cluster) trash(pool *rados.IOContext, name string) error {
	if err := rbd.GetImage(pool, name).Trash(0); ignoreErrno(err, syscall.ENOENT) != nil {
		return err
	}
	poolName, err := pool.GetPoolName()
	if err != nil {
		return err
	}
	trashed, err := rbd.GetTrashList(pool)
	for _, image := range trashed {
		if image.Name == name {
			return c.mgr("rbd task add trash remove", arguments{"image_id_spec": path.Join(poolName, c.RBD.RadosNamespace, image.Id)}, nil)
		}
	}
	return err
}
