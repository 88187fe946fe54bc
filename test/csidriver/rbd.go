package main

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"syscall"

	"github.com/ceph/go-ceph/rados"
	"github.com/ceph/go-ceph/rbd"
	"github.com/container-storage-interface/spec/lib/go/csi"
)

// rbdBackend stores each volume and each snapshot in its own RBD image. Copies
// are flattened at once, so images can be deleted in any order.
type rbdBackend struct {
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
	name, err := c.GetPoolByID(h.location)
	if err != nil {
		return fmt.Errorf("looking up pool %d: %w", h.location, err)
	}
	pool, err := c.OpenIOContext(name)
	if err == nil {
		defer pool.Destroy()
		pool.SetNamespace(c.RBD.RadosNamespace)
		err = f(pool)
	}
	if err != nil {
		return fmt.Errorf("image %s/%s: %w", name, h.name(), err)
	}
	return nil
}

func (c *cluster) withImage(h handle, f func(*rados.IOContext, *rbd.Image) error) error {
	return c.withPool(h, func(pool *rados.IOContext) error {
		image, err := rbd.OpenImage(pool, h.name(), rbd.NoSnapshot)
		if err != nil {
			return err
		}
		return errors.Join(f(pool, image), image.Close())
	})
}

func (b *rbdBackend) create(c *cluster, volume handle, source *handle, size int64, parameters map[string]string) (map[string]string, error) {
	options := rbd.NewRbdImageOptions()
	defer options.Destroy()
	if names := parameters["imageFeatures"]; names != "" {
		if err := options.SetUint64(rbd.ImageOptionFeatures, uint64(rbd.FeatureSetFromNames(strings.Split(names, ",")))); err != nil {
			return nil, err
		}
	}
	if pool := parameters["dataPool"]; pool != "" {
		if err := options.SetString(rbd.ImageOptionDataPool, pool); err != nil {
			return nil, err
		}
	}
	attributes := map[string]string{"imageName": volume.name(), "journalPool": parameters["pool"]}
	if c.RBD.RadosNamespace != "" {
		attributes["radosNamespace"] = c.RBD.RadosNamespace
	}
	if source == nil {
		return attributes, c.withPool(volume, func(pool *rados.IOContext) error {
			return ignoreErrno(rbd.CreateImage(pool, volume.name(), uint64(size), options), syscall.EEXIST)
		})
	}
	if _, err := c.copyImage(*source, volume, options); err != nil {
		return nil, err
	}
	return attributes, b.resize(c, volume, size)
}

func (*rbdBackend) snapshot(c *cluster, volume, snapshot handle) (int64, error) {
	options := rbd.NewRbdImageOptions()
	defer options.Destroy()
	size, err := c.copyImage(volume, snapshot, options)
	return int64(size), err
}

// copyImage makes a point-in-time copy through a temporary snapshot and returns its size.
func (c *cluster) copyImage(from, to handle, options *rbd.ImageOptions) (size uint64, err error) {
	// Format 2 clones need no protected snapshot.
	if err := options.SetUint64(rbd.ImageOptionCloneFormat, 2); err != nil {
		return 0, err
	}
	err = c.withImage(from, func(sourcePool *rados.IOContext, source *rbd.Image) error {
		if _, err := source.CreateSnapshot(to.name()); ignoreErrno(err, syscall.EEXIST) != nil {
			return err
		}
		err := c.withPool(to, func(pool *rados.IOContext) error {
			return rbd.CloneImage(sourcePool, from.name(), to.name(), pool, to.name(), options)
		})
		if ignoreErrno(err, syscall.EEXIST) != nil {
			return err
		}
		err = c.withImage(to, func(_ *rados.IOContext, clone *rbd.Image) (err error) {
			if size, err = clone.GetSize(); err != nil {
				return err
			}
			if _, err := clone.GetParent(); err != nil {
				return ignoreErrno(err, syscall.ENOENT) // flattened by an earlier attempt
			}
			return clone.Flatten()
		})
		if err != nil {
			return err
		}
		return source.GetSnapshot(to.name()).Remove()
	})
	return size, err
}

func (*rbdBackend) resize(c *cluster, volume handle, size int64) error {
	return c.withImage(volume, func(_ *rados.IOContext, image *rbd.Image) error {
		current, err := image.GetSize()
		if err != nil || current >= uint64(size) {
			return err
		}
		return image.Resize(uint64(size))
	})
}

func (*rbdBackend) remove(c *cluster, h handle) error {
	return ignoreErrno(c.withPool(h, func(pool *rados.IOContext) error { return rbd.RemoveImage(pool, h.name()) }), syscall.ENOENT)
}
