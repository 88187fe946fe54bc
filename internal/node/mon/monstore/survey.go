package monstore

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"

	"golang.org/x/sys/unix"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/node/cephconf"
	"github.com/castellan-storage/castellan/internal/node/mon/monmap"
	"github.com/castellan-storage/castellan/internal/node/run"
	"github.com/castellan-storage/castellan/internal/node/wire"
)

// Survey describes the stores in a dataDirHostPath, which may be read-only.
func Survey(ctx context.Context, runner run.Runner, root string) (stores []wire.FoundStore, _ error) {
	ids, err := storeIDs(root)
	for _, id := range ids {
		db := filepath.Join(dataDir(root, id), storeDB)
		store := wire.FoundStore{ID: id, InUse: inUse(db)}
		if store.InUse {
			store.FSID = searchFSID(db)
		} else if err := describeStore(ctx, runner, db, &store); err != nil {
			store = wire.FoundStore{ID: id, Problem: err.Error()}
		}
		stores = append(stores, store)
	}
	return stores, err
}

// MonKey returns the key of "mon." beside a mon's store in a dataDirHostPath, or "" if it cannot be read. It is a secret.
func MonKey(root, id string) string {
	keyring, _ := os.ReadFile(filepath.Join(dataDir(root, id), "keyring"))
	return cephconf.Keys(string(keyring))["mon."]
}

// inUse reports whether a process of this machine holds RocksDB's lock.
func inUse(db string) bool {
	file, err := os.Open(filepath.Join(db, "LOCK")) //nolint:gosec // in a mon's directory
	if err != nil {
		return false
	}
	defer func() { _ = file.Close() }()

	// F_GETLK tests for the lock without taking it.
	lock := unix.Flock_t{Type: unix.F_WRLCK}
	return unix.FcntlFlock(file.Fd(), unix.F_GETLK, &lock) == nil && lock.Type != unix.F_UNLCK
}

// describeStore fills in store from a temporary copy of the database db.
func describeStore(ctx context.Context, runner run.Runner, db string, store *wire.FoundStore) error {
	dir, err := os.MkdirTemp("", "mon-store")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(dir) }()

	copied := filepath.Join(dir, storeDB)
	scratchFile := filepath.Join(dir, "value")
	if err := errors.Join(os.Mkdir(copied, 0o700), cloneDatabase(db, copied, os.Symlink)); err != nil {
		return err
	}

	// The newest version of three Paxos services is read. This fails for a mon that was still synchronizing, which has no
	// OSD map.
	var monmapEpoch uint64
	for service, into := range map[string]*uint64{"paxos": &store.Version, "osdmap": &store.Epoch, "monmap": &monmapEpoch} {
		*into, err = lastCommitted(ctx, runner, copied, service, scratchFile)
		if err != nil {
			return fmt.Errorf("reading its %s: %w", service, err)
		}
	}

	if _, err := runner.Run(ctx, "ceph-kvstore-tool", "rocksdb", copied, "get", "monmap", strconv.FormatUint(monmapEpoch, 10), "out", scratchFile); err != nil {
		return err
	}
	out, err := runner.Run(ctx, "monmaptool", "--print", scratchFile)
	if err != nil {
		return err
	}

	store.FSID = monmap.FSID(string(out))
	for _, entry := range parseMonmapEntries(string(out)) {
		store.Members = append(store.Members, entry.name)
		if entry.name == store.ID {
			store.Address = entry.address()
		}
	}
	if match := regexp.MustCompile(`(?m)^min_mon_release (\d+)`).FindSubmatch(out); match != nil {
		store.Release, _ = strconv.Atoi(string(match[1])) // digits
	}

	store.OSDs, err = bootedOSDs(ctx, runner, copied, store.Epoch, scratchFile)
	return err
}

// bootedOSDs returns the OSDs that may hold data according to the OSD map of an epoch: those that have booted and are
// not destroyed. It overwrites scratchFile.
func bootedOSDs(ctx context.Context, runner run.Runner, db string, epoch uint64, scratchFile string) ([]int, error) {
	if _, err := runner.Run(ctx, "ceph-kvstore-tool", "rocksdb", db, "get", "osdmap", fmt.Sprint("full_", epoch), "out", scratchFile); err != nil {
		return nil, err
	}
	out, err := runner.Run(ctx, "osdmaptool", scratchFile, "--dump", "json")
	if err != nil {
		return nil, err
	}

	var osdMap osd.Map
	if err := json.Unmarshal(ceph.StandardJSON(out), &osdMap); err != nil {
		return nil, fmt.Errorf("decoding its OSD map: %w", err)
	}
	return osdMap.IDsWhere(func(o osd.OSD) bool { return o.UpFrom > 0 && !o.Destroyed() }), nil
}

// monmapEntry is one mon in the output of monmaptool --print.
type monmapEntry struct {
	name string
	// line has the mon's rank, addresses and name.
	line string
}

// address returns the last address of the mon, which is that of msgr1 if it has one.
func (e monmapEntry) address() string {
	all := regexp.MustCompile(`v[12]:([^/]+)/`).FindAllStringSubmatch(e.line, -1)
	if len(all) == 0 {
		return ""
	}
	return all[len(all)-1][1]
}

// parseMonmapEntries returns the mons in the output of monmaptool --print.
func parseMonmapEntries(printed string) []monmapEntry {
	var entries []monmapEntry
	for _, match := range regexp.MustCompile(`(?m)^\d+: \S+ mon\.([^\s;]+)`).FindAllStringSubmatch(printed, -1) {
		entries = append(entries, monmapEntry{name: match[1], line: match[0]})
	}
	return entries
}

// lastCommitted returns the newest version of a Paxos service. It overwrites scratchFile.
func lastCommitted(ctx context.Context, runner run.Runner, db, service, scratchFile string) (version uint64, _ error) {
	if _, err := runner.Run(ctx, "ceph-kvstore-tool", "rocksdb", db, "get", service, "last_committed", "out", scratchFile); err != nil {
		return 0, err
	}
	value, err := os.ReadFile(scratchFile) //nolint:gosec // in our own temporary directory
	if err != nil {
		return 0, err
	}
	_, err = binary.Decode(value, binary.LittleEndian, &version)
	return version, err
}
