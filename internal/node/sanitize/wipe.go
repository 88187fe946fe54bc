package sanitize

import (
	"bytes"
	"context"
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/castellan-storage/castellan/internal/node/disk/inspect"
	"github.com/castellan-storage/castellan/internal/node/disk/label"
	"github.com/castellan-storage/castellan/internal/node/sanitize/task"
)

const (
	// chunkSize is the size of one write, in bytes.
	chunkSize = 4 << 20
	// edgeSize is what is overwritten at both ends of a disk: BlueStore's label and
	// superblock, LVM's and LUKS' headers (LUKS2 takes up to 16 MiB), partition tables
	// and their copy, and every place that libblkid looks at.
	edgeSize = 16 << 20
)

// method is how a disk is overwritten.
type method struct {
	complete, random bool
	iterations       int
}

// zeroOnce is a quick wipe with a single pass of zeros.
var zeroOnce = method{iterations: 1}

func methodOf(req task.Request) (method, error) {
	m := method{complete: req.Method == task.Complete, random: req.Source == task.Random, iterations: req.Iterations}
	knownMethod := m.complete || req.Method == task.Quick
	knownSource := m.random || req.Source == task.Zero
	if !knownMethod || !knownSource || m.iterations < 1 {
		return method{}, fmt.Errorf("reading the request: method %q, source %q, iterations %d", req.Method, req.Source, req.Iterations)
	}
	return m, nil
}

// disk is an exclusively opened device.
type disk struct {
	f    *os.File
	size int64
}

// errHeld means that the device is in use.
var errHeld = errors.New("is already in use (mounted, mapped, or in use by a running OSD)")

// openExclusive opens a device exclusively. That fails if it is mounted, mapped, part of a VG or used by an
// OSD.
func openExclusive(path string) (disk, error) {
	f, err := os.OpenFile(path, os.O_RDWR|unix.O_EXCL, 0) //nolint:gosec // the path is of a device that the kernel lists
	if errors.Is(err, syscall.EBUSY) {
		return disk{}, errHeld
	}
	if err != nil {
		return disk{}, fmt.Errorf("opening it for writing: %w", err)
	}
	size, err := f.Seek(0, io.SeekEnd)
	if err != nil {
		_ = f.Close()
		return disk{}, fmt.Errorf("measuring it: %w", err)
	}
	if size == 0 {
		_ = f.Close()
		return disk{}, errors.New("measuring it: it has no size")
	}
	return disk{f: f, size: size}, nil
}

// wipe overwrites the disk of OSD uuid and verifies by reading back. uuid is "" for an encrypted disk, whose
// labels cannot be read.
func (d disk) wipe(ctx context.Context, uuid string, m method) error {
	return inspect.EraseUnlessPartitionInUse(d.f, func() error { return d.overwrite(ctx, uuid, m) })
}

// overwrite writes the start of the disk last, so that the next run detects an interrupted wipe.
func (d disk) overwrite(ctx context.Context, uuid string, m method) error {
	head := min(int64(edgeSize), d.size)
	tail := max(d.size-edgeSize, head)
	if m.complete {
		if err := d.fill(ctx, head, tail, m); err != nil {
			return err
		}
	} else if err := d.wipeLabelCopies(ctx, uuid, head, tail); err != nil {
		return err
	}
	if err := d.wipeEdge(ctx, tail, d.size, m); err != nil {
		return err
	}
	if err := d.wipeEdge(ctx, 0, head, m); err != nil {
		return err
	}
	return d.verifyNoLabel(uuid)
}

// wipeEdge overwrites [from, to) at one end of the disk. The last pass always writes zeros, because
// random data can look like a signature.
func (d disk) wipeEdge(ctx context.Context, from, to int64, m method) error {
	if m.random || m.iterations > 1 {
		if err := d.fill(ctx, from, to, m); err != nil {
			return err
		}
	}
	return d.fill(ctx, from, to, zeroOnce)
}

// verifyNoLabel fails if the OSD's label or one of its copies can still be read.
func (d disk) verifyNoLabel(uuid string) error {
	for _, at := range append([]int64{0}, label.Copies()...) {
		found, err := d.hasLabelAt(at, uuid)
		if err != nil {
			return err
		}
		if found {
			return fmt.Errorf("the label of the OSD can still be read at byte %d", at)
		}
	}
	return nil
}

// wipeLabelCopies overwrites the label copies in [from, to). Those offsets may hold ordinary data
// instead, which implies nothing about ownership.
func (d disk) wipeLabelCopies(ctx context.Context, uuid string, from, to int64) error {
	for _, at := range label.Copies() {
		if at < from || at+label.Size > to {
			continue
		}
		found, err := d.hasLabelAt(at, uuid)
		if err != nil {
			return err
		}
		if found {
			if err := d.fill(ctx, at, at+label.Size, zeroOnce); err != nil {
				return err
			}
		}
	}
	return nil
}

// hasLabelAt reports whether a label of the OSD is at an offset.
func (d disk) hasLabelAt(at int64, uuid string) (bool, error) {
	if uuid == "" || at+label.Size > d.size {
		return false, nil
	}
	l, err := label.Read(io.NewSectionReader(d.f, at, label.Size))
	switch {
	case errors.Is(err, label.ErrNone):
		return false, nil
	case err != nil && at > 0:
		return false, nil // data that begins like a label
	case err != nil:
		return false, err
	}
	return l.UUID == uuid, nil
}

// fill overwrites [from, to) the configured number of times and reads the last round back.
func (d disk) fill(ctx context.Context, from, to int64, m method) error {
	for i := range m.iterations {
		src, replay, err := newStreams(m.random)
		if err != nil {
			return err
		}
		if err := d.write(ctx, src, from, to); err != nil {
			return err
		}
		if i+1 == m.iterations {
			return d.verify(ctx, replay, from, to)
		}
	}
	return nil
}

// stream gives the bytes to write, in order.
type stream func(buf []byte)

// newStreams returns two identical streams, for writing and for verification.
func newStreams(random bool) (write, replay stream, err error) {
	if !random {
		zero := func(buf []byte) { clear(buf) }
		return zero, zero, nil
	}
	seed := make([]byte, 32+aes.BlockSize)
	if _, err := rand.Read(seed); err != nil {
		return nil, nil, fmt.Errorf("generating random data: %w", err)
	}
	block, err := aes.NewCipher(seed[:32])
	if err != nil {
		return nil, nil, fmt.Errorf("generating random data: %w", err)
	}
	begin := func() stream {
		c := cipher.NewCTR(block, seed[32:])
		return func(buf []byte) {
			clear(buf)
			c.XORKeyStream(buf, buf)
		}
	}
	return begin(), begin(), nil
}

func (d disk) write(ctx context.Context, src stream, from, to int64) error {
	buf := make([]byte, min(int64(chunkSize), to-from))
	for at := from; at < to; at += int64(len(buf)) {
		if err := ctx.Err(); err != nil {
			return fmt.Errorf("overwriting it: %w", err)
		}
		buf = buf[:min(int64(len(buf)), to-at)]
		src(buf)
		if _, err := d.f.WriteAt(buf, at); err != nil {
			return fmt.Errorf("overwriting it: %w", err)
		}
	}
	if err := d.f.Sync(); err != nil {
		return fmt.Errorf("flushing it: %w", err)
	}
	return nil
}

// verify reads [from, to) back from the disk, bypassing the page cache, and compares it with want.
func (d disk) verify(ctx context.Context, want stream, from, to int64) error {
	if err := d.dropCache(); err != nil {
		return err
	}
	buf := make([]byte, min(int64(chunkSize), to-from))
	expected := make([]byte, len(buf))
	for at := from; at < to; at += int64(len(buf)) {
		if err := ctx.Err(); err != nil {
			return fmt.Errorf("reading it back: %w", err)
		}
		buf = buf[:min(int64(len(buf)), to-at)]
		expected = expected[:len(buf)]
		want(expected)
		if _, err := d.f.ReadAt(buf, at); err != nil {
			return fmt.Errorf("reading it back: %w", err)
		}
		if !bytes.Equal(buf, expected) {
			return fmt.Errorf("reading it back: what was written at byte %d is not there", at)
		}
	}
	return nil
}

// dropCache drops the disk's page cache.
func (d disk) dropCache() error {
	if err := unix.Fadvise(int(d.f.Fd()), 0, 0, unix.FADV_DONTNEED); err != nil {
		return fmt.Errorf("dropping its page cache: %w", err)
	}
	var st unix.Stat_t
	if err := unix.Fstat(int(d.f.Fd()), &st); err != nil {
		return fmt.Errorf("inspecting it: %w", err)
	}
	if st.Mode&unix.S_IFMT != unix.S_IFBLK {
		return nil
	}
	if err := unix.IoctlSetInt(int(d.f.Fd()), unix.BLKFLSBUF, 0); err != nil {
		return fmt.Errorf("dropping its page cache: %w", err)
	}
	return nil
}
