package image

import (
	"context"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/layout"
	"github.com/google/go-containerregistry/pkg/v1/mutate"

	"github.com/castellan-storage/castellan/lab/command"
)

// ArchivePrefix marks a source that is a file.
const ArchivePrefix = "oci-archive:"

// Fetch makes dir a layout with one image, under the given name. source is a reference to a registry, such as
// quay.io/ceph/ceph:v19.2.3, or oci-archive:FILE. It runs skopeo, which picks this machine's architecture, uses the
// user's logins, and copies only the layers that dir lacks.
func Fetch(ctx context.Context, source, dir, name string) error {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	from := source
	if !strings.HasPrefix(source, ArchivePrefix) {
		from = "docker://" + source
	}
	args := []string{"skopeo", "copy", "--quiet", "--remove-signatures", from, "oci:" + dir + ":" + name}
	if err := command.Run(ctx, command.Cmd{Args: args, Log: io.Discard}); err != nil {
		return fmt.Errorf("fetching %s: %w", source, err)
	}
	if err := keepOnly(dir, name); err != nil {
		return fmt.Errorf("storing %s: %w", source, err)
	}
	return nil
}

// keepOnly names an image for containerd too, and removes what a tag referred to before it moved.
func keepOnly(dir, name string) error {
	l, err := OpenLayout(dir)
	if err != nil {
		return err
	}
	for _, m := range l.idx.Manifests {
		if m.Annotations[annRefName] != name {
			continue
		}
		img, err := layout.Path(dir).Image(m.Digest)
		if err != nil {
			return err
		}
		m.Annotations[annImageName] = name
		path, err := layout.Write(dir, mutate.AppendManifests(empty.Index, mutate.IndexAddendum{Add: img, Descriptor: m}))
		if err != nil {
			return err
		}
		return removeUnusedBlobs(path)
	}
	return fmt.Errorf("skopeo has written no image %s", name)
}

func removeUnusedBlobs(path layout.Path) error {
	unused, err := path.GarbageCollect()
	if err != nil {
		return err
	}
	for _, blob := range unused {
		if err := path.RemoveBlob(blob); err != nil {
			return err
		}
	}
	return nil
}
