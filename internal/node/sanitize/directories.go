package sanitize

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/castellan-storage/castellan/internal/node/disk/inspect"
	"github.com/castellan-storage/castellan/internal/node/sanitize/task"
)

// cleanDirectories cleans the host's dataDir. All paths are resolved below it: no link
// leads out.
func (h Host) cleanDirectories(ctx context.Context, req task.Request) []task.Item {
	root, err := os.OpenRoot(h.Root)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return []task.Item{{What: "directory", Where: req.DataDir, Outcome: task.Failed, Message: err.Error()}}
	}
	defer func() { _ = root.Close() }()
	unlock, err := lockDataDir(ctx, root)
	if err != nil {
		return []task.Item{{What: "directory", Where: req.DataDir, Outcome: task.Failed, Message: err.Error()}}
	}
	defer unlock()
	entries, err := fs.ReadDir(root.FS(), ".")
	if err != nil {
		return []task.Item{{What: "directory", Where: req.DataDir, Outcome: task.Failed, Message: err.Error()}}
	}
	hasStore := map[string]bool{}
	var items []task.Item
	for _, e := range entries {
		if id, ok := strings.CutPrefix(e.Name(), "mon-"); ok && id != "" && e.IsDir() {
			hasStore[id] = true
			items = append(items, h.cleanMon(ctx, root, req, id))
		}
	}
	for _, id := range req.Mons {
		if !hasStore[id] {
			items = append(items, task.Item{What: "mon." + id, Outcome: task.Absent, Message: "it has no store on this host"})
		}
	}
	items = append(items, cleanNamespaceDir(root, req)...)
	return append(items, cleanSockets(root, h.Root, req)...)
}

// lockTimeout limits the wait for another cleanup's lock, which is normally held for seconds.
const lockTimeout = 2 * time.Minute

// lockDataDir locks the dataDir until unlock is called. It excludes a replaced Job's pod that is
// still running, and Jobs of other clusters with the same dataDir. They share the scratch
// directory and could otherwise inspect each other's copy.
func lockDataDir(ctx context.Context, root *os.Root) (unlock func(), err error) {
	f, err := root.Open(".")
	if err != nil {
		return nil, err
	}
	err = flock(f, unix.LOCK_EX|unix.LOCK_NB)
	if errors.Is(err, unix.EWOULDBLOCK) {
		// The goroutine owns the file, because it keeps waiting after a timeout.
		return awaitLock(ctx, f)
	}
	if err != nil {
		_ = f.Close()
		return nil, fmt.Errorf("locking the directory: %w", err)
	}
	return func() { _ = f.Close() }, nil
}

// awaitLock waits for the lock on f and returns the function that releases it.
func awaitLock(ctx context.Context, f *os.File) (func(), error) {
	unlock := func() { _ = f.Close() }
	_, err := inspect.WithTimeout(ctx, "waiting for another cleanup on this host", lockTimeout, func() (struct{}, error) {
		err := flock(f, unix.LOCK_EX)
		if err != nil {
			unlock()
		}
		return struct{}{}, err
	}, func(struct{}) { unlock() })
	if err != nil {
		return nil, err
	}
	return unlock, nil
}

func flock(f *os.File, how int) error {
	for {
		if err := unix.Flock(int(f.Fd()), how); !errors.Is(err, unix.EINTR) {
			return err
		}
	}
}

// cleanMon removes the store of one mon if it is the cluster's.
func (h Host) cleanMon(ctx context.Context, root *os.Root, req task.Request, id string) task.Item {
	dir := "mon-" + id
	item := task.Item{What: "mon." + id, Where: path.Join(req.DataDir, dir), Outcome: task.Failed}
	fsid, err := h.readStoreFSID(ctx, root, id)
	switch {
	case errors.Is(err, errEmpty):
		return removeMonDir(root, dir, item) // an empty directory has no owner and no data
	case err != nil:
		item.Message = "remove the directory by hand if it is not needed; verifying the store's owner: " + err.Error()
		return item
	case fsid != req.FSID:
		item.Outcome = task.Left
		item.Message = "it belongs to cluster " + fsid
		return item
	}
	return removeMonDir(root, dir, item)
}

// removeMonDir removes dir and returns item with the outcome.
func removeMonDir(root *os.Root, dir string, item task.Item) task.Item {
	if err := removeTree(root, dir); err != nil {
		item.Outcome = task.Failed
		item.Message = err.Error()
		return item
	}
	item.Outcome = task.Cleaned
	return item
}

// errEmpty means that a directory holds no file at all, so nothing can be lost.
var errEmpty = errors.New("it is empty")

// uuidPattern matches a UUID. Regexps are compiled on use to keep probe startup fast.
const uuidPattern = `[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}`

// readStoreFSID extracts the fsid from a store's monmap with Ceph's tools. Nothing else is reliable: keys
// are rotated and other clusters reuse mon ids.
func (h Host) readStoreFSID(ctx context.Context, root *os.Root, id string) (string, error) {
	data := path.Join("mon-"+id, "data")
	_, err := root.Stat(path.Join(data, "store.db"))
	if errors.Is(err, fs.ErrNotExist) {
		empty, err := hasNoFiles(root, "mon-"+id)
		if err != nil {
			return "", err
		}
		if empty {
			return "", errEmpty
		}
		return "", errors.New("there are files but no store")
	}
	if err != nil {
		return "", err
	}
	if err := checkUnlocked(root, path.Join(data, "store.db/LOCK")); err != nil {
		return "", err
	}
	copied, err := copyMonStore(root, data)
	if err != nil {
		return "", fmt.Errorf("copying it for inspection: %w", err)
	}
	defer func() { _ = root.RemoveAll(scratchDir) }()
	dir := filepath.Join(h.Root, copied)
	file := filepath.Join(dir, "monmap")
	if _, err := h.Run.Run(ctx, "ceph-mon", "--id="+id, "--mon-data="+dir, "--extract-monmap="+file,
		"--setuser=ceph", "--setgroup=ceph", "--setuser-match-path="+filepath.Join(dir, "store.db"),
		"--mon-data-avail-crit=0", "--default-log-to-file=false", "--default-log-to-stderr=true"); err != nil {
		return "", err
	}
	out, err := h.Run.Run(ctx, "monmaptool", "--print", file)
	if err != nil {
		return "", err
	}
	found := regexp.MustCompile(`(?m)^fsid (` + uuidPattern + `)$`).FindSubmatch(out)
	if found == nil {
		return "", errors.New("its monmap names no fsid")
	}
	return string(found[1]), nil
}

// scratchDir holds the copy of a store under inspection. It is on the stores' file system.
const scratchDir = ".castellan-cleanup"

// copyMonStore copies a mon's data, because ceph-mon writes to any store it opens and this one may be
// another cluster's. RocksDB tables are immutable and are hard-linked; the remaining files are
// small.
func copyMonStore(root *os.Root, data string) (dir string, err error) {
	if err := root.RemoveAll(scratchDir); err != nil {
		return "", err
	}
	dir = path.Join(scratchDir, "data")
	err = fs.WalkDir(root.FS(), data, func(p string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		info, err := d.Info()
		if err != nil {
			return err
		}
		to := path.Join(dir, strings.TrimPrefix(p, data))
		switch {
		case d.IsDir():
			err = root.MkdirAll(to, 0o700)
		case !d.Type().IsRegular():
			return nil
		case strings.HasSuffix(p, ".sst"):
			err = root.Link(p, to)
			if err == nil {
				return nil
			}
			err = copyFile(root, p, to) // the store may be on another file system
		default:
			err = copyFile(root, p, to)
		}
		if err != nil {
			return err
		}
		if sys, ok := info.Sys().(*syscall.Stat_t); ok {
			return root.Chown(to, int(sys.Uid), int(sys.Gid)) // ceph-mon runs as the owner of the store
		}
		return nil
	})
	if err != nil {
		return dir, err
	}
	return dir, root.Chmod(scratchDir, 0o711) // lets ceph-mon reach the copy after it drops root
}

func copyFile(root *os.Root, from, to string) error {
	in, err := root.Open(from)
	if err != nil {
		return err
	}
	defer func() { _ = in.Close() }()
	out, err := root.OpenFile(to, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	if _, err := io.Copy(out, in); err != nil {
		return errors.Join(err, out.Close())
	}
	return out.Close()
}

// checkUnlocked refuses a store that a mon has open.
func checkUnlocked(root *os.Root, name string) error {
	f, err := root.Open(name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()
	lock := unix.Flock_t{Type: unix.F_WRLCK}
	if err := unix.FcntlFlock(f.Fd(), unix.F_GETLK, &lock); err != nil {
		return fmt.Errorf("checking whether a mon has it open: %w", err)
	}
	if lock.Type != unix.F_UNLCK {
		return errors.New("a mon still has it open")
	}
	return nil
}

// hasNoFiles reports whether a tree contains only directories.
func hasNoFiles(root *os.Root, dir string) (bool, error) {
	empty := true
	err := fs.WalkDir(root.FS(), dir, func(_ string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() {
			empty = false
			return fs.SkipAll
		}
		return err
	})
	return empty, err
}

// removeTree removes a directory tree. If dir is a mount point, emptying it counts as success.
func removeTree(root *os.Root, dir string) error {
	err := root.RemoveAll(dir)
	if !errors.Is(err, syscall.EBUSY) {
		return err
	}
	entries, readErr := fs.ReadDir(root.FS(), dir)
	if readErr == nil && len(entries) == 0 {
		return nil
	}
	return err
}

// cleanNamespaceDir removes the cluster's own directory: the OSDs' directories, logs and
// crash reports. OSDs of an earlier cluster in a namespace of this name stay.
func cleanNamespaceDir(root *os.Root, req task.Request) []task.Item {
	where := path.Join(req.DataDir, req.Namespace)
	entries, err := fs.ReadDir(root.FS(), req.Namespace)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	item := task.Item{What: "directory", Where: where, Outcome: task.Cleaned}
	if err != nil {
		item.Outcome = task.Failed
		item.Message = err.Error()
		return []task.Item{item}
	}
	var items []task.Item
	osdDir := regexp.MustCompile(`^(` + uuidPattern + `)_[0-9a-f-]{36}$`) // <fsid>_<uuid>
	for _, e := range entries {
		if m := osdDir.FindStringSubmatch(e.Name()); m != nil && m[1] != req.FSID {
			items = append(items, task.Item{What: "directory", Where: path.Join(where, e.Name()), Outcome: task.Left, Message: "it belongs to cluster " + m[1]})
			continue
		}
		if err := removeTree(root, path.Join(req.Namespace, e.Name())); err != nil {
			item.Outcome = task.Failed
			item.Message = err.Error()
		}
	}
	if len(items) == 0 && item.Outcome == task.Cleaned {
		err := root.Remove(req.Namespace)
		if err != nil && !errors.Is(err, syscall.EBUSY) {
			item.Outcome = task.Failed
			item.Message = err.Error()
		}
	}
	return append(items, item)
}

// cleanSockets removes stale admin sockets. Other clusters with the same dataDir share the directory.
func cleanSockets(root *os.Root, host string, req task.Request) []task.Item {
	const dir = "exporter"
	entries, err := fs.ReadDir(root.FS(), dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	item := task.Item{What: "directory", Where: path.Join(req.DataDir, dir), Outcome: task.Cleaned}
	kept := 0
	for _, e := range entries {
		if e.Type()&fs.ModeSocket != 0 && isListening(filepath.Join(host, dir, e.Name())) {
			kept++
			continue
		}
		err = errors.Join(err, removeTree(root, path.Join(dir, e.Name())))
	}
	if err == nil && kept == 0 {
		err = root.Remove(dir)
		if errors.Is(err, syscall.EBUSY) {
			err = nil
		}
	}
	switch {
	case err != nil:
		item.Outcome = task.Failed
		item.Message = err.Error()
	case kept > 0:
		item.Outcome = task.Left
		item.Message = fmt.Sprintf("other clusters' daemons are listening on %d sockets in it", kept)
	}
	return []task.Item{item}
}

// isListening reports whether a socket may have a listener. Only ECONNREFUSED counts as no.
func isListening(socket string) bool {
	c, err := net.DialTimeout("unix", socket, time.Second)
	if err == nil {
		_ = c.Close()
		return true
	}
	return !errors.Is(err, syscall.ECONNREFUSED)
}
