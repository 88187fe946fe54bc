package image

import (
	"archive/tar"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"sort"
	"strings"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/layout"
	"github.com/google/go-containerregistry/pkg/v1/match"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/types"
)

// Index annotations that name an image, for OCI tools and for containerd.
const (
	annRefName   = "org.opencontainers.image.ref.name"
	annImageName = "io.containerd.image.name"
)

// Config is the runtime configuration of an image.
type Config = v1.Config

// Layout is an OCI image layout on disk. It may omit base layers that the
// importing containerd already has.
type Layout struct {
	dir string
	idx *v1.IndexManifest
}

// CreateLayout creates an empty layout in dir.
func CreateLayout(dir string) (*Layout, error) {
	if _, err := layout.Write(dir, empty.Index); err != nil {
		return nil, fmt.Errorf("creating an image layout: %w", err)
	}
	return OpenLayout(dir)
}

// OpenLayout reads the layout in dir.
func OpenLayout(dir string) (*Layout, error) {
	l := &Layout{dir: dir}
	return l, l.readIndex()
}

func (l *Layout) readIndex() error {
	index, err := layout.ImageIndexFromPath(l.dir)
	if err == nil {
		l.idx, err = index.IndexManifest()
	}
	if err != nil {
		return fmt.Errorf("reading the image index of %s: %w", l.dir, err)
	}
	return nil
}

func (l *Layout) image(name string) (v1.Image, error) {
	d, err := l.find(name)
	if err != nil {
		return nil, err
	}
	return layout.Path(l.dir).Image(d.Digest)
}

// Dir returns the layout's directory.
func (l *Layout) Dir() string { return l.dir }

// Names returns the sorted image names.
func (l *Layout) Names() []string {
	var out []string
	for _, m := range l.idx.Manifests {
		out = append(out, m.Annotations[annImageName])
	}
	sort.Strings(out)
	return out
}

// Digest returns the manifest digest of the named image.
func (l *Layout) Digest(name string) (string, error) {
	d, err := l.find(name)
	return d.Digest.String(), err
}

func (l *Layout) find(name string) (v1.Descriptor, error) {
	for _, m := range l.idx.Manifests {
		if m.Annotations[annImageName] == name {
			return m, nil
		}
	}
	return v1.Descriptor{}, fmt.Errorf("no image %s in %s (it has: %s)", name, l.dir, strings.Join(l.Names(), ", "))
}

// AddImage adds an image whose one layer holds the additions, and returns the
// digest of its manifest.
func (l *Layout) AddImage(name string, cfg Config, adds []Add) (string, error) {
	scratch := mutate.ConfigMediaType(mutate.MediaType(empty.Image, types.OCIManifestSchema1), types.OCIConfigJSON)
	return l.addImage(name, scratch, cfg, adds)
}

// AddOnTop adds an image that is the named image of another layout plus one
// layer with the additions, and returns the digest of its manifest. The base's
// layers are not copied. Fields of cfg that are set replace the base's; Env is
// added to it.
func (l *Layout) AddOnTop(name string, base *Layout, baseName string, cfg Config, adds []Add) (string, error) {
	img, err := base.image(baseName)
	if err != nil {
		return "", err
	}
	return l.addImage(name, img, cfg, adds)
}

func merge(base, over Config) Config {
	base.Env = append(append([]string{}, base.Env...), over.Env...)
	if over.Entrypoint != nil {
		base.Entrypoint, base.Cmd = over.Entrypoint, nil
	}
	if over.Cmd != nil {
		base.Cmd = over.Cmd
	}
	if over.WorkingDir != "" {
		base.WorkingDir = over.WorkingDir
	}
	if over.User != "" {
		base.User = over.User
	}
	labels := map[string]string{}
	maps.Copy(labels, base.Labels)
	maps.Copy(labels, over.Labels)
	if len(labels) > 0 {
		base.Labels = labels
	}
	return base
}

func (l *Layout) addImage(name string, base v1.Image, cfg Config, adds []Add) (string, error) {
	f, err := os.CreateTemp(l.dir, "layer-")
	if err != nil {
		return "", err
	}
	defer func() { _, _ = f.Close(), os.Remove(f.Name()) }()
	layer, err := writeLayer(f, adds)
	if err != nil {
		return "", fmt.Errorf("creating the layer of %s: %w", name, err)
	}
	config, err := base.ConfigFile()
	if err != nil {
		return "", err
	}
	config.Architecture, config.OS, config.Created = runtime.GOARCH, "linux", v1.Time{Time: epoch}
	config.Config = merge(config.Config, cfg)
	img, err := mutate.ConfigFile(base, config)
	if err != nil {
		return "", err
	}
	if img, err = mutate.AppendLayers(img, layer); err != nil {
		return "", err
	}
	if err := layout.Path(l.dir).ReplaceImage(topLayerOnly{img, layer}, match.Annotation(annImageName, name),
		layout.WithPlatform(*config.Platform()),
		layout.WithAnnotations(map[string]string{annImageName: name, annRefName: name}),
	); err != nil {
		return "", fmt.Errorf("writing image %s: %w", name, err)
	}
	if err := l.readIndex(); err != nil {
		return "", err
	}
	return l.Digest(name)
}

// topLayerOnly hides an image's base layers from the layout writer, so that
// loading a new binary does not copy the Ceph root. The manifest still lists them.
type topLayerOnly struct {
	v1.Image
	top v1.Layer
}

func (i topLayerOnly) Layers() ([]v1.Layer, error) { return []v1.Layer{i.top}, nil }

// Stream writes the layout as one archive, the form in which containerd imports
// images.
func (l *Layout) Stream(w io.Writer) error {
	tw := tar.NewWriter(w)
	names := []string{"oci-layout", "index.json"}
	blobs, err := os.ReadDir(filepath.Join(l.dir, "blobs", "sha256"))
	if err != nil {
		return fmt.Errorf("reading an image layout: %w", err)
	}
	for _, b := range blobs {
		names = append(names, "blobs/sha256/"+b.Name())
	}
	for _, name := range names {
		if err := streamFile(tw, filepath.Join(l.dir, name), name); err != nil {
			return fmt.Errorf("streaming %s: %w", name, err)
		}
	}
	if err := tw.Close(); err != nil {
		return fmt.Errorf("closing an image archive: %w", err)
	}
	return nil
}

func streamFile(tw *tar.Writer, p, name string) error {
	f, err := os.Open(p)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }() // read-only
	info, err := f.Stat()
	if err != nil {
		return err
	}
	if err := tw.WriteHeader(&tar.Header{Typeflag: tar.TypeReg, Name: name, Mode: 0o644, Size: info.Size(), ModTime: epoch}); err != nil {
		return err
	}
	_, err = io.Copy(tw, f)
	return err
}
