// Package image builds OCI image layouts from host files with go-containerregistry and imports
// them into containerd, without a registry. It writes layer tars itself because the library cannot
// archive a directory with owners, hard links and extended attributes.
//
// Package build defines the lab's images.
package image

import (
	"archive/tar"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"sort"
	"strings"
	"syscall"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/google/go-containerregistry/pkg/v1/types"
	"github.com/klauspost/compress/zstd"
	"golang.org/x/sys/unix"
)

// Add maps a host file or directory to a path in an image.
type Add struct {
	Source      string // a file, symbolic link or directory
	Destination string // absolute in the image; a directory's content goes there
	// Keep preserves owners, special bits, extended attributes and times, as a root file system
	// needs. Otherwise files are owned by root and dated 1970, for reproducible digests.
	Keep bool
	// Skip, if set, excludes paths. It receives the path in the image without the leading slash.
	Skip func(name string) bool
}

// ParseAdd reads SRC:DST as given on a command line.
func ParseAdd(s string) (Add, error) {
	src, dst, ok := strings.Cut(s, ":")
	if !ok || src == "" || dst == "" {
		return Add{}, fmt.Errorf("%q is not SRC:DST", s)
	}
	if !path.IsAbs(dst) {
		return Add{}, fmt.Errorf("%q: the destination %s is not absolute", s, dst)
	}
	if strings.HasSuffix(dst, "/") {
		dst = path.Join(dst, filepath.Base(src))
	}
	return Add{Source: src, Destination: path.Clean(dst)}, nil
}

// epoch is the timestamp used for reproducible output.
var epoch = time.Unix(0, 0).UTC()

// WriteTar writes adds, in order, as one reproducible tar archive.
func WriteTar(w io.Writer, adds []Add) error {
	t := &tarWriter{tw: tar.NewWriter(w), dirs: map[string]bool{"": true, ".": true}}
	for _, a := range adds {
		if err := t.add(a); err != nil {
			return err
		}
	}
	if err := t.tw.Close(); err != nil {
		return fmt.Errorf("closing the layer: %w", err)
	}
	return nil
}

// inode identifies a file, to detect hard links.
type inode struct{ dev, ino uint64 }

type tarWriter struct {
	tw   *tar.Writer
	dirs map[string]bool // directories already written, as names in the tar
}

func (t *tarWriter) add(a Add) error {
	seen := map[inode]string{}
	base := strings.TrimPrefix(path.Clean("/"+a.Destination), "/")
	return filepath.WalkDir(a.Source, func(p string, d fs.DirEntry, err error) error {
		if err != nil {
			return fmt.Errorf("reading %s for a layer: %w", p, err)
		}
		rel, err := filepath.Rel(a.Source, p)
		if err != nil {
			return fmt.Errorf("reading %s for a layer: %w", p, err)
		}
		name := path.Join(base, filepath.ToSlash(rel))
		if name == "." || name == "" {
			return nil // the root of the image
		}
		if a.Skip != nil && a.Skip(name) {
			if d.IsDir() {
				return fs.SkipDir
			}
			return nil
		}
		if err := t.parents(name); err != nil {
			return err
		}
		if err := t.writeEntry(p, name, d, a.Keep, seen); err != nil {
			return fmt.Errorf("adding %s to a layer: %w", p, err)
		}
		return nil
	})
}

// parents writes the missing parent directories of name. They override the base image's mode and
// owner, so they use the usual root and 0755.
func (t *tarWriter) parents(name string) error {
	dir := path.Dir(name)
	if t.dirs[dir] {
		return nil
	}
	if err := t.parents(dir); err != nil {
		return err
	}
	t.dirs[dir] = true
	return t.tw.WriteHeader(&tar.Header{Typeflag: tar.TypeDir, Name: dir + "/", Mode: 0o755, ModTime: epoch})
}

func (t *tarWriter) writeEntry(p, name string, d fs.DirEntry, keep bool, seen map[inode]string) error {
	info, err := d.Info()
	if err != nil {
		return err
	}
	if info.Mode()&fs.ModeSocket != 0 {
		return nil
	}
	link := ""
	if info.Mode()&fs.ModeSymlink != 0 {
		if link, err = os.Readlink(p); err != nil {
			return err
		}
	}
	h, err := tar.FileInfoHeader(info, link)
	if err != nil {
		return err
	}
	h.Name, h.Uname, h.Gname = name, "", ""
	h.AccessTime, h.ChangeTime = time.Time{}, time.Time{}
	if info.IsDir() {
		h.Name += "/"
		t.dirs[name] = true
	}
	if keep {
		// Python validates its bytecode cache against the mtime in whole seconds.
		h.ModTime = h.ModTime.Truncate(time.Second)
		if err := addXattrs(h, p); err != nil {
			return err
		}
	} else {
		h.ModTime, h.Uid, h.Gid = epoch, 0, 0
	}
	st, ok := info.Sys().(*syscall.Stat_t)
	if ok && info.Mode().IsRegular() && st.Nlink > 1 {
		id := inode{st.Dev, st.Ino}
		if first, dup := seen[id]; dup {
			h.Typeflag, h.Linkname, h.Size = tar.TypeLink, first, 0
			h.PAXRecords = nil
			return t.tw.WriteHeader(h)
		}
		seen[id] = name
	}
	if err := t.tw.WriteHeader(h); err != nil {
		return err
	}
	if !info.Mode().IsRegular() {
		return nil
	}
	f, err := os.Open(p)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }() // read-only
	_, err = io.Copy(t.tw, f)
	return err
}

// addXattrs copies file capabilities and user.* attributes into h.
func addXattrs(h *tar.Header, p string) error {
	n, err := unix.Llistxattr(p, nil)
	if errors.Is(err, unix.ENOTSUP) || n == 0 {
		return nil
	}
	if err != nil {
		return fmt.Errorf("listing extended attributes: %w", err)
	}
	buf := make([]byte, n)
	if n, err = unix.Llistxattr(p, buf); err != nil {
		return fmt.Errorf("listing extended attributes: %w", err)
	}
	names := strings.Split(strings.TrimRight(string(buf[:n]), "\x00"), "\x00")
	sort.Strings(names)
	for _, name := range names {
		if name != "security.capability" && !strings.HasPrefix(name, "user.") {
			continue
		}
		val := make([]byte, 64<<10) // the kernel's limit for one value
		n, err := unix.Lgetxattr(p, name, val)
		if err != nil {
			return fmt.Errorf("reading the extended attribute %s: %w", name, err)
		}
		if h.PAXRecords == nil {
			h.PAXRecords = map[string]string{}
		}
		h.PAXRecords["SCHILY.xattr."+name] = string(val[:n])
	}
	return nil
}

// writeLayer writes adds to f as a zstd layer; gzip would take a minute for the
// Ceph root. Compressing to a file avoids compressing again on every read.
func writeLayer(f *os.File, adds []Add) (v1.Layer, error) {
	z, err := zstd.NewWriter(f)
	if err != nil {
		return nil, err
	}
	if err := errors.Join(WriteTar(z, adds), z.Close()); err != nil {
		return nil, err
	}
	return tarball.LayerFromFile(f.Name(), tarball.WithMediaType(types.OCILayerZStd))
}
