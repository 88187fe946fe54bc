// Package monstore replaces the store of a stopped mon, following "Removing Monitors from an Unhealthy
// Cluster" and "Recovery using OSDs" in Ceph's documentation.
//
// The new store is staged beside the old one, which Commit then moves to a backup directory. No tool
// ever opens the old store, and every function can be repeated after an interruption.
package monstore

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/castellan-storage/castellan/internal/ceph/monhost"
	"github.com/castellan-storage/castellan/internal/node/mon/monmap"
	"github.com/castellan-storage/castellan/internal/node/run"
	"github.com/castellan-storage/castellan/internal/node/wire"
)

const storeDB = "store.db"

// lockDir waits for an exclusive lock on dir. The holder must not use stdin or stdout: if the kubectl plugin that
// started this process has exited, they can block forever, and the lock would never be released.
func lockDir(dir string) (unlock func(), _ error) {
	file, err := os.Open(dir) //nolint:gosec // a daemon's own directory
	if err != nil {
		return nil, err
	}
	if err := unix.Flock(int(file.Fd()), unix.LOCK_EX); err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return func() { _ = file.Close() }, nil
}

// Mon is a stopped mon whose store is to be replaced.
type Mon struct {
	// Dir is the mon's data directory, which contains store.db.
	Dir string
	// MonStore is the request. It supplies m.ID, m.FSID, m.Stamp, m.Addrs, and the keyrings, ciphers and ranks of a rebuild.
	wire.MonStore
	// Runner supplies m.Run, which runs Ceph's tools.
	run.Runner
}

// stampedDir returns the path of this repair's "staged" or "backup" directory. The name includes m.Stamp, so a
// repeated call finds the same directory.
func (m Mon) stampedDir(prefix string) string {
	return filepath.Join(m.Dir, prefix+time.UnixMilli(m.Stamp).UTC().Format("-20060102-150405"))
}

// withLock calls work while it holds the lock on the mon's directory. tmp is for files that must not outlive the pod.
func (m Mon) withLock(work func(tmp string) error) error {
	unlock, err := lockDir(m.Dir)
	if err != nil {
		return err
	}
	defer unlock()

	tmp, err := os.MkdirTemp("", "mon-store")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(tmp) }()

	return work(tmp)
}

// stage calls build to fill a new directory, and renames that to the "staged" directory once it is complete.
// build also gets the tmp of withLock.
func (m Mon) stage(build func(dir, tmp string) error) error {
	return m.withLock(func(tmp string) error {
		dir := filepath.Join(m.Dir, "staging")
		defer func() { _ = os.RemoveAll(dir) }()

		// An interrupted attempt may have left either directory behind.
		if err := errors.Join(os.RemoveAll(dir), os.RemoveAll(m.stampedDir("staged")), os.MkdirAll(filepath.Join(dir, storeDB), 0o700),
			writeNewFile(filepath.Join(dir, "kv_backend"), strings.NewReader("rocksdb\n"))); err != nil {
			return err
		}

		if err := build(dir, tmp); err != nil {
			return err
		}
		return m.rename(dir, m.stampedDir("staged"))
	})
}

// Version returns the last Paxos version that the store has committed. It reads a staged copy, because opening a store
// changes it, and then discards the copy.
func (m Mon) Version(ctx context.Context) (version uint64, _ error) {
	err := m.stage(func(dir, tmp string) (err error) {
		db := filepath.Join(dir, storeDB)
		file := filepath.Join(tmp, "version")
		if err := cloneDatabase(filepath.Join(m.Dir, storeDB), db, os.Link); err != nil {
			return fmt.Errorf("copying the store: %w", err)
		}
		version, err = lastCommitted(ctx, m.Runner, db, "paxos", file)
		return err
	})
	return version, errors.Join(err, os.RemoveAll(m.stampedDir("staged")))
}

// Isolate stages a copy of the store in which this mon is the only member of the monmap, at the address m.Addrs. The mon
// can then form a quorum alone.
func (m Mon) Isolate(ctx context.Context) error {
	return m.stage(func(dir, tmp string) error {
		if err := cloneDatabase(filepath.Join(m.Dir, storeDB), filepath.Join(dir, storeDB), os.Link); err != nil {
			return fmt.Errorf("copying the store of mon %s: %w", m.ID, err)
		}

		monmapFile := filepath.Join(tmp, "monmap")
		monArgs := []string{"--id", m.ID, "--mon-data", dir, "--foreground", "--log-to-file=false"}
		if _, err := m.Run(ctx, "ceph-mon", append(monArgs, "--extract-monmap", monmapFile)...); err != nil {
			return err
		}
		out, err := m.Run(ctx, "monmaptool", "--print", monmapFile)
		if err != nil {
			return err
		}

		wantAddrs, err := monhost.Parse(m.Addrs)
		if err != nil {
			return err
		}

		// Every other mon is removed from the monmap. If this mon's address changes, it is removed and added again.
		printed := string(out)
		removeMons := []string{"monmaptool", "--print", monmapFile}
		isMember := false
		moved := false // the monmap has this mon at another address than Addrs
		for _, entry := range parseMonmapEntries(printed) {
			if entry.name == m.ID {
				isMember = true
				moved = len(wantAddrs) > 0 && !strings.Contains(entry.line, ":"+wantAddrs[0][0].String()+"/")
			}
			if entry.name != m.ID || moved {
				removeMons = append(removeMons, "--rm", entry.name)
			}
		}

		// Nothing has been changed so far. A monmap at epoch 0 is still the one from mkfs, so its mon has never been in a quorum.
		switch {
		case monmap.FSID(printed) != m.FSID:
			return fmt.Errorf("the store of mon %s belongs to cluster %s, not %s", m.ID, monmap.FSID(printed), m.FSID)
		case !isMember || strings.Contains(printed, "\nepoch 0\n"):
			return fmt.Errorf("the store of mon %s is not that of a quorum member", m.ID)
		}

		// Reading the OSD map rejects the store of a mon that was synchronizing, which has only a monmap.
		commands := [][]string{{"ceph-monstore-tool", dir, "get", "osdmap", "--", "--out", filepath.Join(tmp, "osdmap")}, removeMons}
		electsByConnectivity := strings.Contains(printed, "\nelection_strategy: 3\n")
		if electsByConnectivity {
			// The stored connection scores of the removed mons can crash the leader.
			commands = append(commands, []string{"ceph-kvstore-tool", "rocksdb", filepath.Join(dir, storeDB), "rm", "monitor", "connectivity_scores"})
		}
		if moved {
			// The mon is added in a run of its own, because within one run monmaptool adds before it removes.
			commands = append(commands, []string{"monmaptool", "--addv", m.ID, m.Addrs, monmapFile})
		}
		return m.runAll(ctx, append(commands, slices.Concat([]string{"ceph-mon"}, monArgs, []string{"--inject-monmap", monmapFile}))...)
	})
}

// Rebuild stages a new store from the output of Export.
func (m Mon) Rebuild(ctx context.Context, archive io.Reader) error {
	received, err := os.MkdirTemp("", "mon-store")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(received) }()
	if err := extractArchive(archive, received); err != nil {
		return err
	}

	return m.stage(func(dir, tmp string) error {
		db := filepath.Join(dir, storeDB)
		monmapFile := filepath.Join(tmp, "monmap")
		keyringFile := filepath.Join(tmp, "keyring")
		clientIDFile := filepath.Join(tmp, "ids")
		if err := errors.Join(cloneDatabase(received, db, os.Link),
			os.WriteFile(keyringFile, []byte(m.Keyring), 0o600),
			os.WriteFile(clientIDFile, firstClientID(m.Stamp), 0o600),
			writeNewFile(filepath.Join(dir, "keyring"), strings.NewReader(m.MonKeyring))); err != nil {
			return err
		}

		create := monmap.Args(m.FSID, []monmap.Mon{{Name: m.ID, Addrs: m.Addrs}}, monmapFile)
		out, err := m.Run(ctx, "monmaptool", append(create, "--print")...)
		if err != nil {
			return err
		}

		// Only a monmaptool that prints the ciphers has the flags to set them.
		if strings.Contains(string(out), "auth_allowed_ciphers") {
			if _, err := m.Run(ctx, "monmaptool", append([]string{"--print", monmapFile}, m.Ciphers...)...); err != nil {
				return err
			}
		}

		// The first command stores the first client ID as version 1 of the auth service. That overwrites the exporting OSD's
		// key, which the second command imports again from the keyring.
		return m.runAll(ctx,
			[]string{"ceph-kvstore-tool", "rocksdb", db, "set", "auth", "1", "in", clientIDFile},
			[]string{"ceph-monstore-tool", dir, "rebuild", "--", "--keyring", keyringFile, "--monmap", monmapFile})
	})
}

// firstClientID encodes the record that makes a mon hand out client IDs above id: an AuthMonitor::Incremental of type
// GLOBAL_ID.
//
// Without it, a new store would reuse the old cluster's client IDs. Writes would then be lost, because an OSD acknowledges
// a write without applying it if its PG log already has that client ID and sequence number.
func firstClientID(id int64) []byte {
	// Format 1; struct version 2, compatible with 2, 12 bytes; type 0.
	return binary.LittleEndian.AppendUint64([]byte{1, 2, 2, 12, 0, 0, 0, 0, 0, 0, 0}, uint64(id))
}

// runAll runs the commands in order, and stops at the first failure.
func (m Mon) runAll(ctx context.Context, commands ...[]string) error {
	for _, command := range commands {
		if _, err := m.Run(ctx, command[0], command[1:]...); err != nil {
			return err
		}
	}
	return nil
}

// Commit puts the staged store in place. It returns the name of the directory with the old store, or ""
// if there was none.
func (m Mon) Commit() (string, error) {
	unlock, err := lockDir(m.Dir)
	if err != nil {
		return "", err
	}
	defer unlock()

	// An earlier call that has finished leaves only the backup directory. If both are missing, nothing was staged.
	staged := m.stampedDir("staged")
	backup := m.stampedDir("backup")
	if absent(staged) && absent(backup) {
		return "", fmt.Errorf("%s is missing", staged)
	}
	if err := os.MkdirAll(backup, 0o700); err != nil {
		return "", err
	}

	// An entry is missing from the staged directory if it needs no replacement, or if an interrupted call has moved it.
	for _, name := range []string{"keyring", "kv_backend", storeDB} {
		if absent(filepath.Join(staged, name)) {
			continue
		}
		if err := m.rename(filepath.Join(m.Dir, name), filepath.Join(backup, name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return "", err
		}
		if err := m.rename(filepath.Join(staged, name), filepath.Join(m.Dir, name)); err != nil {
			return "", err
		}
	}

	// external_log_to is a position in the old store's cluster log.
	err = errors.Join(os.RemoveAll(filepath.Join(m.Dir, "external_log_to")), os.RemoveAll(staged))
	if absent(filepath.Join(backup, storeDB)) {
		return "", err
	}
	return filepath.Base(backup), err
}

// Recreate replaces the store with an empty one, and returns the backup directory as Commit does. mkfs is the command line
// of ceph-mon --mkfs. It runs on the staged directory, because it does nothing in a directory that is not empty.
func (m Mon) Recreate(ctx context.Context, mkfs []string) (backup string, _ error) {
	staged := m.stampedDir("staged")
	if _, err := m.Run(ctx, mkfs[0], append([]string{"--mon-data=" + staged}, mkfs[1:]...)...); err != nil {
		return "", errors.Join(err, os.RemoveAll(staged))
	}
	return m.Commit()
}

func absent(path string) bool {
	_, err := os.Lstat(path)
	return errors.Is(err, fs.ErrNotExist)
}

// rename durably moves an entry of the mon's directory.
func (m Mon) rename(from, to string) error {
	if err := os.Rename(from, to); err != nil {
		return err
	}
	dir, err := os.Open(m.Dir)
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}

// cloneDatabase copies a database. RocksDB never modifies a table file, so those are linked and need no space. link is
// os.Link or os.Symlink.
func cloneDatabase(from, to string, link func(source, target string) error) error {
	entries, err := os.ReadDir(from)
	for _, entry := range entries {
		source := filepath.Join(from, entry.Name())
		target := filepath.Join(to, entry.Name())
		if entry.IsDir() {
			continue
		}

		if filepath.Ext(source) == ".sst" {
			// A table that cannot be linked is copied.
			if err := link(source, target); err == nil {
				continue
			}
		}

		file, err := os.Open(source) //nolint:gosec // in the mon's own directory
		if err != nil {
			return err
		}
		if err := errors.Join(writeNewFile(target, file), file.Close()); err != nil {
			return err
		}
	}
	return err
}

// writeNewFile durably writes a file that must not exist yet.
func writeNewFile(path string, content io.Reader) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600) //nolint:gosec // in the staging directory
	if err != nil {
		return err
	}
	_, err = io.Copy(f, content)
	return errors.Join(err, f.Sync(), f.Close())
}
