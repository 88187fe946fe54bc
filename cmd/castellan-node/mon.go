package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"

	"github.com/castellan-storage/castellan/internal/endpoints"
	"github.com/castellan-storage/castellan/internal/node/cephconf"
	"github.com/castellan-storage/castellan/internal/node/mon/monmap"
	"github.com/castellan-storage/castellan/internal/node/mon/monstore"
	"github.com/castellan-storage/castellan/internal/node/run"
)

// This file has make-mon, which creates or checks a mon's store before the mon starts.
//
// Throughout, command is the command line of `ceph-mon --mkfs`, and joinedFile is the mounted file in which the operator lists
// the mons that have joined, that is, that have been in quorum and so have had a store.

const (
	// peerTimeout limits the wait for the other initial mons. They start at the same time, unless
	// a node must pull the image first, which is not worth waiting for.
	peerTimeout = 10 * time.Second
	// dialInterval is the time between connection attempts.
	dialInterval = 100 * time.Millisecond
)

// makeMonCmd runs ceph-mon --mkfs, which leaves an existing store unchanged. Before that it
//   - refuses to give an empty store to a mon that has joined and lost its store,
//   - refuses a store that belongs to another cluster, and
//   - replaces a corrupt or partly lost store, if the operator allows that.
func makeMonCmd() *cobra.Command {
	var id, fsid, joinedFile string
	cmd := &cobra.Command{
		Use: "make-mon -- COMMAND...", Short: "Create a mon's store, with the initial monmap when bootstrapping", Args: cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, command []string) error {
			if id == "" || fsid == "" {
				return errors.New("creating the mon store: --id and --fsid are required")
			}

			dir := filepath.Join("/var/lib/ceph/mon", "ceph-"+id)
			storeExists, err := checkMkfs(id, dir, joinedFile)
			if err == nil && storeExists {
				err = checkStoreOwner(cmd.Context(), run.Exec{Log: os.Stderr}, id, fsid, dir, joinedFile, command)
			}
			if err != nil {
				return writeTermination(err)
			}

			rebuilt, err := rebuildStore(cmd.Context(), run.Exec{Log: os.Stderr}, id, dir, joinedFile, storeExists, command)
			if rebuilt || err != nil {
				return writeTermination(err)
			}

			return makeMon(cmd.Context(), id, fsid, joinedFile, storeExists, command)
		},
	}

	cmd.Flags().StringVar(&id, "id", "", "mon id")
	cmd.Flags().StringVar(&fsid, "fsid", "", "cluster fsid")
	cmd.Flags().StringVar(&joinedFile, "joined", "", "file listing the mons that have been in quorum; a missing file means none")
	return cmd
}

// makeMon runs mkfs. The initial mons of a new cluster get a monmap that lists them all. The future leader among them then
// waits for the others to start, which avoids a second election.
func makeMon(ctx context.Context, id, fsid, joinedFile string, storeExists bool, command []string) error {
	joined, err := readJoined(joinedFile)
	if err != nil {
		return err
	}
	mons := monmap.InitialMons(id, os.Getenv("ROOK_CEPH_MON_INITIAL_MEMBERS"), os.Getenv("ROOK_CEPH_MON_HOST"), joined)
	if mons == nil || !inPath("monmaptool") {
		return execProgram(command)
	}

	path := filepath.Join(os.TempDir(), "monmap")
	out, err := run.Exec{Log: os.Stderr}.Run(ctx, "monmaptool", monmap.Args(fsid, mons, path)...)
	if err != nil {
		return fmt.Errorf("creating the initial monmap: %w", err)
	}
	if _, err := os.Stderr.Write(out); err != nil {
		return err
	}

	// ceph-mon reads it as the ceph user. It holds names and addresses.
	if err := os.Chmod(path, 0o644); err != nil {
		return fmt.Errorf("creating the initial monmap: %w", err)
	}
	command = append(command, "--monmap", path)

	// Only the future leader of a new cluster waits for the other mons.
	others, startsLast := monmap.Last(id, mons)
	if !startsLast || storeExists {
		return execProgram(command)
	}

	// mkfs runs as a child here, because this process has to wait after it.
	if _, err := (run.Exec{Log: os.Stderr}).Run(ctx, command[0], command[1:]...); err != nil {
		return fmt.Errorf("creating the mon's store: %w", err)
	}
	if missing := awaitMons(ctx, others, peerTimeout); len(missing) > 0 {
		fmt.Fprintf(os.Stderr, "mons at %v are unreachable after %v; starting mon %s anyway\n", missing, peerTimeout, id)
	}
	return nil
}

// rebuildStore gives a mon an empty store in place of one that is corrupt or partly gone, if the operator allows it.
// What was there moves to a backup directory. command is the mkfs command line.
func rebuildStore(ctx context.Context, runner run.Runner, id, dir, joinedFile string, storeExists bool, command []string) (rebuilt bool, _ error) {
	joined, err := readJoined(joinedFile)
	if err != nil || !monmap.MayRebuild(id, joined) {
		return false, err
	}

	// An empty directory needs only the ordinary mkfs, and a store that is intact is never replaced.
	entries, err := os.ReadDir(dir)
	if err != nil || len(entries) == 0 {
		return false, err
	}
	if storeExists && !isCorrupt(ctx, runner, command) {
		return false, nil
	}

	store := monstore.Mon{Dir: dir, Runner: runner,
		Stamp: time.Now().UnixMilli()}
	backup, err := store.Recreate(ctx, command)
	if err != nil {
		return false, fmt.Errorf("recreating the store of mon %s: %w", id, err)
	}
	if backup != "" {
		fmt.Fprintf(os.Stderr, "the old store of mon %s is kept in %s\n", id, filepath.Join(dir, backup))
	}
	return true, nil
}

// isCorrupt reports whether ceph-mon fails to open the store because it is damaged. The operator has seen the mon fail, but
// the store may have been repaired since.
func isCorrupt(ctx context.Context, runner run.Runner, command []string) bool {
	err := extractMonmap(ctx, runner, command, os.DevNull)
	failure, ok := errors.AsType[*run.Error](err)
	return ok && monmap.Corrupt(failure.Stderr)
}

// extractMonmap writes the monmap of the mon's store to path. command is the mkfs command line.
func extractMonmap(ctx context.Context, runner run.Runner, command []string, path string) error {
	argv := slices.DeleteFunc(slices.Clone(command), func(arg string) bool { return arg == "--mkfs" })
	_, err := runner.Run(ctx, argv[0], append(argv[1:], "--extract-monmap", path)...)
	return err
}

// checkMkfs reports whether dir contains a store. It fails if the store is missing although the mon has joined, because such a
// mon must not start with an empty store. It writes nothing.
func checkMkfs(id, dir, joinedFile string) (exists bool, err error) {
	exists, err = hasStore(dir)
	if err != nil {
		return false, err
	}
	joined, err := readJoined(joinedFile)
	if err != nil {
		return false, err
	}
	return exists, monmap.CheckMkfs(id, exists, joined)
}

// checkStoreOwner fails if the store in dir belongs to another cluster. If the store is this cluster's, but has an older mon
// key, it writes the current key to the store's keyring.
//
// A mon that has joined is checked too, because another cluster may have reused its wiped directory before this cluster was adopted.
func checkStoreOwner(ctx context.Context, runner run.Runner, id, fsid, dir, joinedFile string, command []string) error {
	joined, err := readJoined(joinedFile)
	if err != nil {
		return err
	}

	storedKeyring, err := os.ReadFile(filepath.Join(dir, "keyring")) //nolint:gosec // the mon's own directory
	if errors.Is(err, fs.ErrNotExist) {
		return nil // without a key the owner is unknown
	}
	if err != nil {
		return fmt.Errorf("checking the mon store's owner: %w", err)
	}

	var currentKeyring []byte
	for _, arg := range command {
		if path, ok := strings.CutPrefix(arg, "--keyring="); ok {
			currentKeyring, err = os.ReadFile(path) //nolint:gosec // a path of the pod's spec
			if err != nil {
				return fmt.Errorf("checking the mon store's owner: %w", err)
			}
		}
	}

	if !monmap.OtherKey(string(storedKeyring), string(currentKeyring)) {
		return nil
	}

	// The stored key may just be an older key of this cluster, so the fsid in the store decides.
	storeFSID := fsidOf(ctx, runner, command)
	if storeFSID == fsid {
		return updateMonKey(dir, cephconf.Keys(string(currentKeyring))["mon."])
	}
	if !monmap.Foreign(id, joined, storeFSID, fsid) {
		return nil
	}
	return monmap.StoreForeign{ID: id, Joined: slices.Contains(joined, id), FSID: storeFSID, Node: os.Getenv("NODE_NAME")}
}

// updateMonKey replaces the keyring in a mon's directory after a rotation. Mons accept this key from
// their peers in addition to the one in their database.
func updateMonKey(dir, key string) error {
	path := filepath.Join(dir, "keyring")
	var old unix.Stat_t
	if err := unix.Stat(path, &old); err != nil {
		return fmt.Errorf("updating the mon's key: %w", err)
	}

	tmp, err := os.CreateTemp(dir, "keyring-")
	if err != nil {
		return fmt.Errorf("updating the mon's key: %w", err)
	}
	defer func() { _ = os.Remove(tmp.Name()) }()
	_, err = tmp.WriteString(cephconf.Keyring("mon.", key) + "\tcaps mon = \"allow *\"\n")
	err = errors.Join(err, tmp.Chown(int(old.Uid), int(old.Gid)), tmp.Sync(), tmp.Close())
	if err != nil {
		return fmt.Errorf("updating the mon's key: %w", err)
	}

	return os.Rename(tmp.Name(), path)
}

// fsidOf returns the fsid in the mon's store, or "" if it is unreadable. command is the mkfs
// command line.
func fsidOf(ctx context.Context, runner run.Runner, command []string) string {
	dir, err := os.MkdirTemp("", "found")
	if err != nil {
		return ""
	}
	defer func() { _ = os.RemoveAll(dir) }()

	// ceph-mon writes there as the ceph user.
	if err := os.Chmod(dir, 0o777); err != nil {
		return ""
	}

	path := filepath.Join(dir, "monmap")
	if err := extractMonmap(ctx, runner, command, path); err != nil {
		return ""
	}
	out, err := runner.Run(ctx, "monmaptool", "--print", path)
	if err != nil {
		return ""
	}
	return monmap.FSID(string(out))
}

// hasStore reports whether a mon's store is non-empty. An unreadable store is an error.
func hasStore(dir string) (bool, error) {
	entries, err := os.ReadDir(filepath.Join(dir, "store.db"))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return false, fmt.Errorf("looking for the mon's store: %w", err)
	}
	return len(entries) > 0, nil
}

// readJoined returns the IDs of the mons that have joined. A missing file means that the operator has recorded none. If its
// directory is missing too, the volume is not mounted, which is an error.
func readJoined(file string) ([]string, error) {
	if file == "" {
		return nil, nil
	}

	text, err := os.ReadFile(file) //nolint:gosec // a path of the pod's spec
	if errors.Is(err, fs.ErrNotExist) {
		_, err = os.Stat(filepath.Dir(file))
		if err == nil {
			return nil, nil
		}
	}
	if err != nil {
		return nil, fmt.Errorf("reading which mons have had a store: %w", err)
	}

	ids, err := endpoints.ParseJoined(string(text))
	if err != nil {
		return nil, fmt.Errorf("reading which mons have had a store from %s: %w", file, err)
	}
	return ids, nil
}

// awaitMons waits until every address accepts a connection or the timeout expires. It returns the
// addresses that are still unreachable.
func awaitMons(ctx context.Context, addrs []netip.AddrPort, timeout time.Duration) []netip.AddrPort {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	tick := time.NewTicker(dialInterval)
	defer tick.Stop()

	missing := slices.Clone(addrs)
	for {
		missing = slices.DeleteFunc(missing, func(addr netip.AddrPort) bool {
			dialer := net.Dialer{Timeout: time.Second}
			conn, err := dialer.DialContext(ctx, "tcp", addr.String())
			if err != nil {
				return false
			}
			_ = conn.Close()
			return true
		})
		if len(missing) == 0 {
			return nil
		}

		select {
		case <-tick.C:
		case <-ctx.Done():
			return missing
		}
	}
}
