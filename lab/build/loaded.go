package build

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"sort"
	"strings"

	"github.com/castellan-storage/castellan/lab/cache"
	"github.com/castellan-storage/castellan/lab/image"
)

// LoadedImage is a user image, layered on a base image, that new nodes start with.
type LoadedImage struct {
	Name   string `json:"name"`
	Digest string `json:"digest"` // of its manifest
	Dir    string `json:"-"`      // its layout, without the layers of its base
	// Recipe is a hash of the image's inputs, used to skip rebuilds.
	Recipe string `json:"recipe,omitempty"`
}

// loadedDir holds one directory per loaded image.
const loadedDir = "loaded"

// Loaded lists the images loaded in the cache, by name.
func Loaded(cacheDir string) ([]LoadedImage, error) {
	paths, err := filepath.Glob(filepath.Join(cacheDir, loadedDir, "*", "image.json"))
	if err != nil {
		return nil, fmt.Errorf("listing the loaded images: %w", err)
	}
	var out []LoadedImage
	for _, p := range paths {
		b, err := os.ReadFile(p)
		if errors.Is(err, fs.ErrNotExist) {
			continue // removed concurrently
		}
		if err != nil {
			return nil, fmt.Errorf("listing the loaded images: %w", err)
		}
		li := LoadedImage{Dir: filepath.Dir(p)}
		if err := json.Unmarshal(b, &li); err != nil {
			return nil, fmt.Errorf("reading %s: %w", p, err)
		}
		out = append(out, li)
	}
	sort.Slice(out, func(i, j int) bool { return out[i].Name < out[j].Name })
	return out, nil
}

// BaseCluster is the base image that the cluster's daemons run: that of EnvCephImage, if it is set. The base "ceph" is
// always Debian's.
const BaseCluster = "cluster"

// BaseImages maps the short names accepted by --base to image names.
func BaseImages() map[string]string {
	return map[string]string{"ceph": ImageCeph, BaseCluster: ImageCeph, "test": ImageTest, "coredns": ImageCoreDNS, "pause": ImagePause}
}

// Load builds an image from base (a key of BaseImages) plus one layer of adds, and imports it into
// the golden root. The returned layout omits the base layers and can be imported into running
// nodes. Load is idempotent.
func Load(ctx context.Context, name, base string, cfg image.Config, adds []image.Add, o Options) (*image.Layout, LoadedImage, error) {
	baseName, ok := BaseImages()[base]
	if !ok {
		return nil, LoadedImage{}, fmt.Errorf("unknown base image %q: use ceph, cluster, coredns, pause or test", base)
	}
	if err := checkName(name); err != nil {
		return nil, LoadedImage{}, err
	}
	for _, a := range adds {
		if _, err := os.Stat(a.Source); err != nil {
			return nil, LoadedImage{}, fmt.Errorf("cannot add %s: %w", a.Source, err)
		}
	}
	p, err := Build(ctx, Options{Only: []string{partBase}, NoInstall: o.NoInstall, Out: io.Discard})
	if err != nil {
		return nil, LoadedImage{}, err
	}
	cacheDir, err := cache.Dir()
	if err != nil {
		return nil, LoadedImage{}, err
	}
	images := p.Images
	for _, other := range requestedImages(cacheDir) {
		if base == BaseCluster && other.Name == ImageCeph {
			images = other.dir
		}
	}
	store, err := Store()
	if err != nil {
		return nil, LoadedImage{}, err
	}
	li, err := writeLoaded(ctx, store, images, name, baseName, cfg, adds)
	if err != nil {
		return nil, LoadedImage{}, err
	}
	if _, err := Build(ctx, Options{Only: []string{partGolden}, NoInstall: o.NoInstall, Out: io.Discard}); err != nil {
		return nil, LoadedImage{}, err
	}
	l, err := image.OpenLayout(li.Dir)
	if err != nil {
		return nil, LoadedImage{}, err
	}
	return l, li, pruneGolden(ctx)
}

// Unload removes a loaded image from the golden root.
func Unload(ctx context.Context, name string) error {
	dir, err := Store()
	if err != nil {
		return err
	}
	loaded, err := Loaded(dir)
	if err != nil {
		return err
	}
	for _, li := range loaded {
		if li.Name == name {
			if err := os.RemoveAll(li.Dir); err != nil {
				return fmt.Errorf("unloading %s: %w", name, err)
			}
			if _, err := Build(ctx, Options{Only: []string{partGolden}, Out: io.Discard}); err != nil {
				return err
			}
			return pruneGolden(ctx)
		}
	}
	return fmt.Errorf("no image %s is loaded", name)
}

// checkName rejects image names that Kubernetes would expand.
func checkName(name string) error {
	repo, tag, ok := strings.Cut(name[strings.LastIndex(name, "/")+1:], ":")
	switch {
	case !strings.Contains(name, "/") || strings.ContainsAny(name, " @") || repo == "":
		return fmt.Errorf("%q is not a full image name: write it like localhost/castellan:dev", name)
	case !ok || tag == "":
		return fmt.Errorf("%q needs a tag", name)
	}
	return nil
}

// writeLoaded writes the image's layout, replacing an older image of the same name.
func writeLoaded(ctx context.Context, dir, images, name, baseName string, cfg image.Config, adds []image.Add) (LoadedImage, error) {
	fail := func(err error) (LoadedImage, error) {
		return LoadedImage{}, fmt.Errorf("creating the image %s: %w", name, err)
	}
	base, err := image.OpenLayout(images)
	if err != nil {
		return fail(err)
	}
	recipe, err := loadedRecipe(base, baseName, cfg, adds)
	if err != nil {
		return fail(err)
	}
	before, err := Loaded(dir)
	if err != nil {
		return fail(err)
	}
	for _, li := range before {
		if li.Name == name && li.Recipe == recipe && recipe != "" {
			return li, nil
		}
	}
	parent := filepath.Join(dir, loadedDir)
	if err := os.MkdirAll(parent, 0o755); err != nil {
		return fail(err)
	}
	tmp, err := os.MkdirTemp(parent, ".new-")
	if err != nil {
		return fail(err)
	}
	defer func() { _ = os.RemoveAll(tmp) }() // no-op after the rename
	l, err := image.CreateLayout(tmp)
	if err != nil {
		return fail(err)
	}
	digest, err := l.AddOnTop(name, base, baseName, cfg, adds)
	if err != nil {
		return fail(err)
	}
	if err := ctx.Err(); err != nil {
		return fail(err)
	}
	li := LoadedImage{Name: name, Digest: digest, Recipe: recipe, Dir: filepath.Join(parent, string(cache.NewKey(name)))}
	b, err := json.Marshal(li)
	if err != nil {
		return fail(err)
	}
	if err := os.WriteFile(filepath.Join(tmp, "image.json"), b, 0o644); err != nil {
		return fail(err)
	}
	if err := os.RemoveAll(li.Dir); err != nil {
		return fail(err)
	}
	if err := os.Rename(tmp, li.Dir); err != nil {
		return fail(err)
	}
	return li, nil
}

// loadedRecipe hashes an image's inputs, which is much cheaper than compressing them. It returns
// "" if the image depends on more than the content of regular files.
func loadedRecipe(base *image.Layout, baseName string, cfg image.Config, adds []image.Add) (string, error) {
	digest, err := base.Digest(baseName)
	if err != nil {
		return "", err
	}
	h := sha256.New()
	settings, err := json.Marshal(cfg)
	if err != nil {
		return "", err
	}
	_, _ = fmt.Fprintf(h, "%s %d %s", digest, len(settings), settings)
	for _, a := range adds {
		info, err := os.Stat(a.Source)
		if err != nil {
			return "", err
		}
		if !info.Mode().IsRegular() || a.Skip != nil || a.Keep {
			return "", nil
		}
		_, _ = fmt.Fprintf(h, "%q %v %d\n", a.Destination, info.Mode(), info.Size())
		if err := hashFile(h, a.Source); err != nil {
			return "", err
		}
	}
	return hex.EncodeToString(h.Sum(nil)), nil
}

func hashFile(h io.Writer, path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }() // read-only
	_, err = io.Copy(h, f)
	return err
}
