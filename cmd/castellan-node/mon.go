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

	"github.com/castellan-storage/castellan/internal/cluster/endpoints"
	"github.com/castellan-storage/castellan/internal/node/monmap"
	"github.com/castellan-storage/castellan/internal/node/run"
)

const (
	// othersWithin is how long the other first mons are waited for. They start at the same
	// time, on nodes that may have to pull the image first: then it is not worth to wait.
	othersWithin = 10 * time.Second
	// knockEvery is how often they are tried.
	knockEvery = 100 * time.Millisecond
)

// makeMonCmd becomes ceph-mon with --mkfs. The first mons of a cluster get a map in which
// all of them are named; what is there already, ceph-mon leaves as it is. The one of them
// that wins elections lets the others start first. A mon that has had a store gets no new
// one, unless the operator has said so.
func makeMonCmd() *cobra.Command {
	var id, fsid, note string
	cmd := &cobra.Command{
		Use: "make-mon -- COMMAND...", Short: "Make a mon's store, with a map of all mons if it is one of the first", Args: cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, command []string) error {
			if id == "" || fsid == "" {
				return errors.New("making a mon's store: --id and --fsid must both be known")
			}
			dir := filepath.Join("/var/lib/ceph/mon", "ceph-"+id)
			there, err := mayMake(id, dir, note)
			if err == nil && there {
				err = mayUse(cmd.Context(), run.Exec{Log: os.Stderr}, id, fsid, dir, note, command)
			}
			if err != nil {
				return lastWord(err)
			}
			return makeMon(cmd.Context(), id, fsid, there, command)
		},
	}
	cmd.Flags().StringVar(&id, "id", "", "the mon")
	cmd.Flags().StringVar(&fsid, "fsid", "", "the cluster")
	cmd.Flags().StringVar(&note, "joined", "", "the file with the mons that have once been in quorum; none has where it is missing")
	return cmd
}

// makeMon makes the store with a map of the first mons, if mon id is one of them.
func makeMon(ctx context.Context, id, fsid string, there bool, command []string) error {
	mons := monmap.Founders(id, os.Getenv("ROOK_CEPH_MON_INITIAL_MEMBERS"), os.Getenv("ROOK_CEPH_MON_HOST"))
	if mons == nil || !have("monmaptool") {
		return become(command)
	}
	path := filepath.Join(os.TempDir(), "monmap")
	out, err := run.Exec{Log: os.Stderr}.Run(ctx, "monmaptool", monmap.Args(fsid, mons, path)...)
	if err != nil {
		return fmt.Errorf("making the map of the first mons: %w", err)
	}
	if _, err := os.Stderr.Write(out); err != nil {
		return err
	}
	// ceph-mon reads it as Ceph's user. It holds names and addresses.
	if err := os.Chmod(path, 0o644); err != nil {
		return fmt.Errorf("making the map of the first mons: %w", err)
	}
	command = append(command, "--monmap", path)
	others, last := monmap.Last(id, mons)
	if !last || there {
		return become(command)
	}
	if _, err := (run.Exec{Log: os.Stderr}).Run(ctx, command[0], command[1:]...); err != nil {
		return fmt.Errorf("making the mon's store: %w", err)
	}
	if missing := awaitMons(ctx, others, othersWithin); len(missing) > 0 {
		fmt.Fprintf(os.Stderr, "no mon takes connections at %v after %v; mon %s starts without waiting longer\n", missing, othersWithin, id)
	}
	return nil
}

// mayMake says whether mon id has its store in dir, or why it may not make one. Nothing
// is written.
func mayMake(id, dir, note string) (there bool, err error) {
	if there, err = hasStore(dir); err != nil {
		return false, err
	}
	joined, err := readJoined(note)
	if err != nil {
		return false, err
	}
	return there, monmap.MayMake(id, there, joined)
}

// mayUse says why mon id may not go on with the store in dir: it is that of another cluster.
// One that has joined is asked too: its directory may have been wiped, and another cluster have
// begun there, before this one was taken up again.
func mayUse(ctx context.Context, r run.Runner, id, fsid, dir, note string, command []string) error {
	joined, err := readJoined(note)
	if err != nil {
		return err
	}
	stored, err := os.ReadFile(filepath.Join(dir, "keyring")) //nolint:gosec // the mon's own directory
	if errors.Is(err, fs.ErrNotExist) {
		return nil // a store without a key tells nothing
	}
	if err != nil {
		return fmt.Errorf("looking whose store this is: %w", err)
	}
	var given []byte
	for _, arg := range command {
		if path, ok := strings.CutPrefix(arg, "--keyring="); ok {
			if given, err = os.ReadFile(path); err != nil { //nolint:gosec // a path of the pod's spec
				return fmt.Errorf("looking whose store this is: %w", err)
			}
		}
	}
	if !monmap.OtherKey(string(stored), string(given)) {
		return nil
	}
	other := fsidOf(ctx, r, command)
	if !monmap.Foreign(id, joined, other, fsid) {
		return nil
	}
	return monmap.StoreForeign{ID: id, Joined: slices.Contains(joined, id), FSID: other, Node: os.Getenv("NODE_NAME")}
}

// fsidOf asks the mon's store for the fsid of its cluster, "" if it does not tell. command is
// the one that makes a store.
func fsidOf(ctx context.Context, r run.Runner, command []string) string {
	dir, err := os.MkdirTemp("", "found")
	if err != nil {
		return ""
	}
	defer func() { _ = os.RemoveAll(dir) }()
	// ceph-mon writes there as Ceph's user.
	if err := os.Chmod(dir, 0o777); err != nil {
		return ""
	}
	path := filepath.Join(dir, "monmap")
	ask := slices.DeleteFunc(slices.Clone(command), func(arg string) bool { return arg == "--mkfs" })
	if _, err := r.Run(ctx, ask[0], append(ask[1:], "--extract-monmap", path)...); err != nil {
		return ""
	}
	out, err := r.Run(ctx, "monmaptool", "--print", path)
	if err != nil {
		return ""
	}
	return monmap.FSID(string(out))
}

// hasStore reports whether there is something in the store of a mon. What cannot be read
// is not absent.
func hasStore(dir string) (bool, error) {
	entries, err := os.ReadDir(filepath.Join(dir, "store.db"))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return false, fmt.Errorf("looking for the mon's store: %w", err)
	}
	return len(entries) > 0, nil
}

// readJoined reads the note of who has joined. The file is missing where nobody has noted
// anything; the directory that it is mounted in is there in any case.
func readJoined(file string) ([]string, error) {
	if file == "" {
		return nil, nil
	}
	text, err := os.ReadFile(file) //nolint:gosec // a path of the pod's spec
	if errors.Is(err, fs.ErrNotExist) {
		if _, err = os.Stat(filepath.Dir(file)); err == nil {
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

// awaitMons waits until all of the addresses have taken a connection, at most so long, and
// gives those that have not.
func awaitMons(ctx context.Context, addrs []netip.AddrPort, within time.Duration) []netip.AddrPort {
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	tick := time.NewTicker(knockEvery)
	defer tick.Stop()
	missing := slices.Clone(addrs)
	for {
		missing = slices.DeleteFunc(missing, func(a netip.AddrPort) bool {
			d := net.Dialer{Timeout: time.Second}
			c, err := d.DialContext(ctx, "tcp", a.String())
			if err != nil {
				return false
			}
			_ = c.Close()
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
