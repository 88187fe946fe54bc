package images

import (
	"bytes"
	"context"
	"fmt"
	"strings"

	"github.com/castellan-storage/castellan/internal/ceph"
)

// Content is what the first bytes of an image show.
type Content string

// The contents. Those of filesystems are their names for mount.
const (
	// UnknownContent means that the image has not written its first object, as a new image or a clone. Or it is encrypted.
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
}

// maxObject is the largest object that RBD allows.
const maxObject = 32 << 20

// Details reads an image's header and its first object. pools has the names of all pools by ID. It returns false for an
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

	d := Details{Size: number(header["size"]), Metadata: map[string]string{}}
	for key, value := range header {
		if name, ok := strings.CutPrefix(key, "metadata_"); ok {
			d.Metadata[name] = string(value)
		}
	}

	first := image.object(prefix + ".0000000000000000")
	if id, ok := header["data_pool_id"]; ok {
		d.DataPool = pools[int(number(id))]
		first.Pool = d.DataPool
	}
	data, err := r.objects.ReadObject(ctx, first, maxObject)
	if err != nil && !ceph.NotFound(err) {
		return Details{}, false, fmt.Errorf("reading the start of image %s: %w", image, err)
	}
	d.Content = contentOf(data)
	return d, true, nil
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
