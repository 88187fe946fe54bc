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

// This file edits the encoded map of the CephFS filesystems (the FSMap) in a rebuilt mon store. The FSMap contains one
// struct for each filesystem, and each of those contains an MDSMap, which lists the filesystem's MDS ranks.

var le = binary.LittleEndian

// SetRanks completes the filesystems that `ceph fs new --recover` has made in a rebuilt store. That command
// knows only rank 0, and Ceph would recreate the others, which erases their journals and reuses their
// inode numbers. No command adds a rank, so this writes the map that `ceph fs fail` would have left.
//
// The map also gets a higher epoch than any that the lost store had. An MDS numbers its writes by the epoch
// in which it took its rank, and an OSD does not apply a write whose number is already in its PG log.
func (m Mon) SetRanks(ctx context.Context) error {
	return m.withLock(func(tmp string) error { return m.rewriteFSMap(ctx, tmp) })
}

func (m Mon) rewriteFSMap(ctx context.Context, tmp string) error {
	fsmapFile := filepath.Join(tmp, "fsmap")
	versionFile := filepath.Join(tmp, "version")

	if _, err := m.Run(ctx, "ceph-monstore-tool", m.Dir, "get", "mdsmap", "--", "--out", fsmapFile); err != nil {
		return err
	}
	old, err := os.ReadFile(fsmapFile) //nolint:gosec // in our own temporary directory
	if err != nil {
		return err
	}

	// The lost store's last epoch is unknown, so the time of the repair in seconds serves as a higher one. It counts from
	// 2020, because an MDS treats the epoch as an int32.
	const september2020 = 1_600_000_000
	minEpoch := uint32(max(m.Stamp/1000-september2020, 0))
	changed, epoch, err := withRanks(old, m.Ranks, minEpoch)
	if err != nil {
		return fmt.Errorf("changing the map of the filesystems: %w", err)
	}

	// The map is stored under its epoch, and becomes the first and the last version of the service.
	if err := errors.Join(os.WriteFile(fsmapFile, changed, 0o600), os.WriteFile(versionFile, le.AppendUint64(nil, uint64(epoch)), 0o600)); err != nil {
		return err
	}
	setKey := func(key, file string) []string {
		return []string{"ceph-kvstore-tool", "rocksdb", filepath.Join(m.Dir, storeDB), "set", "mdsmap", key, "in", file}
	}
	return m.runAll(ctx, setKey(strconv.FormatUint(uint64(epoch), 10), fsmapFile), setKey("last_committed", versionFile), setKey("first_committed", versionFile))
}

// decoder reads Ceph's encoding. Past the end, it sets truncated and returns zeros.
type decoder struct {
	data      []byte
	at        int
	truncated bool
}

// take returns the next n bytes. They are a slice of d.data, so writing to them changes the data.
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

// withRanks returns a copy of an encoded FSMap in which the filesystems have the given ranks, by fscid. It also returns
// the copy's epoch, which is at least minEpoch.
//
// The bytes after the known fields are copied unchanged. That is safe because later releases only append to the structs,
// unless they raise the compatible version.
func withRanks(fsmap []byte, ranks map[int64]wire.Ranks, minEpoch uint32) (_ []byte, epoch uint32, _ error) {
	dec := &decoder{data: bytes.Clone(fsmap)}
	mapHeader := dec.take(headerSize)
	epochField := dec.take(4)
	epoch = max(le.Uint32(epochField), minEpoch)
	le.PutUint32(epochField, epoch)
	dec.take(8 + 4) // the next and the default filesystem
	dec.skipCompat()
	dec.take(1) // enable_multiple

	// The filesystems follow. Each is copied to out, with a new MDSMap if it is in ranks.
	count := dec.readUint32()
	changedCount := 0
	out := bytes.Clone(dec.data[:dec.at])
	for ; count > 0 && !dec.truncated; count-- {
		fsHeader := dec.take(headerSize)
		fs := &decoder{data: dec.take(int(le.Uint32(fsHeader[lengthOffset:])))}
		id := fs.take(4)
		mdsmapLength := fs.take(4)
		mdsmap := fs.take(int(le.Uint32(mdsmapLength)))

		if wanted, ok := ranks[int64(le.Uint32(id))]; ok && !fs.truncated && fsHeader[compatOffset] == filesystemCompat {
			changed, err := mdsMapWithRanks(mdsmap, wanted)
			if err != nil {
				return nil, 0, err
			}

			// The lengths of the MDSMap, of its filesystem and of the whole FSMap all change with it.
			for _, enclosing := range [][]byte{mdsmapLength, fsHeader[lengthOffset:], out[lengthOffset:]} {
				addToLength(enclosing, len(changed)-len(mdsmap))
			}
			mdsmap = changed
			changedCount++
		}

		dec.truncated = dec.truncated || fs.truncated
		out = slices.Concat(out, fsHeader, id, mdsmapLength, mdsmap, fs.data[fs.at:])
	}

	lengthMatches := int(le.Uint32(mapHeader[lengthOffset:])) == len(fsmap)-headerSize
	if dec.truncated || mapHeader[compatOffset] != fsMapCompat || !lengthMatches || changedCount != len(ranks) {
		return nil, 0, errors.New("it has an unknown format, or lacks a filesystem")
	}
	return append(out, dec.data[dec.at:]...), epoch, nil
}

// mdsMapWithRanks returns an encoded MDSMap with the given ranks and max_mds.
func mdsMapWithRanks(mdsmap []byte, ranks wire.Ranks) ([]byte, error) {
	dec := &decoder{data: bytes.Clone(mdsmap)}
	header := dec.take(headerSize)
	dec.take(6*4 + 8)                               // from the epoch to max_file_size
	le.PutUint32(dec.take(4), uint32(ranks.Active)) // max_mds
	mdsCount := dec.readUint32()
	if mdsCount != 0 && header[compatOffset] == mdsMapCompat {
		return nil, errors.New("an MDS already has a rank")
	}
	dec.take(8*dec.readUint32() + 8 + 2) // the data pools, cas_pool and the version of the rest
	dec.skipCompat()
	dec.take(8 + 8 + 8 + 4) // the metadata pool, two times and tableserver

	// The five collections of ranks are skipped here, and replaced below.
	ranksStart := dec.at
	for _, size := range []int{4, 4 + 4, 4 + 8, 4, 4} { // in, inc, up, failed and stopped
		dec.take(size * dec.readUint32())
	}
	if dec.truncated || header[compatOffset] != mdsMapCompat {
		return nil, errors.New("a filesystem has an unknown format")
	}

	active := rankSet(0, ranks.Active)
	none := rankSet(0, 0)
	stopped := rankSet(ranks.Active, ranks.Active+ranks.Stopped)
	// The active ranks are both "in" and "failed". "inc" and "up" are empty.
	out := slices.Concat(dec.data[:ranksStart], active, none, none, active, stopped, dec.data[dec.at:])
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
