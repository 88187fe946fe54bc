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

// cleanDirectories removes the cluster's mon stores, its directory and stale sockets from the host's dataDir, which is
// dataDirHostPath. Everything is removed through an os.Root, so that a symbolic link cannot lead a removal out of the
// dataDir.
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

	// Every mon directory is examined, not only those in the request, because a mon that was failed over may have left its
	// store here. cleanMon decides by the fsid in the store.
	hasStore := map[string]bool{}
	var items []task.Item
	for _, entry := range entries {
		if id, ok := strings.CutPrefix(entry.Name(), "mon-"); ok && id != "" && entry.IsDir() {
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

// lockDataDir locks the dataDir until unlock is called, so that only one cleanup works in it at a time. A second cleanup
// can be the pod of a replaced Job that is still running, or the Job of another cluster with the same dataDir.
//
// All cleanups copy a mon's store to the same scratchDir to read its fsid. Without the lock, a cleanup could read the fsid
// from the other cleanup's copy, and remove a store that belongs to another cluster.
func lockDataDir(ctx context.Context, root *os.Root) (unlock func(), err error) {
	dir, err := root.Open(".")
	if err != nil {
		return nil, err
	}

	err = flock(dir, unix.LOCK_EX|unix.LOCK_NB)
	if errors.Is(err, unix.EWOULDBLOCK) {
		// awaitLock takes over the file and closes it, because its goroutine keeps waiting after a timeout.
		return awaitLock(ctx, dir)
	}
	if err != nil {
		_ = dir.Close()
		return nil, fmt.Errorf("locking the directory: %w", err)
	}

	return func() { _ = dir.Close() }, nil
}

// awaitLock waits for the lock on dir and returns the function that releases the lock.
func awaitLock(ctx context.Context, dir *os.File) (func(), error) {
	unlock := func() { _ = dir.Close() }

	// flock cannot be cancelled. If the lock is granted after the wait was abandoned, the last argument releases it.
	_, err := inspect.WithTimeout(ctx, "waiting for another cleanup on this host", lockTimeout, func() (struct{}, error) {
		err := flock(dir, unix.LOCK_EX)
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

// flock calls flock(2), and repeats the call if a signal interrupts it.
func flock(f *os.File, how int) error {
	for {
		if err := unix.Flock(int(f.Fd()), how); !errors.Is(err, unix.EINTR) {
			return err
		}
	}
}

// cleanMon removes the store of one mon if the store belongs to the cluster.
func (h Host) cleanMon(ctx context.Context, root *os.Root, req task.Request, id string) task.Item {
	dir := "mon-" + id
	item := task.Item{What: "mon." + id, Where: path.Join(req.DataDir, dir), Outcome: task.Failed}

	// errEmpty must be tested before the other errors. An empty directory has no owner and no data, so it can go. After any
	// other error the owner is unknown, and the store may be all that is left of another cluster's mon.
	fsid, err := h.readStoreFSID(ctx, root, id)
	switch {
	case errors.Is(err, errEmpty):
		return removeMonDir(root, dir, item)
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

// readStoreFSID extracts the fsid from a store's monmap with Ceph's tools. Nothing else identifies the owner reliably,
// because keys are rotated and other clusters use the same mon ids. It returns errEmpty if the mon's directory holds no
// files.
func (h Host) readStoreFSID(ctx context.Context, root *os.Root, id string) (string, error) {
	monData := path.Join("mon-"+id, "data")
	_, err := root.Stat(path.Join(monData, "store.db"))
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

	// The tools below work on a copy, so they would not notice that a mon is running on the store.
	if err := checkStoreNotOpen(root, path.Join(monData, "store.db/LOCK")); err != nil {
		return "", err
	}

	copied, err := copyMonStore(root, monData)
	if err != nil {
		return "", fmt.Errorf("copying it for inspection: %w", err)
	}
	defer func() { _ = root.RemoveAll(scratchDir) }()

	// ceph-mon runs as the owner of the store, as a mon's pod does. --mon-data-avail-crit=0 keeps it from refusing to start
	// on a nearly full file system.
	dir := filepath.Join(h.Root, copied)
	monmap := filepath.Join(dir, "monmap")
	if _, err := h.Run.Run(ctx, "ceph-mon", "--id="+id, "--mon-data="+dir, "--extract-monmap="+monmap,
		"--setuser=ceph", "--setgroup=ceph", "--setuser-match-path="+filepath.Join(dir, "store.db"),
		"--mon-data-avail-crit=0", "--default-log-to-file=false", "--default-log-to-stderr=true"); err != nil {
		return "", err
	}

	out, err := h.Run.Run(ctx, "monmaptool", "--print", monmap)
	if err != nil {
		return "", err
	}
	match := regexp.MustCompile(`(?m)^fsid (` + uuidPattern + `)$`).FindSubmatch(out)
	if match == nil {
		return "", errors.New("its monmap names no fsid")
	}
	return string(match[1]), nil
}

// scratchDir holds the copy of the store that is being inspected. It is in the dataDir, so that the store's tables can be
// hard-linked into it.
const scratchDir = ".castellan-cleanup"

// copyMonStore copies a mon's data into scratchDir and returns the copy's path. ceph-mon writes to any store that it opens,
// and this store may belong to another cluster.
func copyMonStore(root *os.Root, monData string) (dir string, err error) {
	// An interrupted run may have left the copy of another store.
	if err := root.RemoveAll(scratchDir); err != nil {
		return "", err
	}

	dir = path.Join(scratchDir, "data")
	err = fs.WalkDir(root.FS(), monData, func(from string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		info, err := entry.Info()
		if err != nil {
			return err
		}

		// RocksDB's tables can be larger than the free space. They are never modified, so they are hard-linked. The other
		// files are small.
		to := path.Join(dir, strings.TrimPrefix(from, monData))
		switch {
		case entry.IsDir():
			err = root.MkdirAll(to, 0o700)
		case !entry.Type().IsRegular():
			return nil
		case strings.HasSuffix(from, ".sst"):
			err = root.Link(from, to)
			if err == nil {
				return nil
			}
			err = copyFile(root, from, to) // The store may be on another file system.
		default:
			err = copyFile(root, from, to)
		}
		if err != nil {
			return err
		}

		// ceph-mon runs as the owner of the store, so the copy must have the same owner.
		if stat, ok := info.Sys().(*syscall.Stat_t); ok {
			return root.Chown(to, int(stat.Uid), int(stat.Gid))
		}
		return nil
	})
	if err != nil {
		return dir, err
	}

	// ceph-mon must be able to pass through scratchDir after it has dropped root.
	return dir, root.Chmod(scratchDir, 0o711)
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
	_, err = io.Copy(out, in)
	return errors.Join(err, out.Close())
}

// checkStoreNotOpen returns an error if a mon has the store open.
func checkStoreNotOpen(root *os.Root, lockFile string) error {
	file, err := root.Open(lockFile)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	defer func() { _ = file.Close() }()

	// RocksDB holds a POSIX lock on this file while the store is open. F_GETLK tests for the lock without taking it.
	lock := unix.Flock_t{Type: unix.F_WRLCK}
	if err := unix.FcntlFlock(file.Fd(), unix.F_GETLK, &lock); err != nil {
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

	// EBUSY can also come from a mount further down. In that case dir is not empty, and the error stands.
	entries, readErr := fs.ReadDir(root.FS(), dir)
	if readErr == nil && len(entries) == 0 {
		return nil
	}
	return err
}

// cleanNamespaceDir removes the directory that is named after the cluster's namespace. It holds the OSDs' directories, logs
// and crash reports.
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

	// An earlier cluster may have had a namespace of the same name. The directories of its OSDs are recognized by the fsid
	// in their names, and are kept.
	var foreign []task.Item
	osdDir := regexp.MustCompile(`^(` + uuidPattern + `)_[0-9a-f-]{36}$`) // <fsid>_<uuid>
	for _, entry := range entries {
		if match := osdDir.FindStringSubmatch(entry.Name()); match != nil && match[1] != req.FSID {
			foreign = append(foreign, task.Item{
				What: "directory", Where: path.Join(where, entry.Name()),
				Outcome: task.Left, Message: "it belongs to cluster " + match[1],
			})
			continue
		}
		if err := removeTree(root, path.Join(req.Namespace, entry.Name())); err != nil {
			item.Outcome = task.Failed
			item.Message = err.Error()
		}
	}

	// The directory itself is removed only if nothing is left in it. A mount point cannot be removed, which is no failure.
	if len(foreign) == 0 && item.Outcome == task.Cleaned {
		err := root.Remove(req.Namespace)
		if err != nil && !errors.Is(err, syscall.EBUSY) {
			item.Outcome = task.Failed
			item.Message = err.Error()
		}
	}

	return append(foreign, item)
}

// cleanSockets removes the admin sockets of daemons that have stopped. The daemons put their sockets in the directory
// "exporter". rootPath is the path of root, which is needed to connect to a socket.
func cleanSockets(root *os.Root, rootPath string, req task.Request) []task.Item {
	const dir = "exporter"
	entries, err := fs.ReadDir(root.FS(), dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}

	// Other clusters with the same dataDir share this directory, so a socket is kept while a daemon listens on it.
	item := task.Item{What: "directory", Where: path.Join(req.DataDir, dir), Outcome: task.Cleaned}
	kept := 0
	for _, entry := range entries {
		if entry.Type()&fs.ModeSocket != 0 && isListening(filepath.Join(rootPath, dir, entry.Name())) {
			kept++
			continue
		}
		err = errors.Join(err, removeTree(root, path.Join(dir, entry.Name())))
	}

	if err == nil && kept == 0 {
		err = root.Remove(dir)
		// A mount point cannot be removed, and emptying it is enough.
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

// isListening reports whether a daemon may be listening on a socket. Only a refused connection proves that none is, so every
// other error counts as a listener.
func isListening(socket string) bool {
	conn, err := net.DialTimeout("unix", socket, time.Second)
	if err == nil {
		_ = conn.Close()
		return true
	}
	return !errors.Is(err, syscall.ECONNREFUSED)
}
