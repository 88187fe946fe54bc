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
// The map also gets an epoch above all of the lost store. An MDS numbers its writes by the epoch in which it
// took its rank, and an OSD does not apply a write whose number is in its PG log.
func (m Mon) SetRanks(ctx context.Context) error {
	unlock, err := lock(m.Dir)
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
	const since = 1_600_000_000 // an MDS treats the epoch as an int32
	changed, epoch, err := withRanks(old, m.Ranks, uint32(max(m.Stamp/1000-since, 0)))
	if err != nil {
		return fmt.Errorf("changing the map of the filesystems: %w", err)
	}
	if err := errors.Join(os.WriteFile(fsmap, changed, 0o600), os.WriteFile(version, le.AppendUint64(nil, uint64(epoch)), 0o600)); err != nil {
		return err
	}
	set := func(key, file string) []string {
		return []string{"ceph-kvstore-tool", "rocksdb", filepath.Join(m.Dir, database), "set", "mdsmap", key, "in", file}
	}
	return m.each(ctx, set(strconv.FormatUint(uint64(epoch), 10), fsmap), set("last_committed", version), set("first_committed", version))
}

// decoder reads Ceph's encoding. Past the end, it sets short and returns zeros.
type decoder struct {
	data  []byte
	at    int
	short bool
}

func (d *decoder) take(n int) []byte {
	d.short = d.short || n > len(d.data)-d.at
	if d.short {
		return make([]byte, 8)
	}
	d.at += n
	return d.data[d.at-n : d.at]
}

func (d *decoder) number() int { return int(le.Uint32(d.take(4))) }

// skipCompat skips a CompatSet: three masks, each with the names of its features.
func (d *decoder) skipCompat() {
	for range 3 {
		d.take(8)
		for n := d.number(); n > 0 && !d.short; n-- {
			d.take(8)
			d.take(d.number())
		}
	}
}

// The start of an encoded struct has its version, the oldest compatible one, and the length of the rest.
const structStart = 1 + 1 + 4

func grow(length []byte, by int) { le.PutUint32(length, uint32(int(le.Uint32(length))+by)) }

// withRanks returns an encoded FSMap with other ranks, and its epoch, which is at least the given one. Later
// releases only append to the structs, unless they raise the compatible version.
func withRanks(fsmap []byte, ranks map[int64]wire.Ranks, least uint32) (_ []byte, epoch uint32, _ error) {
	d := &decoder{data: bytes.Clone(fsmap)}
	start := d.take(structStart)
	stored := d.take(4)
	epoch = max(le.Uint32(stored), least)
	le.PutUint32(stored, epoch)
	d.take(8 + 4) // the next and the default filesystem
	d.skipCompat()
	d.take(1) // enable_multiple
	count := d.number()
	found := 0
	out := bytes.Clone(d.data[:d.at])
	for ; count > 0 && !d.short; count-- {
		head := d.take(structStart)
		fs := &decoder{data: d.take(int(le.Uint32(head[2:])))}
		id := fs.take(4)
		length := fs.take(4)
		mdsmap := fs.take(int(le.Uint32(length)))
		if r, ok := ranks[int64(le.Uint32(id))]; ok && !fs.short && head[1] == 1 {
			changed, err := mdsMapWithRanks(mdsmap, r)
			if err != nil {
				return nil, 0, err
			}
			for _, enclosing := range [][]byte{length, head[2:], out[2:]} {
				grow(enclosing, len(changed)-len(mdsmap))
			}
			mdsmap = changed
			found = found + 1
		}
		d.short = d.short || fs.short
		out = slices.Concat(out, head, id, length, mdsmap, fs.data[fs.at:])
	}
	if d.short || start[1] != 6 || int(le.Uint32(start[2:])) != len(fsmap)-structStart || found != len(ranks) {
		return nil, 0, errors.New("it has an unknown format, or lacks a filesystem")
	}
	return append(out, d.data[d.at:]...), epoch, nil
}

func mdsMapWithRanks(mdsmap []byte, r wire.Ranks) ([]byte, error) {
	d := &decoder{data: bytes.Clone(mdsmap)}
	start := d.take(structStart)
	d.take(6*4 + 8)                           // from the epoch to max_file_size
	le.PutUint32(d.take(4), uint32(r.Active)) // max_mds
	if d.number() != 0 && start[1] == 4 {
		return nil, errors.New("an MDS already has a rank")
	}
	d.take(8*d.number() + 8 + 2) // the data pools, cas_pool and the version of the rest
	d.skipCompat()
	d.take(8 + 8 + 8 + 4) // the metadata pool, two times and tableserver
	from := d.at
	for _, size := range []int{4, 4 + 4, 4 + 8, 4, 4} { // in, inc, up, failed and stopped
		d.take(size * d.number())
	}
	if d.short || start[1] != 4 {
		return nil, errors.New("a filesystem has an unknown format")
	}
	active := rankSet(0, r.Active)
	none := rankSet(0, 0)
	out := slices.Concat(d.data[:from], active, none, none, active, rankSet(r.Active, r.Active+r.Stopped), d.data[d.at:])
	grow(out[2:], len(out)-len(mdsmap))
	return out, nil
}

func rankSet(first, end int) []byte {
	set := le.AppendUint32(nil, uint32(end-first))
	for rank := first; rank < end; rank++ {
		set = le.AppendUint32(set, uint32(rank))
	}
	return set
}
