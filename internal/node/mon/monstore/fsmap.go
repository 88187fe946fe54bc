package monstore

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/castellan-storage/castellan/internal/node/wire"
)

var le = binary.LittleEndian

// SetRanks completes the filesystems that `ceph fs new --recover` has made in a rebuilt store. That command
// knows only rank 0, and Ceph would recreate the others, which erases their journals and reuses their
// inode numbers. No command adds a rank, so this writes the map that `ceph fs fail` would have left.
//
// The map also gets a higher epoch than any that the lost store had. An MDS numbers its writes by the epoch
// in which it took its rank, and an OSD does not apply a write whose number is already in its PG log.
func (m Mon) SetRanks(ctx context.Context) error {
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
	fsmap := filepath.Join(tmp, "fsmap")
	version := filepath.Join(tmp, "version")
	if _, err := m.Run(ctx, "ceph-monstore-tool", m.Dir, "get", "mdsmap", "--", "--out", fsmap); err != nil {
		return err
	}
	old, err := os.ReadFile(fsmap) //nolint:gosec // in our own temporary directory
	if err != nil {
		return err
	}
	// The epoch is the time in seconds. It counts from 2020, because an MDS treats the epoch as an int32.
	const since = 1_600_000_000
	minEpoch := uint32(max(m.Stamp/1000-since, 0))
	changed, epoch, err := withRanks(old, m.Ranks, minEpoch)
	if err != nil {
		return fmt.Errorf("changing the map of the filesystems: %w", err)
	}
	if err := errors.Join(os.WriteFile(fsmap, changed, 0o600), os.WriteFile(version, le.AppendUint64(nil, uint64(epoch)), 0o600)); err != nil {
		return err
	}
	set := func(key, file string) []string {
		return []string{"ceph-kvstore-tool", "rocksdb", filepath.Join(m.Dir, storeDB), "set", "mdsmap", key, "in", file}
	}
	return m.runAll(ctx, set(strconv.FormatUint(uint64(epoch), 10), fsmap), set("last_committed", version), set("first_committed", version))
}

// decoder reads Ceph's encoding. Past the end, it sets truncated and returns zeros.
type decoder struct {
	data      []byte
	at        int
	truncated bool
}

func (d *decoder) take(n int) []byte {
	d.truncated = d.truncated || n > len(d.data)-d.at
	if d.truncated {
		return make([]byte, 8)
	}
	d.at += n
	return d.data[d.at-n : d.at]
}

func (d *decoder) readUint32() int { return int(le.Uint32(d.take(4))) }

// skipCompat skips a CompatSet: three masks, each with the names of its features.
func (d *decoder) skipCompat() {
	for range 3 {
		d.take(8)
		for n := d.readUint32(); n > 0 && !d.truncated; n-- {
			d.take(8)
			d.take(d.readUint32())
		}
	}
}

// An encoded struct starts with a header: its version (1 byte), the oldest compatible version (1 byte), and
// the length of the rest (4 bytes).
const (
	compatOffset = 1
	lengthOffset = 2
	headerSize   = 1 + 1 + 4
)

// The compatible versions of the structs that this file can edit.
const (
	fsMapCompat      = 6
	filesystemCompat = 1
	mdsMapCompat     = 4
)

// addToLength changes an encoded length in place.
func addToLength(length []byte, by int) { le.PutUint32(length, uint32(int(le.Uint32(length))+by)) }

// withRanks returns an encoded FSMap with other ranks, and its epoch, which is at least minEpoch. Later
// releases only append to the structs, unless they raise the compatible version.
func withRanks(fsmap []byte, ranks map[int64]wire.Ranks, minEpoch uint32) (_ []byte, epoch uint32, _ error) {
	d := &decoder{data: bytes.Clone(fsmap)}
	start := d.take(headerSize)
	stored := d.take(4)
	epoch = max(le.Uint32(stored), minEpoch)
	le.PutUint32(stored, epoch)
	d.take(8 + 4) // the next and the default filesystem
	d.skipCompat()
	d.take(1) // enable_multiple
	count := d.readUint32()
	found := 0
	out := bytes.Clone(d.data[:d.at])
	for ; count > 0 && !d.truncated; count-- {
		head := d.take(headerSize)
		fs := &decoder{data: d.take(int(le.Uint32(head[lengthOffset:])))}
		id := fs.take(4)
		length := fs.take(4)
		mdsmap := fs.take(int(le.Uint32(length)))
		if r, ok := ranks[int64(le.Uint32(id))]; ok && !fs.truncated && head[compatOffset] == filesystemCompat {
			changed, err := mdsMapWithRanks(mdsmap, r)
			if err != nil {
				return nil, 0, err
			}
			for _, enclosing := range [][]byte{length, head[lengthOffset:], out[lengthOffset:]} {
				addToLength(enclosing, len(changed)-len(mdsmap))
			}
			mdsmap = changed
			found++
		}
		d.truncated = d.truncated || fs.truncated
		out = slices.Concat(out, head, id, length, mdsmap, fs.data[fs.at:])
	}
	lengthMatches := int(le.Uint32(start[lengthOffset:])) == len(fsmap)-headerSize
	if d.truncated || start[compatOffset] != fsMapCompat || !lengthMatches || found != len(ranks) {
		return nil, 0, errors.New("it has an unknown format, or lacks a filesystem")
	}
	return append(out, d.data[d.at:]...), epoch, nil
}

// mdsMapWithRanks returns an encoded MDSMap with the given ranks and max_mds.
func mdsMapWithRanks(mdsmap []byte, r wire.Ranks) ([]byte, error) {
	d := &decoder{data: bytes.Clone(mdsmap)}
	start := d.take(headerSize)
	d.take(6*4 + 8)                           // from the epoch to max_file_size
	le.PutUint32(d.take(4), uint32(r.Active)) // max_mds
	if d.readUint32() != 0 && start[compatOffset] == mdsMapCompat {
		return nil, errors.New("an MDS already has a rank")
	}
	d.take(8*d.readUint32() + 8 + 2) // the data pools, cas_pool and the version of the rest
	d.skipCompat()
	d.take(8 + 8 + 8 + 4) // the metadata pool, two times and tableserver
	from := d.at
	for _, size := range []int{4, 4 + 4, 4 + 8, 4, 4} { // in, inc, up, failed and stopped
		d.take(size * d.readUint32())
	}
	if d.truncated || start[compatOffset] != mdsMapCompat {
		return nil, errors.New("a filesystem has an unknown format")
	}
	active := rankSet(0, r.Active)
	none := rankSet(0, 0)
	stopped := rankSet(r.Active, r.Active+r.Stopped)
	// The active ranks are both "in" and "failed". "inc" and "up" are empty.
	out := slices.Concat(d.data[:from], active, none, none, active, stopped, d.data[d.at:])
	addToLength(out[lengthOffset:], len(out)-len(mdsmap))
	return out, nil
}

// rankSet encodes the set of ranks in [first, end).
func rankSet(first, end int) []byte {
	set := le.AppendUint32(nil, uint32(end-first))
	for rank := first; rank < end; rank++ {
		set = le.AppendUint32(set, uint32(rank))
	}
	return set
}
