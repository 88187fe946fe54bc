package build

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/castellan-storage/castellan/lab/cache"
	"github.com/castellan-storage/castellan/lab/image"
)

// These variables name other images than the lab's own, in a form that image.Fetch accepts.
const (
	// EnvCephImage replaces the content of ImageCeph, so that tests need not know of it.
	EnvCephImage = "CASTELLAN_LAB_CEPH_IMAGE"
	// EnvCSIImage becomes ImageCSI.
	EnvCSIImage = "CASTELLAN_LAB_CSI_IMAGE"
	// EnvAddonsImage becomes ImageAddons.
	EnvAddonsImage = "CASTELLAN_LAB_CSI_ADDONS_IMAGE"
	// EnvAddonsControllerImage becomes ImageAddonsController.
	EnvAddonsControllerImage = "CASTELLAN_LAB_CSI_ADDONS_CONTROLLER_IMAGE"
)

// The names of those images on the nodes.
const (
	// ImageCSI is ceph-csi.
	ImageCSI = "localhost/cephcsi:other"
	// ImageCSIUpdate is ImageCSI under another tag, so that a test can update the drivers.
	ImageCSIUpdate = "localhost/cephcsi:update"
	// ImageAddons is the sidecar of csi-addons.
	ImageAddons = "localhost/csi-addons-sidecar:other"
	// ImageAddonsController is the controller of csi-addons.
	ImageAddonsController = "localhost/csi-addons-controller:other"
)

// imageDebianCeph keeps the layers of the lab's own Ceph image on nodes where ImageCeph is another. The stand-ins need them.
const imageDebianCeph = "localhost/ceph:debian"

// ClassDirArgs is the variable of an image that repairs Debian's build of Ceph, for use where ceph.conf does not.
const ClassDirArgs = "CEPH_ARGS=--osd-class-dir=/usr/lib/x86_64-linux-gnu/rados-classes"

// otherDir holds the layouts of other images, and the images that were loaded on top of them.
const otherDir = "other"

// OtherCeph reports whether ImageCeph is not the lab's own.
func OtherCeph() bool { return os.Getenv(EnvCephImage) != "" }

// OtherCSI reports whether the drivers run ImageCSI.
func OtherCSI() bool { return os.Getenv(EnvCSIImage) != "" }

// OtherAddons reports whether the drivers run ImageAddons.
func OtherAddons() bool { return os.Getenv(EnvAddonsImage) != "" }

// OtherImage is an image that the environment names.
type OtherImage struct {
	// Name is the image's name on the nodes. Digest is that of its manifest in the OCI format.
	Name, Source, Digest string
	dir                  string
}

// requestedImages returns the other images, without their digests.
func requestedImages(cacheDir string) (all []OtherImage) {
	for _, o := range []OtherImage{
		{Name: ImageCeph, Source: os.Getenv(EnvCephImage)},
		{Name: ImageCSI, Source: os.Getenv(EnvCSIImage)},
		{Name: ImageAddons, Source: os.Getenv(EnvAddonsImage)},
		{Name: ImageAddonsController, Source: os.Getenv(EnvAddonsControllerImage)},
	} {
		if o.Source != "" {
			o.dir = filepath.Join(cacheDir, otherDir, string(cache.NewKey(o.Name, o.Source)))
			all = append(all, o)
		}
	}
	return all
}

// FetchOtherImages copies the other images into the cache, or updates them. Nothing else asks their sources.
func FetchOtherImages(ctx context.Context, out io.Writer) error {
	dir, err := cache.Dir()
	if err != nil {
		return err
	}
	for _, o := range requestedImages(dir) {
		printf(out, "Fetching %s as %s.\n", o.Source, o.Name)
		if err := image.Fetch(ctx, o.Source, o.dir, o.Name); err != nil {
			return err
		}
	}
	return nil
}

// OtherImages returns the other images as they were last fetched.
func OtherImages(cacheDir string) ([]OtherImage, error) {
	all := requestedImages(cacheDir)
	for i, o := range all {
		l, err := image.OpenLayout(o.dir)
		if errors.Is(err, fs.ErrNotExist) {
			return nil, &NotBuiltError{Parts: []string{o.Source}}
		}
		if err != nil {
			return nil, err
		}
		if all[i].Digest, err = l.Digest(o.Name); err != nil {
			return nil, err
		}
	}
	return all, nil
}

func recipeOf(others []OtherImage) (recipe []string) {
	for _, o := range others {
		recipe = append(recipe, o.Name, o.Digest)
	}
	return recipe
}

// Store returns the directory to pass to Loaded. Each set of other images has its own, because a loaded image
// lacks the layers of its base.
func Store() (string, error) {
	dir, err := cache.Dir()
	if err != nil {
		return "", err
	}
	others, err := OtherImages(dir)
	if err != nil || len(others) == 0 {
		return dir, err
	}
	return filepath.Join(dir, otherDir, string(cache.NewKey(recipeOf(others)...))), nil
}

// otherPart is the base containerd root plus the other images.
func otherPart(others []OtherImage) *part {
	return &part{
		name: partOther, title: "containerd root with the other images", lane: packages,
		recipe: append([]string{"other 2"}, recipeOf(others)...), needs: []string{partContainerd, partImages, partBase}, space: 4 << 30,
		make: func(ctx context.Context, j *job) error {
			root := filepath.Join(j.dir, goldenRoot)
			if err := image.SeedRoot(filepath.Join(j.deps[partBase], goldenRoot), root); err != nil {
				return err
			}
			debian, err := alias(filepath.Join(j.dir, "debian"), imageDebianCeph, j.deps[partImages], ImageCeph)
			if err != nil {
				return err
			}
			layouts := []*image.Layout{debian}
			for _, o := range others {
				l, err := image.OpenLayout(o.dir)
				if err != nil {
					return err
				}
				layouts = append(layouts, l)
				if o.Name != ImageCSI {
					continue
				}

				update, err := alias(filepath.Join(j.dir, "update"), ImageCSIUpdate, o.dir, ImageCSI)
				if err != nil {
					return err
				}
				layouts = append(layouts, update)
			}
			j.note("importing")
			return image.Containerd{Bin: j.deps[partContainerd], Log: j.log}.ImportInto(ctx, root, layouts...)
		},
	}
}

// alias writes a layout to dir, in which the image baseName of the layout in baseDir has another name.
func alias(dir, name, baseDir, baseName string) (*image.Layout, error) {
	base, err := image.OpenLayout(baseDir)
	if err != nil {
		return nil, err
	}
	l, err := image.CreateLayout(dir)
	if err != nil {
		return nil, err
	}
	if _, err := l.AddOnTop(name, base, baseName, image.Config{}, nil); err != nil {
		return nil, fmt.Errorf("creating %s: %w", name, err)
	}
	return l, nil
}
