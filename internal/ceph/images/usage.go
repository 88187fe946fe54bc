package images

import (
	"context"
	"encoding/binary"
	"math/bits"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/castellan-storage/castellan/internal/ceph"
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
	// These are bits of the "features" and of the "flags" in an image's header.
	featureObjectMap = 1 << 3
	objectMapInvalid = 1
	// maxObjectMap is enough for 64 TiB in objects of 4 MiB.
	maxObjectMap = 4<<20 + 8<<10
	// countTime limits the listing of objects, which takes hours in a large pool.
	countTime = 2 * time.Second
)

// unmappedImage is an image without a valid object map. Its use is found by counting the objects whose names start with prefix.
type unmappedImage struct {
	usage      *Usage
	prefix     string
	objectSize uint64
}

// Usage reads the images in all RADOS namespaces of a replicated pool, except those in the trash. pools has the names of all
// pools by ID. Without an object map, an image's use is known only if the objects of its data pool can be listed quickly.
func (r Reader) Usage(ctx context.Context, pool string, pools map[int]string) ([]Usage, error) {
	namespaces, err := r.Namespaces(ctx, pool)
	if err != nil {
		return nil, err
	}

	var all []Usage
	for _, namespace := range append(namespaces, "") {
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

	// The headers are read in parallel. An image without a valid object map is left for the listing below.
	var mu sync.Mutex
	unmapped := map[string][]unmappedImage{} // by data pool
	group, reading := errgroup.WithContext(ctx)
	group.SetLimit(32)
	for i := range all {
		group.Go(func() error {
			usage := &all[i]
			header, err := r.optionalOmap(reading, usage.Location, "rbd_header."+usage.ID)
			if err != nil {
				return err
			}

			prefix, _, _ := decodeString(header["object_prefix"])
			if prefix == "" {
				return nil // the image is being created or removed
			}

			usage.Size = number(header["size"])
			objectSize := objectSizeOf(header)
			hasValidObjectMap := number(header["features"])&featureObjectMap != 0 && number(header["flags"])&objectMapInvalid == 0
			if hasValidObjectMap {
				return r.readObjectMap(reading, usage, objectSize)
			}

			dataPool := pool
			if id, ok := header["data_pool_id"]; ok {
				dataPool = pools[int(number(id))]
			}
			mu.Lock()
			defer mu.Unlock()
			unmapped[dataPool] = append(unmapped[dataPool], unmappedImage{usage, prefix, objectSize})
			return nil
		})
	}

	if err := group.Wait(); err != nil {
		return nil, err
	}

	ctx, cancel := context.WithTimeout(ctx, countTime)
	defer cancel()
	for dataPool, images := range unmapped {
		r.countObjects(ctx, dataPool, images)
	}
	return all, nil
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

// countObjects sets the images' Used by listing their data pool. It leaves Used nil unless the listing ends before ctx does.
func (r Reader) countObjects(ctx context.Context, pool string, images []unmappedImage) {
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
