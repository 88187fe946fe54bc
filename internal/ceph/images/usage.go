package images

import (
	"context"
	"encoding/binary"
	"maps"
	"math/bits"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/progress"
)

// Usage is the size of an image and what it has allocated, in bytes. Used counts whole objects without snapshots, as
// "rbd du" does. It is nil if it is not known.
type Usage struct {
	Image
	Size     uint64
	Used     *uint64
	Mirrored bool
}

const (
	// maxObjectMap is enough for 64 TiB in objects of 4 MiB.
	maxObjectMap = 4<<20 + 8<<10
	// countTime limits the listing of a pool's objects, which takes hours in a large pool.
	countTime = 2 * time.Second
)

// unmappedImage is an image without a valid object map. Its use is found by counting its objects.
type unmappedImage struct {
	Details
	usage *Usage
}

// InPool lists the images in all RADOS namespaces of a replicated pool, except those in the trash. It reads no image, and so
// leaves Size and Used to Measure or Estimate.
func (r Reader) InPool(ctx context.Context, pool string) ([]Usage, error) {
	namespaces, err := r.Namespaces(ctx, pool)
	if err != nil {
		return nil, err
	}

	var all []Usage
	for _, namespace := range append([]string{""}, namespaces...) {
		at := Location{pool, namespace}
		list, err := r.List(ctx, at)
		if err != nil {
			return nil, err
		}
		mirrored, err := r.Mirrored(ctx, at)
		if err != nil {
			return nil, err
		}
		for _, image := range list {
			if !image.Trashed {
				_, isMirrored := mirrored[image.ID]
				all = append(all, Usage{Image: image, Mirrored: isMirrored})
			}
		}
	}
	return all, nil
}

// Measure sets the Size and Used of images. pools has the names of all pools by ID. Without an object map, an image's use is
// known only if the objects of its data pool can be listed quickly.
func (r Reader) Measure(ctx context.Context, images []Usage, pools map[int]string) error {
	var mu sync.Mutex
	unmapped := map[string][]unmappedImage{} // by data pool
	err := progress.Each(ctx, ceph.ParallelReads, images, func(ctx context.Context, usage *Usage) error {
		return r.measure(ctx, usage, pools, func(details Details) error {
			mu.Lock()
			defer mu.Unlock()
			unmapped[details.objectPool] = append(unmapped[details.objectPool], unmappedImage{details, usage})
			return nil
		})
	})
	if err != nil {
		return err
	}

	// The pools are listed at the same time, so that a large one does not use up the time of the others.
	return progress.Each(ctx, ceph.ParallelReads, slices.Collect(maps.Keys(unmapped)), func(ctx context.Context, pool *string) error {
		r.countObjects(ctx, *pool, unmapped[*pool])
		return nil
	})
}

// Estimate is Measure for one image, at a cost that does not depend on its pool: without an object map, it takes a Sample.
func (r Reader) Estimate(ctx context.Context, usage *Usage, pools map[int]string) error {
	return r.measure(ctx, usage, pools, func(details Details) error {
		used, _, err := r.Sample(ctx, details)
		usage.Used = &used
		return err
	})
}

// measure sets the Size of an image, and its Used from the object map. For an image without that map, it calls withoutMap instead.
func (r Reader) measure(ctx context.Context, usage *Usage, pools map[int]string, withoutMap func(Details) error) error {
	details, exists, err := r.Details(ctx, usage.Image, pools)
	if err != nil || !exists {
		return err
	}

	usage.Size = details.Size
	if details.hasObjectMap {
		return r.readObjectMap(ctx, usage, details.objectSize)
	}
	return withoutMap(details)
}

// number decodes a little-endian integer of up to 8 bytes. A missing one is 0.
func number(raw []byte) uint64 {
	var padded [8]byte
	copy(padded[:], raw)
	return binary.LittleEndian.Uint64(padded[:])
}

// setUsed sets Used from the number of objects that exist.
func (u *Usage) setUsed(objects, objectSize uint64) { u.Used = new(min(objects*objectSize, u.Size)) }

// readObjectMap sets usage.Used from the image's object map, which is a ceph::BitVector<2>. That has a header of 10 bytes,
// the number of objects in 8 bytes, and then two bits per object, starting with the high bits of each byte. Both bits
// are zero if the object does not exist.
func (r Reader) readObjectMap(ctx context.Context, usage *Usage, objectSize uint64) error {
	const countOffset = 10
	const start = countOffset + 8
	raw, err := r.objects.ReadObject(ctx, usage.object("rbd_object_map."+usage.ID), maxObjectMap)
	if ceph.Unreachable(err) {
		return err
	}
	if len(raw) < start || number(raw[countOffset:])/4 >= uint64(len(raw)-start) {
		return nil // gone, too large or damaged
	}

	count := number(raw[countOffset:])
	objects := 0
	for i, b := range raw[start : start+(count+3)/4] {
		if uint64(i) == count/4 {
			b >>= 8 - 2*(count%4) // drop the unused bits of the last byte
		}
		objects += bits.OnesCount8((b | b>>1) & 0x55) // the pairs of bits that are not zero
	}

	usage.setUsed(uint64(objects), objectSize)
	return nil
}

// countObjects sets the images' Used by listing their data pool. It leaves Used nil unless the listing ends within countTime.
func (r Reader) countObjects(ctx context.Context, pool string, images []unmappedImage) {
	ctx, cancel := context.WithTimeout(ctx, countTime)
	defer cancel()

	counts := map[string]uint64{}
	for _, image := range images {
		counts[image.prefix] = 0
	}

	// The skip function does the counting, and skips every object until ctx ends. With a limit of 1, the first object that
	// is not skipped stops the listing. So an object in the result means that the count is incomplete.
	rest, err := r.objects.ListObjects(ctx, pool, 1, func(name string) bool {
		prefix := name[:max(strings.LastIndexByte(name, '.'), 0)]
		if _, ok := counts[prefix]; ok {
			counts[prefix]++
		}
		return ctx.Err() == nil
	})
	if err != nil || len(rest) > 0 {
		return
	}

	for _, image := range images {
		image.usage.setUsed(counts[image.prefix], image.objectSize)
	}
}
