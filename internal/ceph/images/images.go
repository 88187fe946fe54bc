// Package images reads the RBD metadata of a pool: image and group IDs and names, and
// mirroring state.
//
// It reads the omaps of librbd's metadata objects instead of linking librbd, so it takes no lock,
// opens no image and leaves no watcher. The format is defined in Ceph's src/cls/rbd and has only
// ever been extended. This package must not write these objects.
package images

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/castellan-storage/castellan/internal/ceph"
)

// Names of librbd's objects and prefixes of their omap keys, from Ceph's src/cls/rbd.
const (
	idObject        = "rbd_id."
	directory       = "rbd_directory"
	groupDirectory  = "rbd_group_directory"
	mirroring       = "rbd_mirroring"
	keyID           = "id_"
	keyName         = "name_"
	keyImage        = "image_"
	maxID           = 4096 // an id object holds one short string
	mirrorIsEnabled = 1    // cls::rbd::MIRROR_IMAGE_STATE_ENABLED
)

// Location is a pool and an optional RADOS namespace.
type Location struct {
	Pool, Namespace string
}

// Reader reads from one cluster.
type Reader struct{ objects ceph.Objects }

// New creates a Reader. It keeps no state.
func New(objects ceph.Objects) Reader { return Reader{objects} }

func (p Location) object(name string) ceph.Object {
	return ceph.Object{Pool: p.Pool, Namespace: p.Namespace, Name: name}
}

// ID returns the id of an image by its name. ENOENT: no such pool or image.
func (r Reader) ID(ctx context.Context, at Location, image string) (string, error) {
	raw, err := r.objects.ReadObject(ctx, at.object(idObject+image), maxID)
	if err != nil {
		return "", fmt.Errorf("finding image %s/%s: %w", at.Pool, image, err)
	}
	id, err := decodeString(raw)
	if id == "" {
		return "", fmt.Errorf("finding image %s/%s: %w", at.Pool, image, cmp.Or(err, errFormat))
	}
	return id, nil
}

// Metadata returns the value of a key of rbd image-meta, or "". ENOENT: no such pool or image.
func (r Reader) Metadata(ctx context.Context, at Location, image, key string) (string, error) {
	id, err := r.ID(ctx, at, image)
	if err != nil {
		return "", err
	}
	header, err := r.objects.Omap(ctx, at.object("rbd_header."+id))
	if err != nil {
		return "", fmt.Errorf("reading the header of image %s/%s: %w", at.Pool, image, err)
	}
	return string(header["metadata_"+key]), nil
}

// Names returns the names of all images by id. A pool without images has none; ENOENT: no such
// pool, or no image was ever created in it.
func (r Reader) Names(ctx context.Context, at Location) (map[string]string, error) {
	return r.list(ctx, at, directory)
}

// Groups returns the names of all groups by id. A pool without groups has none; ENOENT as for
// Names.
func (r Reader) Groups(ctx context.Context, at Location) (map[string]string, error) {
	return r.list(ctx, at, groupDirectory)
}

// list returns the names by ID in a directory object.
func (r Reader) list(ctx context.Context, at Location, object string) (map[string]string, error) {
	omap, err := r.objects.Omap(ctx, at.object(object))
	if err != nil {
		return nil, fmt.Errorf("reading %s of pool %s: %w", object, at.Pool, err)
	}

	names := map[string]string{}
	for key, value := range omap {
		id, ok := strings.CutPrefix(key, keyID)
		if !ok {
			continue // reverse index and directory state
		}

		name, err := decodeString(value)
		if err != nil {
			return nil, fmt.Errorf("reading key %s of %s of pool %s: %w", key, object, at.Pool, err)
		}
		names[id] = name
	}
	return names, nil
}

// Mirrored maps image IDs to true if mirroring is enabled, and to false while it is being enabled
// or disabled. The map is empty if the pool is not mirrored or does not exist.
func (r Reader) Mirrored(ctx context.Context, at Location) (map[string]bool, error) {
	m, err := r.Mirroring(ctx, at)
	if err != nil {
		return nil, err
	}

	state := map[string]bool{}
	for _, image := range m.Images {
		state[image.ID] = image.Enabled
	}
	return state, nil
}

var errFormat = errors.New("not in the format of RBD")

// decodeString reads a string: its length in 4 bytes, little endian, and its bytes.
func decodeString(raw []byte) (string, error) {
	dec := &decoder{rest: raw}
	text := dec.text()
	if dec.failed {
		return "", fmt.Errorf("%d bytes: %w", len(raw), errFormat)
	}
	return text, nil
}
