package images

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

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

// Details is what the header of an image says.
type Details struct {
	// Size is in bytes.
	Size uint64
	// DataPool is "" if the data is in the image's own pool.
	DataPool string
	// Metadata has the keys of rbd image-meta.
	Metadata map[string]string
	// Created is zero for an image from before Ceph 12.
	Created time.Time

	image Image
	// The data objects are in objectPool. Their names begin with prefix, and each has objectSize bytes.
	objectPool, prefix string
	objectSize         uint64
	hasObjectMap       bool
}

// dataObject returns the object with the data at an index.
func (d Details) dataObject(index uint64) ceph.Object {
	return ceph.Object{Pool: d.objectPool, Namespace: d.image.Namespace, Name: fmt.Sprintf("%s.%016x", d.prefix, index)}
}

const (
	// An image's objects have 2^order bytes. maxOrder is the largest that RBD allows, but a client can write any to the header.
	maxOrder = 25
	// These are bits of the "features" and of the "flags" in an image's header.
	featureObjectMap = 1 << 3
	objectMapInvalid = 1
)

// Details reads an image's header. pools has the names of all pools by ID. It returns false for an image that is being created
// or removed.
func (r Reader) Details(ctx context.Context, image Image, pools map[int]string) (Details, bool, error) {
	header, err := r.optionalOmap(ctx, image.Location, "rbd_header."+image.ID)
	if err != nil {
		return Details{}, false, err
	}

	details := Details{
		Size: number(header["size"]), Metadata: map[string]string{}, image: image, objectPool: image.Pool,
		objectSize:   1 << min(number(header["order"]), maxOrder),
		hasObjectMap: number(header["features"])&featureObjectMap != 0 && number(header["flags"])&objectMapInvalid == 0,
	}
	if utime := header["create_timestamp"]; len(utime) >= 4 { // its seconds come first
		details.Created = time.Unix(int64(number(utime[:4])), 0).UTC()
	}
	for key, value := range header {
		if name, ok := strings.CutPrefix(key, "metadata_"); ok {
			details.Metadata[name] = string(value)
		}
	}
	if id, ok := header["data_pool_id"]; ok {
		details.DataPool = pools[int(number(id))]
		details.objectPool = details.DataPool
	}

	details.prefix, _ = decodeString(header["object_prefix"])
	return details, details.prefix != "", nil
}

// Content reads the first bytes of an image.
func (r Reader) Content(ctx context.Context, image Details) (Content, error) {
	data, err := r.objects.ReadStart(ctx, image.dataObject(0), signaturesEnd)
	if ceph.IgnoreNotFound(err) != nil {
		return UnknownContent, fmt.Errorf("reading the start of image %s: %w", image.image, err)
	}
	return contentOf(data), nil
}

// Written returns when the data object at an index was last written, or the zero time if it does not exist. Object 0 has the
// superblock, which is written at least at every mount. The header's modify_timestamp is of no use, because the kernel's client
// never updates it.
func (r Reader) Written(ctx context.Context, image Details, index uint64) (time.Time, error) {
	modified, err := r.objects.Modified(ctx, image.dataObject(index))
	if ceph.IgnoreNotFound(err) != nil {
		return time.Time{}, fmt.Errorf("reading the objects of image %s: %w", image.image, err)
	}
	return modified, nil
}

// sampleSize is the most objects that Sample checks. It covers all objects of an image of 1 GiB.
const sampleSize = 256

// Sample returns the bytes that an image uses, and the time of its last write, from a sample of its objects that includes the
// first. In an image of more than sampleSize objects, the use is an estimate, and there may have been later writes.
func (r Reader) Sample(ctx context.Context, image Details) (used uint64, written time.Time, _ error) {
	// The objects are divided into runs of stride objects. One object of each run is checked, and stands for the whole run.
	objects := (image.Size + image.objectSize - 1) / image.objectSize
	stride := max((objects+sampleSize-1)/sampleSize, 1)
	times := make([]time.Time, min((objects+stride-1)/stride, sampleSize)) // a forged size may overflow

	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(ceph.ParallelReads)
	for i := range uint64(len(times)) {
		group.Go(func() (err error) {
			// The position within the run varies. A fixed one would always, or never, hit the metadata at the start of a
			// filesystem's block groups.
			times[i], err = r.Written(ctx, image, i*stride+i%stride)
			return err
		})
	}
	if err := group.Wait(); err != nil {
		return 0, time.Time{}, err
	}

	times = slices.DeleteFunc(times, time.Time.IsZero)
	used = min(uint64(len(times))*stride*image.objectSize, image.Size)
	return used, slices.MaxFunc(append(times, time.Time{}), time.Time.Compare), nil
}

// signaturesEnd is the offset at which the last of the signatures ends.
const signaturesEnd = 0x10048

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
