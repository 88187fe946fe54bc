// Package cache stores build outputs under a hash of their inputs. An entry is built in a
// temporary directory under a lock and renamed into place, so interrupted builds leave no partial
// entry and concurrent builds run once.
//
// Package build defines the contents.
package cache

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sort"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// EnvDir names the environment variable that overrides the cache directory.
const EnvDir = "CASTELLAN_LAB_CACHE"

// Dir returns the absolute path of the cache: $CASTELLAN_LAB_CACHE, or else
// castellan-lab under the user's cache directory. It need not exist yet.
func Dir() (string, error) {
	if d := os.Getenv(EnvDir); d != "" {
		abs, err := filepath.Abs(d)
		if err != nil {
			return "", fmt.Errorf("resolving %s=%q: %w", EnvDir, d, err)
		}
		return abs, nil
	}
	d, err := os.UserCacheDir()
	if err != nil {
		return "", fmt.Errorf("no cache directory: set %s or HOME: %w", EnvDir, err)
	}
	return filepath.Join(d, "castellan-lab"), nil
}

// Key is the hex-encoded hash of an entry's inputs.
type Key string

// NewKey hashes the parts of a recipe. Each part is framed by its length, so
// that ("ab", "c") and ("a", "bc") differ.
func NewKey(parts ...string) Key {
	h := sha256.New()
	for _, p := range parts {
		_, _ = fmt.Fprintf(h, "%d:%s,", len(p), p) // hash writes never fail
	}
	return Key(hex.EncodeToString(h.Sum(nil))[:20])
}

// Cache is a directory of entries. The zero value is not usable.
type Cache struct {
	root string
}

// Open returns the cache at dir; it creates nothing.
func Open(dir string) *Cache { return &Cache{root: dir} }

// Root returns the cache directory.
func (c *Cache) Root() string { return c.root }

// Path returns the directory of an entry, which need not exist.
func (c *Cache) Path(part string, key Key) string {
	return filepath.Join(c.root, "parts", part, string(key))
}

// Has reports whether the entry exists. Errors other than absence are returned.
func (c *Cache) Has(part string, key Key) (bool, error) {
	_, err := os.Stat(c.Path(part, key))
	switch {
	case err == nil:
		return true, nil
	case errors.Is(err, fs.ErrNotExist):
		return false, nil
	default:
		return false, fmt.Errorf("looking for %s in the cache: %w", part, err)
	}
}

// Build returns the entry's path. If the entry is absent, it calls make to fill an empty directory
// that is then renamed to final. A failed or killed build creates no entry, and the part's next
// Build removes its leftovers. waiting, if set, is called once if another process is building the
// part. built reports whether make ran.
func (c *Cache) Build(ctx context.Context, part string, key Key, waiting func(), make func(ctx context.Context, dir, final string) error) (path string, built bool, err error) {
	final := c.Path(part, key)
	if ok, err := c.Has(part, key); err != nil || ok {
		return final, false, err
	}
	unlock, err := c.lock(ctx, part, waiting)
	if err != nil {
		return "", false, err
	}
	defer unlock()
	if ok, err := c.Has(part, key); err != nil || ok {
		return final, false, err
	}
	tmp := filepath.Join(c.root, "tmp", part)
	if err := os.RemoveAll(tmp); err != nil {
		return "", false, fmt.Errorf("removing what an earlier build of %s left: %w", part, err)
	}
	if err := os.MkdirAll(tmp, 0o755); err != nil {
		return "", false, fmt.Errorf("creating the directory of %s: %w", part, err)
	}
	defer func() {
		if rmErr := os.RemoveAll(tmp); rmErr != nil && err == nil {
			err = fmt.Errorf("cleaning up after %s: %w", part, rmErr)
		}
	}()
	dir := filepath.Join(tmp, "new")
	if err := os.Mkdir(dir, 0o755); err != nil {
		return "", false, fmt.Errorf("creating the directory of %s: %w", part, err)
	}
	if err := make(ctx, dir, final); err != nil {
		return "", false, err
	}
	if err := ctx.Err(); err != nil {
		return "", false, err
	}
	if err := os.MkdirAll(filepath.Dir(final), 0o755); err != nil {
		return "", false, fmt.Errorf("storing %s: %w", part, err)
	}
	if err := os.Rename(dir, final); err != nil {
		return "", false, fmt.Errorf("storing %s: %w", part, err)
	}
	return final, true, nil
}

// lock acquires the part's file lock, which the kernel releases if the holder dies.
func (c *Cache) lock(ctx context.Context, part string, waiting func()) (func(), error) {
	dir := filepath.Join(c.root, "locks")
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, fmt.Errorf("creating the cache %s: %w", c.root, err)
	}
	f, err := os.OpenFile(filepath.Join(dir, part), os.O_CREATE|os.O_RDWR, 0o644)
	if err != nil {
		return nil, fmt.Errorf("opening the lock of %s: %w", part, err)
	}
	unlock := func() { _ = f.Close() }
	notified := false
	tick := time.NewTicker(200 * time.Millisecond)
	defer tick.Stop()
	for {
		err := unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB)
		if err == nil {
			return unlock, nil
		}
		if !errors.Is(err, unix.EWOULDBLOCK) && !errors.Is(err, unix.EINTR) {
			unlock()
			return nil, fmt.Errorf("locking %s: %w", part, err)
		}
		if !notified && waiting != nil {
			waiting()
			notified = true
		}
		select {
		case <-ctx.Done():
			unlock()
			return nil, ctx.Err()
		case <-tick.C:
		}
	}
}

// Entry is one build of a part in the cache.
type Entry struct {
	Part  string
	Key   Key
	Path  string
	Bytes int64 // on disk; a file that several entries link counts in each
	Built time.Time
}

// List returns all entries, by part and then oldest first.
func (c *Cache) List() ([]Entry, error) { return c.list("*") }

// ListPart returns the entries of one part, oldest first.
func (c *Cache) ListPart(part string) ([]Entry, error) { return c.list(part) }

func (c *Cache) list(part string) ([]Entry, error) {
	paths, err := filepath.Glob(filepath.Join(c.root, "parts", part, "*"))
	if err != nil {
		return nil, fmt.Errorf("listing the cache: %w", err)
	}
	var out []Entry
	for _, p := range paths {
		info, err := os.Lstat(p)
		if errors.Is(err, fs.ErrNotExist) {
			continue // pruned concurrently
		}
		if err != nil {
			return nil, fmt.Errorf("listing the cache: %w", err)
		}
		size, err := DiskUsage(p)
		if err != nil {
			return nil, err
		}
		out = append(out, Entry{
			Part: filepath.Base(filepath.Dir(p)), Key: Key(filepath.Base(p)),
			Path: p, Bytes: size, Built: info.ModTime(),
		})
	}
	sort.Slice(out, func(i, j int) bool {
		if out[i].Part != out[j].Part {
			return out[i].Part < out[j].Part
		}
		return out[i].Built.Before(out[j].Built)
	})
	return out, nil
}

// Remove atomically removes an entry, then deletes its files.
func (c *Cache) Remove(ctx context.Context, e Entry) error {
	unlock, err := c.lock(ctx, e.Part, nil)
	if err != nil {
		return err
	}
	defer unlock()
	trash := filepath.Join(c.root, "tmp", "trash-"+e.Part+"-"+string(e.Key))
	if err := os.MkdirAll(filepath.Dir(trash), 0o755); err != nil {
		return fmt.Errorf("removing %s from the cache: %w", e.Part, err)
	}
	if err := os.RemoveAll(trash); err != nil {
		return fmt.Errorf("removing what an earlier prune left of %s: %w", e.Part, err)
	}
	if err := os.Rename(e.Path, trash); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("removing %s from the cache: %w", e.Part, err)
	}
	if err := os.RemoveAll(trash); err != nil {
		return fmt.Errorf("removing %s from the cache: %w", e.Part, err)
	}
	return nil
}

// DiskUsage sums the blocks under path, each file once.
func DiskUsage(path string) (int64, error) {
	var sum int64
	seen := map[uint64]bool{}
	err := filepath.WalkDir(path, func(p string, _ fs.DirEntry, err error) error {
		if err != nil {
			if errors.Is(err, fs.ErrNotExist) {
				return nil
			}
			return err
		}
		var st unix.Stat_t
		if err := unix.Lstat(p, &st); err != nil {
			if errors.Is(err, unix.ENOENT) {
				return nil
			}
			return err
		}
		if st.Nlink > 1 && st.Mode&unix.S_IFMT == unix.S_IFREG {
			if seen[st.Ino] {
				return nil
			}
			seen[st.Ino] = true
		}
		sum += st.Blocks * 512
		return nil
	})
	if err != nil {
		return 0, fmt.Errorf("measuring %s: %w", strings.TrimSuffix(path, "/"), err)
	}
	return sum, nil
}
