package images

import (
	"bytes"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/castellan-storage/castellan/internal/ceph"
)

// Content is what the first bytes of an image show.
type Content string

// The contents. Those of filesystems are their names for mount.
const (
	// UnknownContent means that the image is encrypted, or has not written its first object, like a new image or a clone.
	UnknownContent Content = ""
	Ext4           Content = "ext4"
	XFS            Content = "xfs"
	Btrfs          Content = "btrfs"
	// Raw is anything else, such as a partition table.
	Raw Content = "raw"
)

// Details describes an image.
type Details struct {
	// Size is in bytes.
	Size uint64
	// DataPool is "" if the data is in the image's own pool.
	DataPool string
	// Metadata has the keys of rbd image-meta.
	Metadata map[string]string
	Content  Content
	// Created is zero for an image from before Ceph 12.
	Created time.Time
	// Used, in bytes, and Written, the time of the last write, come from a sample of the image's objects. In an image of
	// more than sampleSize objects, Used is an estimate, and there may have been later writes.
	Used    uint64
	Written time.Time
}

// An image's objects have 2^order bytes. maxObject is the largest size that RBD allows.
const (
	maxOrder  = 25
	maxObject = 1 << maxOrder
)

// objectSizeOf returns the size in bytes of an image's objects. It is limited, because a client can write any order to the header.
func objectSizeOf(header map[string][]byte) uint64 {
	return 1 << min(number(header["order"]), maxOrder)
}

// Details reads an image's header and samples its objects. pools has the names of all pools by ID. It returns false for an
// image that is being created or removed.
func (r Reader) Details(ctx context.Context, image Image, pools map[int]string) (Details, bool, error) {
	header, err := r.optionalOmap(ctx, image.Location, "rbd_header."+image.ID)
	if err != nil {
		return Details{}, false, err
	}
	prefix, _, _ := decodeString(header["object_prefix"])
	if prefix == "" {
		return Details{}, false, nil
	}

	details := Details{Size: number(header["size"]), Metadata: map[string]string{}}
	if utime := header["create_timestamp"]; len(utime) >= 4 { // its seconds come first
		details.Created = time.Unix(int64(number(utime[:4])), 0).UTC()
	}
	for key, value := range header {
		if name, ok := strings.CutPrefix(key, "metadata_"); ok {
			details.Metadata[name] = string(value)
		}
	}

	first := image.object(prefix + ".0000000000000000")
	if id, ok := header["data_pool_id"]; ok {
		details.DataPool = pools[int(number(id))]
		first.Pool = details.DataPool
	}
	data, err := r.objects.ReadObject(ctx, first, maxObject)
	if err != nil && !ceph.NotFound(err) {
		return Details{}, false, fmt.Errorf("reading the start of image %s: %w", image, err)
	}
	details.Content = contentOf(data)

	objectSize := objectSizeOf(header)
	details.Used, details.Written, err = r.sample(ctx, first, prefix, details.Size, objectSize)
	if err != nil {
		return Details{}, false, fmt.Errorf("reading the objects of image %s: %w", image, err)
	}
	return details, true, nil
}

// sampleSize is the most objects that sample checks. It covers all objects of an image of 1 GiB.
const sampleSize = 256

// sample returns Details.Used and Written for the image whose first object is given. The header's modify_timestamp is of no
// use, because the kernel's client never updates it. The first object is always in the sample: it has the superblock, which
// is written at least at every mount.
func (r Reader) sample(ctx context.Context, first ceph.Object, prefix string, size, objectSize uint64) (used uint64, written time.Time, _ error) {
	// The objects are divided into runs of stride objects. One object of each run is checked, and stands for the whole run.
	objects := (size + objectSize - 1) / objectSize
	stride := max((objects+sampleSize-1)/sampleSize, 1)

	for i := uint64(0); i*stride < objects; i++ {
		// The position within the run varies. A fixed one would always, or never, hit the metadata at the start of a
		// filesystem's block groups.
		at := first
		at.Name = fmt.Sprintf("%s.%016x", prefix, i*stride+i%stride)

		modified, err := r.objects.Modified(ctx, at)
		if ceph.NotFound(err) {
			continue
		}
		if err != nil {
			return 0, time.Time{}, err
		}

		used += stride * objectSize
		if modified.After(written) {
			written = modified
		}
	}
	return min(used, size), written, nil
}

// signatures are from the superblocks' definitions in Linux, and from the LUKS specification.
var signatures = []struct {
	content Content
	offset  int
	magic   string
}{
	{XFS, 0, "XFSB"},
	{UnknownContent, 0, "LUKS\xba\xbe"},
	{Ext4, 0x438, "\x53\xef"},
	{Btrfs, 0x10040, "_BHRfS_M"},
}

func contentOf(data []byte) Content {
	if len(data) == 0 {
		return UnknownContent
	}
	for _, s := range signatures {
		if bytes.HasPrefix(data[min(s.offset, len(data)):], []byte(s.magic)) {
			return s.content
		}
	}
	return Raw
}
