package fs

import (
	"context"
	"errors"
	"path"
	"slices"
	"strings"

	"github.com/castellan-storage/castellan/internal/ceph"
)

const (
	// volumesDir is where the mgr's volumes module keeps groups and their subvolumes.
	volumesDir = "/volumes"
	// MaxEntries bounds the entries read from one directory by Inspect, and in total by
	// FindLayout.
	MaxEntries = 20000
	// snapshotSample is the number of subvolumes whose snapshots Inspect lists. Each costs a
	// request, and the subvolume is reported anyway.
	snapshotSample = 20
)

// ErrTooLarge indicates that a search stopped at MaxEntries without an answer.
var ErrTooLarge = errors.New("too many files to check")

// Contents is what users have stored in a filesystem, as sorted paths. The lists can be
// incomplete, but all are empty only if there is nothing but empty groups and the bookkeeping of
// the volumes module.
type Contents struct {
	Subvolumes []string
	Snapshots  []string
	// Files are the topmost files and directories outside subvolumes.
	Files []string
}

// Inspect reads the contents of a filesystem.
func Inspect(ctx context.Context, f ceph.Filesystems, name string) (Contents, error) {
	var c Contents
	if err := f.Mount(ctx, name, func(t ceph.Tree) error { return c.addDir(t, "/") }); err != nil {
		return Contents{}, err
	}
	return c, nil
}

// addDir adds the contents of dir, which is the root, the volumes directory or a group. Subvolumes are at
// /volumes/GROUP/SUBVOLUME, and addDir descends no further than to their snapshots.
func (c *Contents) addDir(tree ceph.Tree, dir string) error {
	entries, err := readSorted(tree, dir)
	if err != nil {
		return err
	}
	if dir == volumesDir && len(entries) == MaxEntries {
		return ErrTooLarge // bookkeeping files may have displaced a group
	}

	for _, entry := range entries {
		entryPath := path.Join(dir, entry.Name)
		switch {
		case dir == volumesDir && bookkeeping(entry):
			continue
		case entry.Dir && (entryPath == volumesDir || dir == volumesDir):
			// The entry is the volumes directory or a group.
			err = c.addDir(tree, entryPath)
		case entry.Dir && dir != "/":
			// dir is a group, so the entry is a subvolume.
			c.Subvolumes = append(c.Subvolumes, entryPath)
			if len(c.Subvolumes) <= snapshotSample {
				err = c.addSnapshots(tree, entryPath)
			}
		default:
			c.Files = append(c.Files, entryPath)
		}
		if err != nil {
			return err
		}
	}
	return c.addSnapshots(tree, dir)
}

// addSnapshots adds the snapshots of dir itself. Those with a leading underscore belong to an ancestor.
func (c *Contents) addSnapshots(t ceph.Tree, dir string) error {
	snapshots, err := readSorted(t, path.Join(dir, ceph.SnapDir))
	for _, s := range snapshots {
		if !strings.HasPrefix(s.Name, "_") {
			c.Snapshots = append(c.Snapshots, path.Join(dir, ceph.SnapDir, s.Name))
		}
	}
	return err
}

// bookkeeping reports whether an entry of volumesDir belongs to the volumes module: its trash,
// clone index and metadata files.
func bookkeeping(e ceph.DirEntry) bool {
	if e.Dir {
		return e.Name == "_deleting" || e.Name == "_index" || e.Name == "_legacy"
	}
	return strings.HasSuffix(e.Name, ".meta") && (e.Name[0] == '_' || e.Name[0] == '$')
}

func readSorted(t ceph.Tree, dir string) ([]ceph.DirEntry, error) {
	entries, err := t.ReadDir(dir, MaxEntries)
	slices.SortFunc(entries, func(a, b ceph.DirEntry) int { return strings.Compare(a.Name, b.Name) })
	return entries, err
}

// FindLayout returns the topmost file or directory whose layout names a data pool, or "" if none
// does. It returns ErrTooLarge if the first MaxEntries entries do not decide that.
func FindLayout(ctx context.Context, f ceph.Filesystems, name, pool string) (string, error) {
	var found string
	err := f.Mount(ctx, name, func(tree ceph.Tree) error {
		// The search is breadth-first. The names in the queue are full paths.
		queue := []ceph.DirEntry{{Name: "/", Dir: true}}
		for i := 0; i < len(queue); i++ {
			entry := queue[i]
			layout, err := tree.LayoutPool(entry.Name, entry.Dir)
			if err != nil || layout == pool {
				found = entry.Name
				return err
			}

			if !entry.Dir || len(queue) >= MaxEntries {
				continue
			}
			children, err := readSorted(tree, entry.Name)
			if err != nil {
				return err
			}
			for _, child := range children {
				queue = append(queue, ceph.DirEntry{Name: path.Join(entry.Name, child.Name), Dir: child.Dir})
			}
		}

		if len(queue) >= MaxEntries {
			return ErrTooLarge
		}
		return nil
	})
	if err != nil {
		return "", err
	}
	return found, nil
}

// Clients returns the clients that have a filesystem mounted.
func Clients(ctx context.Context, f ceph.Filesystems, name string) ([]ceph.MountedClient, error) {
	var clients []ceph.MountedClient
	err := f.Mount(ctx, name, func(t ceph.Tree) (err error) {
		clients, err = t.Clients()
		return err
	})
	if err != nil {
		return nil, err
	}
	return clients, nil
}
